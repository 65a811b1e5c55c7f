// A standalone schema registry for any Kafka cluster, configured with Confluent Schema Registry's properties. An
// unsupported setting fails startup, because it might be a security setting.

import { isLoopback, OdradekError } from '@odradek/base'
import { adminConfigDefinitions, settingName } from '@odradek/config'
import { defineSettings, setting } from '@odradek/config/define'
import { LEVELS } from '@odradek/registry-server'
import { hasCredentials } from '../services/credentials.ts'
import { readKeyStore } from '../services/key-store.ts'
import { type ConsoleAddress, type ConsoleListener, listenForConsole } from '../services/listener.ts'
import { REGISTRY_NAME } from './node-registry.ts'
import { createRegistryServer, type RegistryServerOptions } from './server.ts'

const STORE = 'kafkastore.'
export const registrySettings = defineSettings(
  {
    listeners: setting.string(''),
    // A string, because Kubernetes sets SCHEMA_REGISTRY_PORT to a URL. The value is ignored if `listeners` is set.
    port: setting.string('8081'),
    'ssl.keystore.location': setting.string(),
    'ssl.keystore.type': setting.string(),
    'kafkastore.bootstrap.servers': setting.string(),
    'kafkastore.topic': setting.string(),
    'kafkastore.topic.replication.factor': setting.wholeNumber(3, { min: 1 }),
    'schema.compatibility.level': setting.oneOf(LEVELS, 'BACKWARD'),
    'access.control.allow.origin': setting.string(''),
    'access.control.allow.methods': setting.string(''),
    'access.control.allow.headers': setting.string(''),
    'match.confluent': setting.boolean(false),
    'mode.mutability': setting.boolean(true),
    'schema.registry.group.id': setting.string()
  },
  ({ name, expected }) => new OdradekError('CONFIG_INVALID', `${name} must be ${expected}`)
)
const OLD_LEVEL = 'avro.compatibility.level'
/** Settings that are safe to ignore: they concern leader election, Java, or timeouts that are fixed here. */
const IGNORED_SETTINGS =
  /^(debug|access\.control\.skip\.options|host\.(name|port)|(leader|master)\.eligibility=true|(schema\.registry\.)?inter\.instance\.(protocol|listener\.name)|kafkastore\.((init\.)?timeout\.ms|group\.id|connection\.url)|schema\.cache\.\w+(\.\w+)?|metrics\..*|authentication\.method=NONE|ssl\.client\.auth(=false|entication=NONE))(=|$)/i
/**
 * Lines from Confluent's sample file that are safe to ignore. The placeholder secret protects nothing, and requests to
 * the DEK registry are rejected.
 */
const SAMPLE_LINES = [
  'metadata.encoder.secret=REPLACE_ME_WITH_HIGH_ENTROPY_STRING',
  'resource.extension.class=io.confluent.dekregistry.DekRegistryResourceExtension'
]

const PREFIX = 'SCHEMA_REGISTRY_'
/**
 * Ignored variables: those for Java, for the scripts in Confluent's image or for clients, and those that Kubernetes
 * sets for a Service.
 */
const OTHER_VARIABLES =
  /^((\w+_)?OPTS=|(JMX|(TOOLS_)?LOG4J2?|C?UB)_|(URL|HOST|HOME|VERSION|LOG_DIR)=|(\w+_)?(SERVICE_(HOST|PORT)|PORT_\d|PORT=\w+:))/

const isClientSetting = (name: string): boolean =>
  name.startsWith(STORE) && adminConfigDefinitions.has(name.slice(STORE.length))

function isOwnSetting([name, value]: readonly [string, string]): boolean {
  const line = `${name}=${value.trim()}`
  return registrySettings.has(name) || name === OLD_LEVEL || IGNORED_SETTINGS.test(line) || SAMPLE_LINES.includes(line)
}

/**
 * Reads settings from environment variables, named as in Confluent's image. If there is also a `file`, unknown
 * variables are ignored, because they may be meant for another program.
 */
