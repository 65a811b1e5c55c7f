// Runs the sink for one topic and one table without a worker or a group: the table's offsets say where to read on.

import { Lru, topicPartitionKey } from '@odradek/base'
import type { Consumer, ConsumerRecord } from '@odradek/client'
import {
  ConfigError,
  DataError,
  RetriableError,
  type Settings,
  type SinkContext,
  type SinkRecord
} from '@odradek/connect'
import type { SchemaRegistry } from '@odradek/schema-registry'
import { sleep, type World } from '@odradek/world'
import { Retries } from '../../retries.ts'
import { toChange } from '../changes.ts'
import { icebergSink } from '../connector.ts'
import { CREATED_PROPERTY, createTable, loadTable } from '../lake.ts'
import { TableOffsets } from '../offsets.ts'
import type { IcebergSink } from '../sink.ts'
import { FolderCatalog } from '../table/folder-catalog.ts'
import { currentSchema } from '../table/metadata.ts'
import { Decoder } from './decoder.ts'
import { lockTable } from './writer-lock.ts'

const POLL_MS = 200
const NEW_PARTITIONS_MS = 30_000
const SKIPPED_MAX = 10_000
const NO_KEY = { schema: null, value: null }

export interface FollowOptions {
  readonly topic: string
  readonly settings: Settings
  readonly consumer: Consumer
  readonly signal: AbortSignal
  readonly stopsAtEnd: boolean
  readonly skipsMisfits: boolean
  readonly reporter: {
    warn(message: string): void
    progress(step: string, state: { done: number; total: number }): void
  }
  openRegistry(): Promise<SchemaRegistry>
  /** Called once, when the table has what the topic had at the start. */
  onReadable(table: { location: string; metadataLocation: string }): void
}

interface Counts {
  read: number
  skipped: number
}

export async function followTopic(world: World, options: FollowOptions): Promise<Counts> {
  const connector = icebergSink(world, '')
  connector.check?.(options.settings)
  const follower = new Follower(world, options)
  const sink = (await connector.open(follower.context)) as IcebergSink
  const { catalog, settings } = sink.lake
  if (settings.routes.length !== 1) throw new ConfigError('The command writes one table; Connect can route to several')
  const [{ name }] = settings.routes
  await using _lock =
    catalog instanceof FolderCatalog ? await lockTable(world, catalog.files, catalog.location(name)) : undefined
  // A wrong address or login ends the command now, and is not retried.
  const metadata = (await catalog.load(name))?.metadata
  const hasKey = metadata?.properties?.[CREATED_PROPERTY] && currentSchema(metadata)['identifier-field-ids']?.length
  if (hasKey && !settings.upserts) throw new ConfigError(`The table ${name} has one row for each key: add --upsert`)
  return await follower.run(sink, name).finally(() => sink.close())
}

class Follower {
  readonly context: SinkContext
  readonly #world: World
  readonly #options: FollowOptions
  readonly #decoder: Decoder
  readonly #counts: Counts = { read: 0, skipped: 0 }
  /** The topic id for which each partition was set to the table's offset. */
  readonly #placed = new Map<number, string | undefined>()
  /** The last offsets that were counted, because records come again after a failure. */
  readonly #counted = new Map<string, number>()
  /** The messages for the last skipped records, which name their offsets. */
  readonly #skipped = new Lru<string, true>(SKIPPED_MAX)
  #ends: Map<string, number> | undefined
  #assignAtMs = 0
  #isTableMissing = false

  constructor(world: World, options: FollowOptions) {
    const { consumer, settings, signal, reporter } = options
    this.#world = world
    this.#options = options
    this.#decoder = new Decoder(options.openRegistry)
    this.context = {
      settings,
      signal,
      log: (message) => reporter.warn(message),
      reject: async (_, error) => this.#reject(error.message),
      countPartitions: async () => consumer.assignment().length,
      endOffset: async (partition) =>
        (await consumer.endOffsets([partition])).get(topicPartitionKey(partition)) ?? Infinity,
      rewind: () => {
        this.#placed.clear()
        consumer.seekToBeginning()
      }
    }
  }

