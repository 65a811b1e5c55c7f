// Every record that one partition has committed, and whether its owner still wants it. The rules follow the manual,
// and share no code with the product. A record that was released once stays released, because replicas delete at
// different times.
import type { StoredRecord } from './replica-view.ts'

export interface Entry extends StoredRecord {
  /** The correct time of the commit. */
  readonly committedMs: number
  /** The names of the jobs, delayed records and schedules in the value. */
  readonly jobs: readonly string[]
  /** The marker that has ended the record's transaction. */
  marker: Entry | undefined
  isReleased: boolean
}

/** The settings of a topic. */
export interface Policy {
  readonly isCompacted: boolean
  /** Infinity if records do not expire. */
  readonly retentionMs: number
  readonly deleteRetentionMs: number
}

export interface Clocks {
  /** The latest time that any broker's clock shows. */
  readonly latestMs: number
  /** The most that any clock has ever been behind. */
  readonly behindMs: number
}

/** A scenario puts such a name into each job, so that it is found inside a control record without decoding that. */
const JOB_NAME = /(?:job|schedule)#\d+;/g

/** True if a read_committed reader gets the record. */
export function isVisible({ kind, producerId, marker }: Entry): boolean {
  return kind === 'data' && (producerId === undefined || marker?.kind === 'commit')
}

export class Ledger {
  /** In the order of their offsets. */
  readonly entries = new Map<number, Entry>()
  /** The last visible record of each key. */
  readonly lastByKey = new Map<string | null, Entry>()
  /** The last record that contains each job. */
  readonly lastByJob = new Map<string, Entry>()
  endOffset = 0
  readonly #isQueue: boolean
  readonly #pendingJobs: ReadonlySet<string>
  readonly #openTransactions = new Map<number, Entry[]>()
  readonly #lastTombstones = new Map<string | null, number>()
  #shortestDeleteRetentionMs = Infinity

  constructor(topic: string, pendingJobs: ReadonlySet<string>) {
    this.#isQueue = topic.endsWith('.jobs')
    this.#pendingJobs = pendingJobs
  }

  add(record: StoredRecord, committedMs: number): void {
    const jobs = record.value?.match(JOB_NAME) ?? []
    const entry: Entry = { ...record, committedMs, jobs, marker: undefined, isReleased: false }
    this.entries.set(entry.offset, entry)
    this.endOffset = entry.offset + 1

    // A run of a schedule does not replace the schedule.
    for (const job of jobs) if (entry.kind === 'control' || job.startsWith('job')) this.lastByJob.set(job, entry)

    const { producerId } = entry
    if (producerId === undefined) {
      this.#onDecided(entry)
      return
    }
    const open = this.#openTransactions.get(producerId) ?? []
    this.#openTransactions.set(producerId, entry.kind === 'data' ? [...open, entry] : [])
    for (const decided of entry.kind === 'data' ? [] : open) {
      decided.marker = entry
      this.#onDecided(decided)
    }
  }

  #onDecided(entry: Entry): void {
    const isLast = entry.offset > (this.lastByKey.get(entry.key)?.offset ?? -1)
    if (!isVisible(entry)) return
    if (isLast) this.lastByKey.set(entry.key, entry)
    if (entry.value === null) this.#lastTombstones.set(entry.key, Math.max(entry.offset, this.#deletedAt(entry.key)))
  }

  #deletedAt(key: string | null): number {
    return this.#lastTombstones.get(key) ?? -1
  }

  /** True for a value whose key has not been deleted since. Only a later value of the key can replace it. */
  needsSuccessor(entry: Entry): boolean {
    return isVisible(entry) && entry.key !== null && this.#deletedAt(entry.key) < entry.offset
  }

  /** A marker is never wanted for itself, but only by a replica that has records of its transaction. */
  isWanted(entry: Entry): boolean {
    if (entry.kind === 'data' && !this.#isQueue) return !entry.isReleased
    return entry.jobs.some((job) => this.#pendingJobs.has(job) && this.lastByJob.get(job) === entry)
  }

  /** The owner has asked to delete the records below `offset`. */
  releaseBelow(offset: number): void {
    for (const entry of this.entries.values()) entry.isReleased ||= entry.offset < offset
  }

  /** Releases the records that the topic's settings allow a broker to delete now. */
  release(policy: Policy, clocks: Clocks): void {
    this.#shortestDeleteRetentionMs = Math.min(this.#shortestDeleteRetentionMs, policy.deleteRetentionMs)
    for (const entry of this.entries.values()) {
      entry.isReleased ||= clocks.latestMs - entry.timestamp > policy.retentionMs
      entry.isReleased ||= policy.isCompacted && this.#isObsolete(entry, clocks)
    }
  }

  /** O3 */
  #isObsolete(entry: Entry, { latestMs, behindMs }: Clocks): boolean {
    if (entry.marker?.kind === 'abort' || entry.key === null) return true
    if (!isVisible(entry)) return false
    if (this.lastByKey.get(entry.key) !== entry) return true

    // A restored tombstone may have got its delete horizon in the original topic.
    const isOld = entry.hasDeleteHorizon || latestMs + behindMs - entry.committedMs >= this.#shortestDeleteRetentionMs
    return entry.value === null && isOld
  }
}
