// Implements `add`, `addMany`, `schedule` and `cancel`: interceptors, serialization, the queue's setup, and the write.

import { type CallOptions, KafkaError, type RecordMetadata, type Serializer } from '@odradek/client'
import {
  type Interceptors,
  invalidConfig,
  isNotDone,
  type JoinedProducer,
  withOutcome,
  writeError
} from '@odradek/client/internal'
import { CANCEL_ALL, ErrorCode, TICKET_HEADER } from '@odradek/protocol'
import { endsWithin, unlessAborted } from '@odradek/world'
import { type AddProgress, awaitDeliveries, withJobOutcomes } from './add-outcomes.ts'
import { type Command, type Turn, toAddCommand, withId } from './commands.ts'
import { hasErrorCode, type QueueContext } from './context.ts'
import { type JobRecord, toDueTime, toRecord, withDueTime } from './new-jobs.ts'
import type { NewJob } from './options.ts'
import { createCallIds } from './order/batches.ts'
import { isOrdered } from './order/options.ts'
import type { QueuePool } from './pool.ts'
import type { Placement } from './results/records.ts'
import { sendJobs } from './send-jobs.ts'
import type { Check, JobKind, Setup } from './setup.ts'

export interface AddHost<In> {
  readonly context: QueueContext
  readonly pool: QueuePool
  readonly setup: Setup
  readonly serde: Serializer<In>
  readonly interceptors: Interceptors | undefined
}

/** Gives the single job of `submit` its ticket. */
export interface Ticketing {
  create(): Promise<string>
  onAdded(placement: Placement): Promise<void>
}

interface AddCall extends CallOptions {
  readonly ticketing?: Ticketing | undefined
  readonly producer: JoinedProducer
  readonly isOwnProducer: boolean
  /** Set by `schedule` and `cancel`, which pass one job. That of a cancellation is ignored. */
  readonly command?: Command | undefined
}

interface PreparedWrite {
  readonly kind: JobKind
  readonly needsClock: boolean
  readonly isSingle: boolean
  readonly turn: Turn | undefined
  readonly send: (check: Check, options?: { isReused: boolean }) => Promise<RecordMetadata[]>
}

const CANCELLATION: JobRecord = { key: undefined, value: null, headers: undefined }
/** A job with an id is always held, so it needs a delivery time, to which its lineage is bound. */
const AT_ONCE = { ms: 0, isRelative: false }
const SLOW_WRITE_MS = 500

const isCancellation = (command: Command | undefined) => command?.text === 'cancel' || command?.text === CANCEL_ALL

export function addJobs<In>(host: AddHost<In>, jobs: readonly NewJob<In>[], call: AddCall): Promise<unknown> {
  const { interceptors } = host
  if (interceptors === undefined || isCancellation(call.command)) return writeInTime(host, jobs, call)
  return writeIntercepted(host, interceptors, jobs, call)
}

async function writeIntercepted<In>(
  host: AddHost<In>,
  interceptors: Interceptors,
  jobs: readonly NewJob<In>[],
  call: AddCall
): Promise<void> {
  const written = Promise.withResolvers<RecordMetadata[]>()
  const intercepted = [...jobs]
  const acknowledged = jobs.map((job, at) =>
    interceptors.around(
      host.context.layout.topic,
      { key: job.key, value: job.value, headers: job.headers },
      (_, { key, value, headers }) => {
        intercepted[at] = { ...job, key, value, headers } as NewJob<In>
        return written.promise.then((results) => results[at])
      }
    )
  )
  // A job that the interceptors did not pass on must not be written without their changes.
  const refusal = acknowledged.find((_, at) => intercepted[at] === jobs[at])
  written.resolve(refusal?.then(() => []) ?? writeInTime(host, intercepted, call))
  await Promise.all([written.promise, ...acknowledged])
}

async function writeInTime<In>(
  host: AddHost<In>,
  jobs: readonly NewJob<In>[],
  call: AddCall
): Promise<RecordMetadata[]> {
  const { cluster, layout } = host.context
  const progress: AddProgress = { writes: 0, records: [], sends: [] }
  const hasIds = call.command !== undefined || jobs.some((job) => job.id !== undefined || isOrdered(job))
  const turn = hasIds && call.isOwnProducer ? host.pool.commandOrder.takeTurn(layout.name) : undefined
  const writeAll = (signal: AbortSignal | undefined) => {
    const writing = write(host, jobs, signal === call.signal ? call : { ...call, signal }, progress, turn)
    if (jobs.length === 1 || !call.isOwnProducer) return writing
    return writing.catch((error) => awaitDeliveries(progress, signal).then(() => Promise.reject(error)))
  }

  try {
    return await (call.timeoutMs === undefined ? writeAll(call.signal) : cluster.within('add()', call, writeAll))
  } catch (cause) {
    const error = explainFailure(host.context, cause, progress, call.signal)
    if (!call.isOwnProducer || call.command !== undefined || error === call.signal?.reason) throw error
    throw await withJobOutcomes(error, { world: cluster.world, progress, count: jobs.length })
  } finally {
    turn?.pass()
  }
}

function explainFailure(
  { cluster, layout }: QueueContext,
  cause: unknown,
  progress: AddProgress,
  signal?: AbortSignal
) {
  const outcome = progress.writes > 0 ? 'unknown' : 'not-done'
  if (!hasErrorCode(cause, ErrorCode.REQUEST_TIMED_OUT)) return writeError(cause, outcome, signal)

  const effect = outcome === 'unknown' ? 'The jobs may still be added' : 'No job was added'
  const problem = (cluster.obstacle ?? cause).message
  const message = `Adding to the queue ${layout.name} timed out (${problem}). ${effect}. Check that the brokers are reachable`
  return withOutcome(new KafkaError(cause.errorCode, { message, cause }), outcome)
}

