import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { type TestContext, test } from 'node:test'

const MODULE = new URL('../bin/idle-memory.mjs', import.meta.url).href
const { watchLoads } = await import(MODULE)
const MB = 1e6

/** A server whose figures the test sets. A release leaves it with its buffers and 70 MB. */
function watched(t: TestContext) {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const state = { resident: 70 * MB, buffers: 0, utilization: 0, releases: 0, checks: 0 }
  const onWork: () => void = watchLoads({
    residentBytes: () => state.resident,
    bufferBytes: () => state.buffers,
    utilization: () => {
      state.checks++
      return state.utilization
    },
    release: (onDone: () => void) => {
      state.releases++
      state.resident = 70 * MB + state.buffers
      onDone()
    }
  })
  const releasesAfter = (seconds: number): number => {
    for (let second = 0; second < seconds; second++) t.mock.timers.tick(1000)
    return state.releases
  }
  return { state, onWork, releasesAfter }
}

test('a server releases memory once, 50 s after a load, and then has no timer', (t) => {
  const { state, onWork, releasesAfter } = watched(t)
  Object.assign(state, { resident: 290 * MB, utilization: 0.3 })
  onWork()
  assert.equal(releasesAfter(600), 0)
  state.utilization = 0.01
  assert.deepEqual([releasesAfter(49), releasesAfter(1), releasesAfter(10)], [0, 1, 1])
  const { checks } = state
  assert.equal(releasesAfter(3600), 1)
  assert.deepEqual(state.checks, checks)
})

test('a server that has not grown releases nothing', (t) => {
  const { onWork, releasesAfter } = watched(t)
  onWork()
  assert.equal(releasesAfter(3600), 0)
})

test('buffers that a light load has kept are released after its end', (t) => {
  const { state, onWork, releasesAfter } = watched(t)
  Object.assign(state, { resident: 150 * MB, buffers: 50 * MB })
  onWork()
  assert.deepEqual([releasesAfter(50), releasesAfter(299)], [1, 1])
  state.buffers = 0
  assert.equal(releasesAfter(1), 2)
  assert.equal(releasesAfter(3600), 2)
  assert.deepEqual(state.resident, 70 * MB)
})

const hasGlibc = 'glibcVersionRuntime' in (process.report.getReport() as { header: object }).header
const canTrim = hasGlibc && process.getBuiltinModule('node:ffi') !== undefined

test('a release returns freed buffers that lie between buffers in use', { skip: !canTrim }, () => {
  // Blocks below 128 KiB have no mapping of their own.
  const program = `import { thisServer } from '${MODULE}'
    let buffers = Array.from({ length: 1000 }, () => Buffer.allocUnsafeSlow(100_000).fill(1))
    const before = process.memoryUsage.rss()
    buffers = buffers.filter((_, index) => index % 20 === 19)
    const alive = setInterval(() => buffers.length, 60_000)
    thisServer().release(() => {
      console.log(before - process.memoryUsage.rss())
      clearInterval(alive)
    })`
  const { stdout, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', program], {
    encoding: 'utf8',
    timeout: 60_000
  })
  assert.ok(Number(stdout) > 50 * MB, `${stdout}${stderr}`)
})

test('a server starts where /proc is hidden, so that Node cannot determine its memory', () => {
  const program = `import { watchLoads } from '${MODULE}'
    const fail = () => { throw new Error('ENOENT: no such file or directory, uv_resident_set_memory') }
    process.memoryUsage = Object.assign(fail, { rss: fail })
    watchLoads()()`
  const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', program], {
    encoding: 'utf8',
    timeout: 60_000
  })
  assert.equal(status, 0, stderr)
})
