// The companion files for keys and headers (`store.kafka.keys`, `store.kafka.headers`). Row n of each companion belongs
// to row n of the value file.

import { type ConnectValue, DataError, formatValue, type Schema, type SinkRecord } from '@odradek/connect'
import type { Encoder, Format } from '../formats/format.ts'

const ENCODERS_MAX = 16
const TEXT: Schema = { type: 'STRING' }
const HEADERS: Schema = {
  type: 'ARRAY',
  values: { type: 'STRUCT', fields: ['key', 'value'].map((name) => ({ name, schema: TEXT })) }
}

export interface Companion {
  readonly kind: 'keys' | 'headers'
  readonly format: Format
  /** Whether a row is a struct with one field. */
  readonly isWrapped: boolean
}

interface Content {
  readonly schema: Schema | null
  readonly value: ConnectValue
}

function readContent({ kind, isWrapped }: Companion, { key, keySchema, headers }: SinkRecord): Content {
  if (kind === 'keys' ? key === null : headers.length === 0)
    throw new DataError(`the record has no ${kind === 'keys' ? 'key' : kind}, which store.kafka.${kind} needs`)
  const texts = () => headers.map(({ name, schema, value }) => ({ key: name, value: formatValue(schema, value) }))
  const content = kind === 'keys' ? { schema: keySchema, value: key } : { schema: HEADERS, value: texts() }
  if (!isWrapped || content.schema === null) return content
  const [name, field] = kind === 'keys' ? ['RecordKey', 'key'] : ['RecordHeaders', 'headers']
  return {
    schema: { type: 'STRUCT', name, fields: [{ name: field, schema: content.schema }] },
    value: { [field]: content.value }
  }
}

/** Each combined row holds one row per file. Records share a value file only if they can also share every companion. */
export function withCompanions(values: Format, companions: readonly Companion[]): Format {
  if (companions.length === 0) return values
  let recent: { parts: Encoder[]; encoder: Encoder<unknown[]> }[] = []
  const combine = ([first, ...others]: Encoder[]): Encoder<unknown[]> => ({
    row: (value, schema, record) => {
      const contents = companions.map((companion) => readContent(companion, record))
      const rows = [
        first.row(value, schema, record),
        ...others.map((encoder, i) => encoder.row(contents[i].value, contents[i].schema, record))
      ]
      return { data: rows.map(({ data }) => data), bytes: rows.reduce((sum, { bytes }) => sum + bytes, 0) }
    },
    file: (rows) => first.file(rows.map(([data]) => data)),
    companions: companions.map(({ kind, format }, i) => ({
      objectKey: (key) => `${key.slice(0, key.length - values.extension.length)}.${kind}${format.extension}`,
      file: (rows) => others[i].file(rows.map((row) => row[i + 1]))
    }))
  })
  return {
    extension: values.extension,
    encoderFor(schema, record) {
      const parts = [
        values.encoderFor(schema, record),
        ...companions.map((companion) => companion.format.encoderFor(readContent(companion, record).schema, record))
      ]
      const found = recent.find((item) => item.parts.every((part, i) => part === parts[i]))
      if (found !== undefined) return found.encoder
      recent = [{ parts, encoder: combine(parts) }, ...recent].slice(0, ENCODERS_MAX)
      return recent[0].encoder
    }
  }
}
