// The last change of each key in a batch. PostgreSQL omits large values that an update did not change; they are taken from
// the earlier row, which is in the batch or else in the table.

import { type ConnectValue, DataError, isObject, type SinkRecord } from '@odradek/connect'
import { placeholderTest } from '../postgres/sink/sink-placeholder.ts'
import type { RowChange } from './changes.ts'
import type { RowConverter } from './data/rows.ts'
import { FieldNames } from './data/schema.ts'
import { createKeyText } from './data/table-writer.ts'
import { FileContent, type Row, type TableSchema, type Value } from './data/types.ts'
import { type Lake, rowOptions } from './lake.ts'
import { isData, listFiles } from './table/manifests.ts'
import { branchHead, currentSchema } from './table/metadata.ts'
import type { Table } from './table/table.ts'
import { TableRows } from './table/table-rows.ts'

const OBJECT_BYTES = 100
/** A guess for the record and for the value that will be read. */
const GAP_BYTES = 16 * 1024

interface Pending {
  readonly row: Row
  readonly isDelete?: boolean
  /** The columns whose values are still to be read from the table. */
  readonly gaps?: { readonly positions: readonly number[]; readonly record: SinkRecord }
}

function estimateBytes(value: Value): number {
  if (Array.isArray(value)) return value.reduce((sum, item) => sum + estimateBytes(item), OBJECT_BYTES)
  return typeof value === 'string' ? 24 + value.length : Buffer.isBuffer(value) ? OBJECT_BYTES + value.length : 16
}

const fill = (row: Row, positions: readonly number[], { from }: { from: Row }): Row =>
  row.map((value, i) => (positions.includes(i) ? from[i] : value))

export class Upserts {
  readonly pending = new Map<string, Pending>()
  readonly #lake: Lake
  readonly #table: Table
  readonly #schema: TableSchema
  readonly #keyText: (row: Row) => string
  readonly #toKey: (change: Omit<RowChange, 'action'>) => Row
  readonly #findGaps: (value: ConnectValue) => number[]
  memoryBytes = 0

  constructor(lake: Lake, table: Table, converter: RowConverter, keyIds: readonly number[]) {
    this.#lake = lake
    this.#table = table
    this.#schema = currentSchema(table.metadata)
    this.#keyText = createKeyText(this.#schema, keyIds)
    this.#toKey = (change) => converter.convertKey(change, keyIds)
    const isPlaceholder = placeholderTest(lake.settings['unavailable.value.placeholder'])
    const names = new FieldNames(rowOptions(lake, table))
    const positions = names.positions(this.#schema.fields)
    this.#findGaps = (value) =>
      (isObject(value) ? Object.keys(value).filter((name) => isPlaceholder(value[name])) : []).flatMap(
        (name) => positions.get(names.normalize(name)) ?? []
      )
  }

  write(record: SinkRecord, change: RowChange, given: Row): void {
    const key = this.#keyText(this.#toKey(change))
    const earlier = this.pending.get(key)
    const omitted = this.#findGaps(change.value)
    if (omitted.length > 0 && earlier?.isDelete) throw this.#gapError(omitted)
    const row = earlier && omitted.length > 0 ? fill(given, omitted, { from: earlier.row }) : given
    const positions = omitted.filter((position) => earlier === undefined || earlier.gaps?.positions.includes(position))
    // An update changes the key where the id columns are not those of the source's primary key.
    if (change.before !== undefined) this.delete(change.before)
    this.#set(key, positions.length === 0 ? { row } : { row, gaps: { positions, record } })
  }

  delete(change: Omit<RowChange, 'action'>): void {
    const row = this.#toKey(change)
    this.#set(this.#keyText(row), { row, isDelete: true })
  }

  /** Reads the table from its newest file until all earlier rows are found. */
  async fillGaps(branch: string, checkFence: () => void): Promise<void> {
    const table = this.#table
    const open = new Map(this.pending.entries().filter(([, { gaps }]) => gaps !== undefined))
    if (open.size === 0) return
    await table.update(async () => {
      checkFence()
      const files = await listFiles(table, branchHead(table.metadata, branch))
      const stored = new TableRows(this.#lake.parquet, table, files)
      // A row is newer than a delete of the same commit.
      for (const file of files.sort((a, b) => b.sequence - a.sequence || a.content - b.content)) {
        if (file.content === FileContent.POSITION_DELETES) continue
        if (open.size === 0) break
        for await (const rows of stored.readKept(file, this.#schema)) {
          for (const from of rows) {
            const key = this.#keyText(from)
            const found = open.get(key)
            if (found?.gaps && isData(file)) this.#set(key, { row: fill(found.row, found.gaps.positions, { from }) })
            open.delete(key)
          }
        }
      }
      return []
    })
    for (const [key, { gaps }] of this.pending) {
      if (gaps === undefined) continue
      await this.#lake.context.reject(gaps.record, this.#gapError(gaps.positions))
      this.pending.delete(key)
    }
  }

  #set(key: string, next: Pending): void {
    const size = (each: Pending | undefined): number =>
      each === undefined ? 0 : OBJECT_BYTES + estimateBytes(each.row) + (each.gaps ? GAP_BYTES : 0)
    this.memoryBytes += size(next) - size(this.pending.get(key))
    this.pending.set(key, next)
  }

  #gapError([position]: readonly number[]): DataError {
    const { name } = this.#schema.fields[position]
    return new DataError(
      `Field ${name} is omitted as unchanged, but ${this.#table.name} has no earlier row with this key`
    )
  }
}
