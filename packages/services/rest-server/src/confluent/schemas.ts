// Encodes and decodes keys and values with a schema, for one caller, using the JSON encoding of Confluent's tools. This
// module and the format libraries are loaded lazily.

import { errorText, Lru, OdradekError, SerialQueue } from '@odradek/base'
import type { ConsumerRecord } from '@odradek/client'
import { requireTopicPermission } from '@odradek/client/internal'
import {
  type RegisteredSchema,
  RegistryError,
  type ResolvedSchema,
  SchemaRegistry,
  type SchemaRegistryOptions
} from '@odradek/schema-registry'
import { compileSchema } from '@odradek/schema-registry/internal'
import { jsonDecoder, jsonEncoder, refuseWriteRules, withSchemaIdHeader } from '@odradek/schema-registry/json'
import type { Clock } from '@odradek/world'
import type { ClientOptions, EncodingJob, Principal } from '../principals.ts'
import { ProxyCode, ProxyError } from './errors.ts'
import { type Part, SCHEMA_TYPES, type SchemaFormat } from './formats.ts'
import { proxyTraits } from './traits.ts'

/** Without an id, a version or a schema string, this selects the subject's latest version. */
export interface SchemaChoice {
  readonly topic: string
  readonly part: Part
  readonly subject?: string | undefined
  readonly strategy?: string | undefined
  readonly id?: number | undefined
  readonly version?: number | undefined
  readonly given?: { readonly format: SchemaFormat; readonly text: string } | undefined
}

export interface SchemaWriter extends Pick<RegisteredSchema, 'subject' | 'id' | 'version'> {
  readonly format: SchemaFormat
  /** What is stored for a missing or null key or value. */
  readonly nullBytes: Buffer | null
  encode(data: unknown): Promise<Buffer>
}

const FORMATS = { AVRO: 'avro', JSON: 'jsonschema', PROTOBUF: 'protobuf' } as const
/** Encoding more JSON than this would block the event loop noticeably. */
const INLINE_CHARS_MAX = 16 * 1024
const CACHED_MAX = 100
/** After this time a deleted schema, or a lost permission for it, takes effect. */
const CACHED_MS = 60_000
/** The first request to a node's registry starts its processes and creates its topic. */
const TIMEOUT_MS = 30_000

export class Schemas {
  readonly #registry: SchemaRegistry
  readonly #principal: Principal
  readonly #clock: Clock
  readonly #matchConfluent: boolean
  readonly #writers = new Lru<string, { readonly writer: SchemaWriter; readonly untilMs: number }>(CACHED_MAX)
  readonly #decode: ReturnType<typeof jsonDecoder>
  readonly #encodeInThread: ClientOptions['encodeInThread']
  /** Limits each caller to one job in the encoder thread at a time, so that callers share the thread fairly. */
  readonly #threadJobs = new SerialQueue()

  constructor(
    registry: SchemaRegistryOptions,
    { world: { clock }, settings, encodeInThread }: ClientOptions,
    principal: Principal
  ) {
    this.#principal = principal
    const matchConfluent = settings['match.confluent']
    this.#matchConfluent = matchConfluent
    this.#encodeInThread = encodeInThread
    this.#registry = new SchemaRegistry({ timeoutMs: TIMEOUT_MS, cacheSize: CACHED_MAX, ...registry })
    this.#clock = clock
    this.#decode = jsonDecoder(this.#registry, () => clock.monotonicMs(), { form: 'java', matchConfluent })
  }

