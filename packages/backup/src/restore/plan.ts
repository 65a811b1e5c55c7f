// Decides all that a restore will write, and makes every check. It changes nothing, so it is the whole of a dry run.
import { GROUP_METADATA_TOPIC, OdradekError, setAsideTopic } from '@odradek/base'
import { findTopic } from '../archive/manifest.ts'
import type { Job } from '../job.ts'
import { checkBrokersRestore } from '../leaders.ts'
import { Brokers } from './brokers.ts'
import { type ClusterPlan, planCluster } from './cluster-plan.ts'
import { type Additions, planQueueGroups, reportWithheld } from './cluster-settings.ts'
import { readClusterUse } from './cluster-use.ts'
import { checkDeletedRecords } from './deleted-records.ts'
import { Gaps } from './gaps.ts'
import { checkGroups } from './groups.ts'
import { createMark, type ExistingTopic, findExisting, takenError } from './marks.ts'
import type { Planning, RestoreOptions } from './options.ts'
import { type GroupPosition, NO_DELIVERIES } from './positions.ts'
import { checkMachines } from './replication.ts'
import { listBackupsToUse } from './resume.ts'
import { checkRetention } from './retention.ts'
import { checkMayCommit, checkMayConfigure, checkMayDeleteRecords } from './rights.ts'
import { checkSavedAcls } from './saved-acls.ts'
import { type Contents, scanBackup } from './scan-backup.ts'
import { reportMissingJobs } from './set-aside.ts'
import { chooseSources, earlierTopic, type Source } from './sources.ts'
import {
  checkOwnRetention,
  checkTargets,
  createTarget,
  isQueue,
  releaseTopics,
  type Target,
  warnOfUnknownSettings
} from './targets.ts'

export type PlannedTopic = Target & Contents

export interface Plan {
  readonly topics: readonly PlannedTopic[]
  readonly positions: readonly GroupPosition[]
  readonly isNewCluster: boolean
  readonly ofCluster: ClusterPlan | undefined
  /** The settings of the groups of single topics that are queues. */
  readonly queueGroups: Additions['configs']
  /** What the result will lack. Empty without `isPartial`. */
  readonly gaps: readonly string[]
}

const names = (topics: readonly { name: string }[]): string[] => topics.map(({ name }) => name)

export async function planRestore(job: Job, options: RestoreOptions): Promise<Plan> {
  checkOptions(options)
  const planning = { ...job, options, gaps: new Gaps() }

  const { sources, base } = await chooseSources(planning, await listBackupsToUse(planning))
  const targetNames = sources.map(({ topic }) => options.newName ?? topic.name)
  const users = await checkBrokersRestore(job.cluster, targetNames)
  const existing = await findExisting(job, targetNames)
  const free = leaveOutTaken(planning, sources, existing)
  await reportMissingJobs(planning, { restored: free, chosen: sources })

  const present = await Brokers.read(job)
  const restored = free.map(({ topic }) => options.newName ?? topic.name)
  const use = await readClusterUse(job, { base, brokers: present, restored, chosen: targetNames })
  const ofCluster = await planCluster(planning, base, { use, present })
  const brokers = ofCluster?.brokers ?? present

  // A value for several topics is meant for those that inherit theirs.
  if (sources.length > 1) {
    for (const source of free) checkOwnRetention(planning, source)
  }

  warnOfUnknownSettings(planning, free, brokers)
  const targets = free.map((source) => createTarget(planning, source, brokers))
  const begun = targets.filter(({ name }) => existing.has(name))
  await checkTargets(job, targets, brokers)

  const queueGroups = ofCluster === undefined ? await planQueueGroups(planning, targets) : []
  const isWithheld = options.topics === undefined && ofCluster === undefined
  if (isWithheld && use.sign !== undefined)
    await reportWithheld(planning, base, { sign: use.sign, queues: queueGroups })

  const ofGroups = ofCluster && findTopic(base, GROUP_METADATA_TOPIC)
  const originals = free.map((source) => earlierTopic(source) ?? source.topic)
  await checkMachines(planning, ofGroups === undefined ? originals : [...originals, ofGroups])

  await checkMayConfigure(job, names(targets))
  await releaseTopics(job, begun, { validateOnly: true })
  if (options.isPartial) await reportEarlierGaps(planning, begun)

  const topics = await readContents(planning, targets)
  const trimmed = topics.filter(({ selections }) => selections.some(({ log }) => log.startOffset > 0))
  await checkMayDeleteRecords(job, names(trimmed))
  for (const topic of topics) checkRetention(planning, topic)

  const saved = topics.flatMap((topic) => topic.positions)
  await checkMayCommit(job, saved)
  const positions = await checkGroups(planning, saved, brokers)
  if (ofCluster !== undefined) {
    const { additions } = ofCluster
    await checkSavedAcls(job, users, { additions, topics: names(topics), trimmed: names(trimmed), positions })
  }

  if (!options.isPartial) planning.gaps.throwIfAny()
  checkDeletedRecords(
    planning,
    topics.flatMap(({ selections }) => selections.map(({ log }) => log))
  )
  return { topics, positions, isNewCluster: use.isNew, ofCluster, queueGroups, gaps: planning.gaps.texts }
}

