// The log of a simulated quorum member, which checks the invariants of all logs of the quorum at every change.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { decodeControlRecords, iterateBatches, type RecordBatch } from '@odradek/protocol'
import type { RaftLog, SnapshotId } from '../../src/index.ts'
import { isReplacedBy } from '../../src/log-position.ts'
import type { Entry, QuorumOracle } from './quorum-oracle.ts'

export class CheckedLog implements RaftLog {
  readonly #log: RaftLog
  readonly #oracle: QuorumOracle
  #entries: Entry[] = []
  #highWatermark = 0
  readonly #id: number
  /** True during a truncation, when the member may still have the voters of the removed records. */
  isCutting = false

  private constructor(id: number, log: RaftLog, oracle: QuorumOracle) {
    this.#id = id
    this.#log = log
    this.#oracle = oracle
  }

  /** `onBatch` gets the batches after the snapshot. */
  static async open(
    { id, log, oracle }: { id: number; log: RaftLog; oracle: QuorumOracle },
    snapshot: SnapshotId | undefined,
    onBatch: (batch: RecordBatch) => void
  ): Promise<CheckedLog> {
    const checked = new CheckedLog(id, log, oracle)
    if (snapshot !== undefined && isReplacedBy(log, snapshot)) await log.restartAt(snapshot.offset)
    assert.ok(log.logStartOffset <= (snapshot?.offset ?? 0), 'a snapshot holds the records before the start of the log')
    for (let offset = log.logStartOffset; offset < log.logEndOffset;) {
      for (const batch of (await log.read(offset, 1 << 20)).flatMap((bytes) => iterateBatches(bytes))) {
        checked.#record(batch)
        if (batch.baseOffset >= (snapshot?.offset ?? 0)) onBatch(batch)
        offset = batch.nextOffset
      }
    }
    checked.#onSynced(log.syncedOffset)
    return checked
  }

  get logStartOffset(): number {
    return this.#log.logStartOffset
  }
  get logEndOffset(): number {
    return this.#log.logEndOffset
  }
  get syncedOffset(): number {
    return this.#log.syncedOffset
  }
  get lastEpoch(): number {
    return this.#log.lastEpoch
  }
  get firstEpoch(): { epoch: number; startOffset: number } {
    return this.#log.firstEpoch
  }
  get sizeInBytes(): number {
    return this.#log.sizeInBytes
  }

  /** The chain of all records below `offset`, which must be the end of a batch. */
  chainBefore(offset: number): Entry {
    const entry = this.#entries.find(({ nextOffset }) => nextOffset === offset)
    assert.ok(entry !== undefined, `no batch ends at ${offset}`)
    return entry
  }

  /** The last batch, or that of the snapshot before an empty log. */
  get last(): Entry {
    return this.#entries.at(-1) ?? this.#oracle.entryBefore(this.logEndOffset)
  }

  /** Leader completeness. */
  checkHolds(committed: ReadonlyMap<number, Entry>): void {
    const own = new Map(this.#entries.map((entry) => [entry.baseOffset, entry.chain]))
    for (const { baseOffset, chain } of committed.values())
      assert.ok(
        baseOffset < this.logStartOffset || own.get(baseOffset) === chain,
        `a leader lacks the committed offset ${baseOffset}`
      )
  }

  #record(batch: RecordBatch): void {
    const { baseOffset, nextOffset, partitionLeaderEpoch: epoch } = batch
    const before = this.#entries.at(-1) ?? this.#oracle.entryBefore(baseOffset)
    const chain = createHash('sha256').update(before.chain).update(batch.bytes()).digest('base64')
    const voters = votersOf(batch) ?? before.voters
    const isChange = String(voters) !== String(before.voters)
    if (isChange) this.#oracle.changeVoters(before, epoch)
    const entry = {
      baseOffset,
      nextOffset,
      epoch,
      chain,
      voters,
      votersOffset: isChange ? baseOffset : before.votersOffset
    }
    this.#entries.push(entry)
    this.#oracle.record(entry)
  }

  #onSynced(offset: number): void {
    for (const entry of this.#entries)
      if (entry.nextOffset > this.#highWatermark && entry.nextOffset <= offset) this.#oracle.sync(this.#id, entry)
  }

  setListener(listener: Parameters<RaftLog['setListener']>[0]): void {
    const onSynced = (offset: number): void => {
      this.#onSynced(offset)
      listener.onSynced(offset)
    }
    this.#log.setListener({ ...listener, onSynced })
  }
  endOffsetForEpoch(epoch: number): ReturnType<RaftLog['endOffsetForEpoch']> {
    return this.#log.endOffsetForEpoch(epoch)
  }
  append(batch: Buffer, now: number): void {
    this.#log.append(batch, now)
    for (const appended of iterateBatches(batch)) this.#record(appended)
  }
  read(offset: number, bytesMax: number, endOffset?: number): Promise<readonly Buffer[]> {
    return this.#log.read(offset, bytesMax, endOffset)
  }
  updateHighWatermark(offset: number): void {
    assert.ok(offset >= this.#highWatermark, `the high watermark fell from ${this.#highWatermark} to ${offset}`)
    assert.ok(offset <= this.logEndOffset, `the high watermark ${offset} is beyond the end of the log`)
    this.#log.updateHighWatermark(offset)
    const committed = this.#entries.filter(({ nextOffset }) => nextOffset > this.#highWatermark && nextOffset <= offset)
    this.#oracle.commit(committed, this.last)
    this.#highWatermark = offset
  }
  truncateTo(offset: number): Promise<void> {
    assert.ok(
      offset >= this.#highWatermark,
      `the log is cut at ${offset}, below the high watermark ${this.#highWatermark}`
    )
    this.#entries = this.#entries.filter(({ nextOffset }) => nextOffset <= offset)
    return this.#cut(this.#log.truncateTo(offset))
  }
  async deleteBefore(offset: number): Promise<void> {
    await this.#log.deleteBefore(offset)
  }
  restartAt(offset: number): Promise<void> {
    this.#entries = []
    return this.#cut(this.#log.restartAt(offset))
  }
  async #cut(work: Promise<void>): Promise<void> {
    this.isCutting = true
    await work
    this.isCutting = false
    this.#onSynced(this.syncedOffset)
  }
  /** All records in a snapshot are committed. */
  behind({ offset }: SnapshotId): void {
    this.#highWatermark = Math.max(this.#highWatermark, offset)
  }
  close(): Promise<void> {
    return this.#log.close()
  }
}

function votersOf(batch: RecordBatch): number[] | undefined {
  if (!batch.isControl) return undefined
  for (const { record } of decodeControlRecords(batch))
    if (record.type === 'KRAFT_VOTERS') return record.value.voters.map(({ voterId }) => voterId).sort()
  return undefined
}
