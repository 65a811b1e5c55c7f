// Each party starts a worker, and returns the function that adds a job in the caller's transaction.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { postgresStore } from '@odradek/outbox'
import { Kafka } from '@odradek/queue'
import type { TestClient, TestPool } from '../../test/outbox/support.ts'

export interface Order {
  readonly id: number
  readonly email: string
  readonly cents: number
}

export interface Setup {
  readonly name: PartyName
  /** Its node_modules has the peers. */
  readonly folder: string
  readonly url: string
  readonly brokers: string
}

export type PartyName = 'Odradek' | 'pg-boss' | 'Graphile' | 'Graphile-batched'
type Add = (tx: TestClient, order: Order) => Promise<unknown>
type Start = (setup: Setup, pool: TestPool, handle: (order: Order) => void) => Promise<Add>

const CONCURRENCY = 10
const BATCH = 500

export const load = ({ folder }: Setup, name: string) => createRequire(join(folder, 'package.json'))(name)

const startOdradek: Start = async ({ brokers }, pool, handle) => {
  const kafka = new Kafka({ brokers })
  const store = postgresStore(kafka, pool)
  const mail = kafka.queue<Order>('mail')
  await Promise.all([pool.query(store.schema), mail.setUp()])
  void store.relay()
  void mail.work(({ value }) => handle(value), { concurrency: CONCURRENCY })
  return (tx, order) => store.add(tx, mail, order)
}

const startBoss: Start = async (setup, _pool, handle) => {
  const boss = new (load(setup, 'pg-boss').PgBoss)({ connectionString: setup.url })
  await boss.start()
  await boss.createQueue('mail')
  const options = { batchSize: BATCH, burstWhenBatchFull: true, pollingIntervalSeconds: 0.5 }
  await boss.work('mail', options, async (jobs: { data: Order }[]) => {
    for (const { data } of jobs) handle(data)
  })
  return (tx, order) => boss.send('mail', order, { db: { executeSql: tx.query.bind(tx) } })
}

function startGraphile(worker: object): Start {
  return async (setup, _pool, handle) => {
    const { run, Logger } = load(setup, 'graphile-worker')
    await run({
      connectionString: setup.url,
      concurrency: CONCURRENCY,
      logger: new Logger(() => () => {}),
      taskList: { mail: handle },
      preset: { worker }
    })
    return (tx, order) => tx.query("SELECT 1 FROM graphile_worker.add_job('mail', $1)", [order])
  }
}

export const PARTIES: Record<PartyName, Start> = {
  Odradek: startOdradek,
  'pg-boss': startBoss,
  Graphile: startGraphile({}),
  'Graphile-batched': startGraphile({ localQueue: { size: BATCH }, completeJobBatchDelay: 50 })
}
