// The effects of a properties file that leaves most settings at their defaults, unlike the one in flow.ts.
import assert from 'node:assert/strict'
import type { Settings } from '@odradek/connect'
import { formatCheckpoint } from '../src/formats.ts'
import { MirrorMaker, parseCheckpoint, parseRoutes, statusOfFlow } from '../src/index.ts'
import { CHECKPOINTS, type Flow, SYNCS, scenario } from './flow.ts'

const AUTO_CREATE = { 'auto.create.topics.enable': 'true' }
const ONE_WAY = { 'west->east.enabled': 'true', 'emit.heartbeats.enabled': 'false' }
const ORDERS_0 = { topic: 'orders', partition: 0 }
const WAIT_MS = 30_000

const createRoutes = ({ west, east }: Flow, settings: Settings) =>
  parseRoutes({
    clusters: 'west, east',
    'west.bootstrap.servers': west.brokers.join(),
    'east.bootstrap.servers': east.brokers.join(),
    'offset.flush.interval.ms': '500',
    'offset.storage.partitions': '1',
    'status.storage.partitions': '1',
    'refresh.topics.interval.seconds': '1',
    'emit.checkpoints.interval.seconds': '1',
    ...settings
  })

async function start(flow: Flow, settings: Settings): Promise<MirrorMaker> {
  const maker = new MirrorMaker(flow.machine.world, '1', createRoutes(flow, settings))
  await maker.start()
  return maker
}

/** Repeats a check in virtual time until it does not throw. */
async function eventually<T>({ west }: Flow, check: () => T | Promise<T>): Promise<T> {
  for (const endMs = west.sim.nowMs + WAIT_MS; ; await west.sleep(500)) {
    try {
      return await check()
    } catch (error) {
      if (west.sim.nowMs > endMs) throw error
    }
  }
}

const expectWarning = (flow: Flow, pattern: RegExp) =>
  eventually(flow, () => assert.match(flow.machine.warnings.join(), pattern))

scenario(
  'heartbeats that begin after the first search for topics are copied without waiting for the next',
  async (flow) => {
    const { west, east } = flow
    await flow.createTopic('orders', 'v')
    await start(flow, {
      'west->east.enabled': 'true',
      'east->west.emit.heartbeats.enabled': 'false',
      'refresh.topics.interval.seconds': '600'
    })
    await eventually(flow, async () => assert.ok((await east.admin.listTopics()).has('west.orders')))
    await eventually(flow, async () => assert.ok((await east.read('heartbeats')).length > 1))

    await west.admin.createTopics(['heartbeats'])
    await eventually(flow, async () => assert.ok((await east.admin.listTopics()).has('west.heartbeats')))
  },
  AUTO_CREATE
)

scenario(
  'a flow that was disabled copies nothing after the restart',
  async (flow) => {
    await flow.createTopic('orders', 'a')
    const first = await start(flow, { 'west->east.enabled': 'true' })
    await flow.expectCopy('orders', 'a')
    await first.stop()

    await flow.send('orders', 'b')
    const second = await start(flow, { 'west->east.enabled': 'false', 'east->west.enabled': 'true' })
    const names = () => second.status().flatMap(({ route, connector }) => (route === 'west->east' ? [connector] : []))
    await eventually(flow, () => assert.deepEqual(names(), ['MirrorHeartbeatConnector']))
    await flow.west.sleep(3000)
    assert.deepEqual(await flow.east.values('west.orders'), ['a'])
  },
  AUTO_CREATE
)

scenario(
  'readers and changed settings of a topic are copied without a search for topics',
  async (flow) => {
    const [west, east] = [flow.west.admin, flow.east.admin]
    await west.createTopics([{ name: 'new-orders', configs: { 'retention.bytes': '12345678' } }])
    const acl = { resourceType: 'TOPIC', resourceName: 'new-orders', principal: 'User:shop', operation: 'ALL' } as const
    await west.createAcls([
      acl,
      { ...acl, operation: 'WRITE' },
      { ...acl, permission: 'DENY' },
      { ...acl, resourceName: 'other' }
    ])
    await start(flow, {
      ...ONE_WAY,
      topics: 'new\\-orders',
      'refresh.topics.enabled': 'false',
      'sync.topic.configs.interval.seconds': '1'
    })

    const listAcls = async () =>
      (await east.describeAcls()).map((one) => `${one.resourceName} ${one.permission} ${one.operation}`).sort()
    await eventually(flow, async () =>
      assert.deepEqual(await listAcls(), ['west.new-orders ALLOW READ', 'west.new-orders DENY ALL'])
    )

    const readRetention = async () => {
      const [[, { entries }]] = await east.describeConfigs([{ type: 'TOPIC', name: 'west.new-orders' }])
      return entries.get('retention.bytes')?.value
    }
    // The ACLs may be there before the topic.
    assert.equal(await eventually(flow, readRetention), '12345678')
    await west.incrementalAlterConfigs([
      { type: 'TOPIC', name: 'new-orders', ops: [{ name: 'retention.bytes', op: 'DELETE' }] }
    ])
    await eventually(flow, async () => assert.equal(await readRetention(), '-1'))
  },
  {
    ...AUTO_CREATE,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS'
  }
)

