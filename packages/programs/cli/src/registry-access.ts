// Configures a command's schema registry client (address and credentials) from Confluent's client settings.
import { OdradekError } from '@odradek/base'
import type { RegistryAuth, SchemaRegistry, SchemaRegistryOptions } from '@odradek/schema-registry'
import { clientSettings, readBytes, type ToolIo } from './tool/tool.ts'

type Settings = Readonly<Record<string, string>>

const PREFIX = 'schema.registry.'
const KNOWN = /^(schema\.registry\.)?(url|basic\.auth\.(user\.info|credentials\.source)|bearer\.auth\.token|ssl\..+)$/

const isRegistrySetting = (name: string): boolean => /^(schema\.registry|b(asic|earer)\.auth)\./.test(name)

const setting = (settings: Settings, name: string): string | undefined =>
  (settings[PREFIX + name] ?? settings[name])?.trim()

export const inheritsLogin = (settings: Settings): boolean =>
  setting(settings, 'basic.auth.credentials.source') === 'SASL_INHERIT'

const usageError = (message: string): OdradekError => new OdradekError('USAGE', message)

export const DEFAULT_REGISTRY = 'http://127.0.0.1:8081'

export async function connectRegistry(url: string, settings: Settings, io: ToolIo): Promise<SchemaRegistry> {
  const { SchemaRegistry } = await import('@odradek/schema-registry')
  const options = await registryOptions(url, settings, io)
  return new SchemaRegistry({ ...options, world: io.world, requestTimeoutMs: 45_000, timeoutMs: 45_000, retries: 0 })
}

export const isDefaultCluster = (brokers: string): boolean => /^(localhost|127\.0\.0\.1):9092$/.test(brokers)

/** Checks a registry that the user did not specify, because another cluster's registry maps ids to other schemas. */
export async function checkSameCluster(registry: SchemaRegistry, client: Settings, io: ToolIo): Promise<void> {
  const brokers = client['bootstrap.servers']
  const advice = `specify the registry of ${brokers} in schema.registry.url`
  const id = await registry.clusterId({ signal: io.signal })
  if (id === undefined) {
    const message = `The default schema registry does not report its cluster: ${advice}`
    if (!isDefaultCluster(brokers)) throw usageError(message)
    return io.err(`${message}\n`)
  }
  const [{ Kafka }, { adminConfigDefinitions }] = await Promise.all([
    import('@odradek/client'),
    import('@odradek/config')
  ])
  const given = [...(await clientSettings(new Map(Object.entries(client)), io))]
  await using kafka = new Kafka({ logger: { isEnabled: () => false, log() {} } })
  const admin = kafka.admin(Object.fromEntries(given.filter(([name]) => adminConfigDefinitions.has(name))))
  const { clusterId } = await admin.describeCluster({ timeoutMs: 15_000, signal: io.signal })
  if (clusterId !== id) throw usageError(`The default schema registry belongs to another cluster: ${advice}`)
}

export async function registryOptions(
  url: string,
  settings: Settings,
  io: ToolIo
): Promise<Pick<SchemaRegistryOptions, 'url' | 'auth' | 'tls'>> {
  if (!/^https?:\/\//i.test(url)) throw usageError('The registry must be an http or https URL')
  const unknown = Object.keys(settings).find(
    (name) =>
      isRegistrySetting(name) &&
      !KNOWN.test(name) &&
      `${name}=${settings[name]}` !== 'bearer.auth.credentials.source=STATIC_TOKEN'
  )
  if (unknown !== undefined) throw usageError(`The setting ${unknown} is not supported`)
  return { url, auth: await credentials(settings), tls: /https:/i.test(url) ? await stores(settings, io) : undefined }
}

async function credentials(settings: Settings): Promise<RegistryAuth | undefined> {
  const bearer = setting(settings, 'bearer.auth.token')
  const userInfo = setting(settings, 'basic.auth.user.info')
  const source = setting(settings, 'basic.auth.credentials.source') ?? 'USER_INFO'
  if (!['URL', 'USER_INFO', 'SASL_INHERIT'].includes(source))
    throw usageError(`basic.auth.credentials.source must be URL, USER_INFO or SASL_INHERIT, not ${source}`)
  if (bearer) return { bearer }
  if (inheritsLogin(settings)) {
    const { parseJaasSection } = await import('@odradek/security')
    const { username, password } = parseJaasSection(settings['sasl.jaas.config'] ?? '')[0]?.options ?? {}
    return username === undefined || password === undefined ? undefined : { username, password }
  }
  if (!userInfo || source === 'URL') return undefined
  const [username, ...password] = userInfo.split(':')
  return { username, password: password.join(':') }
}

/** Without registry-specific stores, trusts the cluster's certificate authority and the public ones. */
async function stores(settings: Settings, io: ToolIo): Promise<SchemaRegistryOptions['tls']> {
  const entries = Object.entries(settings)
  const own = entries.filter(([name]) => name.startsWith(`${PREFIX}ssl.`))
  const chosen = own.length > 0 ? own : entries.filter(([name]) => name.startsWith('ssl.truststore.'))
  if (chosen.length === 0) return undefined
  const { loadStores } = await import('@odradek/server/stores')
  const given = Object.fromEntries(chosen.map(([name, value]) => [name.replace(PREFIX, ''), value]))
  const { ca = [], cert, key } = await loadStores(given, async (path) => Buffer.from(readBytes(path, io)))
  const isTrustOwn = own.length > 0 && ca.length > 0
  return { cert, key, ca: isTrustOwn ? ca : [...ca, ...process.getBuiltinModule('node:tls').getCACertificates()] }
}
