// An Apache Kafka and an Odradek cluster that copy each other, and Java's MirrorMaker that takes over one direction for
// a while.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { MirrorMaker, parseRoutes, statusOfFlow } from '@odradek/mirror'
import { Kafka } from '@odradek/queue'
import { createNodeWorld } from '@odradek/world/node'
import { startKafka } from 'odradek'
import { eventually } from '../../packages/services/connect/test/support/test-worker.ts'
import { Shell } from '../connect/shell.ts'
import { startBroker } from '../support/brokers.ts'
import { connectClassPath, lightJava, toolchain } from '../support/toolchains.ts'
import { quiet, read } from './clusters.ts'
import { firstContact } from './first-contact.ts'

const OWN_TOPICS = ['checkpoints.topic', 'offset-syncs.topic', 'offset.storage', 'status.storage', 'config.storage']
/** Records below this offset are deleted before they are copied, so that the offsets of a topic and its copy differ. */
const FIRST = 5
const world = createNodeWorld({ logger: quiet })

test("both kinds of MirrorMaker continue each other's copies and translations, between both kinds of clusters", async (t) => {
  const classPath = toolchain(t, 'Java with Maven', connectClassPath)
  if (classPath === undefined) return
  await using apache = await startBroker({ kind: 'apache', overrides: { 'group.initial.rebalance.delay.ms': '0' } })
  await t.test('Connect, MirrorMaker, Streams, the console and the commands start on an empty Apache Kafka', () =>
    firstContact(apache.bootstrapServers)
  )
  await using odradek = await startKafka()
  await using a = new Kafka({ brokers: apache.bootstrapServers })
  await using o = new Kafka({ brokers: odradek.bootstrapServers })
  const flows = [
    { from: a, to: o, copy: 'a.orders' },
    { from: o, to: a, copy: 'o.orders' }
  ]
  const common = {
    clusters: 'a,o',
    topics: '.*orders',
    'a.bootstrap.servers': apache.bootstrapServers,
    'o.bootstrap.servers': odradek.bootstrapServers,
    'a.plugin.discovery': 'service_load',
    'emit.heartbeats.enabled': 'false',
    'emit.checkpoints.interval.seconds': '1',
    'sync.group.offsets.enabled': 'true',
    'sync.group.offsets.interval.seconds': '1',
    'offset.lag.max': '0',
    'a.offset.flush.interval.ms': '200',
    'a.offset.flush.timeout.ms': '60000',
    'task.shutdown.graceful.timeout.ms': '60000',
    'offset.storage.partitions': '1',
    'status.storage.partitions': '1',
    'replication.factor': '1',
    ...Object.fromEntries(OWN_TOPICS.map((name) => [`${name}.replication.factor`, '1']))
  }
  const ours = async (flow: string) => {
    const maker = new MirrorMaker(world, '4.3.1', parseRoutes({ ...common, [`${flow}.enabled`]: 'true' }))
    await maker.start()
    return { [Symbol.asyncDispose]: () => maker.stop() }
  }
  let end = 0
  const write = async (count: number): Promise<void> => {
    const records = Array.from({ length: count }, (_, at) => ({
      partition: 0,
      key: `k${end + at}`,
      value: 'v',
      headers: { h: 'x' }
    }))
    for (const { from } of flows) await from.producer().sendBatch('orders', records)
    end += count
  }
  /** Each copy has each record once, and the group has the offset of the same record there. */
  const assertCopied = async (group: string, offset: number): Promise<void> => {
    for (const { from } of flows)
      await from.admin().alterConsumerGroupOffsets(group, [{ topic: 'orders', partition: 0, offset }])
    for (const { from, to, copy } of flows) {
      const admin = to.admin()
      await eventually(async () => {
        assert.equal(
          (await admin.listConsumerGroupOffsets([group])).get(group)?.offsets.get(`${copy}-0`)?.offset,
          offset - FIRST,
          copy
        )
        assert.deepEqual(await read(to, copy), await read(from, 'orders'))
      }, 120_000)
    }
  }

  for (const { from } of flows)
    await from.admin().createTopics([{ name: 'orders', numPartitions: 2, configs: { 'retention.ms': '-1' } }])
  await write(10)
  for (const { from } of flows)
    await from.admin().deleteRecords([{ topic: 'orders', partition: 0, beforeOffset: FIRST }])
  await using _ = await ours('a->o')
  {
    await using _ = await ours('o->a')
    await assertCopied('billing', end)
  }

  // Java's MirrorMaker searches for groups at its start, and has only the other's pairs of offsets for this one.
  await o.admin().alterConsumerGroupOffsets('shipping', [{ topic: 'orders', partition: 0, offset: end }])
  using shell = new Shell()
  shell.write('mm2.properties', { ...common, 'o->a.enabled': true })
  const flags = ['-Xmx400m', ...lightJava].join(' ')
  const java = shell.start(
    `exec java ${flags} -cp "$JARS" org.apache.kafka.connect.mirror.MirrorMaker mm2.properties`,
    { JARS: classPath }
  )
  const ended = once(java, 'exit')
  await assertCopied('shipping', end)
  // It drops pairs of offsets while ten are on their way.
  await write(5)
  await assertCopied('billing', end)
  const [{ settings }] = parseRoutes({ ...common, 'o->a.enabled': 'true' })
  await eventually(async () => assert.equal((await statusOfFlow(world, settings)).topics[0].lag, 0))
  java.kill('SIGKILL')
  await ended

  await using _again = await ours('o->a')
  await assertCopied('auditing', end - 3)
  await write(10)
  await assertCopied('billing', end)
  for (const { to, copy } of flows) {
    const admin = to.admin()
    const [[, { entries }]] = await admin.describeConfigs([{ type: 'TOPIC', name: copy }])
    assert.equal(entries.get('retention.ms')?.value, '-1')
    assert.equal((await admin.describeTopics([copy])).get(copy)?.partitions.length, 2)
    assert.deepEqual([...(await admin.listTopics()).keys()].filter((name) => name.endsWith('orders')).sort(), [
      copy,
      'orders'
    ])
  }
})
