// Collects the evidence of the cut-over check. Any read that fails throws.
//
// The reads are not atomic, so their order matters:
// - MirrorMaker's positions are read before the target's offsets, so the target includes everything that a position
//   claims.
// - The groups' offsets in the target are read before the logs and before their offsets in the source. Otherwise a
//   group that is synced during the check would appear to be ahead.
// - The source's end offsets are read again last, to detect writes during the check.

import { SCHEMAS_TOPIC, topicPartitionKey } from '@odradek/base'
import { findGroupGap, findTopicGap } from '@odradek/operations/whole-lists'
import type { World } from '@odradek/world'
import { readGroupOffsets, toGroupRef } from '../group-offsets.ts'
import { LogReader } from '../log-reader.ts'
import { workerSettings } from '../maker.ts'
import { type ClusterPair, unmatchedPatterns } from '../pair.ts'
import { findReversedTopics } from '../reversal.ts'
import { mirrorSettings } from '../settings.ts'
import { findProgress, readWorkerState } from '../worker-state.ts'
import { type Clusters, viewClusters } from './clusters.ts'
import type { Evidence, TopicEvidence } from './evidence.ts'
import { readGroups, readSourceGroups } from './read-groups.ts'
import { findUnselectedTopics, readExcludedGroups } from './read-omissions.ts'
import { readTopics } from './read-records.ts'
import { readSchemas } from './read-schemas.ts'
import { SyncHistory } from './sync-history.ts'

export async function readEvidence(
  world: World,
  pair: ClusterPair,
  options: { readonly source?: string | undefined; readonly schemasTopic?: string | undefined }
): Promise<Evidence> {
  const { settings } = pair
  const { source: sourceName = pair.source, schemasTopic = SCHEMAS_TOPIC } = options
  const reader = new LogReader(pair, pair.targetKafka, 'read_committed')
  const { offsets, ...workers } = await readWorkerState(pair, workerSettings(sourceName, settings), reader)
  const listings = await pair.admin(pair.sourceKafka).listGroups()
  const isSelected = pair.groupFilter()
  const selected = listings.map(toGroupRef).filter(({ group }) => isSelected(group))
  const synced = await readGroupOffsets(pair.admin(pair.targetKafka), selected)
  const clusters = await viewClusters(pair)
  const { source } = clusters

  const groups = await readSourceGroups(clusters, listings)
  const history = await SyncHistory.read(
    clusters,
    groups.flatMap((group) => group.offsets)
  )
  const progress = findProgress(pair, offsets, source.topicIds)

  const unmatched = [
    ...(source.topics.size === 0
      ? [mirrorSettings.get(settings, 'topics').join()]
      : unmatchedPatterns(settings, 'topics', [...source.topicIds.keys()])),
    ...unmatchedPatterns(
      settings,
      'groups',
      listings.map(({ groupId }) => groupId)
    ),
    ...(options.schemasTopic === undefined || source.topicIds.has(schemasTopic) ? [] : [schemasTopic])
  ]
  return {
    settings,
    sourceName,
    workers,
    unmatchedPatterns: unmatched,
    listGaps: await findListGaps(clusters, schemasTopic),
    reversedTopics: await findReversedTopics(pair, offsets),
    groups: await readGroups(clusters, groups, history, synced),
    excludedGroups: await readExcludedGroups(clusters, listings),
    unselectedTopics: findUnselectedTopics(clusters),
    schemas: await readSchemas(clusters, schemasTopic),
    topics: await addLateWrites(
      clusters,
      await readTopics({ ...clusters, ...progress, history, nowMs: world.clock.now() })
    )
  }
}

/** Brokers silently omit topics and groups that the user may not describe, and groups without a coordinator. */
async function findListGaps({ pair, source }: Clusters, schemasTopic: string): Promise<string[]> {
  const topicGap = await findTopicGap(source.admin, source.topicIds.keys())
  const hidden = topicGap?.hidden ?? []
  const isRelevant = hidden.length === 0 || hidden.includes(schemasTopic) || hidden.some(pair.topicFilter())
  return [isRelevant ? topicGap : undefined, await findGroupGap(source.admin)].flatMap((gap) => gap?.why ?? [])
}

async function addLateWrites({ source }: Clusters, topics: readonly TopicEvidence[]): Promise<TopicEvidence[]> {
  const before = [...source.logs.values()]
  const after = await source.uncommitted.ranges(before)
  const grown = new Set(after.filter(({ end }, at) => end !== before[at].highWatermark).map(topicPartitionKey))

  return topics.map(({ topic, partitions, ...rest }) => ({
    ...rest,
    topic,
    partitions: partitions.map((each) =>
      grown.has(topicPartitionKey({ topic, partition: each.partition })) ? { ...each, hasPendingRecords: true } : each
    )
  }))
}
