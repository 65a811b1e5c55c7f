// What the parts of the service share. Each part is a program that runs with either release, so it imports only `pg`
// and the public entry points. The steps in ../steps.ts lead from the latest release's programs to these.
import { createRequire } from 'node:module'
import { json, Kafka, string, topic } from 'odradek'
import { postgresStore } from 'odradek/postgres'
import type { TestPool } from '../../../outbox/support.ts'
import type { Order, Output } from '../outputs.ts'

const pg: { Pool: new (options: object) => TestPool } = createRequire(import.meta.url)('pg')

/** `instance` is unique for each process. */
export const { instance, login, database } = JSON.parse(process.env.SERVICE_SETTINGS ?? '')
export const kafka = new Kafka(login)
export const pool = new pg.Pool(database)
export const store = postgresStore(kafka, pool)

const text = { key: string(), value: string() }
export const orders = topic('orders', { key: string(), value: json<Order>() })
export const payments = topic('payments', { key: string(), value: json<number>() })
export const clicks = topic('clicks', text)
export const receipts = topic('receipts', text)
export const totals = topic('totals', text)
export const charges = kafka.queue<Order>('charges', { partitions: 2 })

/** Stores a result for the comparison. `orderId` shows how far the output has come. */
export async function note(
  output: Output,
  { key, value, orderId }: { key: unknown; value: unknown; orderId?: unknown },
  transaction: Pick<TestPool, 'query'> = pool
): Promise<void> {
  const sql = 'INSERT INTO results (output, instance, key, value, order_id) VALUES ($1, $2, $3, $4, $5)'
  await transaction.query(sql, [output, instance, String(key), String(value), orderId])
}

export const reportReady = (): void => console.log('The part is ready.')

export async function close(): Promise<void> {
  await kafka.close()
  await pool.end()
}
