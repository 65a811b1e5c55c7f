// Evidence that saved chunks are still the beginning of the cluster's log.
//
// Offsets and leader epochs prove nothing: both repeat after a rollback of the data directory. Nor do
// settings, because they may have been different between two backups. Only records count:
//  - The tail: the last saved batches are still there, unchanged. It costs one small fetch.
//  - A comparison of all records. Compaction may have removed some, but no key without a tombstone that the backup has.
import { createHash } from 'node:crypto'
import { decodeControlRecords, decodeRecords, type RecordBatch } from '@odradek/protocol'
import type { Tail } from '../archive/manifest.ts'
import type { OffsetRange } from '../archive/ranges.ts'
import type { SourceLog } from './source-log.ts'

type LogRecord = ReturnType<typeof decodeRecords>[number]

export type Comparison =
  /** An offset has a different record in the cluster. */
  | { readonly verdict: 'diverged' }
  /** The chunks may restore different values than the cluster has. */
  | { readonly verdict: 'unproven' }
  | {
      readonly verdict: 'same'
      readonly tail: Tail | undefined
      /** The cluster has a record of the last saved batch up to `baseEndOffset`. */
      readonly sharesEndOfBase: boolean
      readonly kept: number
      readonly removed: number
    }

const TAIL_BYTES = 64 * 1024
/** The memory for keys in one comparison. A partition that needs more is copied again. */
const KEY_BYTES_MAX = 64 * 1024 * 1024
const KEY_OVERHEAD_BYTES = 64

function hashBatches(batches: readonly RecordBatch[]): string {
  const text = batches.map((batch) => `${batch.baseOffset} ${batch.partitionLeaderEpoch} ${batch.crc}\n`).join('')
  return createHash('sha256').update(text).digest('hex').slice(0, 32)
}

/** The last batch, and those before it that fit into one small fetch with it. */
export function takeTail(batches: readonly RecordBatch[]): Tail | undefined {
  const last = batches.at(-1)
  if (last === undefined) return undefined
  const tail = batches.filter((batch) => batch === last || last.end - batch.position <= TAIL_BYTES)
  return { startOffset: tail[0].baseOffset, hash: hashBatches(tail) }
}

export async function hasTail(source: SourceLog, { startOffset, hash }: Tail, endOffset: number): Promise<boolean> {
  const batches: RecordBatch[] = []
  const options = { maxBytes: TAIL_BYTES, mayEndEarly: source.isCompacted }
  for await (const piece of source.read({ startOffset, endOffset }, options)) batches.push(...piece.batches)
  return hashBatches(batches) === hash
}

/**
 * Reads the saved batches of a range beside the cluster's. Compaction keeps a batch's last offset, which pairs them.
 *
 * At a seam, a copy was continued without its tail. The batches that are gone just before it may be of another history.
 * A value among them is harmless when a later record replaces it, but a tombstone could delete a key that exists.
 */
export async function compare(
  source: SourceLog,
  chunks: AsyncIterable<RecordBatch[]>,
  range: OffsetRange & { readonly seams: readonly number[]; readonly baseEndOffset: number }
): Promise<Comparison> {
  let tail: Tail | undefined
  async function* readPresent(): AsyncGenerator<RecordBatch, undefined> {
    for await (const { batches, release } of source.read(range, { mayEndEarly: source.isCompacted })) {
      tail = takeTail(batches) ?? tail
      yield* batches.filter(({ count }) => count !== 0)
      release?.()
    }
  }

  const presentBatches = readPresent()
  const lostKeys = new LostKeys(range.baseEndOffset)
  const counts = { kept: 0, removed: 0 }
  let hasUnprovenTombstone = false
  let sharesEndOfBase = false
  let next = (await presentBatches.next()).value
  for await (const savedBatches of chunks) {
    for (const saved of savedBatches) {
      const clusterHasMore = next !== undefined && next.nextOffset < saved.nextOffset
      if (clusterHasMore || lostKeys.isFull) return { verdict: 'unproven' }

      const present = next?.nextOffset === saved.nextOffset ? next : undefined
      const removed = findRemoved(saved, present)
      if (removed === undefined) return { verdict: 'diverged' }

      if (present !== undefined) hasUnprovenTombstone = false
      else hasUnprovenTombstone ||= decodeRecords(saved).some(({ value }) => value === null)
      if (hasUnprovenTombstone && range.seams.includes(saved.nextOffset)) return { verdict: 'unproven' }

      if (saved.nextOffset <= range.baseEndOffset && saved.count !== 0) sharesEndOfBase = present !== undefined
      lostKeys.add(saved, removed)
      counts.kept += Math.max(0, saved.count - removed.size)
      counts.removed += removed.size
      if (present !== undefined) next = (await presentBatches.next()).value
    }
  }

  // The cleaner keeps running during a backup, so the record that has replaced a value may lie after the range.
  if (!lostKeys.isEmpty && source.isCompacted) {
    const later = { startOffset: range.endOffset, endOffset: await source.listOffset('latest') }
    for await (const { batches } of source.read(later)) {
      for (const batch of batches) lostKeys.add(batch, NO_OFFSETS)
      if (lostKeys.isEmpty || lostKeys.isFull) break
    }
  }

  if (next !== undefined || !lostKeys.isEmpty || lostKeys.mayCommitAborted) return { verdict: 'unproven' }
  return { verdict: 'same', tail, sharesEndOfBase, ...counts }
}

