import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { setBaseOffset } from '@odradek/protocol'
import { simulate } from '@odradek/testkit'
import { LogTail, TailCache } from '../../src/log/tail-cache.ts'
import { append, batchOf, createLog, logConfig, openManager, readAll, settle } from '../support.ts'

setFlagsFromString('--expose-gc')
const collectGarbage: () => void = runInNewContext('gc')
const MIB = 1024 * 1024

test('a node keeps its buffers for five minutes after a load, and nothing refers to them a minute later', async () => {
  const used: WeakRef<ArrayBufferLike>[] = []
  let kept: unknown
  await simulate({ seed: 'idle' }, async (sim) => {
    const manager = await sim.complete(openManager(sim.node('a').world, { limits: { tailCacheBytes: 6 * MIB } }))
    manager.start()
    const log = await sim.complete(createLog(manager, logConfig()))
    const { tail, ahead, buffers } = manager.node
    const take = buffers.take.bind(buffers)
    buffers.take = (size) => {
      const buffer = take(size)
      used.push(new WeakRef(buffer.buffer))
      return buffer
    }
    for (let offset = 0; offset < 20; offset++) {
      append(log, batchOf(['x'.repeat(500_000)]))
      await sim.complete(settle(log))
      const recent = await log.read(offset, { maxBytes: MIB })
      used.push(new WeakRef(recent.buffers[0].buffer))
      recent.release?.()
      await sim.advance(5_000)
    }
    // The reader leaves a range that was read ahead.
    for (const offset of [0, 2]) (await sim.complete(Promise.resolve(log.read(offset, { maxBytes: MIB })))).release?.()
    await sim.advance(300_000)
    assert.deepEqual(tail.sizeInBytes, 6 * MIB)
    assert.deepEqual(ahead.usedBytes, MIB)
    await sim.advance(60_000)
    assert.deepEqual(tail.sizeInBytes, 2 * MIB)
    assert.equal(ahead.usedBytes, 0)
    buffers.take = take
    kept = { manager, log }
    assert.equal((await sim.complete(readAll(log, { from: 17 }))).length, 3)
  })
  // A weak reference holds its target until the end of the turn.
  await setImmediate()
  collectGarbage()
  const alive = new Set(used.flatMap((buffer) => buffer.deref() ?? []))
  assert.equal(alive.size, 1)
  assert.equal(kept !== undefined, true)
})

test('a log does not keep an evicted slab that its reader has never given back', async () => {
  const cache = new TailCache(4 * MIB)
  const tail = new LogTail(cache, () => true)
  const slabs = Array.from({ length: 10 }, (_, offset) => {
    const batch = batchOf(['x'.repeat(1.5 * MIB)])
    setBaseOffset(batch, 0, offset)
    tail.push(batch, offset, offset + 1)
    return new WeakRef(tail.collect(offset, 2 * MIB, offset + 1, true).buffers[0].buffer)
  })

  await setImmediate()
  collectGarbage()
  assert.equal(slabs.filter((slab) => slab.deref() !== undefined).length, 2)
  assert.equal(tail.firstOffset, 8)
})
