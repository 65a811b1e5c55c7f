// Both sides of the heartbeat thread in one event loop, with channels and sockets that a test drives.
import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { type TestContext, test } from 'node:test'
import { compileFunction } from 'node:vm'
import threads from 'node:worker_threads'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import { NodeHeartbeatThread } from '../../src/node/threads/heartbeat-thread.ts'
import { fakeTime, replaceBuiltin, turn } from './mocks.ts'

const ROUTE = { host: 'b', port: 1, timeoutMs: 5000 }
const BEAT = { frame: Buffer.of(0, 0, 0, 3), epochAt: 0, intervalMs: 1000, timeoutMs: 2000 }
const response = (epoch: number, errorCode = 0) =>
  Buffer.of(0, 0, 0, 18, ...Array(10).fill(0), errorCode, 0, 2, 97, 0, 0, 0, epoch)

class Port extends EventEmitter {
  other: Port = this
  /** Defined while the event loop of its owner is blocked. */
  held: { message: unknown }[] | undefined
  isClosed = false
  unref() {}

  postMessage(message: unknown): void {
    if (!this.isClosed) queueMicrotask(() => this.other.held?.push({ message }) ?? this.other.emit('message', message))
  }

  close(): void {
    for (const port of this.isClosed ? [] : [this, this.other]) {
      port.isClosed = true
      queueMicrotask(() => port.emit('close'))
    }
  }
}

class Connection extends EventEmitter {
  options: { checkServerIdentity?(): unknown } = {}
  connecting = true
  destroyed = false
  readonly epochs: number[] = []
  write = (frame: Buffer) => this.epochs.push(frame[3])

  open(): void {
    this.connecting = false
    this.emit('connect')
  }

  destroy(): void {
    if (!this.destroyed) queueMicrotask(() => this.emit('close'))
    this.destroyed = true
  }
}

function setUp(t: TestContext) {
  const tick = fakeTime(t)
  t.mock.method(process.hrtime, 'bigint', () => BigInt(Date.now() * 1e6))
  const [ports, workers, sockets, events] = [[] as Port[], [] as Port[], [] as Connection[], [] as unknown[]]
  const connect = (options: object, onOpen: () => void) =>
    sockets[sockets.push(Object.assign(new Connection(), { options }).on('connect', onOpen)) - 1]
  class Worker extends Port {
    terminate = this.close
    constructor(source: string) {
      super()
      workers.push(this)
      compileFunction(source, ['require'])(() => ({ parentPort: this, connect, checkServerIdentity: String }))
    }
  }
  class MessageChannel {
    readonly port1 = ports[ports.push(new Port()) - 1]
    readonly port2 = Object.assign(new Port(), { other: this.port1 })
    constructor() {
      this.port1.other = this.port2
    }
  }
  replaceBuiltin(t, threads, { Worker, MessageChannel, receiveMessageOnPort: (port: Port) => port.held?.shift() })
  const thread = new NodeHeartbeatThread()
  const open = () =>
    thread.open({
      onResponse: (frame) => events.push(frame?.at(-1) ?? 'lost'),
      onDisconnected: () => events.push('disconnected'),
      onFailure: () => events.push('failure')
    })
  const standIn = open()
  const pass = async (ms: number) => {
    for (await turn(); ms > 0; ms -= 100) await tick(100)
  }
  const block = async () => {
    await standIn.setRoute(ROUTE)
    standIn.allowFor(60_000)
    standIn.setHeartbeat(BEAT)
    await pass(1000)
    assert.equal(sockets.length, 0, 'a running event loop sends its own heartbeats')
    ports[0].held = []
    await pass(1500)
    sockets[0].open()
  }
  const received = async () => {
    await turn()
    standIn.receive()
    return events.splice(0)
  }
  return { standIn, ports, workers, sockets, open, pass, tick, block, received }
}

test('heartbeats of a blocked loop go one at a time, follow the epochs of the responses, and end at their deadline', async (t) => {
  const { standIn, sockets, pass, block, received } = setUp(t)
  await block()
  for (const frame of [response(5), response(9, 25), response(4)]) {
    for (const part of [frame.subarray(0, 2), frame.subarray(2, 9), frame.subarray(9)]) sockets[0].emit('data', part)
    await pass(1000)
  }
  sockets[0].emit('data', response(5))
  for (const beat of [undefined, BEAT]) standIn.setHeartbeat(beat)
  await pass(500)
  standIn.allowFor(0)
  sockets[0].emit('data', response(6))
  await pass(6000)
  assert.deepEqual([sockets[0].epochs, await received(), standIn.isSending], [[3, 5, 5, 5, 3], [5, 9, 4, 5, 6], false])
})

