// Delayed records together with trimming and changed settings, and the counts and lists of `describeBacklog`.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Admin, Backlog, Kafka } from '@odradek/client'
import { type SimulatedKafka, simulateKafka } from '@odradek/embedded/simulate-kafka'
import { testSeeds } from '@odradek/testkit'
import { forCopies } from '../../src/producer/sharing.ts'

const SETTING = 'odradek.deliver.at.enable'
const topics = [{ name: 'jobs', partitions: 1, config: { [SETTING]: true, 'segment.ms': 4_000 } }]
const PARTITION = { topic: 'jobs', partition: 0 }

const at = (value: string, ms: number) => ({ value, headers: { deliverAt: String(ms) } })
const texts = (records: readonly { value: unknown }[]) => records.map(({ value }) => String(value))
const counts = ({ delayed, waiting, acquired }: Backlog) => ({ delayed, waiting, acquired })

async function configureGroup(admin: Admin): Promise<void> {
  const ops = [
    { name: 'share.auto.offset.reset', op: 'SET', value: 'earliest' },
    { name: 'share.isolation.level', op: 'SET', value: 'read_committed' }
  ] as const
  await admin.incrementalAlterConfigs([{ type: 'GROUP', name: 'workers', ops }])
}

/** A consumer from the start of the log, and all values that it has read. */
function follow(kafka: Kafka, { now }: SimulatedKafka) {
  const consumer = kafka.consumer({ autoOffsetReset: 'earliest', isolationLevel: 'read_committed' })
  consumer.assign([PARTITION])
  const values: string[] = []
  const readFor = async (ms: number): Promise<void> => {
    for (const endMs = now() + ms; now() < endMs;) values.push(...texts([...(await consumer.poll({ timeoutMs: 500 }))]))
  }
  return { consumer, values, readFor }
}

test('each delayed record arrives once, while all that was read is deleted and brokers fail', async () => {
  await simulateKafka(
    { topics, seeds: [...testSeeds(2, { isFixed: true })], faults: ['kill', 'partition', 'reset'] },
    async (cluster) => {
      const kafka = cluster.kafka()
      const [admin, producer] = [kafka.admin(), kafka.producer()]
      const { consumer, values, readFor } = follow(kafka, cluster)
      const sent: string[] = []

      for (let round = 0; round < 20; round++) {
        const records = [0, 700, 25_000].map((delayMs) => at(`${round}+${delayMs}`, cluster.now() + delayMs))
        await producer.sendBatch('jobs', records)
        sent.push(...texts(records))

        await readFor(500)
        const beforeOffset = await consumer.position(PARTITION)
        const [deleted] = (await admin.deleteRecords([{ ...PARTITION, beforeOffset }], { timeoutMs: 300_000 })).values()
        assert.equal(deleted.lowWatermark, beforeOffset)
      }

      for (let seconds = 0; seconds < 200 && values.length < sent.length; seconds++) await readFor(1_000)
      assert.deepEqual(values.toSorted(), sent.toSorted())
    }
  )
})

test('a deletion waits for the transaction of a delayed record', async () => {
  await simulateKafka({ topics, brokers: 1 }, async (cluster) => {
    const kafka = cluster.kafka()
    const deleteAll = async () =>
      await kafka.admin().deleteRecords([{ ...PARTITION, beforeOffset: -1 }], { timeoutMs: 3_000 })

    await kafka.producer({ transactionalId: 'adder' }).transaction(async (tx) => {
      await tx.send('jobs', at('later', cluster.now() + 10_000))
      await assert.rejects(deleteAll(), /time/i)
    })
    await deleteAll()

    const { values, readFor } = follow(kafka, cluster)
    await readFor(12_000)
    assert.deepEqual(values, ['later'])
  })
})

test('a delayed record outlasts the removal of the setting, a lowered retention and restarts', async () => {
  const config = { 'log.retention.check.interval.ms': 1_000, 'log.initial.task.delay.ms': 0 }
  await simulateKafka({ topics, config }, async (cluster) => {
    const kafka = cluster.kafka()
    const [admin, producer] = [kafka.admin(), kafka.producer()]
    await producer.send('jobs', at('later', cluster.now() + 90_000))
    await cluster.sleep(10_000)

    const ops = [
      { name: SETTING, op: 'DELETE' },
      { name: 'retention.ms', op: 'SET', value: '5000' }
    ] as const
    for (const broker of cluster.brokers) {
      await admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'jobs', ops }])
      broker.kill()
      broker.start()
      await cluster.sleep(15_000)
    }

    const { values, readFor } = follow(kafka, cluster)
    await forCopies(producer).send('jobs', at('at once', cluster.now() + 900_000))
    await readFor(40_000)
    assert.deepEqual(values, ['at once', 'later'])
    assert.ok((await admin.describeBacklog('jobs')).partitions[0].logStartOffset > 0, 'retention has run')
  })
})

