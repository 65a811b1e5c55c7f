// A new coordinator must have the state that its log has, whatever its disk was doing at that moment.
import assert from 'node:assert/strict'
import * as protocol from '@odradek/protocol'
import { SimClient } from '@odradek/testkit/client'
import { type Incident, incident } from '../incident.ts'
import { hostOf, PORT, TOPIC } from '../sim-cluster.ts'

const OFFSETS = '__consumer_offsets'
const SHARE_STATE = '__share_group_state'
const groupId = 'readers'

function connect({ cluster: { sim } }: Incident, id: number): Promise<SimClient> {
  return sim.complete(SimClient.connect(sim.node('admin').world, hostOf(id), PORT))
}

async function createRecordTopic(steps: Incident, keyType: number, key: string): Promise<void> {
  const { sim } = steps.cluster
  const client = await connect(steps, 1)
  const request = { keyType, coordinatorKeys: [key] }
  await sim.complete(client.request(protocol.FindCoordinatorRequest, protocol.FindCoordinatorResponse, 6, request))
  await sim.advance(1_000)
}

incident(
  'a new coordinator loads the records that its slow disk had not written at the election',
  { brokers: 3, settings: { 'offsets.topic.num.partitions': '1' } },
  async (steps) => {
    const { sim } = steps.cluster
    await createRecordTopic(steps, 0, groupId)
    const [leader, next] = steps.cluster.image.partition(OFFSETS, 0)?.replicas ?? assert.fail()
    const client = await connect(steps, leader)
    const commit = (committedOffset: number) =>
      client.request(protocol.OffsetCommitRequest, protocol.OffsetCommitResponse, 8, {
        groupId,
        topics: [{ name: TOPIC, partitions: [{ partitionIndex: 0, committedOffset }] }]
      })
    await sim.complete(commit(1))
    const replica = steps.server(next).replicas.get(OFFSETS, 0) ?? assert.fail()
    const { logEndOffset, path } = replica.log
    steps.storage(next).stall(2_000, path)
    commit(2).catch(() => undefined)
    await steps.until(() => replica.log.logEndOffset > logEndOffset)
    await sim.advance(100)
    await steps.kill(leader)
    await steps.until(() => replica.isLeader)
    assert.equal(replica.log.state.writtenOffset, logEndOffset)
    await sim.advance(4_000)
    const request = { groupId, topics: null, requireStable: true }
    const reader = await connect(steps, next)
    const { topics } = await sim.complete(
      reader.request(protocol.OffsetFetchRequest, protocol.OffsetFetchResponse, 7, request)
    )
    assert.equal(topics[0].partitions[0].committedOffset, 2)
  }
)

const SHARE_SETTINGS = {
  'share.coordinator.state.topic.prune.interval.ms': '5000',
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}

incident(
  'old share state goes only when its replacement is on disk',
  { brokers: 1, settings: SHARE_SETTINGS },
  async (steps) => {
    const { sim, image, brokers } = steps.cluster
    const topicId = image.topic(TOPIC)?.id ?? assert.fail()
    await createRecordTopic(steps, 2, `${groupId}:${topicId}:0`)
    const { log } = steps.server(1).replicas.get(SHARE_STATE, 0) ?? assert.fail()
    const client = await connect(steps, 1)
    const setStart = (startOffset: number, stateEpoch: number) =>
      sim.complete(
        client.request(protocol.InitializeShareGroupStateRequest, protocol.InitializeShareGroupStateResponse, 0, {
          groupId,
          topics: [{ topicId, partitions: [{ partition: 0, stateEpoch, startOffset }] }]
        })
      )
    await setStart(10, 1)
    await sim.complete(log.flush())
    await sim.advance(3_500)
    await setStart(20, 2)
    await steps.until(() => log.logStartOffset > 0)
    await sim.complete(log.directory.keepLogStarts())
    const storage = steps.storage(1)
    storage.image.forgetUnsynced(storage.image.file(log.state.activeSegment.file.path))
    brokers[0].node.losePower()
    await steps.start(1)
    await sim.advance(2_000)
    const reader = await connect(steps, 1)
    const { results } = await sim.complete(
      reader.request(protocol.ReadShareGroupStateSummaryRequest, protocol.ReadShareGroupStateSummaryResponse, 0, {
        groupId,
        topics: [{ topicId, partitions: [{ partition: 0, leaderEpoch: 0 }] }]
      })
    )
    assert.deepEqual([results[0].partitions[0].errorCode, results[0].partitions[0].startOffset], [0, 20])
  }
)
