import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { AssertionError, BufferPool, DecodeError } from '@odradek/base'
import { anonymous, Identity } from '@odradek/security'
import {
  type FrameHandler,
  type FrameResult,
  MemoryBudget,
  RateLimitedLog,
  type ReleaseFrame,
  ServerConnection
} from '../src/index.ts'
import { FakeSocket, FakeWorld, frame, sizePrefix } from './fakes.ts'

/**
 * Requests are words: `echo…` is answered immediately, `wait…` on request of the test. `over…` waits and may overlap;
 * `over late…` does so after the test releases it.
 */
class WordHandler implements FrameHandler {
  readonly started: string[] = []
  readonly waiting = new Map<string, (result: FrameResult) => void>()
  readonly held = new Map<string, { bytes: Buffer; release: ReleaseFrame }>()
  readonly closed: string[] = []
  readonly returned: string[] = []

  mayOverlap(frame: Buffer): boolean {
    return frame.toString().startsWith('over')
  }

  onClosed(connection: ServerConnection): void {
    this.closed.push(connection.id)
  }

  onFrame(bytes: Buffer, _connection: ServerConnection, release: ReleaseFrame): FrameResult | Promise<FrameResult> {
    const word = bytes.toString()
    this.started.push(word)
    if (word === 'hostile') throw new DecodeError('bytes that lie')
    if (word === 'bug') throw new AssertionError('a bug')
    if (word === 'silent') return 'none'
    if (word === 'later') return 'later'
    if (word === 'later still') return Promise.resolve('later')
    if (word === 'close') return 'close'
    if (word.startsWith('big')) return [frame('x'.repeat(600 * 1024))]
    if (word.startsWith('lend')) return { buffers: [frame(word)], onSent: () => this.returned.push(word) }
    if (word.startsWith('echo')) return [frame(word)]
    if (word.startsWith('over late') || word === 'wait late') this.held.set(word, { bytes, release })
    else if (word.startsWith('over')) release()
    return new Promise((resolve) => this.waiting.set(word, resolve))
  }

  isParked(): boolean {
    return [...this.waiting.keys()].some((word) => word.startsWith('wait park'))
  }

  answer(word: string): void {
    this.waiting.get(word)?.([frame(word)])
  }
}

function setUp(options: { requestBytes?: number; responseBytes?: number } = {}) {
  const fake = new FakeWorld()
  const handler = new WordHandler()
  const requestMemory = new MemoryBudget(options.requestBytes ?? 1 << 20)
  const responseMemory = new MemoryBudget(options.responseBytes ?? 1 << 20)
  const buffers = new BufferPool(1 << 20)
  const connect = (id = 'c1', identity: Identity | undefined = anonymous('10.0.0.1')) => {
    const socket = new FakeSocket()
    const connection = new ServerConnection({
      id,
      world: fake.world,
      socket,
      listenerName: 'PLAINTEXT',
      handler,
      log: new RateLimitedLog(fake.world, 'test'),
      identity,
      requestBytesMax: () => 1_000_000,
      requestMemory,
      responseMemory,
      buffers,
      onClose: () => {}
    })
    return { socket, connection }
  }
  return { fake, handler, requestMemory, responseMemory, connect, ...connect() }
}

