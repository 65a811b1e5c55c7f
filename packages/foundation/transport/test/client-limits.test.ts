// Backpressure, deadlines and the end of client connections, on a socket that a test drives.
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import {
  ApiVersionsResponse,
  decodeRequestHeader,
  ErrorCode,
  encodeResponseFrame,
  type MessageCodec,
  MetadataRequest,
  MetadataResponse,
  SaslAuthenticateResponse,
  SaslHandshakeResponse
} from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { createTlsError, type World } from '@odradek/world'
import {
  ClientConnection,
  type ClientConnectionOptions,
  type ConnectionObserver,
  PeerConnection,
  plainMechanism,
  type SaslConversation,
  type SendOptions
} from '../src/index.ts'
import { FakeSocket } from './fakes.ts'

const VERSIONS = { apiKeys: [3, 17, 36].map((apiKey) => ({ apiKey, minVersion: 0, maxVersion: 9 })) }
const outcome = (promise: Promise<unknown>) =>
  promise.then(
    () => 'done',
    (error) => error.code ?? String(error)
  )

function setUp() {
  const virtual = new VirtualWorld()
  const state = { socket: new FakeSocket(), attempts: [] as number[], failure: undefined as unknown }
  const connect = async () => {
    state.attempts.push(virtual.clock.monotonicMs())
    if (state.failure !== undefined) throw state.failure
    state.socket = new FakeSocket()
    return state.socket
  }
  const world = partial<World>({
    ...virtual,
    random: { below: (bound: number) => bound >> 1 },
    network: { connect }
  })
  const settle = () => setImmediate().then(() => virtual.settle())
  const requests = () => state.socket.answers.map((text) => decodeRequestHeader(Buffer.from(text, 'latin1')))
  const respond = async <T>(codec: MessageCodec<T>, body: object = {}, at = -1) => {
    await settle()
    state.socket.receive(...(encodeResponseFrame(codec, requests().at(at) ?? assert.fail(), body as never) as Buffer[]))
    await settle()
  }
  return { virtual, state, settle, requests, respond, target: { world, host: 'b', port: 1, clientId: 'c' } }
}

async function connected(options: Partial<ClientConnectionOptions> = {}) {
  const all = setUp()
  const [connection] = await Promise.all([
    ClientConnection.connect({ ...all.target, ...options }),
    all.respond(ApiVersionsResponse, VERSIONS)
  ])
  const send = (given?: SendOptions) => outcome(connection.send(MetadataRequest, MetadataResponse, {}, given))
  return {
    ...all,
    connection,
    send,
    socket: all.state.socket,
    sentIds: () =>
      all
        .requests()
        .slice(1)
        .map(({ correlationId }) => correlationId)
  }
}

test('requests wait in their order for a full socket, and those that are cancelled or late are never sent', async () => {
  const timeouts: number[] = []
  const observer = partial<ConnectionObserver>({
    onRequest() {},
    onResponse() {},
    onTimeout: (_: unknown, ms: number) => timeouts.push(ms)
  })
  const { virtual, socket, send, sentIds } = await connected({ observer })
  socket.peerReads = false
  void send()
  await virtual.settle()
  const cancel = new AbortController()
  const { signal } = cancel
  const dropped = [send({ timeoutMs: 10 }), send({ timeoutMs: 20 }), send({ signal })]
  void Promise.all([send(), send()])
  cancel.abort('enough')
  dropped.push(send({ signal }))
  await virtual.advance(20)
  assert.deepEqual(sentIds(), [1])
  assert.deepEqual(timeouts, [10, 20])
  assert.equal(virtual.pendingTimers, 1)
  assert.deepEqual(await Promise.all(dropped), ['REQUEST_TIMEOUT', 'REQUEST_TIMEOUT', 'enough', 'enough'])
  socket.drain()
  await virtual.settle()
  assert.deepEqual(sentIds(), [1, 5, 6])
})

test('a throttle outlasts other responses and timers, and the idle time counts from the last response', async () => {
  const { virtual, connection, send, respond, sentIds } = await connected({ idleMs: 50 })
  void Promise.all([send(), send()])
  await respond(MetadataResponse, { throttleTimeMs: 100 }, 1)
  await respond(MetadataResponse)
  void send()
  for (const [ms, sent] of [
    [99, 2],
    [1, 3]
  ])
    assert.equal(await virtual.advance(ms).then(() => sentIds().length), sent)
  await respond(MetadataResponse)
  for (const ms of [49, 1]) assert.equal(await virtual.advance(ms).then(() => connection.isClosedByUs), ms === 1)
})

