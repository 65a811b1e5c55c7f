// Checks the replicas of one partition after every event: committed records stay, replicas have the same batches up to
// their high watermarks, and two batches with the same offset and epoch are equal and have the same log before them. It
// reads the logs directly from the simulated disks, so that it does not influence the run. docs/internals/guarantees.md
// explains codes like L1.
import assert from 'node:assert/strict'
import { readBatchHeader } from '@odradek/protocol'
import type { PartitionLog, Segment } from '@odradek/storage'
import type { SimStorage } from '@odradek/world/sim'
import type { Partition } from '../../packages/node/broker/src/replica/partition.ts'

interface Batch {
  readonly baseOffset: number
  readonly nextOffset: number
  readonly epoch: number
  readonly crc: number
  readonly segment: number
  /** Where the next batch of the segment begins. */
  readonly end: number
}

const HEADER_BYTES = 61

/** The content of a segment's file. Undefined if the file does not exist yet, or is being renamed. */
export function findSegmentBytes({ image }: SimStorage, log: PartitionLog, { baseOffset, file }: Segment) {
  // A repaired segment joins the log before its file has the final name.
  const names = [file.path, `${log.path}/${String(baseOffset).padStart(20, '0')}.log`]
  const path = names.find((name) => image.find(name) !== undefined)
  return path === undefined ? undefined : image.file(path).current
}

/** The batches of one replica, as in its file. */
class LogView {
  readonly log: PartitionLog
  readonly #storage: SimStorage
  batches: Batch[] = []
  /** The number of batches whose high watermark was checked. */
  checked = 0
  /** The highest high watermark of this replica as a leader, and its epoch. */
  led = { epoch: -1, highWatermark: 0 }
  /** The replica led after the previous event. It may commit records and lose its leadership within one event. */
  wasLeader = false
  #generation = -1
  #path = ''
  #readTo = -1

  constructor(log: PartitionLog, storage: SimStorage) {
    this.log = log
    this.#storage = storage
  }

  /** Returns the index of the first new batch. */
  refresh(): number {
    const { log } = this
    if (this.#generation !== log.state.generation || this.#path !== log.path) {
      this.#generation = log.state.generation
      this.#path = log.path
      this.#readTo = -1
      this.batches = []
      this.checked = 0
    }
    const known = this.batches.length
    if (this.#readTo === log.state.writtenOffset) return known
    this.#readTo = log.state.writtenOffset
    const last = this.batches.at(-1)
    for (const segment of log.state.segments) {
      if (last !== undefined && segment.baseOffset < last.segment) continue
      this.#read(segment, last?.segment === segment.baseOffset ? last.end : 0)
    }
    return known
  }

  /** The file is longer than `size` until a truncation has reached it. */
  #read(source: Segment, start: number): void {
    const { log } = this
    const { baseOffset: segment, size } = source
    const bytes = findSegmentBytes(this.#storage, log, source)
    if (bytes === undefined) return
    const header = Buffer.alloc(HEADER_BYTES)
    for (let position = start; position + HEADER_BYTES <= Math.min(bytes.size, size);) {
      bytes.read(position, header, 0, HEADER_BYTES)
      const batch = readBatchHeader(header, 0)
      if (batch.nextOffset > log.state.writtenOffset || batch.sizeInBytes <= 12) return
      const end = position + batch.sizeInBytes
      const { baseOffset, nextOffset, partitionLeaderEpoch: epoch } = batch
      this.batches.push({ baseOffset, nextOffset, epoch, crc: header.readUInt32BE(17), segment, end })
      position = end
    }
  }

  find(baseOffset: number): Batch | undefined {
    let low = 0
    let high = this.batches.length - 1
    while (low <= high) {
      const middle = (low + high) >> 1
      const batch = this.batches[middle]
      if (batch.baseOffset === baseOffset) return batch
      if (batch.baseOffset < baseOffset) low = middle + 1
      else high = middle - 1
    }
    return undefined
  }

  has(batch: Batch): boolean {
    const own = this.find(batch.baseOffset)
    // Batches that were removed or moved to tiered storage count as present.
    return own === undefined
      ? batch.baseOffset < (this.batches[0]?.baseOffset ?? this.log.localLogStartOffset)
      : isSame(own, batch)
  }
}

export interface WatchedReplica {
  readonly id: number
  readonly partition: Partition
  readonly storage: SimStorage
}

/** The controller's state of the partition. */
export interface Registration {
  readonly leader: number
  readonly leaderEpoch: number
  readonly partitionEpoch: number
  readonly isr: readonly number[]
  readonly replicas: readonly number[]
  readonly elr?: readonly number[]
}

export class LogOracle {
  readonly #minInsyncReplicas: number
  readonly #views = new Map<number, LogView>()
  /** By `offset/epoch`: its CRC, and the batch before it where that was seen. */
  readonly #batches = new Map<string, { crc: number; before: string | undefined }>()
  readonly #committed = new Map<number, Batch>()
  #lastCommitted: Batch | undefined

