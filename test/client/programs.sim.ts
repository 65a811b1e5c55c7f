// Small programs that combine the client with callbacks, loops and a second worker.
import assert from 'node:assert/strict'
import { AsyncResource } from 'node:async_hooks'
import { test } from 'node:test'
import { listQueueNames, requireNoQueueGroups } from '@odradek/operations/queues'
import { hasReason, type Kafka, type Producer, type SimulatedKafka, simulateKafka } from 'odradek'

interface Fixture extends Pick<SimulatedKafka, 'sleep' | 'now'> {
  readonly kafka: Kafka
  readonly warnings: readonly string[]
}

function program(title: string, run: (fixture: Fixture) => Promise<void>): void {
  test(title, (t) => {
    const warnings: string[] = []
    const warn = (...parts: unknown[]) => void warnings.push(parts.join(' '))
    t.mock.method(process, 'emitWarning', warn)
    return simulateKafka({ brokers: 1, topics: ['orders'] }, ({ kafka, sleep, now }) =>
      run({ kafka: kafka({ logger: { warn, error: warn } }), warnings, sleep, now })
    )
  })
}

async function readCommitted(kafka: Kafka, name = 'orders'): Promise<string[]> {
  await kafka.producer().send(name, { value: 'end' })
  const consumer = kafka.consumer({ groupId: 'reader', autoOffsetReset: 'earliest', isolationLevel: 'read_committed' })
  const values: string[] = []
  for await (const record of consumer.stream(name)) {
    if (String(record.value) === 'end') break
    values.push(String(record.value))
    record.ack()
  }
  return values
}

/** Runs a callback as an emitter or a pool does that was created before the transaction. */
const inPool = AsyncResource.bind((callback: () => Promise<unknown>) => callback())

const WRITES: Record<string, (producer: Producer) => Promise<unknown>> = {
  send: (producer) => producer.send('orders', { value: 'tea' }, () => {}),
  sendBatch: (producer) => producer.sendBatch('orders', [{ value: 'tea' }]),
  sendOffsetsToTransaction: (producer) =>
    producer.sendOffsetsToTransaction([{ topic: 'orders', partition: 0, offset: 1 }], 'g')
}

for (const [name, write] of Object.entries(WRITES)) {
  program(`a refused ${name} in a callback aborts the transaction, and tx works there`, async ({ kafka }) => {
    const producer = kafka.producer({ transactionalId: 'import' })
    const importing = producer.transaction(async (tx) => {
      await tx.send('orders', { value: 'head' })
      await assert.rejects(
        inPool(() => write(producer)),
        { code: 'INVALID_TXN_STATE' }
      )
    })
    await assert.rejects(importing, (error) => hasReason(error, 'CALL_OUTSIDE_TRANSACTION'))

    await producer.transaction((tx) => inPool(() => tx.send('orders', { value: 'cake' })))
    assert.deepEqual(await readCommitted(kafka), ['cake'])
  })
}

program('topics named X.jobs and X.jobs.failed are a queue only with its settings', async ({ kafka }) => {
  const admin = kafka.admin()
  const create = (queue: string, configs = {}) =>
    admin.createTopics([`${queue}.jobs`, `${queue}.jobs.failed`].map((name) => ({ name, configs })))

  await create('print')
  await create('archive', { 'retention.ms': '-1' })
  await create('shared')
  await admin.incrementalAlterConfigs([
    { type: 'GROUP', name: 'shared.jobs', ops: [{ name: 'share.isolation.level', value: 'read_committed' }] }
  ])
  await create('restored', { 'cleanup.policy': 'delete', 'retention.ms': '-1', 'retention.bytes': '-1' })
  await create('adopted')
  for (const name of ['adopted', 'altered', 'half', 'mail']) await kafka.queue(name).setUp()
  await admin.deleteTopics(['half.jobs.failed'])
  await admin.incrementalAlterConfigs([
    { type: 'TOPIC', name: 'altered.jobs', ops: [{ name: 'retention.ms', value: '60000' }] }
  ])

  assert.deepEqual(await listQueueNames(admin), ['adopted', 'altered', 'half', 'mail', 'restored'])
  await requireNoQueueGroups(admin, ['print.jobs'])
  await assert.rejects(requireNoQueueGroups(admin, ['mail.jobs']), { code: 'CONFLICT' })
})

for (const kind of ['consumer', 'share consumer']) {
  program(`a loop closes its ${kind} promptly after it has acknowledged its record`, async (fixture) => {
    const { kafka, sleep, now, warnings } = fixture
    const ops = [{ name: 'share.auto.offset.reset', value: 'earliest' }]
    await kafka.admin().incrementalAlterConfigs([{ type: 'GROUP', name: 'g', ops }])

    const seen: string[] = []
    for (const workMs of [0, 500, 0]) {
      await kafka.producer().send('orders', { value: String(seen.length) })
      const consumer =
        kind === 'consumer'
          ? kafka.consumer({ groupId: 'g', autoOffsetReset: 'earliest' })
          : kafka.shareConsumer({ groupId: 'g' })
      for await (const record of consumer.stream('orders')) {
        seen.push(String(record.value))
        if (workMs > 0) await sleep(workMs)
        record.ack()
        const startMs = now()
        await consumer.close({ timeoutMs: 40_000 })
        assert.ok(now() - startMs < 2000, `${now() - startMs} ms`)
      }
    }
    assert.deepEqual(seen, ['0', '1', '2'])
    assert.deepEqual(warnings, [])
  })
}

program('close({ timeoutMs }) still waits for a record that is not acknowledged', async ({ kafka, sleep }) => {
  await kafka.producer().sendBatch('orders', [{ value: 'quick' }, { value: 'slow' }])
  const consumer = kafka.consumer({ groupId: 'reader', autoOffsetReset: 'earliest' })
  const stream = consumer.stream('orders', { ack: 'auto' })
  const quick = await stream.next()
  await stream.next()
  quick.value?.ack()

  const closing = consumer.close({ timeoutMs: 40_000 })
  await sleep(20_000)
  await Promise.all([stream.next(), closing])
  assert.deepEqual(await readCommitted(kafka), [])
})

program('a healthy share worker gets the job that a broken worker keeps failing', async ({ kafka, sleep }) => {
  const run = (handler: () => unknown) => void kafka.shareConsumer({ groupId: 'mailers' }).run('orders', handler)
  const runs = { broken: 0, healthy: 0 }
  run(() => assert.fail(`attempt ${++runs.broken}`))
  await sleep(2000)
  await kafka.producer().send('orders', { value: 'tea' })
  await sleep(5000)
  assert.ok(runs.broken > 0)

  run(() => runs.healthy++)
  await sleep(15_000)
  assert.equal(runs.healthy, 1)
  await kafka.close()
})
