// Producers expire by the time of their last write, whatever timestamps they send.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '@odradek/protocol'
import { simulate } from '@odradek/testkit'
import { NO_SUCCESSORS } from '../../src/log/removals.ts'
import { batchOf, createLog, logConfig, memoryWorld, NOW, openManager, settle } from '../support.ts'

const EXPIRATION_MS = 60_000
const CHECK_MS = 5_000
const settings = { producerIdExpirationMs: EXPIRATION_MS, producerIdExpirationCheckMs: CHECK_MS }

for (const origin of ['client', 'replication'] as const) {
  for (const stop of ['none', 'clean', 'crash', 'truncation'] as const) {
    test(`old and missing timestamps do not change when a producer expires (${origin}, stop: ${stop})`, async () => {
      await simulate({ seed: 'expiration' }, async (sim) => {
        const { world } = sim.node('a')
        let manager = await sim.complete(openManager(world, { settings }))
        let log = await sim.complete(createLog(manager))
        manager.start()
        await sim.advance(2 * EXPIRATION_MS)

        const timestamps = [-1, 0, world.clock.now() - 10 * EXPIRATION_MS, world.clock.now(), -1]
        const send = (producerId: number, from: typeof origin) => {
          const timestamp = timestamps[producerId]
          const batch = batchOf(['x'], {
            producerId,
            producerEpoch: 0,
            baseSequence: 0,
            timestamp,
            partitionLeaderEpoch: 0
          })
          if (from === 'replication') batch.writeBigInt64BE(BigInt(producerId))
          return log.append(batch, { origin: from, leaderEpoch: 0, now: world.clock.now() })
        }
        for (const producerId of timestamps.keys()) assert.equal(send(producerId, origin).errorCode, ErrorCode.NONE)
        await sim.complete(log.flush())
        await sim.advance(EXPIRATION_MS / 2)

        if (stop === 'truncation') await sim.complete(log.truncateTo(4))
        if (stop === 'clean' || stop === 'crash') {
          await sim.complete(manager.shutdown({ clean: stop === 'clean' }))
          manager = await sim.complete(openManager(world, { settings }))
          log = manager.get(log.topicPartition) ?? assert.fail()
          manager.start()
        }

        await sim.advance(EXPIRATION_MS / 2 - CHECK_MS)
        for (const producerId of [0, 1, 2, 3]) assert.equal(send(producerId, 'client').duplicate, true)
        await sim.advance(3 * CHECK_MS)
        assert.equal(log.state.producers.size, 0)
        await sim.complete(manager.shutdown({ clean: true }))
      })
    })
  }
}

test('a copy of a compacted log accepts a sequence that follows removed batches, and no other gap', async () => {
  const DAY_MS = 86_400_000
  const manager = await openManager(memoryWorld())
  const cases = [
    { baseSequence: 9, idleMs: DAY_MS, compactedOffset: 9, isAccepted: true },
    { baseSequence: 5, producerEpoch: 1, idleMs: DAY_MS, compactedOffset: 9, isAccepted: true },
    { baseSequence: 10, idleMs: DAY_MS, compactedOffset: 9, isAccepted: false },
    { baseSequence: 9, idleMs: DAY_MS - 1, compactedOffset: 9, isAccepted: false },
    { baseSequence: 2, idleMs: DAY_MS, compactedOffset: 0, isAccepted: false },
    { baseSequence: 9, idleMs: DAY_MS, compactedOffset: 9, isBacklog: false, isAccepted: false },
    { baseSequence: 9, idleMs: DAY_MS, compactedOffset: 9, lowestSequence: 8, isAccepted: false }
  ]
  for (const [partition, { baseSequence, idleMs, compactedOffset, isAccepted, ...optional }] of cases.entries()) {
    const { producerEpoch = 0, isBacklog = true, lowestSequence = baseSequence } = optional
    const log = await createLog(manager, logConfig({ isCompact: true }), 'topic', partition)
    const now = NOW + idleMs
    const survivor = batchOf([{ key: 'a', value: '1' }], { producerId: 1, producerEpoch: 0, baseSequence: 0 })
    const later = batchOf([{ key: 'b', value: '1' }])
    later.writeBigInt64BE(20n)
    log.append(Buffer.concat([survivor, later]), { origin: 'replication', isBacklog, leaderEpoch: 0, now })
    log.state.setSuccessors({ ...NO_SUCCESSORS, endOffset: compactedOffset })

    const next = batchOf([{ key: 'a', value: '2' }], { producerId: 1, producerEpoch, baseSequence })
    const verification = { supportsEpochBump: false, lowestSequence }
    const { errorCode } = log.append(next, { origin: 'client', leaderEpoch: 0, now, verification })
    assert.equal(errorCode, isAccepted ? ErrorCode.NONE : ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, `case ${partition}`)
    await settle(log)
  }
  await manager.shutdown({ clean: true })
})
