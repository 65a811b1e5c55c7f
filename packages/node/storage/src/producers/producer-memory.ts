// Bounds the number of producer ids in a node's logs. Near the limit, every replica expires idle producers before
// producer.id.expiration.ms. Producers that wrote in the last ten minutes are kept, so that any future leader detects
// their retries as duplicates. If that is not enough, a leader rejects new producers, starting with owners that have
// added many. Replicated and stored batches are never rejected. The age of a loaded or late-copied batch is unknown, so
// near the limit a replica keeps only the latest of those producers whose timestamps are old.
import { Lru } from '@odradek/base'
import { ErrorCode, type RecordBatch } from '@odradek/protocol'
import type { World } from '@odradek/world'
import type { ProducerRejection, ProducerState } from './producer-state.ts'

/** Longer than the default time for which the Java and librdkafka clients retry a batch. */
const IDLE_MS = 10 * 60_000
/** Snapshots and DescribeProducers list all producers of a partition in one piece. */
const PARTITION_PRODUCERS_MAX = 50_000
/** Above this fraction of a limit, idle producers expire early and each owner has a quota. */
const SCARCE_SHARE = 0.8
/** The fraction of a limit that remains for producers of unknown age, once ids have become scarce. */
const TRIMMED_SHARE = 0.5
/** A log that is loaded after others have used up the limit still keeps this many. */
const LOADED_PRODUCERS_MIN = 16
const OWNER_SHARE = 0.1
/** The batches of previous leaders can triple a producer's memory, so they are kept only below this fraction. */
const INHERITING_SHARE = 1 / 3
const REVIEW_MS = 1_000
/** A search for idle producers visits all of them, so it is repeated sooner only if they have become many more. */
const SEARCH_MS = IDLE_MS / 10
const SEARCH_GROWTH = 1.1
const REFUSALS_MAX = 10_000
const REFUSAL_MS = 30_000
const WARNING_INTERVAL_MS = 60_000

interface ProducerLog {
  readonly name: string
  readonly state: { readonly producers: ProducerState }
}

export interface ProducerMemoryOptions {
  readonly world: Pick<World, 'logger'>
  readonly logs: () => Iterable<ProducerLog>
  /** The producers of all logs together; one that writes to several counts in each. */
  readonly producersMax: () => number
}

export class ProducerMemory {
  readonly #options: ProducerMemoryOptions
  #count = 0
  #reviewedAtMs = Number.NEGATIVE_INFINITY
  readonly #searches = new WeakMap<ProducerState, { atMs: number; size: number }>()
  #warnedAtMs = Number.NEGATIVE_INFINITY
  /** The producers that each owner has added in this period of IDLE_MS, and in the one before. */
  #added = { sinceMs: 0, now: new Map<string, number>(), before: new Map<string, number>() }
  /**
   * A log accepts any sequence from an unknown producer, so later in-flight batches must not overtake a rejected one.
   */
  readonly #refusals = new Lru<string, { sequence: number; atMs: number }>(REFUSALS_MAX)

  constructor(options: ProducerMemoryOptions) {
    this.#options = options
  }

  /** Called after an append that has added producers to a log. */
  onAdded(count: number, now: number): void {
    this.#count += count
    this.#review(now)
  }

  /** Called for each log that is opened. Recovery brings back even the expired producers of the segments that it reads. */
  onLoaded(producers: ProducerState, expiredMs: number): void {
    const nodeRoom = this.#options.producersMax() * TRIMMED_SHARE - this.#count
    const room = Math.floor(Math.min(nodeRoom, PARTITION_PRODUCERS_MAX * TRIMMED_SHARE))
    producers.trim({ sizeMax: Math.max(room, LOADED_PRODUCERS_MIN), idleSinceMs: expiredMs })
    this.#count += producers.size
  }

