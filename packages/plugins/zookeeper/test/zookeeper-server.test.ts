// The service on a loopback socket: responses to clients, and to connections that are not clients. The same requests
// against Apache ZooKeeper are in packages/plugins/zookeeper/test/integration/zookeeper.e2e.ts of the repository.
import assert from 'node:assert/strict'
import { connect } from 'node:net'
import { test } from 'node:test'
import { createMemoryDisk, TestClock } from '@odradek/world/node'
import {
  CreateFlag,
  EventType,
  JuteReader,
  JuteWriter,
  OpCode,
  type WatchEvent,
  ZkError,
  ZooKeeperError
} from '../src/client.ts'
import { type Service, startService, until } from './support.ts'

const refusedWith = (errorCode: number) => (error: unknown) =>
  error instanceof ZooKeeperError && error.errorCode === errorCode

/** Everything that the service answers to `bytes` until it closes the connection. */
async function say({ server }: Service, said: Buffer | string): Promise<Buffer> {
  const socket = connect(server.port, '127.0.0.1')
  const received: Buffer[] = []
  socket.on('data', (chunk: Buffer) => received.push(chunk))
  socket.on('error', () => undefined)
  socket.write(said)
  await new Promise((resolve) => socket.once('close', resolve))
  return Buffer.concat(received)
}

const handshake = (sessionId = 0): Buffer =>
  new JuteWriter()
    .beginFrame()
    .int32(0)
    .int64(0)
    .int32(10_000)
    .int64(sessionId)
    .buffer(Buffer.alloc(16))
    .bool(false)
    .frame()

test('a restart restores the tree, and sequential names continue', async (t) => {
  const first = await startService(t)
  const client = await first.connect()
  await client.create('/a', Buffer.from('one'))
  await client.create('/a/s-', null, { flags: CreateFlag.persistentSequential })
  await client.setData('/a', Buffer.from('two'))
  const { stat } = await client.getData('/a')
  await first.server.stop()

  const second = await startService(t, { disk: first.disk })
  const again = await second.connect()
  assert.deepEqual(await again.getData('/a'), { data: Buffer.from('two'), stat })
  assert.equal(await again.create('/a/s-', null, { flags: CreateFlag.persistentSequential }), '/a/s-0000000001')
})

test('snapshots replace the old log, and a damaged snapshot is skipped', async (t) => {
  const first = await startService(t, { properties: { snapCount: '50' } })
  const client = await first.connect()
  for (let index = 0; index < 300; index++) await client.create(`/n-${index}`, Buffer.from(String(index)))
  await first.server.stop()
  const folder = '/data/odradek/__cluster_metadata-0'
  const snapshots = (await first.disk.readdir(folder)).filter((name) => name.endsWith('.checkpoint'))
  assert.equal(snapshots.length, 2)
  const newest = `${folder}/${snapshots[1]}`
  const bytes = await first.disk.readFile(newest)
  bytes[bytes.length >> 1] ^= 1
  await first.disk.writeFileAtomic(newest, bytes)

  const second = await startService(t, { disk: first.disk })
  assert.ok(second.warnings.some((line) => line.includes('is damaged and removed')))
  const again = await second.connect()
  assert.equal((await again.getChildren('/')).children.length, 301)
})

test('a session keeps its ephemeral znodes when its client reconnects, even after a restart', async (t) => {
  const first = await startService(t)
  const client = await first.connect()
  await client.create('/live', null, { flags: CreateFlag.ephemeral })
  const { session } = client
  client.abandon()
  const back = await first.connect({ session })
  assert.equal(back.session.id, session.id)
  assert.deepEqual(await back.getEphemerals(), ['/live'])
  back.abandon()
  await first.server.stop()

  const second = await startService(t, { disk: first.disk })
  const again = await second.connect({ session })
  assert.deepEqual(await again.getEphemerals(), ['/live'])
  const other = await second.connect()
  await again.close()
  assert.equal(await other.exists('/live'), undefined)
  await assert.rejects(second.connect({ session }), /session has expired/i)
  await assert.rejects(
    second.connect({ session: { id: other.session.id, password: Buffer.alloc(16) } }),
    /session has expired/i
  )
})

