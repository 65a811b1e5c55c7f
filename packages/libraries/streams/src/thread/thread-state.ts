// The states of a thread, and the transitions between them.

export type ThreadState =
  /** The group has yet to assign its tasks. */
  | 'JOINING'
  | 'RUNNING'
  /**
   * Uncommitted work is lost. Nothing is processed or committed until the tasks have restarted from their committed
   * offsets.
   */
  | 'RESTARTING'
  /** The thread finishes its records, commits and exits. */
  | 'PENDING_SHUTDOWN'
  /** The thread exits without a commit. */
  | 'DEAD'

export type ThreadEvent = 'joined' | 'unassigned' | 'workLost' | 'restarted' | 'stop' | 'fail'

const working = {
  joined: 'RUNNING',
  unassigned: 'JOINING',
  workLost: 'RESTARTING',
  stop: 'PENDING_SHUTDOWN',
  fail: 'DEAD'
} as const

/** Other events leave a state as it is. */
const transitions: Readonly<Record<ThreadState, Partial<Record<ThreadEvent, ThreadState>>>> = {
  JOINING: working,
  RUNNING: working,
  RESTARTING: { restarted: 'JOINING', stop: 'DEAD', fail: 'DEAD' },
  PENDING_SHUTDOWN: { workLost: 'DEAD', fail: 'DEAD' },
  DEAD: {}
}

export function nextState(state: ThreadState, event: ThreadEvent): ThreadState {
  return transitions[state][event] ?? state
}

/** True if the tasks' uncommitted work is intact, and may be committed. */
export function canCommit(state: ThreadState): boolean {
  return state !== 'RESTARTING' && state !== 'DEAD'
}

export function isEnding(state: ThreadState): boolean {
  return state === 'PENDING_SHUTDOWN' || state === 'DEAD'
}
