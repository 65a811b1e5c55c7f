import assert from 'node:assert/strict'
import fs, { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import type { BrokerServer } from '@odradek/broker'
import { type AlterPartitionReassignmentsRequest, ErrorCode } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import { freePort } from '@odradek/testkit/ports'
import { createMemoryDisk, createNodeWorld } from '@odradek/world/node'
import type { NodeTask } from '../src/broker-process.ts'
import { CoreBroker } from '../src/cores/core-broker.ts'
import { CoreNode } from '../src/cores/core-node.ts'
import { drain, unregister } from '../src/cores/drain.ts'
import { checkCoreFolders, formatCoreFolders, removeCoreFolders } from '../src/cores/folders.ts'
import { markedCores } from '../src/cores/markers.ts'
import { collectMetrics } from '../src/cores/metrics.ts'
import { formatNewDirectories } from '../src/format.ts'
import { isInUse } from '../src/free-port.ts'
import {
  assertPending,
  fakeProcesses,
  fakeTime,
  nodeConfig,
  occupyPort,
  shareMocks,
  temporaryFolder,
  turn,
  until
} from './fakes.ts'

const [SERVE, STOP] = [{ type: 'serve' }, { type: 'stop' }]
const DRAIN = { type: 'drain', brokerIds: [1001003] } as const
const UNREGISTER = { ...DRAIN, type: 'unregister' }
const REGISTERED = { type: 'registered', clusterId: 'c', voters: ['127.0.0.2:9093'] }
const host = '127.0.0.1'
const port = await freePort()
const METRICS = { 'odradek.metrics.listener': `${host}:${port + 3}` }
const quiet = createNodeWorld({ logLevel: 'OFF' })
const failDisk = async (): Promise<never> => Promise.reject(Object.assign(new Error('EIO'), { code: 'EIO' }))

async function planNode(t: TestContext, { leaving = [] as number[], isEphemeral = false, settings = {} } = {}) {
  const root = temporaryFolder(t)
  const data = join(root, 'data')
  const world = createNodeWorld({ logLevel: 'OFF', disk: isEphemeral ? createMemoryDisk() : undefined })
  const config = nodeConfig({ 'log.dirs': data, 'odradek.cores.port.step': '2', ...settings }, port)
  await formatNewDirectories(world, config)
  const plan = () =>
    CoreNode.plan({
      properties: {},
      overrides: new Map([['log.dirs', data]]),
      world,
      config,
      count: 2,
      leaving,
      isEphemeral,
      memoryBytes: 2 ** 30
    })
  const [node, children, pass] = [await plan(), fakeProcesses(t), fakeTime(t)]
  const serve = async () => {
    const starting = node.start()
    await until(() => children.length === 1)
    await children[0].report(REGISTERED)
    await until(() => children.length === 2 + leaving.length)
    assert.deepEqual(children[0].take(), [], 'the first broker serves last')
    for (let index = 1; index < children.length; index++) await children[index].report({ type: 'started', plan: index })
    assert.deepEqual(children[0].take(), [SERVE])
    await children[0].report({ type: 'started', plan: 0 })
    assert.deepEqual(await starting, [0, 1])
    return children
  }
  return { root, data, world, plan, node, children, pass, serve }
}

test('a further core also asks the voters that the first broker knows', async (t) => {
  const { serve } = await planNode(t, { isEphemeral: true })
  const [, second] = await serve()
  await second.report({ type: 'loaded' })

  assert.match(JSON.stringify(second.take()), /"controller.quorum.bootstrap.servers","[^"]+,127.0.0.2:9093"/)
})

test('the first broker serves last and stops last, and then the port of the metrics is free', async (t) => {
  const { root, node, children, pass, serve } = await planNode(t, { isEphemeral: true, settings: METRICS })
  const [first, second] = await serve()
  await second.report({ type: 'loaded' })
  assertFields(second.take(), [{ clusterId: 'c', isCore: true, isEphemeral: true, brokers: 2 }])
  const stopping = node.stop()
  await turn()
  assert.deepEqual(first.take(), [])
  assert.deepEqual(second.take(), [STOP])
  await second.exit(0)
  assert.deepEqual([first.take(), await isInUse({ host, port: port + 3 })], [[STOP], true])
  await assertPending(stopping)
  await first.exit(0)
  await stopping
  await pass(60_000)
  await assertPending(node.failed)
  assert.deepEqual([children.length, readdirSync(root), await isInUse({ host, port: port + 3 })], [2, [], false])
})

test('a port in use, a collision or a foreign folder stops a node before any broker starts', async (t) => {
  await assert.rejects(
    planNode(t, { settings: { 'odradek.cores.port.step': '1' } }),
    /already used by listener CONTROLLER/
  )
  const { data, plan, node, children } = await planNode(t, { leaving: [3], settings: METRICS })
  mkdirSync(`${data}-core-3/photos`, { recursive: true })
  await assert.rejects(plan(), { code: 'DATA_DIR_FOREIGN' })
  for (const core of [3, 1]) {
    await occupyPort(t, port + 2 * (core - 1))
    await assert.rejects(plan(), new RegExp(`core ${core} .* in use`))
  }
  await occupyPort(t, port + 3)
  await assert.rejects(node.start(), /odradek.metrics.listener/)
  assert.deepEqual([children, markedCores(data)], [[], []])
})

test('a node that is stopped before its first broker starts leaves no process and no port', async (t) => {
  const { node, children } = await planNode(t, { isEphemeral: true, settings: METRICS })
  await Promise.all([node.start(), node.stop()])
  assert.deepEqual([children, await isInUse({ host, port: port + 3 })], [[], false])
})

test('a node that is stopped before its first broker registers starts no other', async (t) => {
  const { node, children } = await planNode(t, { isEphemeral: true })
  void node.start()
  await until(() => children.length === 1)
  void node.stop()
  await children[0].report(REGISTERED)
  assert.equal(children.length, 1)
})

test('a node fails when the folder of a core cannot be formatted, and does not mark that folder', async (t) => {
  const { data, world, node, children } = await planNode(t)
  void node.start()
  await until(() => children.length === 1)
  t.mock.method(world.disk, 'mkdir', failDisk)
  await children[0].report(REGISTERED)
  await assert.rejects(node.failed, /EIO/)
  assert.equal(children.length, 1)
  assert.deepEqual(markedCores(data), [])
})

test('a node in memory fails with any of its brokers, and audits through one that is up', async (t) => {
  const { node, children, pass, serve } = await planNode(t, { isEphemeral: true })
  await (await serve())[0].exit('SIGKILL')
  await assert.rejects(node.failed, { code: 'BROKER_ENDED', message: /SIGKILL.* in-memory data is lost/ })
  await pass(60_000)
  node.audit('event' as never)
  assert.deepEqual(
    children.map((child) => child.take()),
    [[], [{ type: 'audit', event: 'event' }]]
  )
})

test('a core that leaves serves until it is drained, and keeps its folder until the cluster has forgotten it', async (t) => {
  const { data, children, pass, serve } = await planNode(t, { leaving: [3] })
  const [first, staying, leaving] = await serve()
  for (const [child, core, cordoned] of [
    [staying, 2, undefined],
    [leaving, 3, '*']
  ] as const) {
    await child.report({ type: 'loaded' })
    const [{ overrides, brokers }] = child.take<NodeTask>()
    const settings = new Map(overrides)
    assert.deepEqual(settings.get('cordoned.log.dirs'), cordoned)
    assert.equal(settings.get('log.dirs'), `${data}-core-${core}`)
    assert.equal(brokers, 3)
  }
  const respond = async (request: object, obstacle?: string) => {
    assert.deepEqual(first.take(), [request])
    assert.deepEqual(markedCores(data), [2, 3])
    await first.report({ type: 'progress', obstacle })
    assert.deepEqual(first.sent, [])
  }
  await respond(DRAIN, 'a partition must move')
  await pass(250)
  assert.deepEqual(leaving.take(), [])
  await respond(DRAIN)
  assert.deepEqual(leaving.take(), [STOP])
  await leaving.exit(0)
  await respond(UNREGISTER, 'a new partition must move')
  await pass(10_000)
  await respond(DRAIN)
  assert.deepEqual(children[3].take(), [STOP])
  await children[3].exit(0)
  await respond(UNREGISTER)
  await until(() => !existsSync(`${data}-core-3`))
  assert.deepEqual(markedCores(data), [2])
  assert.equal(children.length, 4)
  assert.deepEqual(staying.take(), [])
})

for (const step of ['an unfinished drain', 'the last step of a drain', 'the removal'])
  test(`a node that stops during ${step} keeps the folder of the leaving core, and does not restart it`, async (t) => {
    const { data, node, children, pass, serve } = await planNode(t, { leaving: [3] })
    const [first, , leaving] = await serve()
    if (step === 'the removal') await first.report({ type: 'progress' }).then(() => leaving.exit(0))
    first.take()
    void node.stop()
    await first.report({ type: 'progress', obstacle: step.includes('last') ? undefined : 'stopping' })
    await leaving.exit(0)
    await pass(60_000)
    assert.deepEqual(first.take(), [])
    assert.deepEqual(leaving.take(), [STOP])
    assert.equal(children.length, 3)
    assert.deepEqual(markedCores(data), [2, 3])
  })

function startBroker(t: TestContext) {
  const [children, pass] = [fakeProcesses(t), fakeTime(t)]
  const events: string[] = []
  const broker = new CoreBroker({
    nodeId: 7,
    task: { properties: {}, overrides: [], isEphemeral: false, brokers: 2 },
    heapBytesMax: undefined,
    writeLog: undefined,
    logger: quiet.logger,
    onRegistered: async () => events.push('registered'),
    onFailed: (reason) => events.push(reason)
  })
  void broker.start('c')
  return { broker, children, pass, events }
}

test('a broker that exits during its first startup is not restarted', async (t) => {
  const { children, pass, events } = startBroker(t)
  await children[0].exit(3)
  await pass(60_000)
  assert.equal(children.length, 1)
  assert.deepEqual(events, ['Broker 7 has exited (exit code 3) during startup'])
})

test('the exit of a broker fails its requests, and its restart formats nothing and ends with a stop', async (t) => {
  const { broker, children, pass, events } = startBroker(t)
  for (const message of [{ type: 'metrics', port: 5 }, REGISTERED, { type: 'started' }])
    await children[0].report(message)
  assert.deepEqual({ ...broker }, { nodeId: 7, isUp: true, restartCount: 0, metricsPort: 5 })
  const request = broker.request(DRAIN)
  await children[0].exit()
  assert.deepEqual({ ...broker }, { nodeId: 7, isUp: false, restartCount: 1, metricsPort: undefined })
  assert.equal(await request, 'Broker 7 has exited (exit code 1)')
  assert.equal(await broker.request(DRAIN), 'broker 7 is down')
  await pass(250)
  for (const message of [{ type: 'loaded' }, REGISTERED]) await children[1].report(message)
  assertFields(children[1].take(), [{ clusterId: undefined }, SERVE])
  await children[1].exit()
  await broker.stop()
  await pass(60_000)
  assert.equal(children.length, 2)
  assert.deepEqual(events, ['registered'])
})

test('a broker that gives no metrics counts as down, and the others keep theirs', async (t) => {
  const late = new AbortController()
  t.mock.method(AbortSignal, 'timeout', () => late.signal)
  const limits = { connectionsMax: 9, headersMs: 60_000, requestMs: 60_000 }
  const page = await quiet.network.serveHttp({ host, port: 0, ...limits }, async () => ({
    status: 200,
    headers: { date: '' },
    body: '# TYPE m gauge\nm{a="b"} 5\n'
  }))
  t.after(() => page.close())
  const brokers = [page.port, await occupyPort(t), undefined, page.port].map((metricsPort, nodeId) => ({
    nodeId,
    metricsPort,
    isUp: nodeId < 3,
    restartCount: 2
  }))
  const [up, restarts, own] = await collectMetrics(partial(brokers))
  assert.deepEqual(
    [up, restarts].map((family) => family.match(/\d$/gm)?.join('')),
    ['1000', '2222']
  )
  assert.equal(own, '# TYPE m gauge\nm{broker_id="0",a="b"} 5\nm{broker_id="3",a="b"} 5\n')
  const hanging = collectMetrics([brokers[0]] as never)
  late.abort()
  assert.match([...(await hanging)][0], /} 0\n$/)
})

