// The maintenance of many logs must not delay the acknowledgements of another. Syncs take 2 ms of virtual time, and
// the disk has four threads, like libuv.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Semaphore } from '@odradek/base'
import { simulate } from '@odradek/testkit'
import type { Disk, DiskFile } from '@odradek/world'
import type { Simulation } from '@odradek/world/sim'
import { Cleaner } from '../../src/cleaner/cleaner.ts'
import type { PartitionLog } from '../../src/log/partition-log.ts'
import { deleteOldSegments } from '../../src/log/retention.ts'
import { batchOf, createLog, logConfig, NOW, openManager } from '../support.ts'

const SYNC = logConfig({ durability: 'sync', fileDeleteDelayMs: 0 })
const PARTITION_COUNT = 1000
const WAIT_MS_MAX = 100

function onThreads<T extends Disk | DiskFile>(target: T, threads: Semaphore): T {
  return new Proxy(target, {
    get(_, name) {
      const member: unknown = Reflect.get(target, name)
      if (typeof member !== 'function') return member
      if (name === 'pageCache') return member.bind(target)
      return async (...values: unknown[]) => {
        const result = await threads.run<DiskFile>(() => member.apply(target, values))
        return name === 'open' ? onThreads(result, threads) : result
      }
    }
  })
}

function write(log: PartitionLog, value = 'small'): Promise<void> {
  const options = { origin: 'client', leaderEpoch: Math.max(log.latestEpoch, 0), now: NOW } as const
  const { lastOffset, errorCode } = log.append(batchOf([{ key: 'key', value }]), options)
  assert.equal(errorCode, 0)
  return new Promise((resolve, onFailed) => {
    const onWritten = (offset: number): void => {
      log.updateHighWatermark(offset)
      if (offset > lastOffset) resolve()
    }
    log.setListener({ onWritten, onFailed })
  })
}

/** Returns, for each event, the longest wait of two unrelated logs: one uses the journal, and one syncs its segment. */
async function measureWaits(sim: Simulation): Promise<Map<string, number>> {
  const { world, storage } = sim.node('a')
  Object.assign(storage.conditions, { syncLatencyMs: [2, 2], latencyMs: [0.02, 0.05], slowChance: 0 })
  const disk = onThreads(world.disk, new Semaphore(() => 4))
  const manager = await openManager({ ...world, disk }, { config: SYNC, logDirs: ['/a', '/b'] })
  const create = (topic: string, partition = 0): Promise<PartitionLog> => {
    manager.preferDirectory({ topic, partition }, '/a')
    return createLog(manager, SYNC, topic, partition)
  }

  const probes = new Map([
    [await create('small'), 'x'],
    [await create('large'), 'x'.repeat(70_000)]
  ])
  for (let round = 0; round < 3; round++) {
    for (const [log, value] of probes) await write(log, value).then(() => log.completeActiveFiles())
  }
  const logs: PartitionLog[] = []
  for (let partition = 0; partition < PARTITION_COUNT; partition++) logs.push(await create('events', partition))
  const all = (action: (log: PartitionLog) => Promise<unknown>) => Promise.all(logs.map(action))
  const some = logs.slice(0, 10)

  const events: Record<string, () => Promise<unknown>> = {
    'first writes': () => all((log) => write(log)),
    'one roll': async () => logs[0].roll(NOW),
    'all rolls': () => all(async (log) => log.roll(NOW)),
    // The last logs do not wait until the epochs of all others are synced.
    async 'a change of leaders'() {
      const startMs = sim.nowMs
      for (const log of logs) log.assignEpoch(1, log.logEndOffset)
      const [leader, follower] = logs.slice(-2)
      await Promise.all([write(leader, 'x'.repeat(70_000)), follower.truncateTo(follower.logEndOffset - 1)])
      waits.set('a new leader and a follower', Math.ceil(sim.nowMs - startMs))
    },
    async retention() {
      for (const log of some) log.advanceLogStartOffset(log.state.activeSegment.baseOffset)
      for (const log of some) assert.ok((await deleteOldSegments(log)) > 0)
    },
    async compaction() {
      for (const log of some) log.updateConfig({ ...SYNC, isCompact: true, minCleanableDirtyRatio: 0 })
      for (const log of some) log.roll(NOW)
      await Promise.all(some.map((log) => write(log)))
      await new Cleaner(manager).runOnce()
      assert.ok(some.every(({ state }) => state.cleanedOffset > 0))
    },
    async 'a move'() {
      await manager.move(logs[0].topicPartition, '/b')
      await manager.whenMoved(logs[0].topicPartition)
      assert.equal(logs[0].directory.path, '/b')
    },
    'a deletion': () => all((log) => manager.delete(log.topicPartition))
  }

  const waits = new Map<string, number>()
  for (const [name, event] of Object.entries(events)) {
    let isOver = false
    const probing = Array.from(probes, async ([log, value]) => {
      while (!isOver) {
        const startMs = sim.nowMs
        await write(log, value)
        waits.set(name, Math.max(waits.get(name) ?? 0, Math.ceil(sim.nowMs - startMs)))
        await new Promise<void>((resolve) => world.timers.schedule(value.length > 1 ? 100 : 20, resolve))
      }
    })

    // Every log has an entry in the journal when the event begins.
    if (name !== 'first writes') await all((log) => write(log))
    await event()
    await all((log) => log.whenIdle())
    isOver = true
    await Promise.all(probing)
  }
  return waits
}

test('the maintenance of 1,000 partitions does not delay another topic', async (t) => {
  await simulate({ seed: 1 }, async (sim) => {
    const waits = [...(await sim.complete(measureWaits(sim)))]
    t.diagnostic(waits.map(([name, ms]) => `${name}: ${ms} ms`).join(', '))
    assert.deepEqual(
      waits.filter(([, ms]) => ms >= WAIT_MS_MAX),
      []
    )
  })
})