describe('a connection', () => {
  test('writes the responses of one turn in one write', async () => {
    const { fake, socket } = setUp()
    socket.receive(Buffer.concat([frame('echo1'), frame('echo2'), frame('echo3')]))
    await fake.turn()
    assert.equal(socket.writes, 1)
    assert.deepEqual(socket.answers, ['echo1', 'echo2', 'echo3'])
  })

  test('reports to its socket how many bytes the current frame lacks', () => {
    const { socket } = setUp()
    const request = frame('echo'.padEnd(50_000))
    socket.receive(request.subarray(0, -30_000))
    assert.equal(socket.handlers?.missingBytes?.(), 30_000)
    socket.receive(request.subarray(-30_000))
    assert.equal(socket.handlers?.missingBytes?.(), 0)
  })

  test('starts no request before one that is answered later, whenever that response comes', async () => {
    const { fake, handler, socket, connection, requestMemory } = setUp()
    const words = ['later', 'later', 'later still', 'later']
    socket.receive(Buffer.concat([...words, 'echo'].map((word) => frame(word))))
    for (const index of words.keys()) {
      await fake.turn()
      assert.equal(handler.started.length, index + 1)
      assert.equal(connection.inFlight, 1)
      connection.respond(Promise.resolve([frame(`${index}`)]))
    }
    await fake.turn()
    socket.receive(frame('later still'))
    connection.respond(Promise.resolve([frame('before its promise')]))
    await fake.turn()
    assert.deepEqual(socket.answers, ['0', '1', '2', '3', 'echo', 'before its promise'])
    assert.equal(requestMemory.usedBytes, 0)
  })

  test('lets other clients in after requests that took long, and continues in order', async () => {
    const { fake, handler, socket, connect } = setUp()
    const other = connect('c2', anonymous('10.0.0.2'))
    const second = connect('c3')
    const onFrame = handler.onFrame.bind(handler)
    handler.onFrame = (...parameters) => {
      fake.nowMs += 5
      return onFrame(...parameters)
    }
    const words = ['echo1', 'echo2', 'echo3', 'echo4', 'echo5']
    for (const word of words) socket.receive(frame(word))
    second.socket.receive(frame('echo of the same client'))
    other.socket.receive(frame('echo of another'))
    assert.deepEqual(handler.started, ['echo1', 'echo2', 'echo of another'])
    await fake.turn()
    assert.deepEqual(socket.answers, words)
    assert.equal(handler.started.indexOf('echo of the same client'), 4)
  })

  test('releases the memory of a request once when its handler closes the connection', () => {
    const { fake, handler, socket, connection, requestMemory } = setUp()
    handler.onFrame = () => {
      connection.close()
      return 'none'
    }
    socket.receive(frame('last'))
    assert.equal(requestMemory.usedBytes, 0)
    assert.equal(fake.halted, undefined)
  })

  test('measures how long each response waits for its write', async () => {
    const { fake, handler, socket } = setUp()
    const waits: string[] = []
    Object.assign(handler, {
      responseQueueTimes: (bytes: Buffer) => ({ record: (ms: number) => waits.push(`${bytes} ${ms}`) })
    })
    socket.receive(Buffer.concat(['echo', 'silent', 'over1', 'over2'].map((word) => frame(word))))
    fake.nowMs = 3
    handler.answer('over2')
    await fake.turn()
    fake.nowMs = 10
    handler.answer('over1')
    await fake.turn()
    assert.deepEqual(waits, ['echo 3', 'over1 0', 'over2 7'])
  })

  test('measures how long each response waits for a client that reads slowly', async () => {
    const { fake, handler, socket } = setUp()
    const waits: string[] = []
    Object.assign(handler, {
      responseQueueTimes: () => ({ record: () => {} }),
      responseSendTimes: (bytes: Buffer) => ({ record: (ms: number) => waits.push(`${bytes} ${ms}`) })
    })
    socket.receive(Buffer.concat(['echo', 'over1', 'over2'].map((word) => frame(word))))
    await fake.turn()
    socket.peerReads = false
    for (const word of ['over1', 'over2']) {
      fake.nowMs += 5
      handler.answer(word)
      await fake.turn()
    }
    assert.deepEqual(waits, ['echo 0'])
    fake.nowMs = 30
    for (const _ of [1, 2]) socket.handlers?.onDrain()
    assert.deepEqual(waits, ['echo 0', 'over1 25', 'over2 20'])
  })

  test('starts a request only when the previous one is answered', async () => {
    const { fake, handler, socket } = setUp()
    socket.receive(Buffer.concat([frame('wait1'), frame('echo2')]))
    await fake.turn()
    assert.deepEqual(handler.started, ['wait1'])
    handler.answer('wait1')
    await fake.turn()
    assert.deepEqual(handler.started, ['wait1', 'echo2'])
    assert.deepEqual(socket.answers, ['wait1', 'echo2'])
  })

  test('handles requests that may overlap at once and answers them in their order', async () => {
    const { fake, handler, socket } = setUp()
    socket.receive(Buffer.concat([frame('over1'), frame('over2'), frame('over3'), frame('echo4')]))
    assert.deepEqual(handler.started, ['over1', 'over2', 'over3'])
    handler.answer('over3')
    handler.answer('over2')
    await fake.turn()
    assert.deepEqual(socket.answers, [])
    handler.answer('over1')
    await fake.turn()
    assert.deepEqual(socket.answers, ['over1', 'over2', 'over3', 'echo4'])
  })

  test('handles a request that may overlap once the previous one is released', async () => {
    const { fake, handler, socket } = setUp()
    socket.receive(Buffer.concat([frame('over late1'), frame('over2')]))
    await fake.turn()
    assert.deepEqual(handler.started, ['over late1'])
    handler.held.get('over late1')?.release()
    assert.deepEqual(handler.started, ['over late1', 'over2'])
    handler.answer('over2')
    handler.answer('over late1')
    await fake.turn()
    assert.deepEqual(socket.answers, ['over late1', 'over2'])
  })

  test('keeps the bytes of a request from other requests until they are released', async () => {
    const { fake, handler, socket, connect } = setUp()
    const word = 'over late'.padEnd(16 * 1024, 'a')
    const others = Array.from({ length: 8 }, (_, index) => connect(`other${index}`).socket)
    const sendOthers = () => {
      for (const other of others) other.receive(frame('over'.padEnd(16 * 1024, 'b')))
    }
    socket.receive(frame(word))
    const { bytes, release } = handler.held.get(word) as { bytes: Buffer; release: () => void }
    sendOthers()
    await fake.turn()
    assert.ok(bytes.toString() === word, 'foreign bytes in a request that is not released')
    release()
    release()
    const [first, second] = [connect('first').socket, connect('second').socket]
    const [one, two] = ['1', '2'].map((fill) => 'over late'.padEnd(16 * 1024, fill))
    first.receive(frame(one))
    second.receive(frame(two))
    for (const sent of [one, two])
      assert.ok(handler.held.get(sent)?.bytes.toString() === sent, 'a frame released twice holds two requests')
  })

  test('starts the next request after one that has lent its bytes, and reuses those only after their release', () => {
    const { handler, socket } = setUp()
    const [lent, next, last] = ['1', '2', '3'].map((fill) => 'over late'.padEnd(16 * 1024, fill))
    socket.receive(frame(lent))
    const { bytes, release } = handler.held.get(lent) as { bytes: Buffer; release: ReleaseFrame }
    release('lent')
    socket.receive(frame(next))
    assert.equal(handler.started.length, 2)
    assert.equal(bytes.toString() === lent, true)
    release()
    socket.receive(frame(last))
    assert.ok(bytes.toString() === last, 'the buffer was not reused')
  })

  test('writes a response at once when no other one can follow in this turn', () => {
    const { socket } = setUp()
    socket.receive(frame('echo'))
    assert.deepEqual(socket.answers, ['echo'])
  })

  test('returns borrowed buffers when the kernel has them, not before', async () => {
    const { fake, handler, socket } = setUp()
    socket.peerReads = false
    socket.receive(Buffer.concat([frame('lend1'), frame('lend2')]))
    await fake.turn()
    assert.deepEqual(handler.returned, [])
    socket.drain()
    assert.deepEqual(handler.returned, ['lend1', 'lend2'])
    socket.receive(frame('lend3'))
    await fake.turn()
    assert.deepEqual(handler.returned, ['lend1', 'lend2', 'lend3'], 'a client that sends nothing more would keep them')
  })

  test('does not overlap with an earlier request of another kind', async () => {
    const { handler, socket } = setUp()
    socket.receive(Buffer.concat([frame('wait1'), frame('over2')]))
    assert.deepEqual(handler.started, ['wait1'])
  })

  test('continues after a request without a response', async () => {
    const { fake, socket } = setUp()
    socket.receive(Buffer.concat([frame('silent'), frame('echo')]))
    await fake.turn()
    assert.deepEqual(socket.answers, ['echo'])
  })

  test('closes after the earlier responses when a request cannot be decoded', async () => {
    const { fake, handler, socket } = setUp()
    socket.receive(Buffer.concat([frame('echo'), frame('hostile'), frame('echo2')]))
    await fake.turn()
    assert.deepEqual(socket.answers, ['echo'])
    assert.equal(socket.isEnded, true)
    assert.deepEqual(handler.closed, ['c1'])
    assert.deepEqual(fake.lines, ['WARN Closing connection c1 on listener PLAINTEXT: invalid request: bytes that lie'])
  })

  test('closes silently when the handler asks for it', async () => {
    const { fake, socket } = setUp()
    socket.receive(Buffer.concat([frame('echo'), frame('close')]))
    await fake.turn()
    assert.deepEqual(socket.answers, ['echo'])
    assert.equal(socket.isEnded, true)
    assert.deepEqual(fake.lines, [])
  })

  test('closes in bounded time when the peer never reads its last responses', async () => {
    const { fake, socket } = setUp()
    socket.peerReads = false
    socket.receive(Buffer.concat([frame('echo'), frame('close')]))
    await fake.advance(4_999)
    assert.equal(socket.isDestroyed, false)
    await fake.advance(1)
    assert.equal(socket.isDestroyed, true)
  })

  test('stops the node on a failed assertion', async () => {
    const { fake, socket } = setUp()
    socket.receive(frame('bug'))
    assert.equal((fake.halted as Error).message, 'a bug')
  })

  test('logs a repeated reason only now and then', async () => {
    const { fake, connect } = setUp()
    for (let i = 0; i < 50; i++) connect(`h${i}`).socket.receive(sizePrefix(-5))
    assert.equal(fake.lines.length, 50, 'each connection of this set-up has its own log')
    const log = new RateLimitedLog(fake.world, 'test')
    fake.lines.length = 0
    for (let i = 0; i < 50; i++) log.log('WARN', 'reason', `line ${i}\r\nforged`)
    assert.deepEqual(fake.lines, ['WARN line 0??forged'])
    await fake.advance(10_000)
    log.log('WARN', 'reason', 'again')
    assert.match(fake.lines[1], /again \(49 more like this were not logged\)/)
  })

  test('handles nothing while the peer does not read, and continues when it does', async () => {
    const { fake, handler, socket } = setUp()
    socket.peerReads = false
    for (let i = 0; i < 1000; i++) socket.receive(Buffer.concat([frame(`echo${i}`), Buffer.alloc(0)]))
    await fake.turn()
    const started = handler.started.length
    for (let i = 1000; i < 100_000; i++) {
      if (socket.isPaused) break
      socket.receive(frame(`echo${i}`))
    }
    await fake.turn()
    assert.equal(handler.started.length, started)
    assert.equal(socket.isPaused, true)
    socket.drain()
    await fake.turn()
    assert.equal(socket.isPaused, false)
    assert.equal(new Set(socket.answers).size, handler.started.length)
  })

  test('yields to the event loop after a limited amount of responses', async () => {
    const { fake, handler, socket } = setUp({ responseBytes: 1 << 30 })
    socket.receive(Buffer.concat(Array.from({ length: 20 }, (_, i) => frame(`big${i}`))))
    assert.equal(handler.started.length, 1)
    await fake.turn()
    assert.equal(handler.started.length, 20)
  })

  test('finishes running requests before a graceful close and accepts no new ones', async () => {
    const { fake, handler, socket, connection } = setUp()
    socket.receive(Buffer.concat([frame('wait1'), frame('echo2')]))
    connection.closeAfterResponses()
    socket.receive(frame('echo3'))
    assert.equal(socket.isEnded, false)
    handler.answer('wait1')
    await fake.turn()
    assert.deepEqual(socket.answers, ['wait1'])
    assert.equal(socket.isEnded, true)
  })

  test('drops responses after the peer is gone', async () => {
    const { fake, handler, socket, requestMemory, responseMemory } = setUp()
    socket.receive(Buffer.concat([frame('wait1'), frame('over2')]))
    socket.handlers?.onClose()
    handler.answer('wait1')
    await fake.turn()
    assert.deepEqual(socket.answers, [])
    assert.equal(requestMemory.usedBytes, 0)
    assert.equal(responseMemory.usedBytes, 0)
  })
})

