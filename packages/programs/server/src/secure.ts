// `odradek start --secure`: a node with TLS and password authentication, on which only the admin has permissions. A
// directory beside the data contains the certificates, the node's properties and the admin's client properties.
//
// admin.properties has the active password. During a rotation, admin.passwords lists the old and the new password.
import { randomBytes } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { dirname, join } from 'node:path'
import { isWildcard, OdradekError } from '@odradek/base'
import { developmentProperties, parseProperties } from '@odradek/config'
import { CertificateFolder } from './certificates.ts'
import { type Credentials, type RotationStep, rotate } from './rotation.ts'
import type { StartOptions } from './start-options.ts'

export { ROTATION_STEPS } from './rotation.ts'

export interface SecureNode {
  /** Settings that override those of the development node. */
  readonly properties: Readonly<Record<string, string>>
  /** The file for `--command-config`. */
  readonly clientFile: string
  readonly warnings: readonly string[]
}

interface SecureOptions extends Pick<StartOptions, 'data' | 'port' | 'host'> {
  /** Whether other nodes may use the same credentials. */
  readonly isShared?: boolean
}

const plainModule = 'org.apache.kafka.common.security.plain.PlainLoginModule'
const PASSWORD_BYTES = 18
const hosts = ['localhost', '127.0.0.1', '::1']

export function secureNode({ data, port, host, isShared = false }: SecureOptions): SecureNode {
  const folder = new CertificateFolder(`${data}-secure`, { isShared, allowOfflineKey: true })
  const clientFile = folder.file('admin.properties')
  const passwords = readPasswords(folder)
  const password = passwords?.active ?? createPassword()
  if (passwords === undefined && (existsSync(clientFile) || existsSync(folder.file('server.properties')))) {
    folder.warnings.push(
      `WARNING: Created a new admin password, because ${clientFile} was missing or had none. ` +
        'Administrators and other nodes need the new file.'
    )
  }
  const alternate = passwords?.accepted.find((other) => other !== password)
  const alternateOption = alternate === undefined ? '' : ` alternate_password_admin="${alternate}"`
  const names = [hostname(), host ?? ''].filter((name) => /^([a-z\d.-]+|[a-f\d:]+)$/i.test(name) && !isWildcard(name))
  const keystore = folder.issue('broker', [...new Set([...hosts, ...names])])
  const { listeners } = developmentProperties({ port, dataDir: data })
  const properties = {
    listeners: listeners.replace('PLAINTEXT://', 'SASL_SSL://'),
    'listener.security.protocol.map': 'SASL_SSL:SASL_SSL,CONTROLLER:SSL',
    'inter.broker.listener.name': 'SASL_SSL',
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'listener.name.sasl_ssl.plain.sasl.jaas.config': `${plainModule} required username="admin" password="${password}" user_admin="${password}"${alternateOption};`,
    'listener.name.controller.ssl.client.auth': 'required',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': withForwardSlashes(keystore),
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': withForwardSlashes(folder.file('ca.pem')),
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin;User:CN=broker,O=Odradek development'
  }
  const nodeProperties = { ...developmentProperties({ port, dataDir: data }), ...properties }

  // admin.properties is the source of the password, so it is durable before any other file or the node has it.
  updateFile(folder, 'admin.properties', formatClientProperties(folder, password))
  updateFile(folder, 'server.properties', formatProperties(nodeProperties))
  return { properties, clientFile, warnings: folder.warnings }
}

function updateFile(folder: CertificateFolder, name: string, content: string): void {
  const path = folder.file(name)
  if (!existsSync(path) || readFileSync(path, 'utf8') !== content) folder.replaceFile(name, content)
}

export const CREDENTIAL_KINDS = ['ca', 'password'] as const

/** Applies a step to all credentials in the directory, or to one. Returns the files that the other nodes need. */
export function rotateCredentials(
  folder: CertificateFolder,
  step: RotationStep,
  only?: (typeof CREDENTIAL_KINDS)[number]
): string[] {
  const before = only === 'ca' ? undefined : readPasswords(folder)
  if (only === 'password' && before === undefined) {
    throw new OdradekError(
      'USAGE',
      `${folder.path} has no admin password: it was not created by odradek start --secure`
    )
  }
  // Both credentials are checked before any file changes.
  const passwords = before && rotate(before, step, createPassword)

  const files: string[] = []
  if (only !== 'password') {
    folder.rotateAuthority(step)
    files.push('ca.pem', 'ca.key')
  }
  if (passwords !== undefined) {
    folder.replaceFile('admin.passwords', `${passwords.accepted.join('\n')}\n`)
    folder.replaceFile('admin.properties', formatClientProperties(folder, passwords.active))
    files.push('admin.passwords', 'admin.properties')
  }
  return files
}

const createPassword = (): string => randomBytes(PASSWORD_BYTES).toString('base64url')

/** A password that the user has written into admin.properties replaces all others. */
function readPasswords(folder: CertificateFolder): Credentials<string> | undefined {
  const active = readActivePassword(folder.file('admin.properties'))
  if (active === undefined) return undefined

  const path = folder.file('admin.passwords')
  const listed = existsSync(path) ? readFileSync(path, 'utf8').match(/.+/g) : null
  return { accepted: listed?.includes(active) ? listed : [active], active }
}

function formatClientProperties(folder: CertificateFolder, password: string): string {
  return formatProperties({
    'security.protocol': 'SASL_SSL',
    'sasl.mechanism': 'PLAIN',
    'sasl.jaas.config': `${plainModule} required username="admin" password="${password}";`,
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': withForwardSlashes(folder.file('ca.pem'))
  })
}

/**
 * Returns the client settings with which a --secure node's admin connects to the controller, which accepts only the
 * certificate in the admin's directory. Returns undefined for the settings of any other user or cluster.
 */
export function controllerSettingsOfAdmin(
  settings: Readonly<Record<string, string>>
): Record<string, string> | undefined {
  const { 'ssl.truststore.location': authority, 'sasl.jaas.config': login } = settings
  if (authority === undefined || login === undefined) return undefined

  const keystore = join(dirname(authority), 'broker.pem')
  const password = existsSync(keystore) ? readActivePassword(join(dirname(authority), 'admin.properties')) : undefined
  if (password === undefined || !login.includes(`username="admin" password="${password}"`)) return undefined

  const others = Object.entries(settings).filter(([name]) => !name.startsWith('sasl.'))
  return {
    ...Object.fromEntries(others),
    'security.protocol': 'SSL',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': keystore
  }
}

/** The admin keeps its password across restarts. */
function readActivePassword(clientFile: string): string | undefined {
  if (!existsSync(clientFile)) return undefined
  const entry = Object.fromEntries(parseProperties(readFileSync(clientFile, 'utf8')))['sasl.jaas.config']
  return /password="([^"]+)"/.exec(entry ?? '')?.[1]
}

/** A backslash is an escape in properties files. */
function withForwardSlashes(path: string): string {
  return path.replaceAll('\\', '/')
}

/** Java reads properties files as Latin-1, so other characters are escaped. */
function formatProperties(properties: Readonly<Record<string, string>>): string {
  const escaped = (letter: string): string => `\\u${letter.charCodeAt(0).toString(16).padStart(4, '0')}`
  const lines = Object.entries(properties).map(([key, value]) => `${key}=${value.replace(/[^ -~]/g, escaped)}\n`)
  return lines.join('')
}
