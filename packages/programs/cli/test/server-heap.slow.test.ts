// The flags that the launcher sets in a running server. V8 does not promise that they work after its start, so each is
// tried.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { getPriority } from 'node:os'
import { test } from 'node:test'

const moduleOf = (code: string): string => `data:text/javascript,${encodeURIComponent(code)}`
const MiB = 1024 * 1024

/** Runs `body` as the `main` of a server. */
function serve(body: string, flags: readonly string[] = []): { stdout: string; stderr: string } {
  const entry = moduleOf(`import v8 from 'node:v8'
    import { setImmediate, setTimeout } from 'node:timers/promises'
    export async function main() { ${body} }`)
  const program = `import { launch } from '${new URL('../bin/launch.mjs', import.meta.url)}'
    await launch(${JSON.stringify(entry)}, { isServer: true })`
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    [...flags, '--input-type=module', '-e', program, 'server'],
    {
      encoding: 'utf8',
      timeout: 60_000
    }
  )
  assert.equal(status, 0, stderr)
  return { stdout, stderr }
}

/** Prints the largest room of a semi-space under a load whose objects survive a collection. */
const load = `
  const tag = v8.cachedDataVersionTag()
  process.emit('odradek:started')
  while (v8.cachedDataVersionTag() === tag) await setTimeout(5)
  const kept = []
  let largest = 0
  for (let index = 0; index < 4e5; index++) {
    kept[index % 20000] = new Array(100).fill(index)
    if (index % 100 > 0) continue
    await setImmediate()
    const young = v8.getHeapSpaceStatistics().find((space) => space.space_name === 'new_space')
    largest = Math.max(largest, young.space_used_size + young.space_available_size)
  }
  console.log(largest)`

test('the young generation of a server grows to two semi-spaces of 8 MB and no further', () => {
  // V8 reports a collection a turn later, so in a rare run it grows once more. Without the limit it does in every run.
  const bytes = Math.min(...[1, 2, 3].map(() => Number(serve(load).stdout)))
  // The last step may double a size just below the limit.
  assert.ok(bytes > 7.5 * MiB && bytes < 20 * MiB, `${bytes} bytes`)
})

test('the young generation of a server with a large heap grows further', () => {
  const bytes = Number(
    serve(`globalThis.state = Array.from({ length: 2e5 }, () => new Array(100).fill(0)); ${load}`).stdout
  )
  assert.ok(bytes > 20 * MiB, `${bytes} bytes`)
})

test('a size of the young generation that the user has chosen applies', () => {
  const bytes = Number(serve(load, ['--max-semi-space-size=64']).stdout)
  assert.ok(bytes > 20 * MiB, `${bytes} bytes`)
})

test("a server prints Node's warnings, except those about experimental features", () => {
  const { stderr } = serve(`process.emitWarning('hidden', 'ExperimentalWarning'); process.emitWarning('shown')`)
  assert.match(stderr, /Warning: shown/)
  assert.doesNotMatch(stderr, /hidden/)
})

test("V8's threads of a server yield to its event loop and to the threads for files", {
  skip: process.platform !== 'linux'
}, () => {
  const { stdout } = serve(`
    const [fs, os] = [await import('node:fs'), await import('node:os')]
    await fs.promises.stat('/')
    const tag = v8.cachedDataVersionTag()
    process.emit('odradek:started')
    while (v8.cachedDataVersionTag() === tag) await setTimeout(5)
    const threads = fs.readdirSync('/proc/self/task').map((id) => [fs.readFileSync('/proc/self/task/' + id + '/comm', 'utf8'), os.getPriority(+id)])
    console.log(JSON.stringify(threads))`)
  const threads: [string, number][] = JSON.parse(stdout)
  const prioritiesOf = (isV8: boolean) => [
    ...new Set(threads.filter(([name]) => name.includes('V8Worker') === isV8).map(([, nice]) => nice))
  ]
  assert.deepEqual([prioritiesOf(true), prioritiesOf(false)], [[Math.min(getPriority() + 6, 19)], [getPriority()]])
})

test('a short pause after a load starts no collection that would discard optimised code', () => {
  const flags = ['--no-memory-reducer-for-small-heaps', '--memory-reducer-delay-ms=50', '--expose-gc']
  const { stdout, stderr } = serve(
    `const tag = v8.cachedDataVersionTag()
    process.emit('odradek:started')
    while (v8.cachedDataVersionTag() === tag) await setTimeout(5)
    globalThis.kept = Array.from({ length: 4e5 }, (_, index) => ({ index }))
    gc()
    await setTimeout(500)`,
    [...flags, '--trace-memory-reducer']
  )
  assert.deepEqual([stdout, stderr], ['', ''])
})

const IDLE_MEMORY = new URL('../bin/idle-memory.mjs', import.meta.url)
const hasGlibc = 'glibcVersionRuntime' in (process.report.getReport() as { header: object }).header
const canTrim = hasGlibc && process.getBuiltinModule('node:ffi') !== undefined

test('a release keeps optimised code whose class has no instance, and prints no warning', () => {
  const { stdout, stderr } = serve(
    `const { thisServer } = await import('${IDLE_MEMORY}')
    // A large heap is not shrunk after the start.
    globalThis.state = Array.from({ length: 1e5 }, () => new Array(100).fill(0))
    class Request { size = 1 }
    const readSize = (request) => request.size
    const handle = () => readSize(new Request());
    %PrepareFunctionForOptimization(readSize)
    for (let count = 0; count < 50; count++) handle();
    %OptimizeFunctionOnNextCall(readSize)
    handle()
    const garbage = (() => new WeakRef({}))()
    const alive = setInterval(handle, 60_000)
    await setImmediate()
    await thisServer().release()
    clearInterval(alive)
    console.log(garbage.deref(), %ActiveTierIsTurbofan(readSize))`,
    ['--allow-natives-syntax', '--no-memory-reducer']
  )
  assert.deepEqual([stdout, stderr], ['undefined true\n', ''])
})

test('a release returns freed buffers that lie between buffers in use', { skip: !canTrim }, () => {
  // Blocks below 128 KiB have no mapping of their own.
  const { stdout } = serve(`const { thisServer } = await import('${IDLE_MEMORY}')
    let buffers = Array.from({ length: 1000 }, () => Buffer.allocUnsafeSlow(100_000).fill(1))
    const before = process.memoryUsage.rss()
    buffers = buffers.filter((_, index) => index % 20 === 19)
    const alive = setInterval(() => buffers.length, 60_000)
    await thisServer().release()
    clearInterval(alive)
    console.log(before - process.memoryUsage.rss())`)
  assert.ok(Number(stdout) > 50 * MiB, stdout)
})

test('a pending release does not delay the exit', () => {
  const { stdout } = serve(`const { thisServer } = await import('${IDLE_MEMORY}')
    const garbage = (() => new WeakRef({}))()
    thisServer().release()
    process.on('exit', () => console.log(garbage.deref()))`)
  assert.equal(stdout, '{}\n')
})
