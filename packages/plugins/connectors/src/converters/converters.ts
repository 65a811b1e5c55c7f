// The schema registry converters, under Confluent's and Apicurio's class names. Each format is loaded lazily, with the
// first record. A converter returns a promise only if it must query the registry.

import {
  ConfigError,
  type ConnectValue,
  type ConverterPlugin,
  DataError,
  type PartContext,
  type RawHeader,
  type RecordConverter,
  RetriableError,
  type Schema,
  type SchemaAndValue,
  ServiceError,
  type Settings
} from '@odradek/connect'
import type { SchemaRegistry } from '@odradek/schema-registry'
import type { SchemaId } from '@odradek/schema-registry/internal'
import { createNodeWorld } from '@odradek/world/node'
import { loadHttpsOptions } from '../http-client.ts'
import { ApicurioRegistry, type Registry } from './apicurio-registry.ts'
import { type Format, schemaKey } from './format.ts'
import { framer, unframe } from './framing.ts'
import { apicurioSettings, checkDefined, confluentSettings, definitions, type RegistrySettings } from './settings.ts'

type RegistryPackage = typeof import('@odradek/schema-registry/internal')
type LoadFormat = (
  settings: Settings,
  options: PartContext & { registryPackage: RegistryPackage; registers: boolean }
) => Promise<Format>
type Writer = (value: ConnectValue, headers: RawHeader[] | undefined) => Buffer
type Reader = (payload: Buffer) => SchemaAndValue

const CACHED_MAX = 1000
const INCOMPATIBLE_SCHEMA = 409
const SCHEMA_NOT_FOUND = 40403
const NO_SCHEMA: Schema = { type: 'STRUCT' }

const avro: LoadFormat = async (settings, options) => (await import('./avro.ts')).avroFormat(settings, options)
const json: LoadFormat = async (settings, options) =>
  (await import('./json-schema.ts')).jsonSchemaFormat(settings, options)
const protobuf: LoadFormat = async (settings, options) => {
  const { protobufFormat, protobufOptions } = await import('./protobuf.ts')
  return protobufFormat(protobufOptions(settings, options), options.registryPackage.parseProtobufFile)
}

export function registryConverters(version: string): ConverterPlugin[] {
  const plugin = (name: string, kind: keyof typeof definitions, load: LoadFormat): ConverterPlugin => ({
    type: 'converter',
    name,
    version,
    settings: definitions[kind],
    create(given, context) {
      const { isKey, keepsNulls } = context
      const settings = keepsNulls ? { 'ignore.default.for.nullables': 'true', ...given } : given
      checkDefined(
        settings,
        definitions[kind],
        kind === 'apicurio' ? /^apicurio\./ : /^(?:schema\.registry|basic\.auth)\./
      )
      const own = kind === 'apicurio' ? apicurioSettings(settings, isKey) : confluentSettings(settings, isKey)
      return new RegistryConverter(own, isKey, async () => {
        const loaded = await import('@odradek/schema-registry/internal')
        const prefix = 'schema.registry.'
        const stores = Object.entries(settings).filter(([setting]) => setting.startsWith(`${prefix}ssl.`))
        const ssl = Object.fromEntries(stores.map(([setting, value]) => [setting.slice(prefix.length), value]))
        const tls =
          stores.length === 0 ? undefined : await loadHttpsOptions(createNodeWorld(), ssl, { trustsAll: false })
        const registry = new loaded.SchemaRegistry({ ...own.connection, tls })
        return {
          registry: own.apicurio === undefined ? registry : new ApicurioRegistry(createNodeWorld(), own.apicurio),
          resolve: (schema) => registry.resolve(schema),
          refuseWriteRules: loaded.refuseWriteRules,
          format: await load(settings, {
            ...context,
            registryPackage: loaded,
            registers: own.schemaSource === 'register'
          })
        }
      })
    }
  })
  return [
    plugin('io.confluent.connect.avro.AvroConverter', 'avro', avro),
    plugin('io.confluent.connect.json.JsonSchemaConverter', 'json', json),
    plugin('io.confluent.connect.protobuf.ProtobufConverter', 'protobuf', protobuf),
    plugin('io.apicurio.registry.utils.converter.AvroConverter', 'apicurio', avro)
  ]
}

interface Loaded {
  readonly registry: Registry
  readonly resolve: SchemaRegistry['resolve']
  readonly refuseWriteRules: RegistryPackage['refuseWriteRules']
  readonly format: Format
}

class RegistryConverter implements RecordConverter {
  readonly usesHeaders: boolean
  readonly #settings: RegistrySettings
  readonly #isKey: boolean
  readonly #load: () => Promise<Loaded>
  #loaded: Promise<Loaded> | undefined
  /**
   * Writers by schema and topic. A source may create a new but equal schema for each record, so writers are also cached
   * by `schemaKey`.
   */
  readonly #writers = new WeakMap<Schema, Map<string, Writer>>()
  readonly #writersByKey = new Map<string, Writer>()
  readonly #readers = new Map<string, Reader>()

  constructor(settings: RegistrySettings, isKey: boolean, load: () => Promise<Loaded>) {
    this.usesHeaders = settings.framing.header !== undefined
    this.#settings = settings
    this.#isKey = isKey
    this.#load = load
  }

  fromConnect(
    schema: Schema | null,
    value: ConnectValue,
    topic: string,
    headers?: RawHeader[]
  ): Buffer | null | Promise<Buffer> {
    if (value === null) return null
    const known = this.#writers.get(schema ?? NO_SCHEMA)?.get(topic)
    return (
      known?.(value, headers) ??
      this.#withRegistry((loaded) => this.#writer(loaded, schema, topic)).then((write) => write(value, headers))
    )
  }

