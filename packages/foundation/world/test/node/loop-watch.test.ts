import assert from 'node:assert/strict'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { type TestContext, test } from 'node:test'
import threads from 'node:worker_threads'
import { UNUSED_MEMORY_MS } from '@odradek/base'
import { createNodeDisk } from '../../src/node/disk.ts'
import { createNodeLogger } from '../../src/node/logger.ts'
import { BUSY_OPERATIONS, LoopWatch, QUIET } from '../../src/node/loop-watch.ts'
import { replaceBuiltin } from './mocks.ts'

function setUp(t: TestContext, level: 'OFF' | 'INFO') {
  const folder = fs.mkdtempSync(`${tmpdir()}/odradek-watch-`)
  t.after(() => fs.rmSync(folder, { recursive: true }))
  const time = { nowMs: 0 }
  t.mock.method(performance, 'now', () => time.nowMs)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const descriptor = fs.openSync(`${folder}/output`, 'a')
  t.after(() => fs.closeSync(descriptor))
  const watch = new LoopWatch({ logger: createNodeLogger({ level }), descriptor, pauseMs: 2 })
  const complete = (count: number): void => {
    for (let done = 0; done < count; done++) watch.onCompleted()
  }
  return { folder, time, watch, complete }
}

test('only a busy node has small file operations in its event loop, and all of them are watched', async (t) => {
  const { folder, time, watch, complete } = setUp(t, 'OFF')
  const disk = createNodeDisk(undefined, { watch })
  const file = await disk.open(`${folder}/log`, 'create')
  const run = t.mock.method(watch, 'run')
  let round = 0
  const countInLoop = async (): Promise<number> => {
    run.mock.resetCalls()
    await file.write(round++, [Buffer.from('x')])
    assert.equal(await disk.mkdir(`${folder}/${round}`), true)
    await disk.writeFileAtomic(`${folder}/${round}/small`, Buffer.from('y'), { sync: false })
    assert.deepEqual([(await file.stat()).size, String(await disk.readFile(`${folder}/${round}/small`))], [round, 'y'])
    return run.mock.callCount()
  }
  for (; time.nowMs < 5000; time.nowMs += 1001) complete(BUSY_OPERATIONS - 1)
  assert.equal(await countInLoop(), 0)
  for (let count = 0; count < BUSY_OPERATIONS; count++) await file.write(0, [Buffer.from('x')])
  assert.equal(await countInLoop(), 3)
  complete(QUIET.operations)
  t.mock.timers.tick(QUIET.periodMs)
  assert.equal(await countInLoop(), 3)
  t.mock.timers.tick(QUIET.periodMs)
  assert.equal(await countInLoop(), 0)
  await file.close()
})

test('a busy node creates and closes small files in its event loop, and reports their failures', async (t) => {
  const { folder, watch, complete } = setUp(t, 'OFF')
  const disk = createNodeDisk(undefined, { watch })
  const run = t.mock.method(watch, 'run')
  const countInLoop = async (mode: 'create' | 'read', readBytes: number): Promise<number> => {
    run.mock.resetCalls()
    const file = await disk.open(`${folder}/index`, mode)
    await file.read(0, Buffer.alloc(readBytes), 0, readBytes)
    await file.close()
    await assert.rejects(file.stat(), { code: 'EBADF' })
    return run.mock.callCount()
  }

  assert.equal(await countInLoop('create', 8), 0)
  complete(BUSY_OPERATIONS)
  assert.equal(await countInLoop('create', 8), 2)
  assert.equal(await countInLoop('read', 65_537), 0)
  await assert.rejects(disk.open(`${folder}/missing/index`, 'create'), { code: 'ENOENT' })
})

test('a busy node keeps large writes, synced files and isolated directories out of its event loop', async (t) => {
  const { folder, watch, complete } = setUp(t, 'OFF')
  const disk = createNodeDisk(undefined, { watch })
  const isolated = disk.isolate?.([folder]) ?? assert.fail()
  const run = t.mock.method(watch, 'run')
  complete(BUSY_OPERATIONS)
  for (const [used, bytes] of [
    [disk, 65_537],
    [isolated, 1]
  ] as const) {
    const file = await used.open(`${folder}/log`, used === disk ? 'exclusive' : 'create')
    await file.write(0, [Buffer.alloc(bytes - 1), Buffer.alloc(1)])
    await file.close()
    await used.writeFileAtomic(`${folder}/${bytes}`, Buffer.alloc(bytes), { sync: false, isPrivate: true })
    if (process.platform !== 'win32') assert.equal(fs.statSync(`${folder}/${bytes}`).mode & 0o077, 0)
  }
  await disk.writeFileAtomic(`${folder}/synced`, Buffer.alloc(1))
  await isolated.mkdir(`${folder}/new`)
  assert.equal(run.mock.callCount(), 0)
})

test('an operation that holds up the event loop is logged while it lasts', (t) => {
  const { folder, watch, complete } = setUp(t, 'INFO')
  complete(BUSY_OPERATIONS)
  assert.throws(() => watch.run(() => assert.fail()))
  const output = (): string => fs.readFileSync(`${folder}/output`, 'utf8')
  const pause = new Int32Array(new SharedArrayBuffer(4))
  watch.run(() => {
    for (let tries = 0; tries < 6000 && !output().endsWith('\n'); tries++) Atomics.wait(pause, 0, 0, 10)
  })
  t.mock.timers.tick(QUIET.periodMs)
  assert.match(output(), /^(\[\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}\] ERROR A write to the disk has not returned.*\n)+$/)
})

test('the thread of a watch ends after a short spell of work, and one that cannot start is tried once and fails no write', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  t.mock.method(performance, 'now', () => 0)
  const events: string[] = []
  class Worker {
    on = () => ({ unref() {} })
    terminate = () => events.push('end')
    constructor() {
      assert.equal(events.push('start'), 1)
    }
  }
  replaceBuiltin(t, threads, { Worker })
  const watch = new LoopWatch({ logger: { isEnabled: () => true, log: (level) => events.push(level) } })
  for (const operations of [1, 2 * BUSY_OPERATIONS, 1, 2 * BUSY_OPERATIONS]) {
    for (let count = 0; count < operations; count++) watch.run(() => {})
    assert.equal(watch.isBusy, operations > 1)
    t.mock.timers.tick(QUIET.periodMs)
  }
  assert.deepEqual(events, ['start', 'end', 'start', 'WARN'])
})

test('loads with pauses between them share one thread, which ends after a long pause', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  t.mock.method(performance, 'now', () => 0)
  const events: string[] = []
  class Worker {
    on = () => ({ unref() {} })
    terminate = () => events.push('end')
    constructor() {
      events.push('start')
    }
  }
  replaceBuiltin(t, threads, { Worker })
  const watch = new LoopWatch({ logger: { isEnabled: () => true, log: (level) => events.push(level) } })
  const workAndPause = (operations: number, pauseMs: number): void => {
    for (let count = 0; count < operations; count++) watch.run(() => {})
    for (let ms = 0; ms < pauseMs; ms += QUIET.periodMs) t.mock.timers.tick(QUIET.periodMs)
    assert.equal(watch.isBusy, false)
  }

  workAndPause(2 * QUIET.operations, 300_000)
  workAndPause(2 * QUIET.operations, 60_000)
  workAndPause(2 * BUSY_OPERATIONS, 60_000)
  assert.deepEqual(events, ['start'])
  workAndPause(0, UNUSED_MEMORY_MS)
  assert.deepEqual(events, ['start', 'end'])
})
