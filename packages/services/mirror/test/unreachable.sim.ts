// A cluster that cannot be reached delays only the flows that need it.
import assert from 'node:assert/strict'
import { SimulatedCluster } from '@odradek/testkit/cluster'
import type { MirrorMaker } from '../src/index.ts'
import { type Flow, scenario } from './flow.ts'

const NORTH = { clusters: 'west,east,north', 'north.bootstrap.servers': 'north-1:9092', 'west->north.enabled': 'true' }

async function expectPromptStop({ west }: Flow, maker: MirrorMaker): Promise<void> {
  const startMs = west.sim.nowMs
  await maker.stop()
  assert.ok(west.sim.nowMs - startMs < 25_000, `the shutdown took ${west.sim.nowMs - startMs} ms`)
}

scenario('a flow starts when its target returns, and its loss does not hold up the shutdown', async (flow) => {
  const north = await SimulatedCluster.create(flow.west.sim, { name: 'north' })
  await flow.createTopic('a', 'a')
  const cut = north.cutOff('north-1')
  const maker = await flow.start(NORTH)
  assert.equal(flow.warnings(/west->north.*will be retried/).length, 1)
  await flow.send('a', 'b')
  await flow.expectCopy('a', 'ab')

  cut[Symbol.dispose]()
  await north.until(() => maker.status().some(({ route }) => route === 'west->north'), 90_000)
  await north.until(async () => (await north.values('west.a')).join('') === 'ab')

  using _ = north.cutOff('north-1')
  await flow.send('a', 'c')
  await flow.expectCopy('a', 'abc')
  await expectPromptStop(flow, maker)
})

scenario('a flow that still waits for its target does not hold up the shutdown', async (flow) => {
  const maker = await flow.start(NORTH)
  await flow.west.sleep(6000)
  await expectPromptStop(flow, maker)
})

scenario('the startup fails if no enabled flow can reach its target', async (flow) => {
  const maker = flow.create({ ...NORTH, 'west->east.enabled': 'false' })
  await assert.rejects(maker.start(), { code: 'NO_RESOLVABLE_BOOTSTRAP' })
  await expectPromptStop(flow, maker)
})

scenario('a source whose name does not resolve delays only its own flow', async (flow) => {
  await flow.createTopic('a', 'a')
  const maker = await flow.start({ ...NORTH, 'west->north.enabled': 'false', 'north->east.enabled': 'true' })
  assert.equal(await Promise.race([maker.failure(), flow.west.sleep(30_000)]), undefined)
  await flow.expectCopy('a', 'a')

  const north = await SimulatedCluster.create(flow.west.sim, { name: 'north', topics: { b: 1 } })
  await north.kafka.producer().send('b', { value: 'b' })
  await north.until(async () => (await flow.east.values('north.b')).join() === 'b')
})
