import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { type TestContext, test } from 'node:test'
import type { Settings } from '@odradek/connect'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { type Assignment, Channel, type TaskCalls, type WorkerCalls } from '../../src/connect/tasks/channel.ts'
import { createLauncher, requestTaskConfigs } from '../../src/connect/tasks/launcher.ts'
import { assertPending, fakeProcesses, turn } from '../fakes.ts'

const TEXTS = [['{"file":"a"}', '{"position":7}']] as const
const OFFSETS = [{ partition: { file: 'a' }, offset: { position: 7 } }]
const LIMITS = { 'odradek.task.stall.timeout.ms': '12000', 'odradek.task.memory.max.bytes': `${2 ** 30}` }
const plugins = { findPart: () => undefined }
const refuse = (message: string) => () => Promise.reject(Object.assign(new Error(message), { name: 'Refusal' }))

function fakeOffsets() {
  const written: unknown[] = []
  let stored: object | undefined
  return {
    written,
    refresh: () => turn().then(() => (stored = OFFSETS[0].offset)),
    get: async (connector: string, { file }: { file: string }) => (connector + file === 'ca' ? stored : undefined),
    put: async (...values: unknown[]) => void written.push(values)
  }
}

function launch(t: TestContext, exactlyOnce?: object) {
  const [children, world, offsets] = [fakeProcesses(t), new VirtualWorld(), fakeOffsets()]
  const events: unknown[] = []
  const host = { world, worker: LIMITS, plugins, offsets, onTopic: (_: unknown, topic: string) => events.push(topic) }
  const spec = {
    id: { connector: 'c', task: 2 },
    connector: { name: 'p' },
    settings: { a: '1' },
    connectorSettings: { b: '2' },
    exactlyOnce
  }
  const launcher = createLauncher({ worker: LIMITS, providers: { c: '3' }, packageFiles: new Map([['p', ['p.js']]]) })
  const task = launcher(partial(host), partial(spec)) ?? assert.fail()
  const [child] = children
  child.endsAtKill = false
  const port = Object.assign(new EventEmitter(), { send: (message: unknown) => child.emit('message', message) })
  child.on('sent', (message) => port.emit('message', message))
  const calls: TaskCalls = {
    ping() {},
    metrics: async () => [{ name: 'records', value: 1 }],
    health: ({ stalledAfterMs }) => ({ isStalled: stalledAfterMs === 1, isReachable: true, oldest: undefined }),
    pause: (isPaused) => events.push(isPaused),
    stop: () => events.push('stop')
  }
  return {
    launcher,
    world,
    offsets,
    events,
    task,
    child,
    calls,
    channel: new Channel<TaskCalls, WorkerCalls>(port, calls)
  }
}

test('a task gets a process when it has code of a package, or when the worker asks for it', (t) => {
  fakeProcesses(t)
  const isolated = ['none', 'packages', 'all'].map((isolation) => {
    const worker = { 'odradek.task.isolation': isolation }
    const launcher = createLauncher({ worker, providers: {}, packageFiles: new Map([['package', ['p.js']]]) })
    return ['package', 'own'].filter((name) =>
      launcher(partial({ worker, plugins }), partial({ connector: { name }, settings: {} }))
    )
  })
  assert.deepEqual(isolated, [[], ['package'], ['package', 'own']])
})

test('a task that is stopped still stores its offsets, and the stop lasts until its process has exited', async (t) => {
  const { world, offsets, events, task, child, channel } = launch(t)
  assert.deepEqual(await channel.call('assignment'), {
    id: { connector: 'c', task: 2 },
    connector: 'p',
    settings: { a: '1' },
    connectorSettings: { b: '2' },
    providers: { c: '3' },
    worker: LIMITS,
    packageFiles: ['p.js'],
    workerPid: process.pid,
    exactlyOnce: undefined,
    memoryBytesMax: 2 ** 30,
    isDebugLogged: true
  })
  assert.ok(child.options.execArgv?.includes('--max-old-space-size=768'))
  for (const foreign of [null, 'ready', { odradek: 'result', id: 99 }]) await child.report(foreign)
  assert.deepEqual(
    [await channel.call('readOffset', TEXTS[0][0]), await channel.call('readOffset', '{}')],
    [TEXTS[0][1], undefined]
  )
  channel.notify('onTopics', ['x', 'y'])
  task.pause(true)
  const stopping = task.stop()
  await channel.call('writeOffsets', TEXTS)
  await channel.call('onEnd', undefined)
  await assertPending(stopping)
  await child.exit(0)
  assert.deepEqual(events, ['x', 'y', true, 'stop'])
  assert.deepEqual(offsets.written, [['c', OFFSETS]])
  assert.equal(await task.ended, undefined)
  assert.equal(child.isKilled, false)
  assert.equal(world.pendingTimers, 0)
})

