import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { createPrng } from '@odradek/base'
import { partial } from '@odradek/testkit/partial'
import type { World } from '@odradek/world'
import { type Deadline, Deadlines, NOT_QUEUED } from '../../src/replica/deadlines.ts'

/** A clock that the test advances. */
class HandTime {
  now = 0
  #timers: { atMs: number; callback: () => void; isOver: boolean }[] = []

  readonly world = partial<World>({
    clock: { monotonicMs: () => this.now },
    timers: {
      schedule: (delayMs: number, callback: () => void) => {
        const timer = { atMs: this.now + delayMs, callback, isOver: false }
        this.#timers.push(timer)
        return { cancel: () => (timer.isOver = true) }
      }
    }
  })

  get pending(): number {
    return this.#timers.filter(({ isOver }) => !isOver).length
  }

  advance(ms: number): void {
    this.now += ms
    for (const timer of this.#timers) {
      if (timer.isOver || timer.atMs > this.now) continue
      timer.isOver = true
      timer.callback()
    }
  }
}

const at = (atMs: number, onExpired: () => void): Deadline => ({ atMs, position: NOT_QUEUED, onExpired })

describe('deadlines', () => {
  test('expire in time and in order unless they are removed, with one timer for all of them', () => {
    const random = createPrng(1)
    const time = new HandTime()
    const deadlines = new Deadlines(time.world)
    const waiting = new Set<Deadline>()
    let count = 0
    for (let step = 0; step < 5000; step++) {
      const entry: Deadline = at(time.now + 1 + random.below(500), () => {
        assert.ok(entry.atMs <= time.now && [...waiting].every(({ atMs }) => atMs >= entry.atMs))
        assert.ok(waiting.delete(entry))
        count++
      })
      waiting.add(deadlines.add(entry))
      if (random.chance(0.4)) {
        const removed = random.pick([...waiting])
        waiting.delete(removed)
        deadlines.remove(removed)
        deadlines.remove(removed)
      }
      time.advance(random.below(8))
      assert.ok([...waiting].every(({ atMs }) => atMs > time.now))
      assert.equal(deadlines.size, waiting.size)
      assert.ok(time.pending <= 1)
    }
    assert.ok(count > 2000)
  })

  test('do not expire when an earlier one of the same moment removes them', () => {
    const time = new HandTime()
    const deadlines = new Deadlines(time.world)
    const second = deadlines.add(at(200, () => assert.fail('expired')))
    deadlines.add(at(100, () => deadlines.remove(second)))
    time.advance(1000)
    assert.equal(deadlines.size, 0)
    assert.equal(time.pending, 0)
  })
})
