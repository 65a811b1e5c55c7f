import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { GroupCoordinator } from '@odradek/coordinator'
import { partial } from '@odradek/testkit/partial'
import { measureLags } from '../../src/history/lags.ts'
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
    assert.equal(measureLags({ cluster: node, replicas: node.replicas, groups, sharing }).total, total)
  }
})
