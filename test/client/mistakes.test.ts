// Common mistakes of applications end in the intended result or in an error that names the correction, never in
// silently wrong data.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { inspect } from 'node:util'
import { backoff, json, Kafka, string, type Transaction, topic } from '@odradek/client'
import { startBroker } from '../../packages/node/broker/test/support/test-broker.ts'

const broker = await startBroker()
const kafka = new Kafka({ brokers: `127.0.0.1:${broker.port}`, logger: { error: console.error } })
after(async () => {
  await kafka.close()
  await broker[Symbol.asyncDispose]()
})

const reader = (groupId: string) =>
  kafka.consumer({ groupId, autoOffsetReset: 'earliest', isolationLevel: 'read_committed' })

async function firstRecord(name: string) {
  for await (const record of reader(name).stream(topic(name, { key: string(), value: json() }))) return record
  return assert.fail('The stream ended without a record')
}

test('work left over from an aborted transaction cannot write into the next one', async () => {
  const producer = kafka.producer({ transactionalId: 'late' })
  const aborted = Promise.withResolvers<Transaction>()
  const failing = producer.transaction(async (transaction) => {
    aborted.resolve(transaction)
    throw new Error('failed')
  })
  await assert.rejects(failing, /failed/)
  const late = await aborted.promise
  await producer.transaction(async ({ send }) => {
    const ended = { code: 'INVALID_TXN_STATE', message: /has ended/ }
    await assert.rejects(late.send('late', { value: '1' }), ended)
    await assert.rejects(new Promise((_, reject) => void late.send('late', { value: '1' }, reject)), ended)
    await assert.rejects(late.sendBatch('late', [{ value: '1' }]), ended)
    await assert.rejects(late.sendOffsets([{ topic: 'late', partition: 0, offset: 5 }], 'late'), ended)
    await send('late', { value: '2' })
  })
  assert.equal((await firstRecord('late')).value, 2)
})

test('a run that reads its own dead letter topic ends instead of copying a record forever', async () => {
  await kafka.admin().createTopics(['jobs', 'jobs.failed'])
  await kafka.producer().send('jobs', { value: '1' })
  const stop = new AbortController()
  const seen: string[] = []
  const handler = (record: { topic: string }) => {
    if (seen.push(record.topic) > 2) stop.abort()
    throw new Error('failed')
  }
  const running = reader('jobs').run(/^jobs.*/, handler, { deadLetter: 'jobs.failed', signal: stop.signal })
  await assert.rejects(running, /reads its own dead letter topic jobs\.failed/)
  assert.deepEqual(seen, ['jobs', 'jobs.failed'])
})

test('headers and topic settings in a Map are not dropped', async () => {
  const admin = kafka.admin()
  await admin.createTopics([{ name: 'maps', configs: new Map([['retention.ms', '-1']]) as never }])
  const configs = await admin.describeConfigs([{ type: 'TOPIC', name: 'maps' }])
  assert.equal(configs.get('TOPIC:maps')?.entries.get('retention.ms')?.value, '-1')
  await kafka.producer().send('maps', { value: '1', headers: new Map([['trace', '7']]) as never })
  assert.equal(String((await firstRecord('maps')).header('trace')), '7')
})

test('console.log shows the key and value of a record, or their bytes if they cannot be deserialized', async () => {
  await kafka.producer().send('shown', { key: 'k', value: '{"total":3}' })
  await kafka.producer().send('invalid', { value: '{' })
  assert.match(inspect(await firstRecord('shown')), /key: 'k',\s+value: { total: 3 }/)
  assert.match(inspect(await firstRecord('invalid')), /rawValue: <Buffer 7b>/)
})

test('run refuses an invalid retry option or handler before it reads a record', async () => {
  const consumer = reader('refused')
  const signal = AbortSignal.abort()
  for (const retry of [3, true, { retries: 3 }, backoff({ retries: 3 } as never)])
    await assert.rejects(
      consumer.run('t', () => {}, { retry: retry as never, signal }),
      /retry must be backoff/
    )
  const handler = { eachMessage() {} } as never
  await assert.rejects(consumer.run('t', handler, { signal }), /function as its second argument/)
  await assert.rejects(
    kafka.shareConsumer({ groupId: 's' }).run('t', handler, { signal }),
    /function as its second argument/
  )
})

test('topic() refuses unknown options and serdes that were not created', () => {
  assert.throws(() => topic('t', { partitions: 3 } as never), /did you mean config: { numPartitions }/)
  assert.throws(() => topic('t', { value: string as never }), /value must be a serde/)
  assert.equal(topic('copy', topic('t', { value: string() })).name, 'copy')
})

test('topic() keeps the settings of a Map, and inherited ones', () => {
  const inheriting = { 'segment.ms': 5, configs: Object.create({ 'retention.ms': -1 }) }
  assert.equal(topic('t', { config: inheriting }).config.configs?.['retention.ms'], -1)
  assert.deepEqual(topic('t', { config: Object.create({ numPartitions: 3 }) }).config, { numPartitions: 3 })

  const kept = new Map([['retention.ms', -1]])
  assert.deepEqual(topic('t', { config: kept as never }).config, { configs: { 'retention.ms': -1 } })
  assert.deepEqual(topic('t', { config: { 'segment.ms': 5, configs: kept } as never }).config, {
    configs: { 'segment.ms': 5, 'retention.ms': -1 }
  })
})

test('errors name the setting that reads a topic from its start', () => {
  assert.throws(() => kafka.consumer({ fromBeginning: true } as never), /autoOffsetReset: 'earliest'/)
  assert.throws(
    () => kafka.shareConsumer({ groupId: 's', autoOffsetReset: 'earliest' } as never),
    /share\.auto\.offset\.reset/
  )
})
