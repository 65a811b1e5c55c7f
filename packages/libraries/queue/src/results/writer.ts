// Writes the results topic: the records of `submit`, and a worker's progress and outcomes.
import { errorText, stringifyLossless } from '@odradek/base'
import type { Producer, Serialized, Serializer } from '@odradek/client'
import {
  type AnyRecord,
  copyBytes,
  describeFailure,
  findJobSource,
  isTooLarge,
  raw,
  SerializedResult,
  serializeValue,
  sleep,
  toKafkaError,
  UnstoredResult,
  unlessAborted,
  withTimeLimit
} from '@odradek/client/internal'
import { formatTicket, resultsTopic } from '@odradek/protocol'
import { explainDenial, type QueueContext, warn } from '../context.ts'
import type { Job } from '../jobs.ts'
import type { Setup } from '../setup.ts'
import type { JobContext, JobHandler } from '../work-options.ts'
import { readOffset } from './log.ts'
import { type Placement, type RecordKind, readTicket, toResultRecord } from './records.ts'

interface WriterHost {
  readonly context: QueueContext
  readonly setup: Setup
  readonly serde: Serializer<unknown>
  readonly producer: () => Producer
}

const PROGRESS_INTERVAL_MS = 100
const PROGRESS_BYTES_MAX = 4096
const PROBLEM_CHARS_MAX = 1000
const STORE_AGAIN_MS = 1000

export class ResultWriter {
  readonly #host: WriterHost
  readonly #topic: string
  #hasSkippedProgress = false
  #hasWarnedOfResult = false

  constructor(host: WriterHost) {
    this.#host = host
    this.#topic = resultsTopic(host.context.layout.name)
  }

  async createTicket(): Promise<string> {
    await this.#host.setup.prepareAdding('submitted')
    for (;;) {
      const token = this.#host.context.cluster.world.random.bytes(16).toString('base64url')
      const { offset } = await this.#send(token, 'submitted')
      // A broker reports no offset for an old duplicate.
      if (offset >= 0) return formatTicket(token, offset)
    }
  }

  async storePlacement(ticket: string, placement: Placement): Promise<void> {
    const { cluster, layout } = this.#host.context
    const { partition } = placement
    // A later offset only postpones the search for a job that has left the queue.
    const offset =
      placement.offset >= 0 ? placement.offset : (await readOffset(cluster, layout.topic, 'latest', partition)) - 1
    await this.#send(ticket, 'added', JSON.stringify({ ...placement, offset }))
  }

  /** The time limit covers only `handler`, so that a slow write does not run the job again. */
  wrapHandler<V>(
    handler: (job: Job<V>, context: JobContext & { progress(value: unknown): void }) => unknown,
    timeoutMs: number | undefined
  ): JobHandler<V> {
    const { world } = this.#host.context.cluster
    const limited = withTimeLimit<(context: JobContext) => unknown>(world, 'job', (run, own) => run(own), timeoutMs)
    return async (job, context) => {
      const { ticket } = job
      const source = ticket === undefined ? undefined : findJobSource(job)
      if (source !== undefined) source.serializeResult = (result) => this.#serialize(result)

      // A schema that cannot be registered fails the job before it runs.
      const preparing = ticket === undefined ? undefined : this.#host.serde.prepareWriting?.()
      if (preparing !== undefined) await unlessAborted(preparing, context.signal)

      const reporter = this.#startReports(ticket)
      let result: unknown
      const run = async ({ signal, attempt }: JobContext): Promise<void> => {
        result = await handler(job, { signal, attempt, progress: reporter.progress })
      }

      try {
        await limited(run, context)
        reporter.stop()
        if (ticket !== undefined) await this.#storeResult(ticket, result, context.signal)
      } catch (error) {
        reporter.stop()
        if (ticket !== undefined) this.#send(ticket, 'waiting').catch(() => {})
        throw error
      }
    }
  }

