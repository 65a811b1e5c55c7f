// The options that make `odradek produce` encode JSON with a registered schema, and `odradek consume` decode to JSON.
import { isUtf8 } from 'node:buffer'
import { OdradekError } from '@odradek/base'
import type { ConsumerRecord } from '@odradek/client'
import type { InputRecord } from '@odradek/operations/record-json'
import type { NumberColumns } from '@odradek/operations/structured-input'
import { type Arguments, usageError } from './arguments.ts'
import type { CommandIo } from './io.ts'
import { chosenForm, createEncoder, FORMS, type Form } from './json-forms.ts'
import { openRegistry, registryOption } from './registry.ts'

const CHOICES = ['value', 'key', 'both'] as const
const MARKS = ['.', ',']
type Part = 'key' | 'value'
type AnyRecord = ConsumerRecord<unknown, unknown>

export const encodeOptions = {
  encode: {
    value: 'PART',
    choices: CHOICES,
    help: 'value, key or both: encode JSON input with the latest schema of the subject'
  },
  subject: { value: 'NAME', help: 'with --encode: the subject of the value (default: TOPIC-value)' },
  message: { value: 'NAME', help: 'with --encode: the Protobuf message of the value (default: the first)' },
  'decimal-mark': {
    value: 'SIGN',
    choices: MARKS,
    help: 'with --encode and -i csv: . or , (default: either, if unambiguous)'
  },
  'json-form': {
    value: 'FORM',
    choices: FORMS,
    help: 'with --encode: logical or raw, as for consume (default: reject values that the two forms interpret differently)'
  },
  ...registryOption
}

export const decodeOptions = {
  decode: { value: 'PART', choices: CHOICES, help: 'value, key or both: print Avro, Protobuf and JSON Schema as JSON' },
  'json-form': {
    value: 'FORM',
    choices: FORMS,
    help: 'with --decode: logical prints decimals, times and ProtoJSON; raw prints the underlying bytes, numbers and fields (default: raw for -o json, else logical)'
  },
  ...registryOption
}

function chosenParts(args: Arguments, option: string, dependents: readonly string[]): Part[] {
  const choice = args.choice(option, CHOICES)
  const idle = dependents.find(
    (name) => args.has(name) && (choice === undefined || (choice === 'key' && ['subject', 'message'].includes(name)))
  )
  if (idle !== undefined) throw usageError(`--${idle} needs --${option} value`)
  return choice === undefined ? [] : choice === 'both' ? ['key', 'value'] : [choice]
}

export interface RecordEncoder {
  encode(record: InputRecord, lineNumber: number, printed?: Form): InputRecord
  /** Describes the numeric columns of CSV input. */
  readonly numbers: NumberColumns
}

export async function recordEncoder(args: Arguments, io: CommandIo): Promise<RecordEncoder | undefined> {
  if (args.has('decimal-mark') && args.text('input') !== 'csv') throw usageError('--decimal-mark needs -i csv')
  const parts = chosenParts(args, 'encode', ['registry', 'json-form', 'decimal-mark', 'subject', 'message'])
  if (parts.length === 0) return undefined
  const [topic] = args.rest
  if (topic === undefined) throw usageError('--encode needs a TOPIC')
  const form = chosenForm(args, io)
  const registry = await openRegistry(args, io)
  const { jsonMapping, refuseWriteRules } = await import('@odradek/schema-registry/json')
  const encoders = await Promise.all(
    parts.map(async (part) => {
      const [named, message] = part === 'value' ? [args.text('subject'), args.text('message')] : []
      const subject = named ?? `${topic}-${part}`
      const latest = await registry.getLatest(subject)
      refuseWriteRules(latest, subject)
      if (message !== undefined && latest.schemaType !== 'PROTOBUF') throw usageError(`${subject} has no messages`)
      const isKey = part === 'key'
      const isRow = !isKey && args.text('input') === 'csv'
      const schema = await registry.resolve(latest, { subject })
      const encode = await createEncoder(schema, { id: latest.id, message, isKey, isRow, form })
      return { part, subject, encode, row: isRow ? jsonMapping(schema, { message, form }) : undefined }
    })
  )
  // A header row or indented JSON makes the record number differ from the line number.
  const unit = ['csv', 'objects'].includes(args.text('input') ?? '') ? 'Record' : 'Line'
  const encodeRecord: RecordEncoder['encode'] = (given, lineNumber, printed) => {
    const record = { ...given, key: given.key ?? args.text('key') ?? null }
    for (const { part, subject, encode } of encoders) {
      const content = record[part]
      if (content === null) continue
      try {
        const bytes = Buffer.from(content)
        if (!isUtf8(bytes)) throw new Error('it is not UTF-8')
        record[part] = encode(bytes.toString(), printed)
      } catch (error) {
        const message = `${unit} ${lineNumber}: the ${part} does not fit ${subject}: ${(error as Error).message}`
        throw new OdradekError('INPUT_INVALID', message)
      }
      // The header of a copied record refers to its old schema, and would take precedence over the new id.
      if (Array.isArray(record.headers))
        record.headers = record.headers.filter(({ key }) => key !== `__${part}_schema_id`)
    }
    return record
  }
  const has = (name: string) => encoders.some(({ row }) => row !== undefined && row.readCell(name, '1') !== '1')
  return { encode: encodeRecord, numbers: { has, decimalMark: args.choice('decimal-mark', MARKS) } }
}

export interface RecordDecoder {
  /** A key or value that cannot be decoded is left unchanged, and is reported. */
  decode(record: AnyRecord): Promise<AnyRecord>
  hasFailed: boolean
}

export async function recordDecoder(args: Arguments, io: CommandIo, form: Form): Promise<RecordDecoder | undefined> {
  const parts = chosenParts(args, 'decode', ['registry', 'json-form'])
  if (parts.length === 0) return undefined
  const { jsonDecoder, withSchemaIdHeader } = await import('@odradek/schema-registry/json')
  const toJson = jsonDecoder(await openRegistry(args, io), () => performance.now(), { form })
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
          io.err(`${where}: the ${part} cannot be decoded with a schema: ${(error as Error).message}\n`)
        }
      }
      return Object.create(record, decoded)
    }
  }
  return decoder
}