export function readRegistryVariables(
  env: Readonly<Record<string, string | undefined>>,
  file?: ReadonlyMap<string, string>
): { properties: Map<string, string>; notes: string[] } {
  const properties = new Map(file)
  const notes: string[] = []
  for (const [variable, value] of Object.entries(env)) {
    const rest = variable.slice(PREFIX.length)
    if (!variable.startsWith(PREFIX) || value === undefined || OTHER_VARIABLES.test(`${rest}=${value}`)) continue
    const name = settingName(rest)
    const isUsed = file === undefined || isOwnSetting([name, value]) || isClientSetting(name)
    if (isUsed) properties.set(name, value)
    if (file !== undefined)
      notes.push(`The variable ${variable} ${isUsed ? `sets ${name}` : 'is not supported, and has no effect'}`)
  }
  return { properties, notes }
}

function invalid(message: string): never {
  throw new OdradekError('CONFIG_INVALID', message)
}

export function readRegistryProperties(
  properties: ReadonlyMap<string, string>
): RegistryServerOptions & { address: ConsoleAddress } {
  const settings: Record<string, string> = {}
  const unsupported: string[] = []
  for (const [name, value] of properties) {
    if (isOwnSetting([name, value])) continue
    if (isClientSetting(name)) settings[name.slice(STORE.length)] = value
    else unsupported.push(name)
  }
  if (unsupported.length > 0)
    invalid(
      `The schema registry does not support ${unsupported.join(', ')}: remove these settings if you do not need them`
    )
  const given = registrySettings.read({
    'schema.compatibility.level': properties.get(OLD_LEVEL),
    ...Object.fromEntries(properties)
  })
  const servers = given['kafkastore.bootstrap.servers'] || invalid('kafkastore.bootstrap.servers is missing')
  const protocol = settings['security.protocol']?.trim().toUpperCase() ?? 'PLAINTEXT'
  for (const [, named] of servers.matchAll(/(\w+):\/\//g)) {
    if (named !== protocol) {
      invalid(`kafkastore.bootstrap.servers has ${named}, but kafkastore.security.protocol is ${protocol}`)
    }
  }
  if (given.listeners === '' && hasCredentials(settings))
    invalid(
      'The schema registry has no login, so every caller would act with its Kafka credentials. ' +
        'Set listeners=http://127.0.0.1:8081, or listeners=http://0.0.0.0:8081 if only trusted callers can reach this machine'
    )
  const listeners = given.listeners || `http://0.0.0.0:${given.port}`
  const [, scheme, host, port] =
    /^(https?):\/\/\[?([^,[\]]*?)\]?:(\d{1,5})\/?$/i.exec(listeners) ??
    invalid(`listeners must be one address such as http://0.0.0.0:8081, not ${listeners}`)
  const hasTls = scheme.toLowerCase() === 'https'
  const keyStore = given['ssl.keystore.location']
  if (hasTls && (keyStore === undefined || given['ssl.keystore.type'] !== 'PEM'))
    invalid('A listener with https needs ssl.keystore.type=PEM and ssl.keystore.location')
  const [origins, methods, headers] = (['origin', 'methods', 'headers'] as const).map(
    (name) => given[`access.control.allow.${name}`].match(/[^\s,]+/g) ?? []
  )
  return {
    cors: origins.length === 0 ? undefined : { origins, methods, headers },
    address: { host: host || '0.0.0.0', port: Number(port), hasTls, name: REGISTRY_NAME },
    brokers: servers.replace(/\w+:\/\//g, ''),
    settings,
    pem: hasTls && keyStore !== undefined ? readKeyStore(keyStore) : undefined,
    keySource: { keyStore },
    isLocal: isLoopback(host) && !hasTls,
    topic: given['kafkastore.topic'],
    groupId: given['schema.registry.group.id'],
    replicationFactor: given['kafkastore.topic.replication.factor'],
    defaultLevel: given['schema.compatibility.level'],
    matchConfluent: properties.has('match.confluent') ? given['match.confluent'] : undefined,
    canChangeMode: given['mode.mutability']
  }
}

/** Resolves once the schemas topic is loaded and the registry is listening. */
export async function startRegistry(properties: ReadonlyMap<string, string>): Promise<ConsoleListener> {
  const options = readRegistryProperties(properties)
  const server = createRegistryServer({ ...options, mayFork: true })
  try {
    await server.load()
    const listener = await listenForConsole(options.address, async () => ({ take: server.take, close: async () => {} }))
    return { ...listener, close: () => listener.close().then(server.close) }
  } catch (error) {
    await server.close()
    throw error
  }
}
