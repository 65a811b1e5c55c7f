// Decides when one task's table has to be compared with its topic, and holds the partition meanwhile.
//
// A hold moves the consumer back to the start of the poll that raised the suspicion, and the notes change only when the
// hold ends. No commit can therefore pass a missed tombstone: after a crash, the next owner meets the same evidence.
import type { Consumer } from '@odradek/client'
import {
  decideRemovals,
  type FetchedSpan,
  INSPECT,
  NO_COVERAGE,
  partitionKey,
  readTopicCleanup,
  type Waiter,
  type WorkTracker
} from '@odradek/client/internal'
import { sleep } from '@odradek/world'
import { requireAcceptedLosses } from '../upgrade/problems.ts'
import { TableNotes } from './table-notes.ts'
import { listStoredKeys, type RepairOptions, TableRepair } from './table-repair.ts'

export interface WatchOptions extends Omit<RepairOptions, 'notes'> {
  readonly consumer: Consumer
  readonly work: WorkTracker
  /** The `delete.retention.ms` of topics, with the monotonic time at which it was read. */
  readonly retentions: Map<string, { readonly retentionMs: number; readonly atMs: number }>
}

interface Position {
  readonly offset: number
  readonly topicId: string | undefined
  /** The end of the log, if the consumer knows it. */
  readonly logEnd: number | undefined
}

const RETENTION_CACHE_MS = 300_000
const RETRY_MS = 1000
const loggerName = 'odradek.streams'

export class TableWatch {
  readonly #options: WatchOptions & RepairOptions
  readonly #notes: TableNotes
  readonly #failures: Waiter
  #held: Position | undefined
  #failure: { readonly error: unknown } | undefined
  /** The table starts without an offset of its own, so its notes are outdated. */
  #isNew: boolean
  /** The origin of the table's rows is still to be determined. */
  #needsOrigin: boolean
  #topicId: string | undefined
  /** The end of the log at the table's first fetch or last comparison. */
  #backlogEnd = 0
  /** The end of the log at the wall-clock time `atMs`, until the task has processed the records before it. */
  #target: { readonly offset: number; readonly atMs: number } | undefined

