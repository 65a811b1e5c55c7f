// The folders of tasks: when they are locked, reported and deleted, and what a failing call leaves of them.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { FakeCalls } from '@odradek/testkit/fake-calls'
import { partial } from '@odradek/testkit/partial'
import type { World } from '@odradek/world'
import { readOptions, type StreamsOptions } from '../../src/runtime/options.ts'
import { DiskStorage } from '../../src/state/disk/disk-storage.ts'
import { StateFolder } from '../../src/state/disk/state-folder.ts'
import { MemoryStorage } from '../../src/state/task-storage.ts'

const [KNOWN, FRESH] = ['A', 'B'].map((letter) => letter.repeat(22))
const BUSY = { code: 'EBUSY' }
const DELETION = ['disk.lock', 'disk.removeTree', 'disk.removeTree', 'release']

/** The task 0_0 has a file that is one second old, and 0_1 has none. */
function createDisk(size = 4096) {
  const calls = new FakeCalls()
  const mtimeMs = calls.world.clock.now() - 1000
  const file = calls.client('file', { stat: () => ({ size }), read() {}, close() {} })
  const disk = calls.client('disk', {
    mkdir() {},
    readdir: () => ['app', '0_0', '0_1'],
    exists: (path: string) => !path.includes('0_1'),
    stat: () => ({ mtimeMs }),
    open: () => file,
    lock: () => ({ release: calls.method('release') }),
    readFile: () => KNOWN,
    writeFileAtomic() {},
    removeTree() {}
  })
  return { calls, disk, world: partial<World>({ ...calls.world, disk }) }
}

function createFolder(t: TestContext, options: StreamsOptions = {}, size?: number) {
  const { calls, disk, world } = createDisk(size)
  t.mock.method(
    DiskStorage,
    'open',
    calls.method('storage.open', () => ({
      offsetSum: 7,
      storeNames: () => [],
      unloggedStores: () => [],
      close: calls.method('storage.close')
    }))
  )
  const folder = new StateFolder(
    world,
    readOptions({ applicationId: 'app', stateDir: '/state', stateCleanupDelayMs: 5000, ...options }).settings
  )
  /** The changes of a step, which must all have ended with it. */
  const changes = async (step: () => Promise<unknown>): Promise<string[]> => {
    calls.clear()
    await calls.complete(step())
    return calls.trace(/lock|remove|release|storage|done/).filter((name) => name !== 'done')
  }
  return { calls, disk, folder, changes }
}

for (const [name, ageMs, size, expected, offsetSum] of [
  ['healthy', -1, 4096, ['disk.lock', 'storage.open', 'storage.close'], 7],
  ['young', 2000, 4096, ['disk.lock', 'storage.open', 'storage.close'], 7],
  ['old', 1000, 4096, DELETION, undefined],
  ['truncated', -1, 10, ['disk.lock', 'release'], 0],
  ['unreadable', -1, 4096, ['disk.lock', 'release'], 0]
] as const)
  test(`startup reports the offset sum ${offsetSum} for a file that is ${name}`, async (t) => {
    const { calls, folder, changes } = createFolder(t, { stateCleanupDirMaxAgeMs: ageMs }, size)
    for (const call of ['release', 'storage.close']) calls.slow(call, 50)
    if (name === 'unreadable') calls.fail('file.read')
    assert.deepEqual(await changes(() => folder.start(FRESH)), ['disk.lock', ...expected])
    assert.deepEqual(
      calls.trace().filter((call) => call.startsWith('&')),
      []
    )
    assert.deepEqual(calls.count('file.close'), calls.count('disk.open'))
    assert.deepEqual(folder.offsetSums(), offsetSum === undefined ? [] : [['0_0', offsetSum]])
    assert.deepEqual(await changes(() => folder.close()), ['release'])
  })

test('only the instance with the lock gets the stored id, and an id that cannot be stored fails startup', async (t) => {
  const { calls, disk, folder } = createFolder(t)
  calls.fail('disk.lock', BUSY)
  assert.deepEqual(await calls.complete(folder.start(FRESH)), FRESH)
  assert.deepEqual(folder.offsetSums(), [])
  calls.fail('disk.readdir', { code: 'EACCES' })
  assert.equal(await calls.complete(folder.start(FRESH)), KNOWN)
  disk.readFile = calls.method('disk.readFile', () => '')
  calls.fail('disk.writeFileAtomic')
  await assert.rejects(calls.complete(folder.start(FRESH)), /writeFileAtomic fails/)
})

