// Reads the evidence about records. It inspects both ends of each partition, and does not compare every record.

import { createHash } from 'node:crypto'
import { readTopicDurationMs, topicPartitionKey } from '@odradek/base'
import type { ConsumerRecord } from '@odradek/client'
import type { Incident } from '../incidents.ts'
import { isSameRecord, type LogRange, type LogReader, listPartitions } from '../log-reader.ts'
import { findIsolationLevel } from '../pair.ts'
import { countUncopiedJobs } from '../uncopied-jobs.ts'
import type { Clusters, ClusterView } from './clusters.ts'
import type { PartitionEvidence, TopicEvidence } from './evidence.ts'
import type { SyncHistory } from './sync-history.ts'

/** The maximum number of offsets that a scan reads from one partition. */
const SCAN_OFFSETS_MAX = 100_000

interface Context extends Clusters {
  readonly positions: ReadonlyMap<string, number>
  readonly incidents: readonly [key: string, Incident][]
  readonly recreated: ReadonlySet<string>
  readonly history: SyncHistory
  readonly nowMs: number
}

export async function readTopics(context: Context): Promise<TopicEvidence[]> {
  const { pair, source, target } = context
  const topics: TopicEvidence[] = []
  for (const [topic, facts] of source.topics) {
    const partitions: PartitionEvidence[] = []
    for (const partition of listPartitions(topic, facts.partitionCount)) {
      partitions.push(await readPartition(context, topicPartitionKey(partition)))
    }

    const copyName = pair.copyName(topic)
    topics.push({
      topic,
      copyName,
      source: facts,
      copy: target.topics.get(copyName),
      partitions,
      hasEarlierState: context.recreated.has(topic),
      ...(await countUncopiedJobs(source, { topic, configs: facts.configs, existing: source.topicIds }))
    })
  }
  return topics
}

async function readPartition(context: Context, key: string): Promise<PartitionEvidence> {
  const { source, positions, incidents } = context
  const log = source.logs.get(key)!
  const position = positions.get(key) ?? 0
  // A position beyond the end offset belongs to another log, and proves nothing about this log.
  const copiedEnd = position > log.highWatermark ? 0 : Math.min(position, log.end)

  return {
    partition: log.partition,
    hasPendingRecords: (await source.committed.first(log, copiedEnd)) !== undefined,
    hasOpenTransaction: log.end < log.highWatermark,
    isCopyIncomplete: await isCopyIncomplete(context, { ...log, end: copiedEnd }),
    abortedRecords: await findAborted(context, log),
    incidents: incidents.filter(([name]) => name === key).map(([, incident]) => incident)
  }
}

/** `passed` is the part of the source's log that MirrorMaker will not read again. */
async function isCopyIncomplete({ pair, source, target, history, nowMs }: Context, passed: LogRange): Promise<boolean> {
  const copy = target.logs.get(topicPartitionKey({ topic: pair.copyName(passed.topic), partition: passed.partition }))
  // Transforms can change or drop any record.
  if (copy === undefined || pair.settings.transforms?.trim()) return false

  // The two clusters delete expired records at different times, so only unexpired ones count.
  const { 'cleanup.policy': policy, 'retention.ms': retention } = source.topics.get(passed.topic)!.configs
  const retentionMs = readTopicDurationMs(retention, Infinity)
  const isExpiring = policy.includes('delete') && retentionMs < Infinity
  const from = isExpiring ? await findOffset(source, passed, nowMs - retentionMs) : passed.start
  const oldest = await source.committed.first(passed, from)
  if (oldest === undefined) return false

  const { last, firstCopiedOffset } = history.get(passed)
  if (copy.start === copy.highWatermark || oldest.offset < firstCopiedOffset) return true
  if (last !== undefined && last.downstreamOffset >= copy.highWatermark) {
    // The offset sync may be newer than the target offsets that were read earlier, so read the end offset again.
    const [{ end }] = await target.uncommitted.ranges([copy])
    if (last.downstreamOffset >= end) return true
  }
  // Compaction may have removed the oldest record from the target first, but compaction does not move the log start
  // offset.
  if (policy.includes('compact') && (copy.start === 0 || passed.start > 0 || isExpiring)) return false

  const start = await findOffset(target, copy, oldest.timestamp)
  for await (const record of target.uncommitted.read({
    ...copy,
    start,
    end: Math.min(copy.highWatermark, start + SCAN_OFFSETS_MAX)
  })) {
    if (isSameRecord(record, oldest)) return false
  }
  return true
}

