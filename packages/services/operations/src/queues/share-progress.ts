// Reads a share group's progress. A share group has no single position: it finishes records in any order, and the start
// offset that its coordinator reports may be far before the first unfinished record. Altering the start offset discards
// the delivery state of all finished records.
import { topicPartitionKey } from '@odradek/base'
import type { Admin, Backlog, TopicPartition } from '@odradek/client'

interface ShareOffset extends TopicPartition {
  readonly offset: number
  readonly lag?: number
}

export interface ShareProgress {
  /** All records before this offset are finished. */
  readonly startOffset: number
  readonly end: number
  /** False if it is certain that no record at or after `startOffset` is finished. */
  readonly mayHaveFinishedLater: boolean
  /** False before Kafka 4.2, which reports no lag. */
  readonly hasLag: boolean
}

/** Records that arrive between two requests look like finished ones, so a busy partition needs several reads. */
const READS_MAX = 5
export const BACKLOG_TIMEOUT_MS = 5000

/** True for the error of `describeBacklog` on Apache Kafka, which has no delayed records and does not count jobs. */
export const isUnsupported = (error: Error & { readonly code?: string }): boolean =>
  error.code === 'UNSUPPORTED_VERSION' || (error.cause instanceof Error && isUnsupported(error.cause))

/** undefined on Apache Kafka, without permission to read the topic, or without a leader. */
export async function tryBacklog(
  admin: Admin,
  topic: string,
  options: { readonly groupId?: string; readonly limit?: number } = {}
): Promise<Backlog | undefined> {
  try {
    return await admin.describeBacklog(topic, { ...options, timeoutMs: BACKLOG_TIMEOUT_MS })
  } catch {
    return undefined
  }
}

/** Replaces the coordinator's offsets and lags with the exact values from the partition leaders, where available. */
export async function refineShareOffsets(
  admin: Admin,
  groupId: string,
  offsets: readonly ShareOffset[]
): Promise<ShareOffset[]> {
  const refined = Array.from(
    Map.groupBy(offsets, ({ topic }) => topic),
    async ([topic, own]) => {
      const backlog = await tryBacklog(admin, topic, { groupId })
      const reports = new Map(backlog?.partitions.map((report) => [report.partition, report]))

      return own.map((stored) => {
        const report = reports.get(stored.partition)
        if (report === undefined) return stored
        return { ...stored, offset: Math.max(stored.offset, report.startOffset), lag: report.waiting + report.acquired }
      })
    }
  )
  return (await Promise.all(refined)).flat()
}

/** Keyed by `topic-partition`, for the partitions that the group has started to consume. */
export async function readShareProgress(admin: Admin, groupId: string): Promise<Map<string, ShareProgress>> {
  const readStored = async () => (await admin.listShareGroupOffsets([groupId])).get(groupId)
  const begun = [...((await readStored())?.values() ?? [])].filter((one) => one !== null)
  let unsure = await refineShareOffsets(
    admin,
    groupId,
    begun.map((one) => ({ ...one, offset: one.startOffset }))
  )

  const reported = new Map<string, boolean | undefined>()
  for (const topic of new Set(begun.map((one) => one.topic))) {
    for (const { partition, hasFinishedLater } of (await tryBacklog(admin, topic, { groupId }))?.partitions ?? []) {
      reported.set(topicPartitionKey({ topic, partition }), hasFinishedLater)
    }
  }

  const progress = new Map<string, ShareProgress>()
  for (let read = 0; read < READS_MAX && unsure.length > 0; read++) {
    // Without the leader's report, a lag below the number of offsets indicates finished records among them.
    const stored = await readStored()
    const ends = await admin.listOffsets(unsure.map(({ topic, partition }) => ({ topic, partition, spec: 'latest' })))

    for (const one of unsure) {
      const key = topicPartitionKey(one)
      const end = ends.get(key)?.offset ?? Infinity
      const lag = stored?.get(key)?.lag
      const mayHaveFinishedLater = reported.get(key) ?? (lag ?? 0) < end - one.offset
      progress.set(key, { startOffset: one.offset, end, mayHaveFinishedLater, hasLag: lag !== undefined })
    }
    unsure = unsure.filter((one) => progress.get(topicPartitionKey(one))?.mayHaveFinishedLater)
  }
  return progress
}

/** By `topic-partition`: the offset of the first unfinished record, where that is known. */
export async function findFirstUnfinished(
  admin: Admin,
  groupId: string,
  topics: ReadonlySet<string>
): Promise<Map<string, number>> {
  const first = new Map<string, number>()
  for (const topic of topics) {
    const backlog = await tryBacklog(admin, topic, { groupId, limit: 100 })
    for (const { partition, offset } of backlog?.unfinishedRecords ?? []) {
      const key = topicPartitionKey({ topic, partition })
      first.set(key, Math.min(offset, first.get(key) ?? offset))
    }
  }

  for (const [key, { startOffset, mayHaveFinishedLater }] of await readShareProgress(admin, groupId)) {
    if (!mayHaveFinishedLater) first.set(key, startOffset)
  }
  return first
}
