// Servers in virtual time, each scenario with one fault at a chosen moment.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { METADATA_TOPIC } from '@odradek/base'
import { ApiKey, VoteRequest } from '@odradek/protocol'
import { simulate } from '@odradek/testkit'
import { partial } from '@odradek/testkit/partial'
// A server imports this at its start, for which virtual time would not wait.
import '@odradek/transport'
import { sleep } from '@odradek/world'
import type { Simulation } from '@odradek/world/sim'
import { type ClientOptions, CreateFlag, JuteWriter, ZkError, ZooKeeperClient } from '../src/client.ts'
import { runFourLetterWord } from '../src/four-letter-words.ts'
import { serviceSettingsFrom, ZooKeeperServer } from '../src/index.ts'
import { SESSIONS_PER_ADDRESS_MAX } from '../src/limits.ts'

const FOLDER = '/data/odradek/__cluster_metadata-0'
const NAMES = ['zk1', 'zk2', 'zk3']
const ENSEMBLE = Object.fromEntries(NAMES.map((name) => [`server.${name[2]}`, `${name}:2888:3888`]))
const LOST = { errorCode: ZkError.connectionLoss }

function prepare(sim: Simulation, t: TestContext) {
  const { world } = sim.node('client')
  const servers: Record<string, ZooKeeperServer> = {}
  const pass = (ms: number) => sleep(world, ms)
  const start = async (name: string, texts: object = ENSEMBLE) => {
    const own = sim.node(name).world
    await own.disk.mkdir('/data')
    await own.disk.writeFileAtomic('/data/myid', Buffer.from(name[2]))
    const settings = serviceSettingsFrom(
      new Map(Object.entries({ dataDir: '/data', tickTime: '500', snapCount: '4', ...texts }))
    )
    servers[name] = await ZooKeeperServer.start({ world: own, settings })
    return servers[name]
  }
  const connect = (name: string, options: Partial<ClientOptions> = {}) =>
    ZooKeeperClient.connect({ world, servers: name, ...options })
  const elected = async (names = NAMES) => {
    const find = () => names.find((name) => servers[name].mode === 'leader')
    while (find() === undefined) await pass(100)
    const leader = find() as string
    return { leader, others: NAMES.filter((name) => name !== leader), client: await connect(leader) }
  }
  const ensemble = () => Promise.all(NAMES.map((name) => start(name))).then(() => elected())
  const snapshots = (name: string) =>
    sim
      .node(name)
      .storage.list()
      .filter((path) => path.includes('.checkpoint'))
  return { t, sim, world, servers, pass, start, connect, elected, ensemble, snapshots }
}

function scenario(title: string, run: (site: ReturnType<typeof prepare>) => Promise<void>): void {
  test(title, async (t) => {
    await simulate({ seed: 1, disk: { slowChance: 0 }, onHalt: () => {} }, (sim) =>
      sim.complete(run(prepare(sim, t)), { maxVirtualMs: 60_000 })
    )
  })
}

scenario(
  'an isolated leader acknowledges nothing, and keeps its lost changes in neither tree nor snapshot',
  async ({ sim, servers, pass, connect, elected, ensemble, snapshots }) => {
    const { leader, others, client } = await ensemble()
    sim.network.partition(leader, others)
    await Promise.all([...'abcd'].map((name) => assert.rejects(client.create(`/${name}`, null), LOST)))
    assert.equal(servers[leader].mode, undefined)
    assert.equal(servers[leader].connections.size, 0)
    await assert.rejects(connect(leader), { code: 'CONNECTION_FAILED' })
    const next = await elected(others)
    sim.network.heal()
    while (servers[leader].mode !== 'follower') await pass(100)
    await pass(500)
    assert.deepEqual(
      [servers[leader].log.tree.lastZxid, snapshots(leader)],
      [servers[next.leader].log.tree.lastZxid, []]
    )
    const relayed = await connect(leader, { session: client.session })
    await pass(11_000)
    assert.deepEqual((await relayed.getChildren('/')).children, ['zookeeper'])
  }
)

for (const role of ['leader', 'follower']) {
  for (const fault of ['killed', 'isolated']) {
    scenario(`a ${role} stops serving while both other servers are ${fault}`, async (site) => {
      const { sim, servers, pass, start, connect, ensemble } = site
      const { leader, others } = await ensemble()
      const survivor = role === 'leader' ? leader : others[0]
      const lost = NAMES.filter((name) => name !== survivor)
      const assertStays = async (expected: RegExp) => {
        for (let check = 0; check < 50; check++) {
          assert.match(runFourLetterWord('srvr', servers[survivor]), expected)
          await pass(100)
        }
      }
      await pass(500)
      await assertStays(new RegExp(`Mode: ${role}`))

      for (const name of lost) {
        if (fault === 'killed') sim.node(name).kill()
        else sim.network.isolate(name)
      }
      await pass(4000)
      await assertStays(/not currently serving/)

      if (fault === 'killed') {
        sim.node(lost[0]).restart()
        await start(lost[0])
      } else sim.network.heal()
      await pass(10_000)
      await (await connect(survivor)).create('/again', null)
    })
  }
}

