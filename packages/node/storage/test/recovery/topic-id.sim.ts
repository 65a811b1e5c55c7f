import assert from 'node:assert/strict'
import { sweepSeeds } from '@odradek/testkit'
import { append, batchOf, createLog, openManager, TOPIC_ID } from '../support.ts'

const TP = { topic: 'topic', partition: 0 }

sweepSeeds(
  'synced records keep their topic id in a power loss, even if the log was empty at a clean stop',
  { seeds: 8 },
  async (sim) => {
    const node = sim.node('a')
    const first = await sim.complete(openManager(node.world))
    await sim.complete(createLog(first))
    await sim.complete(first.shutdown({ clean: true }))

    const log = (await sim.complete(openManager(node.world))).get(TP) ?? assert.fail()
    append(log, batchOf(['synced']))
    await sim.complete(log.flush())
    node.losePower()

    const recovered = (await sim.complete(openManager(node.restart()))).get(TP)
    assert.deepEqual([recovered?.topicId, recovered?.logEndOffset], [TOPIC_ID, 1])
  }
)
