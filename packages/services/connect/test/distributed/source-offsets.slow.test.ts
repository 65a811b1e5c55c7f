// The topics for the offsets of sources, and the reader of an internal topic.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { ensureTopic } from '../../src/distributed/internal-topics.ts'
import { OffsetTopics } from '../../src/distributed/source-offsets.ts'

const WORKER = {
  'offset.storage.topic': 'shared',
  'offset.storage.replication.factor': '1',
  'offset.storage.partitions': '2'
}
const at = (position: number | null) => [{ partition: { file: 'a' }, offset: position === null ? null : { position } }]

function open(cluster: SimulatedCluster) {
  const machine = cluster.machine('worker')
  const kafka = cluster.connect(machine.world)
  const topics = new OffsetTopics({ world: machine.world, kafka, worker: WORKER, clientId: 'c', isReadCommitted: true })
  return { machine, kafka, topics, shared: topics.shared, own: topics.of({ 'offsets.storage.topic': 'own' }) }
}

async function start(cluster: SimulatedCluster) {
  const opened = open(cluster)
  await ensureTopic(cluster.admin, WORKER, 'offset')
  await opened.topics.start()
  return opened
}

function scenario(name: string, run: (cluster: SimulatedCluster) => Promise<void>): void {
  test(name, () => withCluster({ settings: { 'auto.create.topics.enable': 'false' } }, run))
}

scenario(
  "each own topic overrides the workers' topic, from which a deleted offset does not come back",
  async (cluster) => {
    const { topics, shared, own } = await start(cluster)
    const stores = [own, topics.of({ 'offsets.storage.topic': 'second' }), shared]
    for (const [position, store] of stores.entries()) await store.put('c', at(position))
    await own.put('other', at(9))

    for (const [position, store] of stores.entries()) {
      await store.refresh()
      assert.deepEqual(store.offsetEntries('c'), at(position))
      assert.deepEqual(store.get('c', { file: 'a' }), { position })
    }

    await own.put('c', at(null))
    await own.refresh()
    assert.deepEqual(own.offsetEntries('c'), [])
  }
)

scenario(
  "an offset behind another task's open transaction is awaited, and an aborted one does not count",
  async (cluster) => {
    const { shared } = await start(cluster)
    const producer = cluster.kafka.producer({ transactionalId: 'other' })
    await producer.initTransactions()
    producer.beginTransaction()
    for (const partition of [0, 1]) await producer.send('shared', { partition, key: '["d",{"file":"a"}]', value: '{}' })
    await shared.put('c', at(1))

    void cluster.sleep(2000).then(() => producer.abortTransaction())
    await shared.refresh()
    assert.deepEqual(shared.offsetEntries('c'), at(1))
    assert.deepEqual(shared.offsetEntries('d'), [])
  }
)

scenario('an own topic that cannot be read leaves no clients, and is opened again', async (cluster) => {
  const { machine, topics, own } = await start(cluster)
  {
    using _ = cluster.inject('ListOffsets', { error: 'TOPIC_AUTHORIZATION_FAILED' })
    await assert.rejects(own.refresh(), /authoriz/i)
  }
  await own.refresh()

  await topics.stop()
  assert.equal(await machine.openConnections(), 0)
})

scenario(
  "a failure of the workers' topic stops a deletion but no write, and its foreign records hide no offset",
  async (cluster) => {
    const { own } = await start(cluster)
    await cluster.kafka.producer().sendBatch(
      'shared',
      ['', '{', '7', '["c"]'].map((key) => ({ key, value: '{}' }))
    )
    await cluster.admin.incrementalAlterConfigs([
      { type: 'TOPIC', name: 'shared', ops: [{ name: 'max.message.bytes', value: '20' }] }
    ])

    await own.put('c', at(1))
    await assert.rejects(own.put('c', at(null)), { code: 'MESSAGE_TOO_LARGE' })
    await own.refresh()
    assert.deepEqual(own.offsetEntries('c'), at(1))
  }
)

scenario(
  'a topic is created compacted unless that is off or refused, and one with a retention is not used',
  async (cluster) => {
    const admin = open(cluster).kafka.admin()
    const ensure = (more = {}) => ensureTopic(admin, { ...WORKER, ...more }, 'offset')
    const noCreation = { 'internal.topics.automatic.creation.enable': 'false' }

    await assert.rejects(ensure(noCreation), /shared does not exist/)
    await assert.rejects(ensure({ 'offset.storage.replication.factor': '2' }), /cannot be created/)
    for (const count of ['0', '-2', 'x']) {
      await assert.rejects(ensure({ 'offset.storage.partitions': count }), /Invalid value/)
    }

    // One of the two finds that the other was first.
    await Promise.all([ensure(), ensure()])
    await ensure(noCreation)

    for (const value of ['delete', 'compact,delete']) {
      await cluster.admin.incrementalAlterConfigs([
        { type: 'TOPIC', name: 'shared', ops: [{ name: 'cleanup.policy', value }] }
      ])
      await assert.rejects(ensure(), /set cleanup.policy=compact/)
    }
  }
)

scenario(
  'startup waits for its topic and for all records, but not for ever, and not beyond a stop',
  async (cluster) => {
    await assert.rejects(open(cluster).topics.start(), /do not know the topic shared/)

    const stopped = open(cluster).topics
    void cluster.sleep(250).then(() => stopped.stop())
    await assert.rejects(stopped.start(), /the worker stops/)

    void cluster.sleep(1000).then(() => ensureTopic(cluster.admin, WORKER, 'offset'))
    const first = open(cluster)
    await first.topics.start()
    await first.shared.put('c', at(1))
    await first.topics.stop()

    const { topics, shared } = open(cluster)
    const outage = cluster.inject('Fetch', { close: 'before' })
    void cluster.sleep(2500).then(outage.remove)
    await topics.start()
    assert.deepEqual(shared.offsetEntries('c'), at(1))
  }
)
