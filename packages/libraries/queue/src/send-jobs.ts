// Writes job records to the jobs topic.
//
// A partition holds a limited number of distinct delivery times. Jobs are unordered, even with a key, so jobs that a
// full partition rejects are retried on each of the other partitions. A rejection aborts a transaction, so in a
// transaction only the caller's next attempt can use another partition.

import { KafkaError, type RecordMetadata } from '@odradek/client'
import { DELAY_CONDITION, DELIVERIES, describeTopics, isNotDone, isTooLarge, raw } from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'
import { type Command, sendCommands, type Writer } from './commands.ts'
import { DENIALS, hasErrorCode, permissionError } from './context.ts'
import { isDelayed, type JobRecord, measure } from './new-jobs.ts'
import type { QueuePool } from './pool.ts'

interface Sending extends Writer {
  readonly fallbackPartitions: QueuePool['fallbackPartitions']
  readonly isOwnProducer: boolean
}

const FALLBACK_MS = 60_000

/**
 * `commands` has an entry for each record with an id. The last jobs of batches are sent only when all other jobs are
 * stored, so a partly added batch has none. A transaction stores all jobs or none.
 */
export function sendJobs(
  sending: Sending,
  records: readonly JobRecord[],
  commands: readonly (Command | undefined)[]
): Promise<RecordMetadata[]> {
  const isOneStep = !sending.isOwnProducer || !commands.some((command) => command?.isLast)
  return isOneStep ? sendTogether(sending, records, commands) : sendInTwoSteps(sending, records, commands)
}

async function sendInTwoSteps(
  sending: Sending,
  records: readonly JobRecord[],
  commands: readonly (Command | undefined)[]
): Promise<RecordMetadata[]> {
  const results: RecordMetadata[] = []
  for (const isLast of [false, true]) {
    const positions = commands.flatMap((command, at) => ((command?.isLast ?? false) === isLast ? at : []))
    if (positions.length === 0) continue

    const sent = await sendTogether(
      sending,
      positions.map((at) => records[at]),
      positions.map((at) => commands[at])
    )
    for (const [index, at] of positions.entries()) results[at] = sent[index]
  }
  return results
}

async function sendTogether(
  sending: Sending,
  records: readonly JobRecord[],
  commands: readonly (Command | undefined)[]
): Promise<RecordMetadata[]> {
  const { context, fallbackPartitions } = sending
  const { name, topic } = context.layout
  const detour = fallbackPartitions.get(name)
  const partition = detour && context.cluster.world.clock.monotonicMs() < detour.untilMs ? detour.partition : undefined
  const sendOrdinary = (own: readonly JobRecord[]) => sendWithFallback(sending, own, { partition, attempt: 1 })
  const ordinary: JobRecord[] = []
  const withIds: { command: Command; record: JobRecord }[] = []
  for (const [at, command] of commands.entries()) {
    if (command === undefined) ordinary.push(records[at])
    else withIds.push({ command, record: records[at] })
  }
  const sendBoth = async (): Promise<RecordMetadata[]> => {
    const parts = [sendOrdinary(ordinary), sendCommands(sending, withIds)]
    // No job may be sent after the call has reported its outcome.
    await Promise.allSettled(parts)
    const sent = await Promise.all(parts)

    const next = [0, 0]
    return commands.map((command) => (command === undefined ? sent[0][next[0]++] : sent[1][next[1]++]))
  }

  try {
    if (withIds.length === 0) return await sendOrdinary(records)
    return await (ordinary.length === 0 ? sendCommands(sending, withIds) : sendBoth())
  } catch (cause) {
    // A user who may not write to any topic is refused a producer id, before the topic is checked.
    if (hasErrorCode(cause, ErrorCode.CLUSTER_AUTHORIZATION_FAILED, ...DENIALS)) {
      const permission = `Write on the topic ${topic}`
      throw permissionError(context, cause.errorCode, permission)
    }
    if (!(cause instanceof KafkaError && isTooLarge(cause))) throw cause

    const bytes = records.reduce((largest, record) => Math.max(largest, measure(record)), 0)
    const message = `A job of ${bytes} bytes is too large for the queue ${name}. Increase max.message.bytes of the topic ${topic} (1 MB by default), or store the data elsewhere and add a reference to it`
    throw new KafkaError(cause.errorCode, { message, cause, reason: 'JOB_TOO_LARGE', details: { queue: name, bytes } })
  }
}

async function sendWithFallback(
  sending: Sending,
  records: readonly JobRecord[],
  { partition, attempt }: { readonly partition: number | undefined; readonly attempt: number }
): Promise<RecordMetadata[]> {
  const { context, producer, signal } = sending
  const { cluster, layout } = context
  const deliveries: Promise<RecordMetadata>[] = []
  const routed =
    partition === undefined ? records : records.map((each) => (isDelayed(each) ? { ...each, partition } : each))
  sending.progress.writes++
  sending.progress.sends.push({ records, deliveries })
  try {
    // The raw serdes bypass the serializers of the transaction's producer.
    return await producer.sendBatch({ name: layout.topic, key: raw, value: raw }, routed, {
      signal,
      [DELIVERIES]: deliveries,
      [DELAY_CONDITION]: sending.delay
    })
  } catch (error) {
    if (isNotDone(error)) sending.progress.writes--

    // The delivery times are valid, so this means a full partition.
    if (!hasErrorCode(error, ErrorCode.INVALID_RECORD)) throw error

    // The search starts at the last partition, because added partitions are the emptiest.
    const [{ partitions }] = (await describeTopics(cluster, [layout.topic], { signal })).values()
    const next = ((partition ?? 0) + partitions.length - 1) % partitions.length
    sending.fallbackPartitions.set(layout.name, {
      partition: next,
      untilMs: cluster.world.clock.monotonicMs() + FALLBACK_MS
    })
    if (!sending.isOwnProducer || attempt > partitions.length || deliveries.length < records.length) {
      throw records.some(isDelayed) ? explainFullQueue(layout.name, error) : error
    }

    const results = await Promise.allSettled(deliveries)
    for (const result of results) {
      if (result.status === 'rejected' && !hasErrorCode(result.reason, ErrorCode.INVALID_RECORD)) throw result.reason
    }
    const rejected = records.filter((_, at) => results[at].status === 'rejected')
    const resent = await sendWithFallback(sending, rejected, { partition: next, attempt: attempt + 1 })
    let resentAt = 0
    return results.map((result) => (result.status === 'fulfilled' ? result.value : resent[resentAt++]))
  }
}

function explainFullQueue(queue: string, cause: KafkaError): KafkaError {
  const message = `The queue ${queue} cannot take a delayed job: a partition has reached its limit of pending ids, schedules, delivery times, and jobs with a priority or group. Cancel some jobs, wait until they have run, or use several queues or more partitions`
  return new KafkaError(cause.errorCode, { message, cause, reason: 'JOB_IDS_FULL', details: { queue } })
}
