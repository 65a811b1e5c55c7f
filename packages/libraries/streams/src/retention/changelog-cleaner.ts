// Expires the changelog of a window, session or join store by stream time. A consumer follows the changelog at the
// distance of its retention, and the task writes a tombstone for every record that the consumer passes. The changelog
// itself is the list of what to delete, so it does not matter who wrote a record or which copy has dropped it.
//
// Only committed stream time counts: after a crash, the records that are processed again need the entries that they had
// expired. A pass collects keys between commits, and progress is saved in the metadata of the committed offsets.
import { crc32c } from '@odradek/base'
import type { ConsumerRecord } from '@odradek/client'
import { OPTIONAL_PREFIX } from '../processor/observed-time.ts'
import { fromLatin1, toLatin1 } from '../state/bytes.ts'
import type { ChangelogDuties } from './duties.ts'
import { type MaintenanceBatch, type OwnedChangelog, RETRY_MS, tombstone } from './maintenance-records.ts'

/** Without its marker, a changelog is cleaned again from its start. */
export const MARKER_PREFIX = `${OPTIONAL_PREFIX}~`
/** Each pass refetches the records at which the previous one stopped, so there are only this many per retention. */
const PASSES_PER_RETENTION = 24

/** Offsets are meaningless in a recreated or mirrored topic, so the name depends on the topic id. */
export function markerName(topic: string, topicId: string | undefined): string {
  return MARKER_PREFIX + crc32c(Buffer.from(`${topic} ${topicId}`)).toString(16)
}

export class ChangelogCleaner {
  readonly changelog: OwnedChangelog
  /** The entry in the offset metadata with the offset below which every record has a tombstone. */
  readonly #marker: string
  /** The entry with the wall clock time of the last tombstone, while that may be in the active segment. */
  readonly #timeMarker: string
  /** The expired keys below `position` that have no tombstone yet. */
  readonly #keys = new Set<string>()
  /** The retention by which `#keys` have expired. */
  #keysAfterMs = 0
  #committed = { time: -1, removedBefore: 0 }
  /** The last pass has found every entry before this time. */
  #passedBefore = 0
  #failedAtMs = Number.NEGATIVE_INFINITY
  /** The next offset to read. */
  position: number

  constructor(changelog: OwnedChangelog, marker: string) {
    this.changelog = changelog
    this.#marker = marker
    this.#timeMarker = `${marker}t`
    this.position = changelog.task.metadata.get(marker) ?? 0
  }

  get keyCount(): number {
    return this.#keys.size
  }

  onCommitted(): void {
    const { task, state, shared } = this.changelog
    // Idle time closes windows without a write to the store, which would keep its last windows forever.
    const marginMs = (shared.duties?.tombstonesAfterMs ?? Number.POSITIVE_INFINITY) - state.retentionMs
    state.advanceTime(task.idleTime - Math.max(0, marginMs))
    this.#committed = { time: state.time(), removedBefore: state.removedBefore() }
  }

  isPassDue(duties: ChangelogDuties, nowMs: number): boolean {
    return this.#expiredBefore(duties) > this.#passedBefore && Math.abs(nowMs - this.#failedAtMs) > RETRY_MS
  }

  /** Takes the records at `position`. Returns true when the pass is complete. */
  collect(records: readonly ConsumerRecord[], duties: ChangelogDuties, isAtEnd: boolean): boolean {
    const expiredBefore = this.#expiredBefore(duties)
    if (this.#keys.size === 0 || duties.tombstonesAfterMs < this.#keysAfterMs)
      this.#keysAfterMs = duties.tombstonesAfterMs

    for (const { rawKey, rawValue, offset } of records) {
      if (rawKey !== null && rawValue !== null) {
        const key = toLatin1(rawKey)
        const time = this.changelog.state.keyTime(key)
        if (time >= expiredBefore) {
          this.#passedBefore = time
          return true
        }
        this.#keys.add(key)
      }
      this.position = offset + 1
    }
    if (isAtEnd) this.#passedBefore = expiredBefore
    return isAtEnd
  }

  take(duties: ChangelogDuties, nowMs: number): MaintenanceBatch | undefined {
    const { changelog } = this
    const { task, state, shared } = changelog
    // The owner has raised the retention since the keys were collected.
    if (this.#keys.size > 0 && duties.tombstonesAfterMs > this.#keysAfterMs) this.#rewind()

    // A current timestamp would be taken as evidence that stream time is current (expired-state.ts).
    const timestamp = Math.min(nowMs, Math.max(task.streamTime, state.time()))
    const hasKeys = this.#keys.size > 0
    const records = Array.from(this.#keys, (key) => tombstone(changelog, timestamp, fromLatin1(key)))
    if (!hasKeys && this.#isRollDue(duties, nowMs)) records.push(tombstone(changelog, nowMs))
    if (records.length === 0) return undefined

    const onDone = (error: string | undefined): void => {
      if (error !== undefined) {
        this.onFailed(error, nowMs)
        return
      }
      this.#keys.clear()
      task.metadata.set(this.#marker, this.position)
      if (hasKeys) task.metadata.set(this.#timeMarker, nowMs)
      else task.metadata.delete(this.#timeMarker)
      shared.record({ tombstones: undefined })
    }
    return { changelog, records, onDone }
  }

  onFailed(error: string, nowMs: number): void {
    this.#rewind()
    this.#failedAtMs = nowMs
    this.changelog.shared.record({ tombstones: error })
  }

  #isRollDue({ rollAfterMs = Number.POSITIVE_INFINITY }: ChangelogDuties, nowMs: number): boolean {
    const deletedAtMs = this.changelog.task.metadata.get(this.#timeMarker) ?? nowMs
    return nowMs - deletedAtMs > rollAfterMs && Math.abs(nowMs - this.#failedAtMs) > RETRY_MS
  }

  #rewind(): void {
    this.#keys.clear()
    this.#passedBefore = 0
    this.position = this.changelog.task.metadata.get(this.#marker) ?? 0
  }

  /** Entries before this time get a tombstone. The store can neither read nor write them. */
  #expiredBefore({ tombstonesAfterMs }: ChangelogDuties): number {
    if (tombstonesAfterMs === Number.POSITIVE_INFINITY) return Number.NEGATIVE_INFINITY
    const { time, removedBefore } = this.#committed
    const stepMs = Math.ceil((tombstonesAfterMs + 1) / PASSES_PER_RETENTION)
    return Math.min(Math.floor((time - tombstonesAfterMs) / stepMs) * stepMs, removedBefore)
  }
}
