// The state of an idempotent producer (KIP-98, KIP-360): its id and epoch, and the sequence numbers of each partition.
//
// This is plain state without a clock or I/O. A partition's batches are numbered in the order in which they are first
// sent, and are retried in that order. If it is unknown whether a batch was written, or the broker has lost the
// producer's state, the epoch is bumped and all outstanding batches are renumbered from 0. An idempotent producer bumps
// its epoch itself, and a transactional producer gets a new one from the coordinator (transactions.ts).

import { assert } from '@odradek/base'
import { partitionKey } from '../types.ts'
import type { PartitionQueue } from './partition-queue.ts'
import { addSequence, type ProducerBatch, type ProducerIdentity } from './producer-batch.ts'

type Sequences = Pick<PartitionQueue, 'identity' | 'nextSequence' | 'lastAckedSequence'>

const EPOCH_MAX = 32_767
/** The number of inactive partitions whose sequences are kept. */
const FORGOTTEN_MAX = 10_000
/**
 * A broker detects duplicates only among this many of a producer's latest batches. A retry of an older batch looks like
 * a sequence gap.
 */
const REMEMBERED_BATCHES = 5

export class SequenceManager {
  readonly isTransactional: boolean
  current: ProducerIdentity | undefined
  readonly #restarting = new Set<PartitionQueue>()
  /**
   * The sequence numbers of partitions whose queues were evicted, which brokers still remember. They are valid only for
   * the current producer id and epoch.
   */
  readonly #forgotten = new Map<string, Sequences>()
  readonly #forgottenMax: number

  constructor(isTransactional: boolean, forgottenMax = FORGOTTEN_MAX) {
    this.isTransactional = isTransactional
    this.#forgottenMax = forgottenMax
  }

  /** True when `batch`, the first in its queue, can be sent now without breaking the order of sequences. */
  maySend(queue: PartitionQueue, batch: ProducerBatch): boolean {
    if (this.current === undefined) return false
    if (batch.hasSequence) return queue.outstanding[0] === batch
    const [oldest] = queue.outstanding
    if (oldest !== undefined && queue.numbered - oldest.ordinal >= REMEMBERED_BATCHES) return false
    // A broker without state for this producer accepts any first sequence number, even from a batch that follows a lost
    // one.
    if (oldest !== undefined && queue.lastAckedSequence < 0) return false
    const isStale = queue.outstanding.length > 0 && queue.identity !== this.current
    return !isStale && !(queue.isUnresolved && queue.outstanding.length > 0)
  }

  /** Gives the batch its sequence before it is sent for the first time. */
  assign(queue: PartitionQueue, batch: ProducerBatch): void {
    if (batch.hasSequence) return
    const { current } = this
    assert(current !== undefined, 'a batch gets its sequence only when it may be sent')
    if (queue.identity === undefined) this.#recall(queue)
    if (queue.identity !== current) this.#restart(queue)
    batch.setSequence(current, queue.nextSequence)
    queue.nextSequence = addSequence(queue.nextSequence, batch.count)
    queue.outstanding.push(batch)
    batch.ordinal = queue.numbered++
  }

  acknowledged(queue: PartitionQueue, batch: ProducerBatch): void {
    if (!remove(queue.outstanding, batch)) return
    // After a change of the leader, responses of the old one may arrive late.
    if (queue.lastAckedSequence < 0 || isAfter(batch.lastSequence, queue.lastAckedSequence))
      queue.lastAckedSequence = batch.lastSequence
  }

  /**
   * Called when a batch has failed permanently. If it was certainly not written (`wasNotWritten`), later batches reuse
   * its sequence numbers. Otherwise the next sequence number is unknown, and must be resolved before new batches are
   * sent.
   */
  failed(queue: PartitionQueue, batch: ProducerBatch, wasNotWritten: boolean): void {
    const at = queue.outstanding.indexOf(batch)
    if (at < 0) return
    queue.outstanding.splice(at, 1)
    if (!wasNotWritten) {
      queue.isUnresolved = true
      // The transaction can only be aborted, and later batches start with a new epoch.
      if (this.isTransactional) this.requestRestart(queue)
      return
    }
    queue.nextSequence = addSequence(queue.nextSequence, 2 ** 31 - batch.count)
    let sequence = batch.baseSequence
    for (const later of queue.outstanding.slice(at)) {
      later.setSequence(later.identity as ProducerIdentity, sequence)
      sequence = addSequence(sequence, later.count)
    }
  }

