// What the offset stores about each table. It is part of the offset so that both change atomically, and the worker
// stores it before the source publishes a record that depends on it.

import { deflateSync, inflateSync } from 'node:zlib'
import type { Drift, TableShape } from './shape.ts'

/** An offset must fit into a record. */
export const TABLES_MAX = 2000
const STATE_BYTES_MAX = 256 << 20

/** Ends a token of `resnapshot.tables` that requests a truncate before the rows. */
export const TRUNCATE_SUFFIX = '.truncate'

interface TableGeneration {
  readonly id: number
  readonly isComplete: boolean
  /** The snapshot had no rows, and the topic cannot have a truncate, so only a header can tell sinks about it. */
  readonly hasEmptySnapshot?: true
}

export interface TableState {
  readonly topic: string
  readonly topicId?: string | undefined
  /** The shape at the position of the stream. */
  readonly shape: TableShape
  /** The LSN at which the table was first seen. Earlier changes may have an older shape. */
  readonly sinceLsn: string
  /** Grows with each in-place change. */
  readonly version: number
  /** Absent while records have no generation header. */
  readonly generation?: TableGeneration | undefined
  /** Whether a user has requested the loading generation, and no truncate record precedes its rows. */
  readonly isRequested?: boolean | undefined
  /**
   * Present while every row of the table has been published: the id of the last complete generation, or 0 without
   * generations. Read it with `findPublished`.
   */
  readonly publishedIn?: number | undefined
  /** Whether rows were removed since the last complete generation. Sinks show that only after the next one. */
  readonly hasStagedDeletes?: boolean | undefined
  /** Whether records have the columns header. */
  readonly describesColumns: boolean
  /** A difference between table and topic for which no snapshot is scheduled yet. */
  readonly owed: Drift
  /** Its cause, until it is logged. */
  readonly cause?: string | undefined
  /** Names under which a consumer that ignores the columns header may still have old values. */
  readonly formerNames: readonly string[]
  /** The last token of `resnapshot.tables` that was handled. */
  readonly token?: string | undefined
  /** Whether the table was dropped, renamed or excluded. Its topic keeps its rows. */
  readonly isGone?: boolean | undefined
}

export interface Registry {
  /** By SCHEMA.TABLE. */
  readonly tables: Readonly<Record<string, TableState | undefined>>
  /** By TABLE_ID.COLUMN_NUMBER: the qualified names under which the column was excluded or masked. */
  readonly restricted: Readonly<Record<string, readonly string[] | undefined>>
}

export const EMPTY_REGISTRY: Registry = { tables: {}, restricted: {} }

export const qualifiedName = ({ schema, name }: { schema: string; name: string }): string => `${schema}.${name}`

export function listTables(registry: Registry | undefined): [name: string, state: TableState][] {
  return Object.entries(registry?.tables ?? {}).filter((entry): entry is [string, TableState] => entry[1] !== undefined)
}

const encoded = new WeakMap<Registry, string>()

export function encodeRegistry(registry: Registry): string {
  const text = encoded.get(registry) ?? deflateSync(JSON.stringify(registry)).toString('base64')
  encoded.set(registry, text)
  return text
}

export function decodeRegistry(text: string): Registry {
  return JSON.parse(inflateSync(Buffer.from(text, 'base64'), { maxOutputLength: STATE_BYTES_MAX }).toString())
}
