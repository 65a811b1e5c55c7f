// Retries or removes failed jobs, each exactly once.
//
// A job and its resolution record are written in one transaction, so an interrupted call has written both or neither.
// All callers use the same transactional id, and read the topic only after acquiring it, so a caller with a stale view
// is fenced.
import { errorText } from '@odradek/base'
import { KafkaError, type Producer } from '@odradek/client'
import { backoffMs, isTooLarge, sleep, unlessAborted } from '@odradek/client/internal'
import {
  DELIVER_AT_HEADER,
  ErrorCode,
  JOB_ID_PARTITION,
  parseJobRefusal,
  readJobId,
  toCommandHeaders
} from '@odradek/protocol'
import { ANY_SIZE, explainDenial, hasErrorCode, type QueueContext, warn } from '../context.ts'
import { toLineageHeaders } from '../lineage.ts'
import type { FailedJobSelection } from '../options.ts'
import { beginTrim } from '../trim.ts'
import { type Move, moveOlderFailedJobs } from './erasure.ts'
import { createResolutionRecord, type FailedRecord, indexFailedJobs, readFailedRecords } from './failed-log.ts'
import { measureRecord, OVERHEAD_BYTES, Pacing } from './pacing.ts'

export interface Resolution {
  readonly action: 'retry' | 'remove'
  readonly selection: FailedJobSelection
  readonly signal: AbortSignal
  /** Checks the jobs topic, which may have been altered or deleted since the jobs failed. */
  readonly prepareRetrying: (kind: 'retried' | 'identified') => Promise<unknown>
}

interface Progress {
  /** 'all' becomes a list with the first read, so that it does not include retried jobs that fail again. */
  wanted: ReadonlySet<string> | undefined
  /** False while the topic's first record is a job that stays failed, because nothing can be deleted then. */
  canTrim: boolean
  count: number
  readonly pacing: Pacing
}

const CLOSE_TIMEOUT_MS = 2000
/** A fenced caller backs off exponentially, so that the other one can finish. */
const FENCED_BACKOFF = { initialMs: 200, maxMs: 10_000 }
const FENCED = [ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH, ErrorCode.INVALID_TXN_STATE]

/** Resolves to the number of resolved jobs. Retries until the signal aborts. */
export async function resolveFailedJobs(context: QueueContext, resolution: Resolution): Promise<number> {
  const { cluster } = context
  const { selection, signal } = resolution
  const wanted = selection === 'all' ? undefined : new Set(selection)
  const progress: Progress = { wanted, canTrim: false, count: 0, pacing: new Pacing(cluster.world.clock) }

  for (let failures = 0; ; failures++) {
    try {
      // A topic limits the compressed size, so one job may fit only with compression, and incompressible data only
      // without it.
      const hasSkipped = await resolvePass(context, resolution, progress, 'none')
      if (hasSkipped) await resolvePass(context, resolution, progress, 'gzip')
      break
    } catch (error) {
      if (!hasErrorCode(error, ...FENCED)) throw error
    }
    await sleep(cluster.world, backoffMs(FENCED_BACKOFF, failures, cluster.world), signal)
  }

  if (!progress.canTrim) return progress.count
  await trimResolvedJobs(context, signal).catch((error) => warnOfKeptJobs(context, error))
  return progress.count
}

function warnOfKeptJobs(context: QueueContext, error: unknown): void {
  warn(context, `Resolved jobs stay on the disk in ${context.layout.failedTopic}: ${errorText(error)}`)
}

/**
 * Acquires the transactional id, and resolves the selected jobs. Returns true if it skipped jobs that need compression.
 */
async function resolvePass(
  context: QueueContext,
  resolution: Resolution,
  progress: Progress,
  compressionType: 'none' | 'gzip'
): Promise<boolean> {
  const { transactionalId, topic } = context.layout
  const { signal } = resolution
  const { pacing } = progress
  const { transactionTimeoutMs } = pacing
  const producer = context.clients.producer({ ...ANY_SIZE, transactionalId, transactionTimeoutMs, compressionType })
  const tooLarge: string[] = []

  const commitWhatFits = async (failedRecords: readonly FailedRecord[]): Promise<void> => {
    try {
      const write = (holdsIds: boolean) =>
        pacing.time(() => commit(context, producer, failedRecords, { ...resolution, holdsIds }))
      await write(true).catch((error) => (cannotHoldIds(error) ? write(false) : Promise.reject(error)))
      progress.count += failedRecords.length
    } catch (error) {
      if (!isTooLarge(error)) throw error
      if (failedRecords.length === 1) {
        const [only] = failedRecords
        if (only.lineage === undefined) tooLarge.push(only.id)
        else await commitWhatFits([{ ...only, lineage: undefined }])
        return
      }

      const half = Math.ceil(failedRecords.length / 2)
      await commitWhatFits(failedRecords.slice(0, half))
      await commitWhatFits(failedRecords.slice(half))
    }
  }

  try {
    await explainDenial(
      context,
      `Write on the transactional id ${transactionalId}`,
      producer.initTransactions({ signal })
    )
    const { ranges, index } = await indexFailedJobs(context, signal)
    const failed = index.listFailed()

    progress.wanted ??= new Set(failed.map(({ id }) => id))
    const { wanted } = progress
    const entries = failed.filter(({ id }) => wanted.has(id))
    const isStartNeeded = failed.some(({ id, offset }) => !wanted.has(id) && offset === ranges[0].logStartOffset)
    // With several partitions the trim fails, which warns that the resolved jobs stay readable.
    progress.canTrim ||= !isStartNeeded || ranges.length > 1
    if (resolution.action === 'retry' && entries.length > 0) await resolution.prepareRetrying('retried')

    const measure = resolution.action === 'retry' ? measureRecord : () => OVERHEAD_BYTES
    for await (const chunk of pacing.inChunks(readFailedRecords(context, entries, signal), measure)) {
      await commitWhatFits(chunk)
    }
    if (resolution.action === 'remove') await prepareErasure(context, progress, { producer, ranges, index, signal })
  } finally {
    await producer.close({ timeoutMs: CLOSE_TIMEOUT_MS })
  }

  if (tooLarge.length > 0 && compressionType === 'gzip') {
    throw new KafkaError(ErrorCode.MESSAGE_TOO_LARGE, {
      message: `${progress.count} jobs were retried. ${tooLarge.length} stay failed, such as ${tooLarge[0]}, because they are too large: raise max.message.bytes of ${topic}`
    })
  }
  return tooLarge.length > 0
}

