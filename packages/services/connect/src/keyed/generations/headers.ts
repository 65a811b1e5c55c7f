// The headers with which a CDC source describes a table to its sinks. They carry state, not events: every record has
// them, so duplicates and compaction cannot hide a change.
//
//   odradek.generation   loading:1767225600000 or complete:1767225600000
//   odradek.columns      v2@16742:[[1,"id"],[3,"paid",INITIAL_VALUE]]
//
// A row that is only sent again also has `odradek.repeated`: rows:1767225600000 or table:1767225600000.
//
// All values start with a letter, so that every header converter treats them as strings.

import { JsonConverter } from '../../converters/json-converter.ts'
import { DataError, type SchemaAndValue } from '../../data/schema.ts'
import type { ConnectHeader } from '../../record.ts'

export const GENERATION_HEADER = 'odradek.generation'
export const COLUMNS_HEADER = 'odradek.columns'
const ABANDONED_HEADER = 'odradek.abandoned'
const EMPTY_HEADER = 'odradek.empty'
const REQUESTED_HEADER = 'odradek.requested'
const REPEATED_HEADER = 'odradek.repeated'
const CACHED_SHAPES_MAX = 1000

/** One snapshot of a table, and the changes during and after it. */
export interface Generation {
  /** A safe integer that grows with each generation of the topic. */
  readonly id: number
  /** Kafka had acknowledged all rows of the snapshot before this record was written. */
  readonly isComplete: boolean
}

/** Describes a row that the topic has had before. */
export interface Repeat {
  /** A complete generation that has the row, in its snapshot or as a later change. 0 in a topic without generations. */
  readonly publishedIn: number
  /** Whether the snapshot begins with a truncate, which has the same header. */
  readonly replacesTable: boolean
}

export interface ShapeColumn {
  /** Identifies the column within a generation: PostgreSQL's `attnum`. */
  readonly number: number
  /** The name of the field in the record. */
  readonly name: string
  /** The value in rows that are older than the column, from `encodeInitialValue`. Absent for null. */
  readonly initial?: string | undefined
}

/** The columns of a table. Plain JSON, so that it can be stored. */
export interface Shape {
  /** Grows with each change within a generation. */
  readonly version: number
  /** The source table's OID. Column numbers are comparable across generations only for the same table. */
  readonly tableId?: number | undefined
  readonly columns: readonly ShapeColumn[]
}

/** A converted record, or one from a consumer. */
interface WithHeaders {
  readonly headers?: readonly { readonly name?: string; readonly key?: string; readonly value: unknown }[] | undefined
}

const typedJson = new JsonConverter({ 'schemas.enable': 'true' }, { keepsValues: true })
const plainJson = new JsonConverter({ 'schemas.enable': 'false' }, { keepsValues: true })
const shapes = new Map<string, Shape>()

export function generationHeader({ id, isComplete }: Generation): ConnectHeader {
  return { name: GENERATION_HEADER, schema: { type: 'STRING' }, value: `${isComplete ? 'complete' : 'loading'}:${id}` }
}

/** Marks a repeated record whose generation will never complete, because its table is gone. */
export const abandonedHeader = (): ConnectHeader => ({
  name: ABANDONED_HEADER,
  schema: { type: 'STRING' },
  value: 'true'
})

export const isAbandoned = ({ headers = [] }: WithHeaders): boolean =>
  headers.some((header) => (header.name ?? header.key) === ABANDONED_HEADER)

/** Marks every complete record of a generation whose snapshot had no rows, in a topic that cannot have a truncate. */
export const emptySnapshotHeader = (): ConnectHeader => ({
  name: EMPTY_HEADER,
  schema: { type: 'STRING' },
  value: 'true'
})

export const hasEmptySnapshot = ({ headers = [] }: WithHeaders): boolean =>
  headers.some((header) => (header.name ?? header.key) === EMPTY_HEADER)

/** Marks the truncate of a snapshot that a user has requested or, if it has none, its loading records. */
export const requestedHeader = (): ConnectHeader => ({
  name: REQUESTED_HEADER,
  schema: { type: 'STRING' },
  value: 'true'
})

export const isRequested = ({ headers = [] }: WithHeaders): boolean =>
  headers.some((header) => (header.name ?? header.key) === REQUESTED_HEADER)

export function repeatHeader({ publishedIn, replacesTable }: Repeat): ConnectHeader {
  const value = `${replacesTable ? 'table' : 'rows'}:${publishedIn}`
  return { name: REPEATED_HEADER, schema: { type: 'STRING' }, value }
}

