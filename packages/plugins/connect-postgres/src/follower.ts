// Follows the replication stream. Between transactions it applies catalog polls and publishes snapshot chunks.

import type { SourceRecord } from '@odradek/connect'
import { Changes } from './changes.ts'
import { RESELECTED_BYTES_MAX } from './columns/large-values.ts'
import { ContentionError, SqlError } from './database.ts'
import { heartbeatRecord } from './notices.ts'
import type { Message } from './pgoutput.ts'
import { type Batch, formatLsn, type Position, toOffset } from './position.ts'
import { publishTables } from './publication.ts'
import { ReplicationStream } from './replication.ts'
import { connect, type Session } from './session.ts'
import type { SignalTopic } from './signal-topic.ts'
import { verifySlot } from './slot.ts'
import type { Snapshot } from './snapshots/blocking.ts'
import type { BlockingGate } from './snapshots/blocking-gate.ts'
import { IncrementalSnapshots } from './snapshots/incremental.ts'
import type { Omission } from './tables/findings.ts'
import { findOmissions } from './tables/omissions.ts'
import { applyPoll, type CatalogPoll, readCatalog, scheduleNewTables } from './tables/poll.ts'
import { withRestrictions } from './tables/restrictions.ts'
import { qualifiedName } from './tables/state.ts'
import { isStreamOutdated } from './tables/stream-cache.ts'

const POLL_LOCK_TIMEOUT_MS = 100
const POLL_RETRY_MS = 1000

interface FollowOptions {
  /** Stop at the position of this snapshot. Its transaction occupies the SQL connection. */
  readonly snapshot?: Snapshot
  readonly signals?: SignalTopic | undefined
  /** Stop when its snapshot is due. */
  readonly gate?: BlockingGate
}

export class Follower {
  readonly #session: Session
  readonly #options: FollowOptions
  readonly #changes: Changes
  readonly #chunks: IncrementalSnapshots
  #records: SourceRecord[] = []
  #reported: Position
  #reportedMs: number
  #heartbeatMs = Number.NEGATIVE_INFINITY
  #pollDueMs = Number.NEGATIVE_INFINITY
  #pending: { readonly poll: CatalogPoll; readonly readAt: Position } | undefined
  /** By table id, the name in the stream's last description. */
  readonly #describedNames = new Map<number, string>()
  /** Whether the stream must be replaced, because pgoutput has missed a change of the catalog. */
  #isOutdated = false

  constructor(session: Session, start: Position, options: FollowOptions) {
    this.#session = session
    this.#options = options
    this.#changes = new Changes(session, start, options.snapshot)
    this.#chunks = new IncrementalSnapshots(session)
    this.#reported = start
    this.#reportedMs = session.world.clock.monotonicMs()
  }

