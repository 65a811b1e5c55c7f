// The line readers and formatters of Confluent's console tools for Avro, Protobuf and JSON Schema.
import { errorText } from '@odradek/base'
import type { ProducerRecord } from '@odradek/client'
import type { Schema, SchemaRegistry, SchemaType } from '@odradek/schema-registry'
import { compileSchema, unframe } from '@odradek/schema-registry/internal'
import { jsonDecoder, jsonEncoder, refuseWriteRules, withSchemaIdHeader } from '@odradek/schema-registry/json'
import { checkSameCluster, connectRegistry, DEFAULT_REGISTRY } from '../registry-access.ts'
import type { Settings } from '../tool/clients.ts'
import { readInput, ToolError, type ToolIo } from '../tool/tool.ts'
import { deserializerNamed } from './deserializers.ts'
import { createLineReader } from './line-reader.ts'
import type { Formatter, PrintableRecord } from './printable-record.ts'

type Part = 'key' | 'value'

export interface SchemaTask {
  /** The properties of the reader or the formatter. */
  readonly config: Readonly<Settings>
  /** The settings of the producer or the consumer. */
  readonly client: Readonly<Settings>
  readonly io: ToolIo
}

interface ReaderTask extends SchemaTask {
  readonly schemaType: SchemaType
  readonly topic: string
}

/** Unsupported settings that cannot be ignored, because each would change the written records. */
const UNSUPPORTED =
  /^((key|value)\.(metadata|rule\.set|schema\.id\.serializer|serializer\..+)|rule\..+|use\.(latest\.with\.metadata|schema\.guid)|context\.name\.strategy)$/
const INTEGER_BYTES: Readonly<Record<string, number>> = { Short: 2, Integer: 4, Long: 8 }

const misconfigured = (message: string) => new ToolError(message, 'org.apache.kafka.common.config.ConfigException')
const failed = (message: string) => new ToolError(message, 'org.apache.kafka.common.errors.SerializationException')
const isTrue = (text: string | undefined): boolean => text?.trim().toLowerCase() === 'true'

async function openRegistry({ config, client, io }: SchemaTask): Promise<SchemaRegistry> {
  const url = config['schema.registry.url']
  const registry = await connectRegistry(url ?? DEFAULT_REGISTRY, { ...client, ...config }, io)
  if (url === undefined) await checkSameCluster(registry, client, io)
  return registry
}

export async function schemaReader(
  task: ReaderTask
): Promise<(line: string, lineNumber: number) => ProducerRecord<Buffer, Buffer>> {
  const { config } = task
  const unsupported = Object.keys(config).find((name) => UNSUPPORTED.test(name))
  if (unsupported !== undefined) throw misconfigured(`The property ${unsupported} is not supported`)
  const read = createLineReader(config)
  const encoders = await createEncoders(task).catch((error) => {
    throw error instanceof ToolError ? error : failed(errorText(error))
  })
  return (line, lineNumber) => {
    const record = read(line, lineNumber)
    const [key, value] = (['key', 'value'] as const).map((part) => {
      const text = record[part]
      try {
        return typeof text === 'string' ? (encoders[part]?.(text) ?? null) : null
      } catch (error) {
        throw failed(`The ${part} on line ${lineNumber} does not fit its schema: ${errorText(error)}`)
      }
    })
    return { ...record, key, value }
  }
}

async function createEncoders(task: ReaderTask): Promise<{ [P in Part]?: (text: string) => Buffer | null }> {
  const { 'parse.key': parsesKey, 'key.serializer': serializer } = task.config
  const registry = await openRegistry(task)
  if (!isTrue(parsesKey)) return { value: await schemaEncoder('value', registry, task) }
  const key = serializer === undefined ? await schemaEncoder('key', registry, task) : plainEncoder(serializer)
  return { key, value: await schemaEncoder('value', registry, task) }
}

function plainEncoder(className: string): (text: string) => Buffer {
  const [, type] =
    /^org\.apache\.kafka\.common\.serialization\.(String|Short|Integer|Long)Serializer$/.exec(className) ?? []
  if (type === undefined)
    throw misconfigured(
      `key.serializer must be Kafka's serializer of a String, Short, Integer or Long, not ${className}`
    )
  if (type === 'String') return (text) => Buffer.from(text)
  const size = INTEGER_BYTES[type]
  return (text) => {
    if (!/^[+-]?\d{1,20}$/.test(text) || BigInt.asIntN(8 * size, BigInt(text)) !== BigInt(text))
      throw new Error(`it is not a valid ${type}`)
    const bytes = Buffer.alloc(8)
    bytes.writeBigInt64BE(BigInt(text))
    return bytes.subarray(-size)
  }
}

