// Forms the batches of `runBatch` from the queued records of a run.
//
// Records stay in their lanes until their batch starts, so pauses, seeks and rebalances treat them as they do in `run`.
// A failed batch returns to its lanes with a limit of half its size, until a record fails alone. Only then is the
// record retried or written to a dead letter topic.
import type { InMs } from '@odradek/base'
import type { TimerHandle, World } from '@odradek/world'
import { invalidConfig, quoted, withDurations } from '../../options.ts'
import { recordBytes, type SizedRecord } from '../fetch/record-bytes.ts'
import type { BatchOptions } from './run-options.ts'

export type BatchLimits = Required<Pick<InMs<BatchOptions>, 'maxRecords' | 'maxBytes' | 'maxWaitMs'>>

export interface Batchable {
  readonly record: SizedRecord
  /** After a failed batch: the most records that a batch with this record may have. */
  readonly batchMax: number | undefined
}

/** The longest delay that timers support. */
const LIMIT_MAX = 2 ** 31 - 1

/** Applies the defaults, and throws INVALID_CONFIG for an invalid limit. */
export function readBatchLimits(options: BatchOptions, maxPollRecords: number): BatchLimits {
  const read = (name: keyof BatchLimits, min: number, otherwise: number): number => {
    const value = withDurations('runBatch()', options)[name] ?? otherwise
    if (value === Infinity && min > 0) return value
    if (Number.isInteger(value) && value >= min && value <= LIMIT_MAX) return value
    throw invalidConfig(`${name} must be a whole number from ${min} to ${LIMIT_MAX}, not ${quoted(value)}`)
  }
  return {
    maxRecords: read('maxRecords', 1, maxPollRecords),
    maxBytes: read('maxBytes', 1, 2 ** 20),
    maxWaitMs: read('maxWaitMs', 0, 100)
  }
}

/** Selects the first records that fit into one batch. `mayGrow` is true if the batch should wait for more. */
export function planBatch<W extends Batchable>(queued: Iterable<W>, limits: BatchLimits) {
  const works: W[] = []
  let countMax = limits.maxRecords
  let bytes = 0
  let isSplit = false

  for (const work of queued) {
    const { record, batchMax } = work
    countMax = Math.min(countMax, batchMax ?? Infinity)
    bytes += recordBytes(record)
    // The first record always fits, because it would otherwise block its partition.
    if (works.length > 0 && (works.length >= countMax || bytes > limits.maxBytes)) break

    works.push(work)
    isSplit ||= batchMax !== undefined
  }

  return { works, mayGrow: !isSplit && works.length < countMax && bytes < limits.maxBytes }
}

/** Delays a batch that may grow, for `maxWaitMs` from the time at which an idle handler could first have taken it. */
export class Batcher {
  readonly limits: BatchLimits
  readonly #world: World
  readonly #onDue: () => void
  #timer: TimerHandle | undefined
  #isDue = false

  constructor(world: World, limits: BatchLimits, onDue: () => void) {
    this.limits = limits
    this.#world = world
    this.#onDue = onDue
  }

  /** Returns the batch to start now, which is empty if there is none. A batch with urgent work does not wait. */
  next<W extends Batchable>(queued: Iterable<W>, isUrgent: (work: W) => boolean): W[] {
    const { works, mayGrow } = planBatch(queued, this.limits)
    if (works.length > 0 && mayGrow && !this.#isDue && !works.some(isUrgent)) {
      this.#timer ??= this.#world.timers.schedule(this.limits.maxWaitMs, () => {
        this.#isDue = true
        this.#onDue()
      })
      return []
    }

    this.#timer?.cancel()
    this.#timer = undefined
    this.#isDue = false
    return works
  }
}
