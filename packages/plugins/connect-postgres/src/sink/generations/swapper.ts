// Swaps staged generations in once their barriers are passed. A crash or a rebalance can leave a staged generation
// whose topic has no further records, so the stored states are also searched periodically.

import { GenerationBarrier, RetriableError, type SinkRecord, type TopicProgress } from '@odradek/connect'
import { SqlError } from '../../database.ts'
import { isRowFault } from '../row-faults.ts'
import type { OnSkipped } from './bisect.ts'
import { findStagedTargets, type Target } from './store.ts'
import { checkStaging, swap, type TransitionContext } from './transitions.ts'

const SEARCH_INTERVAL_MS = 30_000
const FOREIGN_KEY_VIOLATION = '23503'

interface Options {
  readonly connector: string
  readonly toleratesErrors: boolean
  /** Stores a dead letter. Undefined without a dead letter topic. */
  readonly reject: ((record: SinkRecord, error: Error) => Promise<void>) | undefined
  readonly progress: TopicProgress
  readonly clock: { monotonicMs(): number }
}

export class Swapper {
  readonly #options: Options
  readonly #barrier: GenerationBarrier
  #hasComplete = false
  #searchAtMs = 0

  constructor(options: Options) {
    this.#options = options
    this.#barrier = new GenerationBarrier(options.progress)
  }

  /** Whether a complete generation is known to wait for its swap. */
  get hasComplete(): boolean {
    return this.#hasComplete
  }

  onWritten(targets: readonly Target[]): void {
    this.#hasComplete ||= targets.some(({ state }) => state.generations.staged?.isComplete)
  }

  async swapDue(connect: () => Promise<TransitionContext>): Promise<void> {
    const { clock, connector, toleratesErrors, reject, progress } = this.#options
    if (!this.#hasComplete && clock.monotonicMs() < this.#searchAtMs) return
    this.#searchAtMs = clock.monotonicMs() + SEARCH_INTERVAL_MS

    const context = await connect()
    const targets = await findStagedTargets(context.database, connector)
    this.#hasComplete = false
    this.onWritten(targets)

    let violations = 0
    for (const target of targets) {
      const ends = await this.#barrier.findPassed(target.topic, target.state.generations).catch((error) => {
        // An unavailable or deleted topic must not hold up the other topics.
        if (!(error instanceof RetriableError)) throw error
      })
      const { topicId } = target.state.generations
      if (!ends || (ends.topicId && topicId && ends.topicId !== topicId)) continue
      if (!(await checkStaging(context, target))) continue

      const onSkipped: OnSkipped = async ({ key, error, origin }) => {
        const record = reject && origin && (await progress.reread?.({ topic: target.topic, ...origin }))
        if (record) await reject?.(record, error)
        else context.warn(`the new snapshot of ${target.table} skips the row with the key ${key}: ${error.message}`)
      }
      try {
        await swap(context, target, ends).catch(async (error) => {
          // The swap of the table at the other end of a foreign key may resolve the violation.
          if (error instanceof SqlError && error.state === FOREIGN_KEY_VIOLATION && ++violations < targets.length)
            return
          if (!toleratesErrors || !isRowFault(error)) throw error
          await swap({ ...context, onSkipped }, target, ends)
        })
      } catch (error) {
        if (!(error instanceof SqlError)) throw error
        throw new Error(
          `cannot apply the new snapshot to the table ${target.table}: ${error.message}. The table is unchanged, and the snapshot is in ${target.staging}. Resolve the conflict, and restart the task`,
          { cause: error }
        )
      }
    }
  }
}