test('a task that is stopped before its assignment is killed, which is not a failure', async (t) => {
  const { world, task, child, channel } = launch(t)
  void task.stop()
  await child.exit('SIGKILL')
  await channel.call('assignment')
  assert.equal(child.isKilled, true)
  assert.equal(await task.ended, undefined)
  assert.equal(world.pendingTimers, 0)
})

test('the launcher reports the health of a process from its assignment until its exit', async (t) => {
  const { launcher, task, child, channel } = launch(t)
  const stalled = async (stalledAfterMs: number) =>
    (await launcher.health?.({ stalledAfterMs }))?.map(({ isStalled }) => isStalled)
  assert.deepEqual(await stalled(1), [])
  await channel.call('assignment')
  assert.deepEqual([await stalled(1), await stalled(2)], [[true], [false]])
  await child.exit(0)
  await task.ended
  assert.deepEqual(await stalled(1), [])
})

test('a cancelled task stores no more offsets, and fails whatever it still reports', async (t) => {
  const { offsets, task, child, channel } = launch(t)
  task.cancel()
  await channel.call('writeOffsets', TEXTS)
  await channel.call('onEnd', undefined)
  await child.exit(0)
  assert.deepEqual(
    [child.isKilled, offsets.written, (await task.ended)?.message],
    [true, [], 'the task did not stop in time, and was cancelled']
  )
})

test("an exactly-once task uses its own offsets, and learns of each of the worker's failures", async (t) => {
  const names = { transactionalId: 'id', offsetsTopic: 'topic' }
  const copied: unknown[] = []
  const offsets = { refresh: refuse('read'), put: refuse('write') }
  const { channel } = launch(t, {
    ...names,
    offsets,
    fence: refuse('fence'),
    verify: refuse('verify'),
    copy: (each: unknown) => copied.push(each)
  })
  await channel.call('copyOffsets', TEXTS)
  assert.deepEqual((await channel.call('assignment')).exactlyOnce, names)
  assert.deepEqual(copied, [OFFSETS])
  const calls = [
    channel.call('readOffset', '{}'),
    channel.call('writeOffsets', TEXTS),
    channel.call('fence'),
    channel.call('verify')
  ]
  assert.deepEqual(
    await Promise.all(calls.map((call) => call.catch(String))),
    ['read', 'write', 'fence', 'verify'].map((name) => `Refusal: ${name}`)
  )
})

for (const [name, how, expected] of [
  ['exits by itself', 0, /exited \(exit code 0\)$/],
  ['is aborted', 'SIGABRT', /heap may have outgrown/],
  ['is trapped', 'SIGTRAP', /heap may have outgrown/],
  ['is aborted on Windows', 134, /heap may have outgrown/],
  ['takes too much memory', 'SIGKILL', /used 1234 bytes/],
  ['reports an error', 0, /^Error: its own$/]
] as const)
  test(`a task whose process ${name} fails with that reason`, async (t) => {
    const { task, child, channel } = launch(t)
    if (name.includes('memory')) for (const part of ['12', '34']) child.stdio[4].emit('data', part)
    if (name.includes('error')) await channel.call('onEnd', 'Error: its own\n at line').then(() => task.cancel())
    await child.exit(how)
    assert.match(String((await task.ended)?.message), expected)
  })

