import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { formatFamilies } from '../../src/instruments/prometheus-text.ts'
import { controllerFamilies } from '../../src/metrics/controller-metrics.ts'
import { Elections } from '../../src/metrics/elections.ts'
import { VirtualNode } from '../support/virtual-node.ts'

test('the controller counts all, leaderless and imbalanced partitions without visiting one', async (t) => {
  const node = await VirtualNode.open()
  for (const [partitionId, leader] of [1, -1, -1, 2, 1].entries()) {
    node.place({ partitionId, leader, replicas: [1, 2], isr: [1, 2] })
  }
  const { image, world } = node
  t.mock.method(image.topicsById, 'values', () => assert.fail('the scrape visits every topic'))

  const families = controllerFamilies(
    partial({ image, world, metadata: partial({ stats: partial({}), msSinceHeartbeat: () => undefined }) }),
    new Elections(() => true)
  )
  const counts = [...families].filter(({ name }) => /global|offline|imbalance/.test(name))
  assert.deepEqual([...formatFamilies(counts)].join('').match(/(?<=^kafka_controller_kafkacontroller_).*/gm), [
    'globaltopiccount 1',
    'globalpartitioncount 5',
    'offlinepartitionscount 2',
    'preferredreplicaimbalancecount 3'
  ])
})
