// A marker or checkpoint is written only after everything that it vouches for is durable, including names.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from '@odradek/testkit'
import { append, appendMarker, batchOf, createLog, openManager } from '../support.ts'

test('aborted records stay aborted if the power fails after a clean stop', async () => {
  for (let seed = 1; seed <= 10; seed++) {
    await simulate({ seed }, async (sim) => {
      const node = sim.node('a')
      const manager = await sim.complete(openManager(node.world))
      const log = await sim.complete(createLog(manager))
      const producer = { producerId: 7, producerEpoch: 0 }
      append(log, batchOf(['aborted'], { ...producer, baseSequence: 0, isTransactional: true }))
      await sim.complete(log.flush())
      await sim.complete(log.completeActiveFiles())
      appendMarker(log, { ...producer, isAbort: true })
      await sim.complete(log.flush())
      await sim.complete(manager.shutdown({ clean: true }))
      node.crash('power-loss')

      const again = await sim.complete(openManager(node.restart()))
      const aborted = await sim.complete(Promise.resolve(again.get(log.topicPartition)?.abortedTransactions(0, 2)))
      assert.equal(aborted?.length, 1)
    })
  }
})
