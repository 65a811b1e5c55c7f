// A worker that copies the tables of a shop to another database. The test decides when the source polls the catalog.
import assert from 'node:assert/strict'
import { readGeneration, type SourceConnector, type SourceRecord } from '@odradek/connect'
import { postgresSource } from '@odradek/connect-postgres'
import { createNodeWorld } from '@odradek/world/node'
import type { TestDatabase } from '../../../../../../test/support/postgres/instance.ts'
import { eventually, TestWorker } from '../../../../../services/connect/test/support/test-worker.ts'
import { eventOf } from '../reader.ts'
import type { Shop } from './shop.ts'

const POLL_INTERVAL_MS = 3_600_000
/** The source needs one round each to finish a catalog poll, start another, apply it, and report the result. */
const QUIET_ROUNDS = 4
const TIMEOUT_MS = 60_000

type Offset = { lsn?: string; requests?: string; partial?: string | null }
type Offsets<T> = { offsets: { partition: Record<string, unknown>; offset: T }[] }

/** What the connectors have done since the last `takeActivity`. */
export interface Activity {
  readonly warnings: string[]
  /** The table of each new generation. */
  readonly snapshots: string[]
  /** The table of each `r` record that belongs to no new generation. */
  readonly repeatedRows: string[]
}

export class SourceFailure extends Error {}

const parseLsn = (text = '0/0'): bigint => text.split('/').reduce((sum, half) => (sum << 32n) + BigInt(`0x${half}`), 0n)

export class Pipeline implements AsyncDisposable {
  readonly #shop: Shop
  readonly #database: TestDatabase
  readonly #requests = new Map<string, number>()
  #worker!: TestWorker
  #skippedMs = 0
  #offset: Offset = {}
  #recordCount = 0
  #activity: Activity = { warnings: [], snapshots: [], repeatedRows: [] }
  #oldGenerations = new Set<string>()
  readonly #generations = new Set<string>()

  constructor(shop: Shop, database: TestDatabase) {
    this.#shop = shop
    this.#database = database
  }

