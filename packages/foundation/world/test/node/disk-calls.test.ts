// The system calls of the real disk: their order, and what follows when one fails. No simulation runs this code.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { describe, type TestContext, test } from 'node:test'
import { createNodeDisk, makeFolder } from '../../src/node/disk.ts'
import { replaceBuiltin, systemError, turn } from './mocks.ts'

const DATA = Buffer.of(1)
const plain = createNodeDisk()
const isolated = createNodeDisk(undefined, { zeroCopy: true }).isolate?.(['/d']) ?? assert.fail()

/** The descriptor of a file is its path. Calls fail by their number, and a call beside another is marked. */
function trace(t: TestContext) {
  const state = { calls: [] as string[], failures: {} as Record<number, string>, running: 0 }
  const call = async (name: string, values: unknown[]) => {
    const mode = name === 'chmod' ? Number(values[1]) : (values[2] as { mode?: number })?.mode
    const line = `${state.running++ > 0 ? 'early ' : ''}${name} ${values[0]}${mode ? ` ${mode.toString(8)}` : ''}`
    const code = state.failures[state.calls.push(line) - 1]
    await turn()
    state.running--
    if (code !== undefined) throw systemError(code)
    return name === 'stat' ? { mode: 0o754, isDirectory: () => true } : values[0]
  }
  const withCallback =
    (name: string) =>
    (...values: unknown[]) => {
      const done = values.pop() as (error: unknown, value?: unknown) => void
      call(name, values).then((value) => done(null, value), done)
    }
  const names = ['open', 'writeFile', 'fsync', 'fdatasync', 'ftruncate', 'fstat', 'read', 'close']
  replaceBuiltin(t, fs, Object.fromEntries(names.map((name) => [name, withCallback(name)])))
  const promised = ['rm', 'rename', 'stat', 'chmod', 'mkdir'].map((name) => [
    name,
    (...values: unknown[]) => call(name, values)
  ])
  replaceBuiltin(t, fs.promises, Object.fromEntries(promised))
  return async (operation: () => Promise<unknown> | undefined, failures: Record<number, string> = {}) => {
    Object.assign(state, { calls: [], failures })
    const outcome = await operation()?.catch(({ code }) => code)
    assert.equal(state.running, 0)
    return [outcome, ...state.calls]
  }
}

