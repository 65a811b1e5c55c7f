// MIT's KDC on loopback, with the realms EXAMPLE.TEST and PARTNER.TEST, whose users the first one trusts. The KDC of a
// third realm, SILENT.TEST, takes requests and never responds.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { delimiter, join } from 'node:path'
import { eventually } from '@odradek/testkit'
import { freePort, temporaryDir } from './brokers.ts'
import { programFolder } from './programs.ts'
import { ToolchainMissing } from './toolchains.ts'

const REALMS = ['EXAMPLE.TEST', 'PARTNER.TEST']

/** Throws ToolchainMissing. */
export function kerberosProgram(name: string): string {
  const own = ['sbin', 'bin'].map((folder) => join(programFolder('kerberos'), folder))
  const folders = [...own, ...(process.env.PATH ?? '').split(delimiter), '/usr/sbin']
  const found = folders.map((folder) => join(folder, name)).find(existsSync)
  if (found === undefined) throw new ToolchainMissing(`${name} is missing; ".ci/run --all" installs it`)
  return found
}

const clientConfig = (port: number, silentPort: number): string => `[libdefaults]
default_realm = EXAMPLE.TEST
dns_lookup_kdc = false
dns_lookup_realm = false
dns_canonicalize_hostname = false
qualify_shortname = ""
rdns = false
udp_preference_limit = 1
[realms]
${REALMS.map((realm) => `${realm} = {\nkdc = 127.0.0.1:${port}\n}`).join('\n')}
SILENT.TEST = {
kdc = 127.0.0.1:${silentPort}
}
`

const kdcConfig = (dir: string, port: number): string => `[kdcdefaults]
kdc_listen = 127.0.0.1:${port}
kdc_tcp_listen = 127.0.0.1:${port}
[logging]
default = FILE:${dir}/kdc.log
[realms]
${REALMS.map((realm) => `${realm} = {\ndatabase_name = ${dir}/${realm}\nkey_stash_file = ${dir}/${realm}.stash\nmax_renewable_life = 1d\n}`).join('\n')}
`

export async function startKdc() {
  const dir = temporaryDir('kdc')
  const unanswered: Socket[] = []
  const silent = createServer((socket) => unanswered.push(socket.on('error', () => {}))).listen(0, '127.0.0.1')
  await once(silent.unref(), 'listening')
  const port = await freePort()
  const env = { KRB5_CONFIG: join(dir, 'krb5.conf'), KRB5_KDC_PROFILE: join(dir, 'kdc.conf') }
  writeFileSync(env.KRB5_CONFIG, clientConfig(port, (silent.address() as AddressInfo).port))
  writeFileSync(env.KRB5_KDC_PROFILE, kdcConfig(dir, port))
  const run = (program: string, ...args: string[]): string =>
    execFileSync(kerberosProgram(program), args, { env, cwd: dir, encoding: 'utf8', stdio: 'pipe' })
  const admin = (line: string, realm = REALMS[0]) => run('kadmin.local', '-r', realm, ...line.split(' '))
  for (const realm of REALMS) {
    run('kdb5_util', '-r', realm, 'create', '-s', '-P', 'secret')
    admin('addprinc -pw trust krbtgt/EXAMPLE.TEST@PARTNER.TEST', realm)
  }
  const args = ['-n', ...REALMS.flatMap((realm) => ['-r', realm])]
  const child = spawn(kerberosProgram('krb5kdc'), args, { env, stdio: 'ignore' })
  const ended = once(child, 'exit')
  const log = (): string => readFileSync(join(dir, 'kdc.log'), 'utf8')
  await eventually(async () => {
    if (!log().includes('commencing operation')) throw new Error(log())
  })
  return {
    dir,
    config: env.KRB5_CONFIG,
    unanswered,
    run,
    admin,
    log,
    /** Its keytab is named after its first part. */
    add(principal: string, { life = '1d', realm = REALMS[0] } = {}): void {
      admin(`addprinc -randkey +requires_preauth -maxlife ${life} ${principal}`, realm)
      admin(`ktadd -k ${principal.split(/\W/)[0]}.keytab ${principal}`, realm)
    },
    async [Symbol.asyncDispose]() {
      for (const socket of unanswered) socket.destroy()
      silent.close()
      child.kill('SIGKILL')
      await ended
      rmSync(dir, { recursive: true, force: true })
    }
  }
}