  async *run(): AsyncGenerator<Batch, Position> {
    const changes = this.#changes
    const { snapshot, gate } = this.#options
    const stream = await this.#open()
    try {
      for (let isDone = false; !isDone;) {
        if (snapshot === undefined) await this.#pollIfDue()
        const messages = await stream.take({ waits: !this.#hasWork() })
        // These messages may be later than a snapshot that was exported meanwhile. The next stream repeats them.
        if (await gate?.isDue(changes.position)) break

        changes.expect(messages)
        // A busy stream may always end its messages within a transaction.
        const lastBoundary = messages.findLast(({ kind }) => kind === 'commit')
        for (const message of messages) {
          if (await this.#handle(message)) yield this.#takeBatch()
          isDone = snapshot !== undefined && changes.position.lsn >= snapshot.lsn
          if (isDone) break
          if (message === lastBoundary && this.#hasWork()) yield* this.#work()
          if (this.#isOutdated) break
        }
        if (this.#hasWork()) yield* this.#work()
        if (this.#isOutdated) break

        yield* this.#reportWaits()
        if (await this.#tick()) yield this.#takeBatch()
        isDone ||= (await gate?.isDue(changes.position)) === true
      }
      yield this.#takeBatch()
      return changes.position
    } finally {
      await stream.close()
    }
  }

  async #open(): Promise<ReplicationStream> {
    const session = this.#session
    const { world, settings, storedLsn } = session
    const { slot, publication } = settings
    const start = this.#changes.position
    await verifySlot(session, start)
    const database = await connect(session, { replication: 'database' })
    const hasMessages = settings.format === 'debezium' && session.serverVersion >= 140_000
    session.context.log(`streaming from ${formatLsn(start.lsn)}`)
    return new ReplicationStream(world, database, { slot, publication, startLsn: start.lsn, storedLsn, hasMessages })
  }

  /** Returns whether the batch must end. A changed table state is stored before the records that depend on it. */
  async #handle(message: Message): Promise<boolean> {
    const changes = this.#changes
    const { registry } = changes.position
    if (message.kind === 'relation') this.#describedNames.set(message.relation.id, qualifiedName(message.relation))
    this.#chunks.observe(message)
    this.#records.push(...(await changes.toRecords(message)))
    const isFull =
      this.#records.length >= this.#session.settings.batchSize || changes.reselectedBytes >= RESELECTED_BYTES_MAX
    if (changes.position.registry === registry) return isFull

    this.#pollDueMs = Number.NEGATIVE_INFINITY
    return true
  }

  async *#reportWaits(): AsyncGenerator<Batch> {
    const start = this.#changes.position
    this.#changes.position = (await this.#options.gate?.reportWaits(start)) ?? start
    if (this.#changes.position !== start) yield { ...this.#takeBatch(), isBarrier: true }
  }

  #hasWork(): boolean {
    const { position, isBetweenTransactions } = this.#changes
    if (this.#options.snapshot !== undefined || !isBetweenTransactions || this.#isOutdated) return false
    return this.#pending === undefined ? this.#chunks.isDue(position) : position.lsn >= this.#pending.poll.lsn
  }

  async *#work(): AsyncGenerator<Batch> {
    const changes = this.#changes
    if (this.#records.length > 0) yield this.#takeBatch()
    if (this.#pending !== undefined) {
      const { poll, readAt } = this.#pending
      const start = changes.position
      this.#pending = undefined
      const applied = applyPoll(this.#session, start, poll, readAt)
      changes.position = scheduleNewTables(this.#session, applied, poll)
      const { serverVersion } = this.#session
      this.#isOutdated = isStreamOutdated({
        from: start,
        to: applied,
        describedNames: this.#describedNames,
        serverVersion
      })
      if (changes.position !== start) yield this.#takeBatch()
    }
    if (this.#isOutdated || !this.#chunks.isDue(changes.position)) return

    const start = changes.position
    changes.position = yield* this.#chunks.step(start)
    if (changes.position !== start) yield this.#takeBatch()
  }

  /** A table that a migration has locked postpones the poll, and does not stall the stream. */
  async #pollIfDue(): Promise<void> {
    const session = this.#session
    const { database, settings, world } = session
    const isDue = this.#chunks.needsPoll || world.clock.monotonicMs() >= this.#pollDueMs
    if (this.#pending !== undefined || !isDue) return

    const changes = this.#changes
    this.#chunks.needsPoll = false
    let unpublished: Omission[] | undefined
    const poll = await database.withSettings({ lock_timeout: String(POLL_LOCK_TIMEOUT_MS) }, async () => {
      unpublished = await publishTables(session, false).catch(ignoreContention)
      return await readCatalog(session, changes.position).catch(ignoreContention)
    })
    this.#pollDueMs = world.clock.monotonicMs() + (poll === undefined ? POLL_RETRY_MS : settings.tablePollMs)
    if (poll === undefined) return

    if (unpublished !== undefined) {
      const omissions = [...unpublished, ...(await findOmissions(session, poll.tables))]
      for (const { message, isLatent } of omissions) {
        if (!isLatent) session.warn(message)
      }
      changes.position = session.omissions.onPoll(changes.position, omissions)
    }
    changes.position = withRestrictions(settings, changes.position, poll.tables)
    this.#pending = { poll, readAt: changes.position }
  }

  /** Handles signals and heartbeats. Returns whether a batch is due. */
  async #tick(): Promise<boolean> {
    const { settings, world } = this.#session
    const { signals, snapshot } = this.#options
    const changes = this.#changes
    if (signals !== undefined) changes.position = await signals.follow(changes.position)

    const nowMs = world.clock.monotonicMs()
    if (snapshot === undefined && nowMs - this.#heartbeatMs >= settings.heartbeatMs) {
      this.#records.push(...(await heartbeat(this.#session, changes.position)))
      this.#heartbeatMs = nowMs
    }
    if (this.#records.length > 0 || changes.position.registry !== this.#reported.registry) return true
    return changes.position !== this.#reported && nowMs - this.#reportedMs >= settings.heartbeatMs
  }

  #takeBatch(): Batch {
    const batch = { records: this.#records, position: this.#changes.position }
    this.#records = []
    this.#changes.reselectedBytes = 0
    this.#reported = batch.position
    this.#reportedMs = this.#session.world.clock.monotonicMs()
    return batch
  }
}

function ignoreContention(error: unknown): undefined {
  if (!(error instanceof ContentionError)) throw error
}

async function heartbeat(session: Session, position: Position): Promise<SourceRecord[]> {
  const { heartbeatQuery, hasHeartbeatRecords } = session.settings
  try {
    if (heartbeatQuery !== '') await session.database.runScript(heartbeatQuery)
  } catch (error) {
    if (!(error instanceof SqlError)) throw error
    session.warn(`heartbeat.action.query failed: ${error.message}`)
  }
  return hasHeartbeatRecords ? [heartbeatRecord(session, toOffset(position))] : []
}
