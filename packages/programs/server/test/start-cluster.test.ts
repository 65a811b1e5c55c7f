import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { freePort } from '@odradek/testkit/ports'
import type { NodeTask } from '../src/broker-process.ts'
import { checkClusterData } from '../src/cluster-data.ts'
import { isInUse } from '../src/free-port.ts'
import { type ClusterOptions, startCluster } from '../src/start-cluster.ts'
import { assertPending, fakeProcessEvents, fakeProcesses, fakeTime, temporaryFolder, until } from './fakes.ts'

const host = '127.0.0.1'
const STARTED = {
  type: 'started',
  plan: { access: { brokers: '' }, registry: { client: {} }, http: {}, hostNames: [] }
}
const used = (id: number) => [`node-${id}/meta.properties`, `node-${id}/__cluster_metadata-0/quorum-state`]

function folderWith(t: TestContext, files: readonly string[]): string {
  const root = temporaryFolder(t)
  for (const file of files) {
    mkdirSync(dirname(join(root, file)), { recursive: true })
    writeFileSync(join(root, file), file.endsWith('state') ? '"voterId"'.repeat(3) : 'cluster.id=kept')
  }
  return root
}

async function begin(t: TestContext, options: Partial<ClusterOptions> = {}) {
  const [children, signals, pass] = [fakeProcesses(t), fakeProcessEvents(t), fakeTime(t)]
  t.mock.method(process.stderr, 'write', () => true)
  const started = Promise.withResolvers<unknown>()
  const code = startCluster({
    brokers: 3,
    port: 9092,
    host: undefined,
    data: folderWith(t, [1, 2].flatMap(used)),
    isEphemeral: false,
    overrides: new Map(),
    logLevel: 'OFF',
    defaultConsole: { host, port: 0 },
    onStarted: started.resolve,
    ...options
  })
  await until(() => children.length === 3)
  const serve = () => Promise.all([started.promise, ...children.map((child) => child.report(STARTED))])
  const finish = async () => {
    for (const child of children.filter(({ hasEnded }) => !hasEnded)) {
      await assertPending(code)
      assert.deepEqual(child.take(), [{ type: 'stop' }])
      await child.exit(0)
    }
    return await code
  }
  return { children, pass, code, started: started.promise, serve, finish, signal: () => signals.emit('SIGTERM') }
}

test('a broker that exits during startup stops the others, with exit code 1', async (t) => {
  const { children, started, finish } = await begin(t)
  await children[0].report(STARTED)
  await children[1].report({ type: 'metrics' })
  await children[1].exit('SIGKILL')
  assert.equal(await finish(), 1)
  assert.equal(children.length, 3)
  await assertPending(started)
})

test('a signal during startup stops the brokers, and one that comes over a second later kills them', async (t) => {
  const { children, pass, code, signal } = await begin(t)
  for (const ms of [0, 1001]) {
    signal()
    await pass(ms)
    assert.ok(children.every(({ isKilled, sent }) => !isKilled && sent.length === 1))
  }
  signal()
  assert.equal(await code, 0)
})

for (const [how, expected] of [
  ['SIGKILL', 0],
  [1, 1]
] as const)
  test(`a killed broker is restarted without formatting, and stays down when that restart exits with ${how}`, async (t) => {
    const defaultConsole = { host, port: await freePort() }
    const { children, pass, serve, finish, signal } = await begin(t, { defaultConsole })
    await serve()
    await pass(10_000)
    await children[1].exit('SIGKILL')
    for (const [index, clusterId] of [
      [1, 'kept'],
      [3, undefined]
    ] as const) {
      await children[index].report({ type: 'loaded' })
      const [task] = children[index].take<NodeTask>()
      assert.deepEqual([task.clusterId, new Map(task.overrides).get('node.id')], [clusterId, '2'])
    }
    await children[3].exit(how)
    assert.deepEqual(children[0].sent, [])
    signal()
    assert.deepEqual([await finish(), children.length, await isInUse(defaultConsole)], [expected, 4, false])
  })

for (const isEphemeral of [false, true])
  test(`a broker that ${isEphemeral ? 'had its data in memory' : 'ends right after its start'} stays down`, async (t) => {
    const { children, pass, serve, finish, signal } = await begin(t, { isEphemeral })
    await pass(60_000)
    await serve()
    await pass(isEphemeral ? 60_000 : 9_999)
    await children[0].exit()
    signal()
    assert.equal(await finish(), 0)
    assert.equal(children.length, 3)
  })

test('the registry audits through a broker that is up, and stops before the brokers', async (t) => {
  const defaultRegistry = { host, port: await freePort() }
  const { children, serve, finish, signal } = await begin(t, { defaultRegistry })
  await serve()
  await children[0].exit()
  connect(defaultRegistry).resume()
  await until(() => children.length === 4)
  const [registry] = children.splice(3)
  await registry.report({ event: 'e' })
  signal()
  await until(() => registry.sent.includes('stop'))
  const sent = children.map((child) => child.take())
  await registry.exit(0)
  await finish()
  assert.deepEqual(sent, [[], [{ type: 'audit', event: 'e' }], []])
})

test('a data folder is refused when it is foreign, has other controllers, or has lost a disk', async (t) => {
  const rows: [string[], number, RegExp][] = [
    [['lost+found/x'], 3, /^undefined$/],
    [['node-1/.lock'], 3, /^undefined$/],
    [['photo'], 3, /holds other files/],
    [['meta.properties'], 3, /single broker/],
    [['node-1/meta.properties', 'node-3/.lock'], 3, /^kept$/],
    [['node-1/meta.properties', 'node-2/meta.properties'], 3, /^kept$/],
    [['node-1/meta.properties', 'node-2/meta.properties', 'node-1/orders-0/x'], 3, /cluster of 2 brokers/],
    [[1, 2].flatMap(used), 4, /^kept$/],
    [[1, 2].flatMap(used), 2, /cluster of 3 brokers/],
    [[1, 2, 4].flatMap(used), 3, /cluster of 4 brokers/],
    [[3, 4].flatMap(used), 4, /most of its controllers/],
    [[...used(1), 'node-3/meta.properties', 'node-2/lost+found/x'], 3, /No meta.properties in .*node-2/]
  ]
  for (const [files, brokers, expected] of rows)
    assert.match(await checkClusterData(folderWith(t, files), brokers).then(String, String), expected)
})

test('a broker is restarted any number of times, unless its last uptime was short', async (t) => {
  const { children, pass, serve, finish, signal } = await begin(t)
  await serve()
  for (const [index, lifeMs] of [10_000, 10_000, 9_999].entries()) {
    await children[2 + index].report(STARTED).then(() => pass(lifeMs))
    await children[2 + index].exit()
  }
  signal()
  assert.equal(await finish(), 0)
  assert.equal(children.length, 5)
})
