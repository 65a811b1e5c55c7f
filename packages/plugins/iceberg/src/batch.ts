// The pending snapshot of one table: rows of one schema, their files, and their offsets.

import { topicPartitionKey } from '@odradek/base'
import { DataError, readGeneration, type SinkRecord } from '@odradek/connect'
import type { RowChange } from './changes.ts'
import { newTableReason } from './columns/rules.ts'
import type { TableWriter } from './data/table-writer.ts'
import { GenerationTracker } from './generations/tracker.ts'
import { createHeuristics, type SelectHeuristics } from './heuristics/heuristics.ts'
import type { SourceWatch } from './heuristics/source-watch.ts'
import { isMaintained } from './maintenance/maintenance.ts'
import { createConverter } from './maintenance/merge.ts'
import { type EarlierEnd, type Range, type Source, TableOffsets } from './offsets.ts'
import { createWriter, loadTable, type SinkEnvironment, storeFiles } from './sink-environment.ts'
import type { TableFile } from './table/manifests.ts'
import { branchHead } from './table/metadata.ts'
import { commitSnapshot } from './table/snapshots.ts'
import type { Table } from './table/table.ts'
import type { TableColumns } from './table-columns.ts'
import { Upserts } from './upserts.ts'

/** The memory for the statistics of one column of a stored file. */
const COLUMN_BYTES = 700

/** The log was truncated, or the record belongs to a topic that has since been recreated. */
export class ShortLogError extends Error {}

/** What must happen before a batch can take a record. `reopen` switches between the visible and the staging table. */
export type Prerequisite = 'begin' | 'truncate' | 'evolve' | 'reopen' | 'restage' | 'reset-schema' | 'adopt' | 'abandon'

export class Batch {
  /** The visible table, or the view of its staged generation. */
  readonly table: Table
  readonly generations: GenerationTracker
  readonly #heuristics: SelectHeuristics
  readonly #environment: SinkEnvironment
  readonly #offsets: TableOffsets
  readonly #columns: TableColumns
  readonly #watch: SourceWatch
  readonly #ranges = new Map<Source, Range>()
  readonly #earlierEnds = new Map<Source, EarlierEnd[]>()
  readonly #files: TableFile[] = []
  #writer: TableWriter
  #upserts: Upserts | undefined
  #truncates = false
  #hasSkipped = false
  storedBytes = 0

  constructor(environment: SinkEnvironment, table: Table, columns: TableColumns, watch: SourceWatch) {
    this.table = table
    this.#environment = environment
    this.#offsets = new TableOffsets(table, environment.settings)
    this.#columns = columns
    this.#watch = watch
    this.#heuristics = createHeuristics(watch, columns)
    this.generations = new GenerationTracker(environment, table)
    this.#writer = createWriter(environment, table)
  }

  /** The memory that `spill` can free. */
  get bufferedBytes(): number {
    return this.#writer.memoryBytes
  }

