// Deletes the dead letters of retried and removed jobs from the failed-jobs topics that this broker leads
// (docs/internals/queue.md). The requests are in the log, so they outlive their caller and any leader.
//
// Only the start of a log can be deleted, so an erasure first copies the older jobs that stay failed. A copy must never
// follow a resolution record of its job: a client could delete that record, and the job would be failed again.
import {
  type BacklogRecord,
  classifyFailedRecord,
  ErrorCode,
  FAILED_JOBS_SUFFIX,
  type FailedLetter,
  parseFailedJob,
  RecordBatchBuilder,
  toMovedHeaders
} from '@odradek/protocol'
import type { TimerHandle, World } from '@odradek/world'
import type { ClusterView } from '../../cluster/cluster-view.ts'
import type { Partition } from '../../replica/partition.ts'
import { type FailedJobTable, type FailedJobTables, readLetters } from './failed-jobs.ts'
import { viewLog } from './log-view.ts'
import { decode, type GroupView, readBatches } from './unfinished-records.ts'

/** One round covers all calls since the last one. */
const INTERVAL_MS = 20_000
const COMMIT_POLL_MS = 100
const COPY_LIMITS = { limit: 1000, bytesMax: 256 * 1024 }
const TAIL_READS_MAX = 1000
const LOGGER = 'odradek.queue.FailedJobCleanups'

export class FailedJobCleanups {
  readonly #cluster: ClusterView
  readonly #tables: FailedJobTables
  readonly #running = new Map<Partition, PartitionCleanup>()
  #isClosed = false

  constructor(cluster: ClusterView, tables: FailedJobTables) {
    this.#cluster = cluster
    this.#tables = tables
  }

  onRole(partition: Partition): void {
    if (this.#isClosed || partition.partition !== 0 || !partition.topic.endsWith(FAILED_JOBS_SUFFIX)) return
    if (this.#running.get(partition)?.isCurrent) return

    this.#running.get(partition)?.close()
    this.#running.delete(partition)
    if (partition.checkLeader() !== ErrorCode.NONE) return
    this.#running.set(partition, new PartitionCleanup(this.#cluster, this.#tables, partition))
  }

  close(): void {
    this.#isClosed = true
    for (const cleanup of this.#running.values()) cleanup.close()
    this.#running.clear()
  }
}

/** The jobs that have a record, committed or not, between the table's end and `endOffset`. */
interface Tail {
  readonly ids: Set<string>
  endOffset: number
}

/** Lasts for one leader epoch. */
class PartitionCleanup {
  readonly #cluster: ClusterView
  readonly #world: World
  readonly #tables: FailedJobTables
  readonly #partition: Partition
  readonly #leaderEpoch: number
  #timer: TimerHandle | undefined
  #isClosed = false
  /** The requests before this offset are fulfilled. */
  #cleanedOffset = 0

  constructor(cluster: ClusterView, tables: FailedJobTables, partition: Partition) {
    this.#cluster = cluster
    this.#world = cluster.world
    this.#tables = tables
    this.#partition = partition
    this.#leaderEpoch = partition.leaderEpoch
    this.#schedule()
  }

  get isCurrent(): boolean {
    return !this.#isClosed && this.#partition.checkLeader(this.#leaderEpoch) === ErrorCode.NONE
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #schedule(): void {
    this.#timer = this.#world.timers.schedule(INTERVAL_MS, async () => {
      try {
        await this.#run()
      } catch (error) {
        const message = `Removed jobs could not be erased from ${this.#partition.topic}; trying again`
        if (this.isCurrent) this.#world.logger.log('WARN', LOGGER, message, error)
      }
      if (this.isCurrent) this.#schedule()
    })
  }

  /** With several partitions, the resolution records may belong to dead letters that this broker does not have. */
  get #canDelete(): boolean {
    const { topic, log } = this.#partition
    return this.isCurrent && log.config.isDelete && this.#cluster.image.topic(topic)?.partitions.size === 1
  }

