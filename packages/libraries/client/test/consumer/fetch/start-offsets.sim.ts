// What a group stores about its start, and when. test/client/start-offsets has the rule itself for every reader.
import assert from 'node:assert/strict'
import { ErrorCode, MetadataResponse, OffsetCommitRequest } from '@odradek/protocol'
import type { Consumer, ConsumerOptions } from '../../../src/index.ts'
import { type Application, scenariosOn } from '../../support/application.ts'

const at = (partition: number, topic = 'a') => ({ topic, partition })
const settings = {
  'group.consumer.min.heartbeat.interval.ms': '200',
  'group.consumer.heartbeat.interval.ms': '200'
}
const scenario = scenariosOn({ topics: { a: 2 }, settings })

function create({ kafka }: Application, options: ConsumerOptions = {}): Consumer {
  return kafka.consumer({ groupId: 'g', autoOffsetReset: 'latest', ...options })
}

async function read({ cluster }: Application, consumer: Consumer, ms = 3000): Promise<string[]> {
  const values: string[] = []
  for (const endMs = cluster.sim.nowMs + ms; cluster.sim.nowMs < endMs;)
    for (const { value } of await consumer.poll(250)) values.push(String(value))
  return values
}

scenario('ready() resolves when the start offsets are stored', async (app) => {
  await app.fill(at(1), 3)
  void app.cluster.before('OffsetCommit', () => app.cluster.sleep(1000))
  const consumer = create(app)
  consumer.subscribe('a')
  await consumer.ready()
  assert.deepEqual([await app.committed(at(0)), await app.committed(at(1))], [0, 3])
})

scenario('a start offset is stored although the coordinator fails at first', async (app) => {
  app.cluster.inject('OffsetCommit', { error: 'COORDINATOR_NOT_AVAILABLE', times: 2 })
  const consumer = create(app)
  consumer.subscribe('a')
  await consumer.ready()
  assert.deepEqual([await app.committed(at(0)), app.machine.warnings], [0, []])
})

scenario('a consumer that may not commit still reads', async (app) => {
  app.cluster.inject('OffsetCommit', { error: 'GROUP_AUTHORIZATION_FAILED' })
  const consumer = create(app)
  consumer.assign([at(0)])
  await consumer.ready()
  await app.fill(at(0), 1)
  assert.deepEqual(await read(app, consumer), ['v0'])
})

for (const [options, metadata] of [
  [{ enableAutoCommit: false }, 'odradek.first.partitions=2'],
  [{ autoOffsetReset: 'earliest' }, '']
] as const)
  scenario(`no start offset is stored with ${JSON.stringify(options)}`, async (app) => {
    const consumer = create(app, options)
    consumer.subscribe('a')
    await consumer.ready()
    await consumer.commitSync([{ ...at(0), offset: 0 }])
    const commits = app.wire.sent(OffsetCommitRequest).flatMap(({ topics }) => topics[0].partitions)
    assert.deepEqual(
      commits.map((each) => [each.partitionIndex, each.committedMetadata]),
      [[0, metadata]]
    )
  })

scenario('committed() returns only the metadata of the application', async (app) => {
  const consumer = create(app)
  consumer.subscribe('a')
  await consumer.ready()
  await consumer.commitSync([{ ...at(1), offset: 0, metadata: '{"own":1}' }])
  const committed = await consumer.committed([at(0), at(1)])
  assert.deepEqual(
    Array.from(committed.values(), (each) => each?.metadata),
    ['', '{"own":1}']
  )
})

/** Without auto-commit, partition 0 stays without an offset. */
async function commitOnlySecond(app: Application): Promise<void> {
  const consumer = create(app, { enableAutoCommit: false })
  consumer.subscribe('a')
  await consumer.ready()
  await consumer.commitSync([{ ...at(1), offset: 0 }])
  await consumer.close()
}

scenario('a group without auto-commit still warns of a partition that it may skip', async (app) => {
  await commitOnlySecond(app)
  await app.fill(at(0), 1)
  const consumer = create(app, { enableAutoCommit: false })
  consumer.subscribe('a')
  assert.deepEqual(await read(app, consumer), [])
  assert.match(app.machine.warnings.join(), /may skip records of a-0/)
})

scenario('the owner of an added partition finds the count in any other, even during a transaction', async (app) => {
  await commitOnlySecond(app)
  await app.cluster.admin.createPartitions({ a: 3 })
  await app.fill(at(2), 1)
  const producer = app.kafka.producer({ transactionalId: 'other-member' })
  await producer.initTransactions()
  producer.beginTransaction()
  await producer.sendOffsetsToTransaction([{ ...at(1), offset: 0 }], 'g')

  const consumer = create(app, { enableAutoCommit: false })
  consumer.assign([at(2)])
  assert.deepEqual(await read(app, consumer), ['v0'])
  await producer.abortTransaction()
})

