// Reads the facts about saved records that a point-in-time restore is planned from.

import { isDeepStrictEqual } from 'node:util'
import { GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, setAsideTopic } from '@odradek/base'
import {
  classifyCandidate,
  decodeRecords,
  findQueueCandidate,
  type KafkaRecord,
  NO_TIMESTAMP,
  type RecordBatch
} from '@odradek/protocol'
import type { Archive } from '../../archive/archive.ts'
import { findTopic, type Manifest, offsetCount, type SavedLog, savedLogs } from '../../archive/manifest.ts'
import { offsetCommits } from '../../coordinator-logs.ts'
import { TOPIC_DEFAULTS } from '../../inheritance.ts'
import { restoresDeleted } from '../options.ts'
import type { Inputs } from '../plan/context.ts'
import type { History } from '../plan/history.ts'
import {
  type Copies,
  type Evidence,
  type LogToRestore,
  retentionLimit,
  rollForward,
  wholeLog
} from '../plan/roll-forward.ts'
import { earlierTopic, type FirstUse } from '../plan/sources.ts'
import type { Target } from '../plan/targets.ts'
import { unlessDamaged, visitUntil } from './pieces.ts'

/** Retention keeps deleting while a backup copies, after the time in its manifest. */
const BACKUP_DURATION_MS = 3_600_000

export async function readFirstUses(archive: Archive, { options }: Inputs, history: History) {
  const uses = new Map<string, FirstUse>()
  for (const [name, { topic, manifest }] of history.after) {
    const before = history.before.get(name)?.topic
    const knownCount = before?.topicId === topic.topicId ? before.partitions.length : 0
    const isWanted = options.topics?.some((each) => name === each || name === setAsideTopic(each)) ?? true
    if (!isWanted || knownCount >= topic.partitions.length) continue

    const use = { timeMs: Infinity, lacksStart: false }
    uses.set(name, use)
    for (const log of savedLogs(topic).slice(knownCount)) {
      let first: KafkaRecord | undefined
      await visitUntil(archive, log, (batch) => {
        first = decodeRecords(batch).at(0)
        return first !== undefined
      })
      use.timeMs = Math.min(use.timeMs, first?.timestamp ?? Infinity)
      use.lacksStart ||= first?.offset !== 0 && (log.endOffset > 0 || log.failure !== undefined)
    }

    const offsetsTopic = knownCount > 0 ? findTopic(manifest, GROUP_METADATA_TOPIC) : undefined
    for (const log of offsetsTopic === undefined ? [] : savedLogs(offsetsTopic)) {
      await visitUntil(archive, log, (batch) => {
        for (const { key, value } of offsetCommits(batch)) {
          if (value?.topicId !== topic.topicId || key.partition < knownCount) continue
          use.timeMs = Math.min(use.timeMs, value.commitTimestamp)
        }
        return use.timeMs <= (options.asOfMs ?? Infinity)
      })
    }
  }
  return uses
}

/** Each partition of a topic as it was at the requested time. */
export async function readLogs(
  archive: Archive,
  { catalog, cluster, options }: Inputs,
  { source, original, effective }: Pick<Target, 'source' | 'original' | 'effective'>
): Promise<LogToRestore[]> {
  const { topic, manifest, earlier: previous = manifest, asOfMs } = source
  if (asOfMs === Infinity) return savedLogs(topic).map(wholeLog)

  const old = earlierTopic(source)
  const earlierLogs = old && savedLogs(old).map((log) => ({ ...log, backup: previous.number, timeMs: previous.timeMs }))
  const settings = [topic, old].map((each) => ({ ...each?.inherited, ...each?.configs }))
  const isCompacted = settings.some((each) => each['cleanup.policy']?.includes('compact'))
  // These logs have offsets without a record for reasons other than compaction.
  const hasOwnGaps = topic.name === SHARE_STATE_TOPIC || settings.some((each) => 'odradek.deliver.at.enable' in each)

  const retentionMs = retentionLimit(original, 'retention.ms')
  const expiredMs = {
    atTime: asOfMs - retentionMs,
    atBackup: Math.min(manifest.timeMs + BACKUP_DURATION_MS, cluster.nowMs) - retentionMs,
    onRestore: cluster.nowMs - retentionLimit(effective, 'retention.ms')
  }
  const includesDeleted = restoresDeleted(options, topic.name)
  const rules = { asOfMs, includesDeleted, expiredMs, retentionBytes: retentionLimit(original, 'retention.bytes') }

  const read = async (later: SavedLog): Promise<LogToRestore> => {
    const earlier = earlierLogs?.at(later.partition)
    const copies = { ...rules, earlier, later, isQueue: findCleanedQueue(manifest, topic.name) !== undefined }
    const lineage = earlier && offsetCount(earlier) > 0 ? catalog.lineage(later, previous, manifest) : 'continues'
    const isComparable = earlier !== undefined && !catalog.sharesChunks(later, previous, manifest)
    const { divergedMs, sharesEnd = false } =
      (isComparable && (await unlessDamaged(compare(archive, earlier, later)))) || {}

    const startOffset = Math.max(later.startOffset, divergedMs === undefined ? (earlier?.endOffset ?? 0) : 0)
    const added = await readAdded(archive, { ...later, startOffset }, { asOfMs, isCompacted })
    if (hasOwnGaps && !isCompacted) added.hole = undefined

    const deleted = await readDeleted(archive, copies)
    // Once retention has deleted all comparable records, continuity of the metadata is the only evidence left.
    const hasExpired = later.startOffset >= (earlier?.endOffset ?? 0) && deleted.newestMs <= expiredMs.atBackup
    const isPresumed = lineage === 'unknown' && hasExpired && catalog.includesMetadata(previous, manifest)
    const isOneHistory = lineage === 'continues' || sharesEnd || isPresumed
    return rollForward(copies, { isOneHistory, divergedMs, added, deleted })
  }

  const logs: LogToRestore[] = []
  for (const later of savedLogs(topic)) logs.push(later.failure === undefined ? await read(later) : wholeLog(later))
  return logs
}

