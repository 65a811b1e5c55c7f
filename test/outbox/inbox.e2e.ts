// `once` with a real PostgreSQL and broker.
import assert from 'node:assert/strict'
import { mock } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { type ConsumerRecord, PermanentError, retryTopics } from '@odradek/client'
import { replayAll } from '@odradek/operations'
import { isDatabaseOutage } from '@odradek/outbox'
import type { Job } from '@odradek/queue'
import { clientsOf } from '@odradek/server/clients'
import { postgresTest, soon } from '../support/postgres/server.ts'
import { startService, write } from './inbox-service.ts'
import { readCommitted } from './support.ts'

type Service = Awaited<ReturnType<typeof startService>>

const BOTH = [{}, { isPooled: true, isRestricted: true }]
const context = (signal = new AbortController().signal) => ({ signal, attempt: 1 })

async function receive({ producer, consumer }: Service, value: string): Promise<ConsumerRecord> {
  await producer.send('orders', { value })
  await using reader = consumer('ledger')
  reader.assign([{ topic: 'orders', partition: 0 }])
  for (;;) {
    const found = (await reader.poll({ timeoutMs: 100 })).toArray().find((record) => String(record.value) === value)
    if (found !== undefined) return found
  }
}

postgresTest(
  'concurrent duplicates commit one effect and one further message, and a failed attempt commits nothing',
  async (database) => {
    await using service = await startService(database, ['orders'])
    const { store, effects } = service
    const record = await receive(service, 'a')
    let calls = 0
    const handler = store.once('ledger', async (_, { tx }) => {
      await write(tx, 'a')
      await store.send(tx, 'further', { value: 'a' })
      if (++calls === 1) throw new Error('planted')
    })

    const outcomes = await Promise.allSettled(Array.from({ length: 6 }, () => handler(record, context())))
    assert.equal(outcomes.filter(({ status }) => status === 'rejected').length, 1)
    assert.equal(calls, 2)
    assert.deepEqual(await database.sql('SELECT topic FROM odradek.odradek_outbox'), ['further'])

    await store.once('audit', (_, { tx }) => write(tx, 'audit'))(record, context())
    assert.deepEqual(await effects(), ['a', 'audit'])
  },
  BOTH
)

postgresTest(
  'a record without an id has one effect through retry topics and both kinds of replay',
  async (database) => {
    await using service = await startService(database, ['orders', 'dead'])
    const { store, kafka, producer, consumer, effects } = service
    await producer.send('orders', { key: 'k', value: 'a' })

    // Each attempt fails after its commit, as if the response to COMMIT were lost.
    const seen: string[] = []
    const handler = store.once('ledger', (record: ConsumerRecord, { tx }) => write(tx, record.value))
    const retry = retryTopics({ delaysMs: [0], create: true })
    void consumer('ledger').run(
      'orders',
      async (record, given) => {
        await handler(record, given)
        seen.push(record.topic)
        if (seen.length <= 2) throw new Error('planted')
      },
      { retry, deadLetter: 'dead', replayTopics: true }
    )

    await soon(async () => assert.equal((await kafka.replayDeadLetters('dead', { groupId: 'ledger' })).replayed, 1))
    await soon(() => assert.equal(seen.length, 3))
    await replayAll(clientsOf(kafka, {}), { topic: 'dead', isDryRun: false }, context().signal)
    await soon(() => assert.deepEqual(seen, ['orders', 'orders.retry.1', 'orders.replay', 'orders']))
    assert.deepEqual(await effects(), ['a'])
  }
)

postgresTest(
  'forwarded headers, reused job ids and schedules do not make new messages duplicates',
  async (database) => {
    await using service = await startService(database, ['orders'])
    const { store, kafka, producer, consumer } = service
    const headers = { 'odradek.message.id': 'one' }
    for (const value of ['a', 'a', 'b']) await producer.send('orders', { value, headers })
    let isForwarded = false
    void consumer('ledger').run(
      'orders',
      store.once('ledger', async (record, { tx }) => {
        await write(tx, record.value)
        if (!isForwarded) await producer.send('orders', { value: record.value, headers: record.headers })
        isForwarded = true
      })
    )
    await database.shows('SELECT note FROM effects ORDER BY id', ['a', 'b', 'a'])

    const queue = kafka.queue<string>('mail')
    void queue.work(store.once('ledger', (job, { tx }) => write(tx, job.value)))
    for (const count of ['1', '2']) {
      await queue.add('job', { id: 'reused' })
      await database.shows("SELECT count(*) FROM effects WHERE note = 'job'", [count])
    }
    await queue.schedule('tick', 'tick', { everyMs: 1000, headers })
    await database.shows("SELECT count(*) >= 2 FROM effects WHERE note = 'tick'", ['t'])
  }
)

