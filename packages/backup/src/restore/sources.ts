// Chooses the topics of a restore, the backup that each comes from, and the partitions that it had at the time.

import { GROUP_METADATA_TOPIC, OdradekError, setAsideTopic } from '@odradek/base'
import { decodeRecords } from '@odradek/protocol'
import type { ListedBackup } from '../archive/archive.ts'
import { type Manifest, type SavedLog, type SavedTopic, savedLogs } from '../archive/manifest.ts'
import { type OffsetCommit, offsetCommits } from '../coordinator-logs.ts'
import { type Copy, describeBackup, History, leftOutTopics } from './history.ts'
import type { Planning } from './options.ts'
import { unlessDamaged } from './pieces.ts'

export interface Source extends Copy {
  /** A backup up to the wanted time, where `manifest` is one after it. */
  readonly earlier?: Manifest
  /** Infinity for all that the backup has. */
  readonly asOfMs: number
}

const NAMESAKE_BACKUPS_MAX = 100

/** `base` has the settings, ACLs and quotas of the time. */
export async function chooseSources(
  planning: Planning,
  backups: readonly ListedBackup[]
): Promise<{ sources: Source[]; base: Manifest }> {
  const { topics, skippedTopics = [] } = planning.options
  const history = await History.read(planning, backups)
  const base = (history.previous ?? history.next)!
  const saved = new Set([...history.before.keys(), ...history.after.keys()])

  const isLeftOut = (name: string) => leftOutTopics(base).some((topic) => topic.name === name)
  const unknown = [...(topics ?? []), ...skippedTopics.filter((name) => !isLeftOut(name))].filter(
    (name) => !saved.has(name)
  )
  if (unknown.length > 0) {
    if (!planning.options.isPartial) planning.gaps.throwIfAny()
    const { location } = planning.archive
    throw new OdradekError('BACKUP_REFUSED', `No backup in ${location} has a topic ${unknown.join(', ')}.`)
  }

  const sources: Source[] = []
  for (const name of [...new Set(topics ?? saved)].sort()) {
    const source = skippedTopics.includes(name) ? undefined : await chooseSource(planning, history, name)
    if (source !== undefined) sources.push(source)
  }
  if (topics !== undefined) sources.push(...(await chooseSetAside(planning, history, sources)))

  if (topics === undefined) reportPruned(planning, history, backups)
  if (topics === undefined) reportLeftOut(planning, { base, sources, namesakes: history.namesakes })
  else await warnOfNamesakes(planning, sources, backups)
  await warnOfHolds(planning, { sources, base }, backups)
  return { sources, base }
}

/** The same topic in the backup before the wanted time. */
export function earlierTopic({ topic, earlier }: Source): SavedTopic | undefined {
  return earlier?.topics.find(({ topicId }) => topicId === topic.topicId)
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
    // A record that is older than the backup of a namesake was restored or copied, and proves nothing.
    if (beginning.firstMs <= before.manifest.timeMs || !mayBeginBy(beginning, asOfMs)) return ofBefore
    if (beginning.firstMs <= asOfMs) return ofAfter

    const advice = `For the earlier topic, use --backup ${before.manifest.number}`
    planning.gaps.add(`${name} was deleted and created again, and nothing shows when. ${advice}.`)
    return ofAfter
  }
  if (mayBeginBy(beginning, asOfMs) || topics !== undefined) return ofAfter

  planning.reporter.warn(`${name} is left out: no record or backup shows that it existed at that time.`)
  return undefined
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

/** Adds the gap of a time whose backups are pruned: the next one lacks the topics that were deleted since that time. */
function reportPruned({ gaps, options }: Planning, history: History, backups: readonly ListedBackup[]): void {
  const { previous, next } = history
  if (next === undefined || previous?.timeMs === options.asOfMs) return

  const firstNumber = (previous?.number ?? 0) + 1
  const between = backups.filter(({ number }) => firstNumber <= number && number < next.number)
  if (between.length >= next.number - firstNumber) return

  const where = previous === undefined ? 'before' : `between ${describeBackup(previous)} and`
  gaps.add(`The backups ${where} ${describeBackup(next)} are pruned, so topics of that time may be missing.`)
}

