import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { GroupCoordinator } from '@odradek/coordinator'
import { partial } from '@odradek/testkit/partial'
import { Lags } from '../../src/history/lags.ts'
import type { Sharing } from '../../src/share/sharing.ts'
import { appendTo } from '../support/partitions.ts'
import { TOPIC_ID, VirtualNode } from '../support/virtual-node.ts'

test('a lag counts committed records, and is unknown when a replica is out of sync or a coordinator has not all groups', async () => {
  const node = await VirtualNode.open()
  appendTo(await node.addReplica({ records: 5 }), 'uncommitted')
  await node.addReplica({ partitionId: 1, leader: 2, isr: [2] })
  const at = (offset: number, partition = 0) => ({ groupId: 'g', topic: 'events', partition, offset })
  const state = (deliveryCompleteCount: number) => ({
    key: { groupId: 's', topicId: TOPIC_ID, partition: 0 },
    startOffset: 1,
    deliveryCompleteCount
  })
  const rows: [offsets: object[], states: object[] | undefined, total: number, isLoading?: boolean][] = [
    [[at(1)], [state(2)], 6],
    [[at(9), at(-1), at(0, 7)], [state(-1)], 0],
    [[at(1), at(0, 1)], [], NaN],
    [[at(1)], undefined, NaN],
    [[at(1)], [], NaN, true],
    [Array(200_001).fill(at(1)), [], NaN]
  ]
  for (const [offsets, states, total, isLoading] of rows) {
    const groups = partial<GroupCoordinator>({ isLoading, committedOffsets: () => [offsets] })
    const sharing = partial<Sharing>({ coordinator: { states: () => states } })
    assert.equal(
      new Lags({ cluster: node, replicas: node.replicas, groups, sharing, queues: partial({}) }).sample().total,
      total
    )
  }
})

test('a reader does not wait for many offsets, and the next reader gets their lag', async () => {
  const node = await VirtualNode.open()
  await node.addReplica({ records: 5 })
  const visitedAtOnce = async (partCount: number): Promise<number> => {
    let visited = 0
    function* committedOffsets() {
      for (visited = 0; visited < partCount; visited++)
        yield Array(2000).fill({ groupId: 'g', topic: 'events', partition: 0, offset: 3 })
    }
    const groups = partial<GroupCoordinator>({ isLoading: false, committedOffsets })
    const sharing = partial<Sharing>({ coordinator: { states: () => [] } })
    const lags = new Lags({ cluster: node, replicas: node.replicas, groups, sharing, queues: partial({}) })

    assert.equal(lags.sample().total, NaN)
    const atOnce = visited
    await node.world.scheduler.turn('metrics')
    assert.equal(lags.sample().total, 4000 * partCount)
    return atOnce
  }
  assert.equal(await visitedAtOnce(80), await visitedAtOnce(20))
})

test('a reader gets the lag of few offsets at once, however many coordinator partitions have them', async () => {
  const node = await VirtualNode.open()
  await node.addReplica({ records: 5 })
  const committedOffsets = () => Array(50).fill([{ groupId: 'g', topic: 'events', partition: 0, offset: 3 }])
  const groups = partial<GroupCoordinator>({ isLoading: false, committedOffsets })
  const sharing = partial<Sharing>({ coordinator: { states: () => [] } })
  assert.equal(
    new Lags({ cluster: node, replicas: node.replicas, groups, sharing, queues: partial({}) }).sample().total,
    100
  )
})
