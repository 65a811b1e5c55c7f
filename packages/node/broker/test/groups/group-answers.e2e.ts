// Groups of all types get the responses that Apache Kafka gave, also after a compaction and a restart with other
// settings. `node test/groups/record-group-answers.ts` records them again.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { createMemoryDisk } from '@odradek/world/node'
import { openGroup, playAll, RECORDED } from '../group-answers/play.ts'
import { startBroker } from '../support/test-broker.ts'

test('groups get the same responses as from Apache Kafka', { timeout: 300_000 }, async (t) => {
  const expected: Record<string, string[]> = JSON.parse(readFileSync(RECORDED, 'utf8'))
  const disk = createMemoryDisk()
  const actual = await playAll((overrides) => startBroker({ overrides, disk, releaseVersion: '4.3' }))
  assert.deepEqual(Object.keys(actual).sort(), Object.keys(expected).sort())
  for (const name of Object.keys(expected)) await t.test(name, () => assert.deepEqual(actual[name], expected[name]))
})

test('group.coordinator.rebalance.protocols turns consumer and streams groups off, but not share groups', async () => {
  await using broker = await startBroker({ overrides: { 'group.coordinator.rebalance.protocols': 'classic' } })
  const group = await openGroup(broker.port, 'g')
  const lines = [
    await group.consumer('m'),
    await group.describeConsumers(),
    await group.streams('m'),
    await group.describeStreams()
  ]
  for (const line of lines) assert.match(line, /UNSUPPORTED_VERSION/)
  assert.match(await group.share('m'), /ok/)
})
