import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { PassThrough } from 'node:stream'
import { type TestContext, test } from 'node:test'
import tls from 'node:tls'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { RenewedTls } from '../../src/node/tls/renewed-tls.ts'
import { withSocketFactory } from '../../src/node/tls/socket-factory.ts'
import { tlsAcceptor } from '../../src/node/tls/tls-server.ts'
import type { TlsListenerOptions } from '../../src/ports.ts'
import { certificates } from './certificates.ts'
import { fakeTime, replaceBuiltin, systemError, turn } from './mocks.ts'

const OPTIONS: TlsListenerOptions = { clientAuth: 'none', ca: [] }

class Client extends EventEmitter {
  remoteAddress: string | undefined = 'a'
  /** The server that has begun its handshake. */
  server: EventEmitter | undefined
  isDestroyed = false
  readonly _parent = this
  destroy = () => (this.isDestroyed = true)
}

function setUp(t: TestContext, whenOpen?: Promise<void>) {
  const createServer = () => {
    const server = new EventEmitter()
    return server.on('connection', (client) => (client.server = server))
  }
  replaceBuiltin(t, tls, { createServer })
  const { logger, lines } = new VirtualWorld()
  const state = { options: OPTIONS, secured: 0, refused: 0 }
  const acceptor = tlsAcceptor(() => state.options, {
    logger,
    whenOpen,
    onSecure: () => state.secured++,
    onTlsRefused: () => state.refused++
  })
  const clients: Client[] = []
  const accept = (count: number, more = {}) => {
    for (let at = 0; at < count; at++)
      acceptor.accept(clients[clients.push(Object.assign(new Client(), more)) - 1] as never)
  }
  const counts = () => ({
    begun: clients.filter(({ server }) => server).length,
    dropped: clients.filter(({ isDestroyed }) => isDestroyed).length
  })
  return { acceptor, state, lines, clients, accept, counts, pass: fakeTime(t) }
}

test('a handshake gives up its slot when it ends or is slow, and only an unfinished one times out', async (t) => {
  const { accept, clients, counts, state, pass } = setUp(t)
  const finish = (client: Client) => client.server?.emit('secureConnection', client)
  accept(67)
  assert.equal(counts().begun, 64)
  finish(clients[0])
  for (const event of ['error', 'close']) clients[1].emit(event)
  assert.equal(counts().begun, 66)
  await pass(100)
  finish(clients[2])
  await pass(9_999)
  assert.deepEqual(counts(), { begun: 67, dropped: 0 })
  await pass(10_000)
  assert.equal(counts().dropped, 64)
  assert.equal(state.secured, 2)
})

test('waiting and slow handshakes have limits, begin with the certificates of the open node, and end with the listener', async (t) => {
  const opened = Promise.withResolvers<void>()
  const { acceptor, accept, clients, counts, state, pass } = setUp(t, opened.promise)
  accept(1001)
  assert.deepEqual(counts(), { begun: 0, dropped: 1 })
  opened.resolve()
  await turn()
  state.options = { ...OPTIONS }
  accept(1)
  accept(1, { remoteAddress: undefined })
  for (let round = 0; round < 16; round++) await pass(100)
  assert.deepEqual(counts(), { begun: 1001, dropped: 3 })
  assert.equal(clients[0].isDestroyed, true)
  assert.equal(new Set(clients.slice(0, 1000).map(({ server }) => server)).size, 2)
  clients[1].server?.emit('secureConnection', clients[1])
  accept(65)
  acceptor.close()
  assert.deepEqual(counts(), { begun: 1065, dropped: clients.length - 1 })
})

test('failed handshakes are closed and counted, except for probes, and logged up to a limit', async (t) => {
  const { accept, clients, state, lines, pass } = setUp(t)
  accept(1)
  for (const round of [1, 2]) {
    for (const message of ['socket hang up', 'bad'])
      for (let count = 0; count < 150; count++) clients[0].server?.emit('tlsClientError', { message }, clients[0])
    assert.equal(clients[0].isDestroyed, true)
    assert.deepEqual(state.refused, 150 * round)
    assert.equal(lines.length, 101 * round)
    await pass(10_000)
  }
})