/** The names of the topic's queue, if it has had workers, which delete the records that they no longer need. */
export function findCleanedQueue(manifest: Manifest, topic: string) {
  const names = findQueueCandidate(topic)
  if (names === undefined || !manifest.sharePositions.some(({ group }) => group === names.groupId)) return undefined

  const group = manifest.settings.configs.find(({ type, name }) => type === 'GROUP' && name === names.groupId)
  const topics = [names.topic, names.failedTopic].map((name) => {
    const saved = findTopic(manifest, name)
    return saved && { overrides: saved.configs, effective: { ...TOPIC_DEFAULTS, ...saved.inherited, ...saved.configs } }
  })
  const verdict = classifyCandidate({ hasGroupIsolation: group && 'share.isolation.level' in group.configs, topics })
  return verdict === 'queue' || (verdict === 'unknown' && group !== undefined) ? names : undefined
}

async function readAdded(
  archive: Archive,
  log: SavedLog,
  { asOfMs, isCompacted }: { asOfMs: number; isCompacted: boolean }
) {
  const added: Evidence['added'] = { bytes: 0, hasLaterRecord: false }
  let offset = log.startOffset
  let afterMs: number | undefined

  const hasLaterRecord = await visitUntil(archive, log, (batch) => {
    // A restore fills unused offsets with such batches. A batch that compaction emptied keeps its timestamp.
    const isFiller = !isCompacted && batch.count === 0 && batch.maxTimestamp === NO_TIMESTAMP
    const isComplete = batch.baseOffset <= offset && (isFiller || batch.count === batch.nextOffset - batch.baseOffset)
    if (batch.maxTimestamp >= 0) added.firstMs ??= batch.maxTimestamp

    if (isComplete && batch.maxTimestamp <= asOfMs) {
      offset = batch.nextOffset
      afterMs = batch.maxTimestamp
      added.bytes += batch.sizeInBytes
      return false
    }
    return decodeRecords(batch).some((record) => {
      if (record.offset > offset) added.hole ??= { offset, afterMs }
      offset = record.offset + 1
      afterMs = record.timestamp
      return record.timestamp > asOfMs
    })
  })

  // If the last records are gone, they may have been after the requested time.
  const lacksEnd = hasLaterRecord === false && offset < log.endOffset
  if (lacksEnd) added.hole ??= { offset, afterMs }
  return { ...added, hasLaterRecord: hasLaterRecord !== false || lacksEnd }
}

async function readDeleted(archive: Archive, { earlier, later, expiredMs, retentionBytes }: Copies) {
  const deleted: Evidence['deleted'] = { newestMs: -Infinity, expiredOffset: 0, remainingBytes: 0 }
  if (earlier === undefined || later.startOffset <= earlier.startOffset) return deleted

  const result = await visitUntil(archive, earlier, (batch) => {
    if (batch.count !== 0 && batch.baseOffset < later.startOffset) {
      deleted.newestMs = Math.max(deleted.newestMs, batch.maxTimestamp < 0 ? Infinity : batch.maxTimestamp)
      if (deleted.newestMs <= expiredMs.atTime) deleted.expiredOffset = batch.nextOffset
    }
    return batch.nextOffset >= later.startOffset
  })
  if (result === undefined) deleted.newestMs = Infinity
  if (retentionBytes === Infinity) return deleted

  await visitUntil(archive, later, ({ sizeInBytes }) => {
    deleted.remainingBytes += sizeInBytes
    return deleted.remainingBytes >= retentionBytes
  })
  return deleted
}

/** Compares two independent copies at the last offset that both should have. */
async function compare(
  archive: Archive,
  earlier: SavedLog,
  later: SavedLog
): Promise<{ divergedMs?: number; sharesEnd?: boolean }> {
  const shared = await findLastRecord(archive, later, earlier.endOffset)
  if (shared !== undefined && shared.offset >= earlier.startOffset) {
    const old = await findLastRecord(archive, { ...earlier, startOffset: shared.offset }, shared.offset + 1)
    const contents = (record?: KafkaRecord) => [record?.offset, record?.timestamp, record?.key, record?.value]
    if (!isDeepStrictEqual(contents(old), contents(shared))) return { divergedMs: shared.timestamp }
  }
  if (later.endOffset < earlier.endOffset) return { divergedMs: Infinity }

  // Compaction may have removed all records that differ, but it keeps the bounds of batches.
  const added = archive.read({ ...later, startOffset: Math.max(later.startOffset, earlier.endOffset) })
  const next: RecordBatch | undefined = (await added.next()).value?.at(0)
  if (next !== undefined && next.baseOffset < earlier.endOffset) return { divergedMs: next.maxTimestamp }
  if (shared === undefined) return {}

  const startOffset = Math.max(earlier.startOffset, shared.offset + 1)
  const last = await findLastRecord(archive, { ...earlier, startOffset }, earlier.endOffset)
  return { sharesEnd: last === undefined || last.offset < startOffset }
}

async function findLastRecord(archive: Archive, log: SavedLog, belowOffset: number): Promise<KafkaRecord | undefined> {
  let last: KafkaRecord | undefined
  for await (const batches of archive.read(log)) {
    const batch = batches.findLast(({ baseOffset, count }) => baseOffset < belowOffset && count > 0)
    if (batch !== undefined) last = decodeRecords(batch).findLast(({ offset }) => offset < belowOffset) ?? last
    if (batches.some(({ nextOffset }) => nextOffset >= belowOffset)) break
  }
  return last
}
