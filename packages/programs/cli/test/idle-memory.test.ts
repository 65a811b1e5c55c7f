import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { type TestContext, test } from 'node:test'
import { BufferPool, createPrng } from '@odradek/base'

const MODULE = new URL('../bin/idle-memory.mjs', import.meta.url).href
const { releaseMemoryWhenIdle } = await import(MODULE)
const MB = 1e6
const BASE_BYTES = 70 * MB
/** How often a node trims its pools. */
const STEP_SECONDS = 15

/** A server with a real pool. A release frees its garbage, and its buffers if the pool has dropped them. */
function watched(t: TestContext) {
  t.mock.timers.reset()
  t.mock.timers.enable({ apis: ['setInterval'] })
  const state = { garbage: 0, buffers: 0, utilization: 0.01, releases: 0 }
  const residentBytes = () => BASE_BYTES + state.garbage + state.buffers
  let unusedMs = 0
  releaseMemoryWhenIdle({
    residentBytes,
    bufferBytes: () => state.buffers,
    utilization: () => state.utilization,
    release() {
      state.releases++
      state.garbage = 0
      if (!isPooledAfter(unusedMs - STEP_SECONDS * 1000)) state.buffers = 0
    }
  })
  const load = (bytes: { garbage: number; buffers: number }): void => {
    Object.assign(state, bytes)
    unusedMs = 0
  }
  const wait = async (minutes: number): Promise<void> => {
    for (let seconds = 0; seconds < minutes * 60; seconds += STEP_SECONDS) {
      unusedMs += STEP_SECONDS * 1000
      t.mock.timers.tick(STEP_SECONDS * 1000)
      await Promise.resolve()
    }
  }
  return { state, residentBytes, load, wait }
}

function isPooledAfter(ms: number): boolean {
  const pool = new BufferPool(MB)
  const buffer = pool.take(1)
  pool.release(buffer)
  pool.trim(0)
  pool.trim(ms)
  return pool.take(1) === buffer
}

test('buffers outlast pauses of five minutes; all memory returns within ten, and the collections then end', async (t) => {
  for (let seed = 1; seed <= 40; seed++) {
    const random = createPrng(seed)
    const { state, residentBytes, load, wait } = watched(t)
    await wait(random.below(12) / 4)
    // Each alone is a reason to release: the garbage, or buffers that a light load keeps in use.
    const bytes = random.pick([
      { garbage: 40 * MB, buffers: 10 * MB },
      { garbage: 0, buffers: 90 * MB }
    ])
    for (let loads = random.between(1, 6); loads > 0; loads--) {
      load(bytes)
      await wait(5)
      assert.equal(state.buffers, bytes.buffers, `seed ${seed}`)
    }

    await wait(5)
    assert.equal(residentBytes(), BASE_BYTES, `seed ${seed}`)
    const { releases } = state
    await wait(30)
    assert.equal(state.releases, releases, `seed ${seed}`)
  }
})

test('a busy server releases nothing until it is idle', async (t) => {
  const { state, residentBytes, load, wait } = watched(t)
  state.utilization = 0.3
  load({ garbage: 200 * MB, buffers: 0 })
  await wait(60)
  assert.equal(state.releases, 0)

  state.utilization = 0.01
  await wait(3)
  assert.equal(residentBytes(), BASE_BYTES)
})

test('a server that has hardly grown releases nothing', async (t) => {
  const { state, load, wait } = watched(t)
  load({ garbage: 10 * MB, buffers: 0 })
  await wait(60)
  assert.equal(state.releases, 0)
})

test('a server survives where /proc is hidden, or where the runtime cannot measure its memory', () => {
  const program = `import { releaseMemoryWhenIdle, thisServer } from '${MODULE}'
    const fail = () => { throw new Error('not available') }
    process.memoryUsage = Object.assign(fail, { rss: fail })
    process.getBuiltinModule('node:vm').measureMemory = fail
    releaseMemoryWhenIdle()
    thisServer().release()`
  const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', program], {
    encoding: 'utf8',
    timeout: 60_000
  })
  assert.equal(status, 0, stderr)
})