  async findWriter(choice: SchemaChoice): Promise<SchemaWriter> {
    try {
      const isLatest = (choice.id ?? choice.version ?? choice.given) === undefined
      const version = isLatest ? (await this.#registry.getLatest(subjectName(choice))).version : choice.version
      const key = JSON.stringify({ ...choice, version })
      const known = this.#writers.get(key)
      if (known !== undefined && known.untilMs > this.#clock.monotonicMs()) return known.writer

      const writer = await this.#createWriter({ ...choice, version })
      this.#writers.set(key, { writer, untilMs: this.#clock.monotonicMs() + CACHED_MS })
      return writer
    } catch (error) {
      if (error instanceof ProxyError) throw error
      const code = codeOfRegistryError(error)
      throw new ProxyError(code, errorText(error), { confluent: confluentCode(error, choice) ?? code })
    }
  }

  /** Decodes the record's key or value to JSON. */
  async print(bytes: Buffer, { topic, headers }: ConsumerRecord, part: Part): Promise<string> {
    return (await this.#decode(withSchemaIdHeader(bytes, headers, part), `${topic}-${part}`)).text
  }

  async #createWriter(choice: SchemaChoice): Promise<SchemaWriter> {
    const registered = await this.#find(choice)
    const { subject, id, version, schemaType } = registered
    refuseWriteRules(registered, subject)
    const schema = await this.#registry.resolve(registered)
    const matchConfluent = this.#matchConfluent
    const { encodesJsonNull, style } = proxyTraits(matchConfluent)
    const encode = jsonEncoder(schema, { id, form: 'java', matchConfluent })
    return {
      subject,
      id,
      version,
      format: FORMATS[schemaType],
      nullBytes: encodesJsonNull && schemaType === 'JSON' ? encodeNullIfValid(encode) : null,
      encode: async (data) => {
        try {
          const json = style.print(data)
          if (json.length <= INLINE_CHARS_MAX) return encode(json)
          return (await this.#encodeLarge({ schema, id, json, matchConfluent })) ?? encode(json)
        } catch (error) {
          const message = `The ${choice.part} does not fit the schema ${id}: ${errorText(error)}`
          throw new ProxyError(ProxyCode.BAD_REQUEST, message)
        }
      }
    }
  }

  async #encodeLarge(job: EncodingJob): Promise<Buffer | undefined> {
    const result = await this.#threadJobs.run(async () => this.#encodeInThread?.(job))
    if (result !== undefined && 'error' in result) throw new Error(result.error)
    return result && Buffer.from(result.bytes)
  }

  async #find(choice: SchemaChoice): Promise<RegisteredSchema> {
    const registry = this.#registry
    const { id, version = 'latest', given } = choice
    if (id !== undefined) {
      const schema = await registry.getById(id, { subject: choice.subject })
      const subject = subjectName(choice, await registry.resolve(schema))
      return { ...(await registry.lookup(subject, schema)), id, ruleSet: schema.ruleSet }
    }
    if (given === undefined) return await registry.getVersion(subjectName(choice), version)

    // Compile first, so that an unusable schema is not registered. Using a known schema needs no write permission.
    const schema = { schemaType: SCHEMA_TYPES[given.format], schema: given.text, imports: [] }
    compileSchema(schema)
    const subject = subjectName(choice, schema)
    return await registry.lookup(subject, schema).catch(async (error) => {
      if (!(error instanceof RegistryError && error.status === 404)) throw error
      // The registry may see the service's login instead of the caller's, and the send is only refused later.
      await requireTopicPermission(this.#principal.admin, 'WRITE', [choice.topic])
      await registry.register(subject, schema)
      return await registry.lookup(subject, schema)
    })
  }
}

/** Confluent has its own codes for an invalid schema, and for a numbered version that is missing or has no subject. */
function confluentCode(error: unknown, { version }: SchemaChoice): number | undefined {
  if (!(error instanceof RegistryError)) return undefined
  if (error.errorCode === 42201) return ProxyCode.INVALID_SCHEMA
  const isMissing = error.errorCode === 40402 || (error.errorCode === 40401 && version !== undefined)
  return isMissing ? ProxyCode.BAD_REQUEST : undefined
}

/** Confluent stores JSON's null if a JSON Schema allows it. It rejects any other null that has a schema. */
function encodeNullIfValid(encode: (json: string) => Buffer): Buffer | null {
  try {
    return encode('null')
  } catch {
    return null
  }
}

function subjectName({ subject, strategy = 'TOPIC_NAME', topic, part }: SchemaChoice, schema?: ResolvedSchema): string {
  if (subject !== undefined) return subject
  if (strategy === 'TOPIC_NAME') return `${topic}-${part}`
  if (schema === undefined) throw new ProxyError(ProxyCode.BAD_REQUEST, `${strategy} needs schema_id or schema`)

  // A payload that begins with 0 has the first message of a Protobuf file.
  const { name } = compileSchema(schema).recordName(Buffer.of(0))
  return strategy === 'RECORD_NAME' ? name : `${topic}-${name}`
}

function codeOfRegistryError(error: unknown): number {
  if (error instanceof RegistryError && [401, 403].includes(error.status)) return ProxyCode.NOT_AUTHORIZED
  if (error instanceof OdradekError && error.code === 'TOPIC_AUTHORIZATION_FAILED') return ProxyCode.NOT_AUTHORIZED
  const isInvalid = error instanceof OdradekError && error.code === 'SCHEMA_INVALID'
  return isInvalid ? ProxyCode.INVALID_SCHEMA : ProxyCode.SERIALIZATION_FAILED
}
