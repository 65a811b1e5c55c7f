import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { createNodeWorld } from '../src/node/index.ts'
import { SlicedTurnBudget } from '../src/turn-budget.ts'

interface Load {
  /** The duration of a step, by loop. Default: 1 ms. */
  readonly stepMs?: Record<string, number>
  /** The other work before each turn. */
  readonly otherMs?: readonly number[]
}

/** Returns the steps of each turn, as the names of their loops. */
async function runLoops(stepCounts: Record<string, number>, { stepMs, otherMs = [] }: Load = {}): Promise<string[]> {
  let nowMs = 0
  const turns = ['']
  const deferred: (() => void)[] = []
  const budget = new SlicedTurnBudget({ monotonicMs: () => nowMs }, { defer: (run) => void deferred.push(run) })

  const loops = Object.entries(stepCounts).map(async ([name, count]) => {
    for (let step = 0; step < count; step++) {
      if (budget.isSpent()) await budget.nextSlice()
      nowMs += stepMs?.[name] ?? 1
      turns[turns.length - 1] += name
    }
  })
  while (deferred.length > 0) {
    nowMs += otherMs[turns.length - 1] ?? 0
    turns.push('')
    for (const run of deferred.splice(0)) await nextTurn(run())
  }
  await Promise.all(loops)
  return turns.filter((steps) => steps !== '')
}

test('loops share one slice in each turn, and take turns in order', async () => {
  assert.deepEqual(await runLoops({ a: 12, b: 7, c: 6 }), ['aaaaa', 'aaaaa', 'bbbbb', 'ccccc', 'aabbc'])
})

test('short loops that wait resume in the same turn, until its slice is spent', async () => {
  const short = Object.fromEntries([...'bcdefghijklm'].map((name) => [name, 1]))
  assert.deepEqual(await runLoops({ a: 5, ...short }), ['aaaaa', 'bcdef', 'ghijk', 'lm'])
})

const lengths = (turns: string[]) => turns.map(({ length }) => length)

test('a loop gets as much time as the other work that it has waited for, and then short slices again', async () => {
  assert.deepEqual(lengths(await runLoops({ a: 100 }, { otherMs: [40, 40, 2] })), [5, 40, 40, 5, 5, 5])
})

test('a slow loop lengthens the slices of the other loops, but not its own', async () => {
  const turns = await runLoops({ s: 4, a: 20, b: 20 }, { stepMs: { s: 15 } })
  const [a, b] = ['a'.repeat(10), 'b'.repeat(10)]
  assert.deepEqual(turns, ['s', 's', a, b, 's', a, b, 's'])
})

test('a slow loop does not get the rest of a slice that another loop has earned', async () => {
  const turns = await runLoops({ s: 4, a: 1 }, { stepMs: { s: 40, a: 10 } })
  assert.deepEqual(turns, ['s', 's', 'a', 's', 's'])
})

test('loops do not keep long slices by waiting for each other', async () => {
  assert.deepEqual(lengths(await runLoops({ a: 35, b: 30 }, { otherMs: [20] })), [5, 20, 20, 5, 5, 5, 5])
})

test('after a frozen process resumes, a slice lasts at most 3 s', async () => {
  assert.deepEqual(lengths(await runLoops({ a: 3010 }, { otherMs: [60_000] })), [5, 3000, 5])
})

test('a loop that waits for I/O between its steps never yields', async () => {
  let nowMs = 0
  const budget = new SlicedTurnBudget({ monotonicMs: () => nowMs }, { defer: setImmediate })
  for (let step = 0; step < 3; step++) {
    assert.equal(budget.isSpent(), false)
    nowMs += 100
    await nextTurn()
  }
})

test('sampled checks are exact for slow records, and at most seven records late after fast ones', async () => {
  let nowMs = 0
  let readings = 0
  const monotonicMs = (): number => {
    readings++
    return nowMs
  }
  const budget = new SlicedTurnBudget({ monotonicMs }, { defer: setImmediate })

  for (const fastCount of [2000, 0, 100, 2001, 2007, 1]) {
    readings = 0
    for (let record = 0; record < fastCount; record++) assert.equal(budget.isSpentSampled(), false)
    assert.ok(readings <= 128 + fastCount / 8)

    let slowCount = 0
    for (; !budget.isSpentSampled(); slowCount++) nowMs += 100
    assert.ok(slowCount <= (fastCount < 128 ? 1 : 8), `${slowCount} slow records after ${fastCount} fast ones`)
    assert.equal(budget.isSpentSampled(), true)
    await nextTurn()
  }
})

test("under fake timers, only an embedded broker's services yield", ({ mock }) => {
  const [client, service] = [false, true].map((ignoresFakeTimers) => createNodeWorld({ ignoresFakeTimers }).turnBudget)
  while (service?.isSpent() === false) {}
  const check = () => [client?.isSpent(), client?.isSpentSampled(), service?.isSpent()]

  assert.deepEqual(check(), [true, true, true])
  mock.timers.enable()
  assert.deepEqual(check(), [false, false, true])
})
