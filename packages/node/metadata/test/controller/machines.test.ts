import assert from 'node:assert/strict'
import { test } from 'node:test'
import { machineId } from '@odradek/placement'
import { CreatePartitionsRequest, ErrorCode } from '@odradek/protocol'
import { TestController } from './support.ts'

const TWO_MACHINES = [1, 1001002, 2, 1002002]
const THREE_REPLICAS = { numPartitions: 6, replicationFactor: 3 }

const machines = ({ image }: TestController): string[] =>
  [...image.topics()].flatMap(({ partitions }) =>
    Array.from(partitions, ({ replicas }) => replicas.map(machineId).sort().join())
  )

test('new topics and further partitions have a replica on each machine, even on one that is shutting down', () => {
  const controller = new TestController({ brokers: [...TWO_MACHINES, 3, 1003002] })
  controller.createTopic('orders', THREE_REPLICAS)
  for (const id of [3, 1003002]) controller.beat(id, { shutDown: true })
  const topics = [{ name: 'orders', count: 12, assignments: null }]
  controller.call('createPartitions', CreatePartitionsRequest.create({ topics }))
  assert.deepEqual(machines(controller), Array(12).fill('1,2,3'))
})

test('replicas do not share a machine while a node of the quorum has yet to register', () => {
  const controller = new TestController({ brokers: TWO_MACHINES })
  controller.voters = [{ id: 1 }, { id: 2 }, { id: 3 }]
  assert.equal(controller.createTopic('orders', THREE_REPLICAS).errorCode, ErrorCode.INVALID_REPLICATION_FACTOR)
  controller.voters = [{ id: 100 }]
  assert.equal(controller.createTopic('orders', THREE_REPLICAS).errorCode, ErrorCode.NONE)
})
