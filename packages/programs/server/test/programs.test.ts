// The programs of child processes, loaded into this one.
import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { compileFunction, Script } from 'node:vm'
import threads from 'node:worker_threads'
import { Kafka } from '@odradek/client'
import { BatchChecks } from '@odradek/registry-server/batch-checks'
import { Channel, type TaskCalls, type WorkerCalls } from '../src/connect/tasks/channel.ts'
import { startWatchdog } from '../src/connect/tasks/watchdog.ts'
import { fakeParent, fakeTime, occupyPort, temporaryFolder, turn, until } from './fakes.ts'

const LIMITS = { workerPid: 7, memoryBytesMax: 100 }
let loads = 0
const load = (program: string) => import(`../src/${program}.ts?${loads++}`)

function fakeThreads(t: TestContext) {
  const started: { source: string; workerData: unknown }[] = []
  const { Worker } = threads
  t.after(() => Object.assign(threads, { Worker }) && syncBuiltinESMExports())
  threads.Worker = class {
    constructor(source: string, { workerData }: { workerData: unknown }) {
      started.push({ source, workerData })
    }
    unref() {}
  } as never
  syncBuiltinESMExports()
  return started
}

test('the watchdog kills a task that is too large or has no worker, even when it cannot report why', (t) => {
  const started = fakeThreads(t)
  startWatchdog(LIMITS)
  const [{ source, workerData }] = started
  for (const [bytes, ppid, isAlive, expected] of [
    [100, 7, true, []],
    [101, 7, true, ['101', 'SIGKILL']],
    [1, 1, true, ['1', 'SIGKILL']],
    [1, 7, false, ['1', 'SIGKILL']]
  ] as const) {
    const events: unknown[] = []
    const kill = (_: number, signal: unknown) => (signal === 0 ? isAlive || assert.fail() : events.push(signal))
    const writeSync = (_: number, text: string) => events.push(text) && assert.fail('EPIPE')
    const run = () =>
      compileFunction(source, ['require', 'process', 'setInterval'])(
        () => ({ workerData, writeSync }),
        { ppid, kill, memoryUsage: { rss: () => bytes } },
        (check: () => void) => check()
      )
    if (expected.length === 0) run()
    else assert.throws(run, /EPIPE/)
    assert.deepEqual(events, expected)
  }
})

test('the process for task configs reports them or their failure, is watched, and dies with its worker', async (t) => {
  const [{ events, sent }, started] = [fakeParent(t), fakeThreads(t)]
  const entry = join(temporaryFolder(t), 'plugins.mjs')
  writeFileSync(
    entry,
    `export default [{ name: 'plain' }, { name: 'failing', tasks: () => Promise.reject('no tables') }]`
  )
  for (const [name, response] of [
    ['plain', { odradek: 'tasks', tasks: [{}] }],
    ['failing', { odradek: 'error', trace: 'no tables' }]
  ]) {
    events.removeAllListeners()
    const running = load('connect/tasks/configs-program')
    await until(() => events.emit('message', { entry, name, settings: {}, maxTasks: 1, ...LIMITS }))
    await running.then(() => events.emit('disconnect'))
    assert.deepEqual(sent.splice(0), [response, 'SIGKILL'])
    assert.deepEqual(started.pop()?.workerData, LIMITS)
  }
})

test('a task that is stopped while it loads never starts, and its process exits only after the worker knows its outcome', async (t) => {
  const [{ events, sent }, started] = [fakeParent(t), fakeThreads(t)]
  const worker = { 'bootstrap.servers': `127.0.0.1:${await occupyPort(t)}` }
  const value = { ...LIMITS, worker, connector: 'missing', packageFiles: [], providers: {}, connectorSettings: {} }
  for (const isStopped of [true, false]) {
    events.removeAllListeners()
    const running = load('connect/tasks/program')
    await until(() => sent.shift())
    events.emit('message', { odradek: 'result', id: 0, value })
    if (isStopped) events.emit('message', { odradek: 'call', name: 'stop', args: [] })
    await until(() => sent.length > 0)
    assert.match(JSON.stringify(sent.shift()), isStopped ? /"onEnd","args":\[null\]/ : /"onEnd".*missing/)
    assert.ok(['SIGINT', 'SIGTERM', 'disconnect'].every((event) => events.emit(event)))
    events.emit('message', { odradek: 'result', id: 1 })
    assert.deepEqual(await running.then(() => sent.splice(0)), ['SIGKILL', 'exit 0'])
    assert.deepEqual(started.pop()?.workerData, LIMITS)
  }
})

const COUNTING_SOURCE = `export default {
  type: 'source', name: 'count', version: '1',
  async *read({ offsetOf, signal }) {
    const partition = { file: 'a' }
    yield { topic: 't', value: 'v', partition, offset: { next: (await offsetOf(partition)).next + 1 } }
    if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve))
  }
}`

