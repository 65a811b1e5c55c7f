// Keeps a reader that cannot stay ahead of its topic's cleanup from rebuilding forever, and warns of it.
//
// A history belongs to the owner of a state, and outlives its readers. It counts only the rebuilds that a slow reader
// causes itself; each truncation or recreation is a new event. See docs/internals/topic-readers.md.
import type { World } from '@odradek/world'
import { partitionKey, type TopicPartition } from '../../types.ts'

/** Why a reader was too late for some records. */
export type Lateness =
  /** It got nothing from the brokers for a while. */
  | 'interrupted'
  /** It had been ahead of the cleaner, and fell behind. */
  | 'lagging'
  /** It has not been ahead of the cleaner since its load, so another load would end in the same way. */
  | 'catching-up'
  /** The start of the log has passed it. */
  | 'overrun'

/** The number of recent rebuilds from which the next one is deferred. */
const REBUILDS_MAX: Readonly<Record<Lateness, number>> = { interrupted: 4, lagging: 2, overrun: 2, 'catching-up': 0 }
/** The count restarts after this long without a late reader, or after ten times the retention if that is longer. */
const MEMORY_MS = 86_400_000
const BACKOFF_MS = 10_000

export interface RebuildHistoryOptions {
  /** What the owner rebuilds at once. */
  readonly scope: 'topic' | 'partition'
  /** False for an owner that reads on demand, and limits its attempts itself. */
  readonly canDefer: boolean
}

interface Entry {
  count: number
  lateAtMs: number
  isDeferred: boolean
  /** When the deferred rebuild starts even if the topic is busy. */
  dueAtMs: number
}

export class RebuildHistory {
  readonly #world: Pick<World, 'clock' | 'logger'>
  readonly #options: RebuildHistoryOptions
  readonly #entries = new Map<string, Entry>()

  constructor(world: Pick<World, 'clock' | 'logger'>, options: RebuildHistoryOptions) {
    this.#world = world
    this.#options = options
  }

  /** Partitions with the same key are rebuilt together. */
  key({ topic, partition }: TopicPartition): string {
    return this.#options.scope === 'topic' ? topic : partitionKey(topic, partition)
  }

  /** Records that a state may have missed records, and decides whether it is rebuilt at once. */
  onLate(key: string, lateness: Lateness, retentionMs = 0): 'rebuild' | 'defer' {
    const nowMs = this.#world.clock.now()
    const known = this.#entries.get(key)
    const isRecent = known !== undefined && nowMs - known.lateAtMs < Math.max(MEMORY_MS, 10 * retentionMs)
    const entry = isRecent ? known : { count: 0, lateAtMs: nowMs, isDeferred: false, dueAtMs: Infinity }
    entry.lateAtMs = nowMs
    this.#entries.set(key, entry)

    if (!this.#options.canDefer || entry.count < REBUILDS_MAX[lateness]) {
      if (entry.count > 0) this.#warn(key, 'is rebuilt again', lateness)
      countRebuild(entry)
      return 'rebuild'
    }

    const needsIdleTopic = lateness === 'catching-up' || lateness === 'overrun'
    if (!needsIdleTopic) entry.dueAtMs = Math.min(entry.dueAtMs, nowMs + findBackoffMs(entry))
    const when = needsIdleTopic ? 'when the topic is idle' : 'after a delay'
    if (!entry.isDeferred) this.#warn(key, `may keep deleted keys until it is rebuilt, ${when}`, lateness)
    entry.isDeferred = true
    return 'defer'
  }

  /** Returns true if a deferred rebuild is due, and counts it. `idleMs` is the time without new records. */
  startDeferred(key: string, { idleMs, hasCaughtUp }: { idleMs: number; hasCaughtUp: boolean }): boolean {
    const entry = this.#entries.get(key)
    if (entry === undefined) return false
    const isDue = idleMs >= findBackoffMs(entry) || (hasCaughtUp && this.#world.clock.now() >= entry.dueAtMs)
    if (isDue) countRebuild(entry)
    return isDue
  }

  #warn(key: string, outcome: string, lateness: Lateness): void {
    const settings =
      lateness === 'overrun' ? 'retention.ms and retention.bytes' : 'delete.retention.ms and min.compaction.lag.ms'
    const message = `The brokers removed records of ${key} before they were read, so the state built from it ${outcome}. Raise the topic's ${settings} to cover a complete load and the reader's pauses`
    this.#world.logger.log('WARN', 'odradek.client', message)
  }
}

/** It has no upper limit, so a periodic writer or pause causes only a few rebuilds. */
function findBackoffMs({ count }: Entry): number {
  return BACKOFF_MS * 2 ** count
}

function countRebuild(entry: Entry): void {
  entry.count++
  entry.isDeferred = false
  entry.dueAtMs = Infinity
}
