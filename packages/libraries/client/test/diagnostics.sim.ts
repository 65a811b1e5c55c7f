import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { test } from 'node:test'
import { toLogger } from '../src/logging.ts'
import { withApplication } from './support/application.ts'

test('the debug log explains retries, transactions and rebalances, without a line or any data of a record', (t) =>
  withApplication({ topics: { t: 1 } }, async ({ cluster, machine }) => {
    const lines: string[] = []
    const states: string[] = []
    const onState = (message: unknown) => void states.push((message as { to: string }).to)
    subscribe('odradek:producer:transaction', onState)
    t.after(() => unsubscribe('odradek:producer:transaction', onState))
    const logger = toLogger({ debug: (...args) => lines.push(args.join()) })
    await using kafka = cluster.connect({ ...machine.world, logger }, {})

    const producer = kafka.producer({ transactionalId: 'x' })
    const records = Array.from({ length: 500 }, () => ({ key: 'secret', value: 'secret' }))
    cluster.inject('Produce', { error: 'NOT_ENOUGH_REPLICAS', times: 1 })
    cluster.inject('EndTxn', { close: 'after', times: 1 })
    await producer.transaction((tx) => tx.sendBatch('t', records))
    cluster.inject('Produce', { error: 'INVALID_RECORD', times: 1 })
    await assert.rejects(producer.transaction((tx) => tx.send('t', records[0])))

    const consumer = kafka.consumer({ groupId: 'g', autoOffsetReset: 'earliest' })
    for await (const record of consumer.stream('t')) {
      record.ack()
      if (record.offset < 499) continue
      await consumer.commitSync([{ topic: 't', partition: 0, offset: 500, metadata: 'secret' }])
      break
    }

    const log = lines.join('\n')
    for (const expected of [
      /^connection:open clientId=\S+ address=\S+ \(odradek.client.Events\)$/m,
      /^producer:retry .*topic=t partition=0 records=\d+ error=NOT_ENOUGH_REPLICAS/m,
      /^network:retry .*call=EndTxn error=NETWORK_EXCEPTION/m,
      /^producer:transaction .*transactionalId=x from=inTransaction to=abortable error=INVALID_RECORD/m,
      /^consumer:assign .*partitions=t-0 /m,
      /^consumer:commit .*groupId=g partitions=t-0@500 /m
    ])
      assert.match(log, expected)
    assert.equal(states.join(), 'ready,inTransaction,committing,ready,inTransaction,abortable,aborting,ready')
    assert.doesNotMatch(log, /secret/)
    assert.ok(lines.length < 60, log)
  }))
