import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type AlterPartitionRequest, ErrorCode } from '@odradek/protocol'
import { partial, type Some } from '@odradek/testkit/partial'
import { IsrChanges } from '../../src/replica/isr-changes.ts'
import type { Partition } from '../../src/replica/partition.ts'
import { FIRST, isFirst, namesWhere, openAll } from '../support/four-partitions.ts'
import { controllerWith } from '../support/peers.ts'
import { type Outcome, scriptedCluster } from '../support/scripted-cluster.ts'

test('each partition gets its own decision about its in-sync replicas', async () => {
  const { node, world, partitions } = await openAll({ isr: [1] })
  const call = async (_: string, { topics }: AlterPartitionRequest) => ({
    errorCode: ErrorCode.NONE,
    topics: topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map((one) => ({
        ...one,
        isr: [1, 2],
        errorCode: isFirst(topicId, one.partitionIndex) ? ErrorCode.INELIGIBLE_REPLICA : ErrorCode.NONE
      }))
    }))
  })
  const changes = new IsrChanges({
    ...node,
    metadata: controllerWith(call),
    brokerEpoch: () => 200,
    counts: node.replicas.isrCounts,
    events: node.host.events
  })
  node.host.requestIsr = (partition, change) => changes.request(partition, change, '')
  for (const one of partitions)
    one.onFollowerFetch({ replicaId: 2, brokerEpoch: 200, fetchOffset: 0, logStartOffset: 0 })
  await world.advance(0)

  assert.deepEqual(
    namesWhere(partitions, ({ isr }) => isr.length === 1),
    [FIRST]
  )
  assert.deepEqual(node.replicas.isrCounts, { expands: 3, shrinks: 0, failures: 1 })
})

test('a change of the in-sync replicas is withdrawn only when the controller has surely not made it', async () => {
  const OMITTED = 1_000
  const rows: [Outcome, string][] = [
    ['lost', 'decided'],
    [OMITTED, 'decided'],
    [ErrorCode.UNKNOWN_SERVER_ERROR, 'decided'],
    [ErrorCode.INELIGIBLE_REPLICA, 'withdrawn'],
    [ErrorCode.OPERATION_NOT_ATTEMPTED, 'withdrawn'],
    [ErrorCode.FENCED_LEADER_EPOCH, ''],
    [ErrorCode.INVALID_UPDATE_VERSION, ''],
    [ErrorCode.NEW_LEADER_ELECTED, ''],
    [ErrorCode.UNKNOWN_TOPIC_ID, '']
  ]
  for (const [outcome, expected] of rows) {
    const { world, request } = scriptedCluster([outcome, 0], (errorCode) => ({
      errorCode: 0,
      topics: errorCode === OMITTED ? [] : [{ topicId: 'id', partitions: [{ partitionIndex: 0, errorCode }] }]
    }))
    const seen: string[] = []
    const partition = {
      topicId: 'id',
      partition: 0,
      isr: [],
      log: {},
      wantsIsr: () => true,
      onIsrDecided: () => seen.push('decided'),
      onIsrRefused: () => seen.push('withdrawn')
    } satisfies Some<Partition>
    const changes = new IsrChanges({
      world,
      nodeId: 1,
      metadata: controllerWith(request),
      brokerEpoch: () => 1,
      counts: { expands: 0, shrinks: 0, failures: 0 },
      events: { write() {} }
    })
    changes.request(partial(partition), { isr: [], leaderEpoch: 0, partitionEpoch: 0 }, '')
    await world.advance(1_000)
    assert.equal(seen.join(), expected, `${outcome}`)
  }
})
