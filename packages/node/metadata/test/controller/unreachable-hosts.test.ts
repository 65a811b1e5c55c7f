import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decideHostFencing, type HostFacts } from '../../src/controller/failover/unreachable-hosts.ts'

/** `a5` is a broker on host `a` with five unanswered probes. */
const cases: [title: string, brokers: string, expected: string, facts?: Partial<HostFacts>][] = [
  ['all hosts answer', 'a0 b0', 'wait'],
  ['four probes are unanswered', 'a4 b0', 'wait'],
  ['five probes are unanswered', 'a0 b5', 'fence b'],
  ['another host lost one packet', 'a5 b1', 'fence a'],
  ['two hosts are silent', 'a5 b2', 'reset'],
  ['all brokers of a host are silent', 'a5 a6 b0', 'fence a'],
  ['another broker on the host answers', 'a9 a0', 'wait'],
  ['the controller has no majority', 'a5', 'reset', { quorumSilenceMs: 1000 }],
  ['a voter runs Apache Kafka', 'a5', 'reset', { hasApacheVoter: true }],
  ['the quorum has two voters', 'a5', 'reset', { voterCount: 2 }],
  ['the minimum ISR needs the host', 'a5', 'reset', { canSpare: () => false }],
  ['a long session needs more probes', 'a9', 'wait', { sessionTimeoutMs: 18_000 }],
  ['a long session has had its probes', 'a10', 'fence a', { sessionTimeoutMs: 18_000 }],
  ['a short session still needs five probes', 'a4', 'wait', { sessionTimeoutMs: 3000 }]
]

for (const [title, brokers, expected, facts] of cases)
  test(`${title}: ${expected}`, () => {
    const decision = decideHostFencing({
      brokers: brokers.split(' ').map((text) => ({ host: text[0], unanswered: Number(text.slice(1)) })),
      sessionTimeoutMs: 9000,
      quorumSilenceMs: 500,
      voterCount: 3,
      hasApacheVoter: false,
      canSpare: () => true,
      ...facts
    })
    assert.equal(Object.values(decision).join(' '), expected)
  })
