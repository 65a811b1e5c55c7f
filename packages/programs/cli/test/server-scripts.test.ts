// Runs alone, because it replaces functions of Node.
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import files from 'node:fs/promises'
import module from 'node:module'
import { tmpdir } from 'node:os'
import { basename, join, relative } from 'node:path'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import v8 from 'node:v8'

/** On Windows the temporary folder may be on another drive than the scripts, and a file has no numeric owner. */
const POSIX = { skip: process.platform === 'win32' }
const SAVED = ['write wx 600 flushed', 'rename']
let starts = 0

function setUp(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-scripts-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const script = join(folder, 'a.js')
  writeFileSync(script, '(exports) => { exports.value = 7 }')
  t.mock.method(module, 'getCompileCacheDir', () => folder)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const state = { calls: [] as string[], failing: '', written: Buffer.alloc(0) }
  const note = async (call: string) => {
    await Promise.resolve()
    state.calls.push(call)
    if (call === state.failing) throw new Error('ENOSPC')
  }
  t.mock.method(files, 'writeFile', async (_: string, bytes: Buffer, { flag = '', mode = 0, flush = false }) => {
    await note(`write ${flag} ${mode.toString(8)}${flush ? ' flushed' : ''}`)
    state.written = Buffer.from(bytes)
  })
  t.mock.method(files, 'rename', (_: string, to: string) => note('rename').then(() => writeFileSync(to, state.written)))
  t.mock.method(files, 'rm', (path: string) =>
    note(`remove ${basename(path).endsWith(`.${process.pid}`) ? 'temporary' : path}`)
  )
  /** Returns what a new process does to the cache. */
  async function start(failing = '', whileStarting?: () => unknown): Promise<string[]> {
    const { loadScript } = await import(`../src/server-scripts.ts?${starts++}`)
    Object.assign(state, { calls: [], failing })
    assert.deepEqual(loadScript(relative(join(import.meta.dirname, '../scripts'), script)), { value: 7 })
    whileStarting?.()
    ;(process as NodeJS.EventEmitter).emit('odradek:started')
    t.mock.timers.runAll()
    await setImmediate()
    return state.calls
  }
  const caches = () => readdirSync(folder).flatMap((name) => (name === 'a.js' ? [] : join(folder, name)))
  return { start, script, caches }
}

// A script that V8 remembers from this process would be taken without a look at its cache.
v8.setFlagsFromString('--no-compilation-cache')

test('a cache is written once, and again when it is unusable or its script was edited', POSIX, async (t) => {
  const { start, script, caches } = setUp(t)
  assert.deepEqual([await start(), await start()], [SAVED, []])
  const [cache] = caches()
  writeFileSync(cache, readFileSync(cache).fill(0))
  assert.deepEqual([await start(), await start()], [SAVED, []])
  utimesSync(script, 1, 1)
  assert.deepEqual(await start(), SAVED)
})

test('the cache of another user is not run', POSIX, async (t) => {
  const { start } = setUp(t)
  await start()
  t.mock.method(process as { geteuid(): number }, 'geteuid', () => -1)
  assert.deepEqual(await start(), SAVED)
})

test('no cache appears when it cannot be written whole, or after a flag of V8 has changed', POSIX, async (t) => {
  const { start, caches } = setUp(t)
  assert.deepEqual(await start(SAVED[0]), [SAVED[0], 'remove temporary'])
  assert.deepEqual(await start('rename'), [...SAVED, 'remove temporary'])
  const { mock } = t.mock.method(v8, 'cachedDataVersionTag', () => 1)
  assert.deepEqual(await start('', () => mock.mockImplementation(() => 2)), [])
  assert.deepEqual(caches(), [])
})
