// The service process of one party. It places orders and handles their jobs, or drains a backlog.
import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { postgresStore } from '@odradek/outbox'
import { Kafka } from '@odradek/queue'
import { inTransaction, type TestPool } from '../../test/outbox/support.ts'
import { load, PARTIES, type Setup } from './parties.ts'

export interface Load {
  readonly writers: number
  readonly orders: number
  readonly pauseMs: number
}

const BACKLOG = 1_000_000
const STEPS = 10

const setup: Setup = JSON.parse(process.argv[2])
const pool: TestPool = new (load(setup, 'pg').Pool)({ connectionString: setup.url, max: 12 })
const handledAt = new Map<number, number>()
const add = await PARTIES[setup.name](setup, pool, ({ id }) => void handledAt.set(id, performance.now()))
let nextId = 0

/** Resolves to the delays from commit to handler, when every job has run. */
async function placeOrders({ writers, orders, pauseMs }: Load): Promise<number[]> {
  const committedAt = new Map<number, number>()
  const end = nextId + orders
  const write = async (): Promise<void> => {
    while (nextId < end) {
      const order = { id: nextId++, email: 'ann@example.com', cents: 4500 }
      await inTransaction(pool, async (tx) => {
        await tx.query('INSERT INTO orders VALUES ($1, $2, $3)', [order.id, order.email, order.cents])
        await add(tx, order)
      })
      committedAt.set(order.id, performance.now())
      if (pauseMs > 0) await setTimeout(pauseMs)
    }
  }

  handledAt.clear()
  await Promise.all(Array.from({ length: writers }, write))
  while (handledAt.size < orders) await setTimeout(20)
  // The completion of the last jobs belongs to this round.
  await setTimeout(100)
  return [...committedAt].map(([id, atMs]) => (handledAt.get(id) ?? assert.fail(`order ${id} is lost`)) - atMs)
}

/** The running relay sees all rows at once, because they commit together. */
async function drain(): Promise<object[]> {
  await using kafka = new Kafka({ brokers: setup.brokers })
  await kafka.admin().createTopics([{ name: 'backlog', numPartitions: 1 }])
  await inTransaction(pool, async (tx) => {
    await postgresStore(kafka, pool).send(tx, 'backlog', { key: '0', value: 'x'.repeat(100) })
    await tx.query(`INSERT INTO odradek.odradek_outbox (id, topic, key, value, headers)
      SELECT gen_random_uuid(), topic, n::text::bytea, value, headers FROM odradek.odradek_outbox, generate_series(2, ${BACKLOG}) n`)
  })

  const consumer = kafka.consumer()
  const readEnd = async () => [...(await consumer.endOffsets([{ topic: 'backlog', partition: 0 }])).values()][0]
  const steps: object[] = []
  for (let rows = BACKLOG / STEPS; rows <= BACKLOG; rows += BACKLOG / STEPS) {
    const startMs = performance.now()
    while ((await readEnd()) < rows) await setTimeout(50)
    const { rss, heapUsed } = process.memoryUsage()
    const ms = Math.round(performance.now() - startMs)
    steps.push({ rows, ms, 'RSS MB': Math.round(rss / 1e6), 'heap MB': Math.round(heapUsed / 1e6) })
  }
  while ((await pool.query('SELECT FROM odradek.odradek_outbox LIMIT 1')).rows.length > 0) await setTimeout(50)
  return steps
}

await pool.query('CREATE TABLE orders (id integer PRIMARY KEY, email text, cents integer)')
process.on('message', async (request: Load | 'drain') => {
  process.send?.(await (request === 'drain' ? drain() : placeOrders(request)))
})
process.send?.('ready')
