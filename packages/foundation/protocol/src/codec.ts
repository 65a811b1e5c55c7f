// The public interface of message codecs. A codec is compiled from the schema on the first use of a (message, version)
// pair.

import { compileDecoder, type DecodeFunction } from './compile-decode.ts'
import { compileCreate, compileEncoder, type EncodeFunction } from './compile-encode.ts'
import { type DecodeLimits, Reader, type UnknownTaggedField } from './reader.ts'
import { clientSchemas, type MessageSchema, messageSchema, parseVersions, planSchema, versionError } from './schema.ts'
import { Writer } from './writer.ts'

export { encodedOnce } from './compile-encode.ts'
export { DecodeLimitError, type DecodeLimits, type UnknownTaggedField } from './reader.ts'
export { Writer } from './writer.ts'

/**
 * The input of an encoder. Every field is optional and has the schema's default. A `bytes` or `records` field also
 * accepts a list of buffers, which are written one after the other; `encodeChunks` does not copy large ones. `External`
 * is the type of other parts of such a list, which only `encodeResponseFrame` accepts.
 */
export type Input<T, External = never> = T extends Buffer
  ? Buffer | readonly (Buffer | External)[]
  : T extends readonly (infer E)[]
    ? readonly Input<E, External>[]
    : T extends object
      ? { [K in keyof T]?: Input<T[K], External> }
      : T

export interface MessageCodec<T> {
  readonly name: string
  readonly apiKey: number | undefined
  /** maxVersion is below minVersion for a message without remaining versions. */
  readonly minVersion: number
  readonly maxVersion: number
  isFlexible(version: number): boolean
  /** The complete message: fields that are missing in `fields`, at any depth, get the schema's default. */
  create(fields?: Input<T>): T
  /** Throws DecodeError. Byte fields are views of `buffer`; bytes after the message are ignored. */
  decode(buffer: Buffer, version: number): T
  decodeAt(buffer: Buffer, offset: number, version: number, limits?: DecodeLimits): { value: T; end: number }
  /** Throws OdradekError UNSUPPORTED_VERSION when a field is set that the version lacks and that is not ignorable. */
  encode(value: Input<T>, version: number): Buffer
  /** Like `encode`, without copies of large byte fields; `prefix` writes the data before the message. */
  encodeChunks(value: Input<T>, version: number, prefix?: (writer: Writer) => void): Buffer[]
  encodeInto(writer: Writer, value: Input<T>, version: number): void
}

/**
 * A message in the exact form, with a bigint for every int64. For golden tests and dump tools; without specific types.
 */
export type ExactMessage = { [field: string]: unknown; unknownTaggedFields?: UnknownTaggedField[] }

const SIZE_HINT_MAX = 262_144
const SLACK_MAX = 4096

class CompiledCodec<T> implements MessageCodec<T> {
  readonly name: string
  readonly apiKey: number | undefined
  readonly minVersion: number
  readonly maxVersion: number
  readonly #schema: MessageSchema
  readonly #exact: boolean
  readonly #flexible: { min: number; max: number } | undefined
  readonly #decoders: (DecodeFunction | undefined)[] = []
  readonly #encoders: (EncodeFunction | undefined)[] = []
  #creator: ((fields: unknown) => unknown) | undefined
  /** The size of the last encoding, a guess for the next. */
  #sizeHint = 256

  constructor(name: string, schema: MessageSchema, exact: boolean) {
    const versions = parseVersions(schema.validVersions)
    this.name = name
    this.apiKey = schema.apiKey
    this.minVersion = versions?.min ?? 0
    this.maxVersion = versions?.max ?? -1
    this.#flexible = parseVersions(schema.flexibleVersions)
    this.#schema = schema
    this.#exact = exact
  }

  isFlexible(version: number): boolean {
    return this.#flexible !== undefined && version >= this.#flexible.min && version <= this.#flexible.max
  }

  create(fields?: Input<T>): T {
    this.#creator ??= compileCreate(planSchema(this.name, this.#schema, this.maxVersion, this.#exact))
    return this.#creator(fields ?? {}) as T
  }

  decode(buffer: Buffer, version: number): T {
    return this.#decoder(version)(buffer, new Reader(this.name, version, 0)) as T
  }

  decodeAt(buffer: Buffer, offset: number, version: number, limits?: DecodeLimits): { value: T; end: number } {
    const reader = new Reader(this.name, version, offset, limits)
    const value = this.#decoder(version)(buffer, reader) as T
    return { value, end: reader.p }
  }

  encode(value: Input<T>, version: number): Buffer {
    const writer = new Writer({ size: this.#sizeHint })
    this.#encoder(version)(value, writer)
    const sizeHint = this.#sizeHint
    this.#sizeHint = Math.min(writer.length + 16, SIZE_HINT_MAX)
    const bytes = writer.finish()[0]
    // Copies a small message, so that it does not keep a much larger buffer in memory.
    return sizeHint - bytes.length > SLACK_MAX ? Buffer.from(bytes) : bytes
  }

  encodeChunks(value: Input<T>, version: number, prefix?: (writer: Writer) => void): Buffer[] {
    const writer = new Writer({ size: this.#sizeHint, passThrough: true })
    prefix?.(writer)
    this.#encoder(version)(value, writer)
    this.#sizeHint = Math.min(writer.ownLength + 16, SIZE_HINT_MAX)
    return writer.finish()
  }

  encodeInto(writer: Writer, value: Input<T>, version: number): void {
    this.#encoder(version)(value, writer)
  }

  #decoder(version: number): DecodeFunction {
    const compiled = this.#decoders[version]
    if (compiled !== undefined) return compiled
    this.#check(version, true)
    const decoder = compileDecoder(planSchema(this.name, this.#schema, version, this.#exact))
    this.#decoders[version] = decoder
    return decoder
  }

  #encoder(version: number): EncodeFunction {
    const compiled = this.#encoders[version]
    if (compiled !== undefined) return compiled
    this.#check(version, false)
    const encoder = compileEncoder(planSchema(this.name, this.#schema, version, this.#exact), version)
    this.#encoders[version] = encoder
    return encoder
  }

  #check(version: number, decoding: boolean): void {
    if (!(version >= this.minVersion && version <= this.maxVersion)) throw versionError(this.name, version, decoding)
  }
}

/**
 * The codec of a message. int64 is a number: a DecodeError beyond 2^53, except for Long.MAX_VALUE and Long.MIN_VALUE.
 */
export function codec<T>(name: string): MessageCodec<T> {
  return new CompiledCodec<T>(name, messageSchema(name), false)
}

/** Like `codec` for a message of clients, so that their bundles need no other schemas. */
export function clientCodec<T>(name: string): MessageCodec<T> {
  return new CompiledCodec<T>(name, clientSchemas[name], false)
}

/** The codec for the contents of one of our own tagged fields. Its only version is 0. */
export function extensionCodec<T>(name: string, fields: MessageSchema['fields']): MessageCodec<T> {
  return new CompiledCodec<T>(name, { validVersions: '0', flexibleVersions: '0+', fields }, false)
}

/** The codec in which every int64 is a bigint. */
export function exactCodec(name: string): MessageCodec<ExactMessage> {
  return new CompiledCodec<ExactMessage>(name, messageSchema(name), true)
}
