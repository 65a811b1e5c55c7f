// Parses the properties of the HTTP service: those of Confluent's REST proxy, and Odradek's own. An unknown setting
// fails at startup, because it might be a security setting.
import { readFile } from 'node:fs/promises'
import { errorText, OdradekError } from '@odradek/base'
import type { KafkaOptions } from '@odradek/client'
import {
  adminConfigDefinitions,
  consumerConfigDefinitions,
  parseValue,
  producerConfigDefinitions,
  settingName
} from '@odradek/config'
import type { EncodingJob } from '@odradek/rest-server'
import { isRestSetting, type RestSettings, readRestSettings } from '@odradek/rest-server/settings'
import type { RegistryAccess } from '../console/schemas.ts'

export type Properties = Readonly<Record<string, string>>

type Section = 'service' | 'client' | 'producer' | 'consumer' | 'tls' | 'registry'
type Sections = Record<Section, Record<string, string>>

const KEY_STORE = /^ssl\.(keystore\.(location|type|password|key|certificate\.chain)|key\.password)$/
const REGISTRY = /^(?:client\.)?(?:schema\.registry\.(url|ssl\..+)|(?:schema\.registry\.)?(basic\.auth\..+))$/
/**
 * These cannot be set for only producers or only consumers, which would then use another login or cluster than the one
 * that authenticated the caller.
 */
const CONNECTION_SETTINGS = /^(bootstrap|sasl|security|ssl)\./
/** The service chooses these for each request. */
const MANAGED_SETTINGS =
  /^(group\.(instance\.)?id|transactional\.id|enable\.auto\.commit|(key|value)\.(de)?serializer)$/
/** Settings that are ignored, because they are specific to Java or describe what this service always does. */
const WITHOUT_EFFECT = [
  /^(id|debug|host\.name|zookeeper\.connect|(consumer|producer)\.threads|(consumer\.iterator|simpleconsumer|metrics)\..+)=/,
  /^access\.control\.(allow\.(methods|headers)|skip\.options)=/,
  /^(ssl\.client\.auth=false|ssl\.client\.authentication=NONE|api\.v[23]\.enable=true|ssl\.truststore\.\w+=.*)$/i,
  /^kafka\.rest\.extension\.classes=io\.confluent\.kafkarest\.KafkaRestResourceExtension$/
]
const VARIABLE_PREFIX = 'KAFKA_REST_'
/**
 * Environment variables that are not settings: they belong to Java, the scripts of Confluent's image, clients or
 * Kubernetes.
 */
const OTHER_VARIABLES =
  /^((\w+_)?OPTS=|(JMX|(TOOLS_)?LOG4J2?|C?UB)_|((PROXY_)?URL|HOST|HOME|VERSION)=|(\w+_)?(SERVICE_(HOST|PORT)|PORT_\d|PORT=\w+:))/

function invalid(message: string): never {
  throw new OdradekError('CONFIG_INVALID', message)
}

/** Reads settings from environment variables, with the naming scheme of Confluent's image. */
export function readRestVariables(env: Readonly<Record<string, string | undefined>>): Properties {
  const entries = Object.entries(env).flatMap(([variable, value]) => {
    const rest = variable.slice(VARIABLE_PREFIX.length)
    const isSetting = variable.startsWith(VARIABLE_PREFIX) && !OTHER_VARIABLES.test(`${rest}=${value}`)
    return isSetting && value !== undefined ? [[settingName(rest), value]] : []
  })
  return Object.fromEntries(entries)
}

