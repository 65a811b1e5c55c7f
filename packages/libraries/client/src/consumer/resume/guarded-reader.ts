// Polls for an owner that keeps a topic's contents, and asks `decideResume` and `decideRemovals` before it returns any
// record. The owner seeks and polls only through the reader, and rebuilding is up to the owner.
//
// A partition is loading → following → stale, or loading → stale. While one is stale, polls return no records until the
// owner has moved it again, so an outdated state never appears to be up to date.
import { assert } from '@odradek/base'
import { KafkaError } from '../../errors.ts'
import { partitionKey, type TopicPartition } from '../../types.ts'
import type { Consumer } from '../consumer.ts'
import { ConsumerRecords } from '../consumer-records.ts'
import type { PartitionState } from '../fetch/partition-state.ts'
import { type Coverage, decideRemovals, FULL_COVERAGE, NO_COVERAGE, type RemovalEvidence } from './decide-removals.ts'
import { decideResume, type ResumeEvidence, type StaleReason } from './decide-resume.ts'
import { type ConsumerInspection, INSPECT, type TakeSpans, watchRemovals } from './inspection.ts'
import type { RebuildHistory } from './rebuild-history.ts'

export interface ReadPosition {
  readonly offset: number
  /** -1 if it is unknown. */
  readonly leaderEpoch: number
}

/** What is known about the state of a partition. The reader updates it, and an owner may pass it to the next. */
export interface Freshness {
  /** The state needs no tombstone that compaction could have found before this wall-clock time. */
  upToDateMs: number
  /** The state began empty, and has not reached the end of the partition yet. */
  isLoading: boolean
  coverage?: Coverage | undefined
  /** The position at which a reader first saw `FULL_COVERAGE`. */
  coveredAtOffset?: number
}

export interface StalePartition extends TopicPartition {
  readonly reason: StaleReason
}

export interface GuardedReaderOptions {
  /** Called only when the age of a state decides. Infinity if the topic is not compacted. */
  readonly readTombstoneRetentionMs: (topic: string) => Promise<number> | number
  readonly history?: RebuildHistory
}

type Phase =
  /** `backlog` is the lag that was left when the load last reached its target. */
  | { readonly name: 'loading'; readonly backlog: number }
  | { readonly name: 'following' }
  | { readonly name: 'stale'; readonly reason: StaleReason }

const NEXT_PHASES: Readonly<Record<Phase['name'], readonly Phase['name'][]>> = {
  loading: ['loading', 'following', 'stale'],
  following: ['stale'],
  stale: []
}

interface Followed {
  phase: Phase
  readonly state: PartitionState
  readonly freshness: Freshness
  /** The position after the records that were returned, and the version of `state` at that time. */
  position: ReadPosition
  version: number
  /** The position's leader epoch is that of a batch. That of a checkpoint may have no records. */
  hasRead: boolean
  /** The next confirmed end offset dates from `wallMs` or later. Monotonic clocks stop while a machine is suspended. */
  asked: { readonly monotonicMs: number; readonly wallMs: number }
  /** That end offset, until the position has reached it. */
  target: number | undefined
  /** The offset that the owner waits for, and the monotonic time since which it does. */
  awaited?: { readonly offset: number; readonly sinceMs: number }
}

/**
 * Without reports, a load is judged by its pauses, and only by those of at least this length. Otherwise a topic that takes longer to
 * read than it keeps its tombstones would be loaded forever.
 */
const LOADING_PAUSE_MS = 60_000
const RETENTION_CACHE_MS = 60_000
/** The high watermark of a new leader may be behind for a moment. */
const SHORT_LOG_MS = 10_000

export class GuardedReader {
  readonly #consumer: Consumer
  readonly #inspection: ConsumerInspection
  readonly #takeSpans: TakeSpans
  readonly #options: GuardedReaderOptions
  readonly #followed = new Map<string, Followed>()
  readonly #retentions = new Map<string, { readonly retentionMs: number; readonly atMs: number }>()

  constructor(consumer: Consumer, options: GuardedReaderOptions) {
    this.#consumer = consumer
    this.#inspection = consumer[INSPECT]
    this.#takeSpans = watchRemovals(consumer)
    this.#options = options
  }

  /** The partitions whose state has to be rebuilt. */
  get stale(): StalePartition[] {
    return [...this.#followed.values()].flatMap(({ state: { topic, partition }, phase }) =>
      phase.name === 'stale' ? [{ topic, partition, reason: phase.reason }] : []
    )
  }