  async run(sink: IcebergSink, name: string): Promise<Counts> {
    const { signal, reporter, stopsAtEnd, settings, consumer } = this.#options
    const retries = new Retries(this.#world.clock, settings)
    let isReadable = false
    let readAtFailure = 0
    while (!signal.aborted) {
      try {
        await this.#assign()
        await this.#step(sink, name)
        // The steps back to the record that has failed succeed each time.
        if (this.#counts.read > readAtFailure) retries.reset()
        if (isReadable || !(await this.#isAtEnd()) || (!stopsAtEnd && this.#placed.size === 0)) continue
        await sink.flush({ isFinal: true })
        // A conflict rewinds the consumer.
        if (!(await this.#isAtEnd())) continue
        isReadable = await this.#announce(sink, name)
        if (stopsAtEnd) break
      } catch (error) {
        if (!(error as RetriableError).retriable) throw error
        readAtFailure = this.#counts.read
        const { message, retryAfterMs } = error as RetriableError
        const next = retryAfterMs === undefined ? retries.afterFailure(new RetriableError(message)) : error
        if (!(next instanceof RetriableError)) throw next
        reporter.warn(`${message}; retrying`)
        sink.release(consumer.assignment())
        this.context.rewind?.()
        await sleep(this.#world, next.retryAfterMs ?? 0, signal).catch(() => undefined)
        if (signal.aborted) throw error
      }
    }
    await sink.flush({ isFinal: true })
    return this.#counts
  }

  async #announce({ upkeep, lake }: IcebergSink, name: string): Promise<boolean> {
    await upkeep.run(name).catch((error) => upkeep.report(name, error))
    const found = await lake.catalog.load(name)
    if (found) this.#options.onReadable({ location: found.metadata.location, metadataLocation: found.metadataLocation })
    return found !== undefined
  }

  async #assign(): Promise<void> {
    const { consumer, topic } = this.#options
    if (this.#world.clock.monotonicMs() < this.#assignAtMs) return
    const partitions = (await consumer.partitionsFor(topic)).map(({ partition }) => ({ topic, partition }))
    const known = new Set(consumer.assignment().map(({ partition }) => partition))
    const added = partitions.filter(({ partition }) => !known.has(partition))
    if (added.length > 0) {
      consumer.assign(partitions)
      consumer.seekToBeginning(added)
    }
    this.#ends ??= await consumer.endOffsets(partitions)
    this.#assignAtMs = this.#world.clock.monotonicMs() + NEW_PARTITIONS_MS
  }

  async #isAtEnd(): Promise<boolean> {
    const { consumer, reporter, topic } = this.#options
    const state = { done: 0, total: 0 }
    for (const partition of consumer.assignment()) {
      const end = this.#ends?.get(topicPartitionKey(partition)) ?? 0
      state.total += end
      state.done += Math.min(end, await consumer.position(partition))
    }
    reporter.progress(topic, state)
    return state.done === state.total
  }

  async #step(sink: IcebergSink, name: string): Promise<void> {
    const polled = (await this.#options.consumer.poll({ timeoutMs: POLL_MS })).toArray()
    const moved = await this.#place(sink, name, polled)
    const records: SinkRecord[] = []
    for (const record of polled) {
      const { topic, topicId, partition, offset, timestamp } = record
      if (moved.has(partition)) continue
      this.#count(record)
      try {
        const { schema: valueSchema, value } = await this.#decoder.decode(record, 'value')
        const { upserts, 'iceberg.tables.default-id-columns': ids } = sink.lake.settings
        const key = upserts && (value === null || !ids) ? await this.#decoder.decode(record, 'key') : NO_KEY
        records.push({
          topic,
          topicId,
          partition,
          offset,
          timestamp,
          headers: [],
          valueSchema,
          value,
          keySchema: key.schema,
          key: key.value
        })
      } catch (error) {
        if (!(error instanceof DataError)) throw error
        if (!this.#options.skipsMisfits)
          await this.#write(sink, name, records).then(() => sink.flush({ isFinal: true }))
        this.#reject(`${topicPartitionKey(record)}, offset ${offset}: ${error.message}`)
      }
    }
    await this.#write(sink, name, records)
    await sink.tick()
  }

  /** A new table gets its types from all the first records, where the sink would look at one. */
  async #write(sink: IcebergSink, name: string, records: readonly SinkRecord[]): Promise<void> {
    const { lake } = sink
    const creates = this.#isTableMissing && lake.settings['iceberg.tables.auto-create-enabled']
    const changes = creates ? records.map((record) => toChange(record, lake.settings)) : []
    if (changes[0]?.action === 'write') {
      const samples = changes.map((change) => change?.value ?? null)
      await createTable(lake, name, records[0], changes[0], samples).catch((error) => {
        if (!(error instanceof DataError)) throw error
      })
    }
    if (records.length > 0) this.#isTableMissing = false
    await sink.write(records)
  }

  /** Only a record tells the id of the topic that is really read. Returns the partitions that have got a new position. */
  async #place({ lake }: IcebergSink, name: string, records: readonly ConsumerRecord[]): Promise<Set<number>> {
    const { consumer, reporter } = this.#options
    const moved = new Set<number>()
    for (const { topic, topicId, partition } of records) {
      if (this.#placed.has(partition) && this.#placed.get(partition) === topicId) continue
      const source = { topic, partition }
      const table = await loadTable(lake, name)
      this.#isTableMissing = table === undefined
      const next = table === undefined ? 0 : new TableOffsets(table, lake.settings).next({ ...source, topicId })
      const [start] = (await consumer.beginningOffsets([source])).values()
      if (next > 0 && next < start)
        reporter.warn(`${topicPartitionKey(source)} has lost the offsets ${next} to ${start - 1} before they were read`)
      // From the start, the sink finds out that the log is shorter than the table.
      const isInLog = next > start && next <= ((await this.context.endOffset?.(source)) ?? next)
      consumer.seek(source, isInLog ? next : start)
      this.#placed.set(partition, topicId)
      moved.add(partition)
    }
    return moved
  }

  #count({ topicId, partition, offset }: ConsumerRecord): void {
    const key = `${topicId} ${partition}`
    if (offset <= (this.#counted.get(key) ?? -1)) return
    this.#counted.set(key, offset)
    this.#counts.read++
  }

  #reject(message: string): void {
    if (!this.#options.skipsMisfits) throw new Error(`${message}\nThe option --skip-bad skips such records.`)
    this.#options.reporter.warn(message)
    if (!this.#skipped.get(message)) this.#counts.skipped++
    this.#skipped.set(message, true)
  }
}
