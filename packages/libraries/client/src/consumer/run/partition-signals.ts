// The abort signals of a run's handlers. Records of a partition share a signal, because a signal per record would cost
// more than the rest of its processing.
//
// Some libraries never remove their abort listener, and adding a listener to a signal scans all of its listeners. A
// crowded signal is therefore replaced for later records. Every signal still aborts with its partition, even after its
// handler has returned.
import { getEventListeners } from 'node:events'
import type { PartitionState } from '../fetch/partition-state.ts'

interface Shared {
  readonly controller: AbortController
  signal: AbortSignal
  useCount: number
}

/** The number of listeners that makes a signal crowded, and of records between two counts. */
const LISTENERS_MAX = 256

export class PartitionSignals {
  readonly #shared = new Map<PartitionState, Shared>()

  /** Returns the signal for the partition's next record. */
  next(state: PartitionState): AbortSignal {
    let shared = this.#shared.get(state)
    if (shared === undefined) {
      const controller = new AbortController()
      shared = { controller, signal: controller.signal, useCount: 0 }
      this.#shared.set(state, shared)
    }

    // A dependent signal can be garbage collected once it has no listeners, unlike one that is kept in a list here.
    if (++shared.useCount % LISTENERS_MAX === 0 && getEventListeners(shared.signal, 'abort').length >= LISTENERS_MAX)
      shared.signal = AbortSignal.any([shared.controller.signal])
    return shared.signal
  }

  /** Aborts the signals of the partitions that the consumer no longer owns. */
  abortLost(): void {
    for (const [state, { controller }] of this.#shared) {
      if (!state.isGone) continue
      controller.abort()
      this.#shared.delete(state)
    }
  }

  /** Aborts all signals so far. Later records get new ones. */
  abortAll(reason: unknown): void {
    for (const { controller } of this.#shared.values()) controller.abort(reason)
    this.#shared.clear()
  }
}
