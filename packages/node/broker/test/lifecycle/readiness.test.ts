import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decideReadiness, describeReadiness, type ReadinessFacts } from '../../src/lifecycle/readiness.ts'

const IN_SYNC = { replicas: [1, 2, 3], isr: [1, 2, 3], addingReplicas: [] as number[], leader: 2 }
const having = (...changes: Partial<typeof IN_SYNC>[]) => ({
  topics: changes.map((change) => ({ partitions: [IN_SYNC, { ...IN_SYNC, ...change }] }))
})
const HEALTHY: ReadinessFacts = {
  nodeId: 1,
  phase: 'serving',
  isFenced: false,
  voterCount: 3,
  leaderlessMs: 0,
  ...having({})
}

const CASES: [string, Partial<ReadinessFacts>, string][] = [
  ['is in sync', {}, 'ready'],
  ['has no partitions', having(), 'ready'],
  ['is starting', { phase: 'starting' }, 'starting'],
  ['is stopping', { phase: 'stopping' }, 'stopping'],
  ['is fenced', { isFenced: true }, 'fenced'],
  ['copies two replicas', having({ isr: [2, 3] }, {}, { isr: [2] }), 'catching-up: 2 replicas not in sync'],
  ['has a dead peer', having({ isr: [1, 2] }), 'ready'],
  ['is the first back after a cold start', having({ isr: [1], leader: 1 }), 'ready'],
  ['has no leader to copy from', having({ isr: [3], leader: -1 }), 'ready'],
  ['is not a replica of a partition', having({ replicas: [2, 3], isr: [2] }), 'ready'],
  ['receives a reassigned replica', having({ isr: [2, 3], addingReplicas: [1] }), 'ready'],
  ['lags while a peer is added', having({ isr: [2], addingReplicas: [3] }), 'catching-up: 1 replica not in sync'],
  ['waits for an election', { leaderlessMs: 5000 }, 'ready'],
  ['is cut off from the quorum', { leaderlessMs: 15_000 }, 'isolated'],
  ['has lost the only controller', { leaderlessMs: 60_000, voterCount: 1 }, 'ready']
]

for (const [situation, facts, expected] of CASES) {
  test(`a node that ${situation} reports "${expected}"`, () => {
    assert.equal(describeReadiness(decideReadiness({ ...HEALTHY, ...facts })), expected)
  })
}