  /** The parts get the position and the sequence numbers of the batch. */
  split(queue: PartitionQueue, batch: ProducerBatch, parts: readonly ProducerBatch[]): void {
    const at = queue.outstanding.indexOf(batch)
    if (at < 0) return
    let sequence = batch.baseSequence
    for (const part of parts) {
      part.setSequence(batch.identity as ProducerIdentity, sequence)
      part.ordinal = batch.ordinal
      sequence = addSequence(sequence, part.count)
    }
    queue.outstanding.splice(at, 1, ...parts)
  }

  /** True when the broker probably expects this batch next. */
  isNext(queue: PartitionQueue, batch: ProducerBatch): boolean {
    return batch.baseSequence === (queue.lastAckedSequence < 0 ? 0 : addSequence(queue.lastAckedSequence, 1))
  }

  /** Called when the broker and the producer disagree on the sequences of this partition. */
  requestRestart(queue: PartitionQueue): void {
    this.#restarting.add(queue)
  }

  /** True when nothing is in flight or unknown, so that the queue can be removed. */
  isSettled(queue: PartitionQueue): boolean {
    return queue.outstanding.length === 0 && !queue.isUnresolved && !this.#restarting.has(queue)
  }

  /** Removes the queue; the next queue of its partition continues its sequences. */
  forget(queue: PartitionQueue): void {
    const { topic, partition, identity, nextSequence, lastAckedSequence } = queue
    if (identity === undefined || identity !== this.current) return
    this.#forgotten.set(partitionKey(topic, partition), { identity, nextSequence, lastAckedSequence })
  }

  /** True if too many evicted partitions are remembered. A new epoch restarts all their sequences at 0. */
  get #remembersTooMany(): boolean {
    return this.#forgotten.size > this.#forgottenMax
  }

  #recall(queue: PartitionQueue): void {
    const key = partitionKey(queue.topic, queue.partition)
    const known = this.#forgotten.get(key)
    this.#forgotten.delete(key)
    if (known?.identity === this.current) Object.assign(queue, known)
  }

  /**
   * Called before sending. Resolves unknown sequence numbers, and bumps the epoch if needed. Returns false if a new
   * producer id is needed.
   */
  refresh(queues: Iterable<PartitionQueue>): boolean {
    for (const queue of queues) {
      if (!queue.isUnresolved || queue.outstanding.length > 0) continue
      queue.isUnresolved = false
      const expected = queue.lastAckedSequence < 0 ? 0 : addSequence(queue.lastAckedSequence, 1)
      if (queue.nextSequence !== expected) this.requestRestart(queue)
    }
    if (!this.needsNewEpoch || this.isTransactional) return this.current !== undefined
    return this.#raise()
  }

  /**
   * True if sequence numbers were lost, or too many partitions are remembered. A transactional producer gets its new
   * epoch when the transaction ends.
   */
  get needsNewEpoch(): boolean {
    return this.#restarting.size > 0 || this.#remembersTooMany
  }

  /** Sets the identity from the coordinator. After a change every partition starts at 0. */
  set(identity: ProducerIdentity): void {
    const { current } = this
    if (current?.producerId !== identity.producerId || current.producerEpoch !== identity.producerEpoch) {
      this.current = identity
      this.#forgotten.clear()
    }
    for (const queue of this.#restarting) this.#restart(queue)
    this.#restarting.clear()
  }

  #raise(): boolean {
    const { current } = this
    if (current === undefined) return false
    const isExhausted = current.producerEpoch >= EPOCH_MAX
    if (isExhausted) {
      this.current = undefined
      return false
    }
    this.current = { producerId: current.producerId, producerEpoch: current.producerEpoch + 1 }
    this.#forgotten.clear()
    for (const queue of this.#restarting) this.#restart(queue)
    this.#restarting.clear()
    return true
  }

  #restart(queue: PartitionQueue): void {
    const identity = this.current as ProducerIdentity
    queue.identity = identity
    queue.lastAckedSequence = -1
    queue.isUnresolved = false
    let sequence = 0
    for (const batch of queue.outstanding) {
      batch.setSequence(identity, sequence)
      sequence = addSequence(sequence, batch.count)
    }
    queue.nextSequence = sequence
  }
}

/** Compares sequence numbers, which wrap around. It assumes that the two numbers are close together. */
export function isAfter(a: number, b: number): boolean {
  const distance = addSequence(a, 2 ** 31 - b)
  return distance > 0 && distance < 2 ** 30
}

function remove(batches: ProducerBatch[], batch: ProducerBatch): boolean {
  const at = batches.indexOf(batch)
  if (at >= 0) batches.splice(at, 1)
  return at >= 0
}