  /** The wall-clock time at which all partitions were last known to be up to date. */
  get upToDateMs(): number {
    return this.#followed.values().reduce((min, { freshness }) => Math.min(min, freshness.upToDateMs), Infinity)
  }

  /** Reads an assigned partition from its beginning, for an empty state. */
  seekToBeginning(partition: TopicPartition): void {
    this.#consumer.seekToBeginning([partition])
    this.#follow(partition, { offset: 0, leaderEpoch: -1 }, { upToDateMs: this.#clock.now(), isLoading: true })
  }

  /** Reads an assigned partition from the position of an existing state. */
  seek(partition: TopicPartition, position: ReadPosition, freshness: Freshness): void {
    this.#consumer.seek(partition, position)
    this.#follow(partition, position, freshness)
  }

  /** The owner waits for this end offset. If a truncation removes it, the partition becomes stale. */
  expect({ topic, partition }: TopicPartition, offset: number): void {
    const followed = this.#followed.get(partitionKey(topic, partition))
    if (followed !== undefined && offset > (followed.awaited?.offset ?? 0))
      followed.awaited = { offset, sinceMs: this.#clock.monotonicMs() }
  }

  /** The position after the records that `poll` has returned, including transaction markers. */
  position({ topic, partition }: TopicPartition): ReadPosition {
    return this.#followed.get(partitionKey(topic, partition))?.position ?? { offset: 0, leaderEpoch: -1 }
  }

  /** Check `stale` after each call. */
  async poll(options: { readonly timeoutMs: number; readonly signal?: AbortSignal }): Promise<ConsumerRecords> {
    if (this.#isStale) return new ConsumerRecords([], [])
    const records = await this.#consumer.poll(options)

    const nowMs = this.#clock.now()
    const observed = [...this.#followed.values()].map((followed) => this.#observe(followed, nowMs))
    let isAccepted = false
    try {
      for (const each of observed) {
        const reason = await this.#judge(each)
        if (reason !== undefined) become(each.followed, { name: 'stale', reason })
      }
      isAccepted = !this.#isStale
    } catch (error) {
      // As with a failed fetch, the next poll tries again.
      if (!(error instanceof KafkaError && error.retriable)) throw error
    } finally {
      // The records of this poll are dropped, so a later poll has to read them again.
      if (!isAccepted) this.#rewind(observed)
    }
    if (!isAccepted) return new ConsumerRecords([], [])

    for (const each of observed) this.#accept(each, nowMs)
    return records
  }

  get #clock() {
    return this.#inspection.cluster.world.clock
  }

  get #isStale(): boolean {
    return this.#followed.values().some(({ phase }) => phase.name === 'stale')
  }

  async #judge({ followed, resume, removals }: Observation): Promise<StaleReason | undefined> {
    const decision = decideResume(resume)
    if (decision !== 'resume') return decision

    // The topic's configuration is requested only if the decision depends on it.
    let { verdict } = decideRemovals(removals)
    if (verdict === 'too-old')
      verdict = decideRemovals({ ...removals, tombstoneRetentionMs: await this.#readRetentionMs(followed) }).verdict
    if (verdict === 'complete') return this.#isTooShort(followed) ? 'reset' : undefined

    this.#options.history?.onLate(followed.state.key, 'compaction', followed.freshness)
    return 'too-old'
  }

  #isTooShort({ state, position, awaited }: Followed): boolean {
    if (awaited === undefined || Math.max(position.offset, state.highWatermark) >= awaited.offset) return false
    return this.#inspection.fetcher.endSeenAtMs(state) >= awaited.sinceMs + SHORT_LOG_MS
  }

  #follow(partition: TopicPartition, position: ReadPosition, freshness: Freshness, hasRead = false): void {
    const state = this.#inspection.assignment.require(partition)
    if (position.offset === 0) Object.assign(freshness, { coverage: FULL_COVERAGE, coveredAtOffset: 0 })
    if (freshness.coverage === FULL_COVERAGE) {
      freshness.coveredAtOffset ??= position.offset
      // The owner has written records to the state since it was empty.
      if (position.offset > freshness.coveredAtOffset)
        Object.assign(freshness, { coverage: NO_COVERAGE, isLoading: false })
    }

    const phase: Phase = freshness.isLoading ? { name: 'loading', backlog: Infinity } : { name: 'following' }
    const asked = { monotonicMs: this.#clock.monotonicMs(), wallMs: this.#clock.now() }
    const { version, key } = state
    this.#followed.set(key, { phase, state, freshness, position, version, hasRead, asked, target: undefined })
  }

  /** Copies the consumer's state, which may change while the topic's configuration is requested. */
  #observe(followed: Followed, nowMs: number): Observation {
    const { state, freshness } = followed
    const { version } = state
    const resume = {
      offset: followed.position.offset,
      isReset: version !== followed.version,
      isEpochAbsent: followed.hasRead && state.absentEpoch === followed.position.leaderEpoch
    }

    const isLoading = followed.phase.name === 'loading'
    const ageMs = nowMs - freshness.upToDateMs
    const removals = {
      coverage: freshness.coverage,
      spans: state.isGone ? [] : this.#takeSpans(state),
      ageMs: isLoading && ageMs < LOADING_PAUSE_MS ? undefined : ageMs,
      tombstoneRetentionMs: 0,
      isLoading
    }

    const { offset, epoch: leaderEpoch } = state.position
    const lag = state.lag(this.#inspection.isolation)
    const isEndKnown = lag !== undefined && this.#inspection.fetcher.endSeenAtMs(state) >= followed.asked.monotonicMs
    const position = state.hasPosition ? { offset, leaderEpoch } : followed.position
    return { followed, resume, removals, version, position, end: isEndKnown ? offset + lag : undefined }
  }

  #accept({ followed, removals, version, position, end }: Observation, nowMs: number): void {
    const { freshness, phase } = followed
    assert(phase.name !== 'stale', 'a stale partition returns no records')
    assert(position.offset >= followed.position.offset, 'only the owner moves a partition back')

    const hasAdvanced = position.offset > followed.position.offset
    if (phase.name === 'loading' && hasAdvanced) freshness.upToDateMs = nowMs
    freshness.coverage = decideRemovals(removals).coverage
    followed.hasRead ||= hasAdvanced
    followed.position = position
    followed.version = version

    // The target is kept until it is reached, so that a reader that always lags a little still advances.
    followed.target ??= end
    if (followed.target === undefined || position.offset < followed.target) return
    if (phase.name === 'loading') {
      freshness.upToDateMs = Math.max(freshness.upToDateMs, followed.asked.wallMs)
      // The records that were written during the load belong to it, for as long as the reader gains on the writers.
      const backlog = (end ?? position.offset) - position.offset
      become(followed, backlog > 0 && backlog < phase.backlog ? { name: 'loading', backlog } : { name: 'following' })
    } else freshness.upToDateMs = followed.asked.wallMs
    followed.target = undefined
    followed.asked = { monotonicMs: this.#clock.monotonicMs(), wallMs: this.#clock.now() }
  }

  #rewind(observed: readonly Observation[]): void {
    for (const { followed } of observed) {
      const { state, position, freshness } = followed
      if (followed.phase.name === 'stale' || state.isGone) continue
      if (position.offset === 0) this.seekToBeginning(state)
      // A seek would hide a reset.
      else if (state.version !== followed.version) become(followed, { name: 'stale', reason: 'reset' })
      else {
        this.#consumer.seek(state, { ...position, inTopicId: state.topicId })
        this.#follow(state, position, freshness, followed.hasRead)
        this.expect(state, followed.awaited?.offset ?? 0)
      }
    }
  }

  async #readRetentionMs({ state: { topic } }: Followed): Promise<number> {
    const atMs = this.#clock.now()
    const known = this.#retentions.get(topic)
    if (known !== undefined && Math.abs(atMs - known.atMs) < RETENTION_CACHE_MS) return known.retentionMs
    const retentionMs = await this.#options.readTombstoneRetentionMs(topic)
    this.#retentions.set(topic, { retentionMs, atMs })
    return retentionMs
  }
}

function become(followed: Followed, next: Phase): void {
  const { name } = followed.phase
  assert(NEXT_PHASES[name].includes(next.name), `a ${name} partition cannot become ${next.name}`)
  followed.phase = next
  if (next.name === 'following') followed.freshness.isLoading = false
}

interface Observation extends Pick<Followed, 'position' | 'version'> {
  readonly followed: Followed
  readonly resume: ResumeEvidence
  readonly removals: RemovalEvidence
  readonly end: number | undefined
}
