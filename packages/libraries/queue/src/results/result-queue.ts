// A queue that stores the outcomes of its jobs (docs/internals/queue.md).

import { parseLossless } from '@odradek/base'
import { type CallOptions, json, KafkaError, type Serde } from '@odradek/client'
import { requireNames } from '@odradek/client/internal'
import { ErrorCode, resultsTopic } from '@odradek/protocol'
import type { Ticketing } from '../add.ts'
import type { QueueLayout } from '../layout.ts'
import { type AddOptions, addNames, jobHints, requireNoThird } from '../options.ts'
import type { QueuePool } from '../pool.ts'
import { INTERNALS, Queue } from '../queue.ts'
import type { JobHandler, WorkOptions } from '../work-options.ts'
import { readEffect } from './effects.ts'
import {
  checkResultsOptions,
  checkWaitOptions,
  type ResultHandler,
  type ResultQueueOptions,
  type TicketStatus,
  type WaitOptions
} from './options.ts'
import { ResultReader } from './reader.ts'
import { type Ending, parseTicket } from './records.ts'
import { ResultWriter } from './writer.ts'

const UNKNOWN = { state: 'unknown' } as const

export class ResultQueue<V = unknown, R = unknown, In = V, Out = R> extends Queue<V, In> {
  readonly #serde: Serde<R, Out>
  readonly #writer: ResultWriter
  readonly #pool: QueuePool

  /** Created by `kafka.queue()` with the option `results`. */
  constructor(layout: QueueLayout, pool: QueuePool, options: ResultQueueOptions<V, R, In, Out>) {
    super(layout, pool, options)
    checkResultsOptions(options.results)
    const { context, setup, producer } = this[INTERNALS]
    this.#serde = options.results.value ?? (json() as Serde<R, Out>)
    this.#writer = new ResultWriter({ context, setup, producer, serde: this.#serde as Serde<unknown> })
    this.#pool = pool
  }

  /**
   * Adds a job as `add` does, and resolves to its ticket: a URL-safe string for `status` and `result` in any process. If
   * the pending job of its id is kept instead, the ticket is that job's.
   */
  async submit(value: In, options: AddOptions = {}, ...further: never[]): Promise<string> {
    let ticket = ''
    const readJobs = () => {
      requireNoThird('submit()', further)
      requireNames('submit()', options, addNames, jobHints)
      return [{ ...options, value }]
    }
    const ticketing: Ticketing = {
      create: async () => {
        ticket = await this.#writer.createTicket()
        return ticket
      },
      onAdded: async (placement) => {
        const { id, offset } = placement
        const mayBeDropped = id !== undefined && (options.ifPending ?? 'keep') === 'keep'
        const [effect] = await Promise.all([
          mayBeDropped ? readEffect(this[INTERNALS].context, { id, offset }) : undefined,
          this.#writer.storePlacement(ticket, placement)
        ])
        ticket = effect?.keptTicket ?? ticket
      }
    }
    await this[INTERNALS].add(options, readJobs, ticketing)
    return ticket
  }

  /** Like `work` of any queue. The handler can also report progress, and its return value is the job's result. */
  override work(handler: ResultHandler<V, Out>, options: WorkOptions<V> = {}, ...further: never[]): Promise<void> {
    return this[INTERNALS].work(handler as JobHandler<V>, options, further, this.#writer)
  }

  /** Reports the state of a ticket's job, with its progress, result or error. Any other string is `unknown`. */
  status(ticket: string, options: CallOptions = {}): Promise<TicketStatus<R>> {
    return this[INTERNALS].within('status()', options, async (signal): Promise<TicketStatus<R>> => {
      const parsed = parseTicket(ticket)
      const found = parsed === undefined ? UNKNOWN : await this.#reader.readStatus(parsed, signal)
      if ('state' in found) {
        if (found.state !== 'completed') return { ...found }

        const resultError = found.problem && describeUnstored(this.name, found.problem)
        return { state: 'completed', result: await this.#read(found.value), ...(resultError && { resultError }) }
      }

      const { isActive, progress } = found.report ?? {}
      if (!isActive) return { state: 'waiting' }
      return { state: 'active', ...(progress !== undefined && { progress: parseLossless(progress) }) }
    })
  }

  /**
   * Waits for the result of a ticket's job. It rejects with the code `RESULT_NOT_STORED` if the job has completed with a
   * result that could not be stored, and with `JOB_NOT_COMPLETED` after any other ending.
   */
  async result(ticket: string, options: WaitOptions = {}): Promise<R> {
    const { timeoutMs, signal, onProgress } = checkWaitOptions(options)
    const { closed } = this[INTERNALS]
    const parsed = parseTicket(ticket)
    if (parsed === undefined) throw notCompleted(this.name, UNKNOWN)

    closed.throwIfAborted()
    signal?.throwIfAborted()
    const call = { signals: [signal, closed], timeoutMs: timeoutMs ?? Infinity, onProgress }
    return this.#reader.awaitEnding(parsed, call).then((ending) => {
      if (ending.state !== 'completed') throw notCompleted(this.name, ending)
      if (ending.problem === undefined) return this.#read(ending.value)

      const message = describeUnstored(this.name, ending.problem)
      throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, { code: 'RESULT_NOT_STORED', message, retriable: false })
    })
  }

  get #reader(): ResultReader {
    const { context, connections } = this[INTERNALS]
    const { readers, cluster } = connections()
    // The reader outlives this object, so it must not use this object's lease.
    const own = { layout: context.layout, clients: context.clients, cluster, trimCluster: cluster }
    return readers.getOrInsertComputed(this.name, () => new ResultReader(own, this.#pool.options.openCluster))
  }

  async #read(bytes: Buffer | null | undefined): Promise<R> {
    if (bytes == null) return bytes as R

    const topic = resultsTopic(this.name)
    await this.#serde.load?.(bytes, topic, 'value')
    return this.#serde.deserialize(bytes, topic)
  }
}

const describeUnstored = (queue: string, problem: string): string =>
  `The job of the queue ${queue} has completed, but ${problem}`

function notCompleted(queue: string, ending: Exclude<Ending, { state: 'completed' }>): KafkaError {
  const options = { code: 'JOB_NOT_COMPLETED', retriable: false }
  const create = (rest: ConstructorParameters<typeof KafkaError>[1]) =>
    new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, { ...options, ...rest })

  switch (ending.state) {
    case 'failed': {
      const message = `The job of the queue ${queue} has failed: ${ending.error.message}`
      return create({ message, reason: 'JOB_FAILED', details: { queue, error: ending.error } })
    }
    case 'removed': {
      const message = `The job has left the queue ${queue} without a result: it was cancelled, replaced, dropped or deleted, or its worker lacks the option results`
      return create({ message, reason: 'JOB_REMOVED', details: { queue } })
    }
    case 'expired': {
      const message = `The ticket is older than the results that the queue ${queue} keeps`
      return create({ message, reason: 'TICKET_EXPIRED', details: { queue } })
    }
    case 'unknown':
      return create({ message: `The queue ${queue} has no such ticket`, reason: 'TICKET_UNKNOWN', details: { queue } })
  }
}
