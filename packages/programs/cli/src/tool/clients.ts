// Creates the producers and consumers of commands: their settings from files, `name=value` texts and flags, and
// warnings about them. Modules are loaded on first use, so that a command that only prints its usage starts no client.
import { errorText } from '@odradek/base'
import type {
  Consumer,
  ConsumerOptions,
  Kafka,
  Producer,
  ProducerOptions,
  ShareConsumer,
  ShareConsumerOptions
} from '@odradek/client'
import type { Logger } from '@odradek/world'
import {
  clientEnvironment,
  clientSettings,
  readBytes,
  ToolError,
  type ToolIo,
  timeOfLog,
  warnOfUnreachableBrokers
} from './tool.ts'

export type Settings = Record<string, string>

/** `name=value` texts, the last of a name counts; a value may contain `=` and may be missing. */
export function keyValues(texts: readonly string[]): Settings {
  return Object.fromEntries(
    texts.map((text) => {
      const at = text.indexOf('=')
      return at < 0 ? [text, ''] : [text.slice(0, at), text.slice(at + 1)]
    })
  )
}

/** A file in Java's properties format; nothing when no path is given. */
export async function readSettings(path: string | undefined, io: ToolIo): Promise<Settings> {
  if (path === undefined) return {}
  const { parseProperties } = await import('@odradek/config')
  return Object.fromEntries(parseProperties(readBytes(path, io)))
}

/** Files are often shared by different kinds of clients: settings of another kind cause a warning, not an error. */
export function knownSettings(
  what: string,
  definitions: ReadonlyMap<string, unknown>,
  given: Settings,
  io: ToolIo
): Settings {
  const unused = Object.keys(given).filter((name) => !definitions.has(name))
  if (unused.length > 0) io.err(`WARN these are not settings of ${what} and have no effect: ${unused.join(', ')}\n`)
  return Object.fromEntries(Object.entries(given).filter(([name]) => definitions.has(name)))
}

/** The tools choose their serializers themselves. */
const ownSettings = ['key.serializer', 'value.serializer', 'key.deserializer', 'value.deserializer']

async function createClient<C>(
  kind: 'producer' | 'consumer' | 'share consumer',
  given: Settings,
  io: ToolIo,
  make: (kafka: Kafka, settings: object) => C
): Promise<C> {
  const [{ Kafka }, config] = await Promise.all([import('@odradek/client'), import('@odradek/config')])
  const definitions = {
    producer: config.producerConfigDefinitions,
    consumer: config.consumerConfigDefinitions,
    'share consumer': config.shareConsumerConfigDefinitions
  }[kind]
  const lookedUp = Object.fromEntries(await clientSettings(new Map(Object.entries(given)), io))
  const settings = knownSettings(`a ${kind}`, definitions, lookedUp, io)
  for (const name of ownSettings) delete settings[name]
  const label = { producer: 'Producer', consumer: 'Consumer', 'share consumer': 'ShareConsumer' }[kind]
  const client = settings['client.id'] === undefined ? label : `${label} clientId=${settings['client.id']}`
  warnOfUnreachableBrokers(client, settings['bootstrap.servers'], io)
  const kafka = new Kafka(clientEnvironment(io, logger(client, io)))
  try {
    return make(kafka, settings)
  } catch (error) {
    if ((error as { code?: string }).code !== 'INVALID_CONFIG') throw error
    throw new ToolError((error as Error).message, 'org.apache.kafka.common.config.ConfigException')
  }
}

/**
 * No bootstrap server resolves to an address, so a retry cannot help. Java's clients fail in their constructor then.
 */
export const isHopeless = (error: unknown): boolean =>
  (error as { code?: string } | null)?.code === 'NO_RESOLVABLE_BOOTSTRAP'

/** Batches always linger, as in Java. The caller closes the producer. Contradicting settings are a ToolError. */
export async function makeProducer(settings: Settings, io: ToolIo): Promise<Producer> {
  const { forCopies } = await import('@odradek/client/internal')
  return createClient('producer', { 'linger.ms': '5', ...settings }, io, (kafka, known) =>
    forCopies(kafka.producer(known as ProducerOptions))
  )
}

/** The defaults of Kafka's tools, where those of Odradek's client differ. */
const APACHE_CONSUMER_DEFAULTS = {
  'group.protocol': 'classic',
  'auto.offset.reset': 'latest',
  'isolation.level': 'read_uncommitted',
  'allow.auto.create.topics': 'true'
}

export const makeConsumer = (settings: Settings, io: ToolIo): Promise<Consumer> =>
  createClient('consumer', { ...APACHE_CONSUMER_DEFAULTS, ...settings }, io, (kafka, known) =>
    kafka.consumer(known as ConsumerOptions)
  )

export const makeShareConsumer = (settings: Settings, io: ToolIo): Promise<ShareConsumer> =>
  createClient('share consumer', { 'allow.auto.create.topics': 'true', ...settings }, io, (kafka, known) =>
    kafka.shareConsumer(known as ShareConsumerOptions)
  )

/** Logs warnings and errors in the format of Kafka's tools. */
function logger(client: string, io: ToolIo): Logger {
  const isEnabled: Logger['isEnabled'] = (level) => level === 'WARN' || level === 'ERROR' || level === 'FATAL'
  return {
    isEnabled,
    log(level, name, message, error) {
      // Connection failures are left to warnOfUnreachableBrokers.
      if (!isEnabled(level, name) || name === 'odradek.client.Connection') return
      const reason = error === undefined ? '' : `: ${errorText(error)}`
      io.err(`[${timeOfLog()}] ${level} [${client}] ${message}${reason} (${name})\n`)
    }
  }
}
