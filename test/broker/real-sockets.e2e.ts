// A listener with real sockets, which sends each frame back.
import assert from 'node:assert/strict'
import { randomBytes, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readdirSync, readlinkSync } from 'node:fs'
import * as net from 'node:net'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import * as tls from 'node:tls'
import { createPrng } from '@odradek/base'
import { eventually } from '@odradek/testkit'
import { ConnectionQuotas, type FrameHandler, MemoryBudget, SocketServer } from '@odradek/transport'
import { FrameReader } from '@odradek/transport/frame-reader'
import type { TlsListenerOptions } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { certificates } from '../../packages/foundation/world/test/node/certificates.ts'

const skip = process.platform !== 'linux' && 'needs Linux'
const KB = 1024
const MB = 1024 * KB
const serverTls: TlsListenerOptions = {
  ...certificates.server,
  ca: [certificates.authority.cert],
  clientAuth: 'required'
}
const clientTls = { ...certificates.client, ca: certificates.authority.cert, servername: 'localhost' }

function sized(length: number): Buffer {
  const size = Buffer.alloc(4)
  size.writeInt32BE(length)
  return size
}

function entriesOf(folder: string, read: (path: string) => string): string[] {
  return readdirSync(folder).flatMap((name) => {
    try {
      return [read(join(folder, name))]
    } catch {
      return []
    }
  })
}

const descriptors = (prefix: string) =>
  entriesOf('/proc/self/fd', readlinkSync).filter((name) => name.startsWith(prefix)).length

class Peer {
  readonly socket: net.Socket
  readonly closed: Promise<unknown>
  readonly #reader = new FrameReader(() => 64 * MB)
  #onChange = (): void => {}

