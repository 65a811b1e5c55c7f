import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { CertificateFolder } from '@odradek/server/certificates'

test('certificates for development are kept while they are valid, and replaced with their authority after it has expired', (t) => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'odradek-certs-'))
  const issue = () => {
    const folder = new CertificateFolder(dir.path)
    const [broker, authority] = [folder.issue('broker', ['localhost']), folder.file('ca.pem')].map(
      (path) => new X509Certificate(readFileSync(path))
    )
    assert.ok(broker.verify(authority.publicKey) && Date.parse(authority.validTo) > Date.now())
    return [broker.serialNumber, authority.serialNumber]
  }
  const first = issue()
  assert.deepEqual(issue(), first)
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 810 * 86_400_000 })
  const second = issue()
  assert.equal(second[0] === first[0], false)
  assert.equal(second[1] === first[1], true)
  t.mock.timers.tick(30 * 86_400_000)
  assert.ok(issue().every((serial) => !second.includes(serial)))
})
