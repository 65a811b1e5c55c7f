// Parses offsets and times on the command line. Kept small, so that help and completion do not load the client.
import { OLDEST_TYPED_TIME, parseTypedTime } from '@odradek/base'
import { usageError } from './arguments.ts'
import type { CommandIo } from './io.ts'

/** Parses a non-negative integer. Returns NaN for anything else, including an empty string (`--offset "$UNSET"`). */
export function wholeNumber(text: string): number {
  const value = Number(text)
  return /^\d+$/.test(text) && Number.isSafeInteger(value) ? value : Number.NaN
}

const words: Readonly<Record<string, string>> = { earliest: 'start', beginning: 'start', latest: 'end' }

/** Accepts Kafka's names for start and end too. */
export const normalizePosition = (text: string): string => words[text] ?? text

/** An offset that looks like a timestamp and is beyond all end offsets was probably meant as @TIME. */
export function rejectTimestampAsOffset(offset: number, ends: Iterable<number>, option: string): void {
  if (offset >= OLDEST_TYPED_TIME && [...ends].every((end) => offset > end))
    throw usageError(`${option} ${offset} is beyond all offsets: for a timestamp, use @${offset}`)
}

/** Prints notes about the interpretation of arguments to standard error. */
export const warnTo =
  ({ err }: CommandIo) =>
  (message: string): void =>
    err(`${message}\n`)

/** A time without a zone is local. `report` explains how ambiguous input was interpreted. */
export function parseTime(text: string, option: string, report: (message: string) => void = () => {}): number {
  const given = text.trim()
  const time = parseTypedTime(given, 'local')
  if (Number.isNaN(time))
    throw usageError(`${option} must be in ms since 1970 or ISO 8601 (2026-11-21T10:00:00Z), not ${text}`)
  const reading = /^\d+$/.test(given) ? guessUnit(given) : describeZone(given, time)
  if (reading !== undefined) report(`${text} is read as ${reading}: ${new Date(time).toISOString()}`)
  return time
}

/** Undefined if the number is unambiguous. 11 or 12 digits (ms before 2002) suggest that a digit is missing. */
function guessUnit(digits: string): string | undefined {
  if (digits.length === 10) return 'seconds'
  return digits.length === 11 || digits.length === 12 ? 'ms' : undefined
}

/** Undefined if the string specifies its time zone, or if the local zone is UTC. */
function describeZone(text: string, time: number): string | undefined {
  if (new Date(time).getTimezoneOffset() === 0) return undefined
  if (!text.includes(':')) return 'midnight in UTC'
  return /:\d\d([.,]\d+)?$/.test(text) && !/[+-]\d\d:\d\d$/.test(text) ? 'local time' : undefined
}
