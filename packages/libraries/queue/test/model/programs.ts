// The four ways to write a worker, and the handler that they share.
import type { Prng } from '@odradek/base'
import { backoff, PermanentError, RetryLater, type ShareRunOptions, string, topic } from '@odradek/client'
import type { Kafka, WorkOptions } from '@odradek/queue'
import { sleep } from '@odradek/world'
import type { SimNode } from '@odradek/world/sim'
import type { Model } from './model.ts'

export type Style = 'queue' | 'run' | 'run with dead letters' | 'stream'

export interface Process {
  readonly kafka: Kafka
  readonly node: SimNode
  readonly model: Model
  readonly random: Prng
  readonly signal: AbortSignal
  /** Kills this process. It is started again. */
  crash(): void
}

/** The values to draw for each option. The compiler demands a row for a new one. */
type Choices<Options> = { readonly [Name in keyof Required<Options>]: readonly Options[Name][] }

export const QUEUE = 'mail'
export const JOBS = topic('mail.jobs', { value: string() })
export const GROUP = 'mail.jobs'
export const DEAD_LETTERS = 'mail.jobs.failed'

const DURATIONS_MS = { quick: 0, slow: 400, long: 18_000, broken: 5, invalid: 5, limited: 5, killer: 5 }
const DATABASE_DOWN = new Error('the database is down')
const failingCallback = () => Promise.reject(new Error('the error tracker is down'))

/** `keepRetries` has no effect. The scenario decides on `isOutage`. */
type ConstantOptions = { [Name in keyof WorkOptions]: Exclude<WorkOptions[Name], (job: never) => unknown> }

const WORK_CHOICES: Choices<Omit<ConstantOptions, 'signal' | 'keepRetries' | 'isOutage'>> = {
  concurrency: [undefined, 3, 10],
  attempts: [undefined, 1, 3],
  backoff: [undefined, { initialMs: 0 }, { initialMs: 300, maxMs: 500 }, { initialMs: 3000, maxMs: 3000 }],
  timeoutMs: [undefined, undefined, 5000, 60_000],
  onFailure: [undefined, failingCallback],
  graceMs: [undefined, undefined, 0, 1000],
  endTimeoutMs: [undefined, 20_000]
}

const RUN_CHOICES: Choices<Omit<ShareRunOptions<Buffer, string>, 'signal'>> = {
  concurrency: WORK_CHOICES.concurrency,
  retry: [undefined, backoff(2), backoff(6, { initialMs: 200, maxMs: 1000 })],
  deadLetter: [DEAD_LETTERS],
  onFailure: [undefined, failingCallback],
  onError: [undefined, () => {}],
  endTimeoutMs: WORK_CHOICES.endTimeoutMs
}

export function draw<Options>(random: Prng, choices: Choices<Options>): Partial<Options> {
  const options: Partial<Options> = {}
  for (const name in choices) options[name] = random.pick(choices[name])
  return options
}