describe('memory of requests', () => {
  test('is released with the responses', async () => {
    const { fake, handler, socket, requestMemory } = setUp()
    socket.receive(frame('wait1'))
    assert.equal(requestMemory.usedBytes, 9)
    handler.answer('wait1')
    await fake.turn()
    assert.equal(requestMemory.usedBytes, 0)
  })

  test('when it is full, all connections but one pause, and each gets its turn', async () => {
    const { fake, connect, socket: first } = setUp({ requestBytes: 1000 })
    const second = connect('c2').socket
    const third = connect('c3').socket
    const whole = frame('echo'.padEnd(600, '.'))
    const part = whole.subarray(0, 550)
    for (const socket of [first, second, third]) socket.receive(part)
    assert.equal(first.isPaused, false)
    assert.equal(second.isPaused, false)
    assert.equal(third.isPaused, true)
    second.receive(whole.subarray(550))
    await fake.turn()
    assert.equal(second.answers.length, 1)
    assert.equal(third.isPaused, false)
    third.receive(whole.subarray(550))
    first.receive(whole.subarray(550))
    await fake.turn()
    assert.equal(third.answers.length, 1)
    assert.equal(first.answers.length, 1)
  })

  test('when it is full, the connection that filled it pauses until its own requests are answered', async () => {
    const { fake, handler, socket } = setUp({ requestBytes: 100 })
    const word = 'wait'.padEnd(200, '.')
    socket.receive(Buffer.concat([frame(word), frame('next').subarray(0, 5)]))
    assert.equal(socket.isPaused, true)
    handler.answer(word)
    await fake.turn()
    assert.equal(socket.isPaused, false)
  })

  test('no longer includes a stored request, which is released only once', async () => {
    const { fake, handler, socket, requestMemory } = setUp()
    socket.receive(Buffer.concat([frame('over1'), frame('over late')]))
    handler.held.get('over late')?.release('stored')
    assert.equal(requestMemory.usedBytes, 9)
    for (const word of ['over1', 'over late']) handler.answer(word)
    await fake.turn()
    handler.held.get('over late')?.release('stored')
    assert.equal(socket.answers.length, 2)
    assert.equal(requestMemory.usedBytes, 0)
  })

  test('when it is full, a connection whose only request is stored is read, so that its end is noticed', () => {
    const { handler, socket, requestMemory } = setUp()
    requestMemory.pin(1 << 20)
    socket.receive(frame('wait late'))
    assert.equal(socket.isPaused, true)
    handler.held.get('wait late')?.release('stored')
    assert.equal(socket.isPaused, false)
    socket.receive(frame('next'))
    assert.equal(socket.isPaused, true)
    assert.deepEqual(handler.started, ['wait late'])
  })

  test('a connection with 16 MiB of stored requests starts the next one after a response', async () => {
    const { fake, handler, socket } = setUp()
    const words = Array.from({ length: 18 }, (_, index) => `over late ${index}`.padEnd(999_000, '.'))
    for (const word of words) {
      socket.receive(frame(word))
      for (const state of [undefined, 'stored'] as const) handler.held.get(word)?.release(state)
    }
    assert.equal(handler.started.length, 17)
    handler.answer(words[0])
    await fake.turn()
    assert.equal(handler.started.length, 18)
  })

  test('when it is full, small requests are read, but not those of a producer', async () => {
    const { fake, handler, connect, requestMemory, socket: consumer } = setUp()
    const producer = connect('c2').socket
    requestMemory.pin(1 << 20)
    consumer.receive(frame('wait'))
    producer.receive(frame('over'))
    for (const word of ['wait', 'over']) handler.answer(word)
    await fake.turn()
    assert.equal(consumer.isPaused, false)
    assert.equal(producer.isPaused, true)
    consumer.receive(frame('echo'.padEnd(2000, '.')).subarray(0, 1000))
    assert.equal(consumer.isPaused, true)
  })

  test('is released by a closed connection, so that others continue', async () => {
    const { connect, socket: first } = setUp({ requestBytes: 100 })
    const second = connect('c2').socket
    const part = frame('echo'.padEnd(300, '.')).subarray(0, 200)
    first.receive(part)
    second.receive(part)
    assert.equal(first.isPaused, false)
    assert.equal(second.isPaused, true)
    first.handlers?.onClose()
    assert.equal(second.isPaused, false)
  })
})

