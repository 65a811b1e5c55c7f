// Lists the source offsets that a flow has not copied. It trusts the stored positions, which are exact with
// exactly-once. Otherwise they trail the copy, so a range can begin with copied records, but omits none.

import { topicPartitionKey } from '@odradek/base'
import type { TopicPartition } from '@odradek/client'
import { ConfigError, type Settings } from '@odradek/connect'
import type { World } from '@odradek/world'
import { viewClusters } from '../cutover/clusters.ts'
import { workerSettings } from '../maker.ts'
import { ClusterPair, checkPair } from '../pair.ts'
import { findUncopiedJobs } from '../uncopied-jobs.ts'
import { findProgress, readSourceOffsets } from '../worker-state.ts'

interface UncopiedRange extends TopicPartition {
  readonly from: number
  /** Inclusive. */
  readonly to: number
  /** The source no longer has these offsets either. */
  readonly isDeleted: boolean
}

export interface UncopiedReport {
  readonly flow: string
  readonly ranges: readonly UncopiedRange[]
  readonly warnings: readonly string[]
}

/** `sourceName` is the name in `clusters`, if `source.cluster.alias` differs from it. */
export async function listUncopied(world: World, settings: Settings, sourceName?: string): Promise<UncopiedReport> {
  checkPair(settings)
  await using pair = new ClusterPair(world, { 'admin.timeout.ms': '15000', ...settings })
  const offsetsTopic = workerSettings(sourceName ?? pair.source, settings)['offset.storage.topic']
  const { source, target } = await viewClusters(pair)
  if (!target.topicIds.has(offsetsTopic))
    throw new ConfigError(
      `Cannot tell what was copied: ${offsetsTopic} is missing in ${pair.target}, or hidden by ACLs.`
    )
  const offsets = await readSourceOffsets(target.committed, offsetsTopic)
  const { positions, incidents } = findProgress(pair, offsets, source.topicIds)
  const warnings = (await findUncopiedJobs(source, [...source.topics.keys()])).map(({ message }) => message)

  const ranges: UncopiedRange[] = []
  for (const log of source.logs.values()) {
    const { topic, partition, start, end, highWatermark } = log
    const key = topicPartitionKey(log)
    const position = positions.get(key) ?? 0
    for (const [name, incident] of incidents) {
      if (name === key && incident.kind === 'gap')
        ranges.push({ topic, partition, from: incident.from, to: incident.offset, isDeleted: true })
    }
    if (position < start) ranges.push({ topic, partition, from: position, to: start - 1, isDeleted: true })
    if (position > highWatermark)
      warnings.push(
        `${key} ends before the copied position ${position}, so records written since it was truncated are not listed.`
      )

    // The offsets from `end` on are behind an open transaction, which may still commit.
    const from = (await source.committed.first(log, position))?.offset ?? Math.max(position, end)
    if (from < highWatermark) ranges.push({ topic, partition, from, to: highWatermark - 1, isDeleted: false })
  }
  return { flow: `${pair.source}->${pair.target}`, ranges, warnings }
}
