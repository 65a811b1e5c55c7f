// Chooses the topics of a restore, the backups that each topic comes from, and its partitions at the requested time.
import { setAsideTopic } from '@odradek/base'
import { findTopic, type Manifest, type SavedTopic } from '../../archive/manifest.ts'
import type { Finding } from '../../findings/findings.ts'
import type { Context, Inputs } from './context.ts'
import { type Copy, type History, leftOutTopics } from './history.ts'

export interface Source extends Copy {
  /** The backup to roll forward from, if `manifest` is after the requested time. */
  readonly earlier?: Manifest
  /** Infinity for everything in `manifest`. */
  readonly asOfMs: number
}

/** Kafka does not record when a partition is created, so its first use serves as an estimate. */
export interface FirstUse {
  /** The time of the first record or committed offset, or Infinity. */
  readonly timeMs: number
  /** The backup lacks the record at offset 0, which may have been older. */
  readonly lacksStart: boolean
}

interface Search extends Context {
  readonly history: History
  /** By topic, for the partitions that only the backup after the requested time has. */
  readonly firstUses: ReadonlyMap<string, FirstUse>
}

export interface Sources {
  readonly sources: readonly Source[]
  /** The backup with the settings, ACLs and quotas of the requested time. Undefined if no backup is usable. */
  readonly base: Manifest | undefined
  readonly findings: readonly Finding[]
}

/** The same topic in the backup before the requested time. */
export function earlierTopic({ topic, earlier }: Source): SavedTopic | undefined {
  return earlier?.topics.find(({ topicId }) => topicId === topic.topicId)
}

export function chooseSources(inputs: Inputs, history: History, firstUses: Search['firstUses']): Sources {
  const { catalog, options } = inputs
  const { topics, skippedTopics = [], backup } = options
  const findings = history.damaged.map(({ problem }): Finding => ({ code: 'DATA_DAMAGED', problem }))
  const search = { ...inputs, history, firstUses, findings }

  const base = history.previous ?? history.next
  const isListed = [...catalog.backups, ...catalog.damaged].some(({ number }) => number === (backup ?? number))
  if (base === undefined || !isListed) {
    return { sources: [], base: undefined, findings: [...findings, { code: 'NOT_IN_BACKUP', backup }] }
  }

  const saved = new Set([...history.before.keys(), ...history.after.keys()])
  const around = [base, history.next ?? base].flatMap((manifest) => [...manifest.topics, ...leftOutTopics(manifest)])
  for (const topic of [...(topics ?? []), ...skippedTopics.filter((name) => !around.some((at) => at.name === name))]) {
    if (!saved.has(topic)) findings.push({ code: 'NOT_IN_BACKUP', topic })
  }

  const choose = (name: string) => (skippedTopics.includes(name) ? [] : (chooseSource(search, name) ?? []))
  const sources = [...new Set(topics ?? saved)].sort().flatMap(choose)
  if (topics === undefined) {
    checkOmittedTopics(search, sources, base)
  } else if (options.newName === undefined) {
    // Committed offsets count parked jobs as finished, so their topic is restored too.
    const parked = sources.flatMap(({ topic, manifest }) => findTopic(manifest, setAsideTopic(topic.name))?.name ?? [])
    sources.push(...parked.filter((name) => !topics.includes(name)).flatMap(choose))
  }

  checkPruning(search, sources)
  checkOlderBackups(search, sources, base)
  return { sources, base, findings }
}

const wasListed = ({ earlier, topic }: Source): boolean =>
  earlier?.leftOut?.topics.some(({ topicId }) => topicId === topic.topicId) ?? false

function chooseSource({ history, firstUses, options, findings }: Search, topic: string): Source | undefined {
  const { asOfMs = Infinity } = options
  const before = history.before.get(topic)
  const after = history.after.get(topic)
  const previous = before && { ...before, asOfMs: Infinity }
  if (after === undefined || before?.manifest.timeMs === asOfMs) return previous

  const backup = before?.manifest.number
  const { timeMs, lacksStart } = firstUses.get(topic) ?? { timeMs: Infinity, lacksStart: false }
  const mayHaveExisted = lacksStart || timeMs <= asOfMs

  if (before?.topic.topicId === after.topic.topicId) {
    const [had, has] = [before, after].map((copy) => copy.topic.partitions.length)
    if (has < had) findings.push({ code: 'TOPIC_INCOMPLETE', topic, cause: 'shrunk', backup })
    const partitions = after.topic.partitions.slice(0, mayHaveExisted ? has : had)
    for (let index = partitions.length; index < has; index++) {
      findings.push({ code: 'SKIPPED', subject: `partition ${topic}-${index}`, cause: 'later' })
    }
    return { ...after, topic: { ...after.topic, partitions }, earlier: before.manifest, asOfMs }
  }

  const next = { ...after, earlier: history.previous, asOfMs }
  if (wasListed(next)) return next

  if (before !== undefined) {
    // A record that is older than the backup of the previous topic was restored or copied, at an unknown time.
    const wasRestored = timeMs <= before.manifest.timeMs
    const isUncertain = wasRestored || (lacksStart && timeMs > asOfMs)
    if (isUncertain) findings.push({ code: 'TOPIC_INCOMPLETE', topic, cause: 'recreated', backup })
    return mayHaveExisted && !wasRestored ? next : previous
  }
  if (mayHaveExisted || options.topics !== undefined) return next

  findings.push({ code: 'SKIPPED', subject: `topic ${topic}`, cause: 'later' })
  return undefined
}

