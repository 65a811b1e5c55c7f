// Object names in the layout of Confluent's connector: a folder per topic, with subfolders by partition, field values
// or time.

import type { SinkPartition, SinkRecord } from '@odradek/connect'
import {
  ConfigError,
  type ConnectValue,
  DataError,
  dateFormat,
  describeKind,
  isObject,
  localTime,
  required,
  requiredList,
  type Settings
} from '@odradek/connect'
import type { Clock } from '@odradek/world'
import { refuse } from '../sink-class.ts'
import { readClassName, s3Settings } from './settings.ts'

const DAILY = "'year'=YYYY/'month'=MM/'day'=dd"
const ISO_TIME = /^\d{4}-\d\d-\d\d(T[\d:.]+(Z|[+-]\d\d:?\d\d)?)?$/

export interface Layout extends Partitioner {
  /** `source` is the partition that the records were read from. */
  objectKey(folder: string, source: SinkPartition, offset: number): string
}

interface Partitioner {
  /** The folder depends on the processing time, so a redelivered record may go to a different folder. */
  readonly usesClock: boolean
  recordTime(record: SinkRecord): number
  encodePartition(record: SinkRecord, timeMs: number): string
}

/** URL resolution collapses these segments, which could escape the bucket. */
export const RELATIVE_FOLDER = /(^|\/)\.\.?\//

/**
 * File names use the original topic, because transforms can route several topics with overlapping offsets to one
 * folder.
 */
export function partitionerLayout(settings: Settings, clock: Clock, extension: string): Layout {
  const partitioner = createPartitioner(settings, clock)
  const digits = s3Settings.get(settings, 'filename.offset.zero.pad.width')
  const root = s3Settings.get(settings, 'topics.dir')
  if (RELATIVE_FOLDER.test(`${root}/`)) refuse('topics.dir', 'it cannot contain the folder "." or ".."')
  return {
    ...partitioner,
    encodePartition: (record, timeMs) => `${record.topic}/${partitioner.encodePartition(record, timeMs)}`,
    objectKey: (folder, { topic, partition }, offset) => {
      const name = [topic, partition, String(offset).padStart(digits, '0')].join(s3Settings.get(settings, 'file.delim'))
      return `${root}/${folder}/${name}${extension}`.replace(/(?<=^|\/)\/+/g, '')
    }
  }
}

function createPartitioner(settings: Settings, clock: Clock): Partitioner {
  const recordTime = timeExtractor(settings, clock)
  const byTime = (pattern: string, durationMs: number): Partitioner => {
    const { format } = dateFormat(fromJoda(pattern), 'path.format')
    if (pattern.includes('MMM') && !/^(en|us\b|$)/i.test(settings.locale ?? ''))
      refuse('locale', 'the names of months are only available in English')
    const localOf = localTime(settings, 'timezone')
    const encodePartition = (_: SinkRecord, timeMs: number): string =>
      format(new Date(Math.floor(localOf(timeMs) / durationMs) * durationMs))
    return { usesClock: s3Settings.get(settings, 'timestamp.extractor') === 'Wallclock', recordTime, encodePartition }
  }
  const names = [
    'DefaultPartitioner',
    'FieldPartitioner',
    'TimeBasedPartitioner',
    'DailyPartitioner',
    'HourlyPartitioner'
  ] as const
  switch (readClassName(settings, 'partitioner.class', names)) {
    case 'DefaultPartitioner':
      return { usesClock: false, recordTime, encodePartition: ({ partition }) => `partition=${partition}` }
    case 'FieldPartitioner': {
      const fields = requiredList(settings, 'partition.field.name')
      return {
        usesClock: false,
        recordTime,
        encodePartition: ({ value }) => fields.map((name) => fieldFolder(value, name)).join('/')
      }
    }
    case 'DailyPartitioner':
      return byTime(DAILY, 1)
    case 'HourlyPartitioner':
      return byTime(`${DAILY}/'hour'=HH`, 1)
    case 'TimeBasedPartitioner':
      return byTime(required(settings, 'path.format'), s3Settings.get(settings, 'partition.duration.ms'))
  }
}

function timeExtractor(settings: Settings, clock: Clock): Partitioner['recordTime'] {
  const { 'timestamp.extractor': extractor, 'timestamp.field': name } = settings
  if (extractor === 'Wallclock') return () => clock.now()
  if (extractor === 'Record') return ({ timestamp }) => Math.max(timestamp ?? 0, 0)
  return ({ value }) => {
    const field = fieldAt(value, name)
    const timeMs =
      typeof field === 'number' || field instanceof Date ? new Date(field).getTime() : parseTime(String(field))
    if (Number.isNaN(timeMs))
      throw new DataError(`the field ${name} must be milliseconds, a timestamp or a time in ISO 8601`)
    return timeMs
  }
}

/** A time without a zone is in UTC, so that all workers agree on its folder. */
function parseTime(text: string): number {
  const [whole, time, zone] = ISO_TIME.exec(text) ?? []
  return whole === undefined ? Number.NaN : Date.parse(time !== undefined && zone === undefined ? `${text}Z` : text)
}

function fieldAt(value: ConnectValue, path: string): ConnectValue {
  return path
    .split('.')
    .reduce((outer, name) => (isObject(outer) && Object.hasOwn(outer, name) ? outer[name] : null), value)
}

/** Escapes special characters as Hive expects, so that a value remains a single folder name. */
function fieldFolder(value: ConnectValue, name: string): string {
  const field = fieldAt(value, name)
  if (!isObject(value))
    throw new DataError(`the FieldPartitioner needs a value with fields, not ${describeKind(value)}`)
  if (typeof field === 'object' && field !== null)
    throw new DataError(`the field ${name} is ${describeKind(field)}, which cannot be used as a folder name`)
  return `${name}=${String(field)
    .toWellFormed()
    .replace(/[\p{Cc}%/\\=]/gu, encodeURIComponent)}`
}

/**
 * `path.format` is a Joda-Time pattern, where Y is the calendar year. In SimpleDateFormat, Y is the week-based year.
 */
function fromJoda(pattern: string): string {
  return pattern.replace(/'[^']*'|[A-Za-z]/g, (token) => {
    if (token.length > 1 || 'yYMdDHms'.includes(token)) return token === 'Y' ? 'y' : token
    throw ConfigError.forSetting({
      setting: 'path.format',
      value: pattern,
      problem: "use the letters Y, M, d, D, H, m and s, and put other text in 'quotes'"
    })
  })
}
