// Finds the partitions that a Fetch request reads, when it arrives and after its wait.
import { ZERO_UUID } from '@odradek/base'
import type { FetchRequest } from '@odradek/protocol'
import type { World } from '@odradek/world'
import type { FetchPartition } from '../replica/cursor.ts'
import type { Parking } from '../request/parking.ts'
import { dedupePartitionsInOrder, type PartitionAccessors } from '../request/repeated-partitions.ts'
import type { RequestContext } from '../request/request-context.ts'
import { type FetchScope, type FetchSessionCache, FINAL_EPOCH, INVALID_SESSION_ID } from './fetch-session.ts'
import type { PartitionName } from './subscription.ts'

export const SESSIONS_VERSION = 7
export const TOPIC_IDS_VERSION = 13
/** A wider fetch without a session waits as bytes, because the memory budget counts only those. */
const KEPT_PARTITIONS_MAX = 256
const NONE: never[] = []

type FetchTopic = FetchRequest['topics'][number]

/** How `dedupePartitionsInOrder` finds the partitions of a Fetch request, to drop those that are repeated. */
const FETCH_PARTITIONS: PartitionAccessors<FetchTopic, FetchTopic['partitions'][number]> = {
  topicName: ({ topic, topicId }) => topic || topicId,
  topicPartitions: ({ partitions }) => partitions,
  partitionIndex: ({ partition }) => partition,
  withPartitions: (topic, partitions) => ({ ...topic, partitions })
}

/** Returns the partitions to read: those of the request, merged into its fetch session if it has one. */
export function openScope(
  { fetchSessions, world }: { readonly fetchSessions: FetchSessionCache; readonly world: World },
  request: FetchRequest,
  context: RequestContext
): FetchScope {
  const hasSessions = context.apiVersion >= SESSIONS_VERSION
  const sessionId = hasSessions ? request.sessionId : INVALID_SESSION_ID
  const sessionEpoch = hasSessions ? request.sessionEpoch : FINAL_EPOCH
  const kept = context.parking?.state as readonly FetchPartition[] | undefined
  const partitions = kept ?? listPartitions(request, context)
  if (context.isResumed) return fetchSessions.resume({ sessionId, sessionEpoch, partitions })

  const usesTopicIds = context.apiVersion >= TOPIC_IDS_VERSION
  const forgotten: PartitionName[] = []
  for (const { topic, topicId, partitions: indexes } of request.forgottenTopicsData) {
    for (const partition of indexes) {
      forgotten.push({ topic: usesTopicIds ? '' : topic, topicId: usesTopicIds ? topicId : ZERO_UUID, partition })
    }
  }
  return fetchSessions.begin(
    { sessionId, sessionEpoch, usesTopicIds, partitions, forgotten },
    world.clock.monotonicMs()
  )
}

/** Saves a second decoding of a request that is about to wait. Its lists are dropped, because the scope has them. */
export function keepDecoded(parking: Parking, request: FetchRequest, { partitions }: FetchScope): void {
  if (partitions.length > KEPT_PARTITIONS_MAX) return
  request.topics = NONE
  request.forgottenTopicsData = NONE
  // A copy has no spare capacity.
  parking.keepDecoded(request, partitions.slice())
}

function listPartitions(request: FetchRequest, context: RequestContext): FetchPartition[] {
  const usesTopicIds = context.apiVersion >= TOPIC_IDS_VERSION
  // A session keeps the last entry of a partition anyway.
  const topics = request.sessionEpoch > 0 ? request.topics : dedupePartitionsInOrder(request.topics, FETCH_PARTITIONS)
  const partitions: FetchPartition[] = []
  for (const { topic, topicId, partitions: entries } of topics) {
    // A topic that was deleted during the wait gets a different error from an id that never existed.
    const name = usesTopicIds ? (context.parking?.imageBefore?.topicById(topicId)?.name ?? '') : topic
    for (const entry of entries) {
      partitions.push({
        topic: name,
        topicId: usesTopicIds ? topicId : ZERO_UUID,
        partition: entry.partition,
        maxBytes: entry.partitionMaxBytes,
        currentLeaderEpoch: entry.currentLeaderEpoch,
        fetchOffset: entry.fetchOffset,
        lastFetchedEpoch: entry.lastFetchedEpoch,
        logStartOffset: entry.logStartOffset,
        sentHighWatermark: -1,
        sentLogStartOffset: -1
      })
    }
  }
  return partitions
}
