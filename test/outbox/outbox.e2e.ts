import assert from 'node:assert/strict'
import { type ConsumerRecord, json, type ProducerInterceptor, string, topic } from '@odradek/client'
import { MESSAGE_ID_HEADER, postgresStore } from '@odradek/outbox'
import { postgresTest, soon } from '../support/postgres/server.ts'
import { EXPIRE_LEASE, inTransaction, intercept, openPool, startService } from './support.ts'

const orders = topic('orders', { key: string(), value: json<{ n: number }>(), config: { numPartitions: 3 } })

postgresTest('committed records and jobs arrive, and rolled-back ones do not', async (database, context) => {
  const { kafka, pool, store, startRelay, read, drained, warnings } = await startService(database, context)
  await kafka.admin().createTopics([orders])
  const mail = kafka.queue<string>('mail')
  startRelay()

  await inTransaction(pool, (tx) => store.send(tx, orders, { key: 'a', value: { n: 0 } }), 'ROLLBACK')
  const id = await inTransaction(pool, async (tx) => {
    await store.add(tx, mail, 'later', { delayMs: 3_600_000 })
    await store.add(tx, mail, 'hello')
    return store.send(tx, orders, { key: 'a', value: { n: 1 } })
  })
  await drained()

  const records = await read('orders')
  assert.deepEqual(
    records.map(({ value }) => String(value)),
    ['{"n":1}']
  )
  assert.deepEqual(records[0].headers, [{ key: MESSAGE_ID_HEADER, value: Buffer.from(id) }])
  await soon(async () => assert.partialDeepStrictEqual(await mail.counts(), { waiting: 1, delayed: 1 }))
  assert.deepEqual(warnings, [])
})

postgresTest('a job keeps its priority and group, and is retried if its queue was full', async (database, context) => {
  const { kafka, pool, store, startRelay, drained } = await startService(database, context)
  const mail = kafka.queue<string>('mail')
  await inTransaction(pool, async (tx) => {
    await assert.rejects(store.add(tx, mail, 'invalid', { priority: 10 }), { code: 'INVALID_CONFIG' })
    await store.addMany(tx, mail, [{ value: 'code', priority: 2, group: 'acme' }, { value: 'plain' }].values())
  })
  await database.sql("UPDATE odradek.odradek_outbox SET is_parked = true, error_code = 'QUEUE_FULL', error = 'full'")
  startRelay()
  await soon(async () => assert.equal((await mail.counts()).waiting, 2))
  await drained()

  const jobs = (await mail.listWaiting()).map(({ value, priority, group, headers }) =>
    [value, priority, group, ...headers.map(({ key }) => key).filter((key) => key !== 'deliverAt')].join()
  )
  assert.deepEqual(jobs.sort(), [`code,2,acme,${MESSAGE_ID_HEADER}`, `plain,,,${MESSAGE_ID_HEADER}`])
})

postgresTest('messages that wait for a schema id are stored complete and in order', async (database, context) => {
  const { kafka, pool, store, startRelay, read, drained } = await startService(database, context)
  const { promise: isRegistered, resolve } = Promise.withResolvers<void>()
  const serializeDraft = (text: string) => {
    const bytes = Buffer.from(`?${text}`)
    return Object.assign(bytes, { whenFinal: isRegistered.then(() => void bytes.write('1')) })
  }
  const drafts = topic('drafts', { value: { ...string(), serializeDraft }, config: { numPartitions: 1 } })
  await kafka.admin().createTopics([drafts])

  await inTransaction(pool, async (tx) => {
    const sending = ['a', null, 'b'].map((value) => store.send(tx, drafts, { value }))
    await tx.query('SELECT 1')
    resolve()
    await Promise.all(sending)
  })
  startRelay()
  await drained()
  assert.deepEqual(values(await read('drafts')), ['1a', 'null', '1b'])
})

const values = (records: readonly ConsumerRecord[]): string[] => records.map(({ value }) => String(value))