async function schemaEncoder(
  part: Part,
  registry: SchemaRegistry,
  task: ReaderTask
): Promise<(text: string) => Buffer | null> {
  const { config, schemaType } = task
  const given = await givenSchema(part, registry, task)
  if (given.schemaType !== schemaType)
    throw misconfigured(`The ${part} schema is ${given.schemaType}, not ${schemaType}`)
  const message = config[`${part}.schema.full.name`]?.trim()
  const resolved = await registry.resolve(given)
  const subject = chooseSubject(part, task, () => message ?? compileSchema(resolved).recordName(Buffer.of(0)).name)
  // A schema that was given by its id has its own rules, which the registration or lookup below does not send.
  refuseWriteRules(given, subject)
  const written = await writtenSchema(registry, { ...given, subject }, config)
  refuseWriteRules(written, subject)
  const encode = jsonEncoder(await registry.resolve(written, { subject }), { id: written.id, message, form: 'java' })
  return (text) => {
    const bytes = encode(text)
    // Java's serializer writes a tombstone for a null that the Avro schema allows.
    return schemaType === 'AVRO' && text.trim() === 'null' ? null : bytes
  }
}

function parseId(text: string): number {
  if (!/^\d{1,10}$/.test(text.trim())) throw misconfigured(`A schema id is a number, not ${text}`)
  return Number(text)
}

async function givenSchema(
  part: Part,
  registry: SchemaRegistry,
  { config, schemaType, io }: ReaderTask
): Promise<Schema> {
  const name = `${part}.schema`
  const { [name]: text, [`${name}.id`]: id, [`${name}.file`]: file, [`${part}.refs`]: references = '[]' } = config
  if (id !== undefined) return await registry.getById(parseId(id))
  if (text === undefined && file === undefined)
    throw misconfigured(`Give the ${part} schema in ${name}, ${name}.id or ${name}.file`)
  return { schemaType, schema: text ?? readInput(file, io), references: JSON.parse(references) }
}

function chooseSubject(part: Part, { config, topic }: ReaderTask, recordName: () => string): string {
  const strategy = config[`${part}.subject.name.strategy`]?.replace('io.confluent.kafka.serializers.subject.', '')
  if (strategy === undefined || strategy === 'TopicNameStrategy') return `${topic}-${part}`
  if (strategy === 'RecordNameStrategy') return recordName()
  if (strategy === 'TopicRecordNameStrategy') return `${topic}-${recordName()}`
  throw misconfigured(`The strategy ${strategy} is not supported`)
}

async function writtenSchema(
  registry: SchemaRegistry,
  given: Schema & { subject: string },
  config: Readonly<Settings>
): Promise<Schema & { id: number }> {
  const { subject } = given
  const options = { normalize: isTrue(config['normalize.schemas']) }
  if (isTrue(config['auto.register'] ?? config['auto.register.schemas'] ?? 'true'))
    return { ...given, ...(await registry.registerWithRules(subject, given, options)) }
  const { 'use.schema.id': id = '-1' } = config
  if (id !== '-1') return { ...(await registry.getById(parseId(id), { subject })), id: parseId(id) }
  return await (isTrue(config['use.latest.version'])
    ? registry.getLatest(subject)
    : registry.lookup(subject, given, options))
}

/** `createPlain` makes the formatter that prints the columns of a decoded record. */
export async function schemaFormatter(
  task: SchemaTask,
  createPlain: (config: Settings) => Formatter
): Promise<Formatter> {
  const { 'key.deserializer': keyClass, 'value.deserializer': _, ...config } = task.config
  const keepsNames = isTrue(config['preserve.json.field.name'])
  const decode = jsonDecoder(await openRegistry(task), () => performance.now(), { form: 'java', keepsNames })
  const plainKey =
    keyClass === undefined || keyClass.startsWith('io.confluent.')
      ? undefined
      : deserializerNamed(keyClass, config, true)
  const withId = (text: string, id: unknown): Buffer =>
    Buffer.from(isTrue(config['print.schema.ids']) ? `${text}${config['schema.id.separator'] ?? '\t'}${id}` : text)
  const nullLiteral = config['null.literal'] ?? 'null'
  const show = async (part: Part, bytes: Buffer | null, record: PrintableRecord): Promise<Buffer | null> => {
    if (part === 'key' && plainKey) return bytes && Buffer.from(plainKey(bytes))
    if (bytes === null) return withId(nullLiteral, nullLiteral)
    try {
      const framed = withSchemaIdHeader(bytes, record.headers, part)
      return withId((await decode(framed, `${record.topic}-${part}`)).text, unframe(framed).id)
    } catch (error) {
      const hint = part === 'key' ? '; a key without a schema needs --key-deserializer' : ''
      throw failed(
        `The ${part} at offset ${record.offset} of ${record.topic}-${record.partition} is not decoded: ${errorText(error)}${hint}`
      )
    }
  }
  const print = createPlain(config)
  return async (record, output) => {
    const rawKey = isTrue(config['print.key']) ? await show('key', record.rawKey, record) : null
    const { topic, partition, offset, timestamp, timestampType, headers, deliveryCount } = record
    const rawValue = await show('value', record.rawValue, record)
    await print(
      { topic, partition, offset, timestamp, timestampType, headers, deliveryCount, rawKey, rawValue },
      output
    )
  }
}