const on = (replicas: number[], addingReplicas: number[] = [], removingReplicas: number[] = []) => ({
  replicas,
  addingReplicas,
  removingReplicas
})

const registration = (id: number, fields = {}) => ({
  id,
  rack: null,
  fenced: false,
  directories: ['d'],
  cordonedDirectories: null,
  ...fields
})

/** Its image follows `next` only when the caller waits for the metadata. */
function fakeServer(
  partitions: object[],
  respond: (next: { partitions: object[]; ids: number[] }) => object = () => ({})
) {
  const next = { partitions, ids: [1, 2], fields: {} as Record<number, object> }
  const requests: unknown[] = []
  const server = {
    image: {},
    async whenMetadataApplied() {
      await turn()
      const { partitions, ids } = next
      server.image = {
        topics: () => [{ name: 't', partitions }],
        brokers: new Map(ids.map((id) => [id, registration(id, next.fields[id])]))
      }
    },
    async callController(_: string, request: { topics?: { partitions: object[] }[]; brokerId?: number }) {
      requests.push(
        request.brokerId ??
          request.topics?.[0].partitions
            .map((each) => Object.values(each).join('>'))
            .sort()
            .join()
      )
      return { errorCode: 0, errorMessage: null, responses: [], ...respond(next) }
    }
  }
  return { server: partial<BrokerServer>(server), requests, next }
}

