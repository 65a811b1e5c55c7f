// The file format interface, and the formats that write one line per record.

import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import type { ConnectValue, Settings, SinkRecord } from '@odradek/connect'
import { DataError, JsonConverter, type Schema } from '@odradek/connect'
import { s3Settings } from '../s3/settings.ts'

export interface Row<Data = unknown> {
  readonly data: Data
  /** The memory that the data occupies. */
  readonly bytes: number
}

export interface Encoder<Data = unknown> {
  /** Throws if the format cannot store the value, so that one bad record never corrupts a file. */
  row(value: ConnectValue, schema: Schema | null, record: SinkRecord): Row<Data>
  file(rows: readonly Data[]): Buffer | Promise<Buffer>
  /** Additional files built from the same rows, named after the main file. */
  readonly companions?: readonly (Pick<Encoder<Data>, 'file'> & { objectKey(first: string): string })[]
}

export interface Format {
  readonly extension: string
  /** Whether a tombstone is written as a row. */
  readonly storesNulls?: boolean
  /** Records can share a file if they have the same encoder. */
  encoderFor(schema: Schema | null, record: SinkRecord): Encoder
}

/** Buffers the bytes as a Latin-1 string, because a small Buffer would keep its whole pool or fetch response alive. */
export function rowOfBytes({ buffer, byteOffset, length }: Uint8Array): Row<string> {
  return { data: Buffer.from(buffer, byteOffset, length).toString('latin1'), bytes: length }
}

export function jsonFormat(settings: Settings): Format {
  const json = new JsonConverter(
    {
      'schemas.enable': 'false',
      'decimal.format': s3Settings.get(settings, 'json.decimal.format')
    },
    { keepsValues: true }
  )
  return lineFormat(settings, '.json', (value, schema) => rowOfBytes(json.fromConnect(schema, value) as Buffer))
}

export function byteArrayFormat(settings: Settings): Format {
  return lineFormat(settings, s3Settings.get(settings, 'format.bytearray.extension'), (value) => {
    if (value instanceof Uint8Array) return rowOfBytes(value)
    throw new DataError('ByteArrayFormat needs bytes: set value.converter to the ByteArrayConverter')
  })
}

function lineFormat(settings: Settings, extension: string, row: Encoder<string>['row']): Format {
  const isCompressed = s3Settings.get(settings, 's3.compression.type') === 'gzip'
  const file = (rows: readonly string[]): Buffer | Promise<Buffer> => {
    const size = rows.reduce((sum, line) => sum + line.length + 1, 0)
    const bytes = Buffer.alloc(size, '\n')
    let at = 0
    for (const line of rows) at += bytes.write(line, at, 'latin1') + 1
    return isCompressed ? promisify(gzip)(bytes, { level: s3Settings.get(settings, 's3.compression.level') }) : bytes
  }
  const encoder: Encoder<string> = { row, file }
  return { extension: isCompressed ? `${extension}.gz` : extension, encoderFor: () => encoder }
}
