// What a listener refuses or delays, and what its connections leave behind.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AssertionError, CONNECTION } from '@odradek/base'
import { anonymous } from '@odradek/security'
import {
  type ConnectionLimits,
  ConnectionQuotas,
  type FrameHandler,
  type FrameResult,
  MemoryBudget,
  type ReleaseFrame,
  type ServerConnection,
  SocketServer,
  type SocketServerOptions
} from '../src/index.ts'
import { FakeSocket, FakeWorld, frame } from './fakes.ts'

const UNLIMITED = { connectionsMax: Infinity, creationRate: Infinity }
const quotasWith = (limits: Partial<ConnectionLimits>) =>
  new ConnectionQuotas(() => ({
    ...UNLIMITED,
    connectionsPerIpMax: Infinity,
    perIpOverrides: new Map(),
    burstSeconds: 1,
    listener: (name) => ({ ...UNLIMITED, isProtected: name === 'BROKERS' }),
    ...limits
  }))

/** Requests that begin with `o` may overlap, and those that end with `!` are answered at once. */
async function setUp(options: Partial<SocketServerOptions> = {}) {
  const fake = new FakeWorld()
  const started: (PromiseWithResolvers<FrameResult> & { release: ReleaseFrame })[] = []
  const events: string[] = []
  const handler: FrameHandler = {
    mayOverlap: (bytes) => String(bytes).startsWith('o'),
    onClosing: () => events.push('closing'),
    onClosed: () => events.push('closed'),
    onFrame(bytes, _, release) {
      if (String(bytes).endsWith('!')) return [frame(String(bytes))]
      release('lent')
      return started[started.push({ ...Promise.withResolvers<FrameResult>(), release }) - 1].promise
    }
  }
  const budgets = {
    quotas: quotasWith({}),
    requestMemory: new MemoryBudget(1 << 22),
    responseMemory: new MemoryBudget(1000)
  }
  const server = await SocketServer.listen({
    world: fake.world,
    listenerName: 'L',
    host: '',
    port: 1,
    handler,
    ...budgets,
    requestBytesMax: () => 1 << 20,
    idleMs: () => 600_000,
    ...options
  })
  server.open()
  const socket = fake.accept(new FakeSocket())
  const [connection] = server.connections
  const used = () => [budgets.quotas.connections, budgets.requestMemory.usedBytes, budgets.responseMemory.usedBytes]
  return {
    fake,
    server,
    socket,
    connection,
    started,
    events,
    used,
    send: (...words: string[]) => socket.receive(...words.map(frame))
  }
}

test("the node's limits spare the listener of the brokers, and those for an address spare an exempt one", () => {
  const rows: [Partial<ConnectionLimits>, string, unknown[]][] = [
    [{ connectionsMax: 1, creationRate: 1 }, 'BROKERS', [0, 0, 0]],
    [{ connectionsMax: 2, creationRate: 1 }, 'L', [0, 1000, 'refused']],
    [{ isPerIpExempt: () => true, connectionsPerIpMax: 1 }, 'L', [0, 0, 0]],
    [{ isPerIpExempt: () => true, perIpOverrides: new Map([['a', 2]]) }, 'L', [0, 0, 'refused']],
    [{ isPerIpExempt: () => true, rateForAddress: () => 1 }, 'L', [0, 1000, 'refused']]
  ]
  for (const [limits, listener, expected] of rows) {
    const quotas = quotasWith(limits)
    assert.deepEqual(
      expected.map(() => Reflect.get(quotas.admit(listener, 'a', 0), 'delayMs') ?? 'refused'),
      expected
    )
  }
})

test('a refused connection costs its address nothing, and a closed one frees its own slot but not its rate', () => {
  const quotas = quotasWith({ rateForAddress: () => 1, connectionsPerIpMax: 3 })
  for (const address of 'abaaa') quotas.admit('L', address, 0)
  quotas.release('L', 'a', 1000)
  assert.equal(quotas.connections, 2)
  assert.equal(quotas.rememberedAddresses, 1)
  assert.deepEqual(
    [1000, 9000, 9000].map((nowMs) => quotas.admit('L', 'a', nowMs)),
    [{ delayMs: 1000 }, { delayMs: 0 }, { refused: 'max.connections.per.ip (3) reached by a' }]
  )
})

test('an unknown client is refused, and one that does not log in has ten seconds, even where others may idle for ever', async () => {
  const unknown = await setUp({ identify: () => 'unknown' })
  assert.equal(unknown.socket.isDestroyed, true)
  assert.deepEqual(unknown.used(), [0, 0, 0])
  for (const [idleMs, identify] of [
    [600_000, () => undefined],
    [-1, () => undefined],
    [-1, undefined]
  ] as const) {
    const { fake, socket } = await setUp({ identify, idleMs: () => idleMs })
    assert.equal(await fake.advance(10_000).then(() => socket.isDestroyed), false)
    assert.equal(await fake.advance(1000).then(() => socket.isDestroyed), identify !== undefined)
  }
})

