// Chooses the topics of a restore, the backup that each comes from, and the partitions that it had at the time.

import { GROUP_METADATA_TOPIC, OdradekError, setAsideTopic } from '@odradek/base'
import { decodeRecords } from '@odradek/protocol'
import type { ListedBackup } from '../archive/archive.ts'
import { type Manifest, type SavedLog, type SavedTopic, savedLogs } from '../archive/manifest.ts'
import { type OffsetCommit, offsetCommits } from '../coordinator-logs.ts'
import {
  reportLeftOut,
  reportPruned,
  reportUnsaved,
  warnOfHolds,
  warnOfNamesakes,
  warnOfVanished
} from './absent-topics.ts'
import { type Copy, History, leftOutTopics } from './history.ts'
import type { Planning } from './options.ts'
import { unlessDamaged } from './pieces.ts'

export interface Source extends Copy {
  /** A backup up to the wanted time, where `manifest` is one after it. */
  readonly earlier?: Manifest
  /** Infinity for all that the backup has. */
  readonly asOfMs: number
}

/** `base` has the settings, ACLs and quotas of the time. */
export async function chooseSources(
  planning: Planning,
  backups: readonly ListedBackup[]
): Promise<{ sources: Source[]; base: Manifest }> {
  const { topics, skippedTopics = [] } = planning.options
  const history = await History.read(planning, backups)
  const base = (history.previous ?? history.next)!
  const saved = new Set([...history.before.keys(), ...history.after.keys()])
  checkNamesAreSaved(planning, { saved, around: [base, history.next ?? base] })

  const wanted = [...new Set(topics ?? saved)].filter((name) => !skippedTopics.includes(name))
  const sources: Source[] = []
  for (const name of wanted.sort()) {
    const source = await chooseSource(planning, history, name)
    if (source !== undefined) sources.push(source)
  }

  const isWholeCluster = topics === undefined
  if (isWholeCluster) {
    reportPruned(planning, history, { backups, consequence: 'topics of that time may be missing' })
    if (history.previous?.timeMs !== planning.options.asOfMs) reportUnsaved(planning, history)
    reportLeftOut(planning, { base, sources, namesakes: history.namesakes })
  } else {
    sources.push(...(await chooseSetAside(planning, history, sources)))
    await warnOfNamesakes(planning, sources, backups)

    // Old timestamps do not prove that a topic existed: it may have been restored from a backup that is pruned.
    for (const { topic } of sources.filter(isOnlyInLaterBackup)) {
      const consequence = `nothing shows that ${topic.name} was not deleted and restored after that time`
      reportPruned(planning, history, { backups, consequence })
    }
  }

  await warnOfHolds(planning, { sources, base }, backups)
  await warnOfVanished(planning, { sources, base }, backups)
  return { sources, base }
}

/** Refuses a name in --topic or --skip-topic that no backup has. */
function checkNamesAreSaved(
  { archive, gaps, options }: Planning,
  { saved, around }: { saved: ReadonlySet<string>; around: readonly Manifest[] }
): void {
  const { topics = [], skippedTopics = [] } = options
  const isLeftOut = (name: string) => around.flatMap(leftOutTopics).some((topic) => topic.name === name)
  const named = [...topics, ...skippedTopics.filter((name) => !isLeftOut(name))]
  const unknown = named.filter((name) => !saved.has(name))
  if (unknown.length === 0) return

  // A damaged backup may have the topic, and is the better explanation.
  if (!options.isPartial) gaps.throwIfAny()
  throw new OdradekError('BACKUP_REFUSED', `No backup in ${archive.location} has a topic ${unknown.join(', ')}.`)
}

/** The same topic in the backup before the wanted time. */
export function earlierTopic({ topic, earlier }: Source): SavedTopic | undefined {
  return earlier?.topics.find(({ topicId }) => topicId === topic.topicId)
}

/** Whether the source is restored as of a time, and the backup before that time has not seen it. */
function isOnlyInLaterBackup(source: Source): boolean {
  const wasListed = source.earlier?.leftOut?.topics.some(({ topicId }) => topicId === source.topic.topicId)
  return source.asOfMs !== Infinity && earlierTopic(source) === undefined && !wasListed
}

/** The topics with the jobs that were set aside from the named ones. The groups' positions count those as finished. */
async function chooseSetAside(planning: Planning, history: History, named: readonly Source[]): Promise<Source[]> {
  const { topics = [], skippedTopics = [], newName } = planning.options
  if (newName !== undefined) return []

  const sources: Source[] = []
  for (const { topic, manifest } of named) {
    const name = setAsideTopic(topic.name)
    const isSaved = manifest.topics.some((saved) => saved.name === name)
    if (!isSaved || topics.includes(name) || skippedTopics.includes(name)) continue

    const source = await chooseSource(planning, history, name)
    if (source !== undefined) sources.push(source)
  }
  return sources
}