  async #run(): Promise<void> {
    const { log } = this.#partition
    if (log.lastStableOffset <= this.#cleanedOffset || !this.#canDelete) return

    const betweenSlices = this.#world.scheduler.slices('delivery')
    const pause = async () => {
      await betweenSlices()
      if (!this.isCurrent) throw new Error('the leader has changed')
    }
    const table = await this.#tables.updateForCleanup(this.#partition, pause)
    const { index, removals, nextOffset } = table
    // A retention erases the removed jobs too. Copies would outlive it, because a segment expires with its newest record.
    const listUnerased = (ids: Iterable<string>) =>
      log.config.retentionMs < 0 ? [...ids].filter((id) => index.hasLetter(id)) : []
    const unerased = listUnerased(removals.keys())

    if (unerased.length > 0) {
      await this.#copy(table, index.listBeforeResolved(), pause)
      await this.#awaitCopies()
      await this.#tables.updateForCleanup(this.#partition, pause)
    }
    if (unerased.length > 0 || table.requestOffset >= this.#cleanedOffset) await this.#trim(table)
    if (listUnerased(unerased).length === 0) this.#cleanedOffset = nextOffset
  }

  async #copy(table: FailedJobTable, letters: readonly FailedLetter[], pause: () => Promise<void>): Promise<void> {
    const { log } = this.#partition
    const view = { ...viewLog(log, pause), isCommitted: false }
    const tail: Tail = { ids: new Set(), endOffset: table.nextOffset }

    for (let at = 0; at < letters.length;) {
      const records = await readLetters(view, letters.slice(at, at + COPY_LIMITS.limit), COPY_LIMITS)
      // Someone else has deleted the start of the log.
      if (records.length === 0) return

      for (let reads = 0; tail.endOffset < log.logEndOffset; reads++) {
        if (reads === TAIL_READS_MAX) throw new Error('the topic grows faster than it is read')
        await readTail(view, tail)
      }
      // No await may separate the last read of the tail from the append.
      if (!this.isCurrent) return
      const stillFailed = records.filter(({ offset }, index) => {
        const letter = letters[at + index]
        return offset >= log.logStartOffset && table.index.isFailedAt(letter.id, letter) && !tail.ids.has(letter.id)
      })
      this.#append(stillFailed)
      tail.endOffset = log.logEndOffset
      at += records.length
      await log.writer.whenWritten(log.logEndOffset)
    }
  }

  /** The copies get their offsets here, like a follower's records, so that the added header cannot exceed a limit. */
  #append(letters: readonly BacklogRecord[]): void {
    const { log } = this.#partition
    const bytesMax = Math.min(log.config.maxMessageBytes, COPY_LIMITS.bytesMax)
    const copies = letters.map((letter) => ({ ...letter, headers: toMovedHeaders({ ...letter, partition: 0 }) }))

    for (let at = 0; at < copies.length;) {
      // A large job may have fitted into the topic only with compression.
      const compression = (copies[at].value?.length ?? 0) > bytesMax / 2 ? 'gzip' : 'none'
      const position = { baseOffset: log.logEndOffset, partitionLeaderEpoch: this.#leaderEpoch }
      const builder = new RecordBatchBuilder({ ...position, compression })
      for (; at < copies.length; at++) {
        const { timestamp, key, value, headers } = copies[at]
        if (!builder.hasRoomFor(bytesMax, key, value, headers)) break
        builder.append(timestamp, key, value, headers)
      }

      const now = this.#world.clock.now()
      const { errorCode, message } = this.#partition.append(builder.close(), { origin: 'replication', now })
      if (errorCode !== ErrorCode.NONE) throw new Error(message ?? `the log refused a copy with error ${errorCode}`)
    }
  }

  /** Only saves a round: the table has no uncommitted copy, so the trim keeps the original of one. */
  async #awaitCopies(): Promise<void> {
    const { log } = this.#partition
    const { logEndOffset } = log
    for (let ms = 0; ms < INTERVAL_MS && this.isCurrent && log.lastStableOffset < logEndOffset; ms += COMMIT_POLL_MS) {
      await new Promise<void>((resolve) => this.#world.timers.schedule(COMMIT_POLL_MS, resolve))
    }
  }

  async #trim(table: FailedJobTable): Promise<void> {
    const { log } = this.#partition
    const offset = table.index.findFirstNeededOffset(table.nextOffset)
    if (offset <= log.logStartOffset || !this.isCurrent) return

    // A power loss must not keep the deletion and lose the copies.
    await log.flush()
    if (!this.#canDelete || !log.advanceLogStartOffset(offset)) return
    table.index.forgetBefore(offset)
    this.#partition.wakeFetches()
    await log.directory.keepLogStarts()
  }
}

async function readTail(view: GroupView, tail: Tail): Promise<void> {
  const { log } = view
  const { logEndOffset } = log
  await log.writer.whenWritten(logEndOffset)

  const unread = { firstOffset: Math.max(tail.endOffset, log.logStartOffset), lastOffset: logEndOffset - 1 }
  for await (const batches of readBatches(view, [unread])) {
    for (const stored of batches.flatMap((batch) => decode(view, batch))) {
      const record = { ...stored, partition: 0 }
      const kind = classifyFailedRecord(record)
      if (kind === 'resolution') tail.ids.add(String(record.headers[0].value))
      if (kind === 'letter') tail.ids.add(parseFailedJob(record).id)
    }
  }
  tail.endOffset = logEndOffset
}
