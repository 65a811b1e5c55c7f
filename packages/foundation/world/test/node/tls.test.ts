import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer, type Server } from 'node:https'
import * as net from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import * as tls from 'node:tls'
import { isTlsError, type Socket, type TlsOptions } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'

const { network } = createNodeWorld({ logLevel: 'OFF' })
const ofTls = (pattern: RegExp) => (error: unknown) => isTlsError(error) && pattern.test((error as Error).message)

/** Echoes its input; `close` resolves with the received bytes when its socket is gone. */
function talk(socket: Socket, send: Buffer[], bytes: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = []
    let received = 0
    socket.setHandlers({
      onData(chunk) {
        chunks.push(chunk)
        received += chunk.length
        if (received === bytes) resolve(Buffer.concat(chunks))
      },
      onDrain() {},
      onEnd() {},
      onClose: (error) => reject(error ?? new Error('closed'))
    })
    socket.write(send)
  })
}

describe('TLS of the node network', () => {
  const dir = mkdtempSync(join(tmpdir(), 'odradek-tls-'))
  const pem = (name: string): string => readFileSync(join(dir, name), 'utf8')
  const servers: (tls.Server | net.Server | Server)[] = []
  let key = ''
  let cert = ''

  before(() => {
    const subject = ['-subj', '/CN=localhost', '-addext', 'subjectAltName=DNS:localhost']
    const files = ['-keyout', 'key.pem', '-out', 'cert.pem']
    const args = ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '2']
    execFileSync('openssl', [...args, ...subject, ...files], { cwd: dir, stdio: 'pipe' })
    key = pem('key.pem')
    cert = pem('cert.pem')
  })
  after(() => {
    for (const server of servers) server.close()
    rmSync(dir, { recursive: true, force: true })
  })

  async function listening(server: tls.Server | net.Server | Server): Promise<number> {
    servers.push(server)
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    return (server.address() as net.AddressInfo).port
  }
  const echo = (options: tls.TlsOptions = {}): Promise<number> =>
    listening(tls.createServer({ key, cert, ...options }, (socket) => socket.on('error', () => {}).pipe(socket)))
  const connect = (port: number, options: TlsOptions, host = 'localhost') =>
    network.connect({ host, port, tls: options, timeoutMs: 30_000 })

  test('transfers bytes both ways, in many buffers and in large amounts', async () => {
    const socket = await connect(await echo(), { ca: [cert] })
    const sent = Array.from({ length: 200 }, (_, index) => Buffer.alloc(10_000, index))
    assert.deepEqual(await talk(socket, sent, 2_000_000), Buffer.concat(sent))
    assert.equal(socket.remoteAddress, '127.0.0.1')
    socket.destroy()
  })

  test("a listener reads into its owner's buffer across pauses, and writes buffers of any size in order", async () => {
    const sent = randomBytes(3_000_000)
    const received = Buffer.alloc(sent.length)
    const cuts = [0, 5, 60_000, 120_000, 180_000, 240_000, 300_000, 1_300_000, 1_300_001, 1_400_000]
    let [filled, inPlace] = [0, 0]
    const options = { cert, key, clientAuth: 'none' } as const
    const listener = await network.listen({ host: '127.0.0.1', port: 0, tls: () => options }, (socket) =>
      socket.setHandlers({
        // TLS fills one buffer in several reads, so it must not ask for a buffer that is only valid for one.
        target: (isForOneRead) =>
          filled < sent.length && !isForOneRead ? received.subarray(filled, filled + 10_000) : undefined,
        onData(chunk) {
          if (chunk.buffer === received.buffer) inPlace += chunk.length
          filled += chunk.copy(received, filled)
          if (filled === sent.length) socket.write(cuts.map((at, index) => received.subarray(at, cuts[index + 1])))
          if (filled < sent.length / 2) return
          socket.pause()
          setImmediate(() => socket.resume())
        },
        onDrain() {},
        onEnd() {},
        onClose() {}
      })
    )
    const socket = await connect(listener.port, { ca: [cert] })
    const echoed = await talk(socket, [sent], sent.length)
    socket.destroy()
    await listener.close()
    assert.ok(echoed.equals(sent))
    assert.ok(inPlace > sent.length / 4, String(inPlace))
  })

  test("a client reads into its owner's buffer, even if the owner has none for the first bytes", async () => {
    const socket = await connect(await echo(), { ca: [cert] })
    const sent = randomBytes(500_000)
    const received = Buffer.alloc(sent.length)
    let [filled, inPlace] = [0, 0]
    await new Promise((onClose) => {
      socket.setHandlers({
        target: () => (filled > 100_000 && filled < sent.length ? received.subarray(filled) : undefined),
        onData(chunk) {
          if (chunk.buffer === received.buffer) inPlace += chunk.length
          filled += chunk.copy(received, filled)
          if (filled === sent.length) socket.end()
        },
        onDrain() {},
        onEnd() {},
        onClose
      })
      socket.write([sent])
    })
    assert.ok(received.equals(sent))
    assert.ok(inPlace > sent.length / 2, String(inPlace))
  })

  test('a large write lets the event loop turn even if the kernel accepts every slice at once', async (t) => {
    const accepted = Promise.withResolvers<Socket>()
    const options = { cert, key, clientAuth: 'none' } as const
    const listener = await network.listen({ host: '127.0.0.1', port: 0, tls: () => options }, accepted.resolve)
    t.after(() => listener.close())
    const [client, server] = await Promise.all([connect(listener.port, { ca: [cert] }), accepted.promise])
    t.after(() => [client.destroy(), server.destroy()])
    await turn()

    // Every slice appears to take 10 ms.
    let nowMs = performance.now()
    t.mock.method(performance, 'now', () => (nowMs += 10))
    const sent = Array.from({ length: 6 }, () => randomBytes(64 * 1024))
    const received = talk(client, [], 6 * 64 * 1024)
    server.write(sent)
    await turn()
    assert.ok(server.bufferedBytes > 0)
    assert.ok((await received).equals(Buffer.concat(sent)))
  })

  test('refuses untrusted authorities, and wrong host names unless the check is disabled', async () => {
    const port = await echo()
    await assert.rejects(connect(port, {}), ofTls(/self-signed/))
    await assert.rejects(connect(port, { ca: [cert] }, '127.0.0.1'), ofTls(/127\.0\.0\.1/))
    for (const options of [
      { ca: [cert], checksHostName: false },
      { ca: [cert], servername: 'localhost' },
      { rejectUnauthorized: false, checksHostName: false }
    ])
      (await connect(port, options, '127.0.0.1')).destroy()
  })

  test('fails with a TLS error for wrong protocol versions, keys or certificates, on either side', async () => {
    const port = await echo({ maxVersion: 'TLSv1.2' })
    await assert.rejects(connect(port, { ca: [cert], minVersion: 'TLSv1.3' }), ofTls(/version/))
    await assert.rejects(connect(port, { ca: [cert], key: 'nonsense', cert }), ofTls(/./))
    const strict = await echo({ requestCert: true, rejectUnauthorized: true, ca: cert })
    const socket = await connect(strict, { ca: [cert] })
    await assert.rejects(talk(socket, [Buffer.from('x')], 1), ofTls(/certificate/))
  })

  test('ends in bounded time with a peer that does not use TLS or is silent', async () => {
    const rude = await listening(
      net.createServer((socket) => socket.on('error', () => {}).once('data', () => socket.destroy()))
    )
    await assert.rejects(connect(rude, { ca: [cert] }), (error: { code?: string }) => error.code === 'ECONNRESET')
    const plain = await listening(
      net.createServer((socket) => socket.on('error', () => {}).end('HTTP/1.1 400 Bad Request\r\n\r\n'))
    )
    await assert.rejects(connect(plain, { ca: [cert] }), ofTls(/./))
    const held: net.Socket[] = []
    const silent = await listening(net.createServer((socket) => held.push(socket.on('error', () => {}))))
    const began = performance.now()
    await assert.rejects(
      network.connect({ host: 'localhost', port: silent, tls: {}, timeoutMs: 200 }),
      (error: { code?: string }) => error.code === 'ETIMEDOUT'
    )
    assert.ok(performance.now() - began < 9_000)
    for (const socket of held) socket.destroy()
  })

  test('requests over HTTPS are answered, limited in bytes and time, and verified like connections', async () => {
    const server = createServer({ key, cert }, (request, response) => {
      if (request.url === '/silent') return
      request
        .on('data', () => {})
        .on('end', () => response.writeHead(request.method === 'POST' ? 201 : 302, { location: '/x' }).end('answer'))
    })
    const port = await listening(server)
    const ask = (path: string, extra: object = {}) =>
      network.request({
        url: `https://localhost:${port}${path}`,
        method: 'POST',
        headers: {},
        body: 'a=b',
        tls: { ca: [cert] },
        timeoutMs: 30_000,
        bodyBytesMax: 100,
        ...extra
      })
    const { status, body } = await ask('/')
    assert.equal(status, 201)
    assert.equal(body.toString(), 'answer')
    assert.equal((await ask('/', { method: 'GET', body: undefined })).status, 302)
    await assert.rejects(ask('/', { tls: {} }), ofTls(/self-signed/))
    await assert.rejects(ask('/', { bodyBytesMax: 3 }), /longer than 3/)
    await assert.rejects(ask('/silent', { timeoutMs: 100 }), (error: { code?: string }) => error.code === 'ETIMEDOUT')
    await assert.rejects(
      ask('/', { url: 'https://localhost:1/' }),
      (error: { code?: string }) => error.code === 'ECONNREFUSED'
    )
    server.closeAllConnections()
  })

  test('the canonical names of a host come from its addresses', async () => {
    assert.ok((await network.canonicalNames('localhost')).length > 0)
    await assert.rejects(network.canonicalNames('no-such-host.invalid'), (error: { code?: string }) =>
      /^E/.test(error.code ?? '')
    )
  })
  test('the addresses of a host are written as in sockets', async () => {
    assert.ok((await network.addresses('localhost')).some((address) => ['127.0.0.1', '::1'].includes(address)))
    assert.deepEqual(await network.addresses('0:0:0:0:0:0:0:1'), ['::1'])
  })
})