async function chooseSource(planning: Planning, history: History, name: string): Promise<Source | undefined> {
  const { asOfMs = Infinity, topics } = planning.options
  const { previous } = history
  const before = history.before.get(name)
  const after = history.after.get(name)
  const ofBefore = before && { ...before, asOfMs: Infinity }
  if (after === undefined || before?.manifest.timeMs === asOfMs) return ofBefore

  if (before?.topic.topicId === after.topic.topicId) {
    reportLostPartitions(planning, { before, after })
    return await withPartitionsOfTime(planning, { ...after, earlier: before.manifest, asOfMs })
  }

  const ofAfter = { ...after, earlier: previous, asOfMs }
  const wasListed = previous?.leftOut?.topics.some(({ topicId }) => topicId === after.topic.topicId)
  if (wasListed) return ofAfter

  // Kafka does not record when a topic was created, so its first record stands for that.
  const beginning = await findBeginning(planning, savedLogs(after.topic))
  if (before !== undefined) {
    // A record that is older than the backup of a namesake was restored or copied. Later ones may have been, too.
    const wasRestored = beginning.firstMs <= before.manifest.timeMs
    if (wasRestored) reportUnknownRestoreTime(planning, { before, after })
    if (wasRestored || !mayBeginBy(beginning, asOfMs)) return ofBefore
    if (beginning.firstMs <= asOfMs) return ofAfter

    const advice = `For the earlier topic, use --backup ${before.manifest.number}`
    planning.gaps.add(`${name} was deleted and created again, and nothing shows when. ${advice}.`)
    return ofAfter
  }
  if (mayBeginBy(beginning, asOfMs) || topics !== undefined) return ofAfter

  planning.reporter.warn(`${name} is left out: no record or backup shows that it existed at that time.`)
  return undefined
}

function reportUnknownRestoreTime({ gaps }: Planning, { before, after }: { before: Copy; after: Copy }): void {
  const [earlier, later] = [before, after].map(({ manifest }) => manifest.number)
  gaps.add(
    `${before.topic.name} was deleted and restored between backups ${earlier} and ${later}, and nothing shows when. ` +
      `--partial takes the earlier topic, also with records that the restore has left out. For the later one, use --backup ${later} without --as-of.`
  )
}

/** A topic has fewer partitions than before when the cluster has returned to older files. */
function reportLostPartitions({ gaps }: Planning, { before, after }: { before: Copy; after: Copy }): void {
  const [had, has] = [before, after].map(({ topic }) => topic.partitions.length)
  if (has >= had) return

  const earlier = `${before.topic.name} had ${had} partitions in backup ${before.manifest.number}`
  gaps.add(`${earlier}, and has ${has} in backup ${after.manifest.number}, so the others are left out.`)
}

/** Leaves out the partitions that were added between the two backups, unless one of them was in use at the time. */
async function withPartitionsOfTime(planning: Planning, source: Source): Promise<Source> {
  const { topic, asOfMs } = source
  const count = earlierTopic(source)!.partitions.length
  const added = savedLogs(topic).slice(count)
  if (added.length === 0 || mayBeginBy(await findBeginning(planning, added), asOfMs)) return source
  if (await unlessDamaged(hadPosition(planning, source, count))) return source

  planning.reporter.warn(`${topic.name} gets ${count} of its partitions: the others were not in use at that time.`)
  return { ...source, topic: { ...topic, partitions: topic.partitions.slice(0, count) } }
}

/** Whether a group had committed a position by the time, in a partition from `firstPartition` on. */
async function hadPosition({ archive }: Planning, { topic, manifest, asOfMs }: Source, firstPartition: number) {
  const isEvidence = ({ key, value }: OffsetCommit): boolean =>
    value?.topicId === topic.topicId && key.partition >= firstPartition && value.commitTimestamp <= asOfMs

  for (const log of manifest.topics.filter(({ name }) => name === GROUP_METADATA_TOPIC).flatMap(savedLogs)) {
    for await (const batches of archive.read(log)) {
      if (batches.some((batch) => offsetCommits(batch).some(isEvidence))) return true
    }
  }
  return false
}

interface Beginning {
  /** The lowest timestamp of the logs' first records, or Infinity. */
  readonly firstMs: number
  /** The backup lacks the record at offset 0 of a log, which may have been older. */
  readonly lacksStart: boolean
}

const mayBeginBy = ({ firstMs, lacksStart }: Beginning, timeMs: number): boolean => lacksStart || firstMs <= timeMs

async function findBeginning({ archive }: Planning, logs: readonly SavedLog[]): Promise<Beginning> {
  const readFirst = async (log: SavedLog) => {
    for await (const batches of archive.read(log)) {
      const batch = batches.find(({ count }) => count > 0)
      if (batch !== undefined) return decodeRecords(batch)[0]
    }
    return undefined
  }

  const beginning = { firstMs: Infinity, lacksStart: false }
  for (const log of logs.filter(({ endOffset, failure }) => endOffset > 0 || failure !== undefined)) {
    const record = await unlessDamaged(readFirst(log))
    beginning.firstMs = Math.min(beginning.firstMs, record?.timestamp ?? Infinity)
    beginning.lacksStart ||= record?.offset !== 0
  }
  return beginning
}
