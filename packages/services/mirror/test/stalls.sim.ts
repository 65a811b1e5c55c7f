// The series that report a flow that has stopped. Each grows during its fault, and stays low otherwise.
import assert from 'node:assert/strict'
import { SimulatedCluster } from '@odradek/testkit/cluster'
import type { MirrorMaker } from '../src/index.ts'
import { EXACTLY_ONCE, type Flow, scenario, TIMESTAMP } from './flow.ts'

const CHECKPOINTS = { 'emit.checkpoints.enabled': 'true', 'emit.checkpoints.interval.seconds': '5' }
const COPIES = 'west->east MirrorSourceConnector stalled'
const TRANSLATIONS = 'west->east MirrorCheckpointConnector stalled'
/** Longer than a worker's session. */
const FAULT_MS = 15_000

async function listHigh(maker: MirrorMaker, seconds: number): Promise<string[]> {
  return (await maker.metrics())
    .filter(({ name, value }) => name.startsWith('odradek_') && value > seconds)
    .map(({ name, labels = {}, value }) => {
      assert.ok(value < 200, `${name} is ${value}`)
      return `${labels.flow} ${labels.connector ?? 'worker'} ${name.split('_')[2]}`
    })
}

/** Waits, and compares the series that are above `seconds`. */
async function expectHigh(flow: Flow, maker: MirrorMaker, expected: readonly string[], seconds = 8): Promise<void> {
  await flow.east.sleep(FAULT_MS)
  assert.deepEqual((await listHigh(maker, seconds)).sort(), expected.toSorted())
}

const expectRecovery = (flow: Flow, maker: MirrorMaker) =>
  flow.east.until(async () => (await listHigh(maker, 3)).length === 0, 60_000)

scenario(
  'an idle flow is healthy, also with a deleted topic, a task without partitions and rare checkpoints',
  async (flow) => {
    await flow.createTopic('orders', 'abc')
    await flow.createTopic('deleted', 'abc')
    const maker = await flow.start({ ...CHECKPOINTS, 'emit.checkpoints.interval.seconds': '3600', 'tasks.max': '3' })
    await flow.expectCopy('deleted', 'abc')
    await flow.west.admin.deleteTopics(['deleted'])
    await expectHigh(flow, maker, [], 3)
    assert.equal((await maker.metrics()).filter(({ name }) => name === 'odradek_mirror_stalled_seconds').length, 4)
    await maker.stop()
  }
)

scenario('a flow that loses its source stalls until the source returns', async (flow) => {
  await flow.createTopic('orders', 'abc')
  const maker = await flow.start({ ...CHECKPOINTS, 'emit.heartbeats.enabled': 'true' })
  await flow.expectCopy('orders', 'abc')
  {
    using _ = flow.west.cutOff('west-1')
    await expectHigh(flow, maker, [COPIES, TRANSLATIONS])
  }
  await expectRecovery(flow, maker)
  await maker.stop()
})

scenario('an exactly-once task stalls while the target does not acknowledge its records', async (flow) => {
  await flow.createTopic('orders', 'abc')
  const maker = await flow.start(EXACTLY_ONCE)
  await flow.expectCopy('orders', 'abc')
  await flow.east.sleep(2000)
  const released = Promise.withResolvers<void>()
  void flow.east.before('Produce', () => released.promise)
  await flow.send('orders', 'd')
  await expectHigh(flow, maker, [COPIES])
  released.resolve()
  await expectRecovery(flow, maker)
  await maker.stop()
})

scenario('a flow that has never reached its source is stalled from its start', async (flow) => {
  await flow.createTopic('orders', 'abc')
  const cut = flow.west.cutOff('west-1')
  const maker = await flow.start(CHECKPOINTS)
  await expectHigh(flow, maker, [COPIES, TRANSLATIONS])
  cut[Symbol.dispose]()
  await expectRecovery(flow, maker)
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
  await expectRecovery(flow, maker)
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
  // The startup has already waited for the first attempt.
  await expectHigh(flow, maker, ['west->north worker heartbeat'], 60)
  cut[Symbol.dispose]()
  await expectRecovery(flow, maker)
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
  await limit('80')
  await flow.west.kafka.producer().send('orders', { partition: 0, value: 'x'.repeat(1000), timestamp: TIMESTAMP })
  await expectHigh(flow, maker, [COPIES])
  await limit('5000')
  await expectRecovery(flow, maker)
  await maker.stop()
})
