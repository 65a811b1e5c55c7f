// The pending work of a task: its order, its limits, and what is left of it after a failure.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { Agenda } from '../../src/processor/agenda.ts'
import type { Gate } from '../../src/processor/gates.ts'
import { NO_KEY } from '../../src/processor/pending-steps.ts'
import { Origin } from '../../src/processor/record.ts'

const createGate = (role: Gate['role'], ...blocked: Gate[]): Gate => ({
  node: role,
  role,
  reach: () => ({ blocks: new Set(blocked), callsUser: role !== 'operator' })
})
const SINK = createGate('operator')
const UNRELATED = createGate('operator')
const FUNCTION = createGate('function', SINK)
const PROCESSOR = createGate('processor', SINK)

function create(callsMax = 100) {
  const events: string[] = []
  const time = { nowMs: 0, isOver: false }
  const note = (event: string) => () => void events.push(event)
  const origin = new Origin()
  const agenda: Agenda = new Agenda({
    origin,
    callsMax,
    areKeysIndependent: false,
    timeSlicer: { monotonicMs: () => time.nowMs, isSliceOver: () => time.isOver },
    onFailure(_, node) {
      events.push(`${node} failed`)
      agenda.enter(UNRELATED, note('dead letter'))
    },
    onReady() {}
  })
  /** Begins a record with a call. */
  const call = (key: unknown, gate = FUNCTION) => {
    const settlers = Promise.withResolvers<void>()
    origin.streamTime = ++agenda.sequence
    return {
      ...settlers,
      step: agenda.await(settlers.promise, { gate, key, isExclusive: gate === PROCESSOR, onResult: note(String(key)) })
    }
  }
  const advance = async (): Promise<string[]> => {
    await setImmediate()
    agenda.runDueSteps()
    return events.splice(0)
  }
  return { agenda, origin, time, events, note, call, advance }
}

test('no record begins at the limit of calls, while results are ready, or behind a punctuation', async () => {
  const { agenda, call, advance, note } = create(2)
  call('a')
  const second = call('b', PROCESSOR)
  assert.equal(agenda.hasRoom, false)
  assert.equal(agenda.mustWait(FUNCTION, 'c'), true)
  assert.equal(agenda.mustWait(UNRELATED, 'c'), false)
  second.resolve()
  await setImmediate()
  assert.equal(agenda.hasRoom, false)
  await advance()
  call('a wrapper', UNRELATED)
  assert.equal(agenda.hasRoom, true)
  agenda.enter({ ...UNRELATED, barrier: 'stops' }, note('punctuation'))
  assert.equal(agenda.hasRoom, false)
  assert.equal(agenda.mustWait(UNRELATED, 'c'), true)
})

for (const [endedCount, elapsedMs, expected] of [
  [0, [], 10],
  [14, [], 14],
  [30, [], 20],
  [14, [1000], 14],
  [24, [2000], 12],
  [14, [1000, 999], 14],
  [14, [1000, 1000], 10]
] as const)
  test(`${expected} records may wait for a busy key [${elapsedMs}] ms after ${endedCount} calls have ended`, async () => {
    const { agenda, call, advance, note, time } = create(10)
    call('busy')
    for (let at = 0; at < endedCount; at++) call(at).resolve()
    await advance()
    for (const ms of elapsedMs) {
      time.nowMs += ms
      assert.ok(agenda.hasRoom)
    }
    let count = 0
    for (; agenda.hasRoom && count < 99; count++) {
      agenda.sequence++
      for (const gate of [FUNCTION, SINK]) agenda.defer(gate, 'busy', note('waited'))
    }
    assert.equal(count, expected)
  })

test('a pass ends with its slice of time, and the next one continues in the order of the records', async () => {
  const { agenda, call, advance, time } = create()
  for (const { resolve } of [call('a'), call('b'), call('c')].reverse()) resolve()
  time.isOver = true
  assert.deepEqual([await advance(), await advance(), await advance(), agenda.isReady], [['a'], ['b'], ['c'], false])
})

test('a step that is added after a pass comes after all that are left', async () => {
  const { agenda, call, advance, note } = create()
  const [first, second] = [call('a'), call('b')]
  first.resolve()
  await advance()
  agenda.enter(SINK, note('later'))
  second.resolve()
  assert.deepEqual(await advance(), ['b', 'later'])
})

