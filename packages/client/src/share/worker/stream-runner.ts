// The side of `stream`: the body of the program's loop is the worker's one handler.
import { copyRecord } from '../../consumer/record.ts'
import { illegalState } from '../../errors.ts'
import type { AnyRecord } from '../share-partition.ts'
import type { Job, Outcome } from './job.ts'
import type { JobRunner } from './worker.ts'

interface Offer {
  readonly job: Job
  readonly settle: (outcome: Outcome) => void
}

export class StreamRunner implements JobRunner {
  readonly concurrency = 1
  readonly hasDeadLetterTopic = false
  readonly canWorkOff = false
  readonly #isManual: boolean
  readonly #unacknowledgedMax: number
  /** Jobs that a manual loop has passed. Some may be acknowledged by now. */
  #passed: Job[] = []
  /** The job that waits for the loop. */
  #offered: Offer | undefined
  /** The job in the body of the loop. */
  #current: Offer | undefined
  #onChange: (() => void) | undefined
  #isStopped = false

  constructor({ isManual, unacknowledgedMax }: { isManual: boolean; unacknowledgedMax: number }) {
    this.#isManual = isManual
    this.#unacknowledgedMax = unacknowledgedMax
  }

  attempt(job: Job): Promise<Outcome> {
    if (this.#isStopped) return Promise.resolve('keep')

    return new Promise((settle) => {
      this.#offered = { job, settle }
      this.#onChange?.()
    })
  }

  /** Ends the current job, and waits for the next. Undefined after the stop. */
  async next(): Promise<AnyRecord | undefined> {
    if (this.#isManual && !this.#isStopped) this.#requireAcknowledgements()
    this.#current?.settle(this.#isManual ? 'keep' : 'accept')

    if (this.#offered === undefined && !this.#isStopped) {
      await new Promise<void>((resolve) => {
        this.#onChange = resolve
      })
    }

    this.#current = this.#offered
    this.#offered = undefined
    if (this.#current === undefined) return undefined

    this.#current.job.attempts++
    return copyRecord(this.#current.job.record)
  }

  /** Throws for a loop that forgets to acknowledge, which would otherwise lock the whole topic. */
  #requireAcknowledgements(): void {
    if (this.#current !== undefined) this.#passed.push(this.#current.job)
    if (this.#passed.length < this.#unacknowledgedMax) return

    this.#passed = this.#passed.filter(({ state, isReleased }) => state !== 'finished' && !isReleased)
    if (this.#passed.length < this.#unacknowledgedMax) return

    throw illegalState(
      `${this.#passed.length} records of this stream are not acknowledged: acknowledge each record, or raise max.poll.records`
    )
  }

  stop(): void {
    this.#isStopped = true
    this.#offered?.settle('keep')
    this.#offered = undefined
    this.#onChange?.()
  }

  /**
   * The loop is over. A job at which it broke or threw is charged its delivery, or it could end every loop for ever.
   */
  leave(): void {
    if (this.#current === undefined) return
    this.#current.job.isReleased = true
    this.#current.settle('keep')
  }
}
