// Strictly parses offsets, partitions and timestamps, which applications pass as numbers or strings. Number('') and
// Number(null) are 0, so a missing offset would otherwise rewind a group to the beginning.
import { KafkaJSNonRetriableError } from './errors.ts'

type Given = string | number | bigint | null | undefined

function wholeNumber(value: Given): number | undefined {
  const isGiven =
    typeof value === 'number' || typeof value === 'bigint' || (typeof value === 'string' && /^\s*-?\d+\s*$/.test(value))
  const number = isGiven ? Number(value) : Number.NaN
  return Number.isSafeInteger(number) ? number : undefined
}

const shown = (value: unknown): string => (typeof value === 'string' ? `"${value}"` : String(value))

/** Also accepts -1 (the latest offset) and -2 (the earliest). */
export function parseOffset(value: Given): number {
  const offset = wholeNumber(value)
  if (offset === undefined)
    throw new KafkaJSNonRetriableError(`Invalid offset, expected a long received ${shown(value)}`)
  return offset
}

export function parsePartition(value: Given): number {
  const partition = wholeNumber(value)
  if (partition === undefined || partition < 0)
    throw new KafkaJSNonRetriableError(`Invalid partition, expected a number received ${shown(value)}`)
  return partition
}

/** Parses a partition or replica count. Returns undefined to use the broker's default. */
export function parseCount(what: string, value: Given): number | undefined {
  if (value === null || value === undefined || value === '') return undefined
  const count = wholeNumber(value)
  if (count === undefined)
    throw new KafkaJSNonRetriableError(`Invalid ${what}, expected a number received ${shown(value)}`)
  return count > 0 ? count : undefined
}

/** Returns ms since the epoch. */
export function parseTimestamp(value: Given | Date): number {
  const timestamp = wholeNumber(value instanceof Date ? value.getTime() : value)
  if (timestamp === undefined)
    throw new KafkaJSNonRetriableError(`Invalid timestamp, expected ms since 1970 received ${shown(value)}`)
  return timestamp
}
