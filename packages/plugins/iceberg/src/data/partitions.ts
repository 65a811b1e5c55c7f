// Partition specs and their transforms. Readers skip files by these values, so each must equal Java's.

import { ConfigError, integer } from '@odradek/connect'
import { firstCodePoints, toBound } from './primitives.ts'
import { columnValue, findColumn, requireColumn } from './schema.ts'
import type { PartitionSpec, PartitionTuple, Primitive, PrimitiveType, Row, TableSchema, Type } from './types.ts'

type Transform = (value: Primitive) => Primitive | null

const FIRST_FIELD_ID = 1000
const INT_MAX = 2 ** 31 - 1
const HOUR_MICROS = 3_600_000_000
const DAY_MS = 86_400_000
/** The calendar repeats after 400 years. */
const ERA = { days: 146_097, months: 4800 }

/** Parses a list such as `day(ts), bucket(id, 8), region`. */
export function parsePartitionSpec(schema: TableSchema, text: string): PartitionSpec {
  const taken = new Set<string>()
  const fields = splitTerms(text).map((term, position) => {
    const { column, transform, suffix } = parseTerm(term)
    const { id, type } = requireColumn(schema, column).field
    createTransform(transform, type as PrimitiveType, column)
    const name = column + suffix
    const kind = `${id} ${transform.replace(/year|month|day|hour/, 'time')}`
    if (taken.has(name) || taken.has(kind) || (suffix && findColumn(schema, name)))
      throw new ConfigError(`The partition field ${term} repeats another one, or its name ${name} is that of a column`)
    taken.add(name).add(kind)
    return { name, transform, 'source-id': id, 'field-id': FIRST_FIELD_ID + position }
  })
  return { 'spec-id': 0, fields }
}

/** The source columns of the time transforms in the list. */
export function timeSources(text: string): string[] {
  const parsed = splitTerms(text).map(parseTerm)
  return parsed.filter(({ transform }) => isTimeTransform(transform)).map(({ column }) => column)
}

/** Whether the list describes this spec. */
export function describesSpec(text: string, schema: TableSchema, { fields }: PartitionSpec): boolean {
  const terms = splitTerms(text).map(parseTerm)
  const isSame = ({ column, transform }: (typeof terms)[number], at: number) =>
    transform === fields[at].transform && findColumn(schema, column)?.field.id === fields[at]['source-id']
  return terms.length === fields.length && terms.every(isSame)
}

/** The list that gives this spec. `names` are those of the columns, by their ids. */
export function formatSpec({ fields }: PartitionSpec, names: ReadonlyMap<number, string>): string {
  const terms = fields.flatMap(({ transform, 'source-id': id }) => {
    const name = names.get(id)
    if (name === undefined || transform === 'void') return []

    const [kind, size] = transform.split(/[[\]]/)
    return kind === 'identity' ? name : `${kind}(${size === undefined ? name : `${name},${size}`})`
  })
  return terms.join()
}

export const isTimeTransform = (transform: string): boolean => /^(year|month|day|hour)$/.test(transform)

function splitTerms(text: string): string[] {
  const terms = text.split(/,(?![^()]*\))/).map((term) => term.trim())
  return terms.filter(Boolean)
}

