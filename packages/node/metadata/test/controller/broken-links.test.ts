import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BrokerHeartbeatRequest, ExtensionTag } from '@odradek/protocol'
import { isFencedForLinks, type LinkFacts, type PartitionFacts } from '../../src/controller/failover/broken-links.ts'
import { decodeLinkReport, encodeLinkReport, type LinkReport } from '../../src/controller/failover/link-reports.ts'

const SESSION_MS = 9000

/** By sender: the brokers that it cannot reach. */
type Links = Record<number, number[]>

interface Setup extends Partial<LinkReport> {
  readonly active?: Iterable<number>
  readonly partitions?: PartitionFacts[]
  /** The broker whose last heartbeat was three seconds ago. */
  readonly overdue?: number
}

function toFacts(links: Links, { active = [1, 2, 3, 4], partitions = [], overdue, ...fields }: Setup = {}): LinkFacts {
  const report = (unreachable: number[]) => ({
    unreachable,
    unsteady: unreachable,
    brokenMs: SESSION_MS,
    hasUnreplicatedAcks: false,
    ...fields
  })
  return {
    activeIds: new Set(active),
    reports: new Map(Object.entries(links).map(([id, unreachable]) => [Number(id), report(unreachable)])),
    sessionTimeoutMs: SESSION_MS,
    reportAgeMs: (id) => (id === overdue ? 3000 : 2000),
    partitions: () => partitions
  }
}

const ONE_LINK = { 1: [2], 2: [1] }
const FENCED = { active: [2, 3, 4] }

const linkCases: [string, Links, boolean, Setup?][] = [
  ['one link, confirmed by its other end', ONE_LINK, true],
  ['the same, for less than a session', ONE_LINK, false, { brokenMs: SESSION_MS - 1 }],
  ['the same, with records that only the leader has', ONE_LINK, false, { hasUnreplicatedAcks: true }],
  ['one link between the only two brokers', ONE_LINK, false, { active: [1, 2] }],
  ['one link, whose other end is fenced', ONE_LINK, false, { active: [1, 3, 4] }],
  ['a broker that has lost all its links', { 1: [2, 3, 4], 2: [1], 3: [1] }, true],
  ['the same, while only one peer reports', { 1: [2, 3, 4], 2: [1] }, true],
  ['a peer that has lost all its links', { 1: [3], 2: [3], 3: [1, 2] }, false],
  ['the same, while only that peer reports', { 1: [3], 3: [1, 2] }, false],
  ['a peer that reports nothing', { 1: [2] }, false],
  ['a report of a broker that this one reaches', { 1: [2], 3: [1] }, false],
  ['two halves', { 1: [3, 4], 2: [3, 4], 3: [1, 2], 4: [1, 2] }, false],
  ['a second broken link elsewhere', { ...ONE_LINK, 3: [4] }, false],
  ['a link between two others that has just flapped', { ...ONE_LINK, 3: [] }, false, { unsteady: [4] }],
  ['a link of this broker that has just flapped', { ...ONE_LINK, 3: [] }, true, { unsteady: [1] }],
  ['a link to a fenced broker that has just flapped', { ...ONE_LINK, 3: [] }, true, { unsteady: [9] }],
  ['fenced, and a link between two others flaps', { 1: [2], 3: [] }, true, { ...FENCED, unsteady: [4] }],
  ['a successor whose heartbeat is overdue', ONE_LINK, false, { overdue: 3 }],
  ['a broker whose own heartbeat was overdue', ONE_LINK, true, { overdue: 1 }],
  ['fenced, and another heartbeat is overdue', ONE_LINK, true, { ...FENCED, overdue: 3 }],
  ['a report that still lists a fenced broker', { 1: [2], 2: [1, 9] }, true],
  ['a peer for whose link another broker is fenced', { ...ONE_LINK, 5: [2] }, false],
  ['another broker is fenced, and reaches nobody', { ...ONE_LINK, 5: [1, 2, 3, 4] }, true],
  ['fenced, under a controller that has no other report yet', { 1: [2] }, true, FENCED],
  ['fenced, and the link works again', {}, false, FENCED],
  ['fenced, and the other end has stopped', { 1: [2] }, false, { active: [3, 4] }],
  ['fenced, and the only third broker has stopped', { 1: [2] }, false, { active: [2] }],
  ['fenced, and the other end loses a second link', { 1: [2], 2: [3] }, false, FENCED],
  ['the same, reported by the third broker', { 1: [2], 3: [2] }, false, FENCED],
  ['fenced and reaching nobody, while another link breaks', { 1: [2, 3, 4], 2: [3], 3: [2] }, true, FENCED]
]

for (const [title, links, expected, setup] of linkCases) {
  test(`${title}: broker 1 is ${expected ? 'fenced' : 'not fenced'}`, () => {
    assert.equal(isFencedForLinks(1, toFacts(links, setup)), expected)
  })
}