/** Throws CONFIG_INVALID. */
export async function readRestProperties(properties: Properties) {
  const { service, client, producer, consumer, tls, registry } = sort(properties)
  const settings = readRestSettings({ ...service, ...(await readKeyFiles(service)) })
  const { 'bootstrap.servers': servers = invalid('bootstrap.servers is missing'), ...access } = client
  const protocol = access['security.protocol']?.trim().toUpperCase() ?? 'PLAINTEXT'

  for (const [, named] of servers.matchAll(/(\w+):\/\//g)) {
    if (named !== protocol) invalid(`bootstrap.servers has ${named}, but client.security.protocol is ${protocol}`)
  }
  checkLogins(settings, { hasSasl: protocol.startsWith('SASL'), access })
  checkValues(producer, producerConfigDefinitions)
  checkValues(consumer, consumerConfigDefinitions)
  if (producer.acks?.trim() === '0') invalid('With acks=0 a response could not confirm that a record is stored')

  const hasKey = Object.keys(tls).length > 0
  if (settings.address.hasTls && !hasKey) invalid('A listener with https needs ssl.keystore.location')
  if (hasKey && !settings.address.hasTls) invalid(`${settings.listeners} would not use the key store: write https`)

  return {
    settings,
    client: { 'client.id': 'kafka-rest', ...access, brokers: servers.replace(/\w+:\/\//g, '') } as KafkaOptions,
    producer,
    consumer,
    registry: await readRegistry(registry),
    readKeyFile,
    encodeInThread: async (job: EncodingJob) => (await import('./large-values.ts')).encodeInThread(job),
    keySource: { listenerTls: hasKey ? tls : undefined }
  }
}

const readKeyFile = (path: string): Promise<string> => readFile(path, 'utf8')

/** Returns `token.key.NAME` for each `token.key.NAME.location`. */
async function readKeyFiles(service: Properties): Promise<Properties> {
  const keys: Record<string, string> = {}
  for (const [name, path] of Object.entries(service)) {
    const [, key] = /^(token\.key\.[\w-]+)\.location$/.exec(name) ?? []
    if (key === undefined) continue
    if (key in service) invalid(`Set either ${key} or ${name}, not both`)
    keys[key] = await readKeyFile(path).catch((error) => invalid(`Cannot read ${name}: ${errorText(error)}`))
  }
  return keys
}

function sort(properties: Properties): Sections {
  const sections: Sections = { service: {}, client: {}, producer: {}, consumer: {}, tls: {}, registry: {} }
  const unsupported: string[] = []
  // A `producer.` or `consumer.` setting takes precedence over the `client.` setting.
  const entries = Object.entries(properties).sort(([a], [b]) => (a < b ? -1 : 1))
  for (const [name, value] of entries) {
    const targets = findTargets(name)
    for (const [section, key] of targets) sections[section][key] = value
    const isHarmless = WITHOUT_EFFECT.some((pattern) => pattern.test(`${name}=${value.trim()}`))
    if (targets.length === 0 && !isHarmless) unsupported.push(name)
  }

  if (unsupported.length > 0)
    invalid(
      `The HTTP service does not support ${unsupported.join(', ')}: remove these settings if you do not need them`
    )
  return sections
}

function findTargets(name: string): [Section, string][] {
  if (isRestSetting(name)) return [['service', name]]
  if (name === 'bootstrap.servers') return [['client', name]]
  if (KEY_STORE.test(name)) return [['tls', name]]
  const [, ofRegistry, ofItsLogin] = REGISTRY.exec(name) ?? []
  if ((ofRegistry ?? ofItsLogin) !== undefined) return [['registry', ofRegistry ?? ofItsLogin]]

  const [, kind, key = ''] = /^(client|producer|consumer)\.(.+)/.exec(name) ?? []
  if (kind === 'client' && adminConfigDefinitions.has(key)) return [['client', key]]
  if (CONNECTION_SETTINGS.test(key) || MANAGED_SETTINGS.test(key)) return []
  const definitions = { producer: producerConfigDefinitions, consumer: consumerConfigDefinitions }
  return (['producer', 'consumer'] as const)
    .filter((each) => (kind === 'client' || kind === each) && definitions[each].has(key))
    .map((each) => [each, key])
}

/** Validates at startup, because the clients are created only at the first request. */
function checkValues(given: Properties, definitions: typeof producerConfigDefinitions): void {
  for (const [name, text] of Object.entries(given)) {
    const definition = definitions.get(name)
    if (definition !== undefined) parseValue(definition, text)
  }
}

function checkLogins(settings: RestSettings, { hasSasl, access }: { hasSasl: boolean; access: Properties }): void {
  const namesUsers =
    settings['authentication.method'].some((method) => method !== 'NONE') ||
    settings.tokenKeys.some(({ login }) => login !== undefined)
  if (namesUsers && !hasSasl)
    invalid(
      'The cluster checks the users of the HTTP service, so it needs a listener and client.security.protocol with SASL'
    )

  const hasOwnLogin = !hasSasl || Object.keys(access).some((name) => name.startsWith('sasl.'))
  if (hasOwnLogin) return
  const key = settings.tokenKeys.find(({ login }) => login === undefined)
  if (key !== undefined)
    invalid(
      `The tokens of token.key.${key.name} need a user: set token.key.${key.name}.username and token.key.${key.name}.password`
    )
  if (settings.takesAnonymous) invalid('Callers without a login need a user: set client.sasl.jaas.config')
}

async function readRegistry(given: Properties): Promise<RegistryAccess | undefined> {
  const {
    url,
    'basic.auth.user.info': userInfo,
    'basic.auth.credentials.source': source = 'USER_INFO',
    ...rest
  } = given
  const unknown = Object.keys(rest).find((name) => !name.startsWith('ssl.'))
  if (unknown !== undefined) invalid(`The HTTP service does not support ${unknown}`)
  if (!['URL', 'USER_INFO', 'SASL_INHERIT'].includes(source))
    invalid(`basic.auth.credentials.source must be URL, USER_INFO or SASL_INHERIT, not ${source}`)
  if (!url) return undefined
  if (!/^https?:\/\//i.test(url)) invalid('schema.registry.url must be an http or https URL')

  const [username, ...password] = userInfo?.split(':') ?? []
  const auth = userInfo && source === 'USER_INFO' ? { username, password: password.join(':') } : undefined
  const hasStores = Object.keys(rest).length > 0
  const stores = hasStores ? await (await import('../stores.ts')).loadStores(rest, readFile) : undefined
  const tls = stores && { ca: stores.ca, cert: stores.cert, key: stores.key }
  return { url, auth, tls, inheritsLogin: source === 'SASL_INHERIT' }
}