test('a close sends what is due, fails the rest, and destroys a socket that stays open', async () => {
  const { signal } = new AbortController()
  const { virtual, connection, socket, send, sentIds } = await connected({ signal, inFlightMax: 1 })
  const outcomes = [send({ signal, expectsResponse: false }), send({ signal }), send({ signal })]
  for (const each of [connection, connection]) each.close()
  assert.deepEqual(await Promise.all(outcomes), ['done', 'CONNECTION_CLOSED', 'CONNECTION_CLOSED'])
  socket.handlers?.onEnd()
  assert.deepEqual(sentIds(), [1, 2])
  assert.equal(connection.inFlight, 0)
  assert.deepEqual(getEventListeners(signal, 'abort'), [])
  assert.equal(virtual.pendingTimers, 1)
  assert.equal(socket.isDestroyed, false)
  await virtual.advance(1000)
  assert.ok(socket.isEnded && socket.isDestroyed)
})

test('a connection keeps the first reason of its end, including for later listeners, and leaves no timer', async () => {
  for (const isByUs of [true, false]) {
    const { virtual, connection, socket, send } = await connected()
    const unsent = send({ expectsResponse: false })
    if (!isByUs) socket.handlers?.onEnd()
    connection.destroy()
    socket.handlers?.onClose(new Error('later'))
    const reasons: string[] = []
    connection.onClose(({ message }) => reasons.push(message.slice(message.indexOf(': ') + 2)))
    assert.deepEqual(
      [await unsent, ...reasons],
      isByUs ? ['done', 'closed by this client'] : ['CONNECTION_CLOSED', 'the broker closed it']
    )
    assert.equal(connection.isClosedByUs, isByUs)
    assert.equal(socket.isDestroyed, true)
    assert.equal(virtual.pendingTimers, 0)
  }
})

test('a version that was chosen without bounds does not serve a request with bounds, nor the reverse', async () => {
  const { connection } = await connected()
  assert.deepEqual(
    [{ max: 4 }, {}, { max: 5 }].map((bounds) => connection.versionFor(MetadataRequest, bounds)),
    [4, 9, 5]
  )
  assert.throws(() => connection.versionFor(MetadataRequest, { min: 10 }), { code: 'UNSUPPORTED_VERSION' })
})

test('an error of TLS is final before the first response, and retriable after it', async () => {
  const { state, target, settle } = setUp()
  const connect = () => ClientConnection.connect({ ...target, security: { tls: async () => ({}) } })
  for (const [error, code] of [
    [createTlsError('no'), 'SSL_AUTHENTICATION_FAILED'],
    [new Error('reset'), 'CONNECTION_CLOSED']
  ] as const)
    await Promise.all([assert.rejects(connect(), { code }), settle().then(() => state.socket.handlers?.onClose(error))])
  state.failure = createTlsError('no')
  await assert.rejects(connect(), { code: 'SSL_AUTHENTICATION_FAILED', retriable: false })
  state.failure = { code: 'ECONNRESET' }
  await assert.rejects(connect(), { message: /is it a TLS port/, retriable: true })
  const { socket, send } = await connected()
  const sent = send()
  socket.handlers?.onClose(createTlsError('damaged'))
  assert.equal(await sent, 'CONNECTION_CLOSED')
})

test('of the refusals of ApiVersions only that of another broker is retriable', async () => {
  const expectedBroker = { clusterId: 'c', nodeId: 1 }
  for (const [errorCode, options, code] of [
    [ErrorCode.NONE, {}, 'PROTOCOL_VIOLATION'],
    [ErrorCode.INVALID_REQUEST, { expectedBroker }, 'PROTOCOL_VIOLATION'],
    [ErrorCode.REBOOTSTRAP_REQUIRED, {}, 'PROTOCOL_VIOLATION'],
    [ErrorCode.REBOOTSTRAP_REQUIRED, { expectedBroker }, 'CONNECTION_CLOSED']
  ] as const) {
    const { target, respond } = setUp()
    await Promise.all([
      assert.rejects(ClientConnection.connect({ ...target, ...options }), { code }),
      respond(ApiVersionsResponse, { errorCode })
    ])
  }
})

