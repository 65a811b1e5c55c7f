// Checks that saved chunks are still a prefix of the cluster's log.
//
// Offsets and leader epochs prove nothing, because both repeat after a rollback of the data directory. Settings prove
// nothing either, because they may have changed between two backups. Only records are evidence, in two ways:
//  - The tail check: the last saved batches are still in the log, unchanged. This costs one small fetch.
//  - A full comparison: compaction may have removed records, but a key may vanish only with a saved tombstone.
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
      /** The cluster still has a record from the last saved batch before `baseEndOffset`. */
      readonly sharesEndOfBase: boolean
      readonly kept: number
      readonly removed: number
    }

const TAIL_BYTES = 64 * 1024
/** The memory limit for keys in one comparison. A partition that exceeds it is copied again. */
const KEY_BYTES_MAX = 64 * 1024 * 1024
const KEY_OVERHEAD_BYTES = 64

function hashBatches(batches: readonly RecordBatch[]): string {
  const text = batches.map((batch) => `${batch.baseOffset} ${batch.partitionLeaderEpoch} ${batch.crc}\n`).join('')
  return createHash('sha256').update(text).digest('hex').slice(0, 32)
}

/** Fingerprints the last batch, together with as many preceding batches as fit into one small fetch. */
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
 * Compares the saved batches of a range with the cluster's batches. They are paired by their last offset, which
 * compaction preserves.
 *
 * A seam is an offset at which a series was extended without a matching tail. Removed batches just before a seam may
 * belong to a different history. A value in those batches is harmless if a later record replaces it, but a tombstone
 * could delete a live key.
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

/** The offsets of saved records that are missing from the cluster's batch. Undefined if any record differs. */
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
 * Tracks the keys whose last committed record is a value that the cluster has removed. A restore would resurrect them.
 * A removed tombstone also counts if its transaction marker may be missing: the transaction may have aborted, and a
 * later commit marker would then appear to commit the tombstone.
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

  /**
   * The base ends inside a transaction whose marker may be gone, so a restore could apply a later commit marker to it.
   */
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
      // A record without a key is never replaced.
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

      // If each transaction has its own producer epoch, a restore can distinguish the transactions.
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