function parseTerm(term: string): { column: string; transform: string; suffix: string } {
  if (!/^\w+\(/.test(term)) return { column: term, transform: 'identity', suffix: '' }
  const time = /^(year|month|day|hour)s?\((.+)\)$/.exec(term)
  if (time) return { column: time[2].trim(), transform: time[1], suffix: `_${time[1]}` }
  const [, kind, column, size] = /^(bucket|truncate)\(([^,]+),\s*(\d+)\s*\)$/.exec(term) ?? []
  if (kind === undefined)
    throw new ConfigError(
      `${term} is not a partition field: use a column c, year(c), month(c), day(c), hour(c), bucket(c, 8) or truncate(c, 8)`
    )
  const suffix = kind === 'bucket' ? '_bucket' : '_trunc'
  return { column: column.trim(), transform: `${kind}[${Number(size)}]`, suffix }
}

export function partitionTypes(schema: TableSchema, spec: PartitionSpec): PrimitiveType[] {
  return spec.fields.map(({ transform, 'source-id': id }) => {
    if (transform === 'day') return 'date'
    // The column of a void field may have been dropped.
    if (/^(year|month|hour|bucket)/.test(transform) || (transform === 'void' && !findColumn(schema, id))) return 'int'
    return requireColumn(schema, id).field.type as PrimitiveType
  })
}

export function createPartitioner(schema: TableSchema, spec: PartitionSpec): (row: Row) => PartitionTuple {
  const fields = spec.fields.map((field) => {
    if (field.transform === 'void') return () => null
    const column = requireColumn(schema, field['source-id'])
    const transform = createTransform(field.transform, column.field.type as PrimitiveType, column.field.name)
    return (row: Row) => {
      const value = columnValue(row, column)
      return value === null ? null : transform(value)
    }
  })
  return (row) => fields.map((field) => field(row))
}

export const canPartition = (type: Type, transform: string): boolean =>
  typeof type === 'string' && findTransform(transform, type) !== undefined

function findTransform(name: string, type: PrimitiveType): Transform | undefined {
  if (name === 'identity') return (value) => value
  const [, kind, digits] = /^(bucket|truncate)\[(\d+)\]$/.exec(name) ?? []
  const size = Number(digits)
  return size > 0 && size <= INT_MAX ? (kind === 'bucket' ? bucket : truncate)(type, size) : timeTransform(name, type)
}

function createTransform(name: string, type: PrimitiveType, column: string): Transform {
  const transform = findTransform(name, type)
  if (transform) return transform
  throw new ConfigError(`The column ${column} has the type ${type}, which cannot be partitioned by ${name}`)
}

function bucket(type: PrimitiveType, count: number): Transform | undefined {
  if (type === 'boolean' || type === 'float' || type === 'double') return undefined
  const hashed = type === 'int' || type === 'date' ? 'long' : type
  return (value) => (murmur3(toBound(hashed, value)) & INT_MAX) % count
}

/** The smallest integers overflow, as they do in Java. */
function truncate(type: PrimitiveType, width: number): Transform | undefined {
  const floor = (value: Primitive): bigint => floorTo(BigInt(value as bigint), BigInt(width))
  if (type === 'string') return (value) => firstCodePoints(value as string, width)
  if (type === 'binary') return (value) => (value as Buffer).subarray(0, width)
  if (type === 'int') return (value) => Number(floor(value)) | 0
  if (type === 'long') return (value) => integer(BigInt.asIntN(64, floor(value)))
  return type.startsWith('decimal') ? floor : undefined
}

function timeTransform(name: string, type: PrimitiveType): Transform | undefined {
  if (type !== 'date' && type !== 'timestamp' && type !== 'timestamptz') return undefined
  const days = (value: Primitive): number => (type === 'date' ? Number(value) : Math.floor(toHours(value) / 24))
  if (name === 'year') return (value) => Math.floor(toMonths(days(value)) / 12)
  if (name === 'month') return (value) => toMonths(days(value))
  if (name === 'day') return days
  return name === 'hour' && type !== 'date' ? (value) => toHours(value) | 0 : undefined
}

function floorTo(value: bigint, step: bigint): bigint {
  return value - (((value % step) + step) % step)
}

function toHours(micros: Primitive): number {
  if (typeof micros === 'number') return Math.floor(micros / HOUR_MICROS)
  return Number(floorTo(micros as bigint, BigInt(HOUR_MICROS)) / BigInt(HOUR_MICROS))
}

/** Iceberg's dates reach further than JavaScript's. */
function toMonths(days: number): number {
  const eras = Math.floor(days / ERA.days)
  const date = new Date((days - eras * ERA.days) * DAY_MS)
  return eras * ERA.months + (date.getUTCFullYear() - 1970) * 12 + date.getUTCMonth()
}

const rotate = (word: number, bits: number): number => (word << bits) | (word >>> (32 - bits))
const scramble = (word: number): number => Math.imul(rotate(Math.imul(word, 0xcc9e2d51), 15), 0x1b873593)

/** MurmurHash3 with 32 bits and the seed 0. */
function murmur3(bytes: Buffer): number {
  const rest = bytes.length % 4
  const end = bytes.length - rest
  let hash = 0
  for (let at = 0; at < end; at += 4)
    hash = (Math.imul(rotate(hash ^ scramble(bytes.readInt32LE(at)), 13), 5) + 0xe6546b64) | 0
  if (rest > 0) hash ^= scramble(bytes.readUIntLE(end, rest))
  hash ^= bytes.length
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return hash ^ (hash >>> 16)
}