test('a drain moves eight partitions at a time, and is done only when none is left', async () => {
  const moving = (count: number) =>
    Array.from({ length: count }, (_, index) => (index === 0 ? on([1, 2], [], [2]) : on([1, 2], [1])))
  const rows: [object[], string | undefined, string[]][] = [
    [[on([1])], undefined, []],
    [moving(1), '1 partition must still move', []],
    [[...moving(6), on([1]), on([2]), on([2]), on([2])], '9 partitions must still move', ['7>1,8>1']],
    [[...moving(9), on([2]), on([2])], '11 partitions must still move', []]
  ]
  for (const [partitions, ...expected] of rows) {
    const { server, requests } = fakeServer(partitions)
    assert.deepEqual([await drain(server, [2]), requests], expected)
  }
  const refused = { errorCode: ErrorCode.POLICY_VIOLATION }
  for (const response of [refused, { responses: [{ partitions: [refused] }] }])
    assert.match(String(await drain(fakeServer([on([2])], () => response).server, [2])), /POLICY_VIOLATION/)
})

test('a broker counts as removed only when metadata without it shows no partition on it', async () => {
  const rows: [object[], object, string | undefined, number[]][] = [
    [[on([2])], { ids: [1] }, '1 partition must still move', []],
    [[], {}, 'the metadata of this node lags', [2, 3]],
    [[], { ids: [1], partitions: [on([1, 2])] }, '1 partition must still move', [2, 3]],
    [[], { ids: [1] }, undefined, [2, 3]]
  ]
  for (const [partitions, change, ...expected] of rows) {
    const { server, requests } = fakeServer(partitions, (next) => Object.assign(next, change))
    assert.deepEqual([await unregister(server, [2, 3]), requests], expected)
  }
})

