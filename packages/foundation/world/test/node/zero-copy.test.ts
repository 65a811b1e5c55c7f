// Regions of files on their way to a socket, with a kernel that takes and caches what a test tells it to.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { Duplex } from 'node:stream'
import { type TestContext, test } from 'node:test'
import { createPrng } from '@odradek/base'
import { NodeFile } from '../../src/node/file.ts'
import { createNodeLogger } from '../../src/node/logger.ts'
import { BUSY_OPERATIONS, LoopWatch } from '../../src/node/loop-watch.ts'
import { type NodePageCache, REGION_GRACE_MS } from '../../src/node/page-cache.ts'
import { NodeSocket, ReadBuffers } from '../../src/node/socket.ts'
import { LARGE_BUFFERS_MAX } from '../../src/node/tuning/send-buffers.ts'
import { fakeTime, replaceBuiltin, systemError, turn } from './mocks.ts'

const FD = 2 ** 30
const CONTENT = createPrng(1).bytes(600_000)
const copy = (target: Buffer, position: number) => CONTENT.copy(target, 0, position)
const real = { read: fs.read, readSync: fs.readSync, close: fs.close }

class Kernel {
  readonly received: Buffer[] = []
  readonly events: string[] = []
  /** Reads and writes that have not completed. */
  readonly pending: (() => void)[] = []
  isCached = () => true
  room = (length: number) => length
  readResult = (bytes: number): unknown[] => [null, bytes]
  readSync = (_: number, target: Buffer, _offset: number, _length: number, position: number) => copy(target, position)
  readAtOnce = (_: number, position: number, target: Buffer) => (position > CONTENT.length ? 0 : copy(target, position))
  advise = (_: number, _position: number, _length: number, advice: string) => this.events.push(advice)
  close = (_: number, done: () => void) => this.events.push('file closed') && done()
  sendBuffer = (): { sizeBytes: number; queuedBytes: number } | undefined => undefined
  setSocketOption = (..._: unknown[]) => true

  read(
    _: number,
    target: Buffer,
    _offset: number,
    _length: number,
    position: number,
    done: (...all: unknown[]) => void
  ) {
    this.pending.push(() => done(...this.readResult(copy(target, position))))
  }

  sendMore(_: number, bytes: Buffer): number {
    const part = bytes.subarray(0, this.room(bytes.length))
    return this.received.push(part) && part.length
  }

  sendfile(socket: number, _: number, position: number, length: number): number {
    assert.ok(!this.events.includes('file closed'))
    return this.sendMore(socket, CONTENT.subarray(position, position + length))
  }

  async finish(): Promise<void> {
    for (await turn(); this.pending.length > 0; await turn()) this.pending.shift()?.()
  }
}

function setUp(t: TestContext) {
  let kernel: Kernel
  const replaced = (['read', 'readSync', 'close'] as const).map((name) => [
    name,
    (...values: unknown[]) => Reflect.apply((values[0] === FD ? kernel : real)[name], kernel, values)
  ])
  replaceBuiltin(t, fs, Object.fromEntries(replaced))
  const open = (mayBlock = true) => {
    kernel = new Kernel()
    const { events, pending, received } = kernel
    const file = new NodeFile('f', FD, { linuxCalls: () => kernel, mayBlock })
    const cache = file.pageCache() ?? assert.fail()
    const stream = new Duplex({
      highWaterMark: 1000,
      read() {},
      write: (chunk, _, done) => pending.push(() => received.push(Buffer.from(chunk)) && done())
    })
    const socket = new NodeSocket(Object.assign(stream, { _handle: { fd: 1 } }) as never, new ReadBuffers(CONTENT))
    socket.setHandlers({
      onData() {},
      onEnd: () => events.push('end'),
      onDrain: () => events.push(`drain ${socket.bufferedBytes}`),
      onClose: (error) => events.push(error ? 'failed' : 'closed')
    })
    const lend = (position = 0, length = 20_000) => cache.lend(position, length) ?? assert.fail()
    return { kernel, events, file, cache, stream, socket, lend }
  }
  return { open, pass: fakeTime(t) }
}