/** Throws a DataError for a malformed header. */
export function readRepeat(record: WithHeaders): Repeat | undefined {
  const text = readText(record, REPEATED_HEADER)
  if (text === undefined) return undefined

  const [, kind, digits] = /^(rows|table):(\d+)$/.exec(text) ?? []
  if (!Number.isSafeInteger(Number(digits))) throw malformed(REPEATED_HEADER)
  return { publishedIn: Number(digits), replacesTable: kind === 'table' }
}

/** The headers of a row whose snapshot has lost its opening truncate, and therefore replaces nothing. */
export function withoutTruncate(headers: readonly ConnectHeader[]): readonly ConnectHeader[] {
  const repeat = readRepeat({ headers })
  if (!repeat?.replacesTable) return headers
  return [...headers.filter(({ name }) => name !== REPEATED_HEADER), repeatHeader({ ...repeat, replacesTable: false })]
}

export function columnsHeader({ version, tableId, columns }: Shape): ConnectHeader {
  const entries = columns.map(({ number, name, initial }) => (initial ? [number, name, initial] : [number, name]))
  const table = tableId === undefined ? '' : `@${tableId}`
  return { name: COLUMNS_HEADER, schema: { type: 'STRING' }, value: `v${version}${table}:${JSON.stringify(entries)}` }
}

/** Throws a DataError for a malformed header. */
export function readGeneration(record: WithHeaders): Generation | undefined {
  const text = readText(record, GENERATION_HEADER)
  if (text === undefined) return undefined

  const [, phase, digits] = /^(loading|complete):(\d+)$/.exec(text) ?? []
  if (!Number.isSafeInteger(Number(digits))) throw malformed(GENERATION_HEADER)
  return { id: Number(digits), isComplete: phase === 'complete' }
}

/** Throws a DataError for a malformed header. Equal headers usually return the same object. */
export function readShape(record: WithHeaders): Shape | undefined {
  const text = readText(record, COLUMNS_HEADER)
  if (text === undefined) return undefined

  let shape = shapes.get(text)
  if (shape === undefined) {
    shape = parseShape(text)
    if (shapes.size === CACHED_SHAPES_MAX) shapes.clear()
    shapes.set(text, shape)
  }
  return shape
}

/** Takes the schema and the value that the field would have in a record. */
export function encodeInitialValue({ schema, value }: SchemaAndValue): string | undefined {
  return value === null ? undefined : typedJson.fromConnect(schema, value)?.toString()
}

/** The value of the column in older rows, as a record with or without a schema would deliver it. */
export function decodeInitialValue({ initial }: ShapeColumn, { hasSchema }: { hasSchema: boolean }): SchemaAndValue {
  if (initial === undefined) return { schema: null, value: null }

  const typed = typedJson.toConnect(Buffer.from(initial))
  return hasSchema ? typed : plainJson.toConnect(plainJson.fromConnect(typed.schema, typed.value))
}

function readText({ headers }: WithHeaders, name: string): string | undefined {
  const value = headers?.findLast((header) => (header.name ?? header.key) === name)?.value
  if (value === undefined || value === null) return undefined
  return unwrap(value instanceof Uint8Array ? Buffer.from(value).toString() : value, name)
}

/** A source with the JsonConverter for headers writes a quoted string, or an envelope with a schema. */
function unwrap(value: unknown, name: string): string {
  const parsed = typeof value === 'string' && /^["{]/.test(value) ? parseJson(value, name) : value
  const text = typeof parsed === 'object' && parsed !== null && 'payload' in parsed ? parsed.payload : parsed
  if (typeof text !== 'string') throw malformed(name)
  return text
}

function parseShape(text: string): Shape {
  const [, version, tableId, json = ''] = /^v(\d+)(?:@(\d+))?:(.*)$/s.exec(text) ?? []
  const entries = parseJson(json, COLUMNS_HEADER)
  if (!Array.isArray(entries)) throw malformed(COLUMNS_HEADER)

  const columns = entries.map((entry: unknown): ShapeColumn => {
    const [number, name, initial]: unknown[] = Array.isArray(entry) ? entry : []
    if (typeof number !== 'number' || typeof name !== 'string') throw malformed(COLUMNS_HEADER)
    return typeof initial === 'string' ? { number, name, initial } : { number, name }
  })
  return { version: Number(version), ...(tableId !== undefined && { tableId: Number(tableId) }), columns }
}

function parseJson(text: string, name: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    throw malformed(name)
  }
}

const malformed = (name: string): DataError => new DataError(`the header ${name} is malformed`)
