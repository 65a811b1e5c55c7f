// The decisions of a backup, as pure functions: which older backups to hold, and what to report.
//
// Invariant: the last copy of records that the cluster has lost is held before a newer backup can replace it. Records
// that a user, retention or compaction has deleted are not lost.
import { SHARE_STATE_TOPIC, setAsideTopic } from '@odradek/base'
import { COORDINATOR_TOPICS, type Manifest, offsetCount, type SavedTopic, savedLogs } from '../archive/manifest.ts'
import type { Backup, Catalog } from '../catalog/catalog.ts'
import { coversTopic, findGaps, isFullyRead, matchesPattern, userTopics, wantsTopic } from '../catalog/coverage.ts'
import type { Finding } from '../findings/findings.ts'

export interface Hold {
  readonly backup: Backup
  readonly topics: readonly string[]
}

/** What happened while the partitions of a topic were copied. */
export interface TopicOutcome {
  readonly topic: string
  /** Offsets that the cluster deleted before any backup had copied them. */
  readonly missedOffsets: number
  readonly divergedPartitions: readonly number[]
  readonly repairedPartitions: readonly number[]
}

interface Observed {
  readonly manifest: Manifest
  readonly outcomes: readonly TopicOutcome[]
  readonly queueTopics: readonly string[]
}

export function planBackup(catalog: Catalog, { manifest, outcomes, queueTopics }: Observed) {
  const findings: Finding[] = findGaps(manifest)
  for (const { problem } of catalog.damaged) findings.push({ code: 'MANIFEST_SKIPPED', problem })

  const omitted = manifest.leftOut?.topics.map(({ name }) => name) ?? []
  for (const topic of omitted.filter((name) => COORDINATOR_TOPICS.includes(name))) {
    findings.push({ code: 'SOURCE_COORDINATOR_DENIED', topic })
  }
  for (const pattern of manifest.leftOut?.exclusions ?? []) {
    if (!omitted.some((name) => matchesPattern(name, pattern))) findings.push({ code: 'EXCLUDE_UNUSED', pattern })
  }

  // These logs delete a record only when it is finished or replaced.
  const selfCleaning = new Set([SHARE_STATE_TOPIC, ...queueTopics, ...outcomes.map((at) => setAsideTopic(at.topic))])
  for (const { topic, missedOffsets, divergedPartitions, repairedPartitions } of outcomes) {
    if (missedOffsets > 0 && !selfCleaning.has(topic)) findings.push({ code: 'SOURCE_EXPIRED', topic, missedOffsets })
    for (const partition of divergedPartitions) findings.push({ code: 'SOURCE_DIVERGED', topic, partition })
    for (const partition of repairedPartitions) findings.push({ code: 'CHUNKS_RECOPIED', topic, partition })
  }

  const holds = planHolds(catalog, manifest)
  for (const { backup, topics } of holds) findings.push({ code: 'HOLD_PLACED', backup: backup.number, topics })
  return { holds, findings }
}

/** Compares the new backup with the last complete copy of each topic, and with its last partial copy after that. */
function planHolds(catalog: Catalog, current: Manifest): Hold[] {
  // Topics that this backup omits are checked by a later backup.
  const judged = new Set(current.leftOut?.topics.map(({ name }) => name))
  const unreadableIds = new Set<string>()
  const newer: Manifest[] = []
  const holds: Hold[] = []

  for (const backup of catalog.backups.toReversed()) {
    const topics: string[] = []
    for (const topic of userTopics(backup.manifest)) {
      const { name, topicId, partitions } = topic
      if (judged.has(name) || !wantsTopic(current, name)) continue

      const wasGone = newer.some((each) => coversTopic(each, name) && !each.topics.some((at) => at.name === name))
      const isLastCopy = isFullyRead(topic) || (!unreadableIds.has(topicId) && partitions.some((at) => !at.failure))
      if (isFullyRead(topic) || wasGone) judged.add(name)
      else unreadableIds.add(topicId)
      if (wasGone || !isLastCopy || backup.lostTopics.includes(name)) continue

      const wasUnreadable = unreadableIds.has(topicId)
      if (isLost(catalog, topic, { old: backup.manifest, current, wasUnreadable })) topics.push(name)
    }

    if (topics.length > 0) holds.push({ backup, topics })
    newer.push(backup.manifest)
  }
  return holds
}

function isLost(
  catalog: Catalog,
  topic: SavedTopic,
  { old, current, wasUnreadable }: { old: Manifest; current: Manifest; wasUnreadable: boolean }
): boolean {
  const hadDisaster = catalog.metadataLineage(old, current) === 'diverged'
  const copy = catalog.findTopic(current, topic.topicId)
  // Deleting a topic is the remedy for partitions without a surviving replica.
  if (copy === undefined) return hadDisaster || wasUnreadable

  return savedLogs(topic).some((log) => {
    const lineage = catalog.lineage(log, old, current)
    if (lineage === 'diverged') return true
    if (!hadDisaster || offsetCount(log) === 0) return false

    const { failure, startOffset } = copy.partitions[log.partition]
    const wasDeleted = startOffset >= log.endOffset && catalog.includesMetadata(old, current)
    return failure !== undefined || (lineage === 'unknown' && !wasDeleted)
  })
}
