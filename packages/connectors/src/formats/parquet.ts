// Parquet files, written by hyparquet-writer. The fields of a value become the columns.

import { brotliCompressSync, constants, gzipSync, zstdCompressSync } from 'node:zlib'
import {
  DATE,
  DataError,
  DECIMAL,
  type Field,
  hasRecursion,
  recursionError,
  type Schema,
  type Settings,
  someSchema,
  TIME,
  TIMESTAMP
} from '@odradek/connect'
import { importOptional, PARQUET_WRITER } from '../optional-package.ts'
import { s3Settings } from '../s3/settings.ts'
import type { Encoder, Format } from './format.ts'
import { TIME_TYPES, timeType } from './time-types.ts'
import { type Dialect, decimalDigits, encodersBySchema, known, mapKeySchema, plainValue } from './typed-values.ts'

interface HyparquetWriter {
  parquetWriteBuffer(options: object): ArrayBuffer
}

type Columns = Record<string, unknown>

const ROW_GROUP_ROWS = 100_000
const VALUE_BYTES = 24
const TYPED_ARRAY_BYTES = 200
const PRIMITIVES = {
  INT8: { type: 'INT32', converted_type: 'INT_8' },
  INT16: { type: 'INT32', converted_type: 'INT_16' },
  INT32: { type: 'INT32' },
  INT64: { type: 'INT64' },
  FLOAT32: { type: 'FLOAT' },
  FLOAT64: { type: 'DOUBLE' },
  BOOLEAN: { type: 'BOOLEAN' },
  STRING: { type: 'BYTE_ARRAY', converted_type: 'UTF8' },
  BYTES: { type: 'BYTE_ARRAY' }
}
const LOGICAL_TYPES = new Map([
  [DATE, 'DATE'],
  [TIME, 'TIME_MILLIS'],
  [TIMESTAMP, 'TIMESTAMP_MILLIS']
])
const CODEC_EXTENSIONS: Settings = { none: '', snappy: '.snappy', gzip: '.gz', zstd: '.zstd', brotli: '.br' }
export const compressors: Readonly<Record<string, (page: Uint8Array) => Uint8Array>> = {
  GZIP: gzipSync,
  ZSTD: zstdCompressSync,
  // Brotli's default quality would block the worker for a second for each megabyte.
  BROTLI: (page: Uint8Array) => brotliCompressSync(page, { params: { [constants.BROTLI_PARAM_QUALITY]: 2 } })
}

const dialect: Dialect = {
  emptyStruct: true,
  decimal: ({ unscaled }) => unscaled,
  bytes: (value) => new Uint8Array(value),
  map: (entries) => entries
}

export async function parquetFormat(settings: Settings): Promise<Format> {
  const { parquetWriteBuffer } = await importOptional<HyparquetWriter>(PARQUET_WRITER)
  const codec = s3Settings.get(settings, 'parquet.codec').replace('uncompressed', 'none')
  const hasTimeTypes = s3Settings.get(settings, TIME_TYPES)
  const rowDialect = { ...dialect, hasTimeTypes }
  const options = {
    codec: codec === 'none' ? 'UNCOMPRESSED' : codec.toUpperCase(),
    compressors,
    rowGroupSize: ROW_GROUP_ROWS
  }
  const create = (schema: Schema): Encoder<Columns> => {
    if (schema.type !== 'STRUCT') throw new DataError('Parquet needs values with fields: use the transform HoistField')
    if (!schema.fields?.length) throw new DataError('Parquet cannot store a value without fields')
    if (hasRecursion(schema)) throw recursionError('Parquet')
    const elements = schemaElements({ name: 'root', schema: { ...schema, optional: false } }, hasTimeTypes)
    return {
      row: (value) => {
        const data = plainValue(schema, value, rowDialect) as Columns
        return { data, bytes: estimateBytes(data) }
      },
      file: (rows) => {
        const columnData = schema.fields?.map((field) => columnSource(field, rows))
        return Buffer.from(parquetWriteBuffer({ ...options, schema: elements, columnData }))
      }
    }
  }
  return { extension: `${CODEC_EXTENSIONS[codec]}.parquet`, encoderFor: encodersBySchema(create) }
}

/** The writer's dictionaries take -0 for 0, and readers skip the NaN of a row group that has bounds. */
function columnSource({ name, schema }: Field, rows: readonly Columns[]): object {
  const data = rows.map((row) => row[name])
  const hasFloats = someSchema(schema, ({ type }) => type.startsWith('FLOAT'))
  return {
    name,
    data,
    ...(hasFloats && hasNumber(data, -0) && { encoding: 'PLAIN' }),
    ...(hasFloats && hasNumber(data, Number.NaN) && { statistics: false })
  }
}

function hasNumber(value: unknown, wanted: number): boolean {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return Object.is(value, wanted)
  return Object.values(value).some((item) => hasNumber(item, wanted))
}

/** Parquet lists the tree of a schema depth first. */
function schemaElements({ name, schema }: Field, hasTimeTypes: boolean): object[] {
  const element = { name, repetition_type: schema.optional ? 'OPTIONAL' : 'REQUIRED' }
  const group = (head: object, fields: readonly Field[]): object[] => [
    { ...head, num_children: fields.length },
    ...fields.flatMap((field) => schemaElements(field, hasTimeTypes))
  ]
  if (schema.name === DECIMAL) {
    const digits = decimalDigits(schema)
    const bytes = Math.ceil((digits.precision * Math.log2(10) + 1) / 8)
    return [{ ...element, type: 'FIXED_LEN_BYTE_ARRAY', type_length: bytes, converted_type: 'DECIMAL', ...digits }]
  }
  // Parquet has no empty groups. A struct without fields only says that it is there, as in a oneof.
  if (schema.type === 'STRUCT')
    return schema.fields?.length ? group(element, schema.fields) : [{ ...element, ...PRIMITIVES.BOOLEAN }]
  if (schema.type === 'ARRAY') {
    const list = group({ name: 'list', repetition_type: 'REPEATED' }, [
      { name: 'element', schema: known(schema.values) }
    ])
    return [{ ...element, converted_type: 'LIST', num_children: 1 }, ...list]
  }
  if (schema.type === 'MAP') {
    const fields = [
      { name: 'key', schema: mapKeySchema(schema) },
      { name: 'value', schema: known(schema.values) }
    ]
    return [
      { ...element, converted_type: 'MAP', num_children: 1 },
      ...group({ name: 'key_value', repetition_type: 'REPEATED' }, fields)
    ]
  }
  const time = hasTimeTypes ? timeType(schema)?.replace('local-', '').replace('-', '_').toUpperCase() : undefined
  return [{ ...element, converted_type: LOGICAL_TYPES.get(schema.name ?? '') ?? time, ...PRIMITIVES[schema.type] }]
}

function estimateBytes(value: unknown): number {
  if (typeof value === 'string') return VALUE_BYTES + 2 * value.length
  if (value instanceof Uint8Array) return TYPED_ARRAY_BYTES + value.length
  if (typeof value !== 'object' || value === null) return VALUE_BYTES
  return Object.values(value).reduce((sum: number, item) => sum + estimateBytes(item), VALUE_BYTES)
}
