// The rotation of heavy connections, on a model of the event loop.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { Reader, ReadTurns, TURNS_AFTER_LIGHT_READ } from '../../../src/node/tuning/read-turns.ts'

const KIB = 1024
const READ_BYTES = 64 * KIB
const BYTES_PER_MS = 1024 * KIB

/** A peer that always has `inFlightBytes` to send: it gets more in the turn after it was emptied. */
class Connection {
  readonly reader: Reader
  readonly inFlightBytes: number
  queuedBytes = 0
  deliveredBytes = 0
  idleTurns = 0
  idleTurnsMax = 0

  constructor(inFlightBytes: number, isTls = false) {
    this.inFlightBytes = inFlightBytes
    this.reader = new Reader(isTls, () => assert.equal(this.reader.isWaiting, false))
  }
}

const heavy = (count: number, bytes = 500 * KIB, isTls = false) =>
  Array.from({ length: count }, () => new Connection(bytes, isTls))
const light = () => new Connection(100)

class Loop {
  nowMs = 0
  otherWorkMs = 0
  slowness = 1
  #deferred: (() => void)[] = []
  readonly #turns = new ReadTurns({ monotonicMs: () => this.nowMs }, { defer: (end) => this.#deferred.push(end) })

  get isIdle(): boolean {
    return this.#deferred.length === 0
  }

  /** Returns the bytes of each turn. */
  run(count: number, connections: readonly Connection[]): number[] {
    return Array.from({ length: count }, () => {
      const bytes = connections.reduce((sum, connection) => sum + this.#drain(connection), 0)
      this.nowMs += this.otherWorkMs
      for (const end of this.#deferred.splice(0)) end()
      return bytes
    })
  }

  #drain(connection: Connection): number {
    connection.queuedBytes ||= connection.inFlightBytes
    const before = connection.queuedBytes
    while (connection.queuedBytes > 0 && !connection.reader.isWaiting) {
      const bytes = Math.min(connection.queuedBytes, READ_BYTES)
      connection.queuedBytes -= bytes
      this.nowMs += (this.slowness * bytes) / BYTES_PER_MS
      this.#turns.onRead(connection.reader, bytes)
    }

    const bytes = before - connection.queuedBytes
    connection.deliveredBytes += bytes
    connection.idleTurns = bytes === 0 ? connection.idleTurns + 1 : 0
    connection.idleTurnsMax = Math.max(connection.idleTurnsMax, connection.idleTurns)
    return bytes
  }
}

const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0)

test('without a light client, every turn reads all connections', () => {
  const loop = new Loop()
  assert.deepEqual(new Set(loop.run(20, heavy(6))), new Set([6 * 500 * KIB]))
  assert.ok(loop.isIdle)
})

test('beside a light client, a turn reads one heavy connection, and the next turn none', () => {
  const [loop, connections] = [new Loop(), [light(), ...heavy(6)]]
  loop.run(10, connections)
  const turns = loop.run(120, connections)
  assert.ok(Math.max(...turns) <= 501 * KIB, `${turns}`)
  assert.equal(turns.filter((bytes) => bytes <= READ_BYTES + 100).length, 60)
  assert.equal(connections[0].idleTurnsMax, 0)
})

test('one connection delivers about 1 MiB in a turn, and half of that with TLS', () => {
  for (const [isTls, bytesMax] of [
    [false, 1024 * KIB],
    [true, 512 * KIB]
  ] as const) {
    const turns = new Loop().run(20, [light(), ...heavy(1, 5120 * KIB, isTls)])
    assert.equal(Math.max(...turns), bytesMax + READ_BYTES + 100)
  }
})

test('connections that deliver little are all read in every turn', () => {
  const turns = new Loop().run(20, [light(), ...heavy(32, 80 * KIB)])
  assert.deepEqual(new Set(turns), new Set([32 * 80 * KIB + 100]))
})

test('the rotation ends after the light client has become silent, and leaves nobody waiting', () => {
  const [loop, connections] = [new Loop(), heavy(6)]
  loop.run(10, [light(), ...connections])
  assert.ok(Math.max(...loop.run(TURNS_AFTER_LIGHT_READ - 2, connections)) < 1000 * KIB)
  assert.deepEqual(loop.run(5, connections).slice(-2), [3000 * KIB, 3000 * KIB])
  assert.ok(loop.isIdle)
})

test('the small reads at the edges of large frames do not make a connection light', () => {
  const turns = new Loop().run(200, heavy(6, 8 * READ_BYTES + 10))
  assert.deepEqual(new Set(turns), new Set([6 * (8 * READ_BYTES + 10)]))
})