/** Runs the program of a source, whose producer accepts everything. Its worker refuses the call `failing`. */
async function runSource(t: TestContext, { isExactlyOnce = false, isPaused = false, failing = '' }) {
  const [{ events }, file] = [fakeParent(t), join(temporaryFolder(t), 'count.mjs')]
  fakeThreads(t)
  writeFileSync(file, COUNTING_SOURCE)
  const accept = async (_topic: string, _record: object, onResult?: (error: null) => void) => onResult?.(null)
  const producer = new Proxy({}, { get: () => accept })
  const producers = t.mock.method(Kafka.prototype, 'producer', () => producer).mock
  const converter = 'org.apache.kafka.connect.storage.StringConverter'
  const worker = {
    'bootstrap.servers': `127.0.0.1:${await occupyPort(t)}`,
    'key.converter': converter,
    'value.converter': converter
  }
  const calls: string[] = []
  const noting = ['readOffset', 'writeOffsets', 'copyOffsets', 'fence', 'verify', 'onTopics', 'onEnd'].map((name) => [
    name,
    (given = '') => {
      calls.push(`${name} ${given}`.split('\n')[0].trim())
      return name === failing ? Promise.reject(new Error('refused')) : '{"next":7}'
    }
  ])
  const port = Object.assign(new EventEmitter(), { send: (message: unknown) => events.emit('message', message) })
  process.send = (message: unknown) => port.emit('message', message)
  const channel: Channel<WorkerCalls, TaskCalls> = new Channel(port, {
    ...Object.fromEntries(noting),
    assignment() {
      channel.notify('pause', isPaused)
      const exactlyOnce = isExactlyOnce ? { transactionalId: 'id', offsetsTopic: 'offsets' } : undefined
      const task = { id: { connector: 'c', task: 0 }, connector: 'count', settings: {}, connectorSettings: {} }
      return { ...LIMITS, ...task, worker, exactlyOnce, packageFiles: [file], providers: {} }
    }
  })
  const running = load('connect/tasks/program')
  await until(() => producers.callCount() + calls.length > 0)
  const stop = async () => {
    await until(() => calls.some((call) => /^on/.test(call)))
    await Promise.all([channel.call('stop'), running])
    return calls.filter((call) => call !== 'onTopics t')
  }
  return { calls, channel, stop }
}

const [READ, OFFSET] = ['readOffset {"file":"a"}', '{"file":"a"},{"next":8}']

test('a task that was paused while it loaded sends nothing, and stores its offsets before its process exits', async (t) => {
  const { calls, channel, stop } = await runSource(t, { isPaused: true })
  const early = await turn()
    .then(turn)
    .then(() => [...calls])
  channel.notify('pause', false)
  assert.deepEqual(await stop(), [READ, `writeOffsets ${OFFSET}`, 'onEnd'])
  assert.deepEqual(
    [early, calls].map((each) => each.includes('onTopics t')),
    [false, true]
  )
})

for (const [count, failing] of ['fence', 'verify', 'readOffset', 'nothing'].entries())
  test(`an exactly-once task in a process goes no further than its worker lets it when that refuses ${failing}`, async (t) => {
    const { stop } = await runSource(t, { isExactlyOnce: true, failing })
    const steps = ['fence', 'verify', READ, `copyOffsets ${OFFSET}`].slice(0, count + 1)
    assert.deepEqual(await stop(), [...steps, failing === 'nothing' ? 'onEnd' : 'onEnd Error: refused'])
  })

/** Each run of the work uses the next time of `cpuMs` and is stopped, or succeeds when there is none. */
async function loadChecker(t: TestContext, isQuick: boolean) {
  const [{ events, sent }, url] = [fakeParent(t), `http://127.0.0.1:${await occupyPort(t)}`]
  await load('registry/checker-process')
  events.emit('message', { options: { url, isQuick } })
  const pass = fakeTime(t)
  let times: number[] = []
  t.mock.method(process, 'cpuUsage', (before: unknown) => ({
    user: before ? Number(times.shift()) * 1000 : 0,
    system: 0
  }))
  t.mock.method(Script.prototype, 'runInThisContext', () => {
    if (times.length > 0)
      throw Object.assign(new Error(), { code: times[0] < 0 ? 'OTHER' : 'ERR_SCRIPT_EXECUTION_TIMEOUT' })
  })
  const emptyBatch = Object.assign(Buffer.alloc(61), { 11: 49, 16: 2 })
  const check = async (topic: string, cpuMs: number[] = [], waitMs = 0) => {
    times = cpuMs
    events.emit('message', { id: 1, request: { topic, batch: emptyBatch, rules: [{ part: 'value', decodes: true }] } })
    await pass(waitMs)
    const { verdict, isSlow } = sent.pop() as { verdict?: { recordErrors: [] }; isSlow?: boolean }
    return verdict === undefined ? `failed${isSlow ? ' as slow' : ''}` : `${verdict.recordErrors.length} refused`
  }
  return { check, pass }
}

test('the quick checker leaves a slow topic to the other for a minute', async (t) => {
  const { check, pass } = await loadChecker(t, true)
  assert.deepEqual(
    [await check('a', [200]), await check('a'), await check('b')],
    ['failed as slow', 'failed as slow', '0 refused']
  )
  assert.equal(await pass(60_000).then(() => check('a')), '0 refused')
})

test('a record is refused for its own time only, not for a starved machine, an error or a silent registry', async (t) => {
  const { check } = await loadChecker(t, false)
  const rows: [number[], string][] = [
    [[1000], '1 refused'],
    [[999], '0 refused'],
    [[1, 1], 'failed as slow'],
    [[-1], 'failed']
  ]
  for (const [cpuMs, expected] of rows) assert.equal(await check('a', cpuMs), expected)
  t.mock.method(BatchChecks.prototype, 'check', () => new Promise(() => {}))
  assert.equal(await check('a', [], 15_000), 'failed')
})
