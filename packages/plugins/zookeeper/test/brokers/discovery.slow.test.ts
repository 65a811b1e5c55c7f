import assert from 'node:assert/strict'
import { BrokerRegistry, registeredBrokers } from '../../src/brokers/broker-registry.ts'
import { readLocalDirectories } from '../../src/brokers/local-directories.ts'
import { ZkError, ZooKeeperError } from '../../src/client.ts'
import { deriveUuid } from '../../src/derived-id.ts'
import { type Site, scenario } from './support.ts'

const OTHER = { id: deriveUuid('other'), metadata: 'odradek' }
const IMPATIENT = { 'initial.broker.registration.timeout.ms': '1000' }
const isFounder = ({ world }: Site, id: number) => world.disk.exists(`/logs${id}/__cluster_metadata-0`)

scenario(
  'one of the brokers that start at once founds the cluster, and the others claim nothing before it has a controller',
  async (site) => {
    const { start, write, read, list, pass, warnings } = site
    await write('/feature', { features: {} })
    const starts = [0, 1, 2].map((id) => start(id, { listeners: `PLAINTEXT://machine:${9092 + id}` }))
    const { claim, clusterId } = await Promise.race(starts)
    await pass(1000)
    assert.deepEqual(await list('/cluster/members'), [String(claim.nodeId)])
    await write('/controller', {})
    for (const [id, meeting] of (await Promise.all(starts)).entries()) {
      assert.deepEqual([meeting.clusterId, await isFounder(site, id)], [clusterId, id === claim.nodeId])
      assert.ok(meeting.added.get('controller.quorum.bootstrap.servers')?.includes(claim.address))
    }
    await pass(6000)
    assert.deepEqual(
      [Object.keys((await read('/feature'))['features'] as object), warnings],
      [['odradek.metadata.log'], []]
    )
  }
)

scenario(
  'a broker that restarts alone keeps its id, its port and its peers, and restores the id of its cluster',
  async (site) => {
    const { start, write, read, remove, world } = site
    const founder = await start(0)
    await write('/controller', {})
    await write('/cluster/members/9', 'no claim')
    const listener = await world.network.listen({ host: 'machine', port: 10_092 }, () => {})
    const first = await start(-1)
    assert.deepEqual(
      [founder.claim.address, first.claim.address, first.claim.nodeId],
      ['machine:10092', 'machine:11092', 1001]
    )
    await Promise.all([listener.close(), founder.registry.client.close(), remove('/controller')])
    for (const isEmptied of [false, true]) {
      if (isEmptied) await remove('/cluster')
      const { claim, added, directoryId } = await start(-1)
      assert.deepEqual(
        [claim, added.get('controller.quorum.bootstrap.servers'), directoryId],
        [first.claim, 'machine:10092', first.directoryId]
      )
      await first.registry.client.close()
      assert.deepEqual(
        [(await read('/cluster/id'))['id'], await read('/cluster/members/1001')],
        [founder.clusterId, claim]
      )
    }
  }
)

scenario(
  'a new broker leaves running brokers time to return to an empty ZooKeeper, and follows a cluster id that changes',
  async (site) => {
    const starting = site.start(0)
    await site.pass(700)
    await site.write('/cluster/id', { ...OTHER, id: deriveUuid('earlier') })
    await site.pass(1500)
    await site.write('/cluster/id', OTHER)
    await site.write('/controller', {})
    assert.deepEqual([(await starting).clusterId, await isFounder(site, 0)], [OTHER.id, false])
  }
)

scenario('a founder is one again after a failed write, and never after the loss of its directory', async (site) => {
  const { start, machine, world, sessions, list } = site
  for (const [operation, path] of [
    ['lock', /lock/],
    ['write', /member/],
    ['write', /meta\.properties/],
    ['write', /member/]
  ] as const) {
    machine.storage.failNext({ operation, path })
    await assert.rejects(start(0, IMPATIENT), ({ code }) => ['EIO', 'FORMAT_FAILED'].includes(code))
    assert.deepEqual([await sessions(), await list('/cluster/members')], [[], []])
  }
  await (await start(0, IMPATIENT)).registry.client.close()
  assert.equal(await isFounder(site, 0), true)
  await world.disk.unlink('/logs0/meta.properties')
  await assert.rejects(start(0), /was used by a broker but has no meta/)
  await world.disk.removeTree('/logs0')
  await assert.rejects(start(0, IMPATIENT), /has no controller/)
  assert.equal(await isFounder(site, 0), false)
})

scenario(
  'a refused broker changes no file and keeps no session',
  async ({ start, write, remove, machine, world, sessions }) => {
    await start(0, { 'log.dirs': '/logs0,/second' })
    const files = machine.storage.list()
    await assert.rejects(start(0, { 'log.dirs': '/new' }), /Another broker with broker.id=0/)
    await assert.rejects(start(1, { 'log.dirs': '/logs0' }), /belongs to broker 0/)
    const lock = await world.disk.lock('/logs0/.lock')
    await assert.rejects(start(0), /used by another process/)
    await lock.release()
    await write('/cluster/id', OTHER)
    await assert.rejects(start(0), /The log directories belong to cluster/)
    for (const value of [{ id: OTHER.id }, { metadata: 'odradek' }]) {
      await write('/cluster/id', value)
      await assert.rejects(start(1), /cluster of Apache Kafka/)
    }
    await remove('/cluster/id')
    for (const path of ['/brokers/ids/1', '/brokers/topics/t']) {
      await write(path, {})
      await assert.rejects(start(1), /has brokers or topics/)
      await remove(path)
    }
    assert.deepEqual([machine.storage.list(), (await sessions()).length], [files, 1])
    await world.disk.removeTree('/second')
    await assert.rejects(start(0, { 'log.dirs': '/logs0,/second', 'zookeeper.connect': 'service:1' }), /mount its disk/)
  }
)

