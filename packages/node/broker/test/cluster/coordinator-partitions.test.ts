import assert from 'node:assert/strict'
import { test } from 'node:test'
import { coordinatorPartitionCount } from '../../src/cluster/coordinator-partitions.ts'
import { idFor, partitionRecord, removeTopicRecord, topicRecord, VirtualNode } from '../support/virtual-node.ts'

test('a coordinator keeps its number of partitions when its topic grows, but not when it is created again', () => {
  const node = new VirtualNode()
  const count = coordinatorPartitionCount(node, 'events', () => 50)
  const again = [0, 1].map((partitionId) => partitionRecord({ topicId: idFor('again'), partitionId }))
  const changes = [
    [partitionRecord()],
    [partitionRecord({ partitionId: 1 })],
    [removeTopicRecord()],
    [topicRecord('events', idFor('again')), ...again]
  ]
  assert.deepEqual(
    changes.map((records) => node.publish(...records) && count()),
    [1, 1, 50, 2]
  )
})