for (const kind of ['consumer', 'shareConsumer'] as const) {
  postgresTest(`a ${kind} of a second group with the same name waits, and each way out works`, async (database) => {
    await using service = await startService(database, ['orders', 'refunds', 'dead'])
    const { store, kafka, producer, effects } = service
    const failures = new Map<string, Error>()
    const start = async (groupId: string, name: string, topic = 'orders') => {
      const reader = kafka[kind]({ groupId })
      const handler = store.once(name, (record: ConsumerRecord, { tx }) => write(tx, `${groupId} ${record.value}`))
      const noting = (record: ConsumerRecord, given: ReturnType<typeof context>) =>
        handler(record, given).catch((error) => {
          failures.set(groupId, error)
          throw error
        })
      await kafka
        .admin()
        .incrementalAlterConfigs([
          { type: 'GROUP', name: groupId, ops: [{ name: 'share.auto.offset.reset', value: 'earliest' }] }
        ])
      void reader.run(topic, noting, { deadLetter: 'dead' })
      return reader
    }

    await Promise.all(['orders', 'refunds'].map((topic) => producer.send(topic, { value: topic })))
    const billing = await start('billing', 'handle')
    await start('other-topic', 'handle', 'refunds')
    await soon(async () => assert.deepEqual(await effects(), ['billing orders', 'other-topic refunds']))

    const mail = await start('mail', 'handle')
    await soon(() => assert.equal(Object(failures.get('mail')).code, 'INVALID_CONFIG'))
    await mail.close()
    await start('mail', 'mail')
    await soon(async () => assert.ok((await effects()).includes('mail orders')))

    await billing.close()
    await start("billing's successor", 'handle')
    await soon(() => assert.ok(failures.has("billing's successor")))
    await database.sql(String(failures.get("billing's successor")?.message.split('run: ')[1]))
    await producer.send('orders', { value: 'later' })
    const all = ['billing orders', "billing's successor later", 'mail later', 'mail orders', 'other-topic refunds']
    await soon(async () => assert.deepEqual((await effects()).sort(), all))
    assert.deepEqual(await readCommitted(kafka, 'dead'), [])
  })
}

postgresTest('a job has one effect and keeps its result through retries and retryFailed', async (database) => {
  await using service = await startService(database)
  const { store, kafka, effects } = service
  const queue = kafka.queue<string, unknown>('mail', { results: {} })
  const results: Record<string, unknown> = { object: { sent: 1 }, null: null, nothing: undefined }
  const handler = store.once('mail', async (job: Job<string>, { tx }) => {
    await write(tx, job.value)
    return job.value === 'unstorable' ? new Set([1]) : results[job.value]
  })

  // The first attempt of a submitted job fails after its commit, and so does every attempt of the others.
  let isFailing = true
  void queue.work(
    async (job, given) => {
      const result = await handler({ ...job }, given)
      if (job.ticket === undefined ? isFailing : given.attempt === 1) throw new Error('planted')
      return result
    },
    { attempts: 2, backoff: { initialMs: 1 } }
  )
  for (const [value, result] of Object.entries(results)) {
    assert.deepEqual(await queue.result(await queue.submit(value)), result)
  }
  await assert.rejects(queue.result(await queue.submit('unstorable')), { code: 'RESULT_NOT_STORED', message: /a Set/ })

  await queue.addMany([{ value: 'plain' }, { value: 'delayed', delayMs: 50 }, { value: 'named', id: 'n' }])
  await soon(async () => assert.equal((await queue.counts()).failed, 3))
  isFailing = false
  await queue.retryFailed('all')
  await soon(async () => assert.partialDeepStrictEqual(await queue.counts(), { waiting: 0, active: 0, delayed: 0 }))
  assert.deepEqual(await effects(), ['delayed', 'named', 'nothing', 'null', 'object', 'plain', 'unstorable'])
})

