// Batches of jobs through the outbox, with a real PostgreSQL and broker.
import assert from 'node:assert/strict'
import { postgresStore } from '@odradek/outbox'
import { postgresTest, soon } from '../support/postgres/server.ts'
import { inTransaction, intercept, startService } from './support.ts'

/** The relay sends at most 500 rows in one transaction. */
const createBatch = (batch: string, length: number) => [
  { value: 'last', group: 'acme', batch, isLast: true },
  ...Array.from({ length }, (_, at) => ({ value: `part ${at}`, group: 'acme', batch }))
]

postgresTest('the last job follows a batch that the relay splits, and a cancellation drops its rest', async (db, t) => {
  const { kafka, pool, store, startRelay, drained } = await startService(db, t)
  const queue = kafka.queue<string>('pages')
  await inTransaction(pool, (tx) =>
    store.addMany(tx, queue, [...createBatch('cancelled', 700), ...createBatch('kept', 700)])
  )

  let hasCancelled: boolean | undefined
  const cancelling = intercept(pool, async (text, isDone) => {
    const isSecondClaim = !isDone && hasCancelled === undefined && /DELETE FROM .* AND batch = '/s.test(text)
    if (isSecondClaim) hasCancelled = await queue.cancel({ group: 'acme', batch: 'cancelled' })
  })
  startRelay(postgresStore(kafka, cancelling))
  await drained()

  const runs: string[] = []
  void queue.work(({ batch, value, headers }) => void runs.push(`${batch} ${value} ${headers.map(({ key }) => key)}`), {
    concurrency: 50
  })
  await soon(() => assert.equal(runs.at(-1), 'kept last odradek.message.id'))
  assert.deepEqual([hasCancelled, runs.length], [true, 701])
})

postgresTest('a refused job holds back the last job of its batch, even after it is discarded', async (db, t) => {
  const { kafka, pool, store, startRelay, drained } = await startService(db, t)
  const queue = kafka.queue<string>('pages')
  await queue.setUp()
  const ops = [{ name: 'max.message.bytes', value: '200000' }]
  await kafka.admin().incrementalAlterConfigs([{ type: 'TOPIC', name: 'pages.jobs', ops }])
  const large = (batch: string) => ({ value: 'x'.repeat(300_000), group: 'acme', batch })
  // The last job of `near` is in the same transaction of the relay as its refused job.
  for (const [batch, length] of [
    ['near', 2],
    ['far', 520]
  ] as const) {
    await inTransaction(pool, (tx) => store.addMany(tx, queue, [large(batch), ...createBatch(batch, length)]))
  }
  await inTransaction(pool, (tx) => store.addMany(tx, queue, createBatch('other', 1)))
  startRelay()
  const listLast = async () => {
    await drained()
    const jobs = await queue.listWaiting({ limit: 1000 })
    return jobs.flatMap(({ isLast, batch }) => (isLast ? batch : [])).sort()
  }
  await soon(async () => assert.deepEqual(await listLast(), ['other']))

  assert.equal(await store.discardRefused('all'), 2)
  await soon(async () => assert.equal((await queue.counts()).waiting, 524))
  assert.deepEqual(await listLast(), ['other'])
  assert.deepEqual(
    (await store.listRefused()).map(({ error }) => error.code),
    ['BATCH_INCOMPLETE', 'BATCH_INCOMPLETE']
  )

  await store.retryRefused('all')
  await soon(async () => assert.deepEqual(await listLast(), ['far', 'near', 'other']))
})
