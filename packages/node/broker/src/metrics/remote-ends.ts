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

/** By topic, then by partition. */
export type RemoteEnds = ReadonlyMap<string, readonly (number | undefined)[]>

interface AskedTopic {
  readonly name: string
  readonly partitions: { readonly partitionIndex: number; readonly timestamp: number }[]
}

export async function remoteEnds(broker: Sources, peers: Peers): Promise<RemoteEnds> {
  const ends = new Map<string, number[]>()
  const ask = async (leader: number, topics: AskedTopic[]): Promise<void> => {
    const late = new AbortController()
    const timer = broker.world.timers.schedule(TIMEOUT_MS, () => late.abort())
    try {
      const response = await peers
        .get(leader)
        ?.request(ListOffsetsRequest, ListOffsetsResponse, { replicaId: CONSUMER, topics }, { signal: late.signal })
      for (const { name, partitions } of response?.topics ?? []) {
        const ofTopic = ends.getOrInsert(name, [])
        for (const { partitionIndex, errorCode, offset } of partitions) {
          if (errorCode === ErrorCode.NONE) ofTopic[partitionIndex] = offset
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
  for (const [leader, topics] of await topicsByLeader(broker, pause)) {
    asked.push(ask(leader, topics))
    await pause()
  }
  await Promise.all(asked)
  return ends
}

/** Looks up each partition once, however many groups read it. */
async function topicsByLeader({ groups, image, nodeId }: Sources, pause: Pause): Promise<Map<number, AskedTopic[]>> {
  const leaders = new Map<number, AskedTopic[]>()
  for (const [name, indexes] of await committedPartitions(groups, pause)) {
    const known = image.topic(name)?.partitions
    for (const partitionIndex of indexes) {
      const leader = known?.get(partitionIndex)?.leader ?? nodeId
      if (leader === nodeId) continue
      const partition = { partitionIndex, timestamp: LATEST }
      const topics = leaders.get(leader)
      const last = topics?.at(-1)
      if (topics === undefined) leaders.set(leader, [{ name, partitions: [partition] }])
      else if (last?.name === name) last.partitions.push(partition)
      else topics.push({ name, partitions: [partition] })
    }
    await pause()
  }
  return leaders
}

async function committedPartitions(groups: GroupCoordinator, pause: Pause): Promise<Map<string, Set<number>>> {
  const byTopic = new Map<string, Set<number>>()
  // The offsets of a topic are usually adjacent.
  let name: string | undefined
  let indexes = new Set<number>()
  for (const committed of groups.committedOffsets()) {
    for (const { topic, partition } of committed) {
      if (topic !== name) {
        name = topic
        indexes = byTopic.get(name) ?? new Set()
        byTopic.set(name, indexes)
      }
      indexes.add(partition)
    }
    await pause()
  }
  return byTopic
}