test('the folder of a core outlives a failed removal of its marker, and a lost one is not formatted anew', async (t) => {
  const data = join(temporaryFolder(t), 'data')
  const [config, folder] = [nodeConfig({ 'log.dirs': data }), `${data}-core-2`]
  const check = (disk = quiet.disk) => checkCoreFolders(disk, config, 2)
  await check()
  await formatCoreFolders(quiet, config, 2)
  assert.ok(!existsSync(folder))
  await assert.rejects(
    checkCoreFolders(quiet.disk, nodeConfig({ 'log.dirs': `${data},${folder}` }), 2),
    /the node itself/
  )
  await formatNewDirectories(quiet, config)
  await formatCoreFolders(quiet, config, 2)
  assert.deepEqual(await removeCoreFolders({ ...quiet.disk, syncDir: failDisk }, config, 2), [folder])
  assert.ok(existsSync(`${folder}/meta.properties`))
  await formatCoreFolders(quiet, config, 2)
  writeFileSync(`${folder}/meta.properties`, `version=1\nnode.id=1001002\ncluster.id=${'B'.repeat(21)}A\n`)
  await assert.rejects(check(), /of cluster BBB/)
  for (const unreadable of [data, folder])
    await check({
      ...quiet.disk,
      readFile: (path) => (path.startsWith(`${unreadable}/`) ? failDisk() : quiet.disk.readFile(path))
    })
  await quiet.disk.removeTree(folder)
  await formatCoreFolders(quiet, config, 2)
  await assert.rejects(check(), { code: 'STORAGE_NOT_FORMATTED' })
})

test('a core gets no folder on another disk than that of its node, or where it cannot be created', async (t) => {
  const config = nodeConfig({ 'log.dirs': temporaryFolder(t) })
  const devices = [1, 2, 1, 1]
  t.mock.method(fs, 'statSync', () => ({ dev: devices.shift() }))
  t.mock.method(fs, 'accessSync', () => assert.fail())
  shareMocks(t)
  for (const reason of [/would not be on the disk/, /cannot create/])
    await assert.rejects(checkCoreFolders(createMemoryDisk(), config, 2), reason)
})

test('a folder that cannot be removed is reported, and none is removed while its marker stays', async (t) => {
  const data = join(temporaryFolder(t), 'data')
  const [config, folder] = [nodeConfig({ 'log.dirs': data }), `${data}-core-2`]
  for (const path of [folder, `${data}/core-2.marker`]) mkdirSync(path, { recursive: true })
  assert.deepEqual(await removeCoreFolders(quiet.disk, config, 2), [folder])
  assert.equal(existsSync(folder), true)
  t.mock.method(fs.promises, 'rm', async (path: string) => path === folder && failDisk())
  shareMocks(t)
  assert.deepEqual(await removeCoreFolders(quiet.disk, config, 2), [folder])
})