test('without a limit for idle connections they are still looked at only once a second', async (t) => {
  const { fake, connection } = await setUp({ idleMs: () => -1 })
  const looks = t.mock.method(connection, 'idleMs').mock
  for (let step = 0; step < 20; step++) await fake.advance(100)
  assert.equal(looks.callCount(), 2)
})

test('a peer that reads slowly keeps its connection while memory is short, and its next request waits for the drain', async () => {
  const { fake, socket, send, used } = await setUp()
  socket.peerReads = false
  send('!'.repeat(800), '!')
  for (let step = 0; step < 9; step++) await fake.advance(1000).then(() => socket.bufferedBytes--)
  assert.equal(socket.isDestroyed, false)
  assert.equal(socket.answers.length, 1)
  socket.drain()
  assert.equal(socket.answers.length, 2)
  assert.deepEqual(used(), [1, 0, 0])
})

const ENDS: Record<string, (connection: ServerConnection, socket: FakeSocket) => unknown> = {
  closed: (connection) => connection.close(),
  destroyed: (connection) => connection.destroy(),
  reset: (_, socket) => socket.handlers?.onClose()
}

for (const [name, end] of Object.entries(ENDS))
  test(`a connection that is ${name} releases everything once, whatever follows, and still reports a bug`, async () => {
    const { fake, server, socket, connection, started, events, send, used } = await setUp()
    socket.peerReads = false
    send('o1', 'o2', 'o3', 'waits')
    started[0].resolve({ buffers: [frame('1')], onSent: () => events.push('sent') })
    for (const ms of [10, 20]) connection.muteFor(ms)
    await fake.turn()
    end(connection, socket)
    for (const again of [ENDS.closed, ENDS.destroyed]) again(connection, socket)
    connection.muteFor(30)
    socket.handlers?.onEnd()
    socket.drain()
    send('!')
    started[1].release('stored')
    started[1].resolve([frame('2')])
    started[2].reject(new Error('late'))
    connection.respond(Promise.reject(new AssertionError('a bug')))
    await fake.turn().then(() => server.close(1000))
    assert.deepEqual(used(), [0, 0, 0])
    assert.deepEqual(events, ['closed'])
    assert.deepEqual(socket.answers, ['1'])
    assert.equal(connection.inFlight, 0)
    assert.deepEqual(fake.lines, [])
    assert.equal(fake.pendingTimers, Number(name === 'closed'))
    assert.equal(socket.isDestroyed, name === 'destroyed')
    socket.handlers?.onClose()
    assert.ok(fake.halted instanceof AssertionError && fake.pendingTimers === 0)
  })

test('no request follows a last response, and no response follows a close', async () => {
  for (const [words, result, answers] of [
    [['a', '!'], { buffers: [frame('last')], isLast: true }, ['last']],
    [['o', 'o!'], 'close', []]
  ] as const) {
    const { fake, socket, started, send, used } = await setUp()
    send(...words)
    started[0].resolve(result)
    await fake.turn()
    assert.deepEqual([socket.answers, socket.isEnded, used()], [answers, true, [0, 0, 0]])
  }
})

test('a closing connection notifies its handler, and ends with its last request, even one without a response', async () => {
  const { fake, socket, connection, started, events, send } = await setUp()
  send('a', '!')
  for (const each of [connection, connection]) each.closeAfterResponses()
  socket.handlers?.onEnd()
  started[0].resolve('none')
  await fake.turn()
  assert.deepEqual(events, ['closing', 'closed'])
  assert.deepEqual(socket.answers, [])
})

test('a response that is ready at once waits for earlier ones, and a report after a response releases nothing', async () => {
  const { fake, socket, started, send, used } = await setUp()
  send('o', 'o!')
  started[0].resolve([frame('first')])
  await fake.turn()
  started[0].release('stored')
  assert.deepEqual(
    [socket.answers, used()],
    [
      ['first', 'o!'],
      [1, 0, 0]
    ]
  )
})

test('overlapping requests have a limit, and the socket pauses only when many bytes wait behind it', async () => {
  const { fake, socket, started, send } = await setUp()
  const large = frame('o'.repeat(CONNECTION.unhandledBytesMax + 9))
  for (const part of [
    large.subarray(0, -1),
    large.subarray(-1),
    ...Array(CONNECTION.overlappingMax).fill(frame('o')),
    large
  ]) {
    assert.equal(socket.isPaused, false)
    socket.receive(part)
  }
  assert.equal(started.length, CONNECTION.overlappingMax)
  assert.equal(socket.isPaused, true)
  send('o')
  for (const { resolve } of started) resolve('none')
  await fake.turn()
  assert.equal(started.length, CONNECTION.overlappingMax + 3)
  assert.equal(socket.isPaused, false)
})