test('certificates stay in use while their renewal fails or hangs, which is tried again every five seconds', async (t) => {
  const [pass, { logger, lines }] = [fakeTime(t), new VirtualWorld()]
  const [broken, next] = [
    { ...OPTIONS, cert: 'broken' },
    { ...OPTIONS, minVersion: 'TLSv1.3' }
  ]
  const results: unknown[] = [broken, broken, { ...OPTIONS }, broken, next, new Promise(() => {}), OPTIONS]
  const renewed = new RenewedTls(OPTIONS, () => turn().then(() => results.shift() as never), logger)
  for (const [current, logged] of [
    [OPTIONS, 1],
    [OPTIONS, 1],
    [OPTIONS, 1],
    [OPTIONS, 2],
    [next, 2]
  ]) {
    await Promise.race([renewed.renew(), renewed.renew()])
    assert.equal(renewed.current, current)
    await pass(4_999)
      .then(() => renewed.renew())
      .then(() => pass(1))
    assert.equal(lines.length, logged)
  }
  for (const ms of [1000, 5000]) await Promise.all([renewed.renew(), pass(ms)])
  assert.deepEqual(renewed.current, next)
  assert.equal(results.length, 1)
})

test("an application's socket that does not connect is destroyed, and only a failure of TLS is reported as one", async () => {
  const virtual = new VirtualWorld()
  const rows: [object, (socket: PassThrough) => unknown, string][] = [
    [{}, () => virtual.advance(100), 'ETIMEDOUT'],
    [{}, (socket) => socket.emit('close'), 'ECONNRESET'],
    [{}, (socket) => socket.emit('error', systemError('NO_PROXY')), 'NO_PROXY'],
    [{ encrypted: true, authorizationError: null }, (socket) => socket.emit('error', systemError('EPIPE')), 'EPIPE'],
    [{ encrypted: true }, (socket) => socket.emit('error', systemError('EPROTO')), 'ERR_TLS'],
    [{ authorizationError: 'pin' }, (socket) => socket.emit('error', new Error('pin')), 'ERR_TLS']
  ]
  for (const [fields, fail, code] of rows) {
    const socket = Object.assign(new PassThrough(), fields)
    const world = withSocketFactory(partial({ ...virtual, heartbeatThread: {} }), () => socket as never)
    await Promise.all([
      assert.rejects(world.network.connect({ host: 'a', port: 1, timeoutMs: 100 }), { code }),
      fail(socket)
    ])
    assert.equal(socket.destroyed, true)
    assert.equal(virtual.pendingTimers, 0)
    assert.equal(world.heartbeatThread, undefined)
  }
})

test('a resumed session without a certificate is refused where one is required, although Node calls it authorized', (t) => {
  const { accept, clients, state } = setUp(t)
  state.options = { ...OPTIONS, clientAuth: 'required' }
  accept(1, { authorized: true, getPeerX509Certificate() {}, getCipher: () => ({}), write() {} })
  clients[0].server?.emit('secureConnection', clients[0])
  assert.equal(state.secured, 0)
  assert.equal(state.refused, 1)
  assert.equal(clients[0].isDestroyed, true)
})

test('a renewal that changes only the authorities applies, even after the clock was set back', async (t) => {
  fakeTime(t)
  let next = OPTIONS
  const renewed = new RenewedTls(OPTIONS, async () => next, new VirtualWorld().logger)
  for (const [nowMs, ca] of [
    [60_000, [certificates.authority.cert]],
    [0, []]
  ] as const) {
    t.mock.timers.setTime(nowMs)
    next = { ...OPTIONS, ca }
    await renewed.renew()
    assert.equal(renewed.current, next)
  }
})
