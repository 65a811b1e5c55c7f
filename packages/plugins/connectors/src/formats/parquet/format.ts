// The Parquet files of the S3 sink. The fields of a value become the columns.

import { assert } from '@odradek/base'
import {
  DATE,
  DataError,
  DECIMAL,
  type Field,
  hasRecursion,
  recursionError,
  type Schema,
  type Settings,
  TIME,
  TIMESTAMP
} from '@odradek/connect'
import { s3Settings } from '../../s3/settings.ts'
import type { Encoder, Format } from '../format.ts'
import { TIME_TYPES, timeType } from '../time-types.ts'
import { type Dialect, decimalDigits, encodersBySchema, known, mapKeySchema, plainValue } from '../typed-values.ts'
import { type FileOptions, ParquetFile } from './file.ts'
import { Layout, type ParquetField, type Row } from './layout.ts'
import { findCompress, loadWriterLibrary } from './library.ts'
import { annotated, BOOLEAN, BYTE_ARRAY, DOUBLE, decimalWidth, FLOAT, fixedDecimal, INT32, INT64 } from './plain.ts'

/** The sink buffers all rows of a file anyway, so pages and dictionaries are sized for the smallest file. */
const SIZES = {
  pageRows: 100_000,
  rowGroupRows: 100_000,
  rowGroupBytes: Number.POSITIVE_INFINITY,
  dictionaryBytes: Number.POSITIVE_INFINITY,
  indexesFixed: true,
  // Snappy, the default codec, compresses repeated bit-packed values poorly.
  runBitsMin: 32
}
const VALUE_BYTES = 24
const TYPED_ARRAY_BYTES = 200
const PRIMITIVES = {
  INT8: annotated(INT32, { converted_type: 'INT_8' }),
  INT16: annotated(INT32, { converted_type: 'INT_16' }),
  INT32,
  INT64,
  FLOAT32: FLOAT,
  FLOAT64: DOUBLE,
  BOOLEAN,
  STRING: annotated(BYTE_ARRAY, { converted_type: 'UTF8' }),
  BYTES: BYTE_ARRAY
}
const LOGICAL_TYPES = new Map([
  [DATE, 'DATE'],
  [TIME, 'TIME_MILLIS'],
  [TIMESTAMP, 'TIMESTAMP_MILLIS']
])
const CODEC_EXTENSIONS: Settings = { none: '', snappy: '.snappy', gzip: '.gz', zstd: '.zstd', brotli: '.br' }

const dialect: Dialect = {
  struct: (values) => values.length === 0 || values,
  decimal: ({ unscaled }) => unscaled,
  bytes: (value) => new Uint8Array(value),
  map: (entries) => entries.map(({ key, value }) => [key, value])
}

export async function parquetFormat(settings: Settings): Promise<Format> {
  const library = await loadWriterLibrary()
  const codecName = s3Settings.get(settings, 'parquet.codec').replace('uncompressed', 'none')
  const codec = codecName === 'none' ? 'UNCOMPRESSED' : codecName.toUpperCase()
  const compress = findCompress(library, codec)
  assert(compress !== undefined, 'the setting has only known codecs')
  const options: FileOptions = { ...SIZES, codec, compress }

  const hasTimeTypes = s3Settings.get(settings, TIME_TYPES)
  const rowDialect = { ...dialect, hasTimeTypes }

  const create = (schema: Schema): Encoder<Row> => {
    if (schema.type !== 'STRUCT') throw new DataError('Parquet needs values with fields: use the transform HoistField')
    if (!schema.fields?.length) throw new DataError('Parquet cannot store a value without fields')
    if (hasRecursion(schema)) throw recursionError('Parquet')

    const fields = parquetFields(schema.fields, hasTimeTypes)
    return {
      row(value) {
        const data = plainValue(schema, value, rowDialect) as Row
        return { data, bytes: estimateBytes(data) }
      },
      file(rows) {
        // A Layout retains its buffers, so each file gets a new one.
        const file = new ParquetFile(new Layout('root', fields), options)
        for (const row of rows) file.add(row)
        return file.close(library).bytes
      }
    }
  }
  return { extension: `${CODEC_EXTENSIONS[codecName]}.parquet`, encoderFor: encodersBySchema(create) }
}

function parquetFields(fields: readonly Field[], hasTimeTypes: boolean): ParquetField[] {
  return fields.map(({ name, schema }, position) => ({
    name,
    position,
    isOptional: schema.optional === true,
    type: parquetType(schema, hasTimeTypes)
  }))
}

function parquetType(schema: Schema, hasTimeTypes: boolean): ParquetField['type'] {
  const group = (kind: 'struct' | 'list' | 'map', ...fields: Field[]) => ({
    kind,
    fields: parquetFields(fields, hasTimeTypes)
  })

  if (schema.name === DECIMAL) {
    const digits = decimalDigits(schema)
    return annotated(fixedDecimal(decimalWidth(digits.precision)), { converted_type: 'DECIMAL', ...digits })
  }
  // Parquet has no empty groups, so an empty struct becomes a boolean that records its presence, as in a oneof.
  if (schema.type === 'STRUCT') return schema.fields?.length ? group('struct', ...schema.fields) : BOOLEAN
  if (schema.type === 'ARRAY') return group('list', { name: 'element', schema: known(schema.values) })
  if (schema.type === 'MAP')
    return group('map', { name: 'key', schema: mapKeySchema(schema) }, { name: 'value', schema: known(schema.values) })

  const time = hasTimeTypes ? timeType(schema)?.replace('local-', '').replace('-', '_').toUpperCase() : undefined
  const plain = PRIMITIVES[schema.type]
  return annotated(plain, { converted_type: LOGICAL_TYPES.get(schema.name ?? '') ?? time, ...plain.element })
}

function estimateBytes(value: unknown): number {
  if (typeof value === 'string') return VALUE_BYTES + 2 * value.length
  if (value instanceof Uint8Array) return TYPED_ARRAY_BYTES + value.length
  if (typeof value !== 'object' || value === null) return VALUE_BYTES
  return Object.values(value).reduce((sum: number, item) => sum + estimateBytes(item), VALUE_BYTES)
}
