// Executes a plan: schemas, settings, topics, records, committed offsets and quotas. Every step is idempotent, so the
// same command resumes after an interruption.
import { OdradekError, SCHEMAS_TOPIC, type Uuid } from '@odradek/base'
import { KafkaError } from '@odradek/client'
import { partitionKey } from '@odradek/client/internal'
import { recordStatus } from '@odradek/operations/last-backup'
import { runTask } from '@odradek/operations/tasks'
import { CommandSetting, ErrorCode, type RecordBatch } from '@odradek/protocol'
import { offsetCount, type SavedLog } from '../../archive/manifest.ts'
import type { Job } from '../../job.ts'
import { appendBatches } from '../../leaders.ts'
import { runStep } from '../../steps.ts'
import type { ExistingTopic } from '../plan/context.ts'
import type { Actions, PlannedTopic } from '../plan/plan.ts'
import { encodeJobs } from '../plan/selection.ts'
import { isDenied, readTopics } from '../read/cluster.ts'
import { readPieces } from '../read/pieces.ts'
import { commitOffsets } from './offsets.ts'
import { restorePartition } from './partition.ts'
import { rewriteDelayedRecords, rewriteParkedJobs } from './pending-jobs.ts'
import {
  addConfigs,
  addQuotas,
  createTopics,
  finalizeTopicConfigs,
  listRegistryTopic,
  planInternalReplicas,
  toNewTopic
} from './requests.ts'
import { addSchemas } from './schemas.ts'

type TopicIds = ReadonlyMap<string, Uuid>

export async function execute(job: Job, { topics, schemas, isNewCluster, settings, queueGroups }: Actions) {
  // A restored _schemas topic accepts more schemas only after its sentinel has been removed.
  const registry = topics.find(({ name }) => name === SCHEMAS_TOPIC && schemas.records.length > 0)
  if (registry === undefined) await writeSchemas(job, schemas)
  if (isNewCluster) await recordRestoreState(job, 'restoring')

  if (settings !== undefined) {
    const task = await planInternalReplicas(job, settings.internalReplicationFactor)
    if (task !== undefined) await runTask(task, { signal: new AbortController().signal, onProgress: () => {} })
    await addConfigs(job, settings.overrides)
    await addConfigs(job, settings.configs)
    // ACLs come before the records that they protect.
    await job.admin.createAcls(settings.acls)
  }

  await addConfigs(job, queueGroups)
  for (const [, error] of await createTopics(job, topics.map(toNewTopic))) throw error
  const topicIds = await checkOwnership(job, topics)
  await writeRecords(job, topics, topicIds)
  await rewriteParkedJobs(job, topics, topicIds)
  await commitOffsets(job, topics, topicIds)

  if (settings !== undefined) {
    // Quotas come after the records, which they would throttle.
    await addQuotas(job, settings.quotas)
    await recordRestoreState(job, 'used')
  }

  await checkOwnership(job, topics, topicIds)
  if (registry !== undefined) {
    await finalizeTopicConfigs(job, [registry])
    await writeSchemas(job, schemas)
  }
  await finalizeTopicConfigs(
    job,
    topics.filter((topic) => topic !== registry)
  )
  await awaitTopics(job, topics, ({ sentinel }) => sentinel === undefined)
}

async function writeSchemas(job: Job, schemas: Actions['schemas']): Promise<void> {
  if (schemas.records.length === 0) return

  for (const [, error] of await createTopics(job, listRegistryTopic(schemas))) throw error
  const [{ topicId }] = await awaitTopics(job, [{ name: SCHEMAS_TOPIC }])
  await addSchemas(job, schemas, topicId)
}

/**
 * A restore with --topic does not need AlterConfigs on the cluster. Without that permission, the state is not recorded,
 * and the restored topics later count as unrelated.
 */
async function recordRestoreState({ admin }: Job, value: 'restoring' | 'used'): Promise<void> {
  try {
    await recordStatus(admin, { name: CommandSetting.RESTORE_STATE, op: 'SET', value }, { timeoutMs: 60_000 })
  } catch (error) {
    if (!isDenied(error)) throw error
  }
}