postgresTest('a record is the same as that of a producer, and has its own message id', async (database, context) => {
  const stamp: ProducerInterceptor = { onSend: (record) => ({ ...record, timestamp: 1_700_000_000_000 }) }
  const options = { interceptorClasses: [stamp] }
  const { kafka, pool, store, startRelay, read, drained } = await startService(database, context, options)
  const direct = topic('direct', orders)
  await kafka.admin().createTopics([orders, direct])
  const headers = { 'a\0': [Buffer.from([0, 255]), null, ''] }
  const records = [
    ...['', 'a', 'b', 'ü', 'long key'].map((key, n) => ({ key, value: { n }, headers })),
    { key: 'a', value: null },
    { value: { n: 9 }, partition: 2 }
  ]
  await kafka.producer(options).sendBatch(direct, records)
  const ids = await inTransaction(pool, async (tx) => {
    const sent: string[] = []
    for (const record of records) {
      const forwarded = { ...('headers' in record && headers), [MESSAGE_ID_HEADER]: 'of its cause' }
      sent.push(await store.send(tx, orders, { ...record, headers: forwarded }))
    }
    return sent
  })
  startRelay()
  await drained()

  const relayed = await read('orders')
  assert.deepEqual(new Set(relayed.map((record) => String(record.headers.at(-1)?.value))), new Set(ids))
  const describe = (list: ConsumerRecord[], end?: number) =>
    list
      .map((each) => [each.partition, each.key, each.value, each.timestamp, each.headers.slice(0, end)] as const)
      .sort(([a], [b]) => a - b)
  assert.deepEqual(describe(relayed, -1), describe(await read('direct')))
})

postgresTest(
  "a job has its queue's serde and options, and invalid messages fail at once",
  async (database, context) => {
    const { kafka, pool, store, startRelay, drained } = await startService(database, context)
    const mail = kafka.queue('mail', { value: string(), partitions: 2, failedRetentionMs: Infinity })
    const at = Date.now() + 3_600_000
    await inTransaction(pool, async (tx) => {
      const invalid = { code: 'INVALID_CONFIG' }
      await assert.rejects(store.add(tx, mail, 'x', { id: 'one' } as object), invalid)
      await assert.rejects(store.add(tx, mail, 'x', { delay: 5 } as object), invalid)
      await assert.rejects(store.add(tx, { name: 'mail' } as never, 'x'), invalid)
      await assert.rejects(store.send(tx, 'no topic', { value: 'x' }), invalid)
      await assert.rejects(store.send(tx, 'orders', { value: {} }), invalid)
      await assert.rejects(store.send(tx, 'orders', { value: Buffer.alloc(2 ** 20) }), { code: 'MESSAGE_TOO_LARGE' })
      await store.add(tx, mail, 'hello', { at, key: 'k' })
    })
    startRelay()
    await drained()

    assert.partialDeepStrictEqual(await mail.listDelayed(), [{ value: 'hello', key: 'k', deliverAt: at }])
    assert.equal((await kafka.producer().partitionsFor('mail.jobs')).length, 2)
  }
)

postgresTest(
  'a refused record holds back only its key, until it is retried or discarded',
  async (database, context) => {
    const { kafka, pool, store, startRelay, read, drained, warnings } = await startService(database, context)
    const admin = kafka.admin()
    await admin.createTopics([{ name: 'small', numPartitions: 1, configs: { 'max.message.bytes': '1000' } }])
    const send = (key: string, value: string) => inTransaction(pool, (tx) => store.send(tx, 'small', { key, value }))
    const large = 'x'.repeat(2000)
    await send('a', 'a1')
    const ids = [await send('a', large), await send('b', large)]
    for (const value of ['a2', 'b1', 'c1']) await send(value[0], value)
    startRelay()
    await drained()
    await send('a', 'a3')
    await send('c', 'c2')
    await drained()

    assert.deepEqual(values(await read('small')), ['a1', 'c1', 'c2'])
    const refused = await store.listRefused()
    assert.deepEqual(
      refused.map(({ id, error }) => [id, error.code]),
      ids.map((id) => [id, 'MESSAGE_TOO_LARGE'])
    )
    assert.equal(warnings.length, 1)
    await soon(() => assert.equal(store.metrics().get('parked-messages'), 5))
    assert.partialDeepStrictEqual(kafka.health().waiting, [{ kind: 'refused message' }])

    await assert.rejects(store.discardRefused(["'}'"]), { code: 'INVALID_CONFIG' })
    assert.equal(await store.discardRefused([ids[1]]), 1)
    await drained()
    assert.deepEqual(values(await read('small')).slice(3), ['b1'])

    await admin.incrementalAlterConfigs([
      { type: 'TOPIC', name: 'small', ops: [{ name: 'max.message.bytes', value: '9000' }] }
    ])
    await soon(async () => {
      await store.retryRefused('all')
      assert.deepEqual(await database.sql('SELECT count(*) FROM odradek.odradek_outbox'), ['0'])
    })
    assert.deepEqual(values(await read('small')).slice(4), [large, 'a2', 'a3'])
  }
)

postgresTest('batches grow up to a limit in bytes', async (database, context) => {
  const { kafka, pool, store, startRelay, read, drained } = await startService(database, context)
  await kafka.admin().createTopics([{ name: 'large', numPartitions: 1 }])
  for (let n = 0; n < 21; n++) await inTransaction(pool, (tx) => store.send(tx, 'large', { value: Buffer.alloc(1e6) }))
  startRelay()
  await drained()

  // A transaction's marker takes an offset.
  const batches = Map.groupBy(await read('large'), ({ offset }, index) => offset - index)
  assert.deepEqual(
    [...batches.values()].map((records) => records.length),
    [1, 2, 3, 4, 5, 5, 1]
  )
})

