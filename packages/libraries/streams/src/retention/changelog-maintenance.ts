// Schedules the tombstones and rewrites for the changelogs of one thread. Between commits, one consumer reads the
// changelog whose pass is due. Each commit first writes the records that are ready, separately from the records of the
// application. A rejection therefore affects nothing else, and only changes the duties for that changelog.
import { errorText } from '@odradek/base'
import { type Consumer, KafkaError } from '@odradek/client'
import type { OutgoingRecord } from '../processor/record.ts'
import type { StreamTask } from '../processor/task.ts'
import type { ChangelogHost } from '../restore/restorer.ts'
import type { TaskChangelog } from '../restore/task-changelog.ts'
import { segmentedState } from '../state/segments.ts'
import { isRecoverable, type RecordCollector } from '../thread/record-collector.ts'
import { requireAcceptedLosses } from '../upgrade/problems.ts'
import { ChangelogCleaner, MARKER_PREFIX, markerName } from './changelog-cleaner.ts'
import { ChangelogRewriter } from './changelog-rewriter.ts'
import type { ChangelogTopic } from './changelog-topic.ts'
import { describeLoss } from './expired-state.ts'
import { type MaintenanceBatch, type OwnedChangelog, withTimestamp } from './maintenance-records.ts'

interface Maintained extends OwnedChangelog {
  readonly cleaner: ChangelogCleaner
  readonly rewriter: ChangelogRewriter
}

/** A thread commits early when it has collected this many expired keys. */
const KEYS_MAX = 20_000
/** A commit takes no further rewrites once it has this many records. */
const RECORDS_MAX = 10_000
/** Limits how long rejections delay a commit. */
const ATTEMPTS_MAX = 8
const TOO_LARGE = ['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE']

const isRetriable = (error: unknown): boolean => error instanceof KafkaError && error.retriable
const recordBytes = ({ key, value }: OutgoingRecord): number => (key?.length ?? 0) + (value?.length ?? 0)

export class ChangelogMaintenance {
  readonly #host: ChangelogHost
  #changelogs: Maintained[] = []
  #consumer: Consumer | undefined
  /** The pass in progress, and the offset that the consumer reads next. */
  #pass: { readonly changelog: Maintained; position?: number } | undefined
  /** True if the last step has made progress, so that the next one should follow without a wait. */
  hasWork = false
  /** True if records are ready that should not wait for the commit interval. */
  wantsCommit = false

  constructor(host: ChangelogHost) {
    this.#host = host
  }

  /**
   * Takes over the changelogs of a restored task. Throws if they have lost state, unless that is accepted. `topics` is
   * by store.
   */
  add(task: StreamTask, changelogs: readonly TaskChangelog[], topics?: ReadonlyMap<string, ChangelogTopic>): void {
    this.#checkLosses(task, changelogs)
    const markers: string[] = []
    for (const restored of changelogs) {
      const { store, topic, partition, details } = restored
      const state = segmentedState(store)
      const marker = markerName(topic, details.topicId)
      const offset = task.metadata.get(marker) ?? 0

      const shared = topics?.get(store.name)
      if (state === undefined || shared === undefined) continue
      const owned = { task, topic, partition, state, shared }
      // Once the cleaner has passed the log start, the changelog has every entry that the store needs.
      const isIncomplete = offset <= (restored.task.onlyCopies.get(store.name) ?? -1)
      const rewriter = new ChangelogRewriter(owned, { isIncomplete })
      this.#changelogs.push({ ...owned, rewriter, cleaner: new ChangelogCleaner(owned, marker) })
      markers.push(marker)
    }

    for (const name of task.metadata.keys()) {
      const isUnused = name.startsWith(MARKER_PREFIX) && !markers.some((marker) => name.startsWith(marker))
      if (isUnused) task.metadata.delete(name)
    }
  }

  #checkLosses(task: StreamTask, changelogs: readonly TaskChangelog[]): void {
    const losses = changelogs.flatMap((changelog) => {
      const { store, topic, details } = changelog
      const cleanedOffset = task.metadata.get(markerName(topic, details.topicId)) ?? 0
      const message = describeLoss(changelog, { state: segmentedState(store), cleanedOffset })
      return message === undefined ? [] : [{ changelog, topic, message }]
    })
    try {
      requireAcceptedLosses(this.#host, losses)
    } catch (error) {
      // A store on disk returns to the start of its gap, or the next startup would not find the loss.
      for (const { changelog } of losses) {
        const { gaps, storage, positions } = changelog.task
        changelog.advance(gaps.get(changelog.store.name)?.from ?? 0)
        storage.commit(positions)
      }
      throw error
    }
  }