test('a drain moves no replica to another leaving broker, and keeps the other replicas of each topic', async () => {
  const moves: string[] = []
  const server = {
    whenMetadataApplied: turn,
    image: {
      topics: () => [
        { name: 'a', partitions: [on([1]), on([1, 3])] },
        { name: 'b', partitions: [on([4, 2])] }
      ],
      brokers: new Map([4, 3, 2, 1].map((id) => [id, registration(id)]))
    },
    async callController(_: string, { topics }: AlterPartitionReassignmentsRequest) {
      for (const { name, partitions } of topics)
        moves.push(
          ...partitions.map(({ partitionIndex, replicas }) => `${name}-${partitionIndex} ${replicas?.toSorted()}`)
        )
      return {
        errorCode: 0,
        responses: [{ partitions: [{ errorCode: 0 }] }, { partitions: [{ errorCode: ErrorCode.POLICY_VIOLATION }] }]
      }
    }
  }
  assert.match(String(await drain(partial(server), [3, 4])), /POLICY_VIOLATION/)
  assert.deepEqual(moves.sort(), ['a-1 1,2', 'b-0 1,2'])
})

test('a broker that is gone already does not end the removal of the others', async () => {
  const { server, requests } = fakeServer([], () => ({ errorCode: ErrorCode.BROKER_ID_NOT_REGISTERED }))
  assert.equal(await unregister(server, [3, 2]), 'the metadata of this node lags')
  assert.deepEqual(requests, [3, 2])
})

test('a core has a folder beside each directory, and the failure of one disk does not hide the others', async (t) => {
  const root = temporaryFolder(t)
  const all = ['a', 'b', 'metadata'].map((name) => join(root, name))
  const config = nodeConfig({ 'log.dirs': all.slice(0, 2).join(), 'metadata.log.dir': all[2] })
  await formatNewDirectories(quiet, config)
  for (const [index, failed] of all.entries()) {
    const readFile = (path: string) => (path.startsWith(failed) ? failDisk() : quiet.disk.readFile(path))
    const disk = {
      ...quiet.disk,
      readFile,
      syncDir: async (path: string) => (path === failed ? failDisk() : undefined)
    }
    const core = index + 2
    await formatCoreFolders({ ...quiet, disk }, config, core)
    assert.deepEqual(
      all.filter((path) => !markedCores(path).includes(core)),
      [failed]
    )
    const next = `${all[(index + 1) % 3]}-core-${core}`
    fs.rmSync(`${next}/meta.properties`)
    await assert.rejects(checkCoreFolders(disk, config, core), { code: 'STORAGE_NOT_FORMATTED' })
    assert.deepEqual(await removeCoreFolders(disk, config, core), [`${failed}-core-${core}`])
    assert.equal(readdirSync(root).length, 3)
  }
})

test('of two cores that leave, both have exited before either is removed, and both return after an obstacle', async (t) => {
  const { data, children, pass, serve } = await planNode(t, { leaving: [3, 4] })
  const [first] = await serve()
  for (const [obstacle, pauseMs] of [
    ['a new partition', 10_000],
    ['another one', 20_000],
    [undefined, 0]
  ] as const) {
    assert.equal(first.take().length, 1)
    await first.report({ type: 'progress' })
    for (const child of children.slice(-2)) {
      assert.deepEqual([first.sent, child.take()], [[], [STOP]])
      await child.exit(0)
    }
    assert.deepEqual(first.take(), [{ ...UNREGISTER, brokerIds: [1001003, 1001004] }])
    await first.report({ type: 'progress', obstacle }).then(() => pass(pauseMs))
  }
  await until(() => !existsSync(`${data}-core-4`))
  assert.deepEqual(markedCores(data), [2])
  assert.equal(children.length, 8)
})

test('a drain chooses the emptiest broker, unless that is cordoned, down, or in the rack of another replica', async () => {
  const rows: [Record<number, object>, target: number][] = [
    [{}, 4],
    [{ 4: { cordonedDirectories: ['d'] } }, 1],
    [{ 4: { fenced: true } }, 1],
    [{ 1: { rack: 'a' }, 3: { rack: 'b' }, 4: { rack: 'b' } }, 1]
  ]
  for (const [fields, target] of rows) {
    const { server, requests, next } = fakeServer([on([3, 2]), on([1]), on([1])])
    Object.assign(next, { ids: [1, 2, 3, 4], fields })
    await drain(server, [2])
    assert.deepEqual(requests, [`0>3,${target}`], JSON.stringify(fields))
  }
})