scenario(
  'a directory or an id that another broker takes during startup is refused',
  async ({ start, pass, write, read }) => {
    const first = start(0)
    await pass(700)
    await assert.rejects(start(1, { 'log.dirs': '/logs0' }), /used by another process/)
    await first
    const late = assert.rejects(start(2), /Another broker with broker.id=2/)
    await pass(500)
    await write('/cluster/members/2', { owner: 'another' })
    await write('/controller', {})
    await late
    assert.deepEqual(await read('/cluster/members/2'), { owner: 'another' })
  }
)

scenario(
  'startup is attempted ten times after a transient error, and once after any other',
  async ({ t, start, sessions }) => {
    const attempts = { connectionLoss: 10, sessionExpired: 10, nodeExists: 10, noNode: 10, noAuth: 1 }
    for (const [name, expected] of Object.entries(attempts)) {
      const error = new ZooKeeperError(ZkError[name as keyof typeof attempts], '')
      const { mock } = t.mock.method(BrokerRegistry.prototype, 'clusterId', () => Promise.reject(error))
      await assert.rejects(start(0), error)
      assert.deepEqual([mock.callCount(), await sessions()], [expected, []], name)
      mock.restore()
    }
  }
)

scenario(
  'a broker waits for ZooKeeper until its connection timeout, and creates its chroot',
  async ({ sim, start, pass, read, sessions, warnings }) => {
    sim.network.refuseConnections('service')
    const patient = start(0, { 'zookeeper.connect': 'service/a/b' })
    await assert.rejects(start(1, { 'zookeeper.connection.timeout.ms': '1000' }), { code: 'CONNECTION_FAILED' })
    await pass(1000)
    sim.network.refuseConnections('service', false)
    assert.equal((await patient).clusterId, (await read('/a/b/cluster/id'))['id'])
    assert.deepEqual([(await sessions()).length, warnings.length], [1, 2])
  }
)

scenario('the quorum port is any free one where no neighbour exists', async ({ t, start, world }) => {
  const { mock } = t.mock.method(world.network, 'listen', () => Promise.reject(new Error('planned')))
  for (const port of [0, 64_000])
    await assert.rejects(start(0, { listeners: `PLAINTEXT://machine:${port}` }), { code: 'LISTENER_BIND_FAILED' })
  assert.deepEqual(
    mock.calls.map((call) => call.arguments[0]?.port),
    [0, 65_000, 0]
  )
})

scenario(
  'directories of another kind of node, and damaged ones, are refused',
  async ({ world: { disk }, settings }) => {
    const { config } = settings(0, { 'log.dirs': '/d/a,/d/b' })
    const meta = `version=1\nnode.id=0\ncluster.id=${OTHER.id}\n`
    const member = (changes: object) => ({
      'a/zookeeper-member.json': JSON.stringify({
        token: OTHER.id,
        quorumPort: 1,
        peers: [],
        hasJoined: false,
        ...changes
      })
    })
    const damages = [
      { token: null },
      { token: 'x' },
      { quorumPort: '1' },
      { peers: 1 },
      { directories: 1 },
      { hasJoined: 1 }
    ]
    const rows: (readonly [Record<string, string>, RegExp])[] = [
      [{ 'b/meta.properties': `version=0\nbroker.id=0\ncluster.id=${OTHER.id}\n` }, /migrate zookeeper/],
      [{ 'a/meta.properties': meta }, /without ZooKeeper/],
      [{ 'b/meta.properties': meta }, /is the metadata directory/],
      [{ 'a/__cluster_metadata-0': '' }, /has no meta.properties/],
      [{ ...member({}), 'b/topic-0': '' }, /has no meta.properties/],
      [{ ...member({ hasJoined: true }), 'a/meta.properties': meta, 'b/lost+found': '' }, /accepted/],
      ...damages.map((changes) => [member(changes), /is damaged/] as const)
    ]
    for (const [files, expected] of rows) {
      await disk.removeTree('/d')
      for (const directory of config.logDirs) await disk.mkdir(directory)
      for (const [path, text] of Object.entries(files)) await disk.writeFileAtomic(`/d/${path}`, Buffer.from(text))
      assert.match(await readLocalDirectories(disk, config).then(() => 'accepted', String), expected)
    }
  }
)

scenario('registered brokers are listed without unreadable ones', async ({ world, write, sessions }) => {
  const brokers = [
    { host: 'a', port: 1 },
    { host: '', port: 2 },
    { host: null, port: -1, endpoints: ['SSL://c:3', 'B://c:4'] },
    { host: 'd' }
  ]
  for (const [id, broker] of brokers.entries()) await write(`/brokers/ids/${id}`, broker)
  assert.deepEqual([await registeredBrokers(world, 'service'), await sessions()], [['a:1', 'localhost:2', 'c:3'], []])
})