  remove(task: StreamTask): void {
    if (this.#pass?.changelog.task === task) this.#endPass()
    this.#changelogs = this.#changelogs.filter((changelog) => changelog.task !== task)
  }

  onCommitted(tasks: ReadonlySet<StreamTask>): void {
    for (const { task, cleaner } of this.#changelogs) {
      if (tasks.has(task)) cleaner.onCommitted()
    }
  }

  /** Does a bounded amount of work, without waiting for the brokers. */
  async step(): Promise<void> {
    const nowMs = this.#host.world.clock.now()
    let keyCount = 0
    let isRewriteDue = false
    let hasKeysReady = false
    for (const changelog of this.#changelogs) {
      const { shared, cleaner, rewriter } = changelog
      shared.refreshIfOld()
      keyCount += cleaner.keyCount
      const { duties } = shared
      if (duties === undefined) continue
      isRewriteDue ||= rewriter.isDue(duties, nowMs)
      hasKeysReady ||= cleaner.keyCount > 0
      if (this.#pass === undefined && cleaner.isPassDue(duties, nowMs)) {
        this.#pass = { changelog }
        shared.refresh()
      }
    }

    this.wantsCommit = isRewriteDue || (hasKeysReady && keyCount >= KEYS_MAX)
    this.hasWork = this.wantsCommit
    if (keyCount < KEYS_MAX) await this.#readSome(nowMs)
  }

  /** Call it in a commit, after `tasks` have been flushed and before their offsets are read. */
  async write(collector: RecordCollector, tasks: ReadonlySet<StreamTask>): Promise<void> {
    // An abort would lose the application's records.
    if (collector.hasStartedEarly) return
    const nowMs = this.#host.world.clock.now()
    const batches: MaintenanceBatch[] = []
    let rewriteCount = 0
    for (const { task, shared, cleaner, rewriter } of this.#changelogs) {
      const { duties } = shared
      if (duties === undefined || !tasks.has(task)) continue
      const tombstones = cleaner.take(duties, nowMs)
      const rewrites = rewriteCount < RECORDS_MAX && rewriter.isDue(duties, nowMs) ? rewriter.take(nowMs) : undefined
      rewriteCount += rewrites?.records.length ?? 0
      batches.push(...[tombstones, rewrites].filter((batch) => batch !== undefined))
    }
    if (batches.length > 0) await sendBatches(collector, batches, nowMs)
  }

  async close(): Promise<void> {
    await this.#consumer?.close()
  }

  async #readSome(nowMs: number): Promise<void> {
    const pass = this.#pass
    const duties = pass?.changelog.shared.duties
    if (pass === undefined || duties === undefined) return
    const { topic, partition, cleaner } = pass.changelog
    if (!cleaner.isPassDue(duties, nowMs)) return this.#endPass()

    const { kafka, options } = this.#host
    try {
      this.#consumer ??= kafka.consumer({ ...options.consumers.restore, autoOffsetReset: 'earliest' })
      const consumer = this.#consumer
      if (pass.position !== cleaner.position) {
        consumer.assign([{ topic, partition }])
        consumer.seek({ topic, partition }, cleaner.position)
      }
      const records = (await consumer.poll({ timeoutMs: 0 })).records({ topic, partition })
      const isAtEnd = records.length === 0 && consumer.currentLag({ topic, partition }) === 0
      if (cleaner.collect(records, duties, isAtEnd)) this.#endPass()
      pass.position = cleaner.position
      this.hasWork ||= records.length > 0 || isAtEnd
    } catch (error) {
      this.#endPass()
      cleaner.onFailed(errorText(error), nowMs)
    }
  }

  #endPass(): void {
    this.#pass = undefined
    this.#consumer?.assign([])
  }
}

/** A rejection can abort the records of all batches, so they are sent again without its cause. */
async function sendBatches(collector: RecordCollector, batches: readonly MaintenanceBatch[], nowMs: number) {
  const stamp = (record: OutgoingRecord): OutgoingRecord => withTimestamp(record, nowMs)
  const pending = batches.map((batch) => {
    const isStamped = batch.changelog.shared.duties?.usesCurrentTime === true
    return { batch, records: isStamped ? batch.records.map(stamp) : batch.records }
  })
  const failures = new Map<MaintenanceBatch, string>()

  for (let attempt = 1; ; attempt++) {
    const rejection = await collector.sendOptional(pending.flatMap(({ records }) => records))
    if (rejection === undefined) break

    const { error, record } = rejection
    // The abort of a transaction renews a transactional id that has expired.
    if (attempt === 1 && isRecoverable(error) && !isRetriable(error)) continue
    const code = error instanceof KafkaError ? error.code : ''
    const isLast = attempt === ATTEMPTS_MAX || isRecoverable(error)
    // Timestamp limits are usually cluster-wide, so the next attempt has the current time for all changelogs.
    const hasOldRecords = pending.some(({ records }) => records.some(({ timestamp }) => timestamp !== nowMs))
    const isTooOld = code === 'INVALID_TIMESTAMP' && hasOldRecords && !isLast
    for (const each of pending) {
      const { changelog } = each.batch
      const isCause = changelog.topic === record.topic
      if (isTooOld) {
        if (isCause) changelog.shared.record({ oldTimestamps: true })
        each.records = each.records.map(stamp)
      } else if (isCause || isLast) {
        const isKept = (other: OutgoingRecord): boolean =>
          !isLast && TOO_LARGE.includes(code) && recordBytes(other) < recordBytes(record)
        if (!each.records.every(isKept)) failures.set(each.batch, errorText(error))
        each.records = each.records.filter(isKept)
      }
    }
  }
  for (const batch of batches) batch.onDone(failures.get(batch))
}