postgresTest('health() has the age of the oldest row, and closing kafka ends the relay', async (database, context) => {
  const { kafka, pool, store } = await startService(database, context)
  await inTransaction(pool, (tx) => store.send(tx, 'orders', { value: 'x' }))
  await database.sql(`UPDATE odradek.odradek_outbox SET created_at = now() - interval '1 hour';
    UPDATE odradek.odradek_relay SET until = 'infinity'`)
  const running = store.relay()

  await soon(() => assert.partialDeepStrictEqual(kafka.health().waiting, [{ kind: 'outbox' }]))
  assert.ok(Number(kafka.health().waiting?.[0].ageMs) >= 3_600_000)
  assert.ok(Number(store.metrics().get('oldest-unsent-age-ms')) >= 3_600_000)
  await kafka.close()
  await running
})

postgresTest(
  'a relay creates a missing topic as declared, even for rows that another has parked',
  async (database, context) => {
    const { broker, kafka, pool, store, startRelay, read } = await startService(database, context)
    const config = { numPartitions: 3, configs: { 'retention.ms': -1 } }
    await inTransaction(pool, (tx) => store.send(tx, topic('payments', { config }), { value: 'x' }))
    await kafka.admin().createTopics(['odradek-outbox'])
    {
      using _denial = broker.inject('CreateTopics', { error: 'TOPIC_AUTHORIZATION_FAILED' })
      const stop = startRelay()
      await database.shows('SELECT error_code FROM odradek.odradek_outbox WHERE is_parked', ['TOPIC_UNAVAILABLE'])
      await stop()
    }

    startRelay()
    await database.shows('SELECT count(*) FROM odradek.odradek_outbox', ['0'])
    const [{ entries }] = (await kafka.admin().describeConfigs([{ type: 'TOPIC', name: 'payments' }])).values()
    assert.equal(entries.get('retention.ms')?.value, '-1')
    assert.equal((await kafka.producer().partitionsFor('payments')).length, 3)
    const headers = (await read('payments')).map((record) => record.headers.map(({ key }) => key))
    assert.deepEqual(headers, [[MESSAGE_ID_HEADER]])
  }
)

postgresTest('a refused declaration is explained, and a corrected one releases its rows', async (database, context) => {
  const { kafka, pool, store, startRelay, read, warnings } = await startService(database, context)
  const send = (name: string, configs: Record<string, number>, value: string) =>
    inTransaction(pool, (tx) => store.send(tx, topic(name, { config: { configs } }), { key: 'k', value }))
  await send('misspelled', { 'retention.mss': -1 }, 'first')
  // JSON has no Infinity, and a null would mean the brokers' retention.
  await send('infinite', { 'retention.ms': Infinity }, 'first')
  startRelay()
  await database.shows('SELECT count(*) FROM odradek.odradek_outbox WHERE NOT is_parked', ['0'])
  assert.match(warnings.join('\n'), /messages for infinite .*Invalid value Infinity/)
  assert.match(warnings.join('\n'), /messages for misspelled .*retention\.mss/)

  for (const name of ['misspelled', 'infinite']) await send(name, { 'retention.ms': -1 }, 'second')
  await database.shows('SELECT count(*) FROM odradek.odradek_outbox', ['0'])
  for (const name of ['misspelled', 'infinite']) {
    const [{ entries }] = (await kafka.admin().describeConfigs([{ type: 'TOPIC', name }])).values()
    assert.equal(entries.get('retention.ms')?.value, '-1')
    const values = (await read(name)).map(({ value }) => String(value))
    assert.deepEqual(values, ['first', 'second'])
  }
})

postgresTest('a refused record with a future deliverAt holds no later record of its key', async (database, context) => {
  const { kafka, pool, store, startRelay, read, drained } = await startService(database, context)
  await kafka.admin().createTopics([{ name: 'plain', numPartitions: 1 }])
  const send = (key: string, value: string, inMs?: number) => {
    const headers = inMs === undefined ? undefined : { deliverAt: String(Date.now() + inMs) }
    return inTransaction(pool, (tx) => store.send(tx, 'plain', { key, value, headers }))
  }
  await send('a', 'delayed', 3_600_000)
  await send('a', 'in its batch')
  // A forwarded record has a time in the past, and keeps its order.
  await send('b', 'forwarded', -1000)
  await database.sql("UPDATE odradek.odradek_outbox SET partition = 7 WHERE key = 'b'")
  await send('b', 'held')
  startRelay()
  await drained()
  await send('a', 'in a later batch')
  await drained()

  const values = (await read('plain')).map(({ value }) => String(value))
  assert.deepEqual(values, ['in its batch', 'in a later batch'])
  const [delayed, ...others] = await store.listRefused()
  assert.match(delayed.error.message, /odradek.deliver.at.enable=true/)
  assert.equal(others.length, 1)

  const ops = [{ name: 'odradek.deliver.at.enable', value: 'true' }]
  await kafka.admin().incrementalAlterConfigs([{ type: 'TOPIC', name: 'plain', ops }])
  await store.retryRefused([delayed.id])
  await database.shows("SELECT count(*) FROM odradek.odradek_outbox WHERE key = 'a'", ['0'])
})