  /** The memory that only a commit frees. */
  get pinnedBytes(): number {
    return (this.#upserts?.memoryBytes ?? 0) + this.#files.length * this.table.metadata['last-column-id'] * COLUMN_BYTES
  }

  /** Call before the first record of a partition. */
  async begin(source: Source, record: SinkRecord, change?: RowChange): Promise<void> {
    if (this.#ranges.has(source)) return
    const { offset } = record
    // The topic's former task may have committed since the table was loaded.
    const reload = async () => {
      const table = (await loadTable(this.#environment, this.table.name)) ?? this.table
      return new TableOffsets(table, this.#environment.settings).copyState(source)
    }
    // A staged generation replaces all rows, so it does not matter what the visible table has missed.
    const isReplaced = change && this.generations.place(source, record, change).state.staged !== undefined
    const copyState = this.table.isDraft ? await reload() : this.#offsets.copyState(source)
    if (!isReplaced) await this.#environment.context.copyWatch?.check(source, copyState, reload)

    const stored = this.#offsets.next(source)
    this.#ranges.set(source, { stored, next: stored })
    if (stored === 0) this.#earlierEnds.set(source, this.#offsets.earlierEnds(source))
    if (offset >= stored) return
    const { context } = this.#environment
    const state = `${this.table.name} has ${topicPartitionKey(source)} up to offset ${stored}`
    if (stored > ((await context.endOffset?.(source)) ?? stored))
      throw new ShortLogError(
        `${state}, but the log ends before that; to continue, remove the table's property ${this.#offsets.property}`
      )
    context.log(`${state}, so the records before it are skipped`)
  }

  /** Undefined once the batch has the record. After a DataError, the batch has neither its row nor its offset. */
  add(source: Source, record: SinkRecord, change: RowChange): Prerequisite | undefined {
    const range = this.#ranges.get(source)
    if (range === undefined) return 'begin'
    if (record.offset < range.next || (range.next === 0 && this.#isRestored(source, record))) return undefined

    const placement = this.generations.place(source, record, change)
    const { action } = placement
    if (action === 'restage' || action === 'adopt' || action === 'abandon') return action
    if (action !== 'skip' && (action !== 'visible') !== this.table.isView) return 'reopen'
    if (action === 'reset-schema') return action

    // A rejected record can still complete its generation.
    const isSkipped = action === 'skip' || this.#isIdleTruncate(source, record, change)
    this.generations.accept(source, placement)
    if (isSkipped) this.#hasSkipped = true
    else if (change.action === 'truncate') return 'truncate'
    else if (!this.#apply(record, change, { followsLast: record.offset === range.next })) return 'evolve'

    range.next = record.offset + 1
    range.latestMs = Math.max(range.latestMs ?? 0, record.timestamp ?? 0)
    return undefined
  }

  hasNewKey(record: SinkRecord, change: RowChange): boolean {
    return this.#environment.settings.upserts && this.#heuristics(record).hasNewKey(record, change)
  }

  /** Moves the offsets beyond a rejected record, so that the next run does not reject it again. */
  pass(source: Source, { offset }: SinkRecord): void {
    const range = this.#ranges.get(source)
    if (range === undefined || offset < range.next) return
    range.next = offset + 1
    this.#hasSkipped = true
  }

  /** Rejects a truncate that cannot be ordered against the table's other records, since it could remove later rows. */
  async truncate(source: Source, record: SinkRecord): Promise<void> {
    const { offset, timestamp } = record
    const { context } = this.#environment
    const partitions = (await context.countPartitions?.(source.topic)) ?? 1
    const isInOrder = partitions === 1 || (await context.isInOrder?.(record))
    const topics = [
      ...this.#offsets.read().topics.map(({ name }) => name),
      ...this.#ranges.keys().map(({ topic }) => topic)
    ]
    if (!isInOrder || topics.some((topic) => topic !== source.topic))
      throw new DataError(
        `Field op is a truncate, which cannot be ordered against the records that ${this.table.name} gets from other partitions. Write a new table from a new snapshot in a new topic`,
        newTableReason()
      )

    const latestMs = Math.max(this.#ranges.get(source)?.latestMs ?? 0, timestamp ?? 0)
    this.#ranges.set(source, { stored: this.#offsets.next(source), next: offset + 1, latestMs })
    this.#upserts = undefined
    this.#truncates = true
  }

  async spill(bufferedBytesMax: number): Promise<void> {
    const known = this.#files.length
    await storeFiles(this.table, this.#writer.takeFiles(bufferedBytesMax), this.#files)
    for (const file of this.#files.slice(known)) this.storedBytes += file.file_size_in_bytes
  }

  /** False when there was nothing to commit. */
  async commit(): Promise<boolean> {
    const { settings, context } = this.#environment
    const { branch } = settings.forTable(this.table.name)
    this.#addResumedRanges()
    for (const [source, range] of this.#ranges) range.checkpoint = context.checkpoint?.(source, range.next)
    const check = () => ({
      ...this.#offsets.advance(this.#ranges),
      ...this.generations.advance(),
      ...this.#watch.properties(this.table.metadata)
    })
    await this.#upserts?.fillGaps(branch, check)
    const pause = this.table.slices()
    for (const { row, isDelete } of this.#upserts?.pending.values() ?? []) {
      if (isDelete) this.#writer.delete(row)
      else this.#writer.upsert(row)
      await pause()
    }
    await storeFiles(this.table, this.#writer.finish(), this.#files)
    if (this.#files.length === 0 && !this.#truncates && !this.#hasSkipped && !this.generations.hasChanged) return false
    // The offsets also pass the rejected records, so their dead letters must be stored first.
    await context.flushRejected?.()
    await this.table.refresh()
    const converts = this.table.isDraft || isMaintained(this.#environment, this.table)
    const convert = converts ? createConverter(this.#environment, this.table) : undefined
    await commitSnapshot(this.table, {
      branch,
      added: this.#files.splice(0),
      truncates: this.#truncates,
      convert,
      check
    })
    if (this.table.isDraft) return true

    for (const source of this.#ranges.keys()) await context.copyWatch?.note(source, this.#offsets.copyState(source))
    return true
  }

  discard(): Promise<void> {
    return this.table.discard(this.#files.map((file) => file.file_path))
  }

  /** A partition without records of the new generation must also pass the records that were skipped. */
  #addResumedRanges(): void {
    for (const [source, next] of this.#environment.context.resumedAt ?? []) {
      const stored = this.#offsets.next(source)
      const hasAdvanced = this.#ranges
        .entries()
        .some(([{ partition }, range]) => partition === source.partition && range.next > range.stored)
      if (stored < next && !hasAdvanced) this.#ranges.set(source, { stored, next })
    }
  }

  /** The truncates that mark a generation need no order if the topic has no rows in the table. */
  #isIdleTruncate({ topic }: Source, record: SinkRecord, { action }: RowChange): boolean {
    if (action !== 'truncate' || readGeneration(record) === undefined) return false
    if (this.generations.hasOtherTopics(topic)) return this.#watch.state(record).columns === undefined

    const head = branchHead(this.table.metadata, this.#environment.settings.forTable(this.table.name).branch)
    return this.#upserts === undefined && (head === undefined || head.summary?.['total-records'] === '0')
  }

  /** False if the table must change first. */
  #apply(record: SinkRecord, change: RowChange, order: { followsLast: boolean }): boolean {
    if (this.hasNewKey(record, change)) return false
    if (this.#environment.settings.upserts && this.#upserts === undefined && this.#columns.wantsOtherKey) return false
    if (change.action === 'write') return this.#write(record, change)

    this.#openUpserts(record).delete(record, this.#columns.project(record, change), order)
    return true
  }

  #write(record: SinkRecord, change: RowChange): boolean {
    if (change.isChange) this.#heuristics(record).seeRow(record, change)
    const source = this.#columns.makeRow(record, change)
    const row = this.#columns.convert(source)
    if (row === undefined) return false

    if (this.#environment.settings.upserts) this.#openUpserts(record).write(record, { ...change, ...source }, row)
    else this.#writer.add(row)
    return true
  }

  /** A restore keeps offsets and timestamps, but a new topic may have old timestamps too, so the user decides. */
  #isRestored(source: Source, { offset, timestamp }: SinkRecord): boolean {
    const isWithin = ({ next, latestMs }: EarlierEnd) => offset < next && (timestamp ?? 0) <= latestMs
    if (!this.#earlierEnds.get(source)?.some(isWithin)) return false
    const choice = this.#environment.settings['iceberg.restored.records']
    if (choice !== 'fail') return choice === 'skip'

    const advise = (value: string) => this.#environment.advise(['iceberg.restored.records', value])
    throw new Error(
      `${topicPartitionKey(source)} was created again, with offsets and times that the table ${this.table.name} has already. If it was restored from a backup, ${advise('skip')}; if these are other records, ${advise('write')}`
    )
  }

  #openUpserts(record: SinkRecord): Upserts {
    if (this.#upserts !== undefined) return this.#upserts
    const keyIds = this.#columns.keyIds(record)
    this.#writer = createWriter(this.#environment, this.table, keyIds)
    this.#upserts = new Upserts(this.#environment, this.table, {
      columns: this.#columns,
      watch: this.#watch,
      heuristics: this.#heuristics,
      keyIds
    })
    return this.#upserts
  }
}