  constructor(minInsyncReplicas = 1) {
    this.#minInsyncReplicas = minInsyncReplicas
  }

  /** All records below this offset were committed. */
  get committedEnd(): number {
    return this.#lastCommitted?.nextOffset ?? 0
  }

  check(replicas: readonly WatchedReplica[], seen: Registration): void {
    // A controller whose node is still starting is not seen, so the leader may have its decision first.
    const informed = replicas.find(({ partition }) => partition.partitionEpoch > seen.partitionEpoch)?.partition
    const registration = informed === undefined ? seen : { ...seen, isr: informed.isr, elr: [] }
    for (const { id, partition, storage } of replicas) {
      let view = this.#views.get(id)
      if (view?.log !== partition.log) {
        view = new LogView(partition.log, storage)
        // Only a leader has an epoch without records: this replica led while its broker was still starting.
        view.wasLeader = partition.log.leaderEpochs.at(-1)?.startOffset === partition.log.logEndOffset
        this.#views.set(id, view)
      }
      this.#checkMatching(id, view, view.refresh())
    }
    for (const { id, partition } of replicas) this.#checkCommitted(id, partition, registration, replicas)
    this.#checkLeader(replicas, registration)
    this.#checkCandidates(replicas, registration)
  }

  /** L1: batches with the same offset and epoch are equal, and so are the logs before them. */
  #checkMatching(id: number, view: LogView, first: number): void {
    for (let index = first; index < view.batches.length; index++) {
      const batch = view.batches[index]
      const key = keyOf(batch)
      const before =
        index === 0 || batch.baseOffset <= view.log.logStartOffset ? undefined : keyOf(view.batches[index - 1])
      const known = this.#batches.get(key)
      if (known === undefined) this.#batches.set(key, { crc: batch.crc, before })
      else {
        assert.equal(batch.crc, known.crc, `broker ${id} has another batch at ${key} than others`)
        if (known.before === undefined) known.before = before
        else if (before !== undefined)
          assert.equal(before, known.before, `broker ${id} has another batch before ${key} than others`)
      }
    }
  }