test('a login that is refused or incomplete fails its connection, and only a refusal drops cached credentials', async () => {
  const events: string[] = []
  const observer = partial<ConnectionObserver>({
    onRequest() {},
    onResponse() {},
    onAuthenticationFailed: () => events.push('counted')
  })
  const plain = { ...plainMechanism('a', 'b'), onRefused: () => events.push('dropped') }
  const custom = { name: 'X', authenticate: async ({ send }: SaslConversation) => void (await send(Buffer.of())) }
  const incomplete = { name: 'X', begin: async () => ({ step: () => undefined, isComplete: false }) }
  const [refused, code] = [{ errorCode: ErrorCode.ILLEGAL_SASL_STATE }, 'SASL_AUTHENTICATION_FAILED']
  for (const [sasl, handshake, challenge, expected] of [
    [plain, {}, refused, [code, 'dropped']],
    [plain, {}, { authBytes: Buffer.of(1) }, [code]],
    [custom, refused, undefined, [code]],
    [custom, {}, refused, [code]],
    [incomplete, {}, undefined, ['PROTOCOL_VIOLATION']]
  ] as const) {
    const { target, respond } = setUp()
    const connecting = outcome(ClientConnection.connect({ ...target, observer, security: { sasl } }))
    await respond(ApiVersionsResponse, VERSIONS).then(() => respond(SaslHandshakeResponse, handshake))
    if (challenge !== undefined) await respond(SaslAuthenticateResponse, challenge)
    assert.deepEqual([await connecting, ...events.splice(0)], [...expected, 'counted'])
  }
})

test('the back-off to a peer starts anew after a connection, which waiting requests share and a close ends', async () => {
  const { virtual, state, target, settle, respond } = setUp()
  const peer = new PeerConnection(target)
  const ask = (signal?: AbortSignal) => outcome(peer.request(MetadataRequest, MetadataResponse, {}, { signal }))
  for (const [ms, isUp] of [
    [0, false],
    [50, false],
    [100, true],
    [50, false],
    [50, true]
  ] as const) {
    if (peer.isConnected) state.socket.handlers?.onClose()
    state.failure = isUp ? undefined : new Error('down')
    void ask()
    assert.equal(await ask(AbortSignal.abort('enough')), 'enough')
    await virtual.advance(ms).then(settle)
    if (isUp) await respond(ApiVersionsResponse, VERSIONS)
  }
  const running = ask()
  peer.close()
  assert.deepEqual(state.attempts, [0, 50, 150, 200, 250])
  assert.equal(state.socket.isEnded, true)
  assert.equal(peer.isConnected, false)
  assert.equal(await running, 'CONNECTION_CLOSED')
  assert.equal(await ask(), 'CONNECTION_CLOSED')
})

test('the close of a peer ends its back-off and its handshake', async () => {
  for (const failure of [new Error('down'), undefined]) {
    const { state, target, settle } = setUp()
    const peer = new PeerConnection(target)
    state.failure = failure
    if (failure !== undefined) await outcome(peer.localAddress())
    const waiting = outcome(peer.localAddress())
    await settle().then(() => peer.close())
    assert.equal(await waiting, 'CONNECTION_CLOSED')
    assert.equal(state.attempts.length, 1)
    assert.equal(state.socket.isEnded, failure === undefined)
  }
})

test('the handshake names the expected broker, lowers its version after each refusal, and keeps the levels of features', async () => {
  const { state, target, settle, requests, respond } = setUp()
  const connecting = ClientConnection.connect({ ...target, expectedBroker: { clusterId: 'expected', nodeId: 1 } })
  await settle()
  const refusal = { errorCode: ErrorCode.UNSUPPORTED_VERSION, apiKeys: [{ apiKey: 18, maxVersion: 99 }] }
  state.socket.receive(
    ...(encodeResponseFrame(ApiVersionsResponse, { correlationId: 0, apiVersion: 0 }, refusal) as Buffer[])
  )
  await respond(ApiVersionsResponse, {
    ...VERSIONS,
    finalizedFeatures: [{ name: 'f', minVersionLevel: 1, maxVersionLevel: 2 }]
  })
  assert.match(state.socket.answers[0], /expected/)
  assert.equal(requests()[0].apiVersion - requests()[1].apiVersion, 1)
  assert.equal((await connecting).features.get('f'), 2)
})

test('a peer is reached with its TLS and its timeouts, and stays connected while it is idle', async (t) => {
  for (const timeoutMs of [undefined, 20]) {
    const { virtual, target, respond } = setUp()
    const connects = t.mock.method(target.world.network, 'connect').mock
    const tls = { checksHostName: true }
    const peer = new PeerConnection({
      ...target,
      security: { tls: async () => tls },
      connectTimeoutMs: 7,
      requestTimeoutMs: 50
    })
    await Promise.all([peer.localAddress(), respond(ApiVersionsResponse, VERSIONS)])
    assertFields(connects.calls[0].arguments, [{ tls, timeoutMs: 7 }])
    await virtual.advance(3_600_000)
    void outcome(peer.request(MetadataRequest, MetadataResponse, {}, { timeoutMs }))
    for (const ms of [(timeoutMs ?? 50) - 1, 1])
      assert.equal(await virtual.advance(ms).then(() => peer.isConnected), ms > 1)
  }
})
