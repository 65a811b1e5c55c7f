// An authority with a certificate for the server `localhost` and one for a client, and a foreign certificate.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const folder = mkdtempSync(join(tmpdir(), 'odradek-certificates-'))

function create(name: string, extension?: string): { key: string; cert: string } {
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-keyout', `${name}.key`]
  const issued =
    extension === undefined ? [] : ['-CA', 'authority.pem', '-CAkey', 'authority.key', '-addext', extension]
  const options = ['req', '-x509', '-days', '2', '-subj', `/CN=${name}`, '-out', `${name}.pem`, ...key, ...issued]
  execFileSync('openssl', options, { cwd: folder, stdio: 'pipe' })
  const read = (suffix: string) => readFileSync(join(folder, `${name}.${suffix}`), 'utf8')
  return { key: read('key'), cert: read('pem') }
}

export const certificates = {
  authority: create('authority'),
  server: create('localhost', 'subjectAltName=DNS:localhost'),
  client: create('client', 'extendedKeyUsage=clientAuth'),
  onlyForServers: create('other', 'extendedKeyUsage=serverAuth'),
  foreign: create('foreign')
}
rmSync(folder, { recursive: true })
