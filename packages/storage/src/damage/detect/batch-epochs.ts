// Compares the leader epochs of batches with those of their log.

import type { RecordBatch } from '@odradek/protocol'
import type { EpochEntry } from '../../directory/checkpoints.ts'
import type { EpochCache } from '../../log/epoch-cache.ts'
import type { LogStateView } from '../../log/log-state.ts'
import type { DamagedRange, Segment } from '../../segment/segment.ts'

const MISMATCHES_MAX = 16

interface Log {
  readonly state: LogStateView
}

/** Adds a batch whose leader epoch differs from leader-epoch-checkpoint. */
export function addEpochMismatch(
  epochMismatches: DamagedRange[],
  log: Log,
  batch: RecordBatch,
  position: number
): void {
  if (epochMismatches.length >= MISMATCHES_MAX || hasEpochOf(log, batch)) return
  const { sizeInBytes, baseOffset: startOffset, nextOffset: endOffset } = batch
  epochMismatches.push({ position, endPosition: position + sizeInBytes, startOffset, endOffset })
}

/** The CRC does not cover the leader epoch of a batch. True also where the log knows no epoch. */
export function hasEpochOf(log: Log, batch: { lastOffset: number; partitionLeaderEpoch: number }): boolean {
  const epoch = log.state.epochs.epochForOffset(batch.lastOffset)
  return epoch < 0 || epoch === batch.partitionLeaderEpoch
}

export interface BatchPosition {
  readonly segment: Segment
  readonly position: number
}

interface BegunEpoch extends EpochEntry {
  readonly at: BatchPosition
  readonly before: readonly EpochEntry[]
}

/**
 * Reads the leader epochs from the batches. They never decrease, so a new one that the next batch contradicts is
 * damage, unless the third batch has it again.
 */
export class RecoveredEpochs {
  /** The damaged batches that lie within one epoch, with that epoch. */
  readonly corrections = new Map<BatchPosition, number>()
  readonly #epochs: EpochCache
  /** Set if the last batch has begun an epoch. */
  #begun: BegunEpoch | undefined
  /** Set if the last batch has contradicted the one before it. */
  #contradicted: BegunEpoch | undefined

  constructor(epochs: EpochCache) {
    this.#epochs = epochs
  }

  pass(entry: EpochEntry, at: BatchPosition): void {
    const [epochs, begun, contradicted] = [this.#epochs, this.#begun, this.#contradicted]
    const { epoch, startOffset } = entry
    this.#begun = undefined
    this.#contradicted = undefined

    if (contradicted?.epoch === epoch) {
      this.corrections.delete(contradicted.at)
      epochs.assign(epoch, contradicted.startOffset)
    } else if (begun !== undefined && epoch >= 0 && epoch < begun.epoch) {
      this.#contradicted = begun
      epochs.reset(begun.before.length > 0 ? begun.before : [{ epoch, startOffset: begun.startOffset }])
      if (epochs.epochForOffset(begun.startOffset) === epoch) this.corrections.set(begun.at, epoch)
    }

    if (epoch <= epochs.latestEpoch) return
    this.#begun = { ...entry, at, before: [...epochs.entries] }
    epochs.assign(epoch, startOffset)
  }

  /**
   * Takes back an epoch that the last batch has begun below `savedOffset`, up to which the saved epochs are complete.
   * No later batch can contradict it, and it would win an election against longer logs. The scrubber repairs the batch.
   */
  finish(savedOffset: number): void {
    const begun = this.#begun
    if (begun !== undefined && begun.startOffset < savedOffset) this.#epochs.reset(begun.before)
  }
}