  constructor(socket: net.Socket) {
    this.socket = socket
    this.closed = new Promise((resolve) => socket.on('close', resolve))
    socket.on('error', () => undefined).on('close', () => this.#onChange())
    socket.on('data', (chunk: Buffer) => {
      this.#reader.push(chunk)
      this.#onChange()
    })
  }

  send(body: Buffer): void {
    this.socket.write(Buffer.concat([sized(body.length), body]))
  }

  async expect(body: Buffer): Promise<void> {
    let frame = this.#reader.next()
    for (; frame === undefined; frame = this.#reader.next()) {
      assert.ok(!this.socket.closed, 'the connection has closed')
      await new Promise<void>((resolve) => (this.#onChange = resolve))
    }
    assert.ok(frame.equals(body), `a response of ${frame.length} bytes differs from the expected ${body.length}`)
  }

  async echo(body: Buffer): Promise<void> {
    this.send(body)
    await this.expect(body)
  }
}

async function setUp(t: TestContext, { isSecure = false } = {}) {
  const lines: string[] = []
  const world = createNodeWorld({
    logger: { isEnabled: () => true, log: (_level, _logger, message) => void lines.push(message) }
  })
  const limits = { frameDeadlineMs: 600_000 }
  const inForce = { tls: serverTls }
  const seen = { refused: [] as string[] }
  const hooks: { respond?: FrameHandler['onFrame'] } = {}
  const onFrame: FrameHandler['onFrame'] = (frame, connection, release) => {
    if (hooks.respond !== undefined) return hooks.respond(frame, connection, release)
    const copy = Buffer.from(frame)
    release()
    // A response that is changed after `onSent` shows whether the socket was really done with it.
    return { buffers: [sized(copy.length), copy], onSent: () => copy.fill(0) }
  }
  const unlimited = { connectionsMax: 100, creationRate: Number.POSITIVE_INFINITY }
  const quotas = {
    ...unlimited,
    connectionsPerIpMax: 100,
    perIpOverrides: new Map()
  }
  const memory = { requestMemory: new MemoryBudget(2 * MB), responseMemory: new MemoryBudget(256 * MB) }
  const server = await SocketServer.listen({
    ...memory,
    world,
    listenerName: 'TEST',
    host: '127.0.0.1',
    port: 0,
    tls: isSecure ? () => inForce.tls : undefined,
    onTlsRefused: (address) => seen.refused.push(address),
    handler: { onFrame, mayOverlap: () => true, onClosed() {} },
    quotas: new ConnectionQuotas(() => ({ ...quotas, listener: () => unlimited })),
    requestBytesMax: () => 6 * MB,
    idleMs: () => 600_000,
    frameDeadlineMs: () => limits.frameDeadlineMs
  })
  server.open()
  const socketsBefore = descriptors('socket:')
  const peers: Peer[] = []
  const connect = (options: tls.ConnectionOptions = clientTls): Peer => {
    const address = { port: server.port, host: '127.0.0.1' }
    peers.push(new Peer(isSecure ? tls.connect({ ...address, ...options }) : net.connect(address)))
    return peers[peers.length - 1]
  }
  const connectAndEcho = async (): Promise<Peer> => {
    const peer = connect()
    await peer.echo(randomBytes(100 * KB))
    return peer
  }
  t.after(async () => {
    for (const peer of peers) peer.socket.destroy()
    await server.close(0)
    await eventually(() => assert.equal(descriptors('socket:'), socketsBefore - 1), 60_000)
    assert.deepEqual([memory.requestMemory.usedBytes, memory.responseMemory.usedBytes], [0, 0])
  })
  return { server, lines, limits, inForce, seen, hooks, connect, connectAndEcho, ...memory }
}

for (const isSecure of [false, true])
  describe(`sockets ${isSecure ? 'with' : 'without'} TLS`, { skip, timeout: 300_000 }, () => {
    test('frames of any size come back unchanged and in order, while peers pause and are muted', async (t) => {
      const { connectAndEcho, server } = await setUp(t, { isSecure })
      const peers = [await connectAndEcho(), await connectAndEcho(), await connectAndEcho()]
      const source = randomBytes(6 * MB)
      const run = async (peer: Peer, seed: number): Promise<void> => {
        const random = createPrng(seed)
        for (let round = 0; round < 12; round++) {
          const sizes = Array.from(
            { length: 12 },
            () => 1 + random.below(random.pick([9, 9_000, 40_000, 400_000, 1_200_000]))
          )
          const bodies = [...sizes, ...(round === 5 ? [5 * MB] : [])].map((size) =>
            source.subarray(random.below(MB)).subarray(0, size)
          )
          peer.socket.pause()
          for (const body of bodies) peer.send(body)
          random.pick([...server.connections]).muteFor(random.below(20))
          setTimeout(() => peer.socket.resume(), random.below(20))
          for (const body of bodies) await peer.expect(body)
        }
      }
      await Promise.all(peers.map(run))
    })

    test('a request that is still running limits what is read of its connection', async (t) => {
      const { connectAndEcho, hooks, requestMemory, server } = await setUp(t, { isSecure })
      const [greedy, other] = [await connectAndEcho(), await connectAndEcho()]
      const gate = Promise.withResolvers<void>()
      const body = randomBytes(200 * KB)
      hooks.respond = (frame) =>
        frame.length === 1 ? [sized(1), frame] : gate.promise.then(() => [sized(1), frame.subarray(0, 1)])
      let sent = 0
      const sendOn = (): void =>
        void greedy.socket.write(Buffer.concat([sized(body.length), body]), () => ++sent < 500 && sendOn())
      sendOn()
      await eventually(() => assert.ok(requestMemory.usedBytes > 400 * KB))
      // Each round trip gives the server a turn in which it could read on.
      for (let round = 0; round < 600; round++) await other.echo(Buffer.from('x'))
      assert.ok(requestMemory.usedBytes < MB, `${requestMemory.usedBytes} bytes are counted`)
      assert.ok(sent < 300, `${sent} frames were read, with those in the kernel`)
      gate.resolve()
      for (let round = 0; round < 500; round++) await greedy.expect(body.subarray(0, 1))
      assert.ok(server.connections.size >= 2)
    })

    test('a peer that has ended gets all its responses, and wrong sizes and slow frames close a connection', async (t) => {
      const { connectAndEcho, limits, lines } = await setUp(t, { isSecure })
      const [ending, oversized, negative, slow] = [
        await connectAndEcho(),
        await connectAndEcho(),
        await connectAndEcho(),
        await connectAndEcho()
      ]
      const bodies = [300 * KB, 5, 90 * KB].map((size) => randomBytes(size))
      for (const body of bodies) ending.send(body)
      ending.socket.end()
      for (const body of bodies) await ending.expect(body)
      oversized.socket.write(sized(6 * MB + 1))
      negative.socket.write(sized(-1))
      await Promise.all([ending.closed, oversized.closed, negative.closed])
      assert.match(lines.join('\n'), /invalid receive \(size = /)
      limits.frameDeadlineMs = 1
      slow.socket.write(Buffer.concat([sized(100 * KB), Buffer.alloc(10)]))
      await slow.closed
    })
  })

describe('TLS listeners', { skip, timeout: 300_000 }, () => {
  test('a damaged record closes its connection, whose later bytes would pile up unread', async (t) => {
    const { connect, server } = await setUp(t, { isSecure: true })
    const socket = net.connect(server.port, '127.0.0.1').on('error', () => undefined)
    await connect({ ...clientTls, socket }).echo(randomBytes(10))
    const connection = [...server.connections].at(-1)
    socket.write(Buffer.concat([Buffer.of(23, 3, 3, 0, 40), Buffer.alloc(40)]))
    await eventually(() => assert.ok(connection?.isClosed), 30_000)
  })

  test('a peer that ends before or during its handshake is closed without a timeout', async (t) => {
    const { server } = await setUp(t, { isSecure: true })
    const signal = AbortSignal.timeout(30_000)
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const probes = [Buffer.of(), Buffer.of(22, 3, 1, 2, 0, 1)].map((start) =>
      net.connect(server.port, '127.0.0.1').end(start).resume()
    )
    await Promise.all(probes.map((probe) => once(probe, 'close', { signal }))).finally(() => t.mock.timers.reset())
  })

  test('verify the certificates of clients', async (t) => {
    const { connect, connectAndEcho, seen, server } = await setUp(t, { isSecure: true })
    await connectAndEcho()
    const { raw } = new X509Certificate(certificates.client.cert)
    for (const { socket } of server.connections) assert.deepEqual(socket.peerCertificate, raw)
    const { accepted } = server.counts
    await connect({ ...clientTls, ...certificates.foreign }).closed
    await connect({ ...clientTls, cert: undefined, key: undefined }).closed
    await eventually(() => assert.deepEqual(seen.refused, ['127.0.0.1', '127.0.0.1']))
    assert.equal(server.counts.accepted, accepted)
  })

  test('show a replaced certificate to new connections, and keep the old ones', async (t) => {
    const { connect, connectAndEcho, inForce } = await setUp(t, { isSecure: true })
    const old = await connectAndEcho()
    inForce.tls = { ...serverTls, ...certificates.foreign }
    const fresh = connect({ ...clientTls, rejectUnauthorized: false })
    for (const peer of [fresh, old]) await peer.echo(randomBytes(10))
    const shown = (fresh.socket as tls.TLSSocket).getPeerX509Certificate()
    assert.deepEqual(shown?.raw, new X509Certificate(certificates.foreign.cert).raw)
  })

  test('close a handshake that the listener drops', async (t) => {
    const { connectAndEcho, server } = await setUp(t, { isSecure: true })
    await connectAndEcho()
    const silent = new Peer(net.connect(server.port, '127.0.0.1'))
    await once(silent.socket, 'connect')
    // Connections are accepted in their order.
    await connectAndEcho()
    await server.close(0)
    await eventually(() => assert.ok(silent.socket.closed), 30_000).finally(() => silent.socket.destroy())
  })
})
