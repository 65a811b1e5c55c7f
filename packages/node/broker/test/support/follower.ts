// A follower with real logs and its Replication, whose leader and controller are played by the test.
import assert from 'node:assert/strict'
import {
  type AlterPartitionRequest,
  ErrorCode,
  FetchRequest,
  FetchResponse,
  type ListOffsetsRequest
} from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import type { Partition } from '../../src/replica/partition.ts'
import type { LeaderConnection, TieredLeader } from '../../src/replica/replica-fetcher.ts'
import { Replication } from '../../src/replica/replication.ts'
import { startTorn } from './damage.ts'
import { controllerWith } from './peers.ts'
import { type Placement, TOPIC_ID, VirtualNode } from './virtual-node.ts'

export type Fetched = Partial<FetchResponse['responses'][number]['partitions'][number]>

export async function openFollower(placement: Placement & { records?: number; isTorn?: boolean } = {}, overrides = {}) {
  const node = await VirtualNode.open(overrides)
  if (placement.isTorn) await startTorn(node, { records: 3, tornOffset: 1 })
  const { world } = node
  const lines: { host: string; isClosed: boolean }[] = []
  const waiting: ({ body: FetchRequest } & PromiseWithResolvers<object>)[] = []
  const leader = {
    errorCode: ErrorCode.NONE as number,
    earliest: 0,
    latest: 0,
    epochEnd: { leaderEpoch: 2, endOffset: 8 },
    lookups: 0,
    lastLookup: {},
    returnedBuffers: 0,
    onLookup: (): unknown => undefined
  }
  const remote = {
    restore: async (_: Partition, _leader: TieredLeader): Promise<void> => undefined,
    async secureCopied() {},
    updatePartition() {},
    mayLead: (): boolean => true
  }
  const request = async (
    codec: unknown,
    _: unknown,
    body: FetchRequest & ListOffsetsRequest,
    options?: { onBorrowed(giveBack: () => void): void }
  ) => {
    options?.onBorrowed(() => leader.returnedBuffers++)
    if (codec === FetchRequest) return waiting[waiting.push({ body, ...Promise.withResolvers<object>() }) - 1].promise
    assert.equal(body.topics[0].partitions[0].currentLeaderEpoch, node.image.partition('events', 0)?.leaderEpoch)
    leader.lookups++
    leader.lastLookup = body
    await leader.onLookup()
    const offset = body.topics[0].partitions[0].timestamp === -2 ? leader.earliest : leader.latest
    return { topics: [{ partitions: [{ errorCode: leader.errorCode, offset, ...leader.epochEnd }] }] }
  }
  const connect = ({ host }: { host: string }) => {
    const line = { host, isClosed: false }
    lines.push(line)
    return partial<LeaderConnection>({ request, close: () => Object.assign(line, { isClosed: true }) })
  }
  const isrRequests: ({ body: AlterPartitionRequest } & PromiseWithResolvers<object>)[] = []
  const call = (_: string, body: AlterPartitionRequest) =>
    isrRequests[isrRequests.push({ body, ...Promise.withResolvers<object>() }) - 1].promise
  const replication = new Replication({
    ...node,
    metadata: Object.assign(node, controllerWith(call)),
    brokerEpoch: () => node.image.brokers.get(1)?.epoch ?? -1,
    connect,
    remote: () => remote
  })
  const partition = await node.addReplica({ leader: 2, records: placement.isTorn ? 0 : 3, ...placement }, replication)
  await world.settle()
  const respond = (fetched: Fetched = {}, errorCode = 0) => {
    const partitions = [{ partitionIndex: 0, logStartOffset: 0, ...fetched }]
    ;(waiting.shift() ?? assert.fail('no fetch waits')).resolve(
      FetchResponse.create({ errorCode, sessionId: 7, responses: [{ topicId: TOPIC_ID, partitions }] })
    )
    return world.settle()
  }
  const { log } = partition
  const range = () => [log.logStartOffset, log.logEndOffset]
  return { node, world, replication, partition, log, lines, waiting, leader, remote, respond, range, isrRequests }
}
export type Follower = Awaited<ReturnType<typeof openFollower>>
