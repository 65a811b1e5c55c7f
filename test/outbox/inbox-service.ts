// A broker, a client and a store on one test database. The table `effects` has a row for each write of a handler.
import { createRequire } from 'node:module'
import { postgresStore } from '@odradek/outbox'
import { Kafka } from '@odradek/queue'
import { startKafka } from '../../packages/programs/odradek/src/index.ts'
import { PASSWORD, type TestDatabase } from '../support/postgres/server.ts'

const pg = createRequire(import.meta.url)('pg')
const silent = { debug() {}, info() {}, warn() {}, error() {} }

export function connectionOptions({ access, name }: TestDatabase) {
  return { host: '127.0.0.1', port: access.sinkPort, database: name, user: access.sinkUser, password: PASSWORD }
}

export async function startService(database: TestDatabase, topics: readonly string[] = []) {
  const stack = new AsyncDisposableStack()
  const broker = stack.use(await startKafka({ topics, logLevel: 'OFF' }))
  const pool = new pg.Pool(connectionOptions(database))
  stack.defer(() => pool.end())
  const kafka = stack.use(new Kafka({ bootstrapServers: broker.bootstrapServers, logger: silent }))
  const store = postgresStore(kafka, pool)
  await database.sql(`${store.schema}; CREATE TABLE effects (id serial PRIMARY KEY, note text NOT NULL)`)

  return {
    broker,
    kafka,
    pool,
    store,
    producer: kafka.producer(),
    consumer: (groupId: string) => kafka.consumer({ groupId, autoOffsetReset: 'earliest' }),
    effects: () => database.sql('SELECT note FROM effects ORDER BY note'),
    [Symbol.asyncDispose]: () => stack.disposeAsync()
  }
}

export function write(tx: { query(text: string, values: unknown[]): unknown }, note: unknown): unknown {
  return tx.query('INSERT INTO effects (note) VALUES ($1)', [String(note)])
}