test('each request of a peer that has finished sending gets its own five seconds', async () => {
  const { fake, socket, connection, started, send } = await setUp()
  send('a', 'b')
  socket.handlers?.onEnd()
  await fake.advance(4000).then(() => started[0].resolve('none'))
  await fake.turn().then(() => fake.advance(4999))
  connection.onBudget()
  assert.equal(socket.isDestroyed, false)
  assert.equal(await fake.advance(1).then(() => socket.isDestroyed), true)
})

test('an empty frame ends a connection, unless its client has shown a Kerberos ticket', async () => {
  for (const hasTicket of [true, false]) {
    const { socket, connection, send } = await setUp()
    connection.hasTicket = hasTicket
    send('')
    assert.equal(socket.isEnded, !hasTicket)
  }
})

test('buffers that the kernel has taken late and without a drain are given back at the next request', async () => {
  const { fake, socket, started, events, send } = await setUp()
  socket.bufferedBytes = 1
  send('a')
  started[0].resolve({ buffers: [frame('a')], onSent: () => events.push('sent') })
  assert.equal(await fake.turn().then(() => events.length), 0)
  socket.bufferedBytes = 0
  send('b')
  assert.deepEqual(events, ['sent'])
})

test('a connection that is closed by one that its response has woken gets no response, and stops no node', async () => {
  const requestMemory = new MemoryBudget(100)
  const { fake, socket, connection, started, send } = await setUp({ requestMemory })
  send('a')
  requestMemory.pin(95)
  requestMemory.mayGrow({ onBudget: () => connection.destroy() })
  started[0].resolve([frame('a')])
  await fake.turn()
  assert.deepEqual(socket.answers, [])
  assert.equal(fake.halted, undefined)
  assert.equal(requestMemory.usedBytes, 95)
})

test('a quiet time allows one burst of connections, and a listener with a rate of 0 allows none', () => {
  const quotas = quotasWith({
    creationRate: 1,
    listener: (name) => ({ ...UNLIMITED, creationRate: name === 'L' ? Infinity : 0 })
  })
  assert.deepEqual(
    [0, 9000, 9000].map((nowMs) => quotas.admit('L', 'a', nowMs)),
    [0, 0, 1000].map((delayMs) => ({ delayMs }))
  )
  assert.ok('refused' in quotas.admit('SHUT', 'a', 9000))
})

test('an address keeps its used rate when a connection of a faster address closes', () => {
  const quotas = quotasWith({ rateForAddress: (address) => (address === 'slow' ? 1 : 100), burstSeconds: 0.5 })
  for (const address of ['slow', 'fast']) quotas.admit('L', address, 0)
  quotas.release('L', 'fast', 750)
  assert.deepEqual(quotas.admit('L', 'slow', 750), { delayMs: 750 })
})

test('a client is identified and counted by its own address', async () => {
  const { fake, server } = await setUp({ quotas: quotasWith({ connectionsPerIpMax: 1 }) })
  fake.accept(new FakeSocket('10.0.0.1')).handlers?.onClose()
  for (const address of ['10.0.0.1', '127.0.0.1']) fake.accept(new FakeSocket(address))
  assert.deepEqual(
    [...server.connections].map(({ identity }) => identity?.host),
    ['127.0.0.1', '10.0.0.1']
  )
})

test('a short idle time also applies before a login', async () => {
  const { fake, socket } = await setUp({ identify: () => undefined, idleMs: () => 2000 })
  assert.ok(await fake.advance(3000).then(() => socket.isDestroyed))
})

test('the close of a listener waits until its port is free', async () => {
  const { world } = new FakeWorld()
  const free = Promise.withResolvers<void>()
  world.network.listen = async ({ host, port }) => ({ host, port, close: () => free.promise })
  const { fake, server, events } = await setUp({ world })
  const closed = server.close(0).then(() => events.push('closed'))
  await fake.turn()
  assert.equal(events.length, 0)
  free.resolve()
  await closed
})

test('the newest of overlapping requests holds up the next one, and the end of a peer that has finished', async () => {
  const releases: ReleaseFrame[] = []
  const handler: FrameHandler = {
    mayOverlap: () => true,
    onClosed() {},
    onFrame: (_, __, release) => new Promise(() => releases.push(release))
  }
  const { fake, socket, send } = await setUp({ handler })
  send('a', 'b', 'c')
  releases[0]()
  socket.handlers?.onEnd()
  await fake.advance(6000)
  assert.equal(releases.length, 2)
  assert.equal(socket.isDestroyed, false)
})

test('a login moves the bytes of requests and of responses to the new principal', async () => {
  const { socket, connection, send, used } = await setUp({ identify: () => undefined })
  socket.peerReads = false
  send('login!')
  connection.identity = anonymous('127.0.0.1')
  send('a')
  assert.deepEqual(used(), [1, frame('a').length, frame('login!').length])
})
