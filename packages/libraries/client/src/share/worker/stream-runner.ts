// The runner of `stream`: the body of the program's loop is the worker's one handler.
import type { World } from '@odradek/world'
import { copyRecord } from '../../consumer/record.ts'
import { type AckMode, reportMissingAck } from '../../consumer/run/ack-mode.ts'
import { illegalState } from '../../errors.ts'
import type { Work } from '../../health/work-tracker.ts'
import type { AnyRecord } from '../share-partition.ts'
import type { Delivery } from './delivery.ts'
import { hasHandler } from './job.ts'
import { type JobRunner, type Outcome, toWork } from './runner.ts'

interface Handoff {
  readonly delivery: Delivery
  readonly settle: (outcome: Outcome) => void
}

interface StreamRunnerOptions {
  readonly world: World
  readonly ackMode: AckMode
  readonly unacknowledgedMax: number
}

function isUnacknowledged({ job }: Delivery): boolean {
  return job.state !== 'gone' && job.state !== 'releasing'
}

export class StreamRunner implements JobRunner {
  readonly concurrency = 1
  readonly canDrain = false
  readonly #world: World
  readonly #ackMode: AckMode
  readonly #unacknowledgedMax: number
  /** Jobs that a manual loop has passed. Some may be acknowledged by now. */
  #passed: Delivery[] = []
  /** The job that waits for the loop. */
  #offered: Handoff | undefined
  /** The job in the body of the loop. */
  #current: Handoff | undefined
  #onChange: (() => void) | undefined
  #isStopped = false

  constructor({ world, ackMode, unacknowledgedMax }: StreamRunnerOptions) {
    this.#world = world
    this.#ackMode = ackMode
    this.#unacknowledgedMax = unacknowledgedMax
  }

  attempt(delivery: Delivery): Promise<Outcome> {
    if (this.#isStopped) return Promise.resolve('keep')

    return new Promise((settle) => {
      this.#offered = { delivery, settle }
      this.#onChange?.()
    })
  }

  /** Ends the current job, and waits for the next. Undefined after the stop. */
  async next(): Promise<AnyRecord | undefined> {
    if (this.#ackMode === 'manual' && !this.#isStopped) this.#requireAcknowledgements()
    const previous = this.#current
    previous?.settle(this.#ackMode === 'auto' ? 'accept' : 'keep')
    this.#current = undefined

    // The job is kept instead of abandoned: a missing `ack()` is not its fault, and must not use up its deliveries.
    if (this.#ackMode === 'required' && previous !== undefined && hasHandler(previous.delivery.job))
      throw reportMissingAck(this.#world, previous.delivery.record)

    if (this.#offered === undefined && !this.#isStopped) {
      await new Promise<void>((resolve) => {
        this.#onChange = resolve
      })
    }

    this.#current = this.#offered
    this.#offered = undefined
    if (this.#current === undefined) return undefined

    this.#current.delivery.runs++
    return copyRecord(this.#current.delivery.record)
  }

  /** Throws for a loop that forgets to acknowledge, which would otherwise lock the whole topic. */
  #requireAcknowledgements(): void {
    if (this.#current !== undefined) this.#passed.push(this.#current.delivery)
    if (this.#passed.length < this.#unacknowledgedMax) return

    this.#passed = this.#passed.filter(isUnacknowledged)
    if (this.#passed.length < this.#unacknowledgedMax) return

    throw illegalState(
      `${this.#passed.length} records of this stream are not acknowledged: acknowledge each record, or raise max.poll.records`
    )
  }

  *unfinished(): Iterable<Work> {
    for (const delivery of this.#passed.filter(isUnacknowledged)) yield toWork('unacknowledged record', delivery)

    // A loop that acknowledges its record and then closes the consumer abandons nothing.
    const current = this.#current?.delivery
    if (current !== undefined && (!this.#isStopped || isUnacknowledged(current))) yield toWork('loop body', current)
  }

  stop(): void {
    this.#isStopped = true
    this.#offered?.settle('keep')
    this.#offered = undefined
    this.#onChange?.()
  }

  /** The loop has exited. The job at which it broke or threw uses a delivery, or it could end every future loop. */
  leave(): void {
    this.#current?.settle('abandon')
    this.#current = undefined
  }
}

/**
 * A generator queues `return` and `throw` behind a pending `next`, which may wait for a record forever. `exited`
 * resolves as soon as either is called, so that the generator can end that wait.
 */
export function interruptible<T>(
  create: (exited: Promise<void>) => AsyncGenerator<T, void, undefined>
): AsyncGenerator<T, void, undefined> {
  const exit = Promise.withResolvers<void>()
  const generator = create(exit.promise)
  const afterExit =
    <A, R>(method: (argument: A) => R) =>
    (argument: A): R => {
      exit.resolve()
      return method.call(generator, argument)
    }
  generator.return = afterExit(generator.return)
  generator.throw = afterExit(generator.throw)
  return generator
}