/** The jobs are removed by now, so only a rival or the caller's signal makes this reject. */
async function prepareErasure(
  context: QueueContext,
  progress: Progress,
  move: Pick<Move, 'producer' | 'ranges' | 'index' | 'signal'>
): Promise<void> {
  const { pacing, wanted: removed = new Set<string>() } = progress
  try {
    if (await moveOlderFailedJobs(context, { ...move, pacing, removed })) progress.canTrim = true
  } catch (error) {
    if (move.signal.aborted || hasErrorCode(error, ...FENCED)) throw error
    warnOfKeptJobs(context, error)
  }
}

/** Apache Kafka has no ids, and a leader of release 0.11 rejects the command. The jobs then run as ordinary records. */
function cannotHoldIds(error: unknown): boolean {
  return hasErrorCode(error, ErrorCode.UNSUPPORTED_VERSION) || parseJobRefusal(errorText(error))?.kind === 'invalid'
}

async function commit(
  context: QueueContext,
  producer: Producer,
  resolved: readonly FailedRecord[],
  { action, signal, prepareRetrying, holdsIds }: Resolution & { readonly holdsIds: boolean }
): Promise<void> {
  const { topic, failedTopic } = context.layout
  const timestamp = Math.floor(context.cluster.world.clock.now())
  const jobs = action === 'retry' ? toRetriedJobs(resolved, timestamp, holdsIds) : []
  if (jobs.some((job) => 'partition' in job)) await prepareRetrying('identified')
  const marks = resolved.map(({ id }) => createResolutionRecord(id))

  const committing = producer.transaction(
    async (tx) => {
      await explainDenial(context, `Write on the topic ${failedTopic}`, tx.sendBatch(failedTopic, marks, { signal }))
      // Commands have their own batches, so that the error of a rejected batch is that of a command.
      for (const batch of Map.groupBy(jobs, (job) => 'partition' in job).values()) {
        await explainDenial(context, `Write on the topic ${topic}`, tx.sendBatch(topic, batch, { signal }))
      }
    },
    { signal }
  )
  return unlessAborted(committing, signal)
}

/** A job with an id becomes a kept retry, which waits for the id's running job, and precedes its pending one. */
function toRetriedJobs(failedRecords: readonly FailedRecord[], timestamp: number, holdsIds: boolean) {
  return failedRecords.map((failedRecord) => {
    const { key, value, headers, lineage } = failedRecord
    const next = lineage && { ...lineage, manualRetries: lineage.manualRetries + 1 }
    if (!holdsIds || readJobId(headers) === undefined) {
      return { key, value, timestamp, headers: [...headers, ...toLineageHeaders(next, timestamp)] }
    }

    const atOnce = [...toLineageHeaders(next, 0), { key: DELIVER_AT_HEADER, value: '0' }]
    const all = [...headers, ...atOnce, ...toCommandHeaders('keep-retry')]
    return { key, value, timestamp, partition: JOB_ID_PARTITION, headers: all }
  })
}

async function trimResolvedJobs(context: QueueContext, signal: AbortSignal): Promise<void> {
  const deleteRecords = await beginTrim(context, context.layout.failedTopic, { signal })
  const { ranges, index } = await indexFailedJobs(context, signal)
  const [{ topic, partition, logStartOffset, endOffset }] = ranges
  const firstNeededOffset = index.findFirstNeededOffset(endOffset)
  if (ranges.length > 1)
    throw new Error('it has several partitions, where a resolution record could be deleted before its dead letter')
  if (firstNeededOffset <= logStartOffset) return

  await deleteRecords([{ topic, partition, beforeOffset: firstNeededOffset }])
}