test('all rejections are decided before any other work, including that of a processor that continues', async () => {
  const { agenda, call, advance, note } = create()
  const { step } = call('p', PROCESSOR)
  call('a').resolve()
  for (const key of 'bc') call(key).reject()
  await setImmediate()
  agenda.resume(step, () => agenda.enter(SINK, note('forwarded')))
  assert.deepEqual(await advance(), [
    'function failed',
    'function failed',
    'forwarded',
    'a',
    'dead letter',
    'dead letter'
  ])
})

test('a processor continues at the position of its record, and leaves the agenda as it was when it throws', async () => {
  const { agenda, origin, call, advance, note } = create()
  const calls = [call('a'), call('p', PROCESSOR), call('b')]
  const seen = () => [agenda.isRunning, agenda.processorDepth, agenda.mustWait(FUNCTION, 'b')]
  const action = () => {
    assert.deepEqual(seen(), [true, 1, false])
    assert.equal(origin.streamTime, 2)
    assert.equal(agenda.sequence, 2)
    agenda.enter(SINK, note('forwarded'))
    throw new RangeError()
  }
  assert.throws(() => agenda.resume(calls[1].step, action), RangeError)
  assert.deepEqual(seen(), [false, 0, true])
  agenda.enter(SINK, note('later'))
  for (const { resolve } of calls) resolve()
  assert.deepEqual(await advance(), ['a', 'forwarded', 'p', 'b', 'later'])
})

test('a cancellation forgets rejections, calls and busy keys, and only it causes a new signal', async () => {
  const { agenda, call, advance, note } = create(2)
  const { signal } = agenda
  const lost = call('lost', PROCESSOR)
  call('rejected').reject()
  await setImmediate()
  agenda.reopen()
  agenda.cancel('reason')
  agenda.reopen()
  assert.equal(signal.reason, 'reason')
  assert.equal(agenda.signal.aborted, false)
  assert.equal(agenda.isReady, false)
  agenda.resume(lost.step, note('resumed'))
  lost.reject()
  call('new').resolve()
  assert.equal(agenda.hasRoom, true)
  assert.equal(agenda.mustWait(FUNCTION, 'lost'), false)
  assert.deepEqual(await advance(), ['new'])
})

test('a loop pauses while a call of its last piece can reach it, and at the end of a slice unless a processor waits for it', async () => {
  const { agenda, call, advance, events, time } = create()
  agenda.runLoop(
    SINK,
    NO_KEY,
    Iterator.from('ab').map((key) => call(key).resolve())
  )
  assert.deepEqual([await advance(), await advance()], [['a'], ['b']])
  time.isOver = true
  for (agenda.processorDepth of [1, 0])
    agenda.runLoop(
      SINK,
      NO_KEY,
      Iterator.from('xy').map((key) => events.push(key))
    )
  assert.deepEqual([events.splice(0), await advance()], [['x', 'y', 'x'], ['y']])
})

test('a step that throws is a failure of its node, and one of the task itself cannot be skipped', async () => {
  const { agenda, call, advance, events } = create()
  call('a').resolve()
  agenda.enter(SINK, () => assert.fail())
  agenda.defer({ ...SINK, node: undefined }, NO_KEY, () => assert.fail('flush'))
  await assert.rejects(advance(), /flush/)
  assert.deepEqual(events, ['a', 'operator failed', 'dead letter'])
})

test('a pass looks at a limited number of waiting steps', async () => {
  const { agenda, call, advance } = create(2)
  const first = call('a', UNRELATED)
  const second = call('b')
  for (let at = 0; at < 2100; at++) agenda.enter(SINK, () => {})
  call('far').resolve()
  assert.deepEqual(await advance(), [])
  second.resolve()
  assert.deepEqual(await advance(), ['b', 'far'])
  first.resolve()
  assert.deepEqual(await advance(), ['a'])
  assert.equal(agenda.isEmpty, true)
})

test('keys with equal content wait for each other', () => {
  for (const key of [(id: number) => Buffer.of(id), (id: number) => ({ id: BigInt(id) })]) {
    const { agenda, call } = create()
    call(key(200))
    assert.deepEqual(
      [200, 201].map((id) => agenda.mustWait(FUNCTION, key(id))),
      [true, false]
    )
  }
})
