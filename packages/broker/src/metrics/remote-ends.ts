// Fetches the high watermarks that a coordinator needs to compute group lag in partitions that other brokers lead. Each
// scrape queries the leaders once, and skips those that do not respond in time.
import type { GroupCoordinator } from '@odradek/coordinator'
import type { MetadataImage } from '@odradek/metadata'
import { ErrorCode, ListOffsetsRequest, ListOffsetsResponse } from '@odradek/protocol'
import type { World } from '@odradek/world'
import type { Peers } from '../cluster/broker-peers.ts'

interface Sources {
  readonly world: World
  readonly nodeId: number
  readonly image: MetadataImage
  readonly groups: GroupCoordinator
}

const TIMEOUT_MS = 2000
const LATEST = -1
const CONSUMER = -1

/** The keys are `topic-partition`. */
export async function remoteEnds(broker: Sources, peers: Peers): Promise<ReadonlyMap<string, number>> {
  const ends = new Map<string, number>()
  const asked = Array.from(partitionsByLeader(broker), async ([leader, partitions]) => {
    const topics = Array.from(partitions, ([name, indexes]) => ({
      name,
      partitions: Array.from(indexes, (partitionIndex) => ({ partitionIndex, timestamp: LATEST }))
    }))
    const late = new AbortController()
    const timer = broker.world.timers.schedule(TIMEOUT_MS, () => late.abort())
    try {
      const response = await peers
        .get(leader)
        ?.request(ListOffsetsRequest, ListOffsetsResponse, { replicaId: CONSUMER, topics }, { signal: late.signal })
      for (const topic of response?.topics ?? []) {
        for (const { partitionIndex, errorCode, offset } of topic.partitions) {
          if (errorCode === ErrorCode.NONE) ends.set(`${topic.name}-${partitionIndex}`, offset)
        }
      }
    } finally {
      timer.cancel()
    }
  })
  await Promise.allSettled(asked)
  return ends
}

function partitionsByLeader({ groups, image, nodeId }: Sources): Map<number, Map<string, Set<number>>> {
  const leaders = new Map<number, Map<string, Set<number>>>()
  for (const committed of groups.committedOffsets()) {
    for (const { topic, partition } of committed) {
      const leader = image.topic(topic)?.partitions.get(partition)?.leader ?? nodeId
      if (leader === nodeId) continue
      const topics = leaders.get(leader) ?? new Map<string, Set<number>>()
      leaders.set(leader, topics.set(topic, (topics.get(topic) ?? new Set<number>()).add(partition)))
    }
  }
  return leaders
}
