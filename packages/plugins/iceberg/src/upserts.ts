// The last change of each key in a batch. PostgreSQL omits large values that an update did not change; they are taken
// from the earlier row, which is in the batch or else in the table.

import {
  type ConnectValue,
  DataError,
  formatResnapshot,
  isChangeEvent,
  isObject,
  readGeneration,
  type SchemaAndValue,
  type SinkRecord
} from '@odradek/connect'
import { placeholderTest, SUPERSEDED_HEADER } from '@odradek/connect-postgres/change-events'
import type { RowChange } from './changes.ts'
import { takesField } from './columns/bindings.ts'
import { ColumnMatcher } from './columns/headerless/matching.ts'
import { toJson } from './columns/text.ts'
import { createKeyText } from './data/table-writer.ts'
import { FileContent, type Row, type TableSchema, type Value } from './data/types.ts'
import type { SelectHeuristics } from './heuristics/heuristics.ts'
import type { SourceWatch } from './heuristics/source-watch.ts'
import type { SinkEnvironment } from './sink-environment.ts'
import { isData, listFiles } from './table/manifests.ts'
import { branchHead } from './table/metadata.ts'
import type { Table } from './table/table.ts'
import { TableRows } from './table/table-rows.ts'
import { columnIds, recordKeyNames, type TableColumns } from './table-columns.ts'

const OBJECT_BYTES = 100
/** An estimate for the record and for the value that will be read. */
const GAP_BYTES = 16 * 1024
const RESELECT =
  'Set unavailable.value.reselect=true at the source and update the row there; this record can then be skipped'

/** The columns of a row whose values the record omits. */
interface Gaps {
  readonly positions: readonly number[]
  /** The columns that the source no longer has. One of them may have the value under its former name. */
  readonly absent: readonly number[]
  readonly record: SinkRecord
  /** The row's delete, if it preceded the record. A source that resends its last records also resends that delete. */
  readonly deletion?: Pending | undefined
}

interface Pending {
  readonly row: Row
  readonly isDelete?: boolean
  /** Set while values are still to be read from the table. */
  readonly gaps?: Gaps | undefined
}

interface Options {
  readonly columns: TableColumns
  readonly watch: SourceWatch
  readonly heuristics: SelectHeuristics
  readonly keyIds: readonly number[]
}

function estimateBytes(value: Value): number {
  if (Array.isArray(value)) return value.reduce((sum, item) => sum + estimateBytes(item), OBJECT_BYTES)
  return typeof value === 'string' ? 24 + value.length : Buffer.isBuffer(value) ? OBJECT_BYTES + value.length : 16
}

export class Upserts {
  readonly pending = new Map<string, Pending>()
  memoryBytes = 0
  readonly #environment: SinkEnvironment
  readonly #table: Table
  readonly #watch: SourceWatch
  readonly #columns: TableColumns
  readonly #heuristics: SelectHeuristics
  readonly #schema: TableSchema
  readonly #keyNames: readonly string[]
  readonly #keyText: (row: Row) => string
  readonly #toKey: (change: SchemaAndValue) => Row
  readonly #findPosition: (name: string) => number | undefined
  readonly #isPlaceholder: (value: ConnectValue) => boolean