postgresTest(
  'an attempt fails if its handler ignores a failed statement or ends the transaction, and tx ends with it',
  async (database) => {
    await using service = await startService(database, ['orders'])
    const { store, effects } = service
    const record = await receive(service, 'a')
    for (const statement of ['SELECT 1 / 0', 'COMMIT', 'SELECT 1; ROLLBACK']) {
      const handler = store.once('ledger', async (_, { tx }) => {
        await write(tx, statement)
        await tx.query(statement).catch((error: { code: string }) => assert.equal(error.code, '22012', error as never))
      })
      await assert.rejects(handler(record, context()), { code: 'ILLEGAL_STATE' })
    }

    const late = await store.once('ledger', async (_, { tx }) => {
      await tx.query('SAVEPOINT one')
      await tx.query('SELECT 1 / 0').catch(() => tx.query('ROLLBACK TO SAVEPOINT one'))
      await write(tx, 'a')
      return () => write(tx, 'late')
    })(record, context())
    await assert.rejects(async () => late?.(), { code: 'ILLEGAL_STATE' })
    assert.deepEqual(await effects(), ['a'])
  },
  BOTH
)

postgresTest(
  'a job stores its result after its handler has switched to a role without permissions',
  async (database) => {
    await using service = await startService(database)
    const queue = service.kafka.queue<string, string>('mail', { results: {} })
    const handler = service.store.once('mail', async (_, { tx }) => {
      await tx.query('SET LOCAL ROLE pg_monitor')
      return 'sent'
    })
    void queue.work(handler, { attempts: 1 })
    assert.equal(await queue.result(await queue.submit('a')), 'sent')
  }
)

postgresTest('a record that a share consumer releases is rolled back, and is handled again', async (database) => {
  await using service = await startService(database, ['orders'])
  const { store, kafka, producer } = service
  let calls = 0
  const handler = store.once('ledger', async (record: ConsumerRecord, { tx }) => {
    await write(tx, `${record.offset} ${++calls === 1 ? 'released' : 'accepted'}`)
    return calls === 1 ? 'release' : undefined
  })
  void kafka.shareConsumer({ groupId: 'ledger' }).run('orders', handler)

  // A new share group starts at the end of the topic.
  await soon(async () => {
    await producer.send('orders', { value: 'a' })
    assert.ok(calls >= 2)
  })
  await database.shows("SELECT count(*) > 0, count(*) FILTER (WHERE note LIKE '%released') FROM effects", ['t|0'])
})

postgresTest('a handler that outlives its timeout cannot write, and does not block the retry', async (database) => {
  await using service = await startService(database, ['orders'])
  const { store, producer, consumer, effects } = service
  await producer.send('orders', { value: 'a' })
  const [resume, late] = [Promise.withResolvers<void>(), Promise.withResolvers<unknown>()]
  const handler = store.once('ledger', async (_, { tx, attempt }) => {
    await write(tx, `attempt ${attempt}`)
    if (attempt === 1) late.resolve(resume.promise.then(() => write(tx, 'late')))
    if (attempt === 1) await late.promise
  })
  void consumer('ledger').run('orders', handler, { timeoutMs: 1000, retry: { retries: 1, delayMs: () => 0 } })

  await database.shows('SELECT note FROM effects', ['attempt 2'])
  resume.resolve()
  await assert.rejects(late.promise, { code: 'ILLEGAL_STATE' })
  assert.deepEqual(await effects(), ['attempt 2'])
})

postgresTest(
  'a slow handler commits, even during a shutdown, but a frozen process loses its locks',
  async (database) => {
    await using service = await startService(database, ['orders'])
    const { store, effects } = service
    const record = await receive(service, 'a')
    const stop = new AbortController()
    const options = { freezeTimeoutMs: 800 }
    await store.once(
      'slow',
      async (_, { tx }) => {
        stop.abort()
        await sleep(2000)
        await write(tx, 'slow')
      },
      options
    )(record, context(stop.signal))

    const frozen = store.once(
      'frozen',
      async (_, { tx }) => {
        await write(tx, 'frozen')
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2000)
      },
      options
    )
    await assert.rejects(frozen(record, context()), isDatabaseOutage)
    await assert.rejects(frozen(record, context()), { code: 'ILLEGAL_STATE', message: /freezeTimeoutMs/ })
    await store.once('frozen', (_, { tx }) => write(tx, 'other'))(record, context())
    assert.deepEqual(await effects(), ['other', 'slow'])
  },
  BOTH
)

