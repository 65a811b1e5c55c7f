// One instance of the service of faults.e2e.ts: it changes accounts, relays the outbox, and handles records and jobs.
import { createRequire } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { backoff, onShutdown, string, topic } from '@odradek/client'
import { isDatabaseOutage, postgresStore } from '@odradek/outbox'
import { Kafka } from '@odradek/queue'
import type { TestClient } from './support.ts'

/** The relay is held there, so that a fault hits the few milliseconds that matter. */
const POINTS = {
  'after its claim': (text: string, isDone: boolean) => isDone && text.includes('positionText'),
  'after its commit in Kafka': (text: string, isDone: boolean) => !isDone && text.includes('AND batch = ')
}

export type Command = keyof typeof POINTS | 'resume' | 'stop writing'
export type Report = 'started' | 'sent' | 'held' | 'stopped writing'

const { brokers, sasl, connection, seed, accounts } = JSON.parse(process.argv[2])
const report = (what: Report) => process.connected && process.send?.(what)
const changes = topic('changes', { key: string(), value: string() })
const kafka = new Kafka({ brokers, sasl })
const pool = new (createRequire(import.meta.url)('pg').Pool)(connection)

let point: keyof typeof POINTS | undefined
let resumed = Promise.withResolvers<void>()
let isWriting = true

async function observe(text: string, isDone: boolean): Promise<void> {
  if (POINTS['after its commit in Kafka'](text, isDone)) report('sent')
  if (point === undefined || !POINTS[point](text, isDone)) return

  point = undefined
  resumed = Promise.withResolvers()
  report('held')
  await resumed.promise
}

const query = pool.query.bind(pool)
pool.query = async (statement: string | { text: string }, values?: unknown[]) => {
  const text = typeof statement === 'string' ? statement : statement.text
  await observe(text, false)
  const result = await query(statement as string, values)
  await observe(text, true)
  return result
}

const store = postgresStore(kafka, pool)
const mail = kafka.queue('mail', { value: string() })

let state = seed
function choose(count: number): number {
  state = (state * 48_271) % 2_147_483_647
  return state % count
}

async function changeAccount(): Promise<void> {
  const key = String(choose(accounts))
  const tx: TestClient = await pool.connect()
  try {
    await tx.query('BEGIN')
    // A frozen instance keeps its locks.
    const { rows } = await tx.query(
      `UPDATE accounts SET version = version + 1
       WHERE id = (SELECT id FROM accounts WHERE id = $1 FOR UPDATE SKIP LOCKED) RETURNING version`,
      [key]
    )
    for (const { version } of rows) {
      const value = `${key}/${version}/${choose(1e9)}`
      await tx.query('INSERT INTO changes (account, version, value) VALUES ($1, $2, $3)', [key, version, value])
      await store.send(tx, changes, { key, value })
      await store.add(tx, mail, value, choose(5) === 0 ? { delayMs: 500 } : {})
    }
    if (choose(8) === 0) await sleep(150 + choose(500))
    await tx.query(choose(10) === 0 ? 'ROLLBACK' : 'COMMIT')
  } finally {
    tx.release()
  }
}

async function write(): Promise<void> {
  while (isWriting) {
    await changeAccount().catch((error) => (isDatabaseOutage(error) ? undefined : Promise.reject(error)))
    await sleep(choose(400))
  }
}

const consumer = kafka.consumer({
  groupId: 'ledger',
  autoOffsetReset: 'earliest',
  isolationLevel: 'read_committed',
  sessionTimeoutMs: 6000,
  heartbeatIntervalMs: 1000
})
const running = [
  store.relay(),
  consumer.run(
    changes,
    store.once('ledger', async ({ key, value }, { tx }) => {
      await tx.query('INSERT INTO ledger (account, value) VALUES ($1, $2)', [key, value])
    }),
    { retry: backoff(5), deadLetter: 'changes.failed', timeoutMs: 30_000 }
  ),
  mail.work(
    store.once('mail', async ({ value }, { tx }) => {
      await tx.query('INSERT INTO mails (value) VALUES ($1)', [value])
    }),
    { concurrency: 3, attempts: 12, timeoutMs: 20_000 }
  )
]
const writing = Promise.all([write(), write()])

async function stopWriting(): Promise<void> {
  isWriting = false
  await writing
}

process.on('message', (command: Command) => {
  if (command === 'stop writing') void stopWriting().then(() => report('stopped writing'))
  else point = command === 'resume' ? undefined : command
  if (command === 'resume') resumed.resolve()
})
process.on('disconnect', () => process.exit(1))
process.channel?.unref()

onShutdown(async () => {
  await stopWriting()
  await kafka.close()
  await pool.end()
})
report('started')
await Promise.all(running)
