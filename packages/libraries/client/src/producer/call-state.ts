// The states of one `transaction()` call, as a pure function. transaction-runner.ts performs the effects.
//
//   waiting → running → committing → committed | undecided
//                ↓  ↘       ↓
//         cancelled → aborting → aborted
//
// Only a function that returns before it is cancelled leads to a commit. A commit that may have taken effect never
// leads to an abort. An event that does not apply is ignored, because a function can end long after its call.

export type CallState =
  /** Waits for earlier calls, and for the producer to settle their transactions. */
  | 'waiting'
  | 'running'
  /** The transaction will not commit, but its function keeps its turn for a grace period. */
  | 'cancelled'
  | 'committing'
  | 'aborting'
  | 'committed'
  /** The transaction will never commit, even if the coordinator has not confirmed the abort yet. */
  | 'aborted'
  /** The commit was sent, and is repeated in the background. */
  | 'undecided'

export type CallEvent =
  /** The current step has completed: the wait, the function or the commit. */
  | 'succeeded'
  | 'failed'
  /** The commit has failed, but may have taken effect. */
  | 'unanswered'
  /** The signal has aborted, or the broker has aborted the transaction. */
  | 'cancel'
  /** The grace period is over, or the producer has closed. */
  | 'abandon'
  /** The caller no longer waits for the abort. */
  | 'released'

const TRANSITIONS: Readonly<Record<CallState, Partial<Record<CallEvent, CallState>>>> = {
  waiting: { succeeded: 'running', failed: 'aborted' },
  running: { succeeded: 'committing', failed: 'aborting', cancel: 'cancelled', abandon: 'aborting' },
  cancelled: { succeeded: 'aborting', failed: 'aborting', abandon: 'aborting' },
  committing: { succeeded: 'committed', failed: 'aborting', unanswered: 'undecided' },
  aborting: { released: 'aborted' },
  committed: {},
  aborted: {},
  undecided: {}
}

export function nextCallState(state: CallState, event: CallEvent): CallState {
  return TRANSITIONS[state][event] ?? state
}

/** True while writes through the call's `tx` belong to the open transaction. A commit first waits for joined work. */
export function acceptsWrites(state: CallState): boolean {
  return state === 'running' || state === 'cancelled' || state === 'committing'
}
