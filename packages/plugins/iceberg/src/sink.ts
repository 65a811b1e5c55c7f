// A task of the Iceberg sink. It commits its own files together with its offsets, so there is no coordinator. The
// group's offsets follow the commits of all tables, and a table skips the records that it has. Rows of all partitions
// share their files: after any failure or lost partition the task drops what is uncommitted, and reads it again. In
// Apache Iceberg: IcebergSinkTask, Worker and Coordinator.

import { copyReason, partitionKey, topicPartitionKey } from '@odradek/base'
import {
  DataError,
  RetriableError,
  type Sink,
  type SinkContext,
  type SinkPartition,
  type SinkRecord,
  type TopicEnds
} from '@odradek/connect'
import { Retries } from '@odradek/connectors/shared'
import type { World } from '@odradek/world'
import { Batch, ShortLogError } from './batch.ts'
import {
  createRouter,
  explainsTombstone,
  findTransactionId,
  type RowChange,
  type TableRecord,
  toChange
} from './changes.ts'
import { adviseSettings } from './columns/rules.ts'
import { loadParquet } from './data/parquet.ts'
import { PendingSwaps } from './generations/pending-swaps.ts'
import { openStaging } from './generations/staging.ts'
import { adoptGeneration, discardStaging, resetSchema, restage } from './generations/start.ts'
import { GenerationTracker } from './generations/tracker.ts'
import { SourceWatch } from './heuristics/source-watch.ts'
import { Maintenance } from './maintenance/maintenance.ts'
import type { Source } from './offsets.ts'
import { Reload } from './reload.ts'
import { readSettings } from './settings.ts'
import {
  addUnpartitionedSpec,
  loadTable,
  openCatalog,
  type SinkEnvironment,
  type TableContext
} from './sink-environment.ts'
import { ConflictError, type Table } from './table/table.ts'
import { type Cause, changeTable, createTable } from './table-changes.ts'
import { TableColumns } from './table-columns.ts'
import { adoptAnnouncedFiles } from './takeover.ts'

const OPEN_TABLES_MAX = 1000
const WARNINGS_MAX = 100
/** A record needs at most six steps before it is written. More mean that another writer keeps undoing them. */
const STEPS_MAX = 10

interface Position extends Source {
  /** The first offset since the last commit of all tables. */
  heldFrom: number | undefined
  next: number
  /** The offset of the last record, if its tombstone must not be the first record of another task. */
  openDelete?: number | undefined
}

export async function openSink(world: World, given: TableContext): Promise<IcebergSink> {
  const settings = readSettings(given.settings)
  const reject: SinkContext['reject'] = (record, error) => {
    const partition = partitionKey(record.originalTopic ?? record.topic, record.partition)
    return given.reject(
      record,
      new DataError(`${partition}, offset ${record.offset}: ${error.message}`, copyReason(error))
    )
  }
  const catalog = openCatalog(world, settings, given.advise)
  const [context, advise] = [{ ...given, reject }, given.advise ?? adviseSettings]
  return new IcebergSink({ world, settings, catalog, parquet: await loadParquet(), context, advise })
}

export class IcebergSink implements Sink {
  readonly maintenance: Maintenance
  readonly swaps: PendingSwaps
  /** By table. */
  readonly reloads = new Map<string, Reload>()
  readonly environment: SinkEnvironment
  readonly #retries: Retries
  readonly #route: ReturnType<typeof createRouter>
  readonly #positions = new Map<string, Position>()
  /** Undefined for a missing table under dynamic routing. It is looked up again after the next commit. */
  readonly #batches = new Map<string, Batch | undefined>()
  readonly #watches = new Map<string, SourceWatch>()
  readonly #warnings = new Set<string>()
  readonly #shortLogs = new Set<string>()
  #dueMs: number | undefined
  #hasTakenOver = false
  /** Set during a write or a commit. A task that is cancelled loses its partitions in the middle of one. */
  #deferredReleases: SinkPartition[] | undefined
  #discarding: Promise<unknown> | undefined