/** Returns the first offset with this timestamp or a later one, or the end of the range. */
async function findOffset({ admin }: ClusterView, { topic, partition, start, end }: LogRange, timestamp: number) {
  if (timestamp <= 0 || start >= end) return start
  const [{ offset }] = (await admin.listOffsets([{ topic, partition, spec: { timestamp } }])).values()
  return offset < 0 ? end : Math.max(start, offset)
}

/** Detects aborted records by counting the newest records under both isolation levels. */
async function findAborted(context: Context, log: LogRange): Promise<PartitionEvidence['abortedRecords']> {
  const { source, pair } = context
  const level = findIsolationLevel(pair.settings)
  if (level === 'read_committed') return 'none'

  const scanned = { ...log, start: Math.max(log.start, log.end - SCAN_OFFSETS_MAX) }
  // Retention and compaction between the two reads can only lower the second count.
  const committedCount = await countRecords(source.committed, scanned)
  if (committedCount === scanned.end - scanned.start) return 'none'
  // The flow skips aborted records now, but Java's MirrorMaker or a release before 0.12 may have run it.
  if (level === undefined) return (await hasCopiedAborted(context, scanned)) ? 'found' : 'none'
  if ((await countRecords(source.uncommitted, scanned)) > committedCount) return 'found'
  if (scanned.start === log.start) return 'none'

  const [producers] = (await source.admin.describeProducers([{ topic: log.topic, partition: log.partition }])).values()
  return producers.some(({ coordinatorEpoch }) => coordinatorEpoch !== undefined) ? 'possible' : 'none'
}

/** A retry can commit a record that equals an aborted one, so only a surplus of equal records in the copy counts. */
async function hasCopiedAborted({ pair, source, target }: Context, scanned: LogRange): Promise<boolean> {
  const copy = target.logs.get(topicPartitionKey({ topic: pair.copyName(scanned.topic), partition: scanned.partition }))
  if (copy === undefined) return false

  const committed = new Map<number, string>()
  for await (const record of source.committed.read(scanned)) committed.set(record.offset, digestRecord(record))

  // By digest of an aborted record, the number of equal records that the copy may have.
  const allowed = new Map<string, number>()
  let oldestMs = Number.POSITIVE_INFINITY
  for await (const record of source.uncommitted.read(scanned)) {
    if (committed.has(record.offset)) continue
    allowed.set(digestRecord(record), 0)
    oldestMs = Math.min(oldestMs, record.timestamp)
  }
  if (allowed.size === 0) return false
  for (const digest of committed.values()) {
    if (allowed.has(digest)) allowed.set(digest, allowed.get(digest)! + 1)
  }

  // Transaction markers in the copy take offsets too.
  const start = Math.max(await findOffset(target, copy, oldestMs), copy.end - 2 * SCAN_OFFSETS_MAX)
  for await (const record of target.committed.read({ ...copy, start })) {
    const digest = digestRecord(record)
    const count = allowed.get(digest)
    if (count === 0) return true
    if (count !== undefined) allowed.set(digest, count - 1)
  }
  return false
}

function digestRecord({ timestamp, rawKey, rawValue }: ConsumerRecord): string {
  const hash = createHash('sha256').update(`${timestamp} ${rawKey?.length} ${rawValue?.length} `)
  return hash
    .update(rawKey ?? '')
    .update(rawValue ?? '')
    .digest('base64')
}

async function countRecords(reader: LogReader, range: LogRange): Promise<number> {
  let count = 0
  for await (const _ of reader.read(range)) count++
  return count
}