const NO_OFFSETS: ReadonlySet<number> = new Set()

const sameBytes = (a: Buffer | null, b: Buffer | null): boolean => (a === null || b === null ? a === b : a.equals(b))
const sameRecord = (a: LogRecord, b: LogRecord): boolean =>
  a.timestamp === b.timestamp && sameBytes(a.key, b.key) && sameBytes(a.value, b.value)

/** The offsets of the saved records that the cluster's batch lacks. Undefined when it has other records. */
function findRemoved(saved: RecordBatch, present: RecordBatch | undefined): ReadonlySet<number> | undefined {
  if (present?.crc === saved.crc) return NO_OFFSETS

  const records = new Map(decodeRecords(saved).map((record) => [record.offset, record]))
  for (const record of present === undefined ? [] : decodeRecords(present)) {
    const savedRecord = records.get(record.offset)
    if (savedRecord === undefined || !sameRecord(savedRecord, record)) return undefined
    records.delete(record.offset)
  }
  return new Set(records.keys())
}

interface KeyChange {
  readonly key: string
  readonly offset: number
  readonly isRemoved: boolean
  readonly isTombstone: boolean
  readonly producerEpoch: number
}

/**
 * The keys whose last committed record is a value that the cluster has removed. A restore would bring them back.
 * A removed tombstone counts too if its own marker may be missing: it may be aborted, and a later commit would cover
 * it.
 */
class LostKeys {
  readonly #offsets = new Map<string, number>()
  /** By producer id. */
  readonly #uncommitted = new Map<number, KeyChange[]>()
  #bytes = 0
  #nextOffset = 0
  /** The last offset so far that has no batch. */
  #lastHole = -1
  readonly #baseEndOffset: number
  #hasDoubtfulCommit = false

  constructor(baseEndOffset: number) {
    this.#baseEndOffset = baseEndOffset
  }

  /** The base ends within a transaction whose marker may be gone, and a restore could take a later commit for it. */
  get mayCommitAborted(): boolean {
    return (
      this.#hasDoubtfulCommit || [...this.#uncommitted.values()].flat().some((change) => this.#mayLackMarker(change))
    )
  }

  get isEmpty(): boolean {
    return this.#offsets.size === 0
  }

  get isFull(): boolean {
    return this.#bytes > KEY_BYTES_MAX
  }

  add(batch: RecordBatch, removed: ReadonlySet<number>): void {
    if (batch.baseOffset > this.#nextOffset) this.#lastHole = batch.baseOffset - 1
    this.#nextOffset = batch.nextOffset

    if (removed.size === 0 && this.#bytes === 0) return
    if (batch.isControl) {
      this.#endTransaction(batch)
      return
    }

    for (const { key, value, offset } of decodeRecords(batch)) {
      // No record replaces one without a key.
      const name = key === null ? `@${offset}` : `=${key.toString('latin1')}`
      const change = {
        key: name,
        offset,
        isRemoved: removed.has(offset),
        isTombstone: value === null,
        producerEpoch: batch.producerEpoch
      }
      if (batch.isTransactional) this.#postpone(batch.producerId, change)
      else this.#apply(change)
    }
  }

  #postpone(producerId: number, change: KeyChange): void {
    const changes = this.#uncommitted.get(producerId) ?? []
    changes.push(change)
    this.#uncommitted.set(producerId, changes)
    this.#bytes += change.key.length + KEY_OVERHEAD_BYTES
  }

  #endTransaction(marker: RecordBatch): void {
    const changes = this.#uncommitted.get(marker.producerId)
    if (changes === undefined) return

    this.#uncommitted.delete(marker.producerId)
    const isCommit = decodeControlRecords(marker).at(0)?.record.type === 'COMMIT'
    for (const change of changes) {
      this.#bytes -= change.key.length + KEY_OVERHEAD_BYTES
      if (!isCommit) continue

      // With a new epoch for each transaction, a restore tells them apart by itself.
      const sharesEpoch = change.producerEpoch === marker.producerEpoch
      this.#hasDoubtfulCommit ||= sharesEpoch && this.#mayLackMarker(change)
      this.#apply(change)
    }
  }

  #mayLackMarker({ isRemoved, offset }: KeyChange): boolean {
    return isRemoved && offset < this.#baseEndOffset && this.#lastHole >= this.#baseEndOffset
  }

  #apply({ key, offset, isRemoved, isTombstone }: KeyChange): void {
    // A transaction can commit after a later record of the same key.
    if (offset < (this.#offsets.get(key) ?? -1)) return

    const isLost = isRemoved && (!isTombstone || this.#lastHole > offset)
    const sizeBefore = this.#offsets.size
    if (isLost) this.#offsets.set(key, offset)
    else this.#offsets.delete(key)
    this.#bytes += (this.#offsets.size - sizeBefore) * (key.length + KEY_OVERHEAD_BYTES)
  }
}
