import assert from 'node:assert/strict'
import { test } from 'node:test'
import { acceptsWrites, nextCallState } from '../../src/producer/call-state.ts'

const EVENTS = ['succeeded', 'failed', 'unanswered', 'cancel', 'abandon', 'released'] as const

// The state after each of EVENTS. A dash means that the event is ignored.
for (const [state, isWritable, expected] of [
  ['waiting', false, 'running aborted - - - -'],
  ['running', true, 'committing aborting - cancelled aborting -'],
  ['cancelled', true, 'aborting aborting - - aborting -'],
  ['committing', true, 'committed aborting undecided - - -'],
  ['aborting', false, '- - - - - aborted'],
  ['committed', false, '- - - - - -'],
  ['aborted', false, '- - - - - -'],
  ['undecided', false, '- - - - - -']
] as const) {
  test(`a transaction() call that is ${state} handles every event`, () => {
    const next = EVENTS.map((event) => nextCallState(state, event))
    assert.equal(next.map((each) => (each === state ? '-' : each)).join(' '), expected)
    assert.equal(acceptsWrites(state), isWritable)
  })
}