postgresTest('missing tables and another version are reported', async (database, context) => {
  const { pool, store } = await startService(database, context)
  const code = 'OUTBOX_SCHEMA_MISMATCH'
  await database.sql(`${store.schema}; UPDATE odradek.odradek_relay SET version = 2`)
  await assert.rejects(store.relay(), { code, message: /version 2/ })

  await database.sql('DROP TABLE odradek.odradek_outbox, odradek.odradek_relay')
  await assert.rejects(store.relay(), { code })
  await assert.rejects(
    inTransaction(pool, (tx) => store.send(tx, 'orders', { value: 'x' })),
    { code }
  )
})

const FREEZES = {
  'after its claim': (text: string, isDone: boolean) => isDone && text.includes('positionText'),
  'after its commit in Kafka': (text: string, isDone: boolean) => !isDone && text.includes('AND batch = ')
}

for (const [when, isFrozenAt] of Object.entries(FREEZES)) {
  postgresTest(`a frozen relay repeats nothing: ${when}`, async (database, context) => {
    const { kafka, pool, store, startRelay, read, drained } = await startService(database, context)
    await kafka.admin().createTopics([{ name: 'orders', numPartitions: 1 }])
    const send = (value: string) => inTransaction(pool, (tx) => store.send(tx, 'orders', { key: 'k', value }))
    const thawed = Promise.withResolvers<void>()
    let isFrozen = false
    const freezing = intercept(pool, (text, isDone) => {
      isFrozen ||= isFrozenAt(text, isDone)
      return isFrozen && thawed.promise
    })
    await send('1')
    const stop = startRelay(postgresStore(kafka, freezing))
    await soon(() => assert.ok(isFrozen))

    await database.sql(EXPIRE_LEASE)
    await send('2')
    const stopSuccessor = startRelay()
    await drained()
    thawed.resolve()
    await stop()
    await stopSuccessor()

    assert.deepEqual(
      (await read('orders')).map(({ value }) => String(value)),
      ['1', '2']
    )
    assert.deepEqual(await database.sql('SELECT until <= now() FROM odradek.odradek_relay'), ['t'])
  })
}

postgresTest('kafka.close() releases the lease before the program ends its pool', async (database, context) => {
  const { kafka } = await startService(database, context)
  const pool = openPool(database)
  const running = postgresStore(kafka, pool).relay()
  await database.shows('SELECT epoch IS NOT NULL FROM odradek.odradek_relay', ['t'])
  await kafka.close()
  await pool.end()

  assert.deepEqual(await database.sql('SELECT epoch IS NULL FROM odradek.odradek_relay'), ['t'])
  await running
})

postgresTest('a key keeps its order if a restore resets positions while the relay runs', async (database, context) => {
  const { kafka, pool, store, startRelay, read, drained } = await startService(database, context)
  await kafka.admin().createTopics([{ name: 'orders', numPartitions: 1 }])
  const send = (value: string) => inTransaction(pool, (tx) => store.send(tx, 'orders', { key: 'k', value }))
  let restoring: Promise<void> | undefined
  // Like a pooler, this hides the restart. Without renewals, only a claim can notice it.
  const renewals = Promise.withResolvers<void>()
  const hiding = intercept(pool, (text) => (text.includes('position <= ') ? renewals.promise : restoring))
  startRelay(postgresStore(kafka, hiding))
  const early = ['1', '2', '3', '4', '5', '6']
  for (const value of early) {
    await send(value)
    await drained()
  }

  const restored = Promise.withResolvers<void>()
  restoring = restored.promise
  await database.server.stop()
  await database.server.start()
  await database.sql('ALTER TABLE odradek.odradek_outbox ALTER position RESTART 1')
  await send('7')
  await database.sql('ALTER TABLE odradek.odradek_outbox ALTER position RESTART 100')
  await send('8')
  restored.resolve()
  await database.shows('SELECT count(*) FROM odradek.odradek_outbox WHERE position = 100', ['0'])
  renewals.resolve()
  await drained()

  assert.deepEqual(values(await read('orders')), [...early, '7', '8'])
})