postgresTest(
  'a crash of the database uses no attempt, but the outage of another server does',
  async (database) => {
    await using service = await startService(database, ['orders', 'dead'])
    const { store, producer, consumer } = service
    await producer.sendBatch('orders', [{ value: 'a' }, { value: 'other server' }, { value: 'b' }])
    const failures: unknown[] = []
    const refused = Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' })
    const crashed = Promise.withResolvers<void>()
    let calls = 0
    const handler = store.once('ledger', async (record: ConsumerRecord, { tx }) => {
      if (String(record.value) === 'other server') throw refused
      if (++calls === 1) crashed.resolve(await database.server.stop('SIGQUIT'))
      // The handler hides the database's error.
      await Promise.resolve(write(tx, record.value)).catch(() => Promise.reject(new PermanentError('invalid')))
    })
    const counted = mock.fn(handler)
    void consumer('ledger').run('orders', counted, { deadLetter: 'dead', onFailure: (error) => failures.push(error) })

    await crashed.promise
    await soon(() => assert.ok(counted.mock.callCount() >= 2))
    await database.server.start()
    await database.shows('SELECT note FROM effects ORDER BY id', ['a', 'b'])
    assert.deepEqual(failures, [refused])
  },
  BOTH
)

postgresTest('a timeout while the attempt waits for the database uses no attempt', async (database) => {
  await using service = await startService(database, ['orders'])
  const { store, producer, consumer } = service
  await producer.send('orders', { value: 'a' })
  await database.sql('BEGIN; LOCK odradek.odradek_inbox')
  const handler = mock.fn(store.once('ledger', (_, { tx, attempt }) => write(tx, attempt)))
  void consumer('ledger').run('orders', handler, { timeoutMs: 1000 })

  await soon(() => assert.ok(handler.mock.callCount() >= 2))
  await database.sql('COMMIT')
  await database.shows('SELECT note FROM effects', ['1'])
})

postgresTest(
  'a reader removes its own expired rows in bounded steps',
  async (database) => {
    await using service = await startService(database, ['orders'])
    const record = await receive(service, 'a')
    await database.sql(`INSERT INTO odradek.odradek_inbox (reader, id, at)
      SELECT reader, days || ' ' || n, now() - days * interval '1 day'
      FROM unnest('{ledger,other}'::text[]) reader, unnest('{29,31}'::int[]) days, generate_series(1, 1200) n`)
    const counts = `SELECT reader, extract(day FROM now() - at)::int, count(*) FROM odradek.odradek_inbox
      WHERE isfinite(at) GROUP BY 1, 2 ORDER BY 1, 2`
    const others = ['other|29|1200', 'other|31|1200']

    const handler = service.store.once('ledger', () => {})
    await handler(record, context())
    await database.shows(counts, ['ledger|0|1', 'ledger|29|1200', 'ledger|31|200', ...others])
    for (let count = 0; count < 250; count++) await handler(record, context())
    await database.shows(counts, ['ledger|0|1', 'ledger|29|1200', ...others])
  },
  BOTH
)

postgresTest('a pool, a client outside a transaction and bad options are rejected', async (database) => {
  await using service = await startService(database)
  const { store, pool } = service
  const invalid = { code: 'INVALID_CONFIG' }
  const client = await pool.connect()
  for (const tx of [pool, client, undefined]) await assert.rejects(store.send(tx, 'orders', { value: 'a' }), invalid)
  client.release()

  assert.throws(() => store.once('', () => {}), invalid)
  assert.throws(() => store.once('ledger', () => {}, { retentionMs: 0 }), invalid)
  assert.throws(() => store.once('ledger', () => {}, { db: pool }), invalid)
  await assert.rejects(store.once('ledger', () => {})([] as never, context()), invalid)
})