  async start(bootstrapServers: string, target: TestDatabase): Promise<void> {
    this.#worker = await TestWorker.start({
      bootstrapServers,
      connectors: [this.#observedSource()],
      onWarning: (message) => void this.#activity.warnings.push(message),
      worker: {
        'offset.flush.interval.ms': '20',
        'consumer.fetch.max.wait.ms': '20',
        'value.converter.replace.null.with.default': 'false'
      }
    })
    await using admin = this.#worker.kafka.admin()
    await admin.createTopics(this.#topics.map((name) => ({ name })))
    await this.#configureSource()
    await this.#request('PUT', `${this.#sink}/config`, {
      ...target.sink,
      topics: this.#topics.join(),
      'table.name.format': `\${source.table}`,
      'insert.mode': 'upsert',
      'pk.mode': 'record_key',
      'delete.enabled': 'true',
      'truncate.enabled': 'true',
      'auto.create': 'true',
      'auto.evolve': 'true',
      'columns.follow.source': 'true'
    })
  }

  async stopSource(): Promise<void> {
    await this.#request('PUT', 'source/stop')
    await this.#database.slotHas('NOT active')
  }

  async resumeSource(): Promise<void> {
    await this.#request('PUT', 'source/resume')
  }

  /** Returns when the source has read the log up to now, and has no snapshot pending. Throws if its task has failed. */
  async catchUp(): Promise<void> {
    const emit = (): Promise<string[]> => this.#database.sql("SELECT pg_logical_emit_message(true, 'round', '')")
    const lsn = parseLsn((await emit())[0])
    const deadlineMs = performance.now() + TIMEOUT_MS
    while (parseLsn(this.#offset.lsn) < lsn || this.#offset.requests || this.#offset.partial) {
      const failure = await this.#failure('source')
      if (failure !== undefined) throw new SourceFailure(failure)
      assert.ok(performance.now() < deadlineMs, `the source is stuck at ${JSON.stringify(this.#offset)}`)
      await new Promise((resolve) => setTimeout(resolve, 5))
      this.#skippedMs += 20
      await emit()
    }
  }

  /** Lets the source poll the catalog until it finds nothing to do. */
  async poll(): Promise<void> {
    for (let quietRounds = 0, rounds = 0; quietRounds < QUIET_ROUNDS; rounds++) {
      assert.ok(rounds < 50, 'the source publishes records without end')
      const before = this.#recordCount
      await this.catchUp()
      this.#skippedMs += POLL_INTERVAL_MS
      quietRounds = this.#recordCount === before ? quietRounds + 1 : 0
    }
  }

  /** Returns when the sink has committed all records that the source has produced. */
  async drain(): Promise<void> {
    const lsn = parseLsn(this.#offset.lsn)
    await eventually(async () => {
      const { offsets } = await this.#request<Offsets<Offset>>('GET', 'source/offsets')
      assert.ok(parseLsn(offsets[0]?.offset.lsn) >= lsn, "the source's offset is not stored")
    }, TIMEOUT_MS)

    await using admin = this.#worker.kafka.admin()
    const ends = await admin.listOffsets(this.#topics.map((topic) => ({ topic, partition: 0, spec: 'latest' })))
    const total = ends.values().reduce((sum, { offset }) => sum + Number(offset), 0)
    const failure = await eventually(async () => {
      const { offsets } = await this.#request<Offsets<{ kafka_offset: number }>>('GET', `${this.#sink}/offsets`)
      const committed = offsets.reduce((sum, { offset }) => sum + Number(offset.kafka_offset), 0)
      if (committed >= total) return undefined
      return (await this.#failure(this.#sink)) ?? assert.fail(`the sink has committed ${committed} of ${total} records`)
    }, TIMEOUT_MS)
    assert.equal(failure, undefined, 'the sink has failed')
  }

  /** What `odradek resnapshot` does. */
  async resnapshot(tables: readonly string[]): Promise<void> {
    for (const table of tables) this.#requests.set(table, this.#shop.next())
    await this.#configureSource()
  }

  async restartSource(): Promise<void> {
    await this.#request('POST', 'source/tasks/0/restart')
  }

  async allowNewSlot(): Promise<void> {
    await this.#configureSource({ 'snapshot.mode': 'when_needed' })
  }

  takeActivity(): Activity {
    const activity = this.#activity
    this.#activity = { warnings: [], snapshots: [], repeatedRows: [] }
    this.#oldGenerations = new Set(this.#generations)
    return activity
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#worker?.[Symbol.asyncDispose]()
  }

  get #topics(): string[] {
    return this.#shop.allTables.map((table) => `${this.#database.name}.app.${table}`)
  }

  /** All seeds share a broker, so each sink needs its own consumer group. */
  get #sink(): string {
    return `sink-${this.#database.name}`
  }

  async #configureSource(more: Record<string, string> = {}): Promise<void> {
    const { 'schema.exclude.list': _, ...connection } = this.#database.source
    const requests = [...this.#requests].map(([table, token]) => `app.${table}=${token}`)
    await this.#request('PUT', 'source/config', {
      ...connection,
      'connector.class': 'test.ObservedSource',
      'record.format': this.#shop.format,
      'topic.prefix': this.#database.name,
      'table.include.list': this.#shop.hasTopicPerPartition ? 'app.customers,app.orders_.' : 'app.customers,app.orders',
      'publication.autocreate.mode': 'disabled',
      ...(this.#shop.label === 'unpublished' && { 'column.exclude.list': '.*[.]label' }),
      'skipped.operations': 'none',
      'unlogged.changes': this.#shop.unloggedChanges,
      'table.poll.interval.ms': String(POLL_INTERVAL_MS),
      'heartbeat.interval.ms': '1',
      'incremental.snapshot.chunk.size': '8',
      ...(requests.length > 0 && { 'resnapshot.tables': requests.join('&') }),
      ...more
    })
  }

  /** The source, with a monotonic clock that the test can advance. */
  #observedSource(): SourceConnector {
    const world = createNodeWorld()
    const clock = { now: () => world.clock.now(), monotonicMs: () => world.clock.monotonicMs() + this.#skippedMs }
    const source = postgresSource({ ...world, clock }, '1')
    const observe = (record: SourceRecord): void => this.#observe(record)
    return {
      ...source,
      name: 'test.ObservedSource',
      aliases: [],
      async *read(context) {
        for await (const batch of source.read(context)) {
          for (const record of [batch].flat()) observe(record)
          yield batch
        }
      }
    }
  }

  #observe(record: SourceRecord): void {
    if (record.isOffsetOnly) this.#offset = record.offset as Offset
    const table = record.topic?.split('.app.')[1]
    if (table === undefined || record.value === null) return

    this.#recordCount++
    const id = readGeneration(record)?.id
    const generation = `${table} ${id}`
    const { op } = eventOf(record)
    if (id === undefined || this.#oldGenerations.has(generation)) {
      if (op === 'r') this.#activity.repeatedRows.push(table)
    } else if (!this.#generations.has(generation)) {
      this.#generations.add(generation)
      // The generation of an empty table may first appear with a later change.
      if (op === 'r' || op === 't') this.#activity.snapshots.push(table)
    }
  }

  async #failure(connector: string): Promise<string | undefined> {
    const { tasks } = await this.#request<{ tasks: { trace?: string }[] }>('GET', `${connector}/status`)
    return tasks[0]?.trace?.replace(/\n\s+at .*/g, '')
  }

  async #request<T>(method: string, path: string, body?: unknown): Promise<T> {
    const response = await this.#worker.request(method, `/connectors/${path}`, body)
    assert.ok(response.status < 300, JSON.stringify(response.body))
    return response.body as T
  }
}
