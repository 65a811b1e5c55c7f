import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { CHECK_MS } from '../../src/lifecycle/isolation-rules.ts'
import { LinkWatch } from '../../src/lifecycle/link-watch.ts'
import { VirtualNode } from '../support/virtual-node.ts'

const SESSION_MS = 9000
const HEARTBEAT_MS = 2000

/** Broker 1, whose replication with brokers 2 and 3 is never overdue. */
function start() {
  const { world, config } = new VirtualNode({
    'broker.session.timeout.ms': String(SESSION_MS),
    'broker.heartbeat.interval.ms': String(HEARTBEAT_MS)
  })
  const state = { probeCount: 0, broken: new Set<number>() }
  async function connect({ port, timeoutMs }: { port: number; timeoutMs: number }) {
    state.probeCount++
    if (!state.broken.has(port)) return { setHandlers() {}, destroy() {} }
    await new Promise<void>((resolve) => world.timers.schedule(timeoutMs, resolve))
    throw Object.assign(new Error('No answer'), { code: 'ETIMEDOUT' })
  }

  const brokers = { get: (id: number) => ({ listeners: { get: () => ({ host: 'peer', port: id }) } }) }
  const links = new LinkWatch({
    cluster: partial({ config, image: { brokers }, world: { network: { connect } } }),
    replicas: partial({ partitions: () => [] }),
    fetchers: { all: () => [] },
    isSilent: () => false,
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
