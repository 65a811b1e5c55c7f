// A restore into a running cluster: a plan with all checks, then settings, topics, records, positions and quotas.
// Every step can be repeated, so the same command continues after an interruption.
import { OdradekError, type Uuid } from '@odradek/base'
import { KafkaError } from '@odradek/client'
import { partitionKey } from '@odradek/client/admin'
import { ErrorCode } from '@odradek/protocol'
import { offsetCount } from '../archive/manifest.ts'
import { Spool } from '../archive/spool.ts'
import type { Job } from '../job.ts'
import { appendBatches } from '../leaders.ts'
import { runStep } from '../steps.ts'
import { addConfigs, addQuotas } from './cluster-settings.ts'
import { recordRestoreState } from './cluster-use.ts'
import { commitPositions } from './groups.ts'
import { type ExistingTopic, findExisting, takenError } from './marks.ts'
import type { RestoreOptions } from './options.ts'
import { restorePartition } from './partition-restore.ts'
import { readPieces } from './pieces.ts'
import { type Plan, type PlannedTopic, planRestore } from './plan.ts'
import { renewTopicIds } from './set-aside.ts'
import { createTopics, releaseTopics } from './targets.ts'

interface RestoreResult {
  readonly topics: readonly {
    topic: string
    partitions: number
    offsets: number
    backup: number
    timeMs: number
    groups: string[]
  }[]
  readonly added: { settings: number; quotas: number; acls: number } | undefined
  /** What the result lacks. Empty without `isPartial`. */
  readonly gaps: readonly string[]
}

export async function restore(given: Job, options: RestoreOptions = {}): Promise<RestoreResult> {
  const { archive, cluster, reporter } = given
  const { isDryRun, spoolFolder } = options

  // The lease keeps a backup from pruning what the plan needs.
  await using _lease = isDryRun ? undefined : await archive.protect(reporter.warn)
  await using spool = isDryRun || spoolFolder === undefined ? undefined : await Spool.open(cluster.world, spoolFolder)
  const job = { ...given, archive: archive.withSpool(spool) }

  const plan = await planRestore(job, options)
  if (!isDryRun) await carryOut(job, plan)
  return summarize(plan)
}

async function carryOut(job: Job, plan: Plan): Promise<void> {
  const { topics, positions, isNewCluster, ofCluster, queueGroups } = plan
  if (isNewCluster) await recordRestoreState(job, 'restoring')

  if (ofCluster !== undefined) {
    const { replication, additions, earlierPieces } = ofCluster
    await replication.copyInternalTopics()
    await addConfigs(job, { configs: earlierPieces })
    await addConfigs(job, additions)
    // ACLs come before the records that they protect.
    await job.admin.createAcls(additions.acls)
  }

  await addConfigs(job, { configs: queueGroups })
  await createTopics(job, topics)
  const created = await awaitTopics(job, topics)
  const taken = created.filter(({ mark }, index) => mark !== topics[index].mark)
  if (taken.length > 0) throw takenError(taken)

  const topicIds = new Map(created.map(({ name, topicId }) => [name, topicId]))
  await writeRecords(job, topics, topicIds)
  await renewTopicIds(job, topics, topicIds)
  await commitPositions(job, positions, topicIds)

  if (ofCluster !== undefined) {
    // Quotas come after the records, which they would throttle.
    await addQuotas(job, ofCluster.additions)
    await recordRestoreState(job, 'used')
  }

  await checkUntouched(job, topics, topicIds)
  await releaseTopics(job, topics)
  await awaitTopics(job, topics, ({ mark }) => mark === undefined)
}

/**
 * A topic may have been replaced since its records were written, or have lost its mark at a controller of Apache Kafka.
 */
async function checkUntouched(job: Job, topics: readonly PlannedTopic[], topicIds: ReadonlyMap<string, Uuid>) {
  const present = await awaitTopics(job, topics)
  const isUntouched = ({ name, mark, topicId }: ExistingTopic, index: number): boolean =>
    mark === topics[index].mark && topicId === topicIds.get(name)

  const changed = present.filter((topic, index) => !isUntouched(topic, index)).map(({ name }) => name)
  if (changed.length === 0) return

  const problem = `These topics were replaced or got another retention.ms during their restore: ${changed.join(', ')}`
  throw new OdradekError('BACKUP_REFUSED', `${problem}.\nThey may lack records: delete them, and repeat the command.`)
}

/** Describes the topics in their order, and retries until the broker that responds knows of a change. */
function awaitTopics(
  job: Job,
  topics: readonly PlannedTopic[],
  isCurrent: (topic: ExistingTopic) => boolean = () => true
): Promise<ExistingTopic[]> {
  const names = topics.map(({ name }) => name)

  return job.cluster.retry('Waiting for the restored topics', {}, async () => {
    const existing = await findExisting(job, names)
    const current = names.flatMap((name) => existing.get(name) ?? []).filter(isCurrent)
    if (current.length < names.length) throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    return current
  })
}

async function writeRecords(
  job: Job,
  topics: readonly PlannedTopic[],
  topicIds: ReadonlyMap<string, Uuid>
): Promise<void> {
  const { admin, reporter } = job
  const items = topics.flatMap(({ name: topic, selections }) =>
    selections.map((selection, partition) => ({ at: { topic, partition }, selection }))
  )
  const ends = await admin.listOffsets(items.map(({ at }) => ({ ...at, spec: 'latest' })))

  await runStep(
    reporter,
    { step: 'Restoring', items, size: ({ selection }) => offsetCount(selection.log) },
    ({ at, selection }, advance) => {
      const { pieces, startOffset, endOffset } = selection.log
      const fromOffset = ends.get(partitionKey(at.topic, at.partition))!.offset
      advance(Math.max(0, fromOffset - startOffset))

      const chunks = readPieces(job, pieces, { fromOffset, advance, borrows: true })
      const append = (records: Buffer) =>
        appendBatches(job.cluster, { ...at, topicId: topicIds.get(at.topic)! }, records)
      return restorePartition({ chunks, selection, fromOffset, endOffset, append })
    }
  )

  const starts = items.map(({ at, selection }) => ({ ...at, beforeOffset: selection.log.startOffset }))
  await admin.deleteRecords(starts.filter(({ beforeOffset }) => beforeOffset > 0))
}

function summarize({ topics, ofCluster, gaps }: Plan): RestoreResult {
  const rows = topics.map(({ name, source: { manifest, asOfMs }, selections, positions }) => ({
    topic: name,
    partitions: selections.length,
    offsets: selections.flatMap(({ log }) => log.pieces).reduce((sum, piece) => sum + offsetCount(piece), 0),
    backup: manifest.number,
    timeMs: Math.min(manifest.timeMs, asOfMs),
    groups: [...new Set(positions.map(({ group }) => group))].sort()
  }))

  const additions = ofCluster?.additions
  const added = additions && {
    settings: additions.configs.flatMap(({ configs }) => Object.keys(configs)).length,
    quotas: additions.quotas.length,
    acls: additions.acls.length
  }
  return { topics: rows, added, gaps }
}