describe('the share of a principal in the request memory', () => {
  const part = frame('echo'.padEnd(3000, '.')).subarray(0, 1100)
  const known = (name: string) => new Identity({ principal: { type: 'User', name }, host: '10.0.0.1', proof: 'PLAIN' })

  test('stops the connections of that principal when it is used up, and not those of others', async () => {
    const { fake, connect } = setUp({ requestBytes: 1000 })
    const [filling, waiting] = ['a1', 'a2'].map((id) => connect(id, known('alice')).socket)
    const others = ['b1', 'b2'].map((id) => connect(id, known('bob')).socket)
    for (const socket of [filling, waiting]) socket.receive(part)
    const request = frame('echo'.padEnd(90, '.'))
    for (const socket of others) socket.receive(request.subarray(0, 60))
    assert.deepEqual(
      [filling, waiting, ...others].map(({ isPaused }) => isPaused),
      [false, true, false, false]
    )
    for (const socket of others) socket.receive(request.subarray(60))
    await fake.turn()
    assert.deepEqual(
      others.map(({ answers }) => answers.length),
      [1, 1]
    )
    filling.handlers?.onClose()
    assert.equal(waiting.isPaused, false)
  })

  test('includes the bytes of a connection once it has authenticated', () => {
    const { connect, requestMemory } = setUp({ requestBytes: 1000 })
    const client = connect('c2', known('nobody yet'))
    client.socket.receive(part)
    const next = connect('c3', known('nobody yet')).socket
    next.receive(part.subarray(0, 100))
    assert.equal(next.isPaused, true)
    client.connection.identity = known('alice')
    client.socket.receive(Buffer.from('.'))
    assert.equal(next.isPaused, false)
    client.socket.handlers?.onClose()
    next.handlers?.onClose()
    assert.equal(requestMemory.usedBytes, 0)
  })
})

