// The scheduled work of the log manager, while the wall clock and the settings change.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from '@odradek/testkit'
import { append, batchOf, createLog, logConfig, NOW, openManager } from '../support.ts'

test('flush.ms counts elapsed time: a clock that is set back by hours delays no flush', async () => {
  await simulate({ seed: 'flush' }, async (sim) => {
    const node = sim.node('a')
    const config = logConfig({ flushMs: 1_000 })
    const manager = await sim.complete(
      openManager(node.world, { config, settings: { flushSchedulerMs: 100, initialTaskDelayMs: 0 } })
    )
    const log = await sim.complete(createLog(manager, config))
    manager.start()
    node.clockOffsetMs -= 5 * 3_600_000
    append(log, batchOf(['x']))
    await sim.run({ until: () => log.state.syncedOffset === 1, maxVirtualMs: 2_000 })
    await sim.complete(manager.shutdown({ clean: true }))
  })
})

test('settings of the log manager apply within a minute, however long the previous interval', async () => {
  await simulate({ seed: 'settings' }, async (sim) => {
    const config = logConfig({ isCompact: true, isDelete: false, minCleanableDirtyRatio: 0 })
    const cleaner = {
      isEnabled: true,
      backoffMs: 30 * 86_400_000,
      dedupeBufferBytes: 1_000_000,
      loadFactor: 0.9,
      maxBytesPerSecond: 1e9
    }
    const manager = await sim.complete(openManager(sim.node('a').world, { config, settings: { cleaner } }))
    const log = await sim.complete(createLog(manager, config))
    manager.start()
    append(log, batchOf([{ key: 'k', value: 'old' }]))
    log.roll(NOW)
    await sim.complete(log.flush())
    log.updateHighWatermark(log.logEndOffset)
    await sim.advance(3_600_000)
    assert.equal(log.state.cleanedOffset, 0)
    manager.updateSettings({ cleaner: { ...cleaner, backoffMs: 1000 }, producerIdExpirationMs: 5 })
    assert.equal(manager.node.producerIdExpirationMs, 5, 'the expiration used when a snapshot is loaded')
    await sim.run({ until: () => log.state.cleanedOffset === 1, maxVirtualMs: 61_000 })
    await sim.complete(manager.shutdown({ clean: true }))
  })
})
