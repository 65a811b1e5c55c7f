// Reads dates and times from counts, Dates and ISO 8601, and writes them as ISO 8601.

import { type ConnectValue, Decimal, type Schema, withoutMark } from '@odradek/connect'
import {
  DEBEZIUM_INFINITE_DATES,
  floorDivide,
  formatDays,
  formatTimeUs,
  INFINITE_DATES,
  INFINITE_MICROSECONDS,
  INFINITE_TIMESTAMPS,
  parseDays,
  toIso,
  withoutZeros
} from '@odradek/connectors/shared'
import { logicalType, type TemporalType, UNIT_NANOS, type Unit } from './source-types.ts'

/** Nanoseconds since 1970 or since midnight, or one of PostgreSQL's infinities. */
export type Moment = bigint | 'infinity' | '-infinity'

const DATE_TEXT = /^(\d{4}|[+-]\d{4,7})-(\d\d-\d\d)Z?$/
const TIME_TEXT = /^([01]\d|2[0-3]):([0-5]\d)(?::([0-5]\d)(?:\.(\d{1,9}))?)?Z?$/
const TIMESTAMP_TEXT = /^([\d+-]{10,14})[T ]([\d:.]{5,18})(?:Z|([+-])([01]\d)(?::?([0-5]\d))?)?$/i

const byCount = (...forms: ReadonlyMap<string, bigint>[]) =>
  new Map(forms.flatMap((form) => Array.from(form, ([name, count]) => [count, name as Moment])))
const INFINITE_DAYS = byCount(INFINITE_DATES, DEBEZIUM_INFINITE_DATES)
const INFINITE_COUNTS = byCount(INFINITE_TIMESTAMPS, INFINITE_MICROSECONDS)

export const unitOf = (schema: Schema | null): Unit | undefined => {
  const declared = withoutMark(schema)
  return declared === null ? undefined : logicalType(declared).unit
}

export function countToMoment(count: Decimal, unit: Unit): Moment | undefined {
  const infinity = (unit === 'days' ? INFINITE_DAYS : INFINITE_COUNTS).get(count.unscaled)
  if (infinity !== undefined && count.scale === 0) return infinity
  return new Decimal(count.unscaled * UNIT_NANOS[unit], count.scale).toWhole()
}

export function dateToMoment(date: Date): Moment | undefined {
  return Number.isNaN(date.getTime()) ? undefined : BigInt(date.getTime()) * UNIT_NANOS.milliseconds
}

/** For `timestamptz` a text without an offset is in UTC. A `timestamp` gets the local time of the text. */
export function parseMoment(text: string, type: TemporalType): Moment | undefined {
  if (type === 'time') return parseTime(text)
  if (text === 'infinity' || text === '-infinity') return text
  if (type === 'date') return parseDate(text)

  const [, dateText = '', timeText = '', sign, hours = '0', minutes = '0'] = TIMESTAMP_TEXT.exec(text) ?? []
  const [date, time] = [parseDate(dateText), parseTime(timeText)]
  if (date === undefined || time === undefined) return undefined

  const offsetMinutes = type === 'timestamptz' ? (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) : 0
  return date + time - BigInt(offsetMinutes * 60) * UNIT_NANOS.seconds
}

function parseDate(text: string): bigint | undefined {
  const [, year, monthAndDay] = DATE_TEXT.exec(text) ?? []
  if (year === undefined) return undefined

  const days = parseDays(Number(year) > 0 ? `${Number(year)}-${monthAndDay}` : `${1 - Number(year)}-${monthAndDay} BC`)
  // February 30 would count as a day in March.
  return formatDays(days).includes(`-${monthAndDay}`) ? BigInt(days) * UNIT_NANOS.days : undefined
}

function parseTime(text: string): bigint | undefined {
  const [, hours, minutes, seconds = '0', fraction = ''] = TIME_TEXT.exec(text) ?? []
  if (hours === undefined) return undefined
  return BigInt((Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds)) * 1e9 + Number(fraction.padEnd(9, '0')))
}

export function formatMoment(moment: Moment, type: TemporalType): string {
  if (typeof moment === 'string') return moment
  if (type === 'time') return formatTime(moment)

  const days = floorDivide(moment, UNIT_NANOS.days)
  const date = toIso(formatDays(Number(days), ' 00:00:00')).replace(/T.*/, '')
  if (type === 'date') return date
  return `${date}T${formatTime(moment - days * UNIT_NANOS.days)}${type === 'timestamptz' ? 'Z' : ''}`
}

function formatTime(nanos: bigint): string {
  if (nanos < 0n) return `-${formatTime(-nanos)}`
  return withoutZeros(formatTimeUs(nanos / 1000n) + String(nanos % 1000n).padStart(3, '0'))
}

/** A value whose schema declares a date or a time in any form but text. */
export function declaredMoment(value: ConnectValue, schema: Schema | null): Moment | undefined {
  if (value instanceof Date) return dateToMoment(value)
  const unit = unitOf(schema)
  const isCount = typeof value === 'bigint' || Number.isInteger(value)
  return unit && isCount ? countToMoment(new Decimal(BigInt(value as number), 0), unit) : undefined
}