test('after a restart a private znode stays private, and a session whose client stays away expires', async (t) => {
  const first = await startService(t)
  const client = await first.connect()
  await client.create('/live', null, { flags: CreateFlag.ephemeral })
  const acl = [{ permissions: 31, scheme: 'digest', id: 'owner:x' }]
  await client.create('/private', null, { acl })
  client.abandon()
  await first.server.stop()

  const clock = new TestClock()
  const { server } = await startService(t, { disk: first.disk, clock })
  const { nodes } = server.log.tree
  assert.deepEqual(nodes.get('/private')?.acl, acl)
  assert.equal(nodes.has('/live'), true)
  for (let seconds = 0; seconds < 35; seconds++) await clock.advance(1000)
  await until(() => !nodes.has('/live'), 'the end of the session')
})

test('the session of a silent client expires, and watchers are notified', async (t) => {
  const clock = new TestClock()
  const service = await startService(t, { clock, properties: { tickTime: '1000' } })
  // Only the test moves the clock, so that a pause of the machine does not end the session early.
  const nowMs = performance.now()
  const stopped = t.mock.method(performance, 'now', () => nowMs)
  const socket = connect(service.server.port, '127.0.0.1')
  socket.on('error', () => undefined)
  socket.write(handshake())
  const welcome = await new Promise<Buffer>((resolve) => socket.once('data', resolve))
  assert.equal(new JuteReader(welcome, 8).int32(), 10_000)
  const writer = new JuteWriter().beginFrame().int32(1).int32(OpCode.create).text('/silent').buffer(null)
  socket.write(
    writer
      .list([0], () => writer.int32(31).text('world').text('anyone'))
      .int32(CreateFlag.ephemeral)
      .frame()
  )
  const events: WatchEvent[] = []
  const client = await service.connect({ onEvent: (event) => events.push(event) })
  await until(() => service.server.log.tree.nodes.has('/silent'), 'the znode is there')
  await client.exists('/silent', { watch: true })
  await clock.advance(9_000)
  stopped.mock.restore()
  assert.deepEqual(events, [])
  await clock.advance(2_000)
  await until(() => events.length > 0, 'the event')
  assert.deepEqual(events, [{ type: EventType.deleted, path: '/silent' }])
  await until(() => socket.closed, 'the end of the connection')
})

test('a client is notified of a change before it gets a response that depends on it', async (t) => {
  const service = await startService(t)
  const order: string[] = []
  const client = await service.connect({ onEvent: ({ path }) => order.push(`event ${path}`) })
  await client.create('/a', null)
  await client.getData('/a', { watch: true })
  const write = client.setData('/a', Buffer.from('x')).then(() => order.push('written'))
  const read = client.getData('/a').then(() => order.push('read'))
  await Promise.all([write, read])
  assert.deepEqual(order, ['event /a', 'written', 'read'])
})

test('persistent watches stay until they are removed; recursive ones fire for all descendants', async (t) => {
  const service = await startService(t)
  const events: string[] = []
  const client = await service.connect({ onEvent: ({ type, path }) => events.push(`${type} ${path}`) })
  await client.create('/a', null)
  await client.addWatch('/a')
  await client.setData('/a', null)
  await client.create('/a/b', null)
  await client.setData('/a/b', null)
  await client.removeWatches('/a')
  await client.addWatch('/a', { isRecursive: true })
  await client.setData('/a/b', null)
  await client.delete('/a/b')
  await client.removeWatches('/a')
  await client.setData('/a', null)
  assert.deepEqual(events, ['3 /a', '4 /a', '3 /a/b', '2 /a/b'])
  await assert.rejects(client.removeWatches('/a'), refusedWith(ZkError.noWatcher))
})

