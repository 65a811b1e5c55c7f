import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type JobEvent, type JobPolicy, type JobState, step } from '../../src/share/worker/job.ts'

const POLICY: JobPolicy = {
  attemptsMax: 3,
  backoffMs: (attempts) => 100 * attempts,
  storesRetries: true,
  hasDeadLetterTopic: true,
  crashesToIsolate: 4,
  crashesMax: 8
}
const acquired = { type: 'acquired', dueInMs: 0 } as const
const scheduled = { type: 'scheduled', isLockHeld: true, mayBeWorkersFault: false } as const
const atFault = { ...scheduled, mayBeWorkersFault: true }
const threw = { type: 'threw', isPermanent: false } as const
const released = { type: 'released', delayMs: 5, isLastDelivery: false } as const
const evicted = { type: 'evicted', isLastDelivery: false } as const

const TABLE: [JobState, attempts: number, crashes: number, JobEvent, expected: string, Partial<JobPolicy>?][] = [
  ['new', 0, 3, acquired, 'ready 0 3 enqueue'],
  ['new', 0, 4, acquired, 'isolated 0 4 enqueue'],
  ['new', 7, 0, acquired, 'ready 2 0 enqueue'],
  ['new', 1, 0, { ...acquired, dueInMs: 9 }, 'backoff 1 0 wait 9'],
  ['ready', 1, 0, atFault, 'running 1 0 run'],
  ['ready', 2, 0, scheduled, 'running 2 0 run'],
  ['ready', 2, 0, atFault, 'confirming 2 0 confirm lastAttempt'],
  ['ready', 0, 0, { ...scheduled, isLockHeld: false }, 'confirming 0 0 confirm none'],
  ['due', 1, 0, atFault, 'confirming 1 0 confirm retry'],
  ['isolated', 0, 7, scheduled, 'confirming 0 7 confirm none'],
  ['isolated', 0, 8, scheduled, 'storingFailure 0 8 storeFailure'],
  ['confirming', 1, 0, { type: 'confirmed' }, 'running 1 0 run'],
  ['running', 1, 5, threw, 'storingRetry 2 0 storeRetry 200'],
  ['running', 0, 0, threw, 'backoff 1 0 wait 100 reportRetry', { storesRetries: false }],
  ['running', 2, 0, threw, 'storingFailure 3 0 storeFailure'],
  ['running', 2, 0, threw, 'held 3 0 stopWorker', { hasDeadLetterTopic: false }],
  ['running', 0, 0, { ...threw, isPermanent: true }, 'storingFailure 1 0 storeFailure'],
  ['running', 2, 5, { type: 'postponed', delayMs: 7 }, 'storingRetry 2 0 7 storeRetry 7'],
  ['cancelled', 0, 0, { type: 'postponed', delayMs: 7 }, 'storingRetry 0 0 7 storeRetry 7'],
  ['running', 0, 0, { type: 'lockLost' }, 'lost 0 0 abort lockLost'],
  ['running', 1, 0, { type: 'interrupted' }, 'held 1 0'],
  ['lost', 1, 0, { type: 'interrupted' }, 'due 1 0 enqueue'],
  ['running', 0, 0, { type: 'graceEnded' }, 'cancelled 0 0 abort shutdown'],
  ['running', 0, 0, { type: 'kept' }, 'held 0 0'],
  ['running', 0, 0, released, 'releasing 0 0 wait 5'],
  ['running', 0, 0, { ...released, isLastDelivery: true }, 'storingFailure 0 0 storeFailure'],
  [
    'running',
    0,
    0,
    { ...released, isLastDelivery: true },
    'storingFailure 0 0 storeFailure',
    { hasDeadLetterTopic: false }
  ],
  [
    'running',
    0,
    0,
    { ...released, isLastDelivery: true },
    'gone 0 0 release',
    { hasDeadLetterTopic: false, hasBrokerDeadLetters: true }
  ],
  ['running', 0, 0, { type: 'abandoned', isLastDelivery: false }, 'gone 0 0 release'],
  ['lost', 2, 0, threw, 'due 2 0 enqueue'],
  ['lost', 0, 0, { type: 'settled', verdict: 'accept' }, 'gone 0 0 acknowledge accept'],
  ['cancelled', 2, 0, threw, 'held 2 0'],
  ['storingRetry', 1, 0, { type: 'copied' }, 'gone 1 0 acknowledge accept'],
  ['storingRetry', 1, 0, { type: 'copyFailed' }, 'backoff 1 0 wait 100'],
  ['storingRetry', 1, 0, evicted, 'gone 1 0 requeue'],
  ['storingFailure', 3, 0, { type: 'copyFailed' }, 'failureUnstored 3 0 wait 2000'],
  ['failureUnstored', 3, 0, { type: 'timerFired' }, 'storingFailure 3 0 storeFailure'],
  ['backoff', 1, 0, { type: 'timerFired' }, 'due 1 0 enqueue'],
  ['backoff', 1, 0, { type: 'lockLost' }, 'gone 1 0 requeue'],
  ['releasing', 0, 0, evicted, 'gone 0 0 release'],
  ['held', 0, 0, { ...evicted, isLastDelivery: true }, 'storingFailure 0 0 storeFailure'],
  ['gone', 0, 0, { type: 'settled', verdict: 'accept' }, 'gone 0 0']
]

for (const [state, attempts, crashes, event, expected, policy] of TABLE) {
  test(`${event.type} turns ${state} ${attempts} ${crashes} into ${expected}`, () => {
    const { job, effects } = step(Object.freeze({ state, attempts, crashes }), event, { ...POLICY, ...policy })
    assert.equal([job, ...effects].flatMap(Object.values).join(' '), expected)
  })
}

test('a job that the program has not settled is acknowledged only after its copy is written', () => {
  const acknowledging = new Set<string>()
  for (const [state, attempts, crashes] of TABLE) {
    for (const [, , , event] of TABLE.filter((row) => row[3].type !== 'settled')) {
      const { effects } = step({ state, attempts, crashes }, event, POLICY)
      if (effects.some(({ type }) => type === 'acknowledge')) acknowledging.add(`${state} ${event.type}`)
    }
  }
  assert.deepEqual([...acknowledging], ['storingRetry copied', 'storingFailure copied'])
})
