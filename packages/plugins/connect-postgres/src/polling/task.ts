// A task of the polling source. It discovers its tables, and polls each when it is due, over one connection. Positions
// stay in memory across lost connections. A failed table is retried later, while the others continue.

import { type ConnectObject, RetriableError, type SourceContext, type SourceRecord, sleep } from '@odradek/connect'
import type { World } from '@odradek/world'
import { type Database, loadDriver, SqlError } from '../database.ts'
import { connect, SOURCE_SETTINGS } from '../session.ts'
import { parseCheckpoint } from './lookback.ts'
import { POLLING_APPLICATION } from './open-transactions.ts'
import { databaseTimeUs, lookbackPartition, Poller } from './poller.ts'
import { formatPosition, type Position, parsePosition } from './position.ts'
import { type PollingSettings, readPollingSettings } from './settings.ts'
import {
  checkExcludedTables,
  chooseTables,
  EXCLUSIONS_PARTITION,
  findTables,
  type Input,
  queryInput
} from './tables.ts'

const WARNINGS_MAX = 10_000
const RETRY_MS_MIN = 100
/** How soon rows that wait for open transactions are tried again. */
const RECHECK_MS = 1000
const SLEEP_MS_MAX = 2 ** 31 - 1
const SYNTAX_ERROR = '42601'
const UNDEFINED_TABLE = '42P01'
/** The source partition that records whether the source sweeps. */
const SWEEP_PARTITION = { sweep: 'tables' }

/** The polls of an input, or the search for tables. */
interface Job {
  readonly name: string
  readonly intervalMs: number
  run(database: Database): AsyncGenerator<SourceRecord[]>
  dueMs: number
  failures: number
}

const isDatabaseError = (error: unknown): error is Error => error instanceof RetriableError || error instanceof SqlError

export class PollingTask {
  readonly #world: World
  readonly #context: SourceContext
  readonly #settings: PollingSettings
  readonly #search: Job
  /** By the statement of their input, because two tables can have one dotted name. */
  readonly #polls = new Map<string, Job>()
  readonly #warnings = new Set<string>()
  /** The tables that have updates, and are not swept because of an inherited offset. */
  readonly #unswept = new Set<string>()
  #database: Database | undefined
  #initialTimeUs: bigint | undefined
  #isSwept = false
  #hasStarted = false

  constructor(world: World, context: SourceContext) {
    this.#world = world
    this.#context = context
    this.#settings = readPollingSettings(context.settings)
    const intervalMs = this.#settings.query === '' ? this.#settings.tablePollMs : Number.POSITIVE_INFINITY
    const run = (database: Database) => this.#updateInputs(database)
    this.#search = { name: 'the search for tables', intervalMs, run, dueMs: world.clock.monotonicMs(), failures: 0 }
  }

