import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { createHttpServer } from '../../src/node/http-server.ts'
import { createNodeWorld } from '../../src/node/index.ts'
import { listenLazily } from '../../src/node/lazy-listener.ts'
import type { HttpHandler, HttpServerOptions } from '../../src/ports.ts'

const { network, logger } = createNodeWorld({ logLevel: 'OFF' })
const LONG_MS = 600_000
const GET = 'GET / HTTP/1.1\r\nHost: a\r\n\r\n'

/** Resolves to a function that connects. */
async function serve(t: TestContext, options: Partial<HttpServerOptions>, handler: HttpHandler) {
  const limits = { connectionsMax: 10, headersMs: LONG_MS, requestMs: LONG_MS, ...options }
  const listener = await network.serveHttp({ host: '127.0.0.1', port: 0, ...limits }, handler)
  t.after(() => listener.close())
  return async (request = ''): Promise<Socket> => {
    const socket = connect(listener.port, '127.0.0.1').on('error', () => undefined)
    await once(socket, 'connect')
    socket.write(request)
    return socket
  }
}

const closed = (socket: Socket) => new Promise((resolve) => socket.resume().once('close', resolve))
const ok: HttpHandler = async () => ({ status: 200, body: 'ok' })

test('an address gets no connection above its limit', async (t) => {
  const open = await serve(t, { connectionsPerAddressMax: 1 }, ok)
  await open()
  const refused = await open(GET)
  await closed(refused)
  assert.equal(refused.bytesRead, 0)
})

test('an idle connection is kept longer than load balancers keep theirs', async (t) => {
  const open = await serve(t, {}, ok)
  const [response] = await once(await open(GET), 'data')
  assert.ok(Number(/^keep-alive: timeout=(\d+)/im.exec(response)?.[1]) > 900)
})