describe('the disk of a machine', { skip: process.platform === 'win32' }, () => {
  test('syncs a replacement before its rename and its folder after it, and after a failure only closes', async (t) => {
    const run = trace(t)
    const steps = [
      'rm /d/f.tmp',
      'writeFile /d/f.tmp 600',
      ...['open', 'writeFile', 'fsync', 'close', 'rename'].map((name) => `${name} /d/f.tmp`),
      'open /d',
      'fsync /d',
      'close /d'
    ]
    for (const disk of [plain, isolated]) {
      assert.deepEqual(await run(() => disk.writeFileAtomic('/d/f', DATA)), [undefined, ...steps.slice(2)])
      assert.deepEqual(await run(() => disk.syncDir('/d'), { 1: 'EIO' }), ['EIO', ...steps.slice(-3)])
      for (const unsupported of ['EINVAL', 'EBADF', 'ENOTSUP'])
        assert.deepEqual(await run(() => disk.syncDir('/d'), { 1: unsupported }), [undefined, ...steps.slice(-3)])
      for (const [at, step] of steps.entries()) {
        const closing = at > 2 && /write|sync/.test(step) ? [step.replace(/\w+/, 'close')] : []
        assert.deepEqual(await run(() => disk.writeFileAtomic('/d/f', DATA, { isPrivate: true }), { [at]: 'EIO' }), [
          'EIO',
          ...steps.slice(0, at + 1),
          ...closing
        ])
      }
    }
  })

  test('syncs the renamed file on Windows, where a folder may refuse a sync', async (t) => {
    const run = trace(t)
    t.mock.property(process, 'platform', 'win32')
    assert.deepEqual((await run(() => plain.writeFileAtomic('/d/f', DATA))).slice(-3), [
      'open /d/f',
      'fsync /d/f',
      'close /d/f'
    ])
    assert.deepEqual(await run(() => plain.syncDir('/d'), { 1: 'EPERM' }), [
      undefined,
      'open /d',
      'fsync /d',
      'close /d'
    ])
  })

  test('makes a durable write with O_DSYNC on Linux, and with a sync after it on macOS', async (t) => {
    const calls: string[] = []
    const hasFlag = (flags: number): boolean => (flags & fs.constants.O_DSYNC) !== 0
    type Done = (error: null, value: number) => void
    const record = (line: string, done: Done): void => void (calls.push(line) && setImmediate(done, null, 1))
    replaceBuiltin(t, fs, {
      open: (_: string, flags: number, __: number, done: Done) => record(hasFlag(flags) ? 'O_DSYNC' : 'open', done),
      write: (...values: unknown[]) => record('write', values.at(-1) as Done),
      fdatasync: (_: number, done: Done) => record('fdatasync', done)
    })

    for (const platform of ['linux', 'darwin'] as const) {
      const { mock } = t.mock.property(process, 'platform', platform)
      await (await plain.open('/d/f', 'durable')).write(0, [DATA])
      mock.restore()
    }
    assert.deepEqual(calls, ['O_DSYNC', 'write', 'open', 'write', 'fdatasync'])
  })

  test('reports each failed call of a file, repeats none, and uses no closed descriptor', async (t) => {
    const run = trace(t)
    for (const disk of [plain, isolated]) {
      const file = await disk.open('/d/f', 'write')
      const operations = {
        fdatasync: () => file.sync(),
        ftruncate: () => file.truncate(0),
        fstat: () => file.stat(),
        read: () => file.read(0, DATA, 0, 1),
        close: () => file.close()
      }
      for (const [name, operation] of Object.entries(operations))
        assert.deepEqual(await run(operation, { 0: 'EIO' }), ['EIO', `${name} /d/f`])
      assert.deepEqual(
        [await run(() => file.write(0, [DATA])), await run(operations.fdatasync), await run(operations.close)],
        [['EBADF'], ['EBADF'], ['EIO']]
      )
      await run(async () => {})
    }
  })

  test('does not count the blocks that are reserved for root as free', async (t) => {
    replaceBuiltin(t, fs.promises, {
      statfs: async () => ({ bsize: 2560, frsize: 10, blocks: 9, bfree: 3, bavail: 2 })
    })
    assert.deepEqual(await plain.space('/d'), { freeBytes: 20, totalBytes: 90 })
  })

  test('takes no failure for an absent file, a foreign owner or a lost race', async (t) => {
    const run = trace(t)
    const open = () => isolated.open('/d', 'read').then(({ path }) => path)
    const rows: [() => Promise<unknown> | undefined, Record<number, string>, unknown][] = [
      [() => plain.exists('/d'), { 0: 'ENOTDIR' }, false],
      [() => plain.exists('/d'), { 0: 'EIO' }, 'EIO'],
      [() => plain.exists('/d'), { 0: 'EACCES' }, 'EACCES'],
      [() => plain.makePrivate?.('/d'), { 1: 'EIO' }, 'EIO'],
      [open, { 0: 'EPERM' }, '/d'],
      [open, { 0: 'EIO' }, 'EIO'],
      [() => isolated.mkdir('/d'), { 0: 'ENOENT', 2: 'EEXIST' }, false],
      [() => isolated.mkdir('/d'), { 0: 'ENOENT', 2: 'ENOSPC', 3: 'ENOENT' }, 'ENOSPC']
    ]
    for (const [operation, failures, outcome] of rows)
      assert.equal((await run(operation, failures))[0], outcome, String(operation))
    for (const code of ['EPERM', 'EACCES', 'ENOTSUP', 'ENOSYS', 'EROFS'])
      assert.deepEqual(await run(() => isolated.makePrivate?.('/d'), { 1: code }), [
        undefined,
        'stat /d',
        'chmod /d 700'
      ])
    const folders = new Set(['/'])
    replaceBuiltin(t, fs, {
      statSync: (path: string) => ({ isDirectory: () => folders.has(path) }),
      mkdirSync: (path: string) => assert.ok(!folders.add(path))
    })
    assert.equal(makeFolder('/d'), false)
  })
})
