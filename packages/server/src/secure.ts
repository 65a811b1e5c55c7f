// `odradek start --secure`: a development node with TLS and passwords, on which only its admin has permissions. A
// folder beside the data has its certificates, its own properties and those of the admin's client.
import { randomBytes } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { dirname, join } from 'node:path'
import { isWildcard } from '@odradek/base'
import { developmentProperties, parseProperties } from '@odradek/config'
import { CertificateFolder } from './certificates.ts'
import type { StartOptions } from './start-options.ts'

export interface SecureNode {
  /** Settings that override those of the development node. */
  readonly properties: Readonly<Record<string, string>>
  /** The file for `--command-config`. */
  readonly clientFile: string
}

const plainModule = 'org.apache.kafka.common.security.plain.PlainLoginModule'
const PASSWORD_BYTES = 18
const hosts = ['localhost', '127.0.0.1', '::1']

export function secureNode({ data, port, host }: Pick<StartOptions, 'data' | 'port' | 'host'>): SecureNode {
  const folder = new CertificateFolder(`${data}-secure`)
  const clientFile = folder.file('admin.properties')
  const nodeFile = folder.file('server.properties')
  const password = passwordIn(clientFile) ?? randomBytes(PASSWORD_BYTES).toString('base64url')
  const names = [hostname(), host ?? ''].filter((name) => /^([a-z\d.-]+|[a-f\d:]+)$/i.test(name) && !isWildcard(name))
  const keystore = folder.issue('broker', [...new Set([...hosts, ...names])])
  const { listeners } = developmentProperties({ port, dataDir: data })
  const properties = {
    listeners: listeners.replace('PLAINTEXT://', 'SASL_SSL://'),
    'listener.security.protocol.map': 'SASL_SSL:SASL_SSL,CONTROLLER:SSL',
    'inter.broker.listener.name': 'SASL_SSL',
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'listener.name.sasl_ssl.plain.sasl.jaas.config': `${plainModule} required username="admin" password="${password}" user_admin="${password}";`,
    'listener.name.controller.ssl.client.auth': 'required',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': inProperties(keystore),
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': inProperties(folder.file('ca.pem')),
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin;User:CN=broker,O=Odradek development'
  }
  write(nodeFile, { ...developmentProperties({ port, dataDir: data }), ...properties })
  write(clientFile, {
    'security.protocol': 'SASL_SSL',
    'sasl.mechanism': 'PLAIN',
    'sasl.jaas.config': `${plainModule} required username="admin" password="${password}";`,
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': inProperties(folder.file('ca.pem'))
  })
  return { properties, clientFile }
}

/**
 * The client settings with which the admin of such a node reaches its controller, which accepts only the certificate in
 * the admin's folder. Undefined for the settings of any other user or cluster.
 */
export function controllerSettingsOfAdmin(
  settings: Readonly<Record<string, string>>
): Record<string, string> | undefined {
  const { 'ssl.truststore.location': authority, 'sasl.jaas.config': login } = settings
  if (authority === undefined || login === undefined) return undefined

  const keystore = join(dirname(authority), 'broker.pem')
  const password = existsSync(keystore) ? passwordIn(join(dirname(authority), 'admin.properties')) : undefined
  if (password === undefined || !login.includes(`username="admin" password="${password}"`)) return undefined

  const others = Object.entries(settings).filter(([name]) => !name.startsWith('sasl.'))
  return {
    ...Object.fromEntries(others),
    'security.protocol': 'SSL',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': keystore
  }
}

/** The admin keeps its password across starts. */
function passwordIn(clientFile: string): string | undefined {
  if (!existsSync(clientFile)) return undefined
  const entry = Object.fromEntries(parseProperties(readFileSync(clientFile, 'utf8')))['sasl.jaas.config']
  return /password="([^"]+)"/.exec(entry ?? '')?.[1]
}

/** A backslash is an escape in properties files. */
function inProperties(path: string): string {
  return path.replaceAll('\\', '/')
}

/** Java reads properties files as Latin-1, so other letters of a path are escaped. */
function write(path: string, properties: Readonly<Record<string, string>>): void {
  const escaped = (letter: string): string => `\\u${letter.charCodeAt(0).toString(16).padStart(4, '0')}`
  const lines = Object.entries(properties).map(([key, value]) => `${key}=${value.replace(/[^ -~]/g, escaped)}\n`)
  writeFileSync(path, lines.join(''), { mode: 0o600 })
}