for (const limits of [{ connectionsMax: 3 }, { connectionsPerAddressMax: 3 }, { connectionsMax: 1000 }]) {
  test(`the longest idle connection gives way, and a busy one never, at ${JSON.stringify(limits)}`, async (t) => {
    const [arrived, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const open = await serve(t, limits, async (request) => {
      if (request.url === '/slow') arrived.resolve()
      if (request.url === '/slow') await released.promise
      return ok(request)
    })
    const openIdle = async (): Promise<Socket> => {
      const socket = await open(GET)
      const isServed = await Promise.race([once(socket, 'data').then(() => true), closed(socket).then(() => false)])
      assert.ok(isServed)
      return socket
    }

    const sockets: Socket[] = []
    while (sockets.length < Object.values(limits)[0]) sockets.push(await openIdle())
    const [busy, oldest, newer] = sockets
    busy.write(GET.replace('/', '/slow'))
    await arrived.promise

    await Promise.all([closed(oldest), openIdle()])
    released.resolve()
    await once(busy, 'data')
    newer.write(GET)
    await once(newer, 'data')
  })
}

test('a connection that sends no headers in time is closed', async (t) => {
  const open = await serve(t, { headersMs: 20 }, ok)
  // Bytes that arrive after the deadline would cause a reset, which discards the response.
  assert.match(await text(await open()), /^HTTP\/1.1 408/)
})

test('a full server for single requests ends a silent connection, and handles one request of each', async (t) => {
  const [arrived, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  let calls = 0
  const open = await serve(t, { connectionsMax: 2, singleRequestMs: LONG_MS }, async (request) => {
    calls++
    arrived.resolve()
    await released.promise
    return ok(request)
  })
  const waiting = text(await open(GET + GET))
  await arrived.promise
  const silent = closed(await open())
  const late = text(await open(GET))
  await silent
  released.resolve()
  for (const response of [await waiting, await late]) assert.match(response, /^HTTP\/1.1 200 .*\r\n\r\nok$/s)
  assert.equal(calls, 2)
})

test('a connection for a single request ends at its deadline', async (t) => {
  const open = await serve(t, { singleRequestMs: 20 }, ({ signal }) =>
    once(signal, 'abort').then(() => ({ status: 200 }))
  )
  const socket = await open(GET)
  await closed(socket)
  assert.equal(socket.bytesRead, 0)
})

test('a handler that stops reading can still respond, and a body that fails breaks the connection', async (t) => {
  async function* failing() {
    yield 'part'
    throw new Error('planted')
  }
  const open = await serve(t, {}, async ({ body }) => {
    for await (const _ of body) return { status: 413, headers: { connection: 'close' } }
    return { status: 200, body: failing() }
  })
  assert.match(await text(await open('POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 99\r\n\r\nx')), /^HTTP\/1.1 413/)
  await assert.rejects(async () => (await fetch(`http://127.0.0.1:${(await open()).remotePort}/`)).text())
})

test('pipelined requests are handled one after the other, and too many close the connection', async (t) => {
  let running = 0
  let runningMax = 0
  const open = await serve(t, {}, async (request) => {
    runningMax = Math.max(runningMax, ++running)
    await setImmediate()
    running--
    return ok(request)
  })
  const last = GET.replace('Host', 'Connection: close\r\nHost')
  assert.equal((await text(await open(GET.repeat(9) + last))).match(/HTTP\/1.1 200/g)?.length, 10)
  assert.equal(runningMax, 1)
  await closed(await open(GET.repeat(500)))
})

/** Returns a function that connects through a plain stream. */
function serveStreams(t: TestContext, options: object, handler = ok) {
  const server = createHttpServer(
    { connectionsMax: 3, headersMs: LONG_MS, requestMs: LONG_MS, logger, ...options },
    handler
  )
  t.after(() => server.close())
  return (remoteAddress: string, fields = {}) => {
    const socket = Object.assign(new Duplex({ read() {}, write: (_, __, done) => done() }), { remoteAddress }, fields)
    t.after(() => socket.destroy())
    server.take(socket as Socket)
    return socket
  }
}

test('a full server refuses, or ends a connection of the address with the most, and a closed one frees one slot', async (t) => {
  for (const [options, expected] of [
    [{}, '1001101'],
    [{ singleRequestMs: LONG_MS }, '1111000']
  ] as const) {
    const open = serveStreams(t, options)
    const sockets = [...'abbbb'].map((address) => open(address))
    assert.ok(!sockets[0].destroyed)
    sockets[0].destroy()
    await setImmediate()
    assert.equal([...sockets, open('c'), open('c')].map(({ destroyed }) => Number(destroyed)).join(''), expected)
  }
})

test('a connection may have any number of requests in turn, and only a trusted certificate reaches the handler', async (t) => {
  const shown: unknown[] = []
  const open = serveStreams(t, {}, async ({ certificate }) => ({ status: shown.push(certificate) && 204 }))
  for (const authorized of [true, false]) {
    const socket = open('a', { authorized, getPeerX509Certificate: () => ({ raw: 'raw' }) })
    for (let count = 0; count < 20; count++) await setImmediate(socket.push(GET))
    assert.deepEqual(shown.splice(0), Array(20).fill(authorized ? 'raw' : undefined))
  }
})

test('a streamed body waits for its reader, and is closed when that has left or wants only the headers', async (t) => {
  const events: string[] = []
  async function* pieces() {
    try {
      while (events.push('piece') < 9) yield 'x'.repeat(100_000)
    } finally {
      events.push('closed')
    }
  }
  const open = serveStreams(t, {}, async () => ({ status: 200, body: pieces() }))
  for (const method of ['GET', 'HEAD']) {
    const socket = open('a', { _write() {} })
    await setImmediate(socket.push(GET.replace('GET', method)))
    await setImmediate(socket.destroy())
    assert.deepEqual(events.splice(0), ['piece', 'closed'])
  }
})

test('a server that cannot be loaded closes its connection, and the next one tries again', async () => {
  const events: string[] = []
  const taker = {
    take: (socket: Socket) => socket.write('x'),
    close: () => setImmediate().then(() => void events.push('closed'))
  }
  const listener = await listenLazily(
    { host: '127.0.0.1', port: 0 },
    { load: async () => (events.length > 0 ? taker : assert.fail()), onLoadFailed: () => events.push('failed') }
  )
  await closed(connect(listener.port, '127.0.0.1'))
  await once(connect(listener.port, '127.0.0.1'), 'data')
  await listener.close()
  assert.deepEqual(events, ['failed', 'closed'])
})

test('each address has its own limit under both of its spellings, and a closed connection frees one of its slots', async (t) => {
  const open = serveStreams(t, { connectionsMax: 9, connectionsPerAddressMax: 2 })
  const refusals = (...addresses: string[]) => addresses.map((address) => open(address).destroyed)
  const first = open('127.0.0.2')
  assert.deepEqual(refusals('::ffff:127.0.0.2', '127.0.0.2', 'b'), [false, true, false])
  await setImmediate(Object.assign(first, { remoteAddress: '' }).destroy())
  assert.deepEqual(refusals('127.0.0.2', '127.0.0.2'), [false, true])
})

test('a client that sends a whole body before it reads gets the status 413', async (t) => {
  const open = await serve(t, {}, async () => ({ status: 413, headers: { connection: 'close' }, body: 'too large' }))
  const body = Buffer.alloc(20 * 2 ** 20)
  const socket = await open(`POST / HTTP/1.1\r\nHost: a\r\nContent-Length: ${body.length}\r\n\r\n`)
  assert.ifError(await new Promise((resolve) => socket.write(body, resolve)))
  assert.match(await text(socket), /^HTTP\/1.1 413 .*\r\n\r\ntoo large$/s)
})

test('the rest of a body that is not read does not block the next request', async (t) => {
  const open = await serve(t, {}, async (request) => {
    for await (const _ of request.body) return { status: 413 }
    return ok(request)
  })
  const large = `POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 500000\r\n\r\n${'x'.repeat(500_000)}`
  assert.match(await text(await open(large + GET.replace('Host', 'Connection: close\r\nHost'))), /413.*200 OK/s)
})

test('a client that reads nothing is disconnected, from a stream and from a long body', async (t) => {
  const piece = 'x'.repeat(1 << 20)
  const endless = async function* () {
    for (;;) yield piece
  }
  for (const body of [endless(), piece.repeat(32)]) {
    const gone = Promise.withResolvers<unknown>()
    const open = await serve(t, { unreadMs: 20 }, async ({ signal }) => {
      gone.resolve(once(signal, 'abort'))
      return { status: 200, body }
    })
    const socket = await open(GET)
    await gone.promise
    socket.destroy()
  }
})

test('a signal that is first asked for after the client has left is aborted', async (t) => {
  const arrived = Promise.withResolvers<Parameters<HttpHandler>[0]>()
  const open = await serve(t, {}, (request) => {
    arrived.resolve(request)
    return ok(request)
  })
  await closed(await open('GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n'))
  assert.equal({ ...(await arrived.promise) }.signal.aborted, true)
})
