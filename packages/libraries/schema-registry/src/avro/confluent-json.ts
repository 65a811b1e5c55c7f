// How Confluent's REST proxy changes a JSON value on its way into an Avro record.
import { type JsonObject, javaStringHash, numberDigits, rawJson } from '@odradek/base'
import { hashTableSize, inHashOrder, limitToLatin1, limitToUtf8 } from '@odradek/java'
import type { AvroType } from './model.ts'

/** The hash code of Avro's class for strings, which is that of an array of bytes. */
const hashUtf8 = (text: string): number =>
  Buffer.from(text).reduce((hash, byte) => (Math.imul(hash, 31) + ((byte << 24) >> 24)) | 0, 1)

/** The entries are stored in the order of a Java HashMap that has grown from one bucket. */
export function orderMapEntries({ properties }: AvroType, map: JsonObject): [string, unknown][] {
  const hash = properties['avro.java.string'] === 'String' ? javaStringHash : hashUtf8
  const entries = [...new Map(Object.entries(map).map(([key, value]) => [limitToUtf8(key), value]))]
  return inHashOrder(entries, ([key]) => hash(key), hashTableSize(entries.length, 1))
}

export function coerceScalar({ kind }: AvroType, value: unknown): unknown {
  if (typeof value === 'string') return kind === 'bytes' || kind === 'fixed' ? limitToLatin1(value) : limitToUtf8(value)
  const digits = numberDigits(value)
  if (digits === undefined) return value

  const number = Number(digits)
  if (kind === 'float' && !Number.isFinite(Math.fround(number))) return String(Math.fround(number))
  if (!digits.includes('.') || (kind !== 'int' && kind !== 'long')) return value

  // An int that is written with a fraction is rounded to a float, and a long to a double.
  const rounded = kind === 'int' ? Math.fround(number) : number
  if (!Number.isInteger(rounded)) return value
  const isAtLimit = rounded === 2 ** (kind === 'int' ? 31 : 63)
  return rawJson(String(BigInt(rounded) - (isAtLimit ? 1n : 0n)))
}
