// A store on a new database and an embedded broker.
import { createRequire } from 'node:module'
import type { TestContext } from 'node:test'
import type { ConsumerRecord } from '@odradek/client'
import { type PostgresStoreOptions, postgresStore, type Queryable, schema } from '@odradek/outbox'
import { Kafka } from '@odradek/queue'
import { startKafka } from '../../packages/programs/odradek/src/index.ts'
import { PASSWORD, type TestDatabase } from '../support/postgres/instance.ts'

export interface TestClient extends Queryable {
  query(text: string, values?: unknown[]): Promise<{ rows: Record<string, unknown>[] }>
  release(): void
}

export interface TestPool extends Pick<TestClient, 'query'> {
  on(event: 'error', listener: () => void): void
  connect(): Promise<TestClient>
  end(): Promise<void>
}

const pg: { Pool: new (options: object) => TestPool } = createRequire(import.meta.url)('pg')

const CONFIG = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 }

export function openPool({ access, name }: TestDatabase, options: object = {}): TestPool {
  const address = {
    host: '127.0.0.1',
    port: access.sinkPort,
    database: name,
    user: access.sinkUser,
    password: PASSWORD
  }
  const pool = new pg.Pool({ ...address, ssl: false, ...options })
  pool.on('error', () => {})
  return pool
}

export async function inTransaction<T>(pool: TestPool, work: (tx: TestClient) => Promise<T>, end = 'COMMIT') {
  const tx = await pool.connect()
  try {
    await tx.query('BEGIN')
    const result = await work(tx)
    await tx.query(end)
    return result
  } catch (error) {
    await tx.query('ROLLBACK')
    throw error
  } finally {
    tx.release()
  }
}

export async function readCommitted(kafka: Kafka, topic: string): Promise<ConsumerRecord[]> {
  await using consumer = kafka.consumer({ isolationLevel: 'read_committed', fetchMaxWaitMs: 20 })
  const partitions = (await consumer.partitionsFor(topic)).map(({ partition }) => ({ topic, partition }))
  consumer.assign(partitions)
  consumer.seekToBeginning(partitions)
  const records: ConsumerRecord[] = []
  const ends = await kafka.admin().listOffsets(partitions.map((each) => ({ ...each, spec: 'latest' as const })))
  for (const each of partitions) {
    const end = ends.get(`${topic}-${each.partition}`)?.offset as number
    while ((await consumer.position(each)) < end) records.push(...(await consumer.poll({ timeoutMs: 20 })))
  }
  return records
}

export async function startService(
  database: TestDatabase,
  context: TestContext,
  { broker: brokerOptions, ...options }: PostgresStoreOptions & { broker?: Parameters<typeof startKafka>[0] } = {}
) {
  const stack = new AsyncDisposableStack()
  context.after(() => stack.disposeAsync())
  const broker = stack.use(await startKafka({ config: CONFIG, ...brokerOptions }))
  const warnings: string[] = []
  const logger = { warn: (message: string) => void warnings.push(message) }
  const login = brokerOptions?.secure ? broker.clientOptions('superuser') : { brokers: broker.bootstrapServers }
  const kafka = stack.use(new Kafka({ ...login, logger }))
  const pool = stack.adopt(openPool(database), (each) => each.end())
  await database.sql(schema)
  const store = postgresStore(kafka, pool, options)

  /** Returns the function that stops the relay. */
  const startRelay = (of = store): (() => Promise<void>) => {
    const stopping = new AbortController()
    const running = of.relay({ signal: stopping.signal })
    const stop = (): Promise<void> => {
      stopping.abort()
      return running
    }
    stack.defer(stop)
    return stop
  }

  const read = (topic: string) => readCommitted(kafka, topic)
  const drained = () => database.shows('SELECT count(*) FROM odradek.odradek_outbox WHERE NOT is_parked', ['0'])
  return { stack, broker, kafka, pool, store, warnings, startRelay, read, drained }
}

export const EXPIRE_LEASE = 'UPDATE odradek.odradek_relay SET until = now()'

/** `step` runs before each script of a relay, and again before its response arrives. */
export function intercept(pool: TestPool, step: (text: string, isDone: boolean) => unknown): TestPool {
  const query = async ({ text }: { text: string }) => {
    await step(text, false)
    const result = await pool.query(text)
    await step(text, true)
    return result
  }
  return Object.assign(Object.create(pool), { query })
}
