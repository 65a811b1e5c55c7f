import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FAILOVER } from '@odradek/metadata'
import { partial } from '@odradek/testkit/partial'
import { LinkWatch } from '../../src/lifecycle/link-watch.ts'
import { VirtualNode } from '../support/virtual-node.ts'

const CHECK_MS = FAILOVER.checkMs
const SESSION_MS = 9000
const HEARTBEAT_MS = 2000

/** Broker 1, whose replication with brokers 2 and 3 is never overdue. */
function start() {
  const { world, config } = new VirtualNode({
    'broker.session.timeout.ms': String(SESSION_MS),
    'broker.heartbeat.interval.ms': String(HEARTBEAT_MS)
  })
  const state = { probeCount: 0, broken: new Set<number>(), silent: new Set<number>(), dropped: new Set<number>() }
  async function connect({ port, timeoutMs }: { port: number; timeoutMs: number }) {
    state.probeCount++
    if (!state.broken.has(port)) return { setHandlers() {}, destroy() {} }
    await new Promise<void>((resolve) => world.timers.schedule(timeoutMs, resolve))
    throw Object.assign(new Error('No answer'), { code: 'ETIMEDOUT' })
  }

  const brokers = { get: (id: number) => ({ listeners: { get: () => ({ host: 'peer', port: id }) } }) }
  const partition = {
    isLeader: true,
    leaderEpochAgeMs: 0,
    isr: [1, 2, 3],
    effectiveMinIsr: 2,
    log: { ackOffset: 5 },
    replicaProgress: (id: number) => (id === 1 ? undefined : { endOffset: 4 }),
    hasUnreplicatedAcks: false,
    shrinkIsr: (ids: readonly number[]) => ids.map((id) => state.dropped.add(id))
  }
  const links = new LinkWatch({
    cluster: partial({ nodeId: 1, config, image: { brokers }, world: { network: { connect }, logger: { log() {} } } }),
    replicas: partial({ partitions: () => [partition] }),
    fetchers: { all: () => [] },
    isSilent: (id) => state.silent.has(id),
    onReportChanged() {}
  })

  async function pass(ms: number): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += CHECK_MS) {
      links.check(new Set([2, 3]))
      await world.advance(CHECK_MS)
      await world.settle()
    }
  }
  return { links, state, pass }
}

test('a repaired link is reported as unsteady for a session', async () => {
  const { links, state, pass } = start()
  state.broken.add(3)
  links.probeAllSoon()
  await pass(3000)
  assert.deepEqual(links.report()?.unreachable, [3])
  state.broken.clear()

  await pass(SESSION_MS - 1000)
  assert.deepEqual(links.report(), { unreachable: [], unsteady: [3], brokenMs: 0, hasUnreplicatedAcks: false })
  await pass(3000)
  assert.equal(links.report(), undefined)
})

test('a broker with healthy links probes only while the controller asks for it', async () => {
  const { links, state, pass } = start()
  await pass(SESSION_MS)
  assert.equal(state.probeCount, 0)

  links.probeAllSoon()
  await pass(2 * HEARTBEAT_MS)
  const { probeCount } = state
  assert.ok(probeCount > 0)
  await pass(SESSION_MS)
  assert.equal(state.probeCount, probeCount)
  assert.equal(links.report(), undefined)
})

test('a single lost probe is soon forgotten', async () => {
  const { links, state, pass } = start()
  state.broken.add(3)
  links.probeAllSoon()
  await pass(CHECK_MS)
  state.broken.clear()
  await pass(2 * CHECK_MS)
  assert.deepEqual(links.report()?.unsteady, [3])
  await pass(2000)
  assert.equal(links.report(), undefined)
})

for (const isSilent of [false, true])
  test(`a follower whose probes fail leaves the ISR only if it is silent: ${isSilent}`, async () => {
    const { links, state, pass } = start()
    state.broken.add(3)
    if (isSilent) state.silent.add(3)
    links.probeAllSoon()
    await pass(2 * SESSION_MS)
    assert.deepEqual([links.unreachable, [...state.dropped]], [[3], isSilent ? [3] : []])
  })
