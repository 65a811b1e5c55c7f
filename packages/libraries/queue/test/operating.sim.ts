// Lag, disk use, retention, connections and errors of a queue.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Kafka, type SimulatedKafka, simulateKafka } from 'odradek'

const DAY = 86_400_000
const CONFIG = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
  'log.retention.check.interval.ms': 1000,
  'log.initial.task.delay.ms': 0,
  'transactional.id.expiration.ms': 5000,
  'transaction.remove.expired.transaction.cleanup.interval.ms': 1000
}

function scenario(title: string, body: (kafka: Kafka, cluster: SimulatedKafka) => Promise<void>, brokers = 1): void {
  test(title, () =>
    simulateKafka({ brokers, config: CONFIG }, async (cluster) => {
      await using kafka = cluster.kafka({ logger: {} })
      await body(kafka, cluster)
    })
  )
}

const delayed = (length: number) => Array.from({ length }, (_, n) => ({ value: n, key: `${n}`, delayMs: DAY + n }))

scenario(
  'the lag counts only due jobs, whichever broker leads them',
  async (kafka) => {
    const queue = kafka.queue('mail', { partitions: 3 })
    await queue.addMany([...delayed(30), { value: 'a' }, { value: 'b' }])
    const admin = kafka.admin()
    await admin.alterShareGroupOffsets(
      'mail.jobs',
      [0, 1, 2].map((partition) => ({ topic: 'mail.jobs', partition, offset: 0 }))
    )

    const [offsets] = (await admin.listShareGroupOffsets(['mail.jobs'])).values()
    assert.equal(
      offsets.values().reduce((sum, at) => sum + Number(at?.lag), 0),
      2
    )
  },
  3
)

scenario(
  'a large finished job is trimmed alongside many delayed ones, which are not copied again',
  async (kafka, { sleep }) => {
    const queue = kafka.queue('mail', { partitions: 1 })
    const trim = async () => {
      await sleep(2000)
      await queue.trim()
      return (await kafka.admin().describeBacklog('mail.jobs')).partitions[0].logStartOffset
    }
    await queue.addMany([...delayed(200), { value: 'small' }])
    void queue.work(() => {})
    assert.equal(await trim(), 0)

    await queue.add('x'.repeat(100_000))
    const start = await trim()
    assert.ok(start > 400)
    assert.equal(await trim(), start)
    assert.equal((await queue.counts()).delayed, 200)
  }
)

scenario('failed jobs are paged, and expire even if the worker has no retention option', async (kafka, { sleep }) => {
  await kafka.queue('mail').setUp()
  await kafka.queue('mail', { failedRetentionMs: 10_000 }).setUp()
  const queue = kafka.queue('mail')
  await queue.addMany([1, 2, 3, 4].map((value) => ({ value })))
  void queue.work(() => Promise.reject(new Error('bounced')), { attempts: 1 })
  await sleep(4000)

  const all = await queue.listFailed()
  assert.equal((await queue.counts()).failed, 4)
  assert.deepEqual(await queue.listFailed({ offset: 3 }), [all[3]])
  assert.deepEqual(await queue.listFailed({ offset: 1, limit: 2, order: 'newest' }), [all[2], all[1]])

  await sleep(12_000)
  assert.equal((await queue.counts()).failed, 0)
})

scenario('queues share one producer, and closing one leaves the others open', async (kafka) => {
  const createProducer = test.mock.method(kafka, 'producer')
  const [first, second, unused] = [1, 2, 3].map(() => kafka.queue('mail'))
  await Promise.all([first.add(1), second.add(2)])
  await first.close()
  await assert.rejects(first.add(3), { code: 'CLIENT_CLOSED' })
  await second.add(4)
  assert.equal(createProducer.mock.callCount(), 1)

  await kafka.close()
  for (const queue of [second, unused]) await assert.rejects(queue.counts(), { code: 'CLIENT_CLOSED' })
})

scenario('add reports an oversized job and a timeout with the name of the queue', async (kafka, { brokers, now }) => {
  const details = { queue: 'mail', bytes: 2_000_002 }
  await assert.rejects(kafka.queue('mail').add('x'.repeat(2e6)), { reason: 'JOB_TOO_LARGE', details })
  assert.throws(() => kafka.queue('mail', JSON.parse('{"value":{"~standard":{}}}')), /queue\(\).*json\(schema\)/)

  brokers[0].kill()
  const startMs = now()
  await assert.rejects(kafka.queue('mail').add(1, { timeoutMs: 500 }), /queue mail timed out.*No job was added/)
  assert.ok(now() - startMs < 600)
})

scenario(
  'a producer recovers from an expired transactional id, unless it has a successor',
  async (kafka, { sleep }) => {
    const queue = kafka.queue('mail')
    const producer = kafka.producer({ transactionalId: 'shop' })
    const add = (value: string) => producer.transaction((transaction) => queue.add(value, { transaction }))
    await add('before')
    await sleep(8000)
    await assert.rejects(add('expired'), {
      code: 'INVALID_PRODUCER_ID_MAPPING',
      reason: 'TRANSACTIONAL_ID_EXPIRED',
      message: /call transaction\(\).* again/
    })
    await add('after')

    await sleep(8000)
    await kafka.producer({ transactionalId: 'shop' }).initTransactions()
    await assert.rejects(add('expired'), { code: 'INVALID_PRODUCER_ID_MAPPING' })
    for (const value of ['fenced', 'still fenced']) await assert.rejects(add(value), { code: 'PRODUCER_FENCED' })
    assert.deepEqual(
      (await queue.listWaiting()).map(({ value }) => value),
      ['before', 'after']
    )
  }
)
