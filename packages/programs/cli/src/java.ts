// Details of Java that are visible in the output of Kafka's tools: nested causes of errors, the order of its hash maps,
// its dates and durations.

import { javaStringHash, type OdradekError } from '@odradek/base'
import type { KeyedResult, TopicPartition } from '@odradek/client'
import { durationToMs, hashTableSize, inHashOrder } from '@odradek/java'
import { firstOf, javaError, ToolError, unreachable } from './tool/tool.ts'

/**
 * Java's tools print the message of the outermost exception, which consists of the class and the message of its cause.
 */
export const executionException = (cause: unknown): ToolError =>
  new ToolError(javaError(cause), 'java.util.concurrent.ExecutionException')
export const runtimeException = (cause: unknown): ToolError =>
  new ToolError(javaError(cause), 'java.lang.RuntimeException', cause instanceof ToolError ? cause.cause : undefined)

/** The group commands wrap the error for an unreadable settings file in a RuntimeException. */
export const settingsUnread = (error: OdradekError): OdradekError =>
  /^java\.n?io\./.test((error as Partial<ToolError>).javaClass ?? '') ? runtimeException(error) : error

/** The result of `made`; its error is converted by `wraps`. */
export async function wrapped<T>(
  made: PromiseLike<T>,
  ...wraps: readonly ((cause: unknown) => ToolError)[]
): Promise<T> {
  try {
    return await made
  } catch (error) {
    throw wraps.reduce<unknown>((cause, wrap) => wrap(cause), error)
  }
}

/** A call for several resources fails with the error of the first one. */
export async function ofFirst<T>(made: PromiseLike<T>): Promise<T> {
  try {
    return await made
  } catch (error) {
    throw firstOf(error)
  }
}

export interface Outcomes<V> {
  readonly values: ReadonlyMap<string, V>
  readonly errors: ReadonlyMap<string, unknown>
}

/** The outcome of each item, with Java's message for an unreachable broker. */
export async function collectOutcomes<V>(name: string, result: KeyedResult<V>): Promise<Outcomes<V>> {
  const { values, errors } = await result.outcomes()
  return { values, errors: new Map([...errors].map(([key, error]) => [key, unreachable(name, error)])) }
}

/**
 * The order in which Java's HashMap returns its keys, which is visible in the output of Kafka's tools. 16 is its
 * initial size.
 */
export function mapOrder<T>(items: readonly T[], hashOf: (item: T) => number, smallest = 16): T[] {
  return inHashOrder(items, hashOf, hashTableSize(items.length, smallest))
}

/** The initial size of a copied HashMap with `count` keys. */
export const copiedMapSize = (count: number): number =>
  count === 0 ? 16 : 2 ** Math.ceil(Math.log2(Math.floor(count / 0.75 + 1)))

export const nameOrder = <T>(items: readonly T[], nameOf: (item: T) => string, smallest?: number): T[] =>
  mapOrder(items, (item) => javaStringHash(nameOf(item)), smallest)
export const stringOrder = (names: readonly string[]): string[] => mapOrder(names, javaStringHash)
export const partitionOrder = <P extends TopicPartition>(partitions: readonly P[], smallest?: number): P[] =>
  mapOrder(partitions, ({ topic, partition }) => combinedHash(partition, javaStringHash(topic)), smallest)

/** The hash of an object with fields of these hashes. */
export const combinedHash = (...fields: readonly number[]): number =>
  fields.reduce((hash, field) => (Math.imul(31, hash) + field) | 0, 1)

const WITHOUT_ZONE = /^[^Z+-]*$/
const DATE_TIME = /^(\d+)-(\d+)-(\d+)T(\d+):(\d+):(\d+)\.(\d+)(?:(Z)|([+-])(\d\d)(?::(\d\d))?)/
const parseException = (message: string): ToolError => new ToolError(message, 'java.text.ParseException')

/** `2026-11-21T10:00:00.000`, with `Z`, `+01` or `+01:00` or else in UTC, as ms. */
export function parseDateTime(given: string): number {
  const [, time] = given.split('T')
  if (time === undefined || time === '')
    throw parseException("Error parsing timestamp. It does not contain a 'T' according to ISO8601 format")
  const text = WITHOUT_ZONE.test(time) ? `${given}Z` : given
  const unparseable = parseException(`Unparseable date: "${text}"`)
  const match = DATE_TIME.exec(text)
  if (match === null) throw unparseable
  const [year, month, day, hour, minute, second, ms] = match.slice(1, 8).map(Number)
  const utc = new Date(0)
  utc.setUTCFullYear(year, month - 1, day)
  utc.setUTCHours(hour, minute, second, ms)
  const isDate = utc.getUTCMonth() === month - 1 && utc.getUTCDate() === day
  if (!isDate || hour > 23 || minute > 59 || second > 59 || ms > 999) throw unparseable
  const [, , , , , , , , , sign, zoneHours = '0', zoneMinutes = '0'] = match
  const offsetMs = (Number(zoneHours) * 60 + Number(zoneMinutes)) * 60_000
  return utc.getTime() - (sign === '-' ? -offsetMs : offsetMs)
}

/** `P1DT2H3M4.5S` in ms. */
export function parseDuration(text: string): number {
  const durationMs = durationToMs(text)
  if (durationMs !== undefined) return durationMs
  throw new ToolError('Text cannot be parsed to a Duration', 'java.time.format.DateTimeParseException')
}

/** The text of a Uuid, checked. */
export function parseUuid(text: string): string {
  const wrong = (message: string): ToolError => new ToolError(message)
  if (text.length > 24)
    throw wrong(`Input string with prefix \`${text.slice(0, 24)}\` is too long to be decoded as a base64 UUID`)
  const digits = text.replace(/={1,2}$/, '')
  const illegal = /[^\w-]/.exec(digits)?.[0]
  if (illegal !== undefined) throw wrong(`Illegal base64 character ${illegal.charCodeAt(0).toString(16)}`)
  if (digits.length === 1) throw wrong('Input byte[] should at least have 2 bytes for base64 bytes')
  const bytes = Buffer.from(digits, 'base64url')
  if (bytes.length === 16) return bytes.toString('base64url')
  throw wrong(
    `Input string \`${text}\` decoded as ${bytes.length} bytes, which is not equal to the expected 16 bytes of a base64-encoded UUID`
  )
}

export function parseBrokerId(text: string): number {
  if (/^[+-]?\d{1,9}$/.test(text)) return Number(text)
  throw new ToolError(`For input string: "${text}"`, 'java.lang.NumberFormatException')
}