async function write<In>(
  host: AddHost<In>,
  jobs: readonly NewJob<In>[],
  call: AddCall,
  progress: AddProgress,
  turn: Turn | undefined
): Promise<RecordMetadata[]> {
  const { context, setup, pool } = host
  const { producer, isOwnProducer, signal, ticketing } = call
  const nowMs = context.cluster.world.clock.now()
  const findCallId = createCallIds(context.cluster.world)
  const commands = jobs.map((job) => call.command ?? toAddCommand(job, () => pool.nextLineageId(), findCallId(job)))
  const hasIds = commands.some((command) => command !== undefined)
  const heldKind = commands.some((command) => command?.needsBatches)
    ? 'batched'
    : jobs.some(isOrdered)
      ? 'ordered'
      : 'identified'
  // A generated id is unique, so an open transaction that holds it delays no other call.
  if (!isOwnProducer && jobs.some(({ id }) => id !== undefined))
    throw invalidConfig('A job with an id cannot be added in a transaction')

  const serialized = jobs.map((job, at) => {
    const command = commands[at]
    const record = isCancellation(command) ? CANCELLATION : toRecord(job, host.serde, context.layout.topic)
    return command === undefined ? record : withId(record, command)
  })
  const dueTimes = jobs.map(
    (job) => toDueTime(job, nowMs) ?? (job.id !== undefined || isOrdered(job) ? AT_ONCE : undefined)
  )
  if (ticketing !== undefined) {
    const header = { key: TICKET_HEADER, value: await unlessAborted(ticketing.create(), signal) }
    serialized[0] = { ...serialized[0], headers: [header, ...(serialized[0].headers ?? [])] }
  }

  const isDelayed = dueTimes.some((due) => due !== undefined && due !== AT_ONCE)
  const needsClock = dueTimes.some((due) => due?.isRelative)
  const { fallbackPartitions } = pool
  const send = (check: Check, { isReused } = { isReused: false }) => {
    const records = serialized.map((record, at) => {
      const due = dueTimes[at]
      if (due === undefined) return record

      const id = pool.nextLineageId()
      return withDueTime(record, due, check.clockLeadMs, { id, addedMs: Math.floor(nowMs), manualRetries: 0 })
    })
    progress.records = records
    const delay = isDelayed ? setup.createDelayCondition(isReused && needsClock ? check : undefined) : undefined
    const sending = { context, producer, isOwnProducer, signal, progress, fallbackPartitions, delay }
    return sendJobs(sending, records, commands)
  }

  const kind = hasIds ? heldKind : isDelayed ? 'delayed' : 'immediate'
  const results = await sendChecked(host, { kind, needsClock, isSingle: jobs.length === 1, turn, send }, call)
  call.command?.onWritten?.(results[0].offset)

  const topicId = producer.topicId(context.layout.topic)
  await unlessAborted(setup.confirmTopic(topicId), signal)
  if (!isOwnProducer && jobs.length > 0) await unlessAborted(setup.requireOwnTopic(topicId), signal)
  if (ticketing !== undefined) {
    const [{ partition, offset }] = results
    await unlessAborted(ticketing.onAdded({ topicId, partition, offset, id: commands[0]?.id }), signal)
  }
  return results
}

/** Sends after a new check of the topic, or relies on a recent one. The turn passes once no job can be overtaken. */
async function sendChecked<In>(
  host: AddHost<In>,
  { kind, needsClock, isSingle, turn, send }: PreparedWrite,
  { isOwnProducer, signal }: AddCall
): Promise<RecordMetadata[]> {
  const { setup } = host
  const check = () => unlessAborted(setup.prepareAdding(kind), signal)
  const isGuarded = isOwnProducer && kind !== 'immediate'
  const isOverlapping = turn?.previous !== undefined
  const recent = isGuarded ? setup.findRecentCheck(kind, { isOverlapping, needsClock }) : undefined
  if (isGuarded) setup.guardedCalls++
  try {
    if (recent !== undefined && isSingle)
      return await sendUnchecked(host, send(recent, { isReused: true }), check, send)

    const checked = await check()
    if (turn?.previous !== undefined) await unlessAborted(turn.previous, signal)
    const written = send(checked)
    turn?.pass()
    return await written
  } finally {
    if (isGuarded) setup.guardedCalls--
    turn?.pass()
  }
}

/** Checks the topic only if the write is slow or rejected. A caller with a turn holds it throughout. */
async function sendUnchecked<In>(
  { context }: AddHost<In>,
  written: Promise<RecordMetadata[]>,
  check: () => Promise<Check>,
  resend: (check: Check) => Promise<RecordMetadata[]>
): Promise<RecordMetadata[]> {
  try {
    // Unless brokers create topics automatically, a write to a deleted topic waits until the check has created it.
    if (!(await endsWithin(context.cluster.world, written, SLOW_WRITE_MS))) await Promise.race([written, check()])
    return await written
  } catch (error) {
    const hasClockChanged = hasErrorCode(error, ErrorCode.INVALID_TIMESTAMP) && isNotDone(error)
    if (!hasClockChanged && !hasErrorCode(error, ErrorCode.UNSUPPORTED_VERSION)) throw error
  }

  return resend(await check())
}