test('a backlog has no markers, and no records that are finished, aborted or undecided', async () => {
  await simulateKafka({ topics }, async (cluster) => {
    const kafka = cluster.kafka()
    const admin = kafka.admin()
    const describe = () => admin.describeBacklog('jobs', { groupId: 'workers', limit: 10 })
    const tomorrow = cluster.now() + 86_400_000
    await configureGroup(admin)

    await kafka
      .producer()
      .sendBatch('jobs', [{ value: 'held' }, at('second', tomorrow + 1), { value: 'done' }, { value: 'released' }])
    const producer = kafka.producer({ transactionalId: 'adder' })
    await producer.transaction((tx) => tx.sendBatch('jobs', [at('first', tomorrow), { value: 'committed' }]))
    const aborted = producer.transaction(async (tx) => {
      await tx.sendBatch('jobs', [at('never', tomorrow), { value: 'aborted' }])
      assert.deepEqual(counts(await describe()), { delayed: 2, waiting: 4, acquired: 0 })
      throw new Error('given up')
    })
    await assert.rejects(aborted, /given up/)

    const consumer = kafka.shareConsumer({ groupId: 'workers', shareAcknowledgementMode: 'explicit' })
    consumer.subscribe(['jobs'])
    const [held, done, released, committed] = await consumer.poll({ timeoutMs: 60_000 })
    consumer.acknowledge(done, 'accept')
    consumer.acknowledge(released, 'release')
    consumer.acknowledge(committed, 'reject')
    await consumer.commitSync()

    const running = await describe()
    assert.deepEqual(counts(running), { delayed: 2, waiting: 1, acquired: 1 })
    assert.deepEqual(texts(running.unfinishedRecords), ['held', 'released'])
    assert.deepEqual(texts(running.delayedRecords), ['first', 'second'])
    assert.equal(running.delayedRecords[0].deliverAt, tomorrow)
    assert.equal(running.partitions[0].startOffset, held.offset)

    await consumer.close()
    for (const broker of cluster.brokers) broker.kill()
    for (const broker of cluster.brokers) broker.start()
    assert.deepEqual(counts(await describe()), { delayed: 2, waiting: 2, acquired: 0 })
  })
})

test('a long backlog in several partitions is counted exactly, again and again', async () => {
  await simulateKafka({ topics: [{ name: 'jobs', partitions: 2 }], brokers: 1 }, async (cluster) => {
    const kafka = cluster.kafka()
    const [admin, producer] = [kafka.admin(), kafka.producer()]
    const describe = () => admin.describeBacklog('jobs', { groupId: 'workers', limit: 3 })
    await configureGroup(admin)

    for (const total of [10_000, 20_000]) {
      await producer.sendBatch(
        'jobs',
        Array.from({ length: 10_000 }, (_, index) => ({ value: 'job', partition: index % 2 }))
      )
      assert.equal((await describe()).waiting, total)
    }

    await admin.deleteRecords([{ ...PARTITION, beforeOffset: 1_000 }])
    const { waiting, unfinishedRecords } = await describe()
    assert.equal(waiting, 19_000)
    assert.equal(unfinishedRecords.length, 3)
    await assert.rejects(admin.describeBacklog('jobs', { limit: -1 }), /limit of describeBacklog/)
  })
})

test('a backlog needs the permissions to read the topic and to describe the group', async () => {
  const config = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': true
  }
  await simulateKafka({ topics, config, brokers: 1 }, async (cluster) => {
    const admin = cluster.kafka().admin()
    const rule = { patternType: 'LITERAL', principal: 'User:*', host: '*', operation: 'DESCRIBE' } as const

    await admin.createAcls([{ ...rule, resourceType: 'GROUP', resourceName: 'workers', permission: 'DENY' }])
    await cluster.sleep(1_000)
    await assert.rejects(admin.describeBacklog('jobs', { groupId: 'workers' }), { code: 'GROUP_AUTHORIZATION_FAILED' })
    assert.equal((await admin.describeBacklog('jobs')).delayed, 0)

    await admin.createAcls([{ ...rule, resourceType: 'TOPIC', resourceName: 'jobs', permission: 'ALLOW' }])
    await cluster.sleep(1_000)
    await assert.rejects(admin.describeBacklog('jobs'), { code: 'TOPIC_AUTHORIZATION_FAILED' })
  })
})

test('each delayed record arrives once on a topic that became compacted, whichever replica leads', async () => {
  await simulateKafka({ topics, config: { 'log.cleaner.backoff.ms': 1_000 } }, async (cluster) => {
    const kafka = cluster.kafka()
    const [admin, producer, adder] = [kafka.admin(), kafka.producer(), kafka.producer({ transactionalId: 'adder' })]
    const dueMs = cluster.now() + 150_000
    const overwrite = async (): Promise<void> => {
      for (let round = 0; round < 3; round++) {
        await adder.transaction((tx) => tx.send('jobs', { key: 'state', value: 'new' }))
        await cluster.sleep(5_000)
      }
    }

    await producer.sendBatch('jobs', [
      { key: 'state', value: 'old' },
      { key: 'a', ...at('later', dueMs) }
    ])
    await producer.send('jobs', { key: 'state', ...at('delivered', cluster.now() + 1_000) })
    const aborted = adder.transaction(async (tx) => {
      await tx.send('jobs', { key: 'b', ...at('aborted', dueMs) })
      throw new Error('given up')
    })
    await assert.rejects(aborted, /given up/)

    const ops = [
      { name: SETTING, op: 'DELETE' },
      { name: 'cleanup.policy', op: 'SET', value: 'compact' },
      { name: 'min.cleanable.dirty.ratio', op: 'SET', value: '0' },
      { name: 'delete.retention.ms', op: 'SET', value: '0' }
    ] as const
    await admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'jobs', ops }])
    for (const broker of cluster.brokers) {
      await overwrite()
      broker.kill()
      broker.start()
      await cluster.sleep(15_000)
    }
    await overwrite()
    await cluster.sleep(dueMs - cluster.now())

    const { values, readFor } = follow(kafka, cluster)
    await readFor(5_000)
    assert.deepEqual(
      values.filter((value) => value !== 'new'),
      ['later']
    )
  })
})
