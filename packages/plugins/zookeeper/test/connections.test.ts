// Both ends of a connection, and the relay between them, on sockets that the test controls.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeRequestFrame, MetadataRequest, VoteRequest } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import type { Socket, World } from '@odradek/world'
import { JuteWriter, ZkError, ZooKeeperClient } from '../src/client.ts'
import { ClientConnection, type ConnectionOwner } from '../src/client-connection.ts'
import { UNREAD_BYTES_MAX } from '../src/limits.ts'
import { listenForQuorum } from '../src/quorum-listener.ts'
import { listenForRelays, relayToLeader } from '../src/relay.ts'
import { SessionTracker } from '../src/session-tracker.ts'
import type { TransactionLog } from '../src/transaction-log.ts'
import { makePath, readText } from '../src/znodes.ts'

type Handlers = Required<Parameters<Socket['setHandlers']>[0]>
const ADDRESS = { host: 'leader', port: 1 }
const frame = () => new JuteWriter().beginFrame()
const turn = () => new Promise(setImmediate)

function createSocket() {
  const fake = {
    remoteAddress: '10.0.0.7',
    bufferedBytes: 0,
    hasRoom: true,
    isPaused: false,
    state: 'open',
    written: [] as Buffer[],
    on: {} as Handlers,
    setHandlers: (handlers: Handlers): unknown => (fake.on = handlers),
    write: (chunks: Buffer[]): boolean => fake.written.push(...chunks) >= 0 && fake.hasRoom,
    pause: (): unknown => (fake.isPaused = true),
    resume: (): unknown => (fake.isPaused = false),
    end: (): unknown => (fake.state = fake.state.replace('open', 'ended')),
    destroy(): void {
      if (fake.state !== 'destroyed') queueMicrotask(() => fake.on.onClose?.(undefined))
      fake.state = 'destroyed'
    }
  }
  return fake as typeof fake & Socket
}

const worldWith = (network: object) => Object.assign(new VirtualWorld(), { network }) as VirtualWorld & World
const accepting = (socket: Socket) =>
  worldWith({ listen: (_: unknown, accept: (socket: Socket) => void) => accept(socket) })

function serve(onFrame = (_: ClientConnection): unknown => undefined) {
  const socket = createSocket()
  const seen = { frames: 0, broken: 0, awaits: 0, nowMs: 0 }
  const owner: ConnectionOwner = {
    committedZxid: 1,
    requestBytesMax: 100,
    monotonicMs: () => seen.nowMs,
    onFourLetterWord: (_, word) => word === 'ruok',
    relay: () => false,
    onFrame: (connection) => ++seen.frames && onFrame(connection),
    onBroken: () => seen.broken++,
    onClose() {},
    onSend() {},
    flushSoon: (connection) => queueMicrotask(() => connection.flush()),
    await: () => seen.awaits++
  }
  const connection = new ClientConnection(socket, owner)
  const request = (count: number) => socket.on.onData(Buffer.concat(Array(count).fill(frame().int32(1).frame())))
  return { socket, seen, connection, request }
}

test('responses leave in order after their transactions are committed, and a connection ends only after the last', async () => {
  const { socket, seen, connection, request } = serve()
  for (const zxid of [1, 2, 0, 3]) connection.send(Buffer.of(zxid), zxid)
  connection.finish()
  connection.send(Buffer.of(9), 0)
  request(1)
  const states = []
  for (const zxid of [1, 2, 3])
    states.push([
      connection.onCommitted(zxid),
      await turn().then(() => Buffer.concat(socket.written).join('')),
      socket.state
    ])
  assert.deepEqual(states, [
    [true, '1', 'open'],
    [true, '120', 'open'],
    [false, '1203', 'ended']
  ])
  assert.equal(seen.frames, 0)
  assert.equal(seen.awaits, 1)
})

test('no request is read while large responses wait for the log or for the client', async () => {
  const large = Buffer.alloc(1 << 20)
  const { socket, seen, connection, request } = serve((own) => own.send(large, 2))
  request(3)
  socket.on.onDrain()
  Object.assign(socket, { hasRoom: false, bufferedBytes: 2 << 20 })
  connection.onCommitted(2)
  await turn()
  socket.on.onDrain()
  assert.equal(seen.frames, 1)
  assert.equal(socket.isPaused, true)
  Object.assign(socket, { bufferedBytes: 0 }).on.onDrain()
  assert.equal(seen.frames, 2)
  assert.equal(seen.broken, 0)
  Object.assign(socket, { bufferedBytes: UNREAD_BYTES_MAX })
  connection.send(Buffer.of(1), 0)
  connection.destroy()
  assert.equal(seen.broken, 1)
  assert.equal(connection.unreadBytes, 0)
})

