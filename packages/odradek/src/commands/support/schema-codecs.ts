// The options with which `odradek produce` encodes JSON by a registered schema, and `odradek consume` decodes to JSON.
import { isUtf8 } from 'node:buffer'
import { OdradekError } from '@odradek/base'
import type { ConsumerRecord } from '@odradek/client'
import type { InputRecord } from '@odradek/operations/record-json'
import { type Arguments, usageError } from './arguments.ts'
import type { CommandIo } from './io.ts'
import { openRegistry, registryOption } from './registry.ts'

const CHOICES = ['value', 'key', 'both'] as const
type Part = 'key' | 'value'
type AnyRecord = ConsumerRecord<unknown, unknown>

export const encodeOptions = {
  encode: {
    value: 'PART',
    choices: CHOICES,
    help: 'value, key or both: JSON, to be written by the latest schema of its subject'
  },
  subject: { value: 'NAME', help: 'with --encode: the subject of the value (default: TOPIC-value)' },
  message: { value: 'NAME', help: 'with --encode: the Protobuf message of the value (default: the first)' },
  ...registryOption
}

export const decodeOptions = {
  decode: { value: 'PART', choices: CHOICES, help: 'value, key or both: print Avro, Protobuf and JSON Schema as JSON' },
  ...registryOption
}

function chosenParts(args: Arguments, option: string, dependents: readonly string[]): Part[] {
  const choice = args.choice(option, CHOICES)
  const idle = dependents.find(
    (name) => args.has(name) && (choice === undefined || (choice === 'key' && name !== 'registry'))
  )
  if (idle !== undefined) throw usageError(`--${idle} needs --${option} value`)
  return choice === undefined ? [] : choice === 'both' ? ['key', 'value'] : [choice]
}

export async function recordEncoder(
  args: Arguments,
  io: CommandIo
): Promise<((record: InputRecord, lineNumber: number) => InputRecord) | undefined> {
  const parts = chosenParts(args, 'encode', ['registry', 'subject', 'message'])
  if (parts.length === 0) return undefined
  const [topic] = args.rest
  if (topic === undefined) throw usageError('--encode needs a TOPIC')
  const [registry, { jsonEncoder }] = [await openRegistry(args, io), await import('@odradek/schema-registry/json')]
  const encoders = await Promise.all(
    parts.map(async (part) => {
      const [named, message] = part === 'value' ? [args.text('subject'), args.text('message')] : []
      const subject = named ?? `${topic}-${part}`
      const latest = await registry.getLatest(subject)
      if (message !== undefined && latest.schemaType !== 'PROTOBUF') throw usageError(`${subject} has no messages`)
      const isKey = part === 'key'
      const isRow = !isKey && args.text('input') === 'csv'
      const encode = jsonEncoder(await registry.resolve(latest, { subject }), { id: latest.id, message, isKey, isRow })
      return { part, subject, encode }
    })
  )
  return (given, lineNumber) => {
    const record = { ...given, key: given.key ?? args.text('key') ?? null }
    for (const { part, subject, encode } of encoders) {
      const content = record[part]
      if (content === null) continue
      try {
        const bytes = Buffer.from(content)
        if (!isUtf8(bytes)) throw new Error('it is not UTF-8')
        record[part] = encode(bytes.toString())
      } catch (error) {
        const message = `Line ${lineNumber}: the ${part} does not fit ${subject}: ${(error as Error).message}`
        throw new OdradekError('INPUT_INVALID', message)
      }
      // The header of a copied record names its old schema, and would win over the new id.
      if (Array.isArray(record.headers))
        record.headers = record.headers.filter(({ key }) => key !== `__${part}_schema_id`)
    }
    return record
  }
}

export interface RecordDecoder {
  /** A part that does not decode stays as it is, and is reported. */
  decode(record: AnyRecord): Promise<AnyRecord>
  hasFailed: boolean
}

export async function recordDecoder(args: Arguments, io: CommandIo): Promise<RecordDecoder | undefined> {
  const parts = chosenParts(args, 'decode', ['registry'])
  if (parts.length === 0) return undefined
  const { jsonDecoder, withSchemaIdHeader } = await import('@odradek/schema-registry/json')
  const toJson = jsonDecoder(await openRegistry(args, io), () => performance.now())
  const decoder: RecordDecoder = {
    hasFailed: false,
    async decode(record) {
      const decoded: PropertyDescriptorMap = {}
      for (const part of parts) {
        const name = part === 'key' ? 'rawKey' : 'rawValue'
        const bytes = record[name]
        if (bytes === null) continue
        try {
          const { text } = await toJson(withSchemaIdHeader(bytes, record.headers, part), `${record.topic}-${part}`)
          decoded[name] = { value: Buffer.from(text) }
        } catch (error) {
          decoder.hasFailed = true
          const where = `${record.topic}-${record.partition}, offset ${record.offset}`
          io.err(`${where}: the bytes of the ${part} are not decoded by a schema: ${(error as Error).message}\n`)
        }
      }
      return Object.create(record, decoded)
    }
  }
  return decoder
}
