// Tuned reads on real sockets.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { type TestContext, test } from 'node:test'
import { connect as connectTls } from 'node:tls'
import { createPrng } from '@odradek/base'
import type { Socket, SocketHandlers } from '@odradek/world'
import { createNodeWorld, createRuntimeMetrics } from '@odradek/world/node'
import { certificates } from '../certificates.ts'
import { turn } from '../mocks.ts'

const { network } = createNodeWorld({ logLevel: 'OFF', tunesSockets: true })
const CONTENT = createPrng(1).bytes(6_000_000)
const needsLinux = { skip: process.platform !== 'linux' && 'needs Linux' }

/** Reads one frame of a known size into its own buffer. */
class Receiver implements SocketHandlers {
  readonly socket: Socket
  readonly frame: Buffer
  readonly complete = Promise.withResolvers<void>()
  filled = 0
  reads = 0
  afterRead = () => {}

  constructor(socket: Socket, frameBytes: number) {
    this.socket = socket
    this.frame = Buffer.alloc(frameBytes)
    socket.setHandlers(this)
  }

  target = () => (this.filled < this.frame.length ? this.frame.subarray(this.filled) : undefined)
  missingBytes = () => this.frame.length - this.filled
  onData(chunk: Buffer): void {
    this.reads++
    this.filled += chunk.copy(this.frame, this.filled)
    if (this.filled === this.frame.length) this.complete.resolve()
    this.afterRead()
  }
  onDrain() {}
  onEnd() {}
  onClose() {}
}

async function open(t: TestContext, frameBytes: number, isTls: boolean) {
  const accepted = Promise.withResolvers<Receiver>()
  const tls = isTls ? () => ({ ...certificates.server, clientAuth: 'none' as const, ca: [] }) : undefined
  const listener = await network.listen({ host: '127.0.0.1', port: 0, tls }, (socket) =>
    accepted.resolve(new Receiver(socket, frameBytes))
  )
  const address = { host: '127.0.0.1', port: listener.port, noDelay: true }
  const peer = isTls
    ? connectTls({ ...address, servername: 'localhost', ca: certificates.authority.cert }).setNoDelay()
    : connect(address)
  await once(peer, isTls ? 'secureConnect' : 'connect')
  const receiver = await accepted.promise
  await listener.close()
  t.after(() => {
    receiver.socket.destroy()
    peer.destroy()
  })

  /** Lets the event loop poll after each piece. */
  const trickle = async (pieceBytes: number): Promise<void> => {
    for (let at = 0; at < frameBytes; at += pieceBytes) {
      peer.write(CONTENT.subarray(at, Math.min(frameBytes, at + pieceBytes)))
      await turn().then(turn)
    }
  }
  const assertReceived = async (): Promise<void> => {
    await receiver.complete.promise
    assert.ok(receiver.frame.equals(CONTENT.subarray(0, frameBytes)))
  }
  return { peer, receiver, trickle, assertReceived }
}

for (const isTls of [false, true]) {
  const kind = isTls ? 'with TLS' : 'without TLS'

  test(`${kind}, a frame in 500 pieces takes far fewer reads`, needsLinux, async (t) => {
    const { receiver, trickle, assertReceived } = await open(t, 500_000, isTls)
    await trickle(1000)
    await assertReceived()
    assert.ok(receiver.reads < 250, `${receiver.reads} reads`)
  })

  test(`${kind}, a frame completes even if the kernel waits for more bytes than will arrive`, async (t) => {
    const { receiver, trickle, assertReceived } = await open(t, 5000, isTls)
    receiver.missingBytes = () => 1_000_000
    await trickle(1000)
    await assertReceived()
  })

  test(`${kind}, heavy connections beside a light one deliver every byte, and none while paused`, async (t) => {
    const random = createPrng(kind)
    const light = await open(t, 2000, isTls)
    const heavy = await Promise.all([1, 2, 3, 4].map(() => open(t, CONTENT.length, isTls)))
    for (const { peer, receiver } of heavy) {
      let isPaused = false
      receiver.afterRead = () => {
        // TLS still delivers what it has already decrypted.
        assert.ok(isTls || !isPaused)
        if (isPaused || !random.chance(0.2)) return
        isPaused = true
        receiver.socket.pause()
        setTimeout(() => {
          isPaused = false
          receiver.socket.resume()
        }, random.below(3))
      }
      peer.write(CONTENT)
    }
    await light.trickle(10)
    for (const each of [light, ...heavy]) await each.assertReceived()
  })
}

test(
  'a socket stays paused when its mark expires, and the metric reports the wait in seconds',
  needsLinux,
  async (t) => {
    const measure = createRuntimeMetrics()
    const paused = await open(t, 100_000, false)
    const stalled = await open(t, 5000, false)
    const beforeSeconds = measure().odradek_socket_tuning_wait_seconds_total
    const beganMs = performance.now()
    paused.peer.write(CONTENT.subarray(0, 1000))
    while (paused.receiver.filled < 1000) await turn()
    paused.receiver.socket.pause()
    paused.peer.write(CONTENT.subarray(1000, 100_000))

    // This frame completes only when the marks expire.
    stalled.receiver.missingBytes = () => (stalled.receiver.filled < 5000 ? 1_000_000 : 0)
    await stalled.trickle(1000)
    await stalled.assertReceived()
    await turn().then(turn)
    assert.equal(paused.receiver.filled, 1000)

    // Sockets of earlier tests may still have had a mark.
    const waitedSeconds = measure().odradek_socket_tuning_wait_seconds_total - beforeSeconds
    const elapsedSeconds = (performance.now() - beganMs) / 1000
    assert.ok(waitedSeconds > 0 && waitedSeconds < 100 * elapsedSeconds, `${waitedSeconds} s in ${elapsedSeconds} s`)

    paused.receiver.socket.resume()
    await paused.assertReceived()
  }
)