  constructor(environment: SinkEnvironment) {
    this.environment = environment
    this.#retries = new Retries(environment.world.clock, environment.context.settings)
    this.#route = createRouter(environment.settings, (message) => this.#warnOnce(message))
    this.swaps = new PendingSwaps(environment, (table) => this.maintenance.onOpen(table))
    this.maintenance = new Maintenance(environment)
  }

  write(records: readonly TableRecord[]): Promise<void> {
    return this.#guarded(async () => {
      let position: Position | undefined
      for (const [at, record] of records.entries()) {
        const { partition, offset, topicId, originalTopic: topic = record.topic } = record
        if (position?.partition !== partition || position.topic !== topic || position.topicId !== topicId)
          position = await this.#findPosition({ topic, partition, topicId }, offset)
        position.heldFrom ??= position.openDelete ?? offset
        position.openDelete = explainsTombstone(record, this.environment.settings) ? offset : undefined
        position.next = offset + 1
        this.#scheduleCommit()
        for (const reload of this.reloads.values()) reload.observe(position, record)
        if (!this.#tryAddSync(position, record)) await this.#add(position, records, at)
      }
      await this.#enforceLimits()
    })
  }

  tick(): Promise<void> {
    return this.#guarded(async () => {
      await this.#publishReloads((reload) => reload.hasEnded())
      if (this.#dueMs !== undefined && this.environment.world.clock.monotonicMs() >= this.#dueMs)
        await this.#commitAll()
      await this.#swapDue()
      this.maintenance.tick()
    })
  }

  async flush({ isFinal = false } = {}): Promise<void> {
    if (isFinal && this.#dueMs !== undefined && this.#deferredReleases === undefined)
      await this.#guarded(() => this.#commitBeforeStop())
  }

  async replacesRows(record: SinkRecord): Promise<boolean> {
    const change = toChange(record, this.environment.settings)
    const names = change === undefined ? [] : this.#route(record, change)
    // With a route field, the topic may have rows in tables other than a missing one.
    const isRouted = this.environment.settings['iceberg.tables.route-field'] !== undefined
    for (const name of names) {
      const table = await loadTable(this.environment, name)
      if (table === undefined ? isRouted : !new GenerationTracker(this.environment, table).follows(record)) return false
    }
    return names.length > 0
  }

  heldFrom(partition: SinkPartition): number | undefined {
    const position = this.#positions.get(topicPartitionKey(partition))
    return position?.heldFrom ?? position?.openDelete
  }

  release(partitions: readonly SinkPartition[]): void {
    if (this.#deferredReleases !== undefined) {
      this.#deferredReleases.push(...partitions)
      return
    }
    if (partitions.some((partition) => this.heldFrom(partition) !== undefined)) this.#rewind()
    for (const partition of partitions) this.#positions.delete(topicPartitionKey(partition))
  }

  async close(): Promise<void> {
    this.#drop()
    await Promise.all([this.#discarding, this.maintenance.stop()])
  }

  async #guarded(step: () => Promise<void>): Promise<void> {
    const released: SinkPartition[] = []
    this.#deferredReleases = released
    try {
      if (!this.#hasTakenOver) await adoptAnnouncedFiles(this.environment)
      this.#hasTakenOver = true
      await step()
    } catch (error) {
      this.#rewind()
      // Without a worker that rewinds, a retry would lose the dropped records.
      if (this.environment.context.rewind === undefined) throw new Error((error as Error).message, { cause: error })
      // The client's errors, such as a timeout, may be retriable too.
      if ((error as RetriableError).retriable) throw this.#retries.afterFailure(error as RetriableError)
      // If the topic was deleted, its records are not redelivered after the rewind.
      if (error instanceof ShortLogError && !this.#shortLogs.has(error.message)) {
        this.#shortLogs.add(error.message)
        return
      }
      if (!(error instanceof ConflictError)) {
        if (!this.environment.context.signal.aborted) await this.maintenance.finish()
        throw error
      }
      this.environment.context.log(`${error.message}; the uncommitted records are read again`)
    } finally {
      this.#deferredReleases = undefined
      this.release(released)
    }
  }

  #rewind(): void {
    this.#drop()
    this.environment.context.rewind?.()
  }

  #drop(): void {
    const uncommitted = [...this.#batches.values(), ...this.reloads.values()]
    const discards = [this.#discarding, ...uncommitted.map((each) => each?.discard())]
    this.#discarding = Promise.all(discards).then(() => undefined)
    this.#batches.clear()
    this.reloads.clear()
    this.#watches.clear()
    this.swaps.reset()
    this.#positions.clear()
    this.#dueMs = undefined
  }

  async #findPosition(source: Source, offset: number): Promise<Position> {
    const key = topicPartitionKey(source)
    const known = this.#positions.get(key)
    if (known !== undefined && known.topicId === source.topicId && offset >= known.next) return known
    // The topic was created again or truncated, and its earlier records cannot be read a second time.
    if (known !== undefined) {
      await this.#publishReloads((reload) => reload.source.topic === source.topic)
      await this.#commitAll()
    }
    const position = { ...source, heldFrom: undefined, next: offset }
    this.#positions.set(key, position)
    return position
  }

  /** The synchronous fast path. If it fails, `#add` skips the tables that already have the record. */
  #tryAddSync(source: Source, record: SinkRecord): boolean {
    try {
      const change = toChange(record, this.environment.settings)
      if (change === undefined) return true
      return this.#route(record, change).every((name) => {
        const batch = this.#batches.get(name)
        return batch !== undefined && batch.add(source, record, change) === undefined
      })
    } catch (error) {
      if (error instanceof DataError) return false
      throw error
    }
  }

  async #add(source: Source, records: readonly TableRecord[], at: number): Promise<void> {
    const record = records[at]
    let misfit: DataError | undefined
    const note = (error: unknown, table?: string): void => {
      if (!(error instanceof DataError)) throw error
      misfit ??= table === undefined ? error : new DataError(`${error.message} (table ${table})`, copyReason(error))
    }

    try {
      const change = toChange(record, this.environment.settings) as RowChange
      const names = this.#route(record, change)
      for (const name of names) {
        const later = {
          [Symbol.iterator]: () =>
            records
              .values()
              .drop(at + 1)
              .filter((next) => this.#isFor(name, next))
        }
        await this.#addTo(name, source, { record, change, later }).catch((error) =>
          note(error, this.environment.context.hasOneTable ? undefined : name)
        )
      }
    } catch (error) {
      note(error)
    }
    if (misfit !== undefined) await this.#reject(source, record, misfit)
  }

  #isFor(name: string, record: TableRecord): boolean {
    try {
      const change = toChange(record, this.environment.settings)
      return change !== undefined && this.#route(record, change).includes(name)
    } catch (error) {
      if (error instanceof DataError) return false
      throw error
    }
  }

  async #reject(source: Source, record: TableRecord, misfit: DataError): Promise<void> {
    const { context, settings } = this.environment
    await context.reject(record, misfit).catch(async (error) => {
      // The records before one that stops the task are committed.
      await this.#commitBeforeStop()
      throw error
    })
    if (!context.passesRejected) return

    const [{ name }] = settings.routes
    const table = this.#batches.has(name) ? undefined : await this.#load(name)
    const batch = table === undefined ? this.#batches.get(name) : await this.#beginBatch(table)
    await batch?.begin(source, record)
    batch?.pass(source, record)
  }

  async #addTo(name: string, source: Source, cause: Cause): Promise<void> {
    const { record, change } = cause
    let hasEvolved = false

    for (let step = 0; step < STEPS_MAX; step++) {
      const batch = this.#batches.has(name) ? this.#batches.get(name) : await this.#open(name, cause)
      if (batch === undefined && change.action === 'write') throw new DataError(this.#describeMissing(name))
      await batch?.begin(source, record, change)
      const prerequisite = batch?.add(source, record, change)
      if (batch === undefined || prerequisite === undefined) return

      // A draft covers one generation, and ends at the truncate of another transaction.
      const reload = this.reloads.get(name)
      const isOwnTruncate = prerequisite === 'truncate' && findTransactionId(record) === reload?.transactionId
      if (reload !== undefined && prerequisite !== 'evolve' && !isOwnTruncate) {
        await this.#publishReloads((each) => each === reload)
        continue
      }

      if (prerequisite === 'truncate') return await this.#truncate(batch, source, record)
      await this.#commit(name)

      const { table, generations } = batch
      if (prerequisite === 'restage' || prerequisite === 'adopt' || prerequisite === 'abandon') {
        const states = { before: generations.state, after: generations.place(source, record, change).state }
        if (prerequisite === 'restage') await restage(this.environment, table, states)
        else if (prerequisite === 'abandon') await discardStaging(this.environment, table.withView(), states)
        else await adoptGeneration(this.environment, table.withView(), states)
      } else if (prerequisite === 'reset-schema') {
        await resetSchema(this.environment, table, cause)
      } else if (prerequisite === 'reopen') {
        await this.#beginBatch(table.withView(), { prefersStaging: !table.isView })
      } else {
        if (hasEvolved) break
        await this.#evolve(batch, cause)
        hasEvolved = true
      }
    }
    throw new RetriableError(`another writer has changed the schema of ${name} back`)
  }

  async #truncate(batch: Batch, source: Source, record: SinkRecord): Promise<void> {
    const { table } = batch
    await batch.truncate(source, record)
    if (!table.isDraft && findTransactionId(record) !== undefined) {
      await table.refresh()
      this.reloads.set(table.name, new Reload(this.environment, table, source, record))
    }
    await this.#commit(table.name)
  }

  async #publishReloads(isDue: (reload: Reload) => boolean | Promise<boolean>): Promise<void> {
    for (const [name, reload] of this.reloads) {
      if (!(await isDue(reload))) continue
      await this.#commit(name)
      this.reloads.delete(name)
      await reload.publish()
      if (reload.dueSwap !== undefined) await this.#swap(name, reload.dueSwap)
      // The next commit releases the offsets that were held for the reload.
      this.#scheduleCommit()
    }
  }

  async #load(name: string): Promise<Table | undefined> {
    return this.reloads.get(name)?.draft ?? (await loadTable(this.environment, name))
  }

  async #evolve(batch: Batch, cause: Cause): Promise<void> {
    const { table } = batch
    const watch = this.#watches.get(table.name) as SourceWatch
    const keyChange = batch.hasNewKey(cause.record, cause.change) ? watch.keyChange(cause.record) : undefined
    await changeTable(this.environment, table, cause, { keyChange, settle: () => this.maintenance.settle(table.name) })
    if (keyChange !== undefined) watch.acceptKey(cause.record)
  }

  async #swapDue(): Promise<void> {
    for (const [name, batch] of this.#batches) {
      if (batch !== undefined) this.swaps.update(name, batch.generations.state)
    }

    for (const [name, ends] of await this.swaps.findDue()) {
      const reload = this.reloads.get(name)
      if (reload === undefined) await this.#swap(name, ends)
      else reload.dueSwap = ends
    }
  }

  async #swap(name: string, ends: TopicEnds): Promise<void> {
    await this.#commit(name)
    await this.maintenance.settle(name)
    await this.swaps.swap(name, ends)
    // The next commit releases the offsets that were held for the swap.
    this.#scheduleCommit()
  }

  #scheduleCommit(): void {
    const { world, settings } = this.environment
    this.#dueMs ??= world.clock.monotonicMs() + settings['iceberg.control.commit.interval-ms']
  }

  async #open(name: string, cause: Cause): Promise<Batch | undefined> {
    const environment = this.environment
    let table = await this.#load(name)
    if (table === undefined && environment.settings['iceberg.tables.auto-create-enabled']) {
      if (cause.change.action !== 'write') return undefined
      await createTable(environment, name, cause)
      table = await loadTable(environment, name)
      if (table === undefined)
        throw new RetriableError(`the table ${name} was created, but the catalog does not have it`)
    }
    if (table !== undefined) return await this.#beginBatch(table)

    if (!environment.settings['iceberg.tables.dynamic-enabled']) throw new Error(this.#describeMissing(name))
    this.#batches.set(name, undefined)
    return undefined
  }

  #describeMissing(name: string): string {
    return `there is no table ${name}: create it, or ${this.environment.advise(['iceberg.tables.auto-create-enabled', 'true'])}`
  }

  async #beginBatch(visible: Table, { prefersStaging = !visible.isDraft } = {}): Promise<Batch> {
    const { name } = visible
    const { settings } = this.environment
    if (!this.#watches.has(name)) this.maintenance.onOpen(visible)
    if (settings.upserts) await addUnpartitionedSpec(visible)
    const table = (prefersStaging && openStaging(visible, settings.forTable(name).branch)) || visible
    const columns = new TableColumns(this.environment, name, table.metadata)
    for (const note of columns.renameNotes) this.#warnOnce(`${name}: ${note}`)

    const watch =
      this.#watches.get(name) ??
      new SourceWatch(name, table.metadata, columns, (text, reason) => {
        const { context } = this.environment
        context.log(context.explain?.(text, reason) ?? text, 'WARN')
      })
    this.#watches.set(name, watch)
    const batch = new Batch(this.environment, table, columns, watch)
    this.#batches.set(name, batch)
    return batch
  }

  async #enforceLimits(): Promise<void> {
    const { 'iceberg.buffer.bytes': memoryMax, 'iceberg.control.commit.bytes': commitBytes } = this.environment.settings
    const batches = [...this.#batches.values()].filter((batch) => batch !== undefined)
    const sum = (name: `${'buffered' | 'pinned' | 'stored'}Bytes`) =>
      batches.reduce((all, batch) => all + batch[name], 0)
    const [buffered, pinned] = [sum('bufferedBytes'), sum('pinnedBytes')]
    const isLarge = buffered + pinned + sum('storedBytes') >= commitBytes
    if (isLarge || pinned > memoryMax / 2 || this.#batches.size > OPEN_TABLES_MAX) return await this.#commitAll()
    let excess = buffered + pinned - memoryMax
    for (const batch of batches.sort((a, b) => b.bufferedBytes - a.bufferedBytes)) {
      const before = batch.bufferedBytes
      await batch.spill(Math.max(0, before - excess))
      excess -= before - batch.bufferedBytes
    }
  }

  async #commit(name: string): Promise<void> {
    const batch = this.#batches.get(name)
    if (batch !== undefined && (await batch.commit())) this.maintenance.onCommit(batch.table)
    if (batch !== undefined) this.swaps.update(name, batch.generations.state)
    this.#batches.delete(name)
  }

  /** A reload that may be incomplete is left to the next task. */
  async #commitBeforeStop(): Promise<void> {
    await this.#publishReloads(
      (reload) => reload.hasLaterTransaction || this.environment.context.progress === undefined
    )
    await this.#commitAll()
  }

  async #commitAll(): Promise<void> {
    for (const name of this.#batches.keys()) await this.#commit(name)
    // Redelivery tells the next owner of a quiet topic about its pending swap. Tasks that share a topic wait for each
    // other's committed offsets, so they must not hold them.
    const canHold = !this.environment.settings['tasks.share.topics']
    for (const position of this.#positions.values()) {
      if (position.heldFrom === undefined || (canHold && this.swaps.has(position.topic))) continue
      const reloads = [...this.reloads.values()].filter((reload) => reload.hasTopic(position.topic))
      const published = Math.min(...reloads.map((reload) => reload.publishedOffset(position)))
      position.heldFrom = published < position.next ? Math.max(position.heldFrom, published) : undefined
    }
    if (this.#watches.size > OPEN_TABLES_MAX) this.#watches.clear()
    this.#dueMs = undefined
    this.#retries.reset()
  }

  #warnOnce(message: string): void {
    if (this.#warnings.has(message) || this.#warnings.size >= WARNINGS_MAX) return
    this.#warnings.add(message)
    this.environment.context.log(message, 'WARN')
  }
}
