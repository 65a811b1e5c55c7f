// The inbox rows of handled messages, and a broker that delivers all of them again. A row's key is a hash of the
// message's identity, so there is one message for each kind of identity, and a job for each form of a stored result.
import assert from 'node:assert/strict'
import { cpSync, rmSync } from 'node:fs'
import { postgresStore } from '@odradek/outbox'
import type { Message } from '@odradek/queue/internal'
import { eventually } from '@odradek/testkit'
import { type HandlerContext, retryTopics } from 'odradek'
import { inTransaction, type TestPool } from '../../../outbox/support.ts'
import { postgresPrograms, toolchain } from '../../../support/toolchains.ts'
import { archived, withPortableStack } from '../archive.ts'
import { readJson, writeJson } from '../format.ts'
import { startNode, type TestNode } from '../test-node.ts'
import { createTables, restoreTables } from './database.ts'

const WAIT_MS = 60_000
/** Longer than a worker needs to stop, and shorter than the minute by which `verify` advances the clock. */
const RETRY_MS = 5000
const RECORDS = ['retried', 'plain', 'Zoë', '', 'null', 'relayed']
const JOBS = ['retried job', 'job', 'job with an id', 'job without a result', 'relayed job']
const RESULTS = ['job.csv', 'job with an id.csv', null]

const openQueue = ({ kafka }: TestNode) =>
  kafka.queue<string, string | null>('exports', { partitions: 1, results: { retentionMs: Infinity } })

export const inbox = archived({
  name: 'inbox',
  title: 'no handled record or job is handled again, and a job gets its stored result',

  async record() {
    await using database = await createTables()
    const tickets = await sendMessages(database.pool)
    writeJson('tickets.json', tickets)

    // Only a copy of the broker learns that the messages were handled.
    cpSync('data', 'copy', { recursive: true })
    {
      await using node = await startNode({ dataDir: 'copy' })
      const handled = await handleMessages(node, database.pool, RECORDS.length + JOBS.length)
      assert.deepEqual(handled, [...RECORDS, ...JOBS].sort())
    }
    rmSync('copy', { recursive: true })
    database.saveTables()
  },

  async verify(_, t) {
    if (toolchain(t, 'PostgreSQL', postgresPrograms) === undefined) return

    await using database = await restoreTables()
    await using node = await startNode({ dataDir: 'data' })
    // These equal two handled messages in all but their identity.
    await node.producer.send('orders', { key: 'a', value: 'plain' })
    await openQueue(node).add('job')

    assert.deepEqual(await handleMessages(node, database.pool, RECORDS.length + JOBS.length + 2), ['job', 'plain'])
    assert.deepEqual(
      await Promise.all(readJson<string[]>('tickets.json').map((ticket) => openQueue(node).status(ticket))),
      RESULTS.map((result) => ({ state: 'completed', result }))
    )
  }
})

/** Returns the tickets of the jobs that have a result. */
async function sendMessages(pool: TestPool): Promise<string[]> {
  await using node = await startNode({ dataDir: 'data' })
  const queue = openQueue(node)
  const store = postgresStore(node.kafka, pool)
  await node.admin.createTopics(['orders', 'orders.failed'])

  await node.producer.send('orders', { key: 'a', value: 'retried' })
  await queue.add('retried job')
  await runUntil(
    node,
    () => Promise.reject(withPortableStack(new Error('the database is down'))),
    async () => assert.deepEqual([(await node.read('orders.retry.1')).length, (await queue.counts()).delayed], [1, 1])
  )

  await node.producer.sendBatch('orders', [
    { key: 'a', value: 'plain' },
    { value: 'Zoë' },
    { key: '', value: '' },
    { key: 'a', value: null }
  ])
  const tickets = [
    await queue.submit('job'),
    await queue.submit('job with an id', { id: 'a' }),
    await queue.submit('job without a result')
  ]

  await inTransaction(pool, async (tx) => {
    await store.send(tx, 'orders', { key: 'b', value: 'relayed' })
    await store.add(tx, queue, 'relayed job')
  })
  void store.relay()
  await eventually(async () => assert.deepEqual((await pool.query('TABLE odradek.odradek_outbox')).rows, []), WAIT_MS)
  return tickets
}

/** Waits for `count` deliveries, and returns the values of those that the inbox has passed to its handler. */
async function handleMessages(node: TestNode, pool: TestPool, count: number): Promise<string[]> {
  const handled: string[] = []
  const handleOnce = postgresStore(node.kafka, pool).once('billing', ({ value }: Message) => {
    handled.push(String(value))
    return value === 'job without a result' ? null : `${value}.csv`
  })
  let delivered = 0
  await runUntil(
    node,
    (message, context) => handleOnce(message, context).finally(() => delivered++),
    () => assert.equal(delivered, count)
  )
  return handled.sort()
}

type Handler = (message: Message, context: HandlerContext) => Promise<string | null>

/** Runs a consumer and a worker until `check` passes. */
async function runUntil(node: TestNode, handler: Handler, check: () => unknown): Promise<void> {
  const stopping = new AbortController()
  const { signal } = stopping
  await using consumer = node.kafka.consumer({ groupId: 'billing', autoOffsetReset: 'earliest' })
  const retry = retryTopics({ delaysMs: [RETRY_MS], create: true })
  const running = Promise.all([
    consumer.run('orders', handler, { signal, retry, deadLetter: 'orders.failed' }),
    openQueue(node).work(handler, { signal, backoff: { initialMs: RETRY_MS, maxMs: RETRY_MS } })
  ])
  await Promise.race([running, eventually(check, WAIT_MS)]).finally(() => stopping.abort())
  await running
}
