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

/** Checks a batch's leader epoch, which the CRC does not cover. Also true if the log has no epoch for the offset. */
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
 * Rebuilds the leader epochs from the batches. Epochs never decrease, so a new epoch that the next batch contradicts is
 * corrupt, unless the third batch confirms it.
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
   * Discards an epoch that the last batch started below `savedOffset`, up to which the saved epochs are complete. No
   * later batch can contradict that epoch, and it would win an election against longer logs. The scrubber repairs the
   * batch.
   */
  finish(savedOffset: number): void {
    const begun = this.#begun
    if (begun !== undefined && begun.startOffset < savedOffset) this.#epochs.reset(begun.before)
  }
}