test('only a task that leaves a ping unanswered for the whole timeout is killed', async (t) => {
  const { world, task, child, channel, calls } = launch(t)
  let pong = () => {}
  calls.ping = () => new Promise<void>((resolve) => (pong = resolve))
  await channel.call('assignment')
  await world.advance(11_000)
  pong()
  await turn()
  await world.advance(12_999)
  assert.equal(child.isKilled, false)
  assert.equal(world.lines.length, 2)
  await world.advance(1)
  await child.exit('SIGKILL')
  assert.match(String(await task.ended), /blocked the event loop/)
  assert.equal(child.isKilled, true)
  assert.equal(world.pendingTimers, 0)
})

test('the process for task configs is killed after any outcome, and the messages of its libraries are ignored', async (t) => {
  const [children, world] = [fakeProcesses(t), new VirtualWorld()]
  const rows: [() => unknown, RegExp, Settings?][] = [
    [() => children[0].report({ odradek: 'tasks', tasks: [{ a: '1' }] }), /^\[{"a":"1"}\]$/],
    [() => children[0].report({ odradek: 'error', trace: 'no tables' }), /^Error: no tables/],
    [() => children[0].exit(2), /exit code 2/],
    [() => world.advance(30_000), /longer than 30000 ms/],
    [() => world.advance(12_000), /longer than 12000 ms/, LIMITS]
  ]
  for (const [act, expected, worker = {}] of rows) {
    const call = { entry: 'p.js', name: 'p', settings: {}, maxTasks: 2 }
    const outcome = requestTaskConfigs(partial(world), worker, call).then(JSON.stringify, String)
    assertFields(children[0].take(), [{ ...call, workerPid: process.pid }])
    for (const foreign of ['ready', null, { type: 'metrics' }]) await children[0].report(foreign)
    await act()
    assert.match(await outcome, expected)
    assert.equal(children.pop()?.isKilled, true)
    assert.equal(world.pendingTimers, 0)
  }
})

test('calls that end out of order each get their own result', async (t) => {
  const { channel } = launch(t, { fence: () => turn().then(refuse('fence')), verify: async () => {} })
  const [first, slow] = [channel.call('verify'), channel.call('fence').catch(String)]
  await first
  assert.deepEqual(await Promise.all([slow, channel.call('verify')]), ['Refusal: fence', undefined])
})

test('a built-in connector gets a process with the files of its transforms, predicates and converters', async (t) => {
  const children = fakeProcesses(t)
  const worker = { 'key.converter': 'a', 'value.converter': 'unused' }
  const settings = {
    'value.converter': 'b',
    transforms: 'x,y',
    'transforms.y.type': 'c',
    predicates: 'z',
    'predicates.z.type': 'd'
  }
  const packageFiles = new Map([...'abcd', 'unused'].map((name) => [name, [name]]))
  const host = { world: new VirtualWorld(), worker, plugins: { findPart: (_: string, name: string) => ({ name }) } }
  createLauncher({ worker, providers: {}, packageFiles })(
    partial(host),
    partial({ id: {}, connector: { name: 'own' }, settings })
  )
  await children[0].report({ odradek: 'call', id: 0, name: 'assignment', args: [] })
  assert.deepEqual(children[0].take<{ value: Assignment }>().at(-1)?.value.packageFiles, [...'abcd'])
})

test('the metrics of a task come from its process, and the final ones outlast it', async (t) => {
  const { task, child, channel } = launch(t)
  assert.deepEqual(await task.metrics?.(), [])
  await channel.call('assignment')
  assert.deepEqual(await task.metrics?.(), [{ name: 'records', value: 1 }])
  await channel.call('onFinalMetrics', [{ name: 'records', value: 2 }])
  await child.exit(0)
  assert.deepEqual(await task.metrics?.(), [{ name: 'records', value: 2 }])
})

test("a task's process learns whether a failed offset lookup is retriable", async (t) => {
  const { offsets, channel } = launch(t)
  await channel.call('assignment')
  for (const retriable of [true, undefined]) {
    offsets.refresh = () => Promise.reject(Object.assign(new Error('timed out'), { retriable }))
    const error = await channel.call('readOffset', '{}').catch((thrown) => thrown)
    assert.deepEqual([error.message, error.retriable], ['timed out', retriable])
  }
})
