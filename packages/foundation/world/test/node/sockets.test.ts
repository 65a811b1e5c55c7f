// Sockets above streams that a test drives.
import assert from 'node:assert/strict'
import dns from 'node:dns/promises'
import net from 'node:net'
import { PassThrough } from 'node:stream'
import { test } from 'node:test'
import tls from 'node:tls'
import { promisify } from 'node:util'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { Resolver } from '../../src/node/dns.ts'
import { createNodeNetwork } from '../../src/node/network.ts'
import { ReadBuffers, SCRATCH_BYTES, securedSocket } from '../../src/node/socket.ts'
import { readInto, writeInSlices } from '../../src/node/tls/tls-streams.ts'
import { fakeTime, replaceBuiltin, systemError, turn } from './mocks.ts'

test('the timeout of a connect covers the TLS handshake, destroys the socket, and ends with the attempt', async (t) => {
  let opened = Promise.withResolvers<PassThrough>()
  const connect = (_: unknown, socket = new PassThrough()) => {
    opened.resolve(socket)
    return socket
  }
  replaceBuiltin(t, net, { connect })
  replaceBuiltin(t, tls, { connect: ({ socket, key }: tls.ConnectionOptions) => (key ? assert.fail() : socket) })
  const [network, pass] = [createNodeNetwork(new VirtualWorld().logger), fakeTime(t)]
  const rows: [object | undefined, string[], string, isDestroyed: boolean][] = [
    [undefined, [], 'ETIMEDOUT', true],
    [undefined, ['connect'], 'open', false],
    [undefined, ['error'], 'ECONNREFUSED', false],
    [{}, ['connect'], 'ETIMEDOUT', true],
    [{}, ['connect', 'secureConnect'], 'open', false],
    [{ key: 'broken' }, ['connect'], 'ERR_TLS', true]
  ]
  for (const [options, events, ...expected] of rows) {
    opened = Promise.withResolvers()
    const outcome = network.connect({ host: '127.0.0.1', port: 1, timeoutMs: 100, tls: options }).then(
      () => 'open',
      ({ code }) => code
    )
    const socket = await opened.promise
    for (const event of events) socket.emit(event, systemError('ECONNREFUSED'))
    await turn().then(() => pass(100))
    assert.deepEqual([await outcome, socket.destroyed, socket.isPaused()], [...expected, true])
  }
})

test('a failed look-up is reported and not kept', async (t) => {
  const codes = ['EAI_AGAIN', 'ENOTFOUND']
  replaceBuiltin(t, dns, { lookup: () => Promise.reject(systemError(String(codes.shift()))) })
  const lookup = promisify(new Resolver().lookup)
  for (const code of [...codes]) await assert.rejects(lookup('a', {}), { code })
})

test('an accepted socket loses no early byte, stays paused if its owner requests it at once, and may respond after the end', async () => {
  const stream = new PassThrough({ allowHalfOpen: false })
  const socket = securedSocket(stream as never, Buffer.of())
  const events: string[] = []
  for (const chunk of ['early', null]) stream.push(chunk)
  await turn()
  const ended = Promise.withResolvers<void>()
  socket.setHandlers({
    onData: (chunk) => events.push(String(chunk)),
    onEnd: () => Boolean(turn().then(ended.resolve)),
    onDrain() {},
    onClose() {}
  })
  socket.pause()
  await turn().then(() => events.push('resumed'))
  socket.resume()
  await ended.promise
  assert.deepEqual(events, ['resumed', 'early'])
  assert.equal(stream.writable, true)
})

test("TLS reads into its owner's buffer only when no earlier byte waits, and reports each part of it once", async () => {
  const [current, next, callback] = ['kBuffer', 'kBufferGen', 'kBufferCb'].map((name) => Symbol(name))
  const stream = Object.assign(new PassThrough(), {
    [current]: null,
    [next]: null,
    [callback]: null,
    _handle: { useUserBuffer() {} }
  })
  const [reads, own] = [new ReadBuffers(Buffer.alloc(9)), Buffer.alloc(5)]
  const received: string[] = []
  readInto(stream as never, reads)
  for (const [target, waitingBytes, isPaused] of [
    [undefined, 0, false],
    [own, 1, false],
    [own, 0, true],
    [own, 0, false]
  ] as const) {
    assert.equal(Reflect.get(stream, next), null)
    Object.assign(reads, {
      isPaused,
      handlers: { target: target && (() => target), onData: (chunk: Buffer) => received.push(String(chunk)) }
    })
    Object.defineProperty(stream, 'readableLength', { value: waitingBytes, configurable: true }).emit('data', '')
  }
  const hooks = stream as unknown as Record<symbol, (...values: unknown[]) => Buffer>
  for (const records of ['ab', 'c', 'de']) {
    received.length = 0
    for (const text of records) hooks[callback](hooks[next]().write(text))
    await turn()
    assert.deepEqual(received, [records])
  }
  assert.equal(String(own), 'abcde')
})