describe('memory of responses', () => {
  test('when it is full, no further request starts until a peer reads', async () => {
    const { fake, handler, connect, socket: first } = setUp({ responseBytes: 100 })
    const second = connect('c2').socket
    const third = connect('c3').socket
    first.peerReads = false
    first.receive(frame('big'))
    await fake.turn()
    second.receive(frame('wait2'))
    third.receive(frame('echo3'))
    await fake.turn()
    assert.deepEqual(handler.started, ['big', 'wait2'], 'one connection may go on')
    first.drain()
    await fake.turn()
    assert.deepEqual(third.answers, ['echo3'])
  })
})

describe('full memory of responses', () => {
  test('delays only the owner that does not read, even when it has logged in after connecting', async () => {
    const { fake, connect, responseMemory } = setUp({ responseBytes: 100 })
    const alice = new Identity({ principal: { type: 'User', name: 'alice' }, host: '10.0.0.1', proof: 'PLAIN' })
    const [stalled, exempt, waiting] = ['s', 'e', 'w'].map((id) => connect(id))
    for (const { connection } of [stalled, exempt, waiting]) connection.identity = alice
    stalled.socket.peerReads = false
    stalled.socket.receive(frame('big'))
    await fake.turn()
    exempt.socket.receive(frame('wait1'))
    waiting.socket.receive(frame('echo2'))
    const other = connect('o')
    other.socket.receive(frame('echo3'))
    await fake.turn()
    assert.deepEqual(waiting.socket.answers, [])
    assert.deepEqual(other.socket.answers, ['echo3'])
    assert.equal(stalled.connection.isStalled, true)
    stalled.connection.destroy()
    await fake.turn()
    assert.deepEqual(waiting.socket.answers, ['echo2'])
    assert.equal(responseMemory.usedBytes, 0)
  })

  test('delays a request even if the response before it is sent meanwhile', async () => {
    const { fake, handler, connect, socket: first } = setUp({ responseBytes: 100 })
    const second = connect('c2').socket
    const third = connect('c3').socket
    third.receive(Buffer.concat([frame('wait3'), frame('echo4')]))
    first.peerReads = false
    first.receive(frame('big'))
    await fake.turn()
    second.receive(frame('wait2'))
    handler.answer('wait3')
    await fake.turn()
    assert.deepEqual(third.answers, ['wait3'])
    first.drain()
    await fake.turn()
    assert.deepEqual(third.answers, ['wait3', 'echo4'])
  })
})

