// Avro container files. Records are encoded as by the AvroConverter, with either its schemas or plain schemas.

import type { ConnectValue, Schema, Settings } from '@odradek/connect'
import { AvroModel } from '@odradek/schema-registry/avro-model'
import { AvroWriter } from '../converters/avro-binary.ts'
import { AvroSchemaBuilder } from '../converters/avro-from-connect.ts'
import { s3Settings } from '../s3/settings.ts'
import { type AvroBlock, writeAvroContainer } from './avro-container.ts'
import { type Encoder, type Format, rowOfBytes } from './format.ts'
import { plainAvroSchema } from './plain-avro-schema.ts'
import { TIME_TYPES } from './time-types.ts'
import { DEFAULT_PRECISION, type Dialect, encodersBySchema, plainValue } from './typed-values.ts'

const BLOCK_BYTES = 64 * 1024

/** Keeps the values in their Connect representation. */
const dialect: Dialect = {
  keepsDates: true,
  struct: (values, fields) => Object.fromEntries(fields.map(({ name }, i) => [name, values[i]])),
  decimal: (value) => value,
  bytes: (value) => value,
  map: (entries) => new Map(entries.map(({ key, value }) => [key, value]))
}

const plainDialect: Dialect = {
  ...dialect,
  map: (entries, schema) => (schema.keys?.type === 'STRING' ? dialect.map(entries, schema) : entries)
}

export function avroFormat(settings: Settings): Format {
  const isPlain = s3Settings.get(settings, 'odradek.avro.schemas') === 'plain'
  const hasTimeTypes = s3Settings.get(settings, TIME_TYPES)
  const rowDialect = isPlain ? { ...plainDialect, hasTimeTypes } : dialect
  const options = {
    hasMetadata: s3Settings.get(settings, 'connect.meta.data'),
    isEnhanced: s3Settings.get(settings, 'enhanced.avro.schema.support'),
    scrubsNames: true,
    renamesTypes: true,
    hasNoNullKeys: true,
    usesDefaults: false,
    precision: DEFAULT_PRECISION
  }
  const create = (given: Schema): Encoder<string> => {
    // A record without a value has no row.
    const schema = { ...given, optional: false }
    const text = JSON.stringify(
      isPlain ? plainAvroSchema(schema, { hasTimeTypes }) : new AvroSchemaBuilder(options).type(schema)
    )
    // With time logical types the writer would expect Dates, so write with the plain schema. The bytes are the same.
    const written = isPlain ? JSON.stringify(plainAvroSchema(schema)) : text
    const { root } = new AvroModel({ schema: written, imports: [] })
    return {
      row(value) {
        const writer = new AvroWriter(options)
        writer.write(root, isPlain ? null : schema, plainValue(schema, value, rowDialect) as ConnectValue)
        return rowOfBytes(writer.finish())
      },
      file: (rows) =>
        writeAvroContainer(
          { 'avro.schema': text, 'avro.codec': s3Settings.get(settings, 'avro.codec') },
          splitIntoBlocks(rows)
        )
    }
  }
  return { extension: '.avro', encoderFor: encodersBySchema(create) }
}

/** Each row is a Latin-1 string of its bytes. */
function* splitIntoBlocks(rows: readonly string[]): Generator<AvroBlock> {
  for (let at = 0; at < rows.length;) {
    const first = at
    let text = ''
    while (at < rows.length && text.length < BLOCK_BYTES) text += rows[at++]
    yield { recordCount: at - first, bytes: Buffer.from(text, 'latin1') }
  }
}