test('no slice of a TLS write follows a failed one, or the end of its socket', () => {
  for (const failure of [new Error('EPIPE'), undefined]) {
    const events: unknown[] = []
    const socket = {
      destroyed: false,
      _writev(_: object[], done: (error?: Error) => void): void {
        socket.destroyed = failure === undefined
        events.push('slice')
        done(failure)
      }
    }
    writeInSlices(socket as never)
    socket._writev([{ chunk: Buffer.alloc(300_000) }], (error) => events.push(error))
    assert.deepEqual(events, ['slice', failure])
  }
})

test('each name has its own look-up and order, and a late failure does not lead back to a silent address', async (t) => {
  replaceBuiltin(t, dns, { lookup: async (host: string) => [1, 2, 3].map((last) => ({ address: host + last })) })
  const resolver = new Resolver()
  const firsts = () => Promise.all(['a', 'b', 'localhost'].map((host) => promisify(resolver.lookup)(host, {})))
  const onLateSilence = resolver.watch('a')
  for (const host of ['a', 'a', 'b', 'localhost']) resolver.watch(host)()
  onLateSilence()
  assert.deepEqual(await firsts(), ['a3', 'b2', 'localhost1'])
  resolver.watch('a')()
  assert.deepEqual(await firsts(), ['a1', 'b2', 'localhost1'])
})

test('only a connection that has received nothing makes the next one begin at another address', async (t) => {
  replaceBuiltin(t, dns, { lookup: async () => [{ address: 'first' }, { address: 'second' }] })
  const [reads, addresses] = [[1, 0, 1, 1], [] as unknown[]]
  const connect = ({ host, lookup }: { host: string; lookup: net.LookupFunction }) => {
    const socket = Object.assign(new PassThrough(), { bytesRead: reads[addresses.length] })
    lookup(host, {}, (_, address) => socket.emit('connect', addresses.push(address)))
    return socket
  }
  replaceBuiltin(t, net, { connect })
  const network = createNodeNetwork(new VirtualWorld().logger)
  for (const _ of reads)
    await network
      .connect({ host: 'a.invalid', port: 1 })
      .then((socket) => socket.destroy())
      .then(turn)
  assert.deepEqual(addresses, ['first', 'first', 'second', 'second'])
})

test('a socket reports its first error, once and to its latest handlers', async () => {
  const stream = new PassThrough()
  const socket = securedSocket(stream as never, Buffer.of())
  const events: unknown[] = []
  for (const name of ['old', 'new'])
    socket.setHandlers({ onData() {}, onEnd() {}, onDrain() {}, onClose: (error) => events.push(name, error) })
  const errors = [systemError('ECONNRESET'), systemError('EPIPE')]
  for (const error of errors) stream.emit('error', error)
  await turn()
  assert.deepEqual(events, ['new', errors[0]])
})

test('one read takes five requests of 16 KB, but the reads of a backlog stay small', () => {
  const reads = new ReadBuffers(Buffer.alloc(SCRATCH_BYTES))
  const drain = (waitingBytes: number): number[] => {
    const sizes: number[] = []
    for (let left = waitingBytes; left > 0;) {
      const buffer = reads.buffer()
      const bytes = Math.min(left, buffer.length)
      reads.callback(bytes, buffer)
      sizes.push(bytes)
      left -= bytes
    }
    return sizes
  }

  assert.deepEqual(drain(5 * 16_500), [82_500])
  assert.deepEqual(drain(300_000), [131_072, 65_536, 65_536, 37_856])
  assert.deepEqual(drain(5 * 16_500), [82_500])
})