function checkOptions({ topics, newName, asOfMs, includesDeleted, includesSettings }: RestoreOptions): void {
  if (newName !== undefined && topics?.length !== 1) throw new OdradekError('USAGE', '--as needs exactly one --topic.')
  if (includesDeleted && asOfMs === undefined) throw new OdradekError('USAGE', '--with-deleted needs --as-of.')
  if (includesSettings && topics !== undefined) {
    throw new OdradekError('USAGE', '--with-settings does not go with --topic.')
  }
}

/** Returns the sources whose topic is absent, or was begun by the same command. */
function leaveOutTaken(
  { gaps, options, reporter }: Planning,
  sources: readonly Source[],
  existing: ReadonlyMap<string, ExistingTopic>
): Source[] {
  const isOwn = ({ mark, partitions }: ExistingTopic, source: Source): boolean =>
    mark === createMark(source, options) &&
    partitions.length === source.topic.partitions.length &&
    partitions[0].replicas.length >=
      (options.replicationFactor ?? (earlierTopic(source) ?? source.topic).replicationFactor)

  const free: Source[] = []
  const taken: ExistingTopic[] = []
  for (const source of sources) {
    const topic = existing.get(options.newName ?? source.topic.name)
    if (topic === undefined || isOwn(topic, source)) free.push(source)
    else taken.push(topic)
  }
  if (taken.length === 0) return free
  if (!options.skipsExisting) throw takenError(taken)

  reporter.warn(`These topics exist and stay as they are: ${names(taken).join(', ')}.`)
  for (const { name } of taken.filter(({ mark }) => mark !== undefined)) {
    gaps.addWithRemedy(`${name} is of another, unfinished restore. Finish that one, or delete the topic.`)
  }

  // Workers take the jobs in an older topic for those of a deleted one.
  const takenNames = new Set(names(taken))
  for (const { name } of free.map(({ topic }) => topic)) {
    const aside = setAsideTopic(name)
    if (takenNames.has(aside))
      gaps.addWithRemedy(`${name} would lack the jobs that were set aside. Delete ${aside} first.`)
  }
  return free
}

/** The backup may have been repaired since an interrupted run wrote past its damage, and no offset is written twice. */
async function reportEarlierGaps({ admin, gaps }: Planning, begun: readonly Target[]): Promise<void> {
  for (const { name: topic, source } of begun) {
    const partitions = source.topic.partitions.map((_, partition) => ({ topic, partition, spec: 'latest' as const }))
    const ends = await admin.listOffsets(partitions)
    if (![...ends.values()].some(({ offset }) => offset > 0)) continue

    gaps.add(
      `${topic} may lack what an interrupted run has left out. If the backup was repaired since, delete the topic and restore it again.`
    )
  }
}

async function readContents(planning: Planning, targets: readonly Target[]): Promise<PlannedTopic[]> {
  const topics: PlannedTopic[] = []
  const unmatched = new Set(planning.options.skippedGroups)

  for (const ofBackup of Map.groupBy(targets, ({ source }) => source.manifest).values()) {
    const sources = ofBackup.map(({ source }) => source)
    const contents = await scanBackup(planning, sources)
    for (const { group } of contents.positions) unmatched.delete(group)

    const wanted = contents.positions.filter(({ group }) => !planning.options.skippedGroups?.includes(group))
    const selectionsByTopic = Map.groupBy(contents.selections, ({ log }) => log.topic)
    const positionsByTopic = Map.groupBy(wanted, ({ topic }) => topic)

    for (const target of ofBackup) {
      const selections = selectionsByTopic.get(target.source.topic.name) ?? []
      const saved = positionsByTopic.get(target.source.topic.name) ?? []
      const positions = saved.map((at) => renamed(withinLog(at, selections), target))
      topics.push({ ...target, selections, positions })
    }
  }

  for (const group of unmatched) planning.reporter.warn(`--skip-group ${group} matches no group with saved positions.`)
  return topics
}

/** The share group of a queue has the name of its topic, and so follows that name. */
function renamed(position: GroupPosition, target: Target): GroupPosition {
  const isOfQueue = isQueue(target) && position.deliveries !== undefined && position.group === position.topic
  return { ...position, topic: target.name, group: isOfQueue ? target.name : position.group }
}

/** Moves a position back to the end of a log that ends early. The group would skip the next new records otherwise. */
function withinLog(position: GroupPosition, selections: Contents['selections']): GroupPosition {
  const { endsEarly, endOffset } = selections[position.partition].log
  if (!endsEarly) return position

  const deliveries = position.deliveries && NO_DELIVERIES
  return { ...position, offset: Math.min(position.offset, endOffset), deliveries }
}
