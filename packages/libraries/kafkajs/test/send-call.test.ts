import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { keyed, overNative, partitionsLedBy } from './native-clients.ts'

const LARGE = 'x'.repeat(2000)
const TOO_LARGE = { type: 'MESSAGE_TOO_LARGE' }
const limitOf = (bytes: number) => () =>
  keyed({ a: { entries: new Map([['max.message.bytes', { value: `${bytes}` }]]) } })
const call = (second: object) => ({ topic: 'a', messages: [{ value: 'first' }, { value: 'second', ...second }] })

async function start(t: TestContext) {
  const sent: string[] = []
  const fixture = overNative(t, {
    partitionsFor: async () => partitionsLedBy(1, 1),
    describeConfigs: limitOf(1000),
    send: async (topic: string, record: { value: string }) => ({ topic, ...record, offset: sent.push(record.value) })
  })
  const producer = fixture.kafka.producer({ transactionalId: 'x' })
  await producer.connect()
  return { ...fixture, producer, sent }
}

test('no message of a call is sent if one is invalid', async (t) => {
  const { producer, sent } = await start(t)
  const invalid = [
    { key: 1 },
    { value: {} },
    { headers: { a: 1 } },
    { timestamp: 'x' },
    { timestamp: -5 },
    { partition: 2 }
  ]
  for (const fields of invalid) await assert.rejects(producer.send(call(fields)), { name: 'KafkaJSNonRetriableError' })
  await assert.rejects(producer.send(call({ value: LARGE })), TOO_LARGE)
  assert.deepEqual(sent, [])
})

test('the size limit applies to the exact compressed size, and a raised limit applies immediately', async (t) => {
  const { producer, native, sent } = await start(t)
  await producer.send({ ...call({ value: LARGE }), compression: 1 })
  native.describeConfigs = limitOf(2069)
  await assert.rejects(producer.send(call({ value: LARGE })), TOO_LARGE)
  native.describeConfigs = limitOf(2070)
  await producer.send(call({ value: LARGE }))
  assert.equal(sent.length, 4)
})

test('no call overtakes one that waits for the limit, and a denied lookup is not repeated', async (t) => {
  const { producer, native, sent, calls, advance } = await start(t)
  native.describeConfigs = () => keyed({}, { a: 'TOPIC_AUTHORIZATION_FAILED' })
  await Promise.all([producer.send(call({ value: LARGE })), producer.send(call({}))])
  assert.deepEqual(sent, ['first', LARGE, 'first', 'second'])
  await advance(1_000_000)
  await producer.send(call({ value: LARGE }))
  assert.equal(calls('describeConfigs').length, 1)
})

test('a transaction does not commit without the messages of a rejected call', async (t) => {
  const { producer, calls } = await start(t)
  const transaction = await producer.transaction()
  await assert.rejects(transaction.send(call({ value: LARGE })), TOO_LARGE)
  await assert.rejects(transaction.commit(), TOO_LARGE)
  assert.deepEqual(calls('commitTransaction'), [])
})