  constructor(environment: SinkEnvironment, table: Table, { columns, watch, heuristics, keyIds }: Options) {
    this.#environment = environment
    this.#table = table
    this.#watch = watch
    this.#columns = columns
    this.#heuristics = heuristics
    this.#schema = columns.schema as TableSchema
    this.#keyNames = [...columnIds(this.#schema)].filter(([, id]) => keyIds.includes(id)).map(([path]) => path)
    this.#keyText = createKeyText(this.#schema, keyIds)
    this.#toKey = (change) => columns.converter.convertKey(change, keyIds)
    this.#isPlaceholder = placeholderTest(environment.settings['unavailable.value.placeholder'])

    const matcher = new ColumnMatcher(columns.options)
    const positions = matcher.positions(this.#schema.fields)
    this.#findPosition = (name) => positions.get(matcher.normalize(name))
  }

  write(record: SinkRecord, change: RowChange, given: Row): void {
    const key = this.#keyText(this.#toKey(change))
    this.#checkOldRow(record, change)
    const gaps = this.#findGaps(record, change.value)
    const earlier = this.pending.get(key)
    const deletion = earlier?.isDelete ? earlier : earlier?.gaps?.deletion
    const next =
      gaps && earlier && !deletion
        ? this.#fill({ row: given, gaps }, earlier)
        : { row: given, gaps: gaps && { ...gaps, deletion } }
    if (next instanceof DataError) throw next

    // An update changes the key where the id columns are not those of the source's primary key.
    if (change.before !== undefined) this.#deleteRow(change.before)
    this.#set(key, next)

    const recordKey = record.key === null || change.isChange ? undefined : this.#recordKeyText(record)
    if (recordKey !== undefined) this.#watch.setHasOtherKeys(record, recordKey !== key)
  }

  /** `followsLast` indicates that the record directly follows the last offset that the table has. */
  delete(record: SinkRecord, change: RowChange, { followsLast }: { followsLast: boolean }): void {
    const isTombstone = record.value === null
    const recordKey = () => toJson({ schema: record.keySchema, value: record.key })
    const lacksKey = this.#lacksKey(record)

    // Debezium sends a delete with the old row, and then a tombstone that has only the primary key.
    if (isTombstone && lacksKey && this.#watch.isRepeatedDelete(record, recordKey(), { followsLast })) return
    if (isTombstone && this.#watch.state(record).hasOtherKeys) {
      const problem = `the keys of this topic's records are not their values of ${this.#keyNames.join(', ')}`
      throw new DataError(`The tombstone matches no row, because ${problem}`)
    }

    this.#deleteRow(change)
    if (change.isChange && lacksKey) this.#watch.setLastDelete(record, recordKey())
  }

  /** Reads the table from its newest file until all earlier rows are found. */
  async fillGaps(branch: string, checkFence: () => void): Promise<void> {
    const table = this.#table
    const open = new Map(
      this.pending.entries().filter(([, { gaps }]) => gaps !== undefined && gaps.deletion === undefined)
    )

    const failures = new Map<string, DataError>()
    const search = async () => {
      checkFence()
      const files = await listFiles(table, branchHead(table.metadata, branch))
      const stored = new TableRows(this.#environment.parquet, table, files)
      // A row is newer than a delete of the same commit.
      for (const file of files.sort((a, b) => b.sequence - a.sequence || a.content - b.content)) {
        if (file.content === FileContent.POSITION_DELETES) continue
        if (open.size === 0) break
        for await (const rows of stored.readKept(file, this.#schema)) {
          for (const row of rows) {
            const key = this.#keyText(row)
            const found = open.get(key)
            const filled = found && isData(file) ? this.#fill(found, { row }) : undefined
            if (filled instanceof DataError) failures.set(key, filled)
            else if (filled !== undefined) this.#set(key, filled)
            open.delete(key)
          }
        }
      }
      return []
    }
    if (open.size > 0) await table.update(search)

    for (const [key, { gaps }] of this.pending) {
      if (gaps === undefined) continue
      // During a snapshot, an update can precede its row, which the snapshot then delivers in full.
      const isRowPending = !failures.has(key) && readGeneration(gaps.record)?.isComplete === false
      if (!isRowPending) await this.#environment.context.reject(gaps.record, failures.get(key) ?? this.#gapError(gaps))
      if (gaps.deletion === undefined) this.pending.delete(key)
      else this.#set(key, gaps.deletion)
    }
  }

  /** Whether the record's key has fields, but not all of the table's key. */
  #lacksKey(record: SinkRecord): boolean {
    // A source may repeat its records from before a rename.
    const positions = this.#columns.recordKeyNames(record).map(this.#findPosition)
    const hasField = (path: string) => positions.includes(this.#findPosition(path.split('.')[0]) ?? -1)
    return positions.length > 0 && !this.#keyNames.every(hasField)
  }

  /** An update may have changed a key other than the primary one. Without its old row, that row would stay for ever. */
  #checkOldRow(record: SinkRecord, { isChange, before }: RowChange): void {
    const isBareUpdate = isChange && before === undefined && isObject(record.value) && record.value.op === 'u'
    if (!isBareUpdate || !this.#lacksKey(record)) return

    const primaryKey = this.#environment.advise(['iceberg.tables.default-id-columns', recordKeyNames(record).join()])
    throw new DataError(
      `The update lacks its old row, so ${this.#keyNames.join(', ')} may have changed. Such a key needs ` +
        `REPLICA IDENTITY FULL at the source. To continue with the primary key, ${primaryKey} in place of the current one`
    )
  }

  #deleteRow(change: SchemaAndValue): void {
    const row = this.#toKey(change)
    this.#set(this.#keyText(row), { row, isDelete: true })
  }

  /** The key that a tombstone with the record's key would delete. Undefined if that tombstone would be a bad record. */
  #recordKeyText({ keySchema: schema, key: value }: SinkRecord): string | undefined {
    try {
      return this.#keyText(this.#toKey({ schema, value }))
    } catch (error) {
      if (error instanceof DataError) return undefined
      throw error
    }
  }

  #findGaps(record: SinkRecord, value: ConnectValue): Gaps | undefined {
    const names = isObject(value) ? Object.keys(value) : []
    const omitted = names.filter((name) => this.#isPlaceholder((value as Record<string, ConnectValue>)[name]))
    const positions = omitted.flatMap((name) => this.#findPosition(name) ?? [])
    if (positions.length === 0) return undefined
    // No earlier row has this key. The row keeps its placeholder until the delete that follows, so that the updates in
    // between find a row.
    const isInsert = isChangeEvent(record.value) && record.value.op === 'c'
    if (isInsert && record.headers.some(({ name }) => name === SUPERSEDED_HEADER)) return undefined

    const present = new Set(names.map(this.#findPosition))
    const absent = [...this.#schema.fields.keys()].filter(
      (at) => !present.has(at) && takesField(this.#schema.fields[at])
    )
    return { positions, absent, record }
  }

  /** A placeholder never stands for null: the earlier row has the value, though maybe in another column. */
  #fill({ row: given, gaps }: Pending, earlier: Pending): Pending | DataError {
    const { fields } = this.#schema
    const { positions, absent, record } = gaps as Gaps
    const row = [...given]
    const hasValue = (at: number) => at >= 0 && earlier.row[at] !== null && !earlier.gaps?.positions.includes(at)
    const stillOpen = positions.filter((position) => earlier.gaps?.positions.includes(position))

    for (const position of positions.filter((each) => !stillOpen.includes(each))) {
      const { origin, name } = fields[position]
      const retired = (origin?.earlierIds ?? []).map((id) => fields.findIndex((field) => field.id === id))
      const own = [position, ...retired].find(hasValue)
      const candidates = absent.filter(hasValue).map((at) => fields[at])
      const former = this.#heuristics(record).findFormerColumn(fields[position], candidates)

      row[position] = null
      if (own !== undefined) row[own] = earlier.row[own]
      else if (former !== undefined && positions.filter((each) => !hasValue(each)).length === 1)
        row[position] = earlier.row[fields.indexOf(former)]
      else
        return new DataError(
          `Field ${name} is omitted as unchanged, but ${this.#table.name} cannot determine its earlier value. ${RESELECT}`
        )
    }
    return { row, gaps: stillOpen.length === 0 ? undefined : { positions: stillOpen, absent, record } }
  }

  #set(key: string, next: Pending): void {
    const size = (each: Pending | undefined): number =>
      each === undefined ? 0 : OBJECT_BYTES + estimateBytes(each.row) + (each.gaps ? GAP_BYTES : 0)
    this.memoryBytes += size(next) - size(this.pending.get(key))
    this.pending.set(key, next)
  }

  #gapError({ positions: [position], record }: Gaps): DataError {
    const remedy =
      isChangeEvent(record.value) && readGeneration(record) !== undefined
        ? `To recover, run \`${formatResnapshot(record.originalTopic ?? record.topic)}\`. REPLICA IDENTITY FULL at the source prevents this error`
        : RESELECT
    const { name } = this.#schema.fields[position]
    return new DataError(
      `Field ${name} is omitted as unchanged, but ${this.#table.name} has no earlier row with this key. ${remedy}`
    )
  }
}
