// Fetches the high watermarks that a coordinator needs to compute group lag in partitions that other brokers lead. Each
// scrape queries the leaders once, and skips those that do not respond in time.
import type { GroupCoordinator } from '@odradek/coordinator'
import type { MetadataImage } from '@odradek/metadata'
import { ErrorCode, ListOffsetsRequest, ListOffsetsResponse } from '@odradek/protocol'
import type { Pause, World } from '@odradek/world'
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

export type RemoteEnds = ReadonlyMap<string, ReadonlyMap<number, number>>

/** By topic, then by partition. */
export async function remoteEnds(broker: Sources, peers: Peers): Promise<RemoteEnds> {
  const ends = new Map<string, Map<number, number>>()
  const ask = async (leader: number, partitions: ReadonlyMap<string, ReadonlySet<number>>): Promise<void> => {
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
        const ofTopic = ends.get(topic.name) ?? new Map<number, number>()
        ends.set(topic.name, ofTopic)
        for (const { partitionIndex, errorCode, offset } of topic.partitions) {
          if (errorCode === ErrorCode.NONE) ofTopic.set(partitionIndex, offset)
        }
      }
    } catch {
      // The lag of this leader's partitions is left out.
    } finally {
      timer.cancel()
    }
  }

  const pause = broker.world.scheduler.slices('metrics')
  const asked: Promise<void>[] = []
  for (const [leader, partitions] of await partitionsByLeader(broker, pause)) {
    asked.push(ask(leader, partitions))
    await pause()
  }
  await Promise.all(asked)
  return ends
}

async function partitionsByLeader(
  { groups, image, nodeId }: Sources,
  pause: Pause
): Promise<Map<number, Map<string, Set<number>>>> {
  const leaders = new Map<number, Map<string, Set<number>>>()
  for (const committed of groups.committedOffsets()) {
    for (const { topic, partition } of committed) {
      const leader = image.topic(topic)?.partitions.get(partition)?.leader ?? nodeId
      if (leader === nodeId) continue
      const topics = leaders.get(leader) ?? new Map<string, Set<number>>()
      leaders.set(leader, topics.set(topic, (topics.get(topic) ?? new Set<number>()).add(partition)))
    }
    await pause()
  }
  return leaders
}