describe('a peer that closed its sending side', () => {
  test('gets all its requests handled and answered before the connection ends', async () => {
    const { fake, handler, connect } = setUp()
    const { socket } = connect()
    socket.receive(Buffer.concat(Array.from({ length: 1_000 }, (_, i) => frame(i % 2 === 0 ? 'silent' : `echo ${i}`))))
    socket.handlers?.onEnd()
    await fake.turn()
    assert.equal(handler.started.length, 1_000)
    assert.equal(socket.answers.length, 500)
    assert.equal(socket.isEnded, true)
  })

  test('gets later responses too', async () => {
    const { fake, handler, connect } = setUp()
    const { socket } = connect()
    socket.receive(frame('over a'), frame('over b'), frame('echo c'))
    socket.handlers?.onEnd()
    await fake.turn()
    assert.equal(socket.isEnded, false)
    handler.answer('over b')
    handler.answer('over a')
    await fake.turn()
    assert.deepEqual(socket.answers, ['over a', 'over b', 'echo c'])
    assert.equal(socket.isEnded, true)
  })

  test('is disconnected at once when its request is parked', async () => {
    const { fake, connect } = setUp()
    const { socket, connection } = connect()
    socket.receive(frame('echo a'), frame('wait parked'))
    socket.handlers?.onEnd()
    await fake.turn()
    assert.deepEqual(socket.answers, ['echo a'])
    assert.equal(socket.isEnded, true)
    assert.equal(connection.isClosed, true)
  })

  test('has its requests handled after the longest of its pauses, however long that is', async () => {
    const { fake, handler, connect } = setUp()
    const { socket, connection } = connect()
    connection.muteFor(12_000)
    connection.muteFor(1)
    socket.receive(frame('silent'))
    socket.handlers?.onEnd()
    await fake.advance(11_999)
    assert.deepEqual(handler.started, [])
    await fake.advance(1)
    assert.deepEqual(handler.started, ['silent'])
    assert.equal(connection.isClosed, true)
  })

  test('has its requests handled behind one that is still worked on, however long that takes', async () => {
    const { fake, handler, connect } = setUp()
    const { socket } = connect()
    socket.receive(frame('over late'), frame('over behind'))
    socket.handlers?.onEnd()
    await fake.advance(12_000)
    handler.held.get('over late')?.release()
    assert.deepEqual(handler.started, ['over late', 'over behind'])
  })

  test('is disconnected five seconds after its last request, answered or not', async () => {
    const { fake, connect } = setUp()
    const { socket, connection } = connect()
    socket.receive(frame('wait'), frame('half a request').subarray(0, 9))
    socket.handlers?.onEnd()
    await fake.advance(4_999)
    assert.equal(connection.isClosed, false)
    await fake.advance(1)
    assert.equal(socket.isDestroyed, true)
    assert.equal(connection.isClosed, true)
    assert.equal(fake.pendingTimers, 0)
  })
})

test('a request that fails closes its connection, and a failure after that is not an unhandled rejection', async () => {
  const { socket, connection } = setUp()
  socket.receive(frame('later'))
  for (let failures = 0; failures < 2; failures++) {
    connection.respond(Promise.reject(new Error('planned')))
    await new Promise((resolve) => setImmediate(resolve))
    assert.ok(connection.isClosed)
  }
})
