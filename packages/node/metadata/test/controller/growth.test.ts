import assert from 'node:assert/strict'
import { test } from 'node:test'
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from '@odradek/base'
import { growthProperties } from '@odradek/config'
import { machineId } from '@odradek/placement'
import { ErrorCode } from '@odradek/protocol'
import { growInternalTopics } from '../../src/controller/growth.ts'
import { CONFIG_RESOURCE_TOPIC } from '../../src/image/metadata-image.ts'
import { metadataRecord } from '../../src/records.ts'
import { TestController, testConfig } from './support.ts'

const MIN_ISR = 'min.insync.replicas'
const DEFAULTS = { partitions: 4, replicationFactor: -1 }
const SINGLE = { partitions: 4, replicationFactor: 1 }

function cluster(brokers: number[], explicit: Record<string, string> = {}): TestController {
  const config = testConfig({
    'offsets.topic.replication.factor': '1',
    'transaction.state.log.replication.factor': '1',
    'transaction.state.log.min.isr': '1',
    ...growthProperties(new Map(Object.entries(explicit))),
    ...explicit
  })
  return new TestController({ brokers, config })
}

/** The numbers of machines of the topic's partitions, and its own minimum ISR. */
function shape({ image }: TestController, name: string): string {
  const counts = Array.from(
    image.topic(name)?.partitions ?? [],
    ({ replicas }) => new Set(replicas.map(machineId)).size
  )
  return `${[...new Set(counts)]}/${image.configs(CONFIG_RESOURCE_TOPIC, name).get(MIN_ISR) ?? '-'}`
}

function create(controller: TestController, options = DEFAULTS): string {
  assert.equal(controller.createTopic('orders', options).errorCode, ErrorCode.NONE)
  return shape(controller, 'orders')
}

/** Runs one round of growth, and completes its reassignments. */
function grow(controller: TestController): void {
  controller.append(growInternalTopics(controller.state()))
  assert.deepEqual(growInternalTopics(controller.state()), [], 'a round waits for the last one')
  const completed = [...controller.image.topics()].flatMap(({ id: topicId, partitions }) =>
    [...partitions.entries()]
      .filter(([, { addingReplicas }]) => addingReplicas.length > 0)
      .map(([partitionId, { isr, addingReplicas }]) =>
        metadataRecord('PartitionChangeRecord', 0, {
          topicId,
          partitionId,
          isr: [...isr, ...addingReplicas],
          addingReplicas: []
        })
      )
  )
  controller.append(completed)
}

test('a new topic has a replica on each machine, up to three', () => {
  const sizes = [[1], [1, 1001002, 1001003], [1, 2], [1, 1001002, 2, 1002002], [1, 2, 3], [1, 1001002, 2, 3, 4, 5]]
  assert.deepEqual(
    sizes.map((brokers) => create(cluster(brokers))),
    ['1/-', '1/-', '2/-', '2/-', '3/2', '3/2']
  )
})

test('a topic that is created while machines are down accepts writes', () => {
  for (const [down, expected] of [
    [[3], '3/2'],
    [[2, 3], '3/-']
  ] as const) {
    for (const state of [{ fence: true }, { shutDown: true }]) {
      const controller = cluster([1, 2, 3])
      for (const id of down) controller.beat(id, state)
      assert.equal(create(controller), expected)
    }
  }
})

test('explicit settings keep their meaning for new topics', () => {
  assert.equal(create(new TestController({ brokers: [1, 2, 3] })), '1/-')
  assert.equal(create(cluster([1, 2, 3]), SINGLE), '1/-')
  assert.equal(create(cluster([1, 2, 3], { 'default.replication.factor': '1' })), '1/-')
  assert.equal(create(cluster([1, 2, 3], { 'odradek.default.replication.factor': '1' })), '1/-')
  assert.equal(create(cluster([1, 2, 3], { [MIN_ISR]: '1' })), '3/-')
})

test('internal topics grow with the running machines, and other topics stay', () => {
  const controller = cluster([1, 1001002], { 'transaction.state.log.replication.factor': '1' })
  const names = [GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC, 'orders']
  for (const name of names) controller.createTopic(name, SINGLE)
  const afterRound = (): string[] => {
    grow(controller)
    return names.map((name) => shape(controller, name))
  }

  assert.deepEqual(afterRound(), ['1/-', '1/-', '1/-'])
  for (const brokerId of [2, 3]) controller.join({ brokerId })
  controller.beat(3, { fence: true })
  assert.deepEqual(afterRound(), ['2/-', '1/-', '1/-'])
  assert.deepEqual(afterRound(), ['2/-', '1/-', '1/-'])
  controller.join({ brokerId: 4 })
  assert.deepEqual(afterRound(), ['3/2', '1/-', '1/-'])
  controller.join({ brokerId: 5 })
  assert.deepEqual(afterRound(), ['3/2', '1/-', '1/-'])
})

test('an internal topic with one replica in sync grows without a higher minimum ISR', () => {
  const controller = cluster([1, 2])
  controller.createTopic(GROUP_METADATA_TOPIC, { partitions: 4, replicationFactor: 2 })
  controller.beat(2, { fence: true })
  for (const brokerId of [3, 4]) controller.join({ brokerId })
  grow(controller)
  assert.equal(shape(controller, GROUP_METADATA_TOPIC), '3/-')
})

test('an internal topic keeps a higher minimum ISR of its own', () => {
  const controller = cluster([1, 2, 3])
  controller.createTopic(GROUP_METADATA_TOPIC, { partitions: 4, replicationFactor: 2 })
  const setting = { resourceType: CONFIG_RESOURCE_TOPIC, resourceName: GROUP_METADATA_TOPIC, name: MIN_ISR, value: '3' }
  controller.append([metadataRecord('ConfigRecord', 0, setting)])
  grow(controller)
  assert.equal(shape(controller, GROUP_METADATA_TOPIC), '3/3')
})