for (const failures of [0, 2, 1000])
  scenario(
    `a leader that is deposed before its append loads its tree again, through ${failures} failed reads or to a halt`,
    async ({ t, sim, servers, pass, ensemble }) => {
      const { leader, client } = await ensemble()
      for (const name of 'abcd') await client.create(`/${name}`, null)
      await pass(200)
      const { log } = servers[leader]
      const { lastZxid } = log.tree
      const append = log.append.bind(log)
      t.mock.method(log, 'append', (transaction: Parameters<typeof append>[0]) => {
        append(transaction)
        if (failures > 0)
          sim.node(leader).storage.failNext({ operation: 'read', path: /\.checkpoint$/, times: failures })
        const topics = [{ topicName: METADATA_TOPIC, partitions: [{ replicaEpoch: 9 }] }]
        void log.handleQuorumRequest(ApiKey.VOTE, VoteRequest.create({ topics }), { apiVersion: 0 })
      })
      await assert.rejects(client.create('/unwritten', null), LOST)
      await pass(500)
      assert.deepEqual(
        [log.tree.lastZxid === lastZxid, sim.node(leader).halts.length],
        failures < 10 ? [true, 0] : [false, 1]
      )
    }
  )

scenario(
  'a server that lost its log completes no majority until it has copied a snapshot',
  async ({ sim, servers, pass, start, elected, ensemble, snapshots }) => {
    const {
      leader,
      others: [emptied, behind],
      client
    } = await ensemble()
    await servers[behind].stop()
    for (let index = 0; index < 12; index++) await client.create(`/${index}`, null).then(() => pass(20))
    await pass(100)
    assert.equal(snapshots(leader).length, 2)
    await Promise.all([servers[leader].stop(), servers[emptied].stop()])
    const { disk } = sim.node(emptied).world
    await disk.removeTree(FOLDER)
    await Promise.all([start(emptied), start(behind)])
    await pass(8000)
    for (const name of [emptied, behind]) assert.notEqual(servers[name].mode, 'leader')
    await start(leader)
    assert.equal((await (await elected()).client.getChildren('/')).children.length, 13)
    while (await disk.exists(`${FOLDER}/odradek-lost-log`)) await pass(200)
    assert.equal(servers[emptied].log.tree.lastZxid, servers[leader].log.tree.lastZxid)
  }
)

scenario(
  'a stop completes the waiting changes, and startup gives each session its timeout',
  async ({ sim, pass, start, connect }) => {
    const server = await start('zk1', {})
    const client = await connect('zk1', { timeoutMs: 3000 })
    sim.node('zk1').storage.stall(500)
    const created = client.create('/a', null, { flags: CreateFlag.ephemeral })
    await pass(100)
    await Promise.all([server.stop(), server.stop(), created])
    assert.ok(sim.node('zk1').storage.list().includes('/data/odradek/.kafka_cleanshutdown'))
    await pass(4000)
    await start('zk1', {})
    const reader = await connect('zk1')
    for (const isThere of [true, false])
      assert.equal(Boolean(await pass(2000).then(() => reader.exists('/a'))), isThere)
  }
)

for (const how of ['stop', 'kill'])
  scenario(
    `a log that has lost committed changes after a ${how} is refused, and its folder is unlocked`,
    async ({ sim, pass, start, connect }) => {
      const node = sim.node('zk1')
      const server = await start('zk1', {})
      const client = await connect('zk1')
      const path = `${FOLDER}/${'0'.repeat(20)}.log`
      await pass(600)
      const { length } = node.storage.peek(path)
      await client.create('/a', null)
      await (how === 'stop' ? server.stop() : pass(600))
      node.kill()
      await node.restart().disk.removeTree('/data/odradek/.kafka_cleanshutdown')
      node.storage.truncate(path, length)
      for (const _ of ['first', 'again']) await assert.rejects(start('zk1', {}), /from a backup/)
    }
  )

scenario('a server whose log cannot be synced halts without a response', async ({ sim, start, connect }) => {
  await start('zk1', {})
  const client = await connect('zk1')
  sim.node('zk1').storage.failNext({ operation: 'sync', path: /\.log$/ })
  await assert.rejects(client.create('/a', null), LOST)
  assert.equal(sim.node('zk1').halts.length, 1)
})

scenario(
  'connections without a session are closed after ten seconds, which frees their slots',
  async ({ world, pass, start, connect }) => {
    const { connections } = await start('zk1', { maxClientCnxns: '2' })
    const client = await connect('zk1')
    await pass(5000)
    const socket = await world.network.connect({ host: 'zk1', port: 2181, timeoutMs: 1000 })
    socket.setHandlers({ onData() {}, onDrain() {}, onEnd() {}, onClose() {} })
    await pass(6000)
    await assert.rejects(connect('zk1'), { code: 'CONNECTION_FAILED' })
    await pass(10_000)
    assert.equal(connections.size, 1)
    assert.equal(client.isClosed, false)
    for (const _ of [1, 2, 3]) {
      await connect('zk1', { session: client.session })
      await pass(100)
      assert.equal(connections.size, 1, 'a session has one connection')
    }
  }
)