test('a client that may not read a znode gets no notification of it', async (t) => {
  const service = await startService(t)
  const events: string[] = []
  const stranger = await service.connect({ onEvent: ({ path }) => events.push(path) })
  const owner = await service.connect()
  await owner.addAuth('digest', 'anna:secret')
  await stranger.addWatch('/', { isRecursive: true })
  await owner.create('/secret', Buffer.from('x'), { acl: [{ scheme: 'auth', id: '', permissions: 31 }] })
  await owner.setData('/secret', Buffer.from('y'))
  await owner.create('/open', null)
  await stranger.sync('/')
  assert.deepEqual(events, ['/open'])
  await assert.rejects(stranger.getData('/secret'), refusedWith(ZkError.noAuth))
})

test('containers are deleted after their last child, and TTL znodes when they expire', async (t) => {
  const clock = new TestClock()
  const service = await startService(t, {
    clock,
    properties: { extendedTypesEnabled: 'true', 'znode.container.checkIntervalMs': '1000' }
  })
  const client = await service.connect({ timeoutMs: 60_000 })
  await client.create('/box', null, { flags: CreateFlag.container })
  await client.create('/box/one', null)
  await client.create('/short', null, { flags: CreateFlag.ttl, ttlMs: 10_000 })
  await clock.advance(1_500)
  assert.deepEqual((await client.getChildren('/')).children, ['box', 'short', 'zookeeper'])
  await client.delete('/box/one')
  await clock.advance(11_000)
  assert.deepEqual((await client.getChildren('/')).children, ['zookeeper'])
})

test('chroot: a client that names a path sees only what is below it', async (t) => {
  const service = await startService(t)
  const whole = await service.connect()
  await whole.create('/kafka', null)
  const inner = await service.connect({ servers: `127.0.0.1:${service.server.port}/kafka` })
  assert.equal(await inner.create('/brokers', null), '/brokers')
  assert.deepEqual((await whole.getChildren('/kafka')).children, ['brokers'])
  assert.deepEqual((await inner.getChildren('/')).children, ['brokers'])
})

// ---- strangers and mistakes

test('a second service on the same folder or port is told which setting to change', async (t) => {
  const { disk, server } = await startService(t)
  await assert.rejects(
    startService(t, { disk }),
    /used by another ZooKeeper service: stop it, or choose another dataDir/
  )
  await assert.rejects(
    startService(t, { properties: { clientPort: String(server.port) } }),
    /EADDRINUSE.*change clientPort/
  )
})

test('myid may be UTF-16, as PowerShell writes it', async (t) => {
  const disk = createMemoryDisk()
  await disk.mkdir('/data')
  await disk.writeFileAtomic('/data/myid', Buffer.from('\ufeff7\r\n', 'utf16le'))
  const properties = { 'server.1': '127.0.0.1:0:0', 'server.2': '127.0.0.1:0:0' }
  await assert.rejects(startService(t, { disk, properties }), /myid has 7, and zookeeper.properties has no server.7\./)
})

test('a connection with another protocol or a false length is closed, and others continue', async (t) => {
  const service = await startService(t)
  const client = await service.connect()
  const nonsense = [
    'GET / HTTP/1.1\r\n\r\n',
    Buffer.from('16030100a5010000a1', 'hex'),
    Buffer.from([0xff, 0xff, 0xff, 0xff]),
    Buffer.from([0, 0x10, 0, 0]),
    Buffer.from([0, 0, 0, 2, 1, 2]),
    // an ApiVersions request of Kafka
    Buffer.from('0000001100120003000000010006636c69656e7400', 'hex')
  ]
  for (const bytes of nonsense) assert.equal((await say(service, bytes)).length, 0, String(bytes))
  assert.deepEqual((await client.getChildren('/')).children, ['zookeeper'])
})

