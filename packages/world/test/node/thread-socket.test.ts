// Both ends of a socket on a network thread, joined without a thread.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import * as net from 'node:net'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { NodePageCache, REGION_GRACE_MS } from '../../src/node/page-cache.ts'
import { ReadMemory } from '../../src/node/threads/frame-assembler.ts'
import type { Command, ThreadEvent } from '../../src/node/threads/messages.ts'
import type { NetworkThread } from '../../src/node/threads/network-thread.ts'
import type { NetworkThreads } from '../../src/node/threads/network-threads.ts'
import { ServedSocket, type ThreadContext } from '../../src/node/threads/served-socket.ts'
import { secureOnThread } from '../../src/node/threads/thread-handshake.ts'
import { ThreadSocket } from '../../src/node/threads/thread-socket.ts'
import type { FileRegion, Socket, SocketHandlers } from '../../src/ports.ts'

const ADDRESSES = { remoteAddress: '', remotePort: 0, localAddress: '', localPort: 0 }

function joinedEnds() {
  const outbox = <Message>(send: (message: Message) => void) => ({ send, sendLater: send, hurry() {} })
  const kernel = { isRead: true, handlers: undefined as unknown as SocketHandlers }
  const memory = new ReadMemory()
  const calls = { addressOf: () => 0n, bytesAt: (_address: bigint, length: number) => Buffer.alloc(length) }
  const context = {
    memory,
    calls,
    outbox: outbox((event: ThreadEvent) => owned.onEvent(event)),
    onClosed: (id: number, error: Error) => owned.onEvent(['closed', id, error])
  }
  const socket: Partial<Socket> & { bufferedBytes: number } = {
    bufferedBytes: 0,
    write([chunk]) {
      socket.bufferedBytes += chunk.length
      return false
    },
    setHandlers: (handlers) => Object.assign(kernel, { handlers }),
    pause: () => Object.assign(kernel, { isRead: false }),
    resume: () => Object.assign(kernel, { isRead: true }),
    destroy() {}
  }
  const served = new ServedSocket(1, socket as Socket, context as unknown as ThreadContext, {
    kind: 'requests',
    frameRestBytes: 0
  })
  const thread = { calls, outbox: outbox((command: Command) => served.onCommand(command)) }
  const owned = new ThreadSocket(thread as unknown as NetworkThread, 1, ADDRESSES)
  const received: string[] = []
  owned.setHandlers({
    onData: (chunk) => received.push(String(chunk)),
    onClose: (error) => received.push(String(error?.message)),
    onDrain() {},
    onEnd() {}
  })
  owned.pause()
  return { kernel, memory, owned, received, socket }
}

test('a thread reads only a limited number of tiny pieces ahead, and goes on when its owner has them', async () => {
  const { kernel, memory, owned, received } = joinedEnds()
  let pieces = 0
  for (; kernel.isRead && pieces < 5_000; pieces++) kernel.handlers.onData(Buffer.from('x'))
  assert.equal(pieces, 1024)
  owned.resume()
  await setImmediate()
  assert.deepEqual([received.length, kernel.isRead, memory.heldBytes], [1024, true, 0])
})

test('a reset frees the memory of the thread at once, and reaches a paused owner after the data', async () => {
  const { kernel, memory, owned, received } = joinedEnds()
  kernel.handlers.onData(Buffer.from('last'))
  kernel.handlers.onClose(new Error('reset'))
  assert.equal(memory.heldBytes, 0)
  owned.resume()
  for (let turn = 0; turn < 2; turn++) await setImmediate()
  assert.deepEqual(received, ['last', 'reset'])
})

test('a socket returns to the event loop with its incomplete frame, and after its last response', async () => {
  const { kernel, owned, received, socket } = joinedEnds()
  const start = Buffer.from('\0\x01\0\0the start of 64 KiB')
  kernel.handlers.onData(start)
  owned.onLeft = () => received.push('left')
  owned.leave()
  owned.write([Buffer.from('response')])
  owned.resume()
  await setImmediate()
  assert.deepEqual(received, [String(start)])
  socket.bufferedBytes = 0
  kernel.handlers.onDrain()
  assert.deepEqual(received, [String(start), 'left'])
})

