// Converters for a single type: strings, bytes, numbers and booleans.

import { setting } from '@odradek/config/define'
import type { Schema, SchemaAndValue, SchemaType } from '../data/schema.ts'
import { DataError } from '../data/schema.ts'
import { formatValue } from '../data/text.ts'
import type { ConnectValue } from '../data/value.ts'
import { describeKind, integer } from '../data/value.ts'
import { definePluginSettings, type Settings } from '../settings.ts'
import type { Converter } from './converter.ts'

const ENCODINGS: Readonly<Record<string, BufferEncoding>> = {
  'utf-8': 'utf8',
  utf8: 'utf8',
  'us-ascii': 'ascii',
  'iso-8859-1': 'latin1',
  latin1: 'latin1',
  'utf-16le': 'utf16le'
}

export const stringConverterSettings = definePluginSettings({
  'converter.encoding': { ...setting.string('UTF-8'), isVerbatim: true, doc: 'The encoding of the text.' }
})

export class StringConverter implements Converter {
  readonly keepsText: boolean
  readonly #encoding: BufferEncoding
  readonly #schema: Schema = { type: 'STRING', optional: true }

  constructor(settings: Settings = {}) {
    const name = stringConverterSettings.get(settings, 'converter.encoding')
    const encoding = ENCODINGS[name.toLowerCase()]
    if (encoding === undefined)
      throw new DataError(`converter.encoding ${name} is not supported: use ${Object.keys(ENCODINGS).join(', ')}`)
    this.#encoding = encoding
    this.keepsText = encoding === 'utf8'
  }

  fromConnect(schema: Schema | null, value: ConnectValue): Buffer | null {
    if (value === null) return null
    return Buffer.from(typeof value === 'string' ? value : formatValue(schema, value), this.#encoding)
  }

  toConnect(bytes: Uint8Array | null): SchemaAndValue {
    return { schema: this.#schema, value: bytes === null ? null : toBuffer(bytes).toString(this.#encoding) }
  }
}

function toBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}

export class ByteArrayConverter implements Converter {
  readonly #schema: Schema = { type: 'BYTES', optional: true }

  fromConnect(schema: Schema | null, value: ConnectValue): Buffer | null {
    if (schema !== null && schema.type !== 'BYTES')
      throw new DataError(`Invalid schema type for ByteArrayConverter: ${schema.type}`)
    if (value === null) return null
    if (!(value instanceof Uint8Array))
      throw new DataError(`ByteArrayConverter is not compatible with ${describeKind(value)}`)
    return toBuffer(value)
  }

  toConnect(bytes: Uint8Array | null): SchemaAndValue {
    return { schema: this.#schema, value: bytes }
  }
}

export class BooleanConverter implements Converter {
  readonly #schema: Schema = { type: 'BOOLEAN', optional: true }

  fromConnect(schema: Schema | null, value: ConnectValue): Buffer | null {
    if (schema !== null && schema.type !== 'BOOLEAN')
      throw new DataError(`Invalid schema type for BooleanConverter: ${schema.type}`)
    if (value === null) return null
    if (typeof value !== 'boolean')
      throw new DataError(`BooleanConverter is not compatible with ${describeKind(value)}`)
    return Buffer.from([value ? 1 : 0])
  }

  toConnect(bytes: Uint8Array | null): SchemaAndValue {
    if (bytes !== null && (bytes.length !== 1 || bytes[0] > 1)) throw new DataError('Failed to deserialize boolean: ')
    return { schema: this.#schema, value: bytes === null ? null : bytes[0] === 1 }
  }
}

interface NumberFormat {
  readonly name: string
  readonly type: SchemaType
  readonly size: number
  write(bytes: Buffer, value: number | bigint): void
  read(bytes: Buffer): number | bigint
}

const isBetween = (value: number | bigint, bits: number): boolean =>
  value >= -(2 ** (bits - 1)) && value < 2 ** (bits - 1)

const FORMATS: Readonly<Record<'Short' | 'Integer' | 'Long' | 'Float' | 'Double', NumberFormat>> = {
  Short: {
    name: 'short',
    type: 'INT16',
    size: 2,
    write: (bytes, value) => bytes.writeInt16BE(Number(value)),
    read: (bytes) => bytes.readInt16BE()
  },
  Integer: {
    name: 'integer',
    type: 'INT32',
    size: 4,
    write: (bytes, value) => bytes.writeInt32BE(Number(value)),
    read: (bytes) => bytes.readInt32BE()
  },
  Long: {
    name: 'long',
    type: 'INT64',
    size: 8,
    write: (bytes, value) => bytes.writeBigInt64BE(BigInt(value)),
    read: (bytes) => integer(bytes.readBigInt64BE())
  },
  Float: {
    name: 'float',
    type: 'FLOAT32',
    size: 4,
    write: (bytes, value) => bytes.writeFloatBE(Number(value)),
    read: (bytes) => bytes.readFloatBE()
  },
  Double: {
    name: 'double',
    type: 'FLOAT64',
    size: 8,
    write: (bytes, value) => bytes.writeDoubleBE(Number(value)),
    read: (bytes) => bytes.readDoubleBE()
  }
}

export class NumberConverter implements Converter {
  readonly #format: NumberFormat
  readonly #schema: Schema

  constructor(kind: keyof typeof FORMATS) {
    this.#format = FORMATS[kind]
    this.#schema = { type: this.#format.type, optional: true }
  }

  fromConnect(schema: Schema | null, value: ConnectValue): Buffer | null {
    if (value === null) return null
    const { name, type, size, write } = this.#format
    const isWhole = type.startsWith('INT')
    const fits = isWhole
      ? (typeof value === 'bigint' || Number.isInteger(value)) && isBetween(value as number | bigint, size * 8)
      : typeof value === 'number'
    if (!fits || (schema !== null && schema.type !== type))
      throw new DataError(`Failed to serialize to ${name} (was ${fits ? schema?.type : describeKind(value)}): `)
    const bytes = Buffer.alloc(size)
    write(bytes, value as number | bigint)
    return bytes
  }

  toConnect(bytes: Uint8Array | null): SchemaAndValue {
    const { name, size, read } = this.#format
    if (bytes === null) return { schema: this.#schema, value: null }
    if (bytes.length !== size) throw new DataError(`Failed to deserialize ${name}: `)
    return { schema: this.#schema, value: read(toBuffer(bytes)) }
  }
}
