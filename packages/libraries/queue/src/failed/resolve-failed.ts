// Retries or removes failed jobs, each exactly once.
//
// A job and its resolution record are written in one transaction, so an interrupted call has written both or neither.
// The resolution records ask the leader to delete the dead letters, so a call costs the same anywhere in the list. If
// the leader cannot do that, the call deletes them before it resolves (erasure.ts).
import { errorText } from '@odradek/base'
import { KafkaError, type Producer } from '@odradek/client'
import { isTooLarge, toKafkaError, unlessAborted } from '@odradek/client/internal'
import {
  DELIVER_AT_HEADER,
  ErrorCode,
  JOB_ID_PARTITION,
  parseJobRefusal,
  readJobId,
  toCleanupKey,
  toCommandHeaders
} from '@odradek/protocol'
import type { CommandOrder } from '../commands.ts'
import { explainDenial, hasErrorCode, type QueueContext, warn } from '../context.ts'
import { toLineageHeaders } from '../lineage.ts'
import { eraseResolvedJobs, trimResolvedJobs } from './erasure.ts'
import { repeatIfFenced, withTransactionalId } from './exclusive.ts'
import { createResolutionRecord, type FailedRecord } from './failed-log.ts'
import { type FailedJobSelection, readSelection } from './options.ts'
import { measureRecord, OVERHEAD_BYTES, Pacing } from './pacing.ts'
import { selectFailedJobs } from './selection.ts'

export interface Resolution {
  readonly action: 'retry' | 'remove'
  readonly selection: FailedJobSelection
  readonly order: CommandOrder
  readonly signal: AbortSignal
  /** Checks the jobs topic, which may have been altered or deleted since the jobs failed. */
  readonly prepareRetrying: (kind: 'retried' | 'identified') => Promise<unknown>
}

interface Chunk {
  readonly ids: readonly string[]
  readonly retried: readonly FailedRecord[]
  readonly cleanupKey: string | null
}

interface Progress {
  /** Becomes a list of ids with the first read, so that it does not include retried jobs that fail again. */
  wanted: ReturnType<typeof readSelection>
  count: number
  /** False once a pass has not left the cleanup to the leader. */
  leaderCleans: boolean
  readonly pacing: Pacing
}

/** Resolves to the number of resolved jobs. Retries until the signal aborts. */
export async function resolveFailedJobs(context: QueueContext, resolution: Resolution): Promise<number> {
  const { action, selection, order, signal } = resolution
  const wanted = readSelection(`${action}Failed()`, selection)
  const progress: Progress = { wanted, count: 0, leaderCleans: true, pacing: new Pacing(context.cluster.world.clock) }

  const turn = order.takeTurn(context.layout.name)
  try {
    if (turn.previous !== undefined) await unlessAborted(turn.previous, signal)
    await repeatIfFenced(context, signal, async () => {
      // A topic limits the compressed size, so one job may fit only with compression, and incompressible data only
      // without it.
      const hasSkipped = await resolvePass(context, resolution, progress, 'none')
      if (hasSkipped) await resolvePass(context, resolution, progress, 'gzip')
    })
    // After `all`, no older job is left to copy, so leaving it to the leader would save nothing.
    if (!progress.leaderCleans || selection === 'all') await cleanUp(context, resolution, progress)
    return progress.count
  } finally {
    turn.pass()
  }
}

/** An interrupted erasure rejects. Any other error only warns, because repeating the call would not help. */
async function cleanUp(context: QueueContext, { action, signal }: Resolution, { leaderCleans }: Progress) {
  try {
    await unlessAborted((action === 'remove' ? eraseResolvedJobs : trimResolvedJobs)(context, signal), signal)
  } catch (error) {
    if (action === 'remove' && (signal.aborted || toKafkaError(error).retriable)) throw error
    if (leaderCleans) return

    const { failedTopic } = context.layout
    warn(
      context,
      `Resolved jobs stay on the disk in ${failedTopic} until the next ${action}Failed(): ${errorText(error)}`
    )
  }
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
  const { action, signal } = resolution
  const { pacing } = progress
  const tooLarge: string[] = []
  let cleanupKey: string | null = null

  const commitWhatFits = async (producer: Producer, ids: readonly string[], retried: readonly FailedRecord[]) => {
    try {
      const write = (holdsIds: boolean) =>
        pacing.time(() => commit(context, producer, { ids, retried, cleanupKey }, { ...resolution, holdsIds }))
      await write(true).catch((error) => (cannotHoldIds(error) ? write(false) : Promise.reject(error)))
      progress.count += ids.length
    } catch (error) {
      if (!isTooLarge(error)) throw error
      if (ids.length === 1) {
        const only = retried.at(0)
        if (only?.lineage === undefined) tooLarge.push(ids[0])
        else await commitWhatFits(producer, ids, [{ ...only, lineage: undefined }])
        return
      }

      const half = Math.ceil(ids.length / 2)
      await commitWhatFits(producer, ids.slice(0, half), retried.slice(0, half))
      await commitWhatFits(producer, ids.slice(half), retried.slice(half))
    }
  }

  await withTransactionalId(context, { pacing, compressionType, signal }, async (producer) => {
    const selected = await selectFailedJobs(context, { ...progress.wanted, needsRecords: action === 'retry' }, signal)
    progress.wanted = { ids: selected.ids }
    if (selected.leaderTopicId === undefined) progress.leaderCleans = false
    else cleanupKey = toCleanupKey(action, selected.leaderTopicId)

    if (action === 'remove') {
      for await (const ids of pacing.inChunks(selected.ids, () => OVERHEAD_BYTES))
        await commitWhatFits(producer, ids, [])
      return
    }
    if (selected.count > 0) await resolution.prepareRetrying('retried')
    for await (const retried of pacing.inChunks(selected.read(), measureRecord)) {
      const ids = retried.map(({ id }) => id)
      await commitWhatFits(producer, ids, retried)
    }
  })

  if (tooLarge.length > 0 && compressionType === 'gzip') {
    throw new KafkaError(ErrorCode.MESSAGE_TOO_LARGE, {
      message: `${progress.count} jobs were retried. ${tooLarge.length} stay failed, such as ${tooLarge[0]}, because they are too large: raise max.message.bytes of ${context.layout.topic}`
    })
  }
  return tooLarge.length > 0
}

/** Apache Kafka has no ids, and a leader of release 0.11 rejects the command. The jobs then run as ordinary records. */
function cannotHoldIds(error: unknown): boolean {
  return hasErrorCode(error, ErrorCode.UNSUPPORTED_VERSION) || parseJobRefusal(errorText(error))?.kind === 'invalid'
}

async function commit(
  context: QueueContext,
  producer: Producer,
  { ids, retried, cleanupKey }: Chunk,
  { signal, prepareRetrying, holdsIds }: Resolution & { readonly holdsIds: boolean }
): Promise<void> {
  const { topic, failedTopic } = context.layout
  const timestamp = Math.floor(context.cluster.world.clock.now())
  const jobs = toRetriedJobs(retried, timestamp, holdsIds)
  if (jobs.some((job) => 'partition' in job)) await prepareRetrying('identified')
  const marks = ids.map((id) => createResolutionRecord(id, cleanupKey))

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
