// A connection that moves between the event loop and a network thread. Both ends run here, and a seed decides when
// their messages arrive. The model is a plain socket: the same bytes in both directions, and none while it is paused.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, type Prng } from '@odradek/base'
import { NodeSocket } from '../../src/node/socket.ts'
import { ReadMemory } from '../../src/node/threads/frame-assembler.ts'
import type { Command, FrameStream, ThreadEvent } from '../../src/node/threads/messages.ts'
import { MovableSocket } from '../../src/node/threads/movable-socket.ts'
import type { NetworkThread } from '../../src/node/threads/network-thread.ts'
import { ServedSocket } from '../../src/node/threads/served-socket.ts'
import { ThreadSocket } from '../../src/node/threads/thread-socket.ts'
import type { SocketHandlers } from '../../src/ports.ts'

/** One descriptor of the connection. */
function createDescriptor() {
  const descriptor = {
    handlers: undefined as SocketHandlers | undefined,
    isReading: true,
    queued: [] as Buffer[],
    get bufferedBytes(): number {
      return descriptor.queued.reduce((sum, { length }) => sum + length, 0)
    },
    get idleDescriptor(): number | undefined {
      return descriptor.queued.length === 0 ? 9 : undefined
    },
    write(chunks: Buffer[]): boolean {
      descriptor.queued.push(...chunks)
      return false
    },
    setHandlers: (handlers: SocketHandlers): unknown => Object.assign(descriptor, { handlers }),
    pause: (): unknown => Object.assign(descriptor, { isReading: false }),
    resume: (): unknown => Object.assign(descriptor, { isReading: true }),
    destroy: (): unknown => Object.assign(descriptor, { isReading: false, queued: [] })
  }
  return descriptor
}

class Thread {
  readonly descriptors = [createDescriptor()]
  readonly sockets: ThreadSocket[] = []
  readonly commands: (() => void)[] = []
  readonly events: (() => void)[] = []
  readonly memory = new ReadMemory()

  readonly adopt: NetworkThread['adopt'] = (copy, addresses, first) => {
    const lent: Buffer[] = []
    const calls = { addressOf: (bytes: Buffer) => lent.push(bytes) - 1, bytesAt: (address: number) => lent[address] }
    const outbox = <Message>(send: (message: Message) => void) => ({ send, sendLater: send, hurry() {} })
    const toLoop = outbox((event: ThreadEvent) => this.events.push(() => socket.onEvent(event)))
    const toThread = outbox((command: Command) => this.commands.push(() => served.onCommand(command)))
    const descriptor = createDescriptor()
    const context = { calls, memory: this.memory, outbox: toLoop }
    const served: ServedSocket = new ServedSocket(
      1,
      descriptor as never,
      context as never,
      first(1, copy)[3] as FrameStream
    )
    const socket: ThreadSocket = new ThreadSocket({ calls, outbox: toThread } as never, 1, addresses)
    this.commands.push(() => this.descriptors.push(descriptor))
    this.sockets.push(socket)
    return socket
  }
}

function createRequests(random: Prng): { bytes: Buffer; ends: number[] } {
  const ends: number[] = []
  const frames = Array.from({ length: 40 }, (_, index) => {
    const frame = Buffer.alloc(random.pick([10, 500, 9000, 20_000]), `request ${index}`)
    frame.writeInt32BE(frame.length - 4)
    ends.push((ends.at(-1) ?? 0) + frame.length)
    return frame
  })
  return { bytes: Buffer.concat(frames), ends }
}

/** Returns the number of moves. */
async function exchange(random: Prng): Promise<number> {
  const thread = new Thread()
  const threads = { takesAll: true, hasSpareDescriptor: true, choose: () => thread, countLoad() {} }
  const socket = new MovableSocket(Object.setPrototypeOf(thread.descriptors[0], NodeSocket.prototype), threads as never)
  const { bytes, ends } = createRequests(random)
  const [written, sent]: Buffer[][] = [[], []]
  let [readBytes, receivedBytes, isPaused] = [0, 0, false]
  const setPaused = (value: boolean): void => {
    isPaused = value
    if (isPaused) socket.pause()
    else socket.resume()
  }
  socket.setHandlers({
    onData(chunk) {
      assert.ok(!isPaused, 'a paused owner gets nothing')
      assert.ok(chunk.equals(bytes.subarray(receivedBytes, receivedBytes + chunk.length)), 'bytes keep their order')
      receivedBytes += chunk.length
      if (random.chance(0.2)) setPaused(true)
    },
    frameRestBytes: () => (ends.find((end) => end >= receivedBytes) as number) - receivedBytes,
    onDrain() {},
    onEnd: assert.fail,
    onClose: assert.fail
  })
  const read = (): void => {
    const readers = thread.descriptors.filter(({ isReading }) => isReading)
    assert.ok(readers.length <= 1, 'one side reads at a time')
    if (readers.length === 0 || readBytes === bytes.length) return
    const chunk = bytes.subarray(readBytes, readBytes + random.pick([3, 700, 8000]))
    readBytes += chunk.length
    readers[0].handlers?.onData(chunk)
  }
  const send = (): void => {
    const writer = thread.descriptors.findLast(({ queued }) => queued.length > 0)
    sent.push(...(writer?.queued.splice(0, 1) ?? []))
    writer?.handlers?.onDrain()
  }
  const toThread = () => thread.commands.shift()?.()
  const toLoop = () => thread.events.shift()?.()
  const steps = [read, send, toThread, toThread, toLoop, toLoop]
  for (let step = 0; receivedBytes < bytes.length || socket.bufferedBytes + thread.commands.length > 0; step++) {
    assert.ok(step < 20_000, 'the connection makes progress')
    random.pick(steps)()
    if (random.chance(0.2)) setPaused(random.chance(0.3))
    if (random.chance(0.2)) thread.sockets.at(-1)?.leave()
    if (random.chance(0.04)) {
      written.push(Buffer.alloc(random.pick([20, 17_000]), `response ${step}`))
      socket.write(written.slice(-1))
    }
    await new Promise(process.nextTick)
  }
  assert.ok(Buffer.concat(sent).equals(Buffer.concat(written)), 'responses keep their order')
  assert.equal(thread.memory.heldBytes, 0)
  return thread.sockets.length
}

for (let seed = 0; seed < 10; seed++)
  test(`a moving connection behaves like a plain socket, seed ${seed}`, async () => {
    assert.ok((await exchange(createPrng(seed))) > 3)
  })