test('a busy connection yields and continues, until its socket is full', async () => {
  const { socket, seen, connection, request } = serve(() => (seen.nowMs += 5))
  request(3)
  assert.equal(seen.frames, 2)
  await turn()
  assert.equal(seen.frames, 3)
  assert.equal(socket.isPaused, false)
  socket.hasRoom = false
  connection.send(Buffer.of(1), 0)
  await turn()
  assert.equal(socket.isPaused, true)
})

test('an ended connection drops its unread requests, and only bad bytes count as a fault of the client', () => {
  for (const end of ['destroy', 'finish', 'closed', 'say'] as const) {
    const { seen, request } = serve((connection) => connection[end](''))
    request(2)
    assert.equal(seen.frames, 1, end)
  }
  for (const [word, broken] of Object.entries({ ruok: 0, what: 1 })) {
    const { socket, seen } = serve()
    for (const letter of word) socket.on.onData(Buffer.from(letter))
    assert.equal(seen.broken, broken)
  }
  assert.throws(() => serve(() => assert.fail('bug')).request(1), /bug/)
})

function relay() {
  const [client, server] = [createSocket(), createSocket()]
  const { promise, resolve, reject } = Promise.withResolvers<Socket>()
  const seen = { closes: 0 }
  relayToLeader(worldWith({ connect: () => promise }), client, Buffer.from('a'), ADDRESS, () => seen.closes++)
  return { client, server, seen, reject, connect: () => Promise.resolve(resolve(server)).then(turn) }
}

test('a relay passes on the address and all early bytes, and each side waits while the other is full', async () => {
  const { client, server, connect } = relay()
  client.on.onData(Buffer.from('b'))
  server.hasRoom = client.hasRoom = false
  await connect()
  assert.equal(client.isPaused, true)
  const [inner, accepted] = [createSocket(), [] as string[]]
  void listenForRelays(accepting(inner), ADDRESS, (_, address, first) => accepted.push(address, String(first)))
  const bytes = Buffer.concat(server.written)
  for (const [start, end] of [[0, 3], [3, 6], [6, 10], [10]]) inner.on.onData(bytes.subarray(start, end))
  assert.deepEqual(accepted, ['10.0.0.7', 'ab'])
  for (const [from, to] of [
    [client, server],
    [server, client]
  ])
    for (const hasRoom of [false, true]) {
      Object.assign(to, { hasRoom }).on.onDrain()
      from.on.onData(Buffer.from('c'))
      assert.equal(from.isPaused, !hasRoom)
    }
})

test('the end of one side of a relay ends the other', async () => {
  const rows: [(sides: ReturnType<typeof relay>) => unknown, string][] = [
    [({ reject }) => reject(new Error('planned')), 'destroyed open 1'],
    [({ client, connect }) => Promise.resolve(client.destroy()).then(connect), 'destroyed destroyed 1'],
    [({ client, connect }) => connect().then(() => client.destroy()), 'destroyed destroyed 1'],
    [({ client, connect }) => connect().then(() => client.on.onEnd()), 'open ended 0'],
    [({ server, connect }) => connect().then(() => server.on.onEnd()), 'ended open 0'],
    [({ server, connect }) => connect().then(() => server.destroy()), 'ended destroyed 0'],
    [({ server, connect }) => connect().then(() => server.on.onClose(new Error('planned'))), 'destroyed destroyed 1']
  ]
  for (const [happen, expected] of rows) {
    const sides = relay()
    await happen(sides)
    await turn()
    assert.equal(`${sides.client.state} ${sides.server.state} ${sides.seen.closes}`, expected)
  }
})

test('the ports between servers close a connection with foreign bytes or a failed request', async () => {
  for (const hex of ['00000003', '000000c9', '0000000800000009']) {
    const socket = createSocket()
    void listenForRelays(accepting(socket), ADDRESS, () => assert.fail())
    socket.on.onData(Buffer.from(hex, 'hex'))
    assert.equal(socket.state, 'destroyed')
  }
  const header = { apiVersion: 1, correlationId: 1, clientId: '' }
  for (const chunks of [
    [Buffer.from('ruok')],
    encodeRequestFrame(MetadataRequest, header, {}),
    encodeRequestFrame(VoteRequest, header, {})
  ]) {
    const socket = createSocket()
    void listenForQuorum(
      accepting(socket),
      ADDRESS,
      partial<TransactionLog>({
        handleQuorumRequest: () => Promise.reject(new Error('planned'))
      })
    )
    socket.on.onData(Buffer.concat(chunks))
    await turn()
    assert.equal(socket.state, 'destroyed')
    assert.deepEqual(socket.written, [])
  }
})

