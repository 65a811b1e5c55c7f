// The budgets of a node: the time of its event loop, and its memory. They stand together because they depend on each
// other; the asserts at the end say how. docs/limits.md describes what a client sees of them.
import { assert } from './assert.ts'

export const LOOP = {
  /** The time that the busy lanes of the scheduler divide in a turn of the event loop. */
  turnMs: 8,
  /** The time of one connection or task while others wait in its lane. */
  waiterMs: 1,
  /** After such a turn, large requests rest for half of its time. */
  longTurnMs: 16,
  restMsMax: 50,
  /** On a busy machine the time of a rest can pass within one turn. */
  restTurns: 8
} as const

/** The large requests in progress. A decoded request needs far more memory than its bytes. */
export const LARGE_REQUESTS = { runningMax: 32, runningPerOwnerMax: 4 } as const

assert(LOOP.waiterMs < LOOP.turnMs, 'several connections of an owner are served in a turn')
assert(LOOP.turnMs < LOOP.longTurnMs, 'a turn within its budget causes no rest')
assert(LARGE_REQUESTS.runningPerOwnerMax < LARGE_REQUESTS.runningMax, 'an owner leaves large requests to others')