test('buffers and regions arrive in order and before the end, whatever the kernel takes or has evicted', async (t) => {
  const { open } = setUp(t)
  for (let seed = 1; seed <= 40; seed++) {
    const random = createPrng(seed)
    const { kernel, events, file, stream, socket, lend } = open(seed % 4 > 0)
    let total = 0
    const chunks = Array.from({ length: 9 }, (_, index) => {
      const length = index === 4 ? 300_000 : random.pick([0, 10, 30_000])
      total += length
      return random.below(2) === 0 && index !== 4
        ? CONTENT.subarray(total - length, total)
        : lend(total - length, length)
    })
    await file.close()
    kernel.room = (length) => random.pick([0, length >> 1, length])
    kernel.isCached = () => random.below(3) > 0
    if (seed % 4 === 0) Object.assign(kernel, { sendfile: assert.fail, readSync: () => events.push('blocked') })
    while (chunks.length > 0) {
      socket.write(chunks.splice(0, 1 + random.below(3)))
      if (random.below(2) === 0) await turn().then(kernel.pending.shift())
    }
    socket.end()
    assert.equal(socket.write([Buffer.of(1)]), false)
    await kernel.finish()
    assert.ok(Buffer.concat(kernel.received).equals(CONTENT.subarray(0, total)), `seed ${seed}`)
    assert.deepEqual(
      events.filter((event) => event !== 'drain 0'),
      ['file closed']
    )
    assert.equal(socket.bufferedBytes, 0)
    assert.equal(stream.writableFinished, true)
  }
})

/** Returns the send buffer, which is small at first and never empty. */
function limitSendBuffer(kernel: Kernel): { sizeBytes: number } {
  const buffer = { sizeBytes: 5000, queuedBytes: 5000 }
  kernel.room = (length) => Math.min(length, buffer.sizeBytes)
  kernel.sendBuffer = () => buffer
  kernel.setSocketOption = (_, option, value) => {
    if (option === 'sendBuffer') buffer.sizeBytes = 2 * Number(value)
    return true
  }
  return buffer
}

test('a region that fills the send buffer enlarges it, and continues without a copy', async (t) => {
  const { kernel, socket, lend } = setUp(t).open()
  limitSendBuffer(kernel)
  socket.tune().write([lend(0, 600_000)])
  assert.deepEqual([kernel.received.map(({ length }) => length), kernel.pending], [[5000, 595_000], []])
})

test('a socket without tuning keeps the size of its send buffer', async (t) => {
  const { kernel, socket, lend } = setUp(t).open()
  const buffer = limitSendBuffer(kernel)
  socket.write([lend()])
  await kernel.finish()
  assert.equal(buffer.sizeBytes, 5000)
  assert.ok(Buffer.concat(kernel.received).equals(CONTENT.subarray(0, 20_000)))
})

test('a closed socket leaves its large send buffer to the next one', async (t) => {
  const { open } = setUp(t)
  for (let count = 0; count <= LARGE_BUFFERS_MAX; count++) {
    const { kernel, socket, lend } = open()
    const buffer = limitSendBuffer(kernel)
    socket.tune().write([lend()])
    assert.equal(buffer.sizeBytes, 8 * 1024 * 1024, `socket ${count}`)
    socket.destroy()
    await turn()
  }
})

test('a region that waits counts as buffered, and the socket drains once, after its last byte', async (t) => {
  const { kernel, events, socket, lend } = setUp(t).open()
  assert.ok(socket.write([lend()]))
  await kernel.finish()
  kernel.room = () => 0
  assert.equal(socket.write([Buffer.alloc(2000)]), false)
  assert.equal(socket.write([lend()]), false)
  assert.equal(socket.bufferedBytes, 22_000)
  await kernel.finish()
  socket.write([lend(0, 1)])
  await kernel.finish()
  assert.deepEqual(events, ['drain 0'])
})

test('a read that fails or is short ends the connection without a byte of it, and gives all regions back', async (t) => {
  const { open, pass } = setUp(t)
  for (const result of [
    [systemError('EIO'), 20_000],
    [null, 19_999]
  ]) {
    const { kernel, events, file, socket, lend } = open()
    const regions = [lend(), lend()]
    await pass(5)
    Object.assign(kernel, { isCached: () => false, readResult: () => result })
    socket.write(regions)
    await kernel.finish().then(() => file.close())
    assert.deepEqual(events, ['failed', 'file closed'])
    assert.deepEqual(kernel.received, [])
    assert.equal(socket.bufferedBytes, 0)
  }
})

test('a region is not sent after its release, or when its file has been closed for too long', async (t) => {
  const { open, pass } = setUp(t)
  for (const isReleased of [true, false]) {
    const { kernel, events, file, cache, socket, lend } = open()
    const [region, other] = [lend(), lend()]
    await file.close()
    if (isReleased) for (const each of [region, region]) each.release()
    await pass(REGION_GRACE_MS - Number(isReleased))
    socket.write([region])
    await kernel.finish()
    other.release()
    assert.deepEqual(isReleased ? events : events.toReversed(), ['failed', 'file closed'])
    assert.deepEqual([kernel.received, cache.lend(0, 1), file.pageCache()], [[], undefined, undefined])
  }
})

