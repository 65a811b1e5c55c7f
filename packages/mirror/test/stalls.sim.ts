// The series that report a flow that has stopped. Each grows during its fault, and stays low otherwise.
import assert from 'node:assert/strict'
import { SimulatedCluster } from '@odradek/testkit/cluster'
import type { MirrorMaker } from '../src/index.ts'
import { EXACTLY_ONCE, type Flow, scenario, TIMESTAMP } from './flow.ts'

const CHECKPOINTS = { 'emit.checkpoints.enabled': 'true', 'emit.checkpoints.interval.seconds': '5' }
const COPIES = 'west->east MirrorSourceConnector stalled'
const TRANSLATIONS = 'west->east MirrorCheckpointConnector stalled'
/** Above the 30 s at which the alerts begin. */
const FAULT_MS = 40_000

/** Waits, and compares the series that are above `seconds`. */
async function expectHigh(flow: Flow, maker: MirrorMaker, expected: readonly string[], seconds = 30): Promise<void> {
  await flow.east.sleep(FAULT_MS)
  const high = (await maker.metrics())
    .filter(({ name, value }) => name.startsWith('odradek_') && value > seconds)
    .map(({ name, labels = {}, value }) => {
      assert.ok(value < 200, `${name} is ${value}`)
      return `${labels.flow} ${labels.connector ?? 'worker'} ${name.split('_')[2]}`
    })
  assert.deepEqual(high.sort(), expected.toSorted())
}

const expectHealthy = (flow: Flow, maker: MirrorMaker) => expectHigh(flow, maker, [], 5)

scenario(
  'an idle flow is healthy, also with a deleted topic, a task without partitions and rare checkpoints',
  async (flow) => {
    await flow.createTopic('orders', 'abc')
    await flow.createTopic('deleted', 'abc')
    const maker = await flow.start({ ...CHECKPOINTS, 'emit.checkpoints.interval.seconds': '3600', 'tasks.max': '3' })
    await flow.expectCopy('deleted', 'abc')
    await flow.west.admin.deleteTopics(['deleted'])
    await expectHealthy(flow, maker)
    assert.equal((await maker.metrics()).filter(({ name }) => name === 'odradek_mirror_stalled_seconds').length, 4)
    await maker.stop()
  }
)

for (const [name, settings] of Object.entries({ 'at least once': {}, 'exactly once': EXACTLY_ONCE })) {
  scenario(`a flow that loses its source stalls until the source returns, ${name}`, async (flow) => {
    await flow.createTopic('orders', 'abc')
    const maker = await flow.start({ ...settings, ...CHECKPOINTS, 'emit.heartbeats.enabled': 'true' })
    await flow.expectCopy('orders', 'abc')
    {
      using _ = flow.west.cutOff('west-1')
      await expectHigh(flow, maker, [COPIES, TRANSLATIONS])
    }
    await expectHealthy(flow, maker)
    await maker.stop()
  })
}

scenario('a flow that has never reached its source is stalled from its start', async (flow) => {
  await flow.createTopic('orders', 'abc')
  const cut = flow.west.cutOff('west-1')
  const maker = await flow.start(CHECKPOINTS)
  await expectHigh(flow, maker, [COPIES, TRANSLATIONS])
  cut[Symbol.dispose]()
  await expectHealthy(flow, maker)
  await maker.stop()
})

scenario('an idle flow that loses its target reports the age of its last heartbeat', async (flow) => {
  await flow.createTopic('orders', 'abc')
  const maker = await flow.start()
  await flow.expectCopy('orders', 'abc')
  {
    using _ = flow.east.cutOff('east-1')
    await expectHigh(flow, maker, ['west->east worker heartbeat'])
  }
  await expectHealthy(flow, maker)
  await maker.stop()
})

scenario('a flow that has never reached its target reports the time since its first attempt', async (flow) => {
  const north = await SimulatedCluster.create(flow.west.sim, { name: 'north' })
  const cut = north.cutOff('north-1')
  const maker = await flow.start({
    clusters: 'west,east,north',
    'north.bootstrap.servers': 'north-1:9092',
    'west->north.enabled': 'true'
  })
  await expectHigh(flow, maker, ['west->north worker heartbeat'])
  cut[Symbol.dispose]()
  await expectHealthy(flow, maker)
  await maker.stop()
})

scenario('a rejected record stalls its task, even if no record follows it', async (flow) => {
  await flow.createTopic('orders', 'ab', 2)
  const maker = await flow.start({ 'sync.topic.configs.enabled': 'false' })
  await flow.expectCopy('orders', 'ab')
  const limit = (value: string) =>
    flow.east.admin.incrementalAlterConfigs([
      { type: 'TOPIC', name: 'west.orders', ops: [{ name: 'max.message.bytes', value }] }
    ])
  await limit('500')
  await flow.west.kafka.producer().send('orders', { partition: 0, value: 'x'.repeat(1000), timestamp: TIMESTAMP })
  await expectHigh(flow, maker, [COPIES])
  await limit('5000')
  await expectHealthy(flow, maker)
  await maker.stop()
})