  constructor(options: WatchOptions) {
    this.#notes = new TableNotes(options.task.metadata, options.topic)
    this.#options = { ...options, notes: this.#notes }
    const { task, topic, partition, work, signal } = options
    // A partition has no time before its first record, or after a tool has set its offset.
    this.#isNew = task.queues.front(options).time < 0
    this.#needsOrigin =
      this.#isNew || (this.#notes.get('hasOwnRows') ?? this.#notes.get('hasForeignRows')) === undefined
    const message = `The table of ${partitionKey(topic, partition)} waits until it can be compared with its topic`
    this.#failures = work.waiter({ kind: 'table repair', topic, message, loggerName })
    signal.addEventListener('abort', () => this.#failures.end(), { once: true })
  }

  get isHeld(): boolean {
    return this.#held !== undefined
  }

  /** Call it after each poll. If the partition is then held, the poll's records must be dropped. */
  check(spans: readonly FetchedSpan[]): void {
    if (this.#failure !== undefined) throw this.#failure.error
    if (this.#held !== undefined) {
      if (spans.length > 0) this.#rewind(this.#held)
      return
    }

    const { assignment, isolation } = this.#options.consumer[INSPECT]
    const state = assignment.require(this.#options)
    if (!state.hasPosition) return
    const lag = state.lag(isolation)
    const position = {
      offset: spans.at(0)?.offset ?? state.position.offset,
      topicId: state.topicId,
      logEnd: lag === undefined ? undefined : state.position.offset + lag
    }
    this.#checkOrigin(position)
    if (spans.length > 0 && !this.isHeld) this.#checkRemovals(position, spans)
    if (this.isHeld) return

    const dueOffset = this.#notes.get('dueOffset') ?? 0
    const isDue = dueOffset > (this.#notes.get('comparedOffset') ?? 0) && position.offset >= dueOffset
    if (isDue) this.#hold(position, () => this.#repair(position))
    else this.#renew(position)
    if (!isDue && spans.length > 0) this.#failures.end()
  }

  /** Notes whether the table has rows that may not have come from this topic. */
  #checkOrigin(position: Position): void {
    const { task, table, host } = this.#options
    const notes = this.#notes
    const { topicId = this.#topicId } = position
    const isRecreated = topicId !== (this.#topicId ?? topicId)
    this.#topicId = topicId
    if (!this.#needsOrigin && !isRecreated) return

    if (this.#isNew || isRecreated) {
      notes.clear()
      notes.set('upToDateMs', host.world.clock.now())
      this.#target = undefined
    }
    const settle = (hasForeignRows: boolean): void => {
      notes.set(hasForeignRows ? 'hasForeignRows' : 'hasOwnRows', 1)
      // An idle table commits no new offset.
      task.fills.hasUncommittedWork ||= !this.#isNew
      this.#isNew = false
      this.#needsOrigin = false
    }
    const compare = async (): Promise<void> => {
      const repair = new TableRepair(this.#options, position)
      // A table that cannot delete rows anyway does not wait for a comparison after an upgrade.
      if (!this.#isNew && (await repair.findSetupDoubt()) !== undefined) this.#needsOrigin = false
      else settle(await repair.hasMissingRows())
    }
    // The queue may still have records of the deleted topic.
    if (isRecreated) settle(true)
    else if (listStoredKeys(task, table).every(isEmpty)) settle(false)
    else this.#hold(position, compare)
  }

  #checkRemovals(position: Position, spans: readonly FetchedSpan[]): void {
    const { host, topic, retentions, signal } = this.#options
    const { clock } = host.world
    if (this.#notes.get('coveredOffset') === undefined) {
      const { endOffset = 0, cleanedOffset = 0 } = spans[0].removals ?? {}
      this.#notes.set('coveredOffset', Math.max(endOffset, cleanedOffset))
      this.#backlogEnd = position.logEnd ?? 0
    }

    const known = retentions.get(topic)
    const isKnown = known !== undefined && clock.monotonicMs() - known.atMs < RETENTION_CACHE_MS
    const { verdict } = decideRemovals({
      coverage: { ...NO_COVERAGE, cleanedOffset: this.#notes.get('coveredOffset') ?? 0 },
      spans,
      // A time in the future comes from a wrong clock, and proves no more than a missing one.
      ageMs: Math.abs(clock.now() - (this.#notes.get('upToDateMs') ?? 0)),
      tombstoneRetentionMs: isKnown ? known.retentionMs : 0
    })
    if (verdict === 'complete') return

    if (verdict === 'missed') {
      const removedOffset = Math.max(...spans.map(({ removals }) => removals?.endOffset ?? 0))
      this.#hold(position, () => this.#repair(position, removedOffset))
    } else if (!isKnown) {
      this.#hold(position, async () => {
        const { tombstoneRetentionMs } = await readTopicCleanup(host.admin, topic, { signal })
        retentions.set(topic, { retentionMs: tombstoneRetentionMs, atMs: clock.monotonicMs() })
      })
    }
    // A backlog that takes longer than the topic keeps its tombstones is compared once at its end, and not at each gap.
    else if (position.offset < this.#backlogEnd) this.#notes.raise('dueOffset', this.#backlogEnd)
    else this.#hold(position, () => this.#repair(position))
  }

  /** `removedOffset` is given if a broker has reported the removal. */
  async #repair(position: Position, removedOffset?: number): Promise<void> {
    const { host, table, topic, partition, signal } = this.#options
    const notes = this.#notes
    const beginMs = host.world.clock.now()
    const mayStop = removedOffset !== undefined && table.hasChangelog
    const result = await new TableRepair(this.#options, position).run({ needsProof: mayStop })
    signal.throwIfAborted()
    const name = partitionKey(topic, partition)

    if (result.deletedCount > 0) {
      const message = `The table of ${name} has deleted the rows whose tombstones compaction had removed: ${result.deletedCount}`
      host.world.logger.log('INFO', loggerName, message)
    }
    if (result.doubt !== undefined && mayStop) {
      const message = `The table of ${topic} may keep deleted rows: compaction removed tombstones or transaction markers of ${name} before they were read. The table has keys that the topic lacks, but cannot tell which were deleted, because ${result.doubt}. To rebuild the table, run kafka-streams-application-reset. To prevent further losses, give the topic a delete.retention.ms that outlasts any stop or lag`
      requireAcceptedLosses(host, [{ topic, message }])
    }

    this.#backlogEnd = Math.max(result.endOffset, position.logEnd ?? 0, position.offset + 1)
    this.#target = undefined
    notes.raise('coveredOffset', removedOffset ?? 0)
    notes.set('upToDateMs', beginMs)
    notes.set('comparedOffset', position.offset)
    // Compaction may remove these tombstones at any moment. Deleting their rows now would hide them from earlier records.
    notes.raise('dueOffset', result.awaitedOffset)
  }

  /** Advances `upToDateMs` when the task has processed an earlier end of the log, so that a small lag does not stop it. */
  #renew({ offset, logEnd }: Position): void {
    const { task, consumer, host } = this.#options
    const processedOffset = task.queues.front(this.#options).offset ?? offset
    if (this.#target !== undefined && processedOffset >= this.#target.offset) {
      this.#notes.set('upToDateMs', this.#target.atMs)
      this.#target = undefined
    }

    const { assignment, fetcher } = consumer[INSPECT]
    const agoMs = host.world.clock.monotonicMs() - fetcher.endSeenAtMs(assignment.require(this.#options))
    if (logEnd !== undefined && Number.isFinite(agoMs))
      this.#target ??= { offset: logEnd, atMs: Math.floor(host.world.clock.now() - agoMs) }
  }

  #hold(position: Position, action: () => Promise<void>): void {
    const { queues } = this.#options.task
    queues.setDraining(this.#options, true)
    this.#held = position
    this.#rewind(position)
    this.#attempt(action).then(
      () => {
        this.#held = undefined
        queues.setDraining(this.#options, false)
      },
      (error) => {
        this.#failure = { error }
      }
    )
  }

  #rewind({ offset, topicId }: Position): void {
    const { consumer, topic, partition } = this.#options
    consumer.seek({ topic, partition }, { offset, inTopicId: topicId })
    consumer.pause([{ topic, partition }])
  }

  /** After a transient failure, the next fetch brings the same evidence, unless the log was truncated or recreated. */
  async #attempt(action: () => Promise<void>): Promise<void> {
    const { host, signal } = this.#options
    try {
      await action()
      this.#failures.end()
    } catch (error) {
      if (signal.aborted || !(error as { readonly retriable?: boolean } | undefined)?.retriable) throw error
      this.#failures.report(error)
      await sleep(host.world, RETRY_MS, signal)
    }
  }
}

function isEmpty(store: ReturnType<typeof listStoredKeys>[number]): boolean {
  const [first] = store.entries()
  return first === undefined
}