  toConnect(
    given: Uint8Array | null,
    topic: string,
    headers?: readonly RawHeader[]
  ): SchemaAndValue | Promise<SchemaAndValue> {
    if (given === null) return { schema: null, value: null }
    const bytes = Buffer.from(given.buffer, given.byteOffset, given.length)
    const { id, payload } = unframe(this.#settings.framing, bytes, { topic, headers })
    return (
      this.#readers.get(`${id} ${topic}`)?.(payload) ??
      this.#withRegistry((loaded) => this.#reader(loaded, id, topic)).then((read) => read(payload))
    )
  }

  /** Runs a registry operation and classifies its errors. Only a DataError is the record's fault. */
  async #withRegistry<T>(operation: (loaded: Loaded) => Promise<T>): Promise<T> {
    try {
      this.#loaded ??= this.#load()
      return await operation(await this.#loaded)
    } catch (cause) {
      if (cause instanceof DataError || cause instanceof ServiceError || cause instanceof RetriableError) throw cause
      const { message, retriable } = cause as Error & { retriable?: boolean }
      throw retriable ? new RetriableError(message, { cause }) : new ServiceError(message, { cause })
    }
  }

  #subject(topic: string, recordName: string | undefined): string {
    const { strategy } = this.#settings
    if (strategy === 'TopicName') return `${topic}-${this.#isKey ? 'key' : 'value'}`
    if (recordName === undefined) throw new ConfigError(`${strategy}Strategy needs a schema with a name`)
    return strategy === 'RecordName' ? recordName : `${topic}-${recordName}`
  }

  async #writer(loaded: Loaded, schema: Schema | null, topic: string): Promise<Writer> {
    const { registry, resolve, refuseWriteRules, format } = loaded
    const { schemaSource, normalize } = this.#settings
    const { text, name } = format.describe(schema)
    const subject = this.#subject(topic, name)
    // Not keyed by `text`, because a .proto file omits the field defaults that the writer uses.
    const key = `${subject} ${schemaKey(schema)}`
    let writer = this.#writersByKey.get(key)
    if (writer === undefined) {
      const own = { schemaType: format.schemaType, schema: text, references: [] }
      const latest = schemaSource === 'latest' ? await registry.getLatest(subject) : undefined
      if (latest !== undefined && latest.schemaType !== format.schemaType)
        throw new ConfigError(`The subject ${subject} has a schema of the type ${latest.schemaType}`)
      const mayNeedMatch = format.schemaType === 'PROTOBUF' && !this.#settings.usesConfluentNames
      const written =
        latest ??
        (schemaSource === 'register'
          ? await registry.registerWithRules(subject, own, { normalize }).catch((error) => {
              throw error.errorCode === INCOMPATIBLE_SCHEMA
                ? incompatibleSchemaError(subject, error, { mayNeedMatch })
                : error
            })
          : await registry.lookup(subject, own, { normalize }))
      refuseWriteRules(written, subject)
      const write = format.writer(schema, await resolve(latest ?? own))
      const frame = framer(this.#settings.framing, written.id)
      writer = (value, headers) => frame(write(value), headers)
      cachePut(this.#writersByKey, key, writer)
    }
    const byTopic = this.#writers.get(schema ?? NO_SCHEMA) ?? new Map<string, Writer>()
    this.#writers.set(schema ?? NO_SCHEMA, byTopic)
    return cachePut(byTopic, topic, writer)
  }

  async #reader({ registry, resolve, format }: Loaded, id: SchemaId, topic: string): Promise<Reader> {
    const { hasVersions, strategy } = this.#settings
    // The subject determines the schema context of the id. Apicurio has no contexts.
    const subject = hasVersions && strategy === 'TopicName' ? this.#subject(topic, undefined) : undefined
    const registered = await registry.getById(id, { subject }).catch((error) => {
      // A registry without GUID support returns 404 for the route itself.
      const isAbsent = error.errorCode === SCHEMA_NOT_FOUND || (typeof id === 'string' && error.status === 404)
      throw isAbsent ? new DataError(`The registry has no schema with the id ${id}`) : error
    })
    if (registered.schemaType !== format.schemaType)
      throw new DataError(`The schema ${id} has the type ${registered.schemaType}, not ${format.schemaType}`)
    // In a mirrored topic, the schema may not be registered under this topic's subject, and then has no version.
    const found =
      subject !== undefined
        ? await registry.lookup(subject, registered, { deleted: true }).catch((error) => {
            if (error.retriable) throw error
          })
        : undefined
    return cachePut(this.#readers, `${id} ${topic}`, format.reader(await resolve(registered), found?.version))
  }
}

function incompatibleSchemaError(
  subject: string,
  cause: Error,
  { mayNeedMatch }: { mayNeedMatch: boolean }
): ServiceError {
  return new ServiceError(
    `The new schema is incompatible with an earlier version of the subject ${subject}. ` +
      (mayNeedMatch
        ? "If Confluent's converter registered that version, set match.confluent=true for this converter. "
        : '') +
      "If the subject's consumers can read both versions, " +
      `send PUT /config/${encodeURIComponent(subject)} with {"compatibility":"NONE"} to the registry, and restart the task`,
    { cause }
  )
}

function cachePut<T>(cache: Map<string, T>, key: string, value: T): T {
  if (cache.size >= CACHED_MAX) cache.clear()
  cache.set(key, value)
  return value
}
