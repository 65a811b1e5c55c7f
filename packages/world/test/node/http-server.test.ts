import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { createNodeWorld } from '../../src/node/index.ts'
import type { HttpHandler, HttpServerOptions } from '../../src/ports.ts'

const { network } = createNodeWorld({ logLevel: 'OFF' })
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
  await once(await open(GET), 'data')
  const refused = await open(GET)
  await closed(refused)
  assert.equal(refused.bytesRead, 0)
})

test('a connection that sends no headers in time is closed', async (t) => {
  const open = await serve(t, { headersMs: 20 }, ok)
  assert.match(await text(await open('GET / HT')), /^HTTP\/1.1 408/)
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
