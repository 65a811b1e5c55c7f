// Tells a sink when it has all rows of a staged generation. Kafka acknowledged every loading record before the first
// complete one was written, so end offsets that are read after a complete record lie beyond the snapshot in all
// partitions. The barrier is not stored: after a restart, later end offsets serve as well.

import type { TopicProgress } from '../../connector.ts'
import { type GenerationState, hasLossSinceStaging, type TopicEnds } from './decision.ts'

export class GenerationBarrier {
  readonly #progress: TopicProgress
  readonly #barriers = new Map<string, { readonly id: number; readonly ends: TopicEnds }>()

  constructor(progress: TopicProgress) {
    this.#progress = progress
  }

  /** Call between writes, even without new records. Returns the argument for `afterSwap` once the swap is due. */
  async findPassed(topic: string, state: GenerationState): Promise<TopicEnds | undefined> {
    const { staged } = state
    if (!staged?.isComplete) return undefined

    let barrier = this.#barriers.get(topic)
    if (barrier?.id !== staged.id) {
      barrier = { id: staged.id, ends: await this.#progress.ends(topic) }
      this.#barriers.set(topic, barrier)
    }

    const positions = await this.#progress.positions(topic)
    if (hasLossSinceStaging(state, this.#progress.skips?.(topic) ?? {})) return undefined
    return barrier.ends.offsets.every((end, partition) => (positions[partition] ?? 0) >= end) ? barrier.ends : undefined
  }
}