scenario(
  'the copy survives a topic that the target refuses, and a time without topics',
  async (flow) => {
    await flow.createTopic('x'.repeat(249))
    await start(flow, ONE_WAY)
    await expectWarning(flow, /west\.x+ cannot be created/)

    await flow.createTopic('orders', 'a')
    await flow.expectCopy('orders', 'a')
  },
  AUTO_CREATE
)

scenario(
  'a checkpoint does not fall behind that of an earlier run, and foreign records are skipped',
  async (flow) => {
    const { west, east } = flow
    await flow.createTopic('orders', 'v'.repeat(30))
    await west.kafka.producer().send(SYNCS, { key: 'k', value: 'v', partition: 0 })
    const earlier = {
      group: 'slow',
      topic: 'west.orders',
      partition: 0,
      upstreamOffset: 20,
      downstreamOffset: 20,
      metadata: ''
    }
    await east.kafka.producer().send(CHECKPOINTS, { ...formatCheckpoint(earlier), partition: 0 })
    const commit = (group: string, offset: number) =>
      west.admin.alterConsumerGroupOffsets(group, [{ ...ORDERS_0, offset }])
    await commit('slow', 20)
    await commit('fast', 30)
    await start(flow, ONE_WAY)

    const readUntil = (wanted: string) =>
      eventually(flow, async () => {
        const lines = (await east.read(CHECKPOINTS)).map(({ rawKey, rawValue }) => {
          const { group, downstreamOffset } = parseCheckpoint({ key: rawKey as Buffer, value: rawValue as Buffer })
          return `${group} ${downstreamOffset}`
        })
        assert.ok(lines.includes(wanted), lines.join())
        return lines
      })
    await readUntil('fast 30')
    await commit('slow', 0)
    assert.deepEqual(
      (await readUntil('slow 0')).filter((line) => line.startsWith('slow')),
      ['slow 20', 'slow 0']
    )
  },
  AUTO_CREATE
)

scenario(
  'tasks that start during an outage of the source wait for it',
  async (flow) => {
    await flow.createTopic('orders', 'v')
    await flow.west.admin.alterConsumerGroupOffsets('billing', [{ ...ORDERS_0, offset: 1 }])
    const source = flow.west.sim.node('west-1')
    source.suspend()
    await start(flow, {
      ...ONE_WAY,
      'west.admin.request.timeout.ms': '5000',
      'west.admin.default.api.timeout.ms': '5000'
    })
    for (const task of ['Source', 'Checkpoint'])
      await expectWarning(flow, new RegExp(`${task}Connector-0: startup failed`))

    source.resume()
    await eventually(flow, async () => assert.ok((await flow.east.read(CHECKPOINTS)).length > 0))
  },
  AUTO_CREATE
)

scenario(
  'the status has the lag of topics, and the reason for it',
  async (flow) => {
    const settings = { ...ONE_WAY, 'producer.max.request.size': '1000' }
    const readStatus = () => statusOfFlow(flow.machine.world, createRoutes(flow, settings)[0].settings)
    const lagging = (lag: number) => [{ topic: 'orders', copy: 'west.orders', lag }]
    await flow.createTopic('orders', 'v')
    assert.match((await readStatus()).problems.join(), /no process.*west\.orders does not exist/)

    await start(flow, settings)
    await eventually(flow, async () =>
      assert.deepEqual(await readStatus(), { flow: 'west->east', topics: lagging(0), problems: [] })
    )

    await flow.west.kafka.producer().send('orders', { value: 'x'.repeat(2000) })
    await eventually(flow, async () =>
      assert.match((await readStatus()).problems.join(), /MirrorSourceConnector-0 has failed.*max\.request\.size/)
    )
    assert.deepEqual((await readStatus()).topics, lagging(1))
  },
  AUTO_CREATE
)

scenario('wrong settings are refused at startup', async (flow) => {
  const wrong = {
    topics: '(',
    'topic.filter.class': 'com.example.Filter',
    'sync.group.offsets.enabled': 'yes',
    'offset.lag.max': 'few'
  }
  for (const [name, value] of Object.entries(wrong))
    await assert.rejects(start(flow, { ...ONE_WAY, [name]: value }), new RegExp(`configuration ${name}:`))
})
