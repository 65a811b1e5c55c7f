// TimezoneConverter: times with an offset are given the configured zone's offset, and timestamps without an offset are
// interpreted as local times in that zone.

import { isChangeEvent } from '../../data/change-event.ts'
import { localTime } from '../../data/local-time.ts'
import { findField, type Schema, TIMESTAMP } from '../../data/schema.ts'
import { type ConnectValue, integer, isObject } from '../../data/value.ts'
import { ConfigError, type Settings } from '../../settings.ts'
import { chooseDefaulted, ownField, type Transform, type TransformContext, valueOrDefault } from '../transform.ts'
import { timezoneSettings } from './settings.ts'

const DAY_MS = 86_400_000
/** Close to the maximum of a JavaScript Date. PostgreSQL's infinite timestamps exceed it. */
const TIME_MS_MAX = 8.6e15
const TICKS_PER_MS: Readonly<Record<string, bigint | undefined>> = {
  'io.debezium.time.Timestamp': 1n,
  'io.debezium.time.MicroTimestamp': 1000n,
  'io.debezium.time.NanoTimestamp': 1_000_000n
}
const ZONED = /^(.*\d\d:\d\d:\d\d)(\.\d+)?(Z|[+-]\d\d:\d\d)$/

interface Rule {
  readonly kind: string | undefined
  readonly name: string
  readonly field: string | undefined
}

export function timezoneConverter(settings: Settings, context: TransformContext): Transform {
  const { now } = context
  const defaulted = chooseDefaulted(context)
  const toLocalMs = localTime(
    { 'converted.timezone': timezoneSettings.get(settings, 'converted.timezone') },
    'converted.timezone'
  )
  const offsetAt = (timeMs: number): number => (Math.abs(timeMs) > TIME_MS_MAX ? 0 : toLocalMs(timeMs) - timeMs)
  const selectFields = readSelection(settings)
  return (record) => {
    const { value, valueSchema } = record
    if (valueSchema === null || !isChangeEvent(value)) return record
    const isSelected = selectFields(record.topic, String(value.source.table))
    const converted = { ...value }
    for (const part of ['before', 'after']) {
      const row = ownField(value, part)
      if (!isObject(row)) continue
      const copy = { ...row }
      for (const { name, schema } of findField(valueSchema, part)?.schema.fields ?? []) {
        const given = valueOrDefault(schema, ownField(row, name), defaulted)
        const time = given !== null && isSelected(part, name) ? convert(schema, given, offsetAt, now) : undefined
        if (time !== undefined) copy[name] = time
      }
      converted[part] = copy
    }
    return { ...record, value: converted }
  }
}

/** Undefined for a value of another type. */
function convert(
  { name = '' }: Schema,
  value: ConnectValue,
  offsetAt: (timeMs: number) => number,
  now: () => number
): ConnectValue | undefined {
  // A local time in a daylight saving gap or overlap uses the offset from before the transition.
  const localOffset = (localMs: number): number => {
    const [before, after] = [offsetAt(localMs - DAY_MS), offsetAt(localMs + DAY_MS)]
    return offsetAt(localMs - before) === before || offsetAt(localMs - after) !== after ? before : after
  }
  if (name === TIMESTAMP && value instanceof Date) return new Date(value.getTime() - localOffset(value.getTime()))
  const ticksPerMs = TICKS_PER_MS[name]
  if (typeof ticksPerMs === 'bigint') {
    const ticks = BigInt(value as number | bigint)
    return integer(ticks - BigInt(localOffset(Number(ticks / ticksPerMs))) * ticksPerMs)
  }
  const isTime = name === 'io.debezium.time.ZonedTime'
  if (!isTime && name !== 'io.debezium.time.ZonedTimestamp') return undefined
  const [, whole, fraction = '', zone] = ZONED.exec(String(value)) ?? []
  const timeMs = Date.parse(`${isTime ? '1970-01-01T' : ''}${whole}${zone}`)
  if (Number.isNaN(timeMs)) return undefined
  const offsetMs = isTime ? offsetAt(now()) : localOffset(Date.parse(`${whole}Z`))
  const local = new Date(timeMs + offsetMs).toISOString().slice(isTime ? -13 : 0, -5)
  const offset = `${offsetMs < 0 ? '-' : '+'}${new Date(Math.abs(offsetMs)).toISOString().slice(11, 16)}`
  return `${local}${fraction.replace(/\.?0*$/, '')}${offsetMs === 0 ? 'Z' : offset}`
}

function readSelection(settings: Settings): (topic: string, table: string) => (part: string, field: string) => boolean {
  const [included, excluded] = [readRules(settings, 'include.list'), readRules(settings, 'exclude.list')]
  if (included.length > 0 && excluded.length > 0)
    throw ConfigError.forSetting({ setting: 'exclude.list', problem: 'include.list is set too' })
  const isIncluding = included.length > 0
  const rules = [...included, ...excluded]
  const named = (kind: string | undefined, name: string): Rule[] =>
    rules.filter((rule) => rule.kind === kind && rule.name === name)
  return (topic, table) => {
    const candidates = [named('topic', topic), named('source', table), named(undefined, topic), named(undefined, table)]
    const matching = candidates.find((found) => found.length > 0)
    if (matching === undefined) return () => !isIncluding
    const fields = matching.flatMap(({ field }) => field ?? [])
    if (fields.length === 0) return () => isIncluding
    return (part, field) => (fields.includes(field) || fields.includes(`${part}.${field}`)) === isIncluding
  }
}

/** An item without a `source:` or `topic:` prefix inherits the prefix of the previous item. */
function readRules(settings: Settings, setting: 'include.list' | 'exclude.list'): Rule[] {
  let kind: string | undefined
  return timezoneSettings.get(settings, setting).map((item) => {
    const [, own, name, field] = /^(?:(source|topic):)?([\w.]+)(?::([\w.]+))?$/.exec(item) ?? []
    if (name === undefined || field?.startsWith('source.'))
      throw ConfigError.forSetting({
        setting,
        value: item,
        problem: 'Expected source:TABLE or topic:TOPIC, with or without :COLUMN'
      })
    kind = own ?? kind
    return { kind, name, field }
  })
}