  /** Returns the reason to reject a client batch from an unknown producer, if any. Clients retry the batch. */
  admit(
    log: ProducerLog,
    batch: RecordBatch,
    { owner = '', now }: { owner?: string; now: number }
  ): ProducerRejection | undefined {
    this.#review(now)
    const key = `${log.name} ${batch.producerId} ${batch.producerEpoch}`
    const refused = this.#refusals.get(key)
    const isOvertaking =
      refused !== undefined && batch.baseSequence > refused.sequence && now - refused.atMs < REFUSAL_MS
    const problem = isOvertaking ? 'An earlier batch of the producer was refused' : this.#shortage(log, owner)
    if (problem === undefined) {
      this.#refusals.delete(key)
      this.#added.now.set(owner, (this.#added.now.get(owner) ?? 0) + 1)
      return undefined
    }
    if (!isOvertaking) {
      this.#refusals.set(key, { sequence: batch.baseSequence, atMs: now })
      this.#warn(`${problem}, so new ones are refused`, now)
    }
    return { errorCode: ErrorCode.NOT_ENOUGH_REPLICAS, message: problem }
  }

  #shortage({ name, state }: ProducerLog, owner: string): string | undefined {
    if (state.producers.size >= PARTITION_PRODUCERS_MAX) return `${name} has ${state.producers.size} recent producers`
    const producersMax = this.#options.producersMax()
    if (this.#count < producersMax * SCARCE_SHARE) return undefined
    const added = (this.#added.now.get(owner) ?? 0) + (this.#added.before.get(owner) ?? 0)
    if (added >= producersMax * OWNER_SHARE) return `${owner} has brought ${added} producers within minutes`
    return this.#count < producersMax ? undefined : `The partitions of this broker have ${this.#count} recent producers`
  }

  #review(now: number): void {
    if (Math.abs(now - this.#reviewedAtMs) < REVIEW_MS) return
    this.#reviewedAtMs = now
    const periods = Math.abs(now - this.#added.sinceMs) / IDLE_MS
    if (periods >= 1) this.#added = { sinceMs: now, now: new Map(), before: periods < 2 ? this.#added.now : new Map() }
    const states = Array.from(this.#options.logs(), ({ state }) => state.producers).filter(({ size }) => size > 0)
    this.#count = states.reduce((count, { size }) => count + size, 0)
    for (const producers of states) {
      producers.keepsInherited = this.#count < this.#options.producersMax() * INHERITING_SHARE
    }
    const scarceCount = this.#options.producersMax() * SCARCE_SHARE
    const isCrowded = ({ size }: ProducerState) =>
      this.#count >= scarceCount || size >= PARTITION_PRODUCERS_MAX * SCARCE_SHARE
    const keptShare = shareToKeep(this.#count, this.#options.producersMax())
    for (const producers of states.filter(isCrowded).sort((a, b) => b.size - a.size)) {
      if (!isCrowded(producers)) break
      this.#shrink(producers, { keptShare, now })
    }
  }

  /** Expires idle producers. If ids are still scarce, drops producers of unknown age too. */
  #shrink(producers: ProducerState, { keptShare, now }: { keptShare: number; now: number }): void {
    const { size } = producers
    const last = this.#searches.get(producers)
    if (last !== undefined && Math.abs(now - last.atMs) < SEARCH_MS && size < last.size * SEARCH_GROWTH) return

    const expired = producers.expire(now, IDLE_MS)
    const sizeMax = Math.ceil(size * Math.min(keptShare, shareToKeep(producers.size, PARTITION_PRODUCERS_MAX)))
    this.#count -= expired + producers.trim({ sizeMax, idleSinceMs: now - IDLE_MS })
    this.#searches.set(producers, { atMs: now, size: producers.size })
    if (expired > 0) this.#warn('Producer ids are many, so they expire after ten idle minutes', now)
  }

  #warn(problem: string, now: number): void {
    if (Math.abs(now - this.#warnedAtMs) < WARNING_INTERVAL_MS) return
    this.#warnedAtMs = now
    const advice = 'let applications keep their producers, or give the node a larger heap (--max-old-space-size)'
    this.#options.world.logger.log('WARN', 'kafka.log.ProducerStateManager', `${problem}: ${advice}`)
  }
}

/** Trimming begins together with the owners' quotas, so that producers of unknown age cause no rejection. */
function shareToKeep(count: number, limit: number): number {
  return count < limit * SCARCE_SHARE ? 1 : (limit * TRIMMED_SHARE) / count
}
