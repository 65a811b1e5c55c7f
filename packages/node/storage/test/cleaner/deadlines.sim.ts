// max.compaction.lag.ms in a log that gets no further writes, and the passes that it must not cause.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from '@odradek/testkit'
import type { Simulation } from '@odradek/world/sim'
import type { LogConfig } from '../../src/log/log-config.ts'
import { defaultLogManagerSettings } from '../../src/manager/log-settings.ts'
import { appendMarker, type BatchOptions, batchOf, createLog, logConfig, openManager } from '../support.ts'

const LAG_MS = 100_000
const HORIZON_MS = 200_000
const ROUND_MS = 1_000
/** Two rounds, because one may begin just before the deadline. */
const PASS_MS = 2 * ROUND_MS

async function start(sim: Simulation, changes: Partial<LogConfig> = {}) {
  const lines: string[] = []
  const base = sim.node('a').world
  const logger = Object.assign(Object.create(base.logger), {
    log: (_level: string, _name: string, message: string) => void lines.push(message)
  })
  const world = { ...base, logger }
  const limits = { maxCompactionLagMs: LAG_MS, deleteRetentionMs: HORIZON_MS }
  const config = logConfig({ isCompact: true, isDelete: false, ...limits, ...changes })
  const settings = { cleaner: { ...defaultLogManagerSettings.cleaner, backoffMs: ROUND_MS } }
  let manager = await sim.complete(openManager(world, { config, settings }))
  let log = await sim.complete(createLog(manager, config))
  manager.start()

  async function commit(): Promise<void> {
    await sim.complete(log.flush())
    log.updateHighWatermark(log.logEndOffset)
  }

  async function contains(text: string): Promise<boolean> {
    for (const name of await world.disk.readdir(log.path)) {
      if ((await world.disk.readFile(`${log.path}/${name}`)).includes(text)) return true
    }
    return false
  }

  return {
    commit,
    log: () => log,
    now: () => world.clock.now(),
    contains: (text: string) => sim.complete(contains(text)),
    passCount: () => lines.filter((line) => line.startsWith('Cleaned')).length,
    async put(key: string, value: string | null, { isBacklog, ...options }: BatchOptions & { isBacklog?: true } = {}) {
      const now = world.clock.now()
      const batch = batchOf([{ key, value }], { timestamp: now, partitionLeaderEpoch: 0, ...options })
      if (isBacklog) batch.writeBigInt64BE(BigInt(log.logEndOffset))
      const origin = isBacklog ? 'replication' : 'client'
      assert.equal(log.append(batch, { origin, leaderEpoch: 0, now, isBacklog }).errorCode, 0)
      await commit()
    },
    async restart(clean: boolean) {
      await sim.complete(manager.shutdown({ clean }))
      manager = await sim.complete(openManager(world, { config, settings }))
      log = manager.get(log.topicPartition) ?? assert.fail()
      await commit()
      manager.start()
    },
    [Symbol.asyncDispose]: () => sim.complete(manager.shutdown({ clean: true }))
  }
}

const TIMESTAMPS = {
  current: (now: number) => now,
  old: (now: number) => now - 50 * LAG_MS,
  future: (now: number) => now + 30 * LAG_MS,
  missing: () => -1
}
const SETTINGS: Record<string, Partial<LogConfig>> = {
  compact: {},
  'compact and delete': { isDelete: true, retentionMs: 1000 * LAG_MS },
  'a minimum lag': { minCompactionLagMs: LAG_MS / 4 }
}