  async *read(): AsyncGenerator<SourceRecord[]> {
    const { signal } = this.#context
    for (const name of this.#settings.unknown) this.#warn(`the setting ${name} is unknown, and has no effect`)
    try {
      while (!signal.aborted) {
        let job = this.#search
        for (const poll of this.#polls.values()) {
          if (poll.dueMs < job.dueMs) job = poll
        }
        const waitMs = job.dueMs - this.#world.clock.monotonicMs()
        if (waitMs > 0) await sleep(this.#world, Math.min(Math.ceil(waitMs), SLEEP_MS_MAX), signal)
        else yield* this.#run(job, await this.#connection())
      }
    } catch (error) {
      if (!signal.aborted) throw error
    } finally {
      await this.#disconnect()
    }
  }

  async *#run(job: Job, database: Database): AsyncGenerator<SourceRecord[]> {
    const { clock } = this.#world
    const { queryAttempts, backoffMs, isQuerySecret } = this.#settings
    try {
      yield* job.run(database)
      job.failures = 0
      job.dueMs = clock.monotonicMs() + job.intervalMs
    } catch (error) {
      if (this.#context.signal.aborted || !isDatabaseError(error)) throw error
      await this.#disconnect()
      const state = error instanceof SqlError ? error.state : undefined
      // The server's message may quote the query.
      const reason = isQuerySecret ? `${state ?? 'a temporary error'}; query.masked hides the message` : error.message
      const message = `${job.name} failed: ${reason}`
      if (state === SYNTAX_ERROR) throw new Error(message)
      if (++job.failures === queryAttempts) throw new Error(`${message} (query.retry.attempts is ${queryAttempts})`)
      const delayMs = Math.max(Math.min(job.intervalMs, backoffMs), RETRY_MS_MIN)
      this.#context.log(`${message}; the next attempt follows in ${delayMs} ms`, 'WARN')
      job.dueMs = clock.monotonicMs() + delayMs
      if (state === UNDEFINED_TABLE) this.#search.dueMs = clock.monotonicMs()
    }
  }

  async *#updateInputs(database: Database): AsyncGenerator<SourceRecord[]> {
    const settings = this.#settings
    this.#initialTimeUs ??= settings.startsNow ? await databaseTimeUs(database) : settings.initialTimeUs
    const inputs = settings.query === '' ? yield* this.#findInputs(database) : [queryInput(settings)]
    const selects = new Set(inputs.map(({ select }) => select))
    for (const select of this.#polls.keys()) {
      if (!selects.has(select)) this.#polls.delete(select)
    }
    for (const input of inputs) {
      if (!this.#polls.has(input.select)) yield* this.#add(input)
    }
  }

  async *#findInputs(database: Database): AsyncGenerator<SourceRecord[], Input[]> {
    const settings = this.#settings
    const found = await findTables(database, settings)
    if (!this.#hasStarted && settings.blacklist.length + settings.excluded.length > 0) {
      const stored = await this.#context.offsetOf(EXCLUSIONS_PARTITION)
      const offset = checkExcludedTables(found, settings, stored)
      if (offset.matched !== stored?.matched)
        yield [{ isOffsetOnly: true, storesOffsets: true, value: null, partition: EXCLUSIONS_PARTITION, offset }]
    }
    const { all, own } = chooseTables(found, settings, this.#warn)
    if (!this.#hasStarted && settings.hasTimes) yield* this.#decideSweep(all)
    this.#hasStarted = true
    return own
  }

  /** A source that has offsets but no decision is inherited, and its readers may take each record for a new row. */
  async *#decideSweep(inputs: readonly Input[]): AsyncGenerator<SourceRecord[]> {
    const readDecision = async () => (await this.#context.offsetOf(SWEEP_PARTITION))?.isSwept
    let stored = await readDecision()
    let isInherited = false
    if (stored === undefined) {
      for (const input of inputs) isInherited ||= (await this.#readPosition(input)).stored !== undefined
      // The offset may be from another task of a new source, which has then stored its decision first.
      stored = await readDecision()
    }
    const isSwept = this.#settings.isSwept ?? (stored === undefined ? !isInherited : stored === true)
    this.#isSwept = isSwept
    if (isSwept !== stored)
      yield [{ isOffsetOnly: true, storesOffsets: true, value: null, partition: SWEEP_PARTITION, offset: { isSwept } }]
  }

  /** Returns the stored position, and the partition to which later ones are written. */
  async #readPosition({ partitions }: Input): Promise<{ partition: ConnectObject; stored?: Position }> {
    const { hasIds, hasTimes } = this.#settings
    for (const candidate of hasIds || hasTimes ? partitions : []) {
      const offset = await this.#context.offsetOf(candidate)
      if (offset === undefined || Object.keys(offset).length === 0) continue
      return { partition: 'protocol' in candidate ? candidate : partitions[0], stored: parsePosition(offset) }
    }
    return { partition: partitions[0] }
  }

  async *#add(input: Input): AsyncGenerator<SourceRecord[]> {
    const settings = this.#settings
    const { hasIds, hasTimes } = settings
    const { partition, stored } = await this.#readPosition(input)
    const initialTimeUs = stored !== undefined && !settings.isAiven ? 0n : this.#initialTimeUs
    const start = {
      timeUs: hasTimes ? (stored?.timeUs ?? initialTimeUs) : undefined,
      id: hasIds ? (stored?.id ?? settings.initialId) : undefined
    }
    // Otherwise a restart before the first row would start at a later time, and skip the rows in between.
    if (stored === undefined && hasTimes && settings.startsNow)
      yield [{ isOffsetOnly: true, value: null, partition, offset: formatPosition(start) }]
    const covered = hasTimes ? await this.#context.offsetOf(lookbackPartition(input)) : undefined
    const checkpoint = covered && parseCheckpoint(covered)
    const { clock } = this.#world
    const isSwept = this.#isSwept
    const onUpdated = !isSwept && settings.isSwept === undefined ? () => this.#reportUnswept(input) : undefined
    const options = { input, settings, partition, start, checkpoint, isSwept, onUpdated }
    const poller = new Poller({ ...options, clock, countTables: () => this.#polls.size, warn: this.#warn })
    this.#polls.set(input.select, {
      name: `the poll of ${input.name}`,
      get intervalMs() {
        return poller.isWaiting ? Math.min(settings.pollMs, RECHECK_MS) : settings.pollMs
      },
      run: (database) => poller.poll(database),
      dueMs: this.#world.clock.monotonicMs(),
      failures: 0
    })
  }

  #reportUnswept({ name }: Input): void {
    if (this.#unswept.has(name)) return
    this.#unswept.add(name)
    const message = `Updates of ${[...this.#unswept].join(', ')} are sent only if they set a recent timestamp, because the offsets were stored without timestamp.sweep. To send every update, set timestamp.sweep=true. To keep this behaviour, set it to false`
    this.#context.reportOmissions?.(message)
    this.#warn(message)
  }

  async #connection(): Promise<Database> {
    const { address, searchPath, connectionAttempts, backoffMs } = this.#settings
    const { signal } = this.#context
    // Losing an idle connection does not count as a failed poll.
    await this.#database?.query('SELECT 1').catch(() => this.#disconnect())
    for (let attempt = 1; this.#database === undefined; attempt++) {
      try {
        this.#database = await connect({ world: this.#world, driver: await loadDriver(), address, signal })
        // A query sees the rows and the text of intervals that its role sees elsewhere.
        const { row_security, IntervalStyle, ...shared } = SOURCE_SETTINGS
        const settings = { ...shared, application_name: POLLING_APPLICATION }
        this.#database.settings = searchPath === null ? settings : { ...settings, search_path: searchPath }
      } catch (error) {
        await this.#disconnect()
        if (signal.aborted || !isDatabaseError(error)) throw error
        // The worker would retry after a RetriableError.
        if (attempt >= connectionAttempts) throw new Error(`${error.message} (connection.attempts is ${attempt})`)
        this.#context.log(`${error.message}; the next attempt follows in ${backoffMs} ms`, 'WARN')
        await sleep(this.#world, backoffMs, signal)
      }
    }
    return this.#database
  }

  async #disconnect(): Promise<void> {
    await this.#database?.close()
    this.#database = undefined
  }

  readonly #warn = (message: string): void => {
    if (this.#warnings.has(message) || this.#warnings.size === WARNINGS_MAX) return
    this.#warnings.add(message)
    this.#context.log(message, 'WARN')
  }
}