test('the descriptor of a file outlives a read for a connection that has closed', async (t) => {
  const { open } = setUp(t)
  for (const isFileFirst of [true, false]) {
    const { kernel, events, file, socket, lend } = open()
    Object.assign(kernel, { room: () => 0, readSync: () => 0 })
    socket.write([lend()])
    if (isFileFirst) await file.close()
    socket.destroy()
    await turn().then(() => file.close())
    assert.deepEqual([...events], ['closed'])
    await kernel.finish()
    assert.deepEqual(events, ['closed', 'file closed'])
    assert.equal(socket.bufferedBytes, 0)
  }
})

test('only bytes that are known to be cached are read in the event loop, and a failed or short read is a miss', async (t) => {
  const { open, pass } = setUp(t)
  for (const mayBlock of [true, false]) {
    const { kernel, cache } = open(mayBlock)
    const peek = (position: number) => cache.peek(position, Buffer.alloc(10))
    assert.deepEqual([peek(CONTENT.length - 9), peek(10)], [false, true])
    kernel.isCached = () => false
    assert.equal(peek(9), false)
    assert.equal(peek(10), true)
    assert.equal(peek(11), false)
    assert.equal(await pass(5).then(() => peek(10)), false)
    Object.assign(kernel, { isCached: () => true, readSync: assert.fail, readAtOnce: () => -1 })
    assert.equal(peek(10), false)
    assert.equal(new NodeFile('f', FD, { linuxCalls: () => kernel, mayBlock }).pageCache() !== undefined, mayBlock)
  }
})

test('a busy node reads cached bytes without a thread, and the others with one', async (t) => {
  const { kernel } = setUp(t).open()
  const watch = new LoopWatch({ logger: createNodeLogger({ level: 'OFF' }) })
  for (let count = 0; count < BUSY_OPERATIONS; count++) watch.onCompleted()
  const file = new NodeFile('f', FD, { linuxCalls: () => kernel, watch })

  const cached = Buffer.alloc(12)
  const reading = file.read(100, cached, 2, 10)
  assert.equal(kernel.pending.length, 0)
  assert.equal(await reading, 10)
  assert.deepEqual(cached.subarray(2), CONTENT.subarray(100, 110))

  assert.equal(file.readCached(200_000, cached), true)
  assert.deepEqual(cached, CONTENT.subarray(200_000, 200_012))

  // The kernel has only the first three bytes at hand.
  kernel.readAtOnce = () => 3
  const partly = Buffer.alloc(10)
  assert.equal(file.readCached(100, partly), false)
  const waiting = file.read(100, partly, 0, 10)
  await kernel.finish()
  assert.equal(await waiting, 10)
  assert.deepEqual(partly, CONTENT.subarray(100, 110))

  await file.close()
  assert.equal(file.readCached(100, Buffer.alloc(3)), false, 'the descriptor may belong to another file')
})

test('pages are dropped only after a cold read, and never through a closed descriptor', async (t) => {
  const { kernel, events, file, cache } = setUp(t).open()
  cache.spare?.(0, 10)?.()
  kernel.isCached = () => false
  for (const length of [0, 10]) cache.spare?.(0, length)?.()
  const drop = cache.spare?.(0, 10)
  await file.close()
  drop?.()
  cache.spare?.(0, 10)
  assert.deepEqual(events, ['random', 'dontNeed', 'random', 'file closed'])
})

test('an error closes a socket whose stream stays open, and its end is not reported as a clean one', async (t) => {
  const { events, stream } = setUp(t).open()
  stream.allowHalfOpen = false
  stream.emit('error', systemError('ERR_SSL_BAD_RECORD'))
  stream.emit('end')
  await turn()
  assert.deepEqual(events, ['failed'])
})

test('the descriptor of a file stays open until the last of several reads has ended', async (t) => {
  const { open } = setUp(t)
  for (const isOfRegion of [true, false]) {
    const { kernel, events, file, cache } = open()
    for (const target of [Buffer.alloc(1), Buffer.alloc(1)])
      if (isOfRegion) (cache as NodePageCache).read(0, target, () => {})
      else void file.read(0, target, 0, 1)
    void file.close()
    for (const expected of [[], ['file closed']])
      assert.deepEqual(
        await turn()
          .then(kernel.pending.shift())
          .then(() => events),
        expected
      )
  }
})

test('the rest of a region is sent from the cache only if that rest is cached, and a cold read drops only its pages', async (t) => {
  const { open, pass } = setUp(t)
  const { kernel, socket, lend, cache } = open()
  const sends = t.mock.method(kernel, 'sendfile').mock
  kernel.room = () => 0
  socket.write([lend()])
  await pass(5)
  Object.assign(kernel, { isCached: (_: number, position: number) => position === 0 })
  await kernel.finish()
  assert.equal(sends.callCount(), 1)
  assert.equal(Buffer.concat(kernel.received).length, 20_000)
  const advice = t.mock.method(kernel, 'advise').mock
  cache.spare?.(7, 9)?.()
  assert.deepEqual(advice.calls.at(-1)?.arguments, [FD, 7, 9, 'dontNeed'])
})