for (const [kind, timestampAt] of Object.entries(TIMESTAMPS)) {
  test(`an erased value and then its key leave the files in time, with ${kind} timestamps`, async () => {
    for (const [name, changes] of Object.entries(SETTINGS)) {
      for (const stop of ['none', 'clean', 'crash']) {
        await simulate({ seed: `${name} ${stop}` }, async (sim) => {
          await using node = await start(sim, changes)
          const put = (key: string, value: string | null) =>
            node.put(key, value, { timestamp: timestampAt(node.now()) })
          const pause = async (ms: number) => {
            if (stop !== 'none') await node.restart(stop === 'clean')
            await sim.advance(ms)
          }

          // The tombstone is far below the dirty ratio.
          await put('other', 'x'.repeat(5000))
          await put('alice', 'secret')
          await sim.advance(LAG_MS + PASS_MS)
          await put('alice', null)
          assert.equal(await node.contains('secret'), true)

          await sim.advance(0.7 * LAG_MS)
          await put('later', 'kept')
          await pause(0.3 * LAG_MS + PASS_MS)
          assert.equal(await node.contains('secret'), false, `the value, with ${name} and stop ${stop}`)

          await sim.advance(HORIZON_MS / 2)
          assert.equal(await node.contains('alice'), true, 'O3')
          await pause(HORIZON_MS / 2 + PASS_MS)
          assert.equal(await node.contains('alice'), false, `the key, with ${name} and stop ${stop}`)
          assert.equal(await node.contains('kept'), true)

          const count = node.passCount()
          await pause(2 * HORIZON_MS)
          assert.equal(node.passCount(), count, 'a clean log needs no pass')
        })
      }
    }
  })
}

test('a replica that copies a tombstone late keeps its deadline', async () => {
  await simulate({ seed: 'late' }, async (sim) => {
    await using node = await start(sim)
    const options = { timestamp: node.now(), isBacklog: true } as const
    await sim.advance(0.9 * LAG_MS)
    await node.put('alice', 'secret', options)
    await node.put('alice', null, options)
    await sim.advance(0.1 * LAG_MS + PASS_MS)
    assert.equal(await node.contains('secret'), false)
  })
})

test('an open transaction postpones the deadline only until it ends', async () => {
  for (const isAbort of [false, true]) {
    await simulate({ seed: 'transaction' }, async (sim) => {
      await using node = await start(sim)
      const producer = { producerId: 1, producerEpoch: 0 }
      await node.put('alice', 'secret')
      await node.put('alice', null, { ...producer, baseSequence: 0, isTransactional: true })
      await sim.advance(2 * LAG_MS)
      assert.equal(await node.contains('secret'), true)

      appendMarker(node.log(), { ...producer, isAbort, now: node.now() })
      await node.commit()
      await sim.advance(PASS_MS)
      assert.equal(await node.contains('secret'), isAbort)
    })
  }
})

test('a backfill is cleaned once per lag, and a quiet log without the setting never', async () => {
  for (const [maxCompactionLagMs, passCount] of [
    [LAG_MS, 2],
    [logConfig().maxCompactionLagMs, 0]
  ]) {
    await simulate({ seed: 'backfill' }, async (sim) => {
      await using node = await start(sim, { maxCompactionLagMs })
      for (let i = 0; i < 50; i++) {
        await node.put('key', `${i}`, { timestamp: i + 1 })
        await sim.advance(LAG_MS / 20)
      }
      assert.equal(node.passCount(), passCount)
      assert.equal(node.log().state.segments.length, passCount > 0 ? 2 : 1)
    })
  }
})

test('a range that ends with a gap is cleaned once', async () => {
  await simulate({ seed: 'gap' }, async (sim) => {
    await using node = await start(sim, { maxCompactionLagMs: logConfig().maxCompactionLagMs })
    await node.put('a', '1')
    node.log().roll(node.now(), 10)
    const batch = batchOf([{ key: 'b', value: '1' }], { partitionLeaderEpoch: 0 })
    batch.writeBigInt64BE(10n)
    node.log().append(batch, { origin: 'replication', leaderEpoch: 0, now: node.now() })
    await node.commit()
    await sim.advance(20 * ROUND_MS)
    assert.deepEqual([node.passCount(), node.log().state.cleanedOffset], [1, 10])
  })
})

test('a segment that the cleaner has closed stays closed after a crash', async () => {
  await simulate({ seed: 'closed' }, async (sim) => {
    await using node = await start(sim)
    await node.put('alice', null)
    await sim.advance(LAG_MS + PASS_MS)
    await node.restart(false)
    assert.equal(node.log().state.activeSegment.baseOffset, 1)
  })
})