/** Another client may create or replace a topic at any time, and an Apache Kafka controller lets it alter the sentinel. */
async function checkOwnership(job: Job, topics: readonly PlannedTopic[], knownIds?: TopicIds): Promise<TopicIds> {
  const present = await awaitTopics(job, topics)
  const foreign = present.filter(
    ({ name, sentinel, topicId }, index) =>
      sentinel !== topics[index].sentinel || topicId !== (knownIds?.get(name) ?? topicId)
  )
  if (foreign.length === 0) return new Map(present.map(({ name, topicId }) => [name, topicId]))

  const problem = `Another client created or changed these topics during the restore: ${foreign.map(({ name }) => name).join(', ')}`
  throw new OdradekError('BACKUP_REFUSED', `${problem}.\nStop that client, delete them, and repeat the command.`)
}

/** Describes the topics in their order, and retries until the responding broker has current metadata. */
function awaitTopics(job: Job, topics: readonly { name: string }[], isCurrent = (_: ExistingTopic) => true) {
  const names = topics.map(({ name }) => name)

  return job.cluster.retry('Waiting for the restored topics', {}, async () => {
    const existing = await readTopics(job, names)
    const current = names.flatMap((name) => existing.get(name) ?? []).filter(isCurrent)
    if (current.length < names.length) throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    return current
  })
}

async function writeRecords(job: Job, topics: readonly PlannedTopic[], topicIds: TopicIds): Promise<void> {
  const { admin, archive, cluster, reporter } = job
  const items = topics.flatMap(({ name: topic, source, selections }) =>
    selections.map((selection, partition) => ({ at: { topic, partition }, source, selection }))
  )
  const ends = await admin.listOffsets(items.map(({ at }) => ({ ...at, spec: 'latest' })))

  const step = { step: 'Restoring', items, size: ({ selection }: (typeof items)[number]) => offsetCount(selection.log) }
  await runStep(reporter, step, async ({ at, source, selection }, advance) => {
    const { pieces, startOffset, endOffset, unsaved } = selection.log
    const log = { ...at, topicId: topicIds.get(at.topic)! }
    const fromOffset = ends.get(partitionKey(at.topic, at.partition))!.offset
    advance(Math.max(0, fromOffset - startOffset))

    // Delivery control records refer to each other by offset, so they are rebuilt if some of them are missing.
    const rebuildsDelays = unsaved !== undefined && 'odradek.deliver.at.enable' in source.topic.configs
    const inserted = new Set(encodeJobs(selection.jobs.inserted))
    const keptBelow = (batch: RecordBatch): number => {
      if (inserted.has(batch)) return Infinity
      return rebuildsDelays && batch.isControl ? 0 : selection.keptBelow(batch)
    }
    async function* read(): AsyncGenerator<RecordBatch[]> {
      const options = { fromOffset, advance, borrows: true }
      const isEarlier = (piece: SavedLog) => piece.startOffset < (unsaved?.endOffset ?? 0)
      yield* readPieces(archive, pieces.filter(isEarlier), options)
      yield [...inserted]
      yield* readPieces(
        archive,
        pieces.filter((piece) => !isEarlier(piece)),
        options
      )
    }
    const append = (records: Buffer) => appendBatches(cluster, log, records)
    await restorePartition({ chunks: read(), selection: { keptBelow }, fromOffset, endOffset, append })

    const next = rebuildsDelays ? await rewriteDelayedRecords(job, { ...log, selection }, source.asOfMs) : endOffset
    const chunks = [encodeJobs(selection.jobs.appended.map((record, index) => [next + index, record]))]
    await restorePartition({ chunks, selection: { keptBelow: () => Infinity }, fromOffset: next, endOffset, append })
  })

  const starts = items.map(({ at, selection }) => ({ ...at, beforeOffset: selection.log.startOffset }))
  await admin.deleteRecords(starts.filter(({ beforeOffset }) => beforeOffset > 0))
}