// Broker 1 cannot reach broker 2, unless the row lists other brokers.
const partitionCases: [string, Partial<PartitionFacts>, boolean, number[]?][] = [
  ['all replicas are in sync', {}, true],
  ['it has the only replica', { isr: [1], online: [1], minIsr: 1 }, false],
  ['the minimum needs all replicas', { minIsr: 3 }, false],
  ['another replica is offline', { online: [1, 2] }, false],
  ['only the broken link keeps a follower out of the ISR', { isr: [1, 3] }, true],
  ['a reachable follower is still catching up', { isr: [1, 2] }, false],
  ['another leader has dropped broker 2', { leader: 3, isr: [1, 3] }, false],
  ['it cannot reach the leader', { leader: 2, isr: [1, 2] }, true],
  ['it cannot reach the leader, which has too few other followers', { leader: 2, isr: [2], online: [2] }, false],
  ['it has left a sufficient ISR', { leader: 3, isr: [2, 3] }, true],
  ['it has left, and the ISR has fallen below the minimum', { leader: 3, isr: [3] }, false],
  ['the partition has no leader', { leader: -1, isr: [2, 3] }, false],
  ['its minimum of one stays without the link', { isr: [1, 3], online: [1, 3], minIsr: 1 }, true],
  ['its minimum of one stays at the other end of the link', { isr: [1, 2], online: [1, 2], minIsr: 1 }, true],
  ['it has lost several links and its only follower', { isr: [1, 2], online: [1, 2], minIsr: 1 }, true, [2, 3]],
  ['it has no successor', { isr: [1] }, false, [2, 3]],
  ['it has an eligible successor', { isr: [1], elr: [3] }, true, [2, 3]]
]

for (const [title, fields, expected, unreachable = [2]] of partitionCases) {
  test(`a partition ${expected ? 'spares' : 'needs'} a broker with a broken link if ${title}`, () => {
    const partition = { leader: 1, isr: [1, 2, 3], elr: [], minIsr: 2, online: [1, 2, 3], ...fields }
    assert.equal(isFencedForLinks(1, toFacts({ 1: unreachable, 2: [1] }, { partitions: [partition] })), expected)
  })
}

const IDS = [1, 2, 3, 4]
const DIRECTED = IDS.flatMap((from) => IDS.filter((to) => to !== from).map((to) => [from, to]))

/** Handles heartbeats in this order until a round changes nothing, and returns the fenced brokers. */
function settle(links: Links, fenced: readonly number[], order: readonly number[]): number[] {
  const active = new Set(IDS.filter((id) => !fenced.includes(id)))
  const facts = { ...toFacts(links), activeIds: active }
  for (let round = 0; round < 4; round++) {
    const before = [...active].join()
    for (const id of order) active[isFencedForLinks(id, facts) ? 'delete' : 'add'](id)
    if ([...active].join() === before) return IDS.filter((id) => !active.has(id))
  }
  assert.fail(`the decisions oscillate for ${JSON.stringify(links)}`)
}

test('whoever was fenced before, every set of one-way faults among four brokers settles on a justified decision', () => {
  for (let mask = 0; mask < 2 ** DIRECTED.length; mask++) {
    const broken = DIRECTED.filter((_, bit) => (mask >> bit) & 1)
    const peersOf = (id: number) => broken.filter(([from]) => from === id).map(([, to]) => to)
    const links = Object.fromEntries(IDS.map((id) => [id, peersOf(id)]))
    const isCommonEnd = (id: number) => broken.every((ends) => ends.includes(id))
    const canBeFenced = (id: number) => isCommonEnd(id) && peersOf(id).some((peer) => peersOf(peer).includes(id))

    // All masks are covered, so these starts stand for every start with at most two fenced brokers.
    for (const before of [[], [1], [1, 2]]) {
      const fenced = settle(links, before, mask % 3 === 0 ? IDS.toReversed() : IDS)
      const active = IDS.filter((id) => !fenced.includes(id))
      const context = JSON.stringify({ links, before, fenced })
      const cutOff = fenced.filter((id) => active.every((peer) => peersOf(id).includes(peer)))
      const remaining = broken.filter((ends) => ends.every((id) => active.includes(id)))

      assert.ok(active.length >= 2, `two brokers stay: ${context}`)
      assert.ok(fenced.length - cutOff.length <= 1, `at most one useful broker is fenced: ${context}`)
      for (const id of fenced) assert.ok(peersOf(id).length > 0, `a fenced broker has a broken link: ${context}`)
      if (fenced.length > cutOff.length) assert.deepEqual(remaining, [], `fencing it removes every fault: ${context}`)
      if (IDS.some(canBeFenced)) assert.deepEqual(remaining, [], `one broker's links are removed: ${context}`)
    }
  }
})

const decode = (unknownTaggedFields: ReturnType<typeof encodeLinkReport>) =>
  decodeLinkReport({ ...BrokerHeartbeatRequest.create({}), unknownTaggedFields })

test('a report survives its heartbeat, even after months, and one without a broker counts as none', () => {
  const report = { unreachable: [0, 2 ** 31 - 1], unsteady: [0, 5, 6], brokenMs: 9000, hasUnreplicatedAcks: true }
  for (const each of [undefined, report]) assert.deepEqual(decode(encodeLinkReport(each)), each)
  assert.equal(decode(encodeLinkReport({ ...report, brokenMs: 1e10 }))?.brokenMs, 2 ** 31 - 1)
  assert.equal(decode([{ tag: ExtensionTag.LINK_REPORT, data: Buffer.from([1, 0, 0]) }]), undefined)
})
