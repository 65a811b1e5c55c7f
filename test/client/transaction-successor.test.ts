import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { startBroker } from '../../packages/node/broker/test/support/test-broker.ts'

test('a successor aborts the transaction whose offsets keep its consumer from reading', {
  timeout: 60_000
}, async () => {
  await using broker = await startBroker({ overrides: { 'transaction.state.log.num.partitions': '1' } })
  await using kafka = new Kafka({ brokers: `127.0.0.1:${broker.port}` })
  await kafka.admin().createTopics(['in'])
  await kafka.producer().send('in', { value: 'once' })
  const crashed = kafka.producer({ transactionalId: 'copier', transactionTimeoutMs: 900_000 })
  await crashed.initTransactions()
  crashed.beginTransaction()
  await crashed.sendOffsetsToTransaction([{ topic: 'in', partition: 0, offset: 1 }], {
    groupId: 'g',
    generationId: -1,
    memberId: ''
  })

  const consumer = kafka.consumer({
    groupId: 'g',
    autoOffsetReset: 'earliest',
    enableAutoCommit: false,
    isolationLevel: 'read_committed'
  })
  consumer.subscribe('in')
  assert.equal(await kafka.transaction(consumer, async () => {}, { transactionalId: 'copier', timeoutMs: 20_000 }), 1)
})
