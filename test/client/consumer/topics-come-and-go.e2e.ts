// Consumers whose topics are deleted, recreated and given partitions while they read: no existing record may be
// skipped, and a deleted topic delays no consumer.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { Kafka } from '@odradek/client'
import { defaultKind } from '../../support/brokers.ts'
import { brokerOfSuite, withoutKafka } from '../broker-of-suite.ts'
import { eventually } from '../eventually.ts'

const quiet = { isEnabled: () => false, log() {} }
const values = (name: string, count: number) => Array.from({ length: count }, (_, at) => ({ value: `${name}-${at}` }))

describe(`topics that are created and deleted at ${defaultKind}`, { skip: withoutKafka(), timeout: 120_000 }, () => {
  const own = brokerOfSuite()

  async function create(name: string, records: readonly { value: string }[]): Promise<void> {
    await eventually(() => own.kafka.admin().createTopics([{ name, numPartitions: 1 }]))
    const producer = own.kafka.producer()
    await producer.sendBatch(name, records)
    await producer.close()
  }

  for (const groupProtocol of ['classic', undefined] as const)
    test(`a recreated topic with more records is read from its first one (${groupProtocol ?? 'any'} protocol)`, async () => {
      const name = `anew-${groupProtocol}`
      await create(name, values('old', 3))
      const kafka = new Kafka({ brokers: own.broker.bootstrapServers, logger: quiet })
      const consumer = kafka.consumer({
        groupId: name,
        groupProtocol,
        autoOffsetReset: 'earliest',
        allowAutoCreateTopics: false
      })
      const got: string[] = []
      const stop = new AbortController()
      const run = consumer.run(name, ({ value }) => void got.push(String(value)), { signal: stop.signal })
      await eventually(() => assert.equal(got.length, 3))
      await own.kafka.admin().deleteTopics([name])
      await create(name, values('new', 6))
      await eventually(() => assert.equal(got.length, 9))
      assert.deepEqual(
        got.slice(3),
        values('new', 6).map(({ value }) => value)
      )
      stop.abort()
      await run
      await kafka.close()
    })

  for (const groupProtocol of ['classic', undefined] as const)
    test(`a group without options gets every retained and committed record (${groupProtocol ?? 'any'} protocol)`, async () => {
      const name = `plain-${groupProtocol}`
      const admin = own.kafka.admin()
      await create(name, values('old', 3))
      await eventually(() => admin.alterConsumerGroupOffsets(name, [{ topic: name, partition: 0, offset: 1 }]))
      await admin.deleteRecords([{ topic: name, partition: 0, beforeOffset: 2 }])

      await using kafka = new Kafka({ brokers: own.broker.bootstrapServers, logger: quiet, metadataMaxAgeMs: 500 })
      const got: string[] = []
      void kafka.consumer({ groupId: name, groupProtocol }).run(name, ({ value }) => void got.push(String(value)))
      await eventually(() => assert.deepEqual(got, ['old-2']))

      await admin.createPartitions({ [name]: 2 })
      const producer = kafka.producer({ transactionalId: name })
      const aborted = producer.transaction(async (tx) => {
        await tx.send(name, { partition: 1, value: 'aborted' })
        throw new Error('no funds')
      })
      await assert.rejects(aborted, /no funds/)
      await producer.transaction((tx) => tx.send(name, { partition: 1, value: 'committed' }))
      await eventually(() => assert.deepEqual(got, ['old-2', 'committed']))
    })

  test('a deleted topic delays neither the others of its subscription nor the end of the consumer', async () => {
    await create('goes', values('goes', 1))
    await create('stays', values('stays', 1))
    const consumer = own.kafka.consumer({
      groupId: 'deleted',
      groupProtocol: 'classic',
      autoOffsetReset: 'earliest',
      allowAutoCreateTopics: false
    })
    consumer.subscribe(['goes', 'stays'])
    let count = 0
    while (count < 2) count += (await consumer.poll()).count
    await own.kafka.admin().deleteTopics(['goes'])
    const startMs = performance.now()
    while (consumer.assignment().length > 1) await consumer.poll({ timeoutMs: 100 })
    await own.kafka.producer().send('stays', { value: 'more' })
    while (count < 3) count += (await consumer.poll({ timeoutMs: 100 })).count
    await consumer.close()
    assert.ok(performance.now() - startMs < 15_000, `${performance.now() - startMs} ms`)
  })

  test('a consumer that knew the old topic reads and writes committed offsets of the recreated one', async () => {
    const topicPartition = { topic: 'watched', partition: 0 }
    await create(topicPartition.topic, values('old', 3))
    const consumer = own.kafka.consumer({ groupId: 'watchers' })
    await consumer.commitSync([{ ...topicPartition, offset: 3 }])
    await own.kafka.admin().deleteTopics([topicPartition.topic])
    await create(topicPartition.topic, values('new', 1))
    await eventually(async () =>
      assert.equal((await consumer.committed([topicPartition], { timeoutMs: 30_000 })).get('watched-0'), undefined)
    )
    await consumer.commitSync([{ ...topicPartition, offset: 1 }], { timeoutMs: 30_000 })
    assert.equal((await consumer.committed([topicPartition])).get('watched-0')?.offset, 1)
    await consumer.close()
  })

  test('a static member that leads its group reads the partitions that were added while it was away', async () => {
    await create('grows', values('grows', 1))
    const read = async (count: number): Promise<string[]> => {
      const consumer = own.kafka.consumer({
        groupId: 'growers',
        groupInstanceId: 'one',
        groupProtocol: 'classic',
        autoOffsetReset: 'earliest'
      })
      const got: string[] = []
      for await (const record of consumer.stream('grows', { signal: AbortSignal.timeout(30_000) })) {
        record.ack()
        if (got.push(String(record.value)) === count) break
      }
      await consumer.close()
      return got
    }
    assert.deepEqual(await read(1), ['grows-0'])
    await own.kafka.admin().createPartitions({ grows: 2 })
    const producer = own.kafka.producer()
    await producer.send('grows', { value: 'into the new one', partition: 1 })
    await producer.close()
    assert.deepEqual(await read(1), ['into the new one'])
  })
})