for (const groupProtocol of ['consumer', 'classic'] as const) {
  scenario(`the members of a new ${groupProtocol} group skip history, and do not warn`, async (app) => {
    for (const partition of [0, 1]) await app.fill(at(partition), 3)
    const members = [0, 1].map(() => create(app, { groupProtocol }))
    for (const member of members) member.subscribe('a')
    // One member stores its start before the other has looked for an offset.
    void app.cluster.before('OffsetFetch', () => app.cluster.sleep(500))
    assert.deepEqual(await Promise.all(members.map((member) => read(app, member, 8000))), [[], []])
    assert.deepEqual(app.machine.warnings, [])
  })

  scenario(`a ${groupProtocol} member that joins after a partition was added reads all of it`, async (app) => {
    const first = create(app, { groupProtocol, metadataMaxAgeMs: 2000 })
    first.subscribe('a')
    await read(app, first)
    await app.cluster.admin.createPartitions({ a: 4 })
    for (const partition of [2, 3]) await app.fill(at(partition), 1, `${partition}:`)

    const second = create(app, { groupProtocol })
    second.subscribe('a')
    const values = await Promise.all([first, second].map((member) => read(app, member, 12_000)))
    assert.deepEqual(values.flat().sort(), ['2:0', '3:0'])
  })
}

scenario('a group that has offsets without a partition count does not read the history of the others', async (app) => {
  await app.fill(at(1), 3)
  await app.cluster.admin.alterConsumerGroupOffsets('g', [{ ...at(0), offset: 0 }])
  const consumer = create(app)
  consumer.subscribe('a')
  assert.deepEqual(await read(app, consumer), [])
})

for (const to of ['b', /^b/, { regex: 'b' }])
  scenario(`a later subscription to ${JSON.stringify(to)} skips the history that it finds`, async (app) => {
    const consumer = create(app, { enableAutoCommit: false, groupProtocol: 'consumer' })
    consumer.subscribe(to)
    await read(app, consumer)
    await consumer.unsubscribe()
    await app.cluster.createTopics({ b: 1 })
    await app.fill(at(0, 'b'), 3)

    consumer.subscribe(to)
    await read(app, consumer)
    await app.fill(at(0, 'b'), 1, 'new')
    assert.deepEqual(await read(app, consumer), ['new0'])
  })

scenario('a topic that the user may not describe at first does not count as missing', async (app) => {
  await app.fill(at(0), 3, 'history')
  const denial = app.wire.rewrite(MetadataResponse, (response) => ({
    ...response,
    topics: response.topics.map((each) => ({
      ...each,
      errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
      partitions: []
    }))
  }))
  const consumer = create(app)
  consumer.assign([at(0)])
  await assert.rejects(read(app, consumer), { code: 'TOPIC_AUTHORIZATION_FAILED' })

  denial.remove()
  await app.cluster.sleep(3000)
  assert.deepEqual(await read(app, consumer).catch(() => read(app, consumer)), [])
  await app.fill(at(0), 1, 'new')
  assert.deepEqual(await read(app, consumer), ['new0'])
})

scenario('metadata from before the subscription does not make a partition count as added', async (app) => {
  await app.cluster.createTopics({ b: 1 })
  const consumer = create(app)
  await consumer.partitionsFor('a')
  await app.cluster.admin.createPartitions({ a: 3 })
  await app.fill(at(2), 3, 'history')

  // This response arrives first, while the cache still has two partitions.
  const other = consumer.partitionsFor('b')
  consumer.subscribe('a')
  await other
  assert.deepEqual(await read(app, consumer), [])
  assert.equal(consumer.assignment().length, 3)
})

scenario('a topic keeps its first start when the subscription gains another', async (app) => {
  const consumer = create(app, { enableAutoCommit: false })
  consumer.subscribe('b')
  await read(app, consumer)
  await app.fill(at(0), 3, 'history')
  await app.cluster.createTopics({ b: 1 })
  await app.fill(at(0, 'b'), 1)

  consumer.subscribe(['a', 'b'])
  assert.deepEqual(await read(app, consumer), ['v0'])
})

for (const isRunning of [true, false])
  scenario(
    `a share group reads a later topic from its beginning only if a member waits for it: ${isRunning}`,
    async (app) => {
      const values: string[] = []
      const join = () => {
        const consumer = app.kafka.shareConsumer({ groupId: 'g' })
        consumer.subscribe(['b'])
        return consumer
      }
      let consumer = join()
      await consumer.poll(3000)
      if (!isRunning) await consumer.close()
      await app.cluster.createTopics({ b: 1 })
      await app.fill(at(0, 'b'), 1)

      if (!isRunning) consumer = join()
      for (let polls = 0; polls < 20; polls++)
        for (const { value } of await consumer.poll(1000)) values.push(String(value))
      await app.fill(at(0, 'b'), 1, 'new')
      for (const { value } of await consumer.poll(1000)) values.push(String(value))
      assert.deepEqual(values, isRunning ? ['v0', 'new0'] : ['new0'])
    },
    {
      settings: {
        'share.coordinator.state.topic.num.partitions': '1',
        'share.coordinator.state.topic.replication.factor': '1',
        'share.coordinator.state.topic.min.isr': '1'
      }
    }
  )

scenario('a group without auto-commit stores its start with a commit after ready()', async (app) => {
  await app.fill(at(1), 3, 'history')
  const [first, second] = [0, 1].map(() => create(app, { enableAutoCommit: false }))
  first.subscribe('a')
  await first.ready()
  await first.commitSync()
  await first.close()

  await app.fill(at(1), 1)
  second.subscribe('a')
  assert.deepEqual(await read(app, second), ['v0'])
})