/** A topic that a backup omitted is a gap in a full restore, unless the user chose to omit it. */
function checkOmittedTopics({ history, options, findings }: Search, sources: readonly Source[], base: Manifest): void {
  const numbers = new Map(sources.map(({ topic, manifest }) => [topic.name, manifest.number]))
  const omitted = (manifest: Manifest) =>
    leftOutTopics(manifest).filter(({ name }) => !options.skippedTopics?.includes(name))

  for (const { name: topic, reason } of omitted(base)) {
    const isRestored = (numbers.get(topic) ?? 0) > (reason === 'noRight' ? base.number : 0)
    if (isRestored) continue

    const backup = history.namesakes.get(topic)?.manifest.number
    if (reason === 'noRight') findings.push({ code: 'TOPIC_INCOMPLETE', topic, cause: 'unreadable' })
    else if (backup !== undefined) findings.push({ code: 'TOPIC_INCOMPLETE', topic, cause: 'recreated', backup })
    else if (reason === 'beingRestored') findings.push({ code: 'TOPIC_INCOMPLETE', topic, cause: 'unsaved' })
    else findings.push({ code: 'SKIPPED', subject: `topic ${topic}`, cause: 'unsaved' })
  }
  if (base.leftOut?.hiddenTopics === 'unknown' && base.leftOut.selection === undefined) {
    findings.push({ code: 'TOPIC_INCOMPLETE', cause: 'hidden' })
  }

  if (history.next === undefined || base.timeMs === options.asOfMs) return
  const known = new Set([...history.before.keys(), ...history.after.keys(), ...omitted(base).map(({ name }) => name)])
  for (const { name: topic, reason } of omitted(history.next)) {
    if (reason !== 'excluded' && !known.has(topic)) findings.push({ code: 'TOPIC_INCOMPLETE', topic, cause: 'unsaved' })
  }
}

/** Only the backups next to the requested time show which topics existed then. */
function checkPruning({ catalog, history, options, findings }: Search, sources: readonly Source[]): void {
  const { previous, next } = history
  if (next === undefined || previous?.timeMs === options.asOfMs) return

  const first = (previous?.number ?? 0) + 1
  const damaged = catalog.damaged.filter(({ number }) => first <= number && number < next.number)
  if (damaged.length >= next.number - first) return

  // Old timestamps do not prove that a topic existed: it may have been restored from a pruned backup.
  const unproven = sources.filter((source) => source.asOfMs !== Infinity && !earlierTopic(source) && !wasListed(source))
  const names = options.topics === undefined ? [undefined] : unproven.map(({ topic }) => topic.name)
  for (const topic of names) findings.push({ code: 'TOPIC_INCOMPLETE', topic, cause: 'pruned' })
}

/** Reports data that only older backups contain. */
function checkOlderBackups({ catalog, options, findings }: Search, sources: readonly Source[], base: Manifest): void {
  const isWanted = (name: string) => (options.topics?.includes(name) ?? true) && !options.skippedTopics?.includes(name)
  const oldestUsed = new Map(sources.map(({ topic, earlier, manifest }) => [topic.name, (earlier ?? manifest).number]))
  const listed = new Set([...oldestUsed.keys(), ...leftOutTopics(base).map(({ name }) => name)])
  const later = [base]

  for (const { number: backup, manifest, lostTopics, isReleased } of catalog.backups.toReversed()) {
    if (backup >= base.number) continue

    const lost = lostTopics.filter((name) => (oldestUsed.get(name) ?? base.number) > backup)
    const vanished = catalog.findVanished(manifest, later).filter((name) => !listed.has(name))
    later.push(manifest)
    for (const topic of new Set(isReleased ? [] : [...lost, ...vanished].filter(isWanted))) {
      findings.push({ code: 'OLDER_BACKUP_HAS_MORE', topic, backup, cause: lost.includes(topic) ? 'held' : 'vanished' })
    }
  }

  // Clients often recreate a deleted topic, and the latest backup then has the new, empty topic.
  for (const { topic, manifest } of options.topics === undefined ? [] : sources) {
    const { number: backup, timeMs } = manifest
    const namesakeBackup = catalog.backups.findLast(
      (old) => old.number < backup && (findTopic(old.manifest, topic.name) ?? topic).topicId !== topic.topicId
    )?.number
    if (namesakeBackup) findings.push({ code: 'SOURCE_CHOSEN', topic: topic.name, backup, timeMs, namesakeBackup })
  }
}
