// odradek certs: creates certificates without openssl or keytool, and rotates the credentials of --secure.
import { existsSync } from 'node:fs'
import { isIP } from 'node:net'
import { resolve } from 'node:path'
import { type CommandSpec, readArguments, usageError } from './support/arguments.ts'
import type { CommandIo } from './support/io.ts'

const spec: CommandSpec = {
  usage: 'certs [options]',
  about:
    'Creates a certificate authority (CA), a broker certificate, and a certificate for each --client. Existing certificates are kept ' +
    'while they are valid. To replace the CA or the admin password of --secure, see odradek certs rotate --help.',
  options: {
    dir: { value: 'DIR', help: 'the output directory (default: ./certs)' },
    host: { value: 'NAME', isMany: true, help: 'a broker host name or address, in addition to localhost' },
    client: { value: 'NAME', isMany: true, help: 'a client that authenticates with a certificate' }
  }
}

const rotateSpec: CommandSpec = {
  usage: 'certs rotate STEP --dir DIR',
  about:
    'Rotates the certificate authority (CA) and the admin password without downtime, in three steps: "add" accepts new credentials ' +
    'alongside the old ones, "switch" starts using them, and "retire" removes the old ones. Run each step on one node, copy the ' +
    'listed files to the other nodes, and restart all nodes one at a time. Repeating a step is safe.',
  least: 1,
  most: 1,
  options: {
    dir: { value: 'DIR', help: 'the directory with the credentials, such as data-secure' },
    only: { value: 'KIND', help: 'rotate only the ca or only the password; use the same value for all steps' }
  }
}

const OUTCOMES = {
  add: 'The directory now has both the old and the new credentials.',
  switch: 'The new credentials are now active, and the old ones are still accepted.',
  retire: 'The directory now has only the active credentials.'
}

async function rotate(args: readonly string[], io: CommandIo): Promise<number> {
  const read = readArguments(rotateSpec, args, io)
  if (read === undefined) return 0
  const { CertificateFolder } = await import('@odradek/server/certificates')
  const { CREDENTIAL_KINDS, ROTATION_STEPS, rotateCredentials } = await import('@odradek/server/secure')

  const step = ROTATION_STEPS.find((name) => name === read.rest[0])
  if (step === undefined) throw usageError(`STEP must be one of ${ROTATION_STEPS.join(', ')}, not ${read.rest[0]}`)
  const only = read.choice('only', CREDENTIAL_KINDS)
  const dir = read.text('dir')
  if (dir === undefined || !existsSync(resolve(io.cwd, dir, 'ca.pem'))) {
    throw usageError('Set --dir to the directory that contains ca.pem, such as data-secure')
  }

  const folder = new CertificateFolder(resolve(io.cwd, dir), { isShared: true, allowOfflineKey: true })
  for (const warning of folder.warnings) io.err(`${warning}\n`)
  const files = rotateCredentials(folder, step, only)

  const isNode = existsSync(folder.file('admin.properties'))
  const next = ROTATION_STEPS.at(ROTATION_STEPS.indexOf(step) + 1)
  const tasks = [
    isNode && `Copy ${files.join(', ')} to the other nodes. Do not copy broker.pem, which is specific to each node.`,
    isNode && 'Restart all nodes, including this one, one at a time. Check odradek node may-stop before each restart.',
    !isNode && step !== 'switch' && 'Copy ca.pem to all nodes, which reload it within a minute.',
    !isNode && step === 'switch' && 'Repeat your odradek certs commands, and deploy the reissued certificates.',
    step !== 'switch' && only !== 'password' && 'Copy ca.pem to all clients, and restart them.',
    step === 'switch' && isNode && 'Update the copies of admin.properties and broker.pem that administrators use.',
    next && `Run: odradek certs rotate ${next} --dir ${dir}${only === undefined ? '' : ` --only ${only}`}`
  ].filter(Boolean)
  io.out(`${OUTCOMES[step]} Next:\n${tasks.map((task, index) => `  ${index + 1}. ${task}\n`).join('')}`)
  return 0
}

export async function certs(args: readonly string[], io: CommandIo): Promise<number> {
  if (args[0] === 'rotate') return await rotate(args.slice(1), io)

  const read = readArguments(spec, args, io)
  if (read === undefined) return 0
  const clients = read.texts('client')
  for (const name of clients) {
    if (!/^[\w.-]+$/.test(name) || ['ca', 'broker'].includes(name)) throw usageError(`--client cannot be ${name}`)
  }
  for (const host of read.texts('host')) {
    if (isIP(host) === 0 && !/^(\*\.)?[\w-]+(\.[\w-]+)*$/.test(host)) {
      throw usageError(`--host takes one name or address, without a port, not ${host}; repeat the option for several`)
    }
  }
  const { CertificateFolder } = await import('@odradek/server/certificates')
  const folder = new CertificateFolder(resolve(io.cwd, read.text('dir') ?? 'certs'))
  for (const warning of folder.warnings) io.err(`${warning}\n`)
  const broker = folder.issue('broker', ['localhost', '127.0.0.1', '::1', ...read.texts('host')])
  const lines = [
    'Settings of a broker:',
    '  ssl.keystore.type=PEM',
    `  ssl.keystore.location=${broker}`,
    '  ssl.truststore.type=PEM',
    `  ssl.truststore.location=${folder.file('ca.pem')}`,
    'Settings of clients:',
    '  security.protocol=SSL',
    '  ssl.truststore.type=PEM',
    `  ssl.truststore.location=${folder.file('ca.pem')}`
  ]
  for (const name of clients)
    lines.push(
      `Further settings of the client ${name}, whose principal is User:CN=${name},O=Odradek development:`,
      '  ssl.keystore.type=PEM',
      `  ssl.keystore.location=${folder.issue(name)}`
    )
  io.out(`${lines.join('\n')}\n`)
  return 0
}
