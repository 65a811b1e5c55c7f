// Numbers in Kafka's binary forms, big-endian: ShortSerializer, IntegerSerializer, LongSerializer, FloatSerializer,
// DoubleSerializer.
import { invalidConfig, quoted } from '../options.ts'
import { described, type Serde, serializationError } from './serde.ts'

export type NumberForm = 'short' | 'int' | 'long' | 'float' | 'double'

interface Form {
  readonly bytes: number
  readonly fits: (value: number) => boolean
  readonly write: (target: Buffer, value: number) => void
  readonly read: (bytes: Buffer) => number
}

const forms: Readonly<Record<NumberForm, Form>> = {
  short: { bytes: 2, fits: isWholeWithin(2 ** 15), write: (b, v) => b.writeInt16BE(v), read: (b) => b.readInt16BE() },
  int: { bytes: 4, fits: isWholeWithin(2 ** 31), write: (b, v) => b.writeInt32BE(v), read: (b) => b.readInt32BE() },
  long: { bytes: 8, fits: Number.isSafeInteger, write: writeSafeLong, read: readSafeLong },
  float: { bytes: 4, fits: isFloat, write: (b, v) => b.writeFloatBE(v), read: (b) => b.readFloatBE() },
  double: { bytes: 8, fits: () => true, write: (b, v) => b.writeDoubleBE(v), read: (b) => b.readDoubleBE() }
}

/**
 * Creates a serde for numbers in one of Kafka's binary formats. Writing or reading a number that is out of range
 * throws: use {@link bigint} for a `long` above 2^53.
 */
export function number(form: NumberForm = 'double'): Serde<number> {
  if (!Object.hasOwn(forms, form))
    throw invalidConfig(`number() takes one of ${Object.keys(forms).join(', ')}, not ${quoted(form)}`)
  const { bytes: size, fits, write, read } = forms[form]
  return {
    serialize(value) {
      if (typeof value !== 'number' || !fits(value))
        throw serializationError(`number('${form}') got ${described(value)}`)
      const bytes = Buffer.allocUnsafe(size)
      write(bytes, value)
      return bytes
    },
    deserialize(bytes) {
      if (bytes.length !== size) throw serializationError(`number('${form}') needs ${size} bytes, not ${bytes.length}`)
      return read(bytes)
    }
  }
}

/** Creates a serde for 64-bit integers without loss of precision, compatible with Kafka's LongSerializer. */
export function bigint(): Serde<bigint> {
  return {
    serialize(value) {
      if (typeof value !== 'bigint' || BigInt.asIntN(64, value) !== value)
        throw serializationError(`bigint() got ${described(value)}`)
      const bytes = Buffer.allocUnsafe(8)
      bytes.writeBigInt64BE(value)
      return bytes
    },
    deserialize(bytes) {
      if (bytes.length !== 8) throw serializationError(`bigint() needs 8 bytes, not ${bytes.length}`)
      return bytes.readBigInt64BE()
    }
  }
}

function isWholeWithin(bound: number): (value: number) => boolean {
  return (value) => Number.isInteger(value) && value >= -bound && value < bound
}

function isFloat(value: number): boolean {
  return Number.isFinite(Math.fround(value)) || !Number.isFinite(value)
}

function writeSafeLong(target: Buffer, value: number): void {
  target.writeInt32BE(Math.floor(value / 2 ** 32), 0)
  target.writeInt32BE(value | 0, 4)
}

function readSafeLong(bytes: Buffer): number {
  const number = bytes.readInt32BE(0) * 2 ** 32 + bytes.readUInt32BE(4)
  if (!Number.isSafeInteger(number))
    throw serializationError(`${bytes.readBigInt64BE()} is not exact as a number: read it with bigint()`)
  return number
}
