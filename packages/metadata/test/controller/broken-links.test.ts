import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BrokerHeartbeatRequest, ExtensionTag } from '@odradek/protocol'
import { decodeLinkReport, encodeLinkReport, shouldFenceForLinks } from '../../src/controller/failover/broken-links.ts'

// Broker 1 sends the heartbeat. Each entry lists the brokers that its sender cannot reach.
const cases: [string, Record<number, number[]>, boolean, { offersToLeave?: boolean; activeCount?: number }?][] = [
  ['one link, confirmed by its other end', { 1: [2], 2: [1] }, true],
  ['a broker that has lost all its links', { 1: [2, 3], 2: [1], 3: [1] }, true],
  ['the same, while only one peer reports', { 1: [2, 3], 2: [1] }, true],
  ['a peer that has lost all its links', { 1: [3], 2: [3], 3: [1, 2] }, false],
  ['the same, while only that peer reports', { 1: [3], 3: [1, 2] }, false],
  ['a peer that reports nothing', { 1: [2] }, false],
  ['a report of a broker that this one reaches', { 1: [2], 3: [1] }, false],
  ['two halves', { 1: [3, 4], 2: [3, 4], 3: [1, 2], 4: [1, 2] }, false],
  ['a second broken link elsewhere', { 1: [2], 2: [1], 3: [4] }, false],
  ['a broker that is needed', { 1: [2], 2: [1] }, false, { offersToLeave: false }],
  ['one link between the only two brokers', { 1: [2], 2: [1] }, false, { activeCount: 2 }]
]

for (const [title, links, expected, { offersToLeave = true, activeCount = 4 } = {}] of cases) {
  test(`${title}: ${expected ? 'fenced' : 'not fenced'}`, () => {
    const entries = Object.entries(links).map(([id, unreachable]) => [+id, { unreachable, offersToLeave }] as const)
    const facts = { brokerId: 1, report: entries[0][1], activeCount, reports: new Map(entries) }
    assert.equal(shouldFenceForLinks(facts), expected)
  })
}

test('a report survives its heartbeat, and one without a broker counts as none', () => {
  const decode = (unknownTaggedFields: ReturnType<typeof encodeLinkReport>) =>
    decodeLinkReport({ ...BrokerHeartbeatRequest.create({}), unknownTaggedFields })
  for (const report of [undefined, { unreachable: [0, 2 ** 31 - 1], offersToLeave: true }]) {
    assert.deepEqual(decode(encodeLinkReport(report)), report)
  }
  assert.equal(decode([{ tag: ExtensionTag.BROKEN_LINKS, data: Buffer.from([1, 0, 0]) }]), undefined)
})