const welcome = (sessionId: number) => frame().int32(0).int32(3000).int64(sessionId).buffer(Buffer.alloc(16)).frame()
const response = (xid: number, errorCode = 0) => frame().int32(xid).int64(0).int32(errorCode).frame()

/** The name of a server says how it greets a client. */
async function dial(servers: string) {
  const greetings: Record<string, Buffer> = { good: welcome(1), expired: welcome(0), http: Buffer.from('HTTP/1.1') }
  const sockets: ReturnType<typeof createSocket>[] = []
  const seen = { losses: 0 }
  const world = worldWith({
    async connect({ host }: { host: string }) {
      if (host === 'down') throw new Error('refused')
      const socket = createSocket()
      if (host in greetings) world.timers.schedule(1, () => socket.on.onData(greetings[host]))
      return sockets[sockets.push(socket) - 1]
    }
  })
  const client = ZooKeeperClient.connect({ world, servers, onLost: () => seen.losses++ })
  client.catch(() => {})
  for (const host of servers.split(',')) await world.advance(host === 'silent' ? 10_000 : 1).then(turn)
  return { world, sockets, seen, client: await client }
}

test('a client moves on to the next server, closes the connections that gave no session, and names the last failure', async () => {
  const { world, sockets, seen } = await dial('down,silent,http,good')
  assert.deepEqual(
    sockets.map(({ state }) => state),
    ['destroyed', 'destroyed', 'open']
  )
  assert.equal(seen.losses, 3)
  assert.equal(world.pendingTimers, 1)
  await assert.rejects(dial('down,http'), /another protocol/)
  await assert.rejects(dial('expired'), /has expired/)
})

test('a client loses its connection after two pings in a row without a response', async () => {
  const {
    world,
    sockets: [socket],
    seen,
    client
  } = await dial('good')
  const lost = { errorCode: ZkError.connectionLoss }
  const waiting = Promise.all(
    [client.exists('/a'), readText(client, '/a')].map((request) => assert.rejects(request, lost))
  )
  await world.advance(2000)
  socket.on.onData(response(-2))
  await world.advance(2000)
  assert.equal(client.isClosed, false)
  await world.advance(1000)
  assert.equal(client.isClosed, true)
  assert.equal(seen.losses, 1)
  await Promise.all([waiting, assert.rejects(client.sync('/'), lost), client.close()])
})

test('a client that ends leaves no timer, and only a loss is reported', async () => {
  for (const how of ['close', 'abandon', 'loss', 'loss during close']) {
    const {
      world,
      sockets: [socket],
      seen,
      client
    } = await dial('good')
    const closing = how.includes('close') && client.close()
    await turn()
    assert.equal(socket.state, 'open')
    if (how === 'close') socket.on.onData(response(1))
    else if (how === 'abandon') client.abandon()
    else socket.destroy()
    await Promise.all([closing, turn()])
    assert.equal(client.isClosed, true)
    assert.equal(socket.state === 'open', false)
    assert.equal(world.pendingTimers, 0)
    assert.deepEqual(seen.losses, Number(how === 'loss'))
  }
})

test('an operation without a result reports its refusal', async () => {
  const {
    sockets: [socket],
    client
  } = await dial('good')
  const operations = [
    client.delete('/a'),
    client.sync('/a'),
    client.addWatch('/a'),
    client.removeWatches('/a'),
    client.addAuth('digest', 'a:b'),
    makePath(client, '/a')
  ]
  const refused = Promise.all(operations.map((operation) => assert.rejects(operation, { errorCode: ZkError.noAuth })))
  for (const index of [0, 1, 2, 3, 4, 5, 6])
    await turn().then(() => socket.on.onData(response(1, index === 5 ? ZkError.noNode : ZkError.noAuth)))
  await refused
})

test('sessions expire once at their own times, and not for the time in which the process was suspended', async () => {
  const world = new VirtualWorld()
  const expired: string[] = []
  let suspendedMs = 0
  const monotonicMs = () => world.clock.monotonicMs() + suspendedMs
  const sessions = new SessionTracker({
    monotonicMs,
    schedule: world.timers.schedule,
    tickMs: 100,
    onExpired: (id) => expired.push(`${id} at ${monotonicMs()}`)
  })
  for (const id of [4, 1, 2, 3, 9]) sessions.begin(id, id * 1000)
  assert.equal(world.pendingTimers, 1)
  await world.advance(1500)
  for (const id of [1, 2]) sessions.touch(id)
  suspendedMs = 60_000
  await world.advance(3000)
  assert.deepEqual(expired, ['1 at 1000', '3 at 63000', '2 at 63500', '4 at 64000'])
  sessions.close()
  sessions.begin(5, 1)
  assert.equal(world.pendingTimers, 0)
})