test('the memory of a response stays alive until the thread reports it as taken', async () => {
  const thread = { outbox: { send() {} }, calls: { addressOf: () => 0n } }
  const owned = new ThreadSocket(thread as unknown as NetworkThread, 1, ADDRESSES)
  const lent = new WeakRef(Buffer.alloc(65_536))
  owned.write([lent.deref() as Buffer])
  setFlagsFromString('--expose-gc')
  await setImmediate()
  runInNewContext('gc()')
  assert.ok(lent.deref())
  owned.onEvent(['taken', 1, 65_536])
  assert.equal(owned.bufferedBytes, 0)
})

function beginHandshake() {
  const commands: Command[] = []
  const thread = { outbox: { send: (command: Command) => commands.push(command) } }
  const owned = new ThreadSocket(thread as unknown as NetworkThread, 1, ADDRESSES)
  const adopt: NetworkThread['adopt'] = (_descriptor, _addresses, first) => {
    commands.push(first(1, 9))
    return owned
  }
  const threads = { chooseForHandshake: () => ({ adopt }) } as unknown as NetworkThreads
  const connected = new net.Socket()
  const securing = secureOnThread(threads, connected, { host: 'leader', tls: {} }) as Promise<Socket>
  return { commands, owned, connected, securing }
}

test("a follower's handshake is for the name of its leader, and leaves the socket to the thread alone", async () => {
  const { commands, owned, connected, securing } = beginHandshake()
  owned.onEvent(['secured', 1, undefined])
  await securing
  await setImmediate()
  assert.deepEqual([connected.destroyed, commands], [true, [['connect', 1, 9, 'leader', {}]]])
})

test("a follower's handshake that succeeds in the turn of its timeout is closed", async () => {
  const { commands, owned, connected, securing } = beginHandshake()
  connected.destroy()
  owned.onEvent(['secured', 1, undefined])
  await assert.rejects(securing, /ended during its TLS handshake/)
  assert.deepEqual(commands.at(-1), ['destroy', 1])
})

/** A region of a file that its log has closed. `closes` counts the closes of its descriptor. */
function lendRegion(t: TestContext) {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const close = t.mock.method(fs, 'close', () => {})
  syncBuiltinESMExports()
  t.after(() => {
    close.mock.restore()
    syncBuiltinESMExports()
  })
  const commands: string[] = []
  const thread = { outbox: { send: ([kind]: Command) => commands.push(kind) } }
  const owned = new ThreadSocket(thread as unknown as NetworkThread, 1, ADDRESSES)
  const file = new NodePageCache({ isCached: () => true } as never, -1)
  const region = file.lend(0, 100) as FileRegion
  file.keepsDescriptor()
  return { commands, owned, region, closes: () => close.mock.callCount() }
}

for (const cause of ['released', 'too old'])
  test(`a region that is ${cause} never reaches a thread, because its descriptor may be another file's`, (t) => {
    const { commands, owned, region, closes } = lendRegion(t)
    if (cause === 'released') region.release()
    else t.mock.timers.tick(REGION_GRACE_MS)
    assert.equal(owned.write([region]), false)
    assert.deepEqual([commands, closes()], [['destroy'], 1])
  })

test('a lent descriptor stays open until the thread has taken its last byte', (t) => {
  const { owned, region, closes } = lendRegion(t)
  owned.write([region])
  owned.onEvent(['taken', 1, 99])
  assert.equal(closes(), 0)
  owned.onEvent(['taken', 1, 100])
  assert.equal(closes(), 1)
})

test('a peer that never reads loses its connection, and the descriptor stays open until the thread confirms that', (t) => {
  const { commands, owned, region, closes } = lendRegion(t)
  owned.write([region])
  t.mock.timers.tick(REGION_GRACE_MS)
  assert.deepEqual([commands, closes()], [['write', 'destroy'], 0])
  owned.onEvent(['closed', 1, undefined])
  assert.equal(closes(), 1)
})