test('a request beyond jute.maxbuffer ends its connection; one that does not decode is refused', async (t) => {
  const service = await startService(t, { properties: { 'jute.maxbuffer': '5000' } })
  const client = await service.connect()
  await client.create('/fits', Buffer.alloc(4000))
  const lie = (): Promise<JuteReader> =>
    client.request(OpCode.create, '/x', (writer) => writer.text('/x').int32(2_000_000_000))
  await assert.rejects(lie(), refusedWith(ZkError.marshallingError))
  const list = (): Promise<JuteReader> =>
    client.request(OpCode.setWatches, '', (writer) => writer.int64(0).int32(1_000_000_000))
  await assert.rejects(list(), refusedWith(ZkError.marshallingError))
  assert.equal((await client.getData('/fits')).stat.dataLength, 4000)
  await assert.rejects(client.create('/large', Buffer.alloc(6000)), refusedWith(ZkError.connectionLoss))
  assert.ok(service.warnings.some((line) => line.includes('larger than 5000')))
})

test('an unknown operation is refused, and ends the connection', async (t) => {
  const service = await startService(t)
  const client = await service.connect()
  await assert.rejects(client.request(999, ''), refusedWith(ZkError.unimplemented))
  await until(() => client.isClosed, 'the end of the connection')
})

test('all watches together are bounded', async (t) => {
  const service = await startService(t, { watchBytesMax: 300_000 })
  const greedy = await service.connect()
  const modest = await service.connect()
  await modest.exists('/mine', { watch: true })
  const asked = Promise.all(
    Array.from({ length: 2000 }, (_, index) => greedy.exists(`/${'x'.repeat(50)}${index}`, { watch: true }))
  )
  await assert.rejects(asked, refusedWith(ZkError.connectionLoss))
  await until(() => service.server.watches.count === 1, 'the watches of the closed connection are gone')
  assert.equal(await modest.exists('/other', { watch: true }), undefined)
})

test('the client with the most watches is disconnected, not the one whose watch crosses the limit', async (t) => {
  const service = await startService(t, { watchBytesMax: 1100 })
  const [greedy, modest] = [await service.connect(), await service.connect()]
  for (const name of 'abcde') await greedy.exists(`/${name}`, { watch: true })
  assert.equal(await modest.exists('/mine', { watch: true }), undefined)
  await until(() => greedy.isClosed, 'the end of the connection')
  assert.equal((await say(service, 'wchc')).toString(), `0x${modest.session.id.toString(16)}\n\t/mine\n`)
})

test('maxClientCnxns bounds the connections of an address', async (t) => {
  const service = await startService(t, { properties: { maxClientCnxns: '2' } })
  const [one] = [await service.connect(), await service.connect()]
  await assert.rejects(service.connect())
  await one.close()
  await until(() => service.server.connections.size === 1, 'the connection is gone')
  await service.connect()
})

test('a client that has seen a later zxid than the service is refused', async (t) => {
  const service = await startService(t)
  const ahead = new JuteWriter()
    .beginFrame()
    .int32(0)
    .int64(99)
    .int32(10_000)
    .int64(0)
    .buffer(Buffer.alloc(16))
    .bool(false)
    .frame()
  assert.equal((await say(service, ahead)).length, 0)
  assert.ok(service.warnings.some((line) => line.includes('it has seen transaction 0x63')))
})

test('four-letter words are answered where they are allowed', async (t) => {
  const open = await startService(t)
  assert.equal((await say(open, 'ruok')).toString(), 'imok')
  const client = await open.connect()
  await client.create('/live', null, { flags: CreateFlag.ephemeral })
  await client.exists('/live', { watch: true })
  assert.match(
    (await say(open, 'srvr')).toString(),
    /^Zookeeper version: 3\.8\.4.*\nLatency min\/avg\/max: [\s\S]*\nMode: standalone\nNode count: 6\n$/
  )
  assert.match((await say(open, 'mntr')).toString(), /\nzk_watch_count\t1\nzk_ephemerals_count\t1\n/)
  assert.equal((await say(open, 'wchs')).toString(), '1 connections watching 1 paths\nTotal watches:1\n')
  assert.match((await say(open, 'dump')).toString(), /\n0x[0-9a-f]+:\n\t\/live\n/)
  const closed = await startService(t, { properties: { '4lw.commands.whitelist': 'ruok' } })
  assert.equal((await say(closed, 'ruok')).toString(), 'imok')
  assert.equal((await say(closed, 'mntr')).toString(), 'mntr is not executed because it is not in the whitelist.\n')
})