/** Names each topic of the cluster that `base` lacks. One that its user did not choose to leave out is a gap. */
function reportLeftOut(
  { gaps, options, reporter }: Planning,
  { base, sources, namesakes }: { base: Manifest; sources: readonly Source[]; namesakes: History['namesakes'] }
): void {
  const backup = `Backup ${base.number}`
  const leftOut = new Map(leftOutTopics(base).map(({ name, reason }) => [name, reason]))
  const numbers = new Map(sources.map(({ topic, manifest }) => [topic.name, manifest.number]))

  for (const { topic, manifest } of sources.filter(({ manifest }) => manifest.number < base.number)) {
    const doubt = leftOut.has(topic.name) ? '' : ` If it was deleted, add --skip-topic ${topic.name}.`
    reporter.warn(`${backup} lacks ${topic.name}, which comes from ${describeBackup(manifest)}.${doubt}`)
  }

  const unwanted: string[] = []
  for (const [name, reason] of leftOut) {
    if (options.skippedTopics?.includes(name) || (numbers.get(name) ?? 0) > base.number) continue

    if (reason === 'noRight') gaps.add(`${backup} had no right to read ${name}.`)
    if (reason === 'noRight' || numbers.has(name)) continue

    const namesake = namesakes.get(name)?.manifest
    if (namesake !== undefined) {
      const advice = `Add --skip-topic ${name}, and then restore that one with --topic ${name}`
      gaps.add(
        `${name} was restored or created again after backup ${namesake.number}, which has the earlier one. ${advice}.`
      )
    } else if (reason === 'beingRestored') {
      gaps.add(`${backup} lacks ${name}, whose restore from another location had not finished.`)
    } else {
      unwanted.push(name)
    }
  }
  if (unwanted.length > 0)
    reporter.warn(`${backup} left out these topics, so they are not restored: ${unwanted.join(', ')}.`)

  const wantedAll = base.leftOut?.selection === undefined
  if (wantedAll && base.leftOut?.hiddenTopics === 'unknown')
    gaps.add(`${backup} lacks topics that its user could not see.`)
}

/** Clients often create a deleted topic again, and the last backup then has that one. */
async function warnOfNamesakes(
  { archive, reporter }: Planning,
  sources: readonly Source[],
  backups: readonly ListedBackup[]
): Promise<void> {
  const unwarned = new Set(sources)
  const older = backups.filter(({ number }) => sources.some(({ manifest }) => number < manifest.number))

  for (const listed of older.slice(-NAMESAKE_BACKUPS_MAX).reverse()) {
    // The restore does not need these backups, so their damage does not stop it.
    const manifest = await archive.readManifest(listed).catch(() => undefined)
    const ids = new Map(manifest?.topics.map(({ name, topicId }) => [name, topicId]))

    for (const source of unwarned) {
      const { name, topicId } = source.topic
      if (listed.number >= source.manifest.number || (ids.get(name) ?? topicId) === topicId) continue

      unwarned.delete(source)
      reporter.warn(`${name} was deleted and created again. For the earlier topic, add --backup ${listed.number}.`)
    }
  }
}

/** Names the held backups that have records which the cluster had lost before the backups that are restored. */
async function warnOfHolds(
  { archive, options, reporter }: Planning,
  { sources, base }: { sources: readonly Source[]; base: Manifest },
  backups: readonly ListedBackup[]
): Promise<void> {
  const isWanted = (name: string) => (options.topics?.includes(name) ?? true) && !options.skippedTopics?.includes(name)
  const oldestUsed = new Map(sources.map(({ topic, earlier, manifest }) => [topic.name, (earlier ?? manifest).number]))

  for (const held of backups.filter(({ isHeld }) => isHeld)) {
    const lost = await archive.readLostTopics(held)
    const lacking = lost.filter((name) => isWanted(name) && (oldestUsed.get(name) ?? base.number) > held.number)
    if (lacking.length === 0) continue

    const loss = `The cluster may have lost records of ${lacking.join(', ')}, which this restore then lacks too`
    reporter.warn(`${loss}. Get them with --backup ${held.number} --topic NAME --as NEW.`)
  }
}