for (const [name, bytes] of Object.entries({
  missing: Buffer.of(),
  huge: Buffer.of(9, 0, 0, 0),
  'too short': Buffer.of(0, 0, 0, 5, 0, 0, 0, 0, 0),
  doubled: Buffer.of(...response(1), 0)
}))
  test(`a response that is ${name} ends its connection, and so does a connect that hangs`, async (t) => {
    const { sockets, pass, block, received } = setUp(t)
    await block()
    sockets[0].emit('data', bytes)
    await pass(name === 'missing' ? 2000 : 0)
    assert.ok(sockets[0].destroyed)
    await pass(6000)
    assert.deepEqual(await received(), ['lost', 'disconnected', 'disconnected'])
    assert.equal(sockets.length, 3)
  })

test('a new route replaces an idle connection, and a closed member leaves no connection and gets no event', async (t) => {
  const { standIn, sockets, pass, block, received } = setUp(t)
  await block()
  await standIn.setRoute(ROUTE).then(turn)
  assert.ok(!sockets[0].destroyed)
  sockets[0].emit('data', response(4))
  await standIn.setRoute(ROUTE).then(() => pass(500))
  standIn.close()
  await pass(1000)
  assert.deepEqual([sockets.map(({ destroyed }) => destroyed), await received()], [[true, true], []])
})

test('the connection of a login ends unless it is kept, and a kept one replaces the former', async (t) => {
  const { standIn, sockets, received } = setUp(t)
  await Promise.all([assert.rejects(standIn.connect(ROUTE), /cannot connect/), turn().then(() => sockets[0].destroy())])
  let closes = 0
  for (const isKept of [true, true, false]) {
    const [socket] = await Promise.all([standIn.connect(ROUTE), turn().then(() => sockets.at(-1)?.open())])
    socket.setHandlers(partial({ onClose: () => closes++ }))
    if (isKept) socket.keep()
    socket.destroy()
  }
  assert.deepEqual(await received(), [])
  assert.equal(closes, 3)
  assert.deepEqual(
    sockets.map(({ destroyed }) => destroyed),
    [true, true, false, true]
  )
})

test('a thread that fails loses its heartbeat and is replaced, and one without members exits after ten seconds', async (t) => {
  const { ports, workers, open, tick, block, received } = setUp(t)
  await block().then(received)
  for (const event of ['error', 'exit']) workers[0].emit(event)
  ports[0].close()
  assert.deepEqual(await received(), ['lost', 'failure'])
  for (const standIn of [open(), open()]) {
    assert.ok(!workers[1].isClosed)
    standIn.close()
    await turn().then(() => tick(10_000))
  }
  open()
  workers[1].emit('exit')
  open()
  assert.deepEqual(
    workers.map(({ isClosed }) => isClosed),
    [false, true, false]
  )
})

test('the next connection takes the latest route, with its certificates and the name that it must check', async (t) => {
  const { standIn, sockets, pass, block } = setUp(t)
  await block()
  sockets[0].emit('data', response(4))
  for (const [host, more, checked] of [
    ['c', {}, 'c'],
    ['d', { servername: 'e' }, 'e'],
    ['f', { checksHostName: false }, undefined]
  ] as const) {
    const tls = { ca: ['authority'], cert: host, key: 'key' }
    await standIn.setRoute({ host, port: 2, tls: { ...tls, ...more } }).then(() => pass(500))
    const { options } = sockets[sockets.length - 1]
    assertFields(options, { host, port: 2, ...tls, servername: checked ?? host })
    assert.equal(options.checkServerIdentity?.(), checked)
  }
})

test('a newer epoch of the event loop wins, and a login that replaces a connection loses the heartbeat on it', async (t) => {
  const { standIn, sockets, pass, block, received } = setUp(t)
  await block()
  sockets[0].emit('data', response(4))
  standIn.setHeartbeat({ ...BEAT, frame: Buffer.of(0, 0, 0, 8) })
  await pass(500)
  const [login] = await Promise.all([standIn.connect(ROUTE), turn().then(() => sockets[1].open())])
  login.keep()
  await pass(500)
  assert.deepEqual(
    [sockets.map(({ epochs }) => epochs), await received()],
    [
      [[3, 8], [8]],
      [4, 'lost']
    ]
  )
})