  /**
   * O1, L1, L2: the records that a replica treats as committed are the committed ones, and all in-sync replicas have
   * them.
   */
  #checkCommitted(
    id: number,
    partition: Partition,
    registration: Registration,
    replicas: readonly WatchedReplica[]
  ): void {
    const view = this.#views.get(id) as LogView
    const { highWatermark } = view.log
    assert.ok(highWatermark <= view.log.state.writtenOffset, `broker ${id} takes for committed what it has not written`)
    const hasLed = partition.isLeader || view.wasLeader
    view.wasLeader = partition.isLeader
    if (partition.isLeader) this.#checkHighWatermark(id, view, partition.leaderEpoch)
    for (
      ;
      view.checked < view.batches.length && view.batches[view.checked].nextOffset <= highWatermark;
      view.checked++
    ) {
      const batch = view.batches[view.checked]
      // A leader has no epochs before its start, so a follower's diverged records there are deleted instead of
      // truncated.
      if (!hasLed && batch.nextOffset <= view.log.logStartOffset) continue
      const known = this.#committed.get(batch.baseOffset)
      if (known !== undefined) {
        assert.ok(
          isSame(known, batch),
          `broker ${id} has ${keyOf(batch)} below its high watermark, but ${keyOf(known)} was committed`
        )
        continue
      }
      // The oracle does not see a leader whose broker is still starting.
      const isLeaderSeen = replicas.some((other) => other.id === registration.leader)
      assert.ok(hasLed || !isLeaderSeen, `follower ${id} takes ${keyOf(batch)} for committed, which no leader did`)
      for (const other of replicas) {
        if (registration.leaderEpoch !== partition.leaderEpoch || !registration.isr.includes(other.id)) continue
        assert.ok(
          this.#views.get(other.id)?.has(batch),
          `leader ${id} commits ${keyOf(batch)}, which in-sync replica ${other.id} has not`
        )
      }
      // A replica whose broker is still starting is not visible. It is assumed to have the batch when it is in sync, or
      // was until now.
      const electable = [...partition.isr, ...(registration.elr ?? [])]
      const isUnseen = (replica: number): boolean =>
        electable.includes(replica) && !replicas.some((other) => other.id === replica)
      const copies = partition.replicas.filter(
        (replica) => isUnseen(replica) || this.#views.get(replica)?.has(batch) === true
      ).length
      assert.ok(
        copies >= this.#minInsyncReplicas,
        `leader ${id} commits ${keyOf(batch)}, of which there are ${copies} copies`
      )
      this.#committed.set(batch.baseOffset, batch)
      if (batch.nextOffset > this.committedEnd) this.#lastCommitted = batch
    }
  }

  /** H1: the high watermark of a leader never falls. */
  #checkHighWatermark(id: number, view: LogView, epoch: number): void {
    const { highWatermark } = view.log
    if (view.led.epoch === epoch)
      assert.ok(highWatermark >= view.led.highWatermark, `the high watermark of leader ${id} fell to ${highWatermark}`)
    view.led = { epoch, highWatermark }
  }

  /** L2: an electable replica has all committed records. */
  #checkCandidates(replicas: readonly WatchedReplica[], { isr, elr = [] }: Registration): void {
    const last = this.#lastCommitted
    if (last === undefined) return
    for (const { id } of replicas) {
      if (!isr.includes(id) && !elr.includes(id)) continue
      assert.ok(
        this.#views.get(id)?.has(last),
        `broker ${id} may be elected and lacks ${keyOf(last)}, which was committed`
      )
    }
  }

  /** L2, L7: a leader has all committed records, also after an unclean recovery. */
  #checkLeader(replicas: readonly WatchedReplica[], { leader, leaderEpoch }: Registration): void {
    const partition = replicas.find(({ id }) => id === leader)?.partition
    if (this.#lastCommitted === undefined || partition?.isLeader !== true || partition.leaderEpoch !== leaderEpoch)
      return
    const view = this.#views.get(leader) as LogView
    assert.ok(
      view.has(this.#lastCommitted),
      `leader ${leader} of epoch ${leaderEpoch} lacks ${keyOf(this.#lastCommitted)}, which was committed`
    )
  }

  /** R1, D1: every record returned to a reader was committed. */
  assertCommitted(nextOffset: number, what: string): void {
    assert.ok(
      nextOffset <= this.committedEnd,
      `${what} up to ${nextOffset}, but only ${this.committedEnd} is committed`
    )
  }
}

function keyOf({ baseOffset, epoch }: Batch): string {
  return `offset ${baseOffset} of epoch ${epoch}`
}

function isSame(a: Batch, b: Batch): boolean {
  return a.epoch === b.epoch && a.crc === b.crc && a.nextOffset === b.nextOffset
}