test('stores are deleted once, after their delay, and not while they are open', async (t) => {
  const { calls, folder, changes } = createFolder(t)
  const cleanAfter = (ms: number) => calls.pass(ms).then(() => changes(() => folder.deleteUnused()))
  await calls.complete(folder.start(FRESH))
  const storage = await calls.complete(folder.openTask('0_0', []))
  assert.deepEqual(await cleanAfter(6000), [])
  calls.fail('storage.close')
  const closing = folder.closeTask('0_0', storage)
  assert.equal(folder.isInUse('0_0'), true)
  await assert.rejects(calls.complete(closing))
  assert.deepEqual(
    [folder.isInUse('0_0'), await cleanAfter(4000), await cleanAfter(1000), await cleanAfter(0)],
    [false, [], DELETION, []]
  )
  await calls.complete(folder.closeTask('0_0', storage))
  calls.fail('disk.lock', BUSY)
  assert.deepEqual(await cleanAfter(6000), ['disk.lock'])
  await calls.complete(folder.closeTask('0_0', storage))
  calls.fail('disk.removeTree')
  await assert.rejects(cleanAfter(6000), /removeTree fails/)
  assert.equal(calls.count('release'), 1)
})

test('stores that are still closing when their delay ends are deleted afterwards', async (t) => {
  const { calls, folder, changes } = createFolder(t, { stateCleanupDelayMs: 0 })
  const storage = await calls.complete(folder.openTask('0_0', []))
  const finishClosing = calls.hold('storage.close')
  const closing = folder.closeTask('0_0', storage)
  await calls.complete(folder.deleteUnused())
  finishClosing()
  await calls.complete(closing)
  assert.deepEqual(await changes(() => folder.deleteUnused()), DELETION)
})

test('global stores stay in memory without their lock or lmdb, but not after another failure', async (t) => {
  const { calls, folder } = createFolder(t)
  for (const [call, code] of [
    ['disk.lock', 'EBUSY'],
    ['storage.open', 'INVALID_CONFIG']
  ]) {
    calls.fail(call, { code })
    assert.ok((await calls.complete(folder.openGlobal())) instanceof MemoryStorage)
  }
  for (const call of ['disk.mkdir', 'storage.open']) {
    calls.fail(call)
    await assert.rejects(calls.complete(folder.openGlobal()), /fails/)
  }
})

test('a task waits ten seconds for its lock, and keeps a truncated file that no changelog can replace', async () => {
  const { calls, world } = createDisk(10)
  const open = (...unlogged: string[]) => calls.complete(DiskStorage.open(world, '/dev/null/0_0', { unlogged }))
  calls.fail('disk.lock', BUSY, 105)
  await assert.rejects(open('s'), /used by another instance/)
  assert.ok(calls.nowMs >= 10_000)
  await assert.rejects(open('s'), /no changelog has the content of s/)
  calls.fail('disk.removeTree')
  await assert.rejects(open(), /removeTree fails/)
  assert.deepEqual(calls.trace(/remove|release|done/), [
    'done',
    'release',
    'done',
    'disk.removeTree',
    'release',
    'done'
  ])
})

test('each task is in use or reported by itself, and its file learns of its stores without a changelog', async (t) => {
  const { calls, folder } = createFolder(t)
  await calls.complete(folder.start(FRESH))
  const storage = await calls.complete(folder.openTask('0_1', []))
  await calls.complete(folder.openTask('0_2', ['u']))
  await calls.complete(folder.closeTask('0_1', storage))
  assert.equal(folder.isInUse('0_1'), false)
  assert.equal(folder.isInUse('0_2'), true)
  assert.deepEqual(Object.fromEntries(folder.offsetSums()), { '0_0': 7, '0_1': 7 })
  assert.deepEqual(calls.args('storage.open', 2).at(-1), { unlogged: ['u'] })
})
