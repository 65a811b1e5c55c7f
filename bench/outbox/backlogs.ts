// node bench/outbox/backlogs.ts [quota] [refused] [open]: how the relay drains a backlog under a quota, with a tenth of
// the rows refused, and beside an open transaction. The table is never analyzed or vacuumed.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { postgresStore } from '@odradek/outbox'
import { Kafka } from '@odradek/queue'
import { inTransaction, openPool } from '../../test/outbox/support.ts'
import { freePort, startBroker } from '../../test/support/brokers.ts'
import { Server, TestDatabase } from '../../test/support/postgres/instance.ts'
import { postgresPrograms } from '../../test/support/toolchains.ts'
import { cpuSeconds, median } from '../support.ts'

const QUOTA = 102_400
/** A client may use this much of its quota at once. */
const BURST_SECONDS = 10

await using stack = new AsyncDisposableStack()
const server = stack.use(new Server(postgresPrograms(), await freePort()))
await server.start('fsync=on', 'shared_buffers=128MB', 'wal_level=replica')
const postgres = Number.parseInt(readFileSync(join(server.folder, 'data/postmaster.pid'), 'utf8'), 10)
const database = stack.use(new TestDatabase(server, 'postgres'))
const pool = stack.adopt(openPool(database, { idleTimeoutMillis: 0 }), (each) => each.end())
const broker = stack.use(await startBroker())
const kafka = stack.use(new Kafka({ brokers: broker.bootstrapServers, logger: {} }))
const store = postgresStore(kafka, pool, { notify: false })
await pool.query(store.schema)
await kafka.admin().createTopics(['orders', { name: 'customers', configs: { 'cleanup.policy': 'compact' } }])

/** A refused row goes to a compacted topic without a key. */
async function drain(rows: number, { valueBytes = 100, hasRefused = false } = {}) {
  const isRefused = `${hasRefused} AND n % 10 = 0`
  const [last] = await database.sql(`WITH added AS (INSERT INTO odradek.odradek_outbox (id, topic, key, value, headers)
    SELECT gen_random_uuid(), CASE WHEN ${isRefused} THEN 'customers' ELSE 'orders' END,
      CASE WHEN NOT (${isRefused}) THEN n::text::bytea END, repeat('x', ${valueBytes})::bytea, '[]'
    FROM generate_series(1, ${rows}) n RETURNING position) SELECT max(position) FROM added`)

  const readCpu = () => [
    cpuSeconds(postgres),
    cpuSeconds(broker.pid),
    (process.cpuUsage().user + process.cpuUsage().system) / 1e6
  ]
  const before = readCpu()
  const startMs = performance.now()
  const stop = new AbortController()
  const running = store.relay({ signal: stop.signal })
  const isUnsent = `SELECT 1 FROM odradek.odradek_outbox WHERE NOT is_parked AND position = ${last}`
  while ((await database.sql(`SET enable_seqscan = off; ${isUnsent}`)).length > 0) await setTimeout(20)
  const seconds = (performance.now() - startMs) / 1000
  const cpu = readCpu().map((each, index) => each - before[index])
  stop.abort()
  await running
  return { seconds, postgres: cpu[0], cpu: cpu[0] + cpu[1] + cpu[2] }
}

const clear = () => database.sql('TRUNCATE odradek.odradek_outbox')
const setQuota = (rate: number | null) =>
  kafka.admin().alterClientQuotas([{ entity: { 'client-id': null }, ops: { producer_byte_rate: rate } }])

const PARTS: Record<string, () => Promise<void>> = {
  async refused() {
    const rates: number[][] = [[], []]
    for (let round = 0; round < 3; round++) {
      for (const [index, healthy] of [10_000, 9000].entries()) {
        await clear()
        rates[index].push(healthy / (await drain(10_000, { hasRefused: index === 1 })).seconds)
      }
    }
    const [usual, beside] = rates.map((each) => Math.round(median(each)))
    console.log(
      `Healthy rows a second: ${usual}, and ${beside} with a tenth refused (${Math.round((100 * beside) / usual)}%)`
    )
  },

  async open() {
    for (const rows of [15_000, 150_000]) {
      await clear()
      const used = await inTransaction(pool, (tx) => tx.query('SELECT pg_current_xact_id()').then(() => drain(rows)))
      console.log(
        `${rows} rows beside an open transaction: ${used.cpu.toFixed(2)} CPU s, of which PostgreSQL ${used.postgres.toFixed(2)}`
      )
    }
  },

  async quota() {
    const [rows, valueBytes] = [500, 8192]
    await clear()
    await setQuota(QUOTA)
    const { seconds } = await drain(rows, { valueBytes })
    await setQuota(null)
    const share = ((rows * valueBytes) / QUOTA - BURST_SECONDS) / seconds
    console.log(
      `${rows} rows under a quota: ${seconds.toFixed(1)} s, or ${Math.round(100 * share)}% of its rate after the burst`
    )
  }
}

const parts = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(PARTS)
if (parts.some((part) => !(part in PARTS))) throw new Error('The parts are quota, refused and open')
await drain(10_000, { hasRefused: true })
for (const part of parts) await PARTS[part]()
