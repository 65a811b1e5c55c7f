// Groups of all types get the responses that Apache Kafka gave, also after a compaction and a restart with other
// settings. `node test/groups/record-group-answers.ts` records them again.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { createMemoryDisk } from '@odradek/world/node'
import { openGroup, playAll, RECORDED } from '../group-answers/play.ts'
import { startBroker } from '../support/test-broker.ts'

/** The lines that differ from those of Apache Kafka 4.4.0, by their index. Odradek has Apache's later fixes. */
const LATER_FIXES: Record<string, Record<number, string>> = {
  // A member that joins again without a rack loses its previous one, which starts an epoch.
  'a static streams member that leaves a full group while it revokes': {
    8: 'streams m4: ok epoch 6 every 6000 [0_01] [] status []',
    9: 'streams group: ok Reconciling 6/6 m2 at 4 [] offsets 0_2@1 of ; m3 at 5 [] offsets 0_3@1 of ; m4 at 6 [0_01] as i'
  },
  // A member that reports other tasks gets its assignment again.
  'streams members get the tasks whose state they have': {
    7: 'streams m1: ok epoch 2 every 6000 [0_0123] [] status [5]'
  }
}

test('groups get the same responses as from Apache Kafka', { timeout: 300_000 }, async (t) => {
  const expected: Record<string, string[]> = JSON.parse(readFileSync(RECORDED, 'utf8'))
  for (const [name, lines] of Object.entries(LATER_FIXES)) Object.assign(expected[name], lines)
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