scenario(
  'a session that ends takes its watches along, but not a znode in the place of its deleted one',
  async ({ pass, start, connect }) => {
    const { watches, log } = await start('zk1', {})
    const [leaving, staying] = [await connect('zk1', { timeoutMs: 1000 }), await connect('zk1')]
    for (const path of ['/replaced', '/own']) await leaving.create(path, null, { flags: CreateFlag.ephemeral })
    await leaving.exists('/watched', { watch: true })
    await staying.multi([
      { type: 'delete', path: '/replaced' },
      { type: 'create', path: '/replaced' }
    ])
    await leaving.close()
    const { lastZxid } = log.tree
    await pass(2000)
    assert.deepEqual((await staying.getChildren('/')).children, ['replaced', 'zookeeper'])
    assert.equal(watches.sizeInBytes, 0)
    assert.deepEqual(log.tree.lastZxid, lastZxid)
  }
)

scenario(
  'a stop gives up its clients after five seconds of a hanging disk, and expires no session meanwhile',
  async ({ sim, pass, start, connect }) => {
    const server = await start('zk1', {})
    const client = await connect('zk1')
    await connect('zk1', { timeoutMs: 1000 }).then((silent) => silent.abandon())
    sim.node('zk1').storage.stall(20_000)
    const refused = assert.rejects(client.create('/a', null), LOST)
    const stopped = pass(100).then(() => server.stop())
    await pass(5500)
    assert.equal(client.isClosed, true)
    assert.equal(server.log.tree.sessions.size, 2)
    await Promise.all([stopped, refused])
  }
)

scenario('a refused or failed start leaves the folder free for the next', async ({ sim, start }) => {
  const {
    world: { disk, network },
    storage
  } = sim.node('zk1')
  const moved = { dataLogDir: '/other' }
  await disk.mkdir('/data/version-2')
  await assert.rejects(start('zk1', {}), { code: 'DATA_DIR_FOREIGN' })
  await disk.removeTree('/data/version-2')
  for (const path of [/dataLogDir/, /standalone/]) {
    storage.failNext({ operation: 'rename', path })
    await assert.rejects(start('zk1', moved), { code: 'EIO' })
  }
  const listener = await network.listen({ host: '', port: 2181 }, () => {})
  await assert.rejects(start('zk1', moved), { code: 'LISTENER_BIND_FAILED' })
  await listener.close()
  await (await start('zk1', moved)).stop()
  await assert.rejects(start('zk1', {}), /is in \/other\/odradek/)
  await disk.mkdir('/data/odradek')
  await start('zk1', {})
})

scenario(
  'a session has the timeout of its last connection, within the bounds of the service',
  async ({ start, connect, pass }) => {
    const { log } = await start('zk1', {})
    const first = await connect('zk1', { timeoutMs: 1 })
    const { session } = first
    const second = await connect('zk1', { session, timeoutMs: 99_000 })
    await pass(100)
    const third = await connect('zk1', { session, timeoutMs: 4000 })
    await pass(100)
    assert.deepEqual(
      [first, second, third].map(({ timeoutMs, isClosed }) => `${timeoutMs} ${isClosed}`),
      ['1000 true', '10000 true', '4000 false']
    )
    third.abandon()
    for (const count of [1, 0]) assert.equal(await pass(3000).then(() => log.tree.sessions.size), count)
  }
)

scenario('an address gets its sessions back when they expire', async ({ start, pass }) => {
  const server = await start('zk1', { snapCount: '100000' })
  const open = (address: string, timeoutMs: number): boolean => {
    const connection = { address, sessionId: 0, send() {}, destroy() {} }
    server.onFrame(
      connection as never,
      new JuteWriter().int32(0).int64(0).int32(timeoutMs).int64(0).buffer(null).take()
    )
    return connection.sessionId !== 0
  }
  for (let index = 0; index < SESSIONS_PER_ADDRESS_MAX; index++) open('a', index === 0 ? 1000 : 10_000)
  assert.deepEqual([open('a', 1000), open('b', 1000)], [false, true])
  await pass(2000)
  assert.deepEqual([open('a', 1000), open('a', 1000)], [true, false])
})

scenario('only the slowest readers are closed when all clients together have too much to read', async ({ start }) => {
  const server = await start('zk1', {})
  const closed: number[] = []
  for (const mebibytes of [40, 60, 50, 55, 45, 35, 52])
    server.connections.add(partial({ unreadBytes: mebibytes << 20, destroy: () => closed.push(mebibytes) }))
  for (const bytes of [4 << 20, 4 << 20, 1]) server.onSend(bytes)
  assert.deepEqual(closed, [60, 55])
})