/** Each resolves when its worker has stopped. `concurrency` replaces the drawn options. */
export const PROGRAMS: Record<Style, (process: Process, concurrency?: number) => Promise<void>> = {
  queue(process, concurrency) {
    const { kafka, random, signal, model, node } = process
    const { clock } = node.world
    const options = concurrency === undefined ? draw(random, WORK_CHOICES) : { concurrency }
    const { attempts = 5 } = options
    const { initialMs = 1000, maxMs = 60_000 } = (options.backoff ?? {}) as { initialMs?: number; maxMs?: number }

    const isOutage = model.waitsForDatabase ? (error: unknown) => error === DATABASE_DOWN : undefined

    return kafka.queue(QUEUE, { value: string() }).work(
      async ({ id, value }, { attempt, signal: own }) => {
        const job = model.find(value)
        try {
          model.checkAttempt(job, { id, attempt, attempts, nowMs: clock.now() })
        } catch (error) {
          node.simulation.fail(error)
        }

        await handle(process, value, own, attempt === attempts).catch((error) => {
          if (isOutage?.(error)) throw error
          if (error instanceof RetryLater) {
            job.retry = { id, attempt, dueMs: clock.now() + error.afterMs }
            throw error
          }

          const isFinal = attempt === attempts || error instanceof PermanentError
          const dueMs = clock.now() + Math.min(maxMs, initialMs * 2 ** (attempt - 1))
          if (!own.aborted || error.name === 'TimeoutError')
            job.retry = isFinal ? undefined : { id, attempt: attempt + 1, dueMs }
          throw error
        })
      },
      { ...options, isOutage, signal }
    )
  },

  run(process, concurrency = process.random.pick(RUN_CHOICES.concurrency)) {
    const { kafka, signal } = process
    return kafka
      .shareConsumer({ groupId: GROUP })
      .run(JOBS, (record, context) => handle(process, record.value, context.signal, false), { concurrency, signal })
  },

  'run with dead letters'(process, concurrency) {
    const { kafka, random, signal } = process
    const options = { ...draw(random, RUN_CHOICES), ...(concurrency && { concurrency }), signal }
    const attempts = options.retry !== undefined && 'retries' in options.retry ? options.retry.retries + 1 : 1
    return kafka
      .shareConsumer({ groupId: GROUP })
      .run(
        JOBS,
        (record, context) => handle(process, record.value, context.signal, context.attempt === attempts),
        options
      )
  },

  async stream(process) {
    const { kafka, random, signal, model, node } = process
    const { world } = node
    const ack = random.pick(['auto', 'manual', undefined] as const)

    try {
      for await (const record of kafka.shareConsumer({ groupId: GROUP }).stream(JOBS, { signal, ack })) {
        // A loop has no retries, so it waits for its database.
        const waitMs = Math.max(0, model.databaseBackAtMs - world.clock.now())
        await handle(process, record.value, signal, false, waitMs)
        if (ack !== 'auto') record.ack()
      }
    } catch (error) {
      if (error !== signal.reason) throw error
    }
  }
}

async function handle(
  process: Process,
  name: string | null,
  signal: AbortSignal,
  isLast: boolean,
  waitMs = 0
): Promise<void> {
  const { model, node } = process
  const { world } = node
  const job = model.find(String(name))
  try {
    model.checkStart(job, world.clock.now())
    model.checkPause(job, node, world.clock.now())
  } catch (error) {
    node.simulation.fail(error)
  }

  try {
    if (world.clock.now() + waitMs < model.databaseBackAtMs) throw DATABASE_DOWN

    // Only long work heeds the signal. Other jobs are finished during a stop.
    const durationMs = waitMs + DURATIONS_MS[job.kind]
    if (durationMs > 0) await sleep(world, durationMs, durationMs > 1000 ? signal : undefined)

    if (job.kind === 'limited' && job.postponements++ < 2) {
      throw new RetryLater({ afterMs: process.random.pick([200, 1500]), pauseQueue: process.random.chance(0.3) })
    }
    if (!model.isBugFixed) {
      if (job.kind === 'broken') throw new TypeError('a bug')
      if (job.kind === 'invalid') throw new PermanentError('no such address')
      if (job.kind === 'killer') await new Promise(() => world.timers.schedule(0, process.crash))
    }
    job.finishes++
    if (job.finishes > 1 && !model.mayRepeat(job)) node.simulation.fail(new Error(`${job.name} was finished twice`))
  } catch (error) {
    if (error instanceof RetryLater || (error === DATABASE_DOWN && model.waitsForDatabase)) throw error

    const errorName = error instanceof Error ? error.name : ''
    if (errorName === 'PermanentError') job.finalErrors.add(errorName)
    else if (signal.aborted && errorName !== 'TimeoutError') job.interruptions++
    else if (isLast) job.finalErrors.add(errorName)
    throw error
  }
}