  /** Never rejects: without this record, readers find the dead letter. */
  async storeFailure(record: AnyRecord, error: unknown): Promise<void> {
    const ticket = readTicket(record.headers)
    if (ticket === undefined) return

    try {
      const { partition, offset } = record
      await this.#send(ticket.text, 'failed', JSON.stringify({ ...describeFailure(error), partition, offset }))
    } catch (cause) {
      warn(this.#host.context, `A job's failure could not be written to ${this.#topic}: ${errorText(cause)}`)
    }
  }

  /** Keeps one write in flight at most, and then writes only the latest progress. */
  #startReports(ticket: string | undefined) {
    const { world } = this.#host.context.cluster
    let latest: string | undefined
    let isStopped = ticket === undefined
    let isPausing = false

    const write = async () => {
      if (isStopped || isPausing) return

      const written = latest
      isPausing = true
      await this.#send(String(ticket), 'active', written).catch(() => {})
      if (!isStopped) await sleep(world, PROGRESS_INTERVAL_MS)
      isPausing = false
      if (latest !== written) void write()
    }
    void write()

    return {
      progress: (value: unknown): void => {
        try {
          latest = formatProgress(value)
          void write()
        } catch (error) {
          this.#warnOfSkippedProgress(error)
        }
      },
      stop(): void {
        isStopped = true
      }
    }
  }

  #warnOfSkippedProgress(error: unknown): void {
    if (this.#hasSkippedProgress) return

    this.#hasSkippedProgress = true
    const { context } = this.#host
    const rule = `progress() takes a JSON value of at most ${PROGRESS_BYTES_MAX} bytes`
    warn(context, `A progress report in the queue ${context.layout.name} was skipped: ${errorText(error)}. ${rule}`)
  }

  /** The job's work is done, so only an aborted `signal` or a closed client makes this reject. */
  async #storeResult(ticket: string, result: unknown, signal: AbortSignal): Promise<void> {
    const value = this.#serialize(result)
    let problem = value instanceof UnstoredResult ? value.problem : undefined
    if (!(value instanceof UnstoredResult)) {
      const refusal = await this.#storeOutcome(ticket, result === null ? 'completed-null' : 'completed', value, signal)
      if (refusal === undefined) return

      problem = isTooLarge(refusal)
        ? `its result of ${Buffer.byteLength(value ?? '')} bytes is too large. Increase max.message.bytes of the topic ${this.#topic} (1 MB by default), or store the data elsewhere and return a reference to it`
        : `its result cannot be written to ${this.#topic}: ${errorText(refusal)}`
    }

    const refusal = await this.#storeOutcome(ticket, 'completed-unstored', problem?.slice(0, PROBLEM_CHARS_MAX), signal)
    if (refusal === undefined && this.#hasWarnedOfResult) return

    this.#hasWarnedOfResult = true
    const { context } = this.#host
    warn(context, `A job of the queue ${context.layout.name} has completed, but ${problem}`)
  }

  /** Resolves to the error that refuses the record for good, if any. The job keeps its lock through an outage. */
  async #storeOutcome(
    ticket: string,
    kind: RecordKind,
    value: Serialized | null | undefined,
    signal: AbortSignal
  ): Promise<unknown> {
    const waiter = this.#host.context.cluster.work.waiter({
      kind: 'job result',
      cause: 'dependency',
      topic: this.#topic,
      loggerName: 'odradek.client.Queue',
      message: `A finished job waits until its result can be written to ${this.#topic}`
    })
    try {
      for (;;) {
        try {
          return void (await this.#send(ticket, kind, value))
        } catch (cause) {
          const { code, fatal } = toKafkaError(cause)
          // A closed client cannot acknowledge the job either.
          if (code === 'CLIENT_CLOSED') throw cause
          if (fatal || isTooLarge(cause)) return cause
          waiter.report(cause)
        }
        await sleep(this.#host.context.cluster.world, STORE_AGAIN_MS, signal)
      }
    } finally {
      waiter.end()
    }
  }

  #serialize(result: unknown): Serialized | null | UnstoredResult {
    if (result === undefined || result === null) return null
    if (result instanceof SerializedResult) return result.bytes
    if (result instanceof UnstoredResult) return result
    try {
      return copyBytes(serializeValue(this.#host.serde, result, this.#topic))
    } catch (cause) {
      return new UnstoredResult(`its result cannot be serialized: ${errorText(cause)}`)
    }
  }

  async #send(key: string, kind: RecordKind, value?: Serialized | null) {
    const topic = { name: this.#topic, key: raw, value: raw }
    const sending = this.#host.producer().send(topic, toResultRecord(key, kind, value))
    return explainDenial(this.#host.context, `Write on the topic ${this.#topic}`, sending)
  }
}

/** Undefined clears the progress. */
function formatProgress(value: unknown): string | undefined {
  if (value === undefined) return undefined

  const text = stringifyLossless(value)
  if (text === undefined) throw new Error('it has no JSON form')
  if (Buffer.byteLength(text) > PROGRESS_BYTES_MAX) throw new Error(`it has ${Buffer.byteLength(text)} bytes`)
  return text
}