const OTHER_WORK_MS = [0.05, 0.2, 0.4, 1, 2, 5, 50]

/** The fraction of the time in which heavy connections are read, with the rotation and without it. */
function measureBulkTime(otherWorkMs: number, count: number, bytes: number) {
  const [rotated, unlimited] = [[light()], []].map((lights) => {
    const loop = new Loop()
    loop.otherWorkMs = otherWorkMs
    return sum(loop.run(2000, [...lights, ...heavy(count, bytes)])) / BYTES_PER_MS / loop.nowMs
  })
  return { rotated, unlimited }
}

test('the rotation leaves heavy connections over a quarter of the time, or nearly what they get without it', () => {
  for (const otherWorkMs of OTHER_WORK_MS) {
    for (const bytes of [150 * KIB, 500 * KIB, 5120 * KIB]) {
      const { rotated, unlimited } = measureBulkTime(otherWorkMs, 6, bytes)
      assert.ok(
        rotated > Math.min(0.25, 0.85 * unlimited),
        `${otherWorkMs} ms, ${bytes} bytes: ${rotated}, ${unlimited}`
      )
    }
  }
})

test('many barely heavy connections do not pay a gap each', () => {
  for (const otherWorkMs of OTHER_WORK_MS) {
    const { rotated, unlimited } = measureBulkTime(otherWorkMs, 24, 150 * KIB)
    assert.ok(rotated > 0.9 * unlimited, `${otherWorkMs} ms: ${rotated}, ${unlimited}`)
  }
})

test('the turns become short again after other work has ended, however long it lasted', () => {
  for (const busyTurns of [200, 20_000]) {
    const [loop, connections] = [new Loop(), [light(), ...heavy(6)]]
    loop.otherWorkMs = 50
    assert.equal(Math.max(...loop.run(busyTurns, connections).slice(-20)), 3000 * KIB + 100)

    loop.otherWorkMs = 0
    loop.run(200, connections)
    assert.ok(Math.max(...loop.run(100, connections)) <= 501 * KIB)
  }
})

test('the turns grow soon after other work has begun, however long the gaps were short', () => {
  for (const quietTurns of [200, 20_000]) {
    const [loop, connections] = [new Loop(), [light(), ...heavy(6)]]
    loop.run(quietTurns, connections)

    loop.otherWorkMs = 50
    assert.equal(Math.max(...loop.run(100, connections).slice(-20)), 3000 * KIB + 100, `${quietTurns} quiet turns`)
  }
})

test('a slow machine or an occasional long gap does not lengthen the turns', () => {
  const [slow, connections] = [new Loop(), [light(), ...heavy(6)]]
  slow.slowness = 20
  slow.run(10, connections)
  assert.ok(Math.max(...slow.run(300, connections)) <= 501 * KIB)

  const [disturbed, others] = [new Loop(), [light(), ...heavy(6)]]
  disturbed.run(10, others)
  for (let phase = 0; phase < 100; phase++) {
    disturbed.otherWorkMs = phase % 3 === 0 ? 5 : 0
    assert.ok(Math.max(...disturbed.run(2, others)) <= 501 * KIB)
  }
})

test('a heavy connection waits at most two turns for each other one, whatever else is read', () => {
  for (let seed = 1; seed <= 50; seed++) {
    const random = createPrng(seed)
    const sizes = [100, 20 * KIB, 100 * KIB, 130 * KIB, 500 * KIB, 5000 * KIB]
    const connections = Array.from(
      { length: random.between(2, 30) },
      () => new Connection(random.pick(sizes), random.chance(0.5))
    )
    const loop = new Loop()
    for (let phase = 0; phase < 5; phase++) {
      loop.otherWorkMs = random.pick([0, 0.1, 5])
      loop.run(random.between(1, 300), random.chance(0.7) ? [...connections, light()] : connections)
    }

    const heavyCount = connections.filter(({ inFlightBytes }) => inFlightBytes >= 128 * KIB).length
    for (const { inFlightBytes, idleTurnsMax } of connections)
      assert.ok(idleTurnsMax <= (inFlightBytes < 128 * KIB ? 0 : 2 * heavyCount), `seed ${seed}: ${idleTurnsMax}`)
    loop.run(2 * heavyCount + 2, [])
    assert.ok(loop.isIdle && connections.every(({ reader }) => !reader.isWaiting), `seed ${seed}`)
  }
})
