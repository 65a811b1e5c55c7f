// Writers commit, roll back and commit late, and some of their records are too large for the topic. Relays lose
// statements and responses, freeze, are replaced, and time out under a quota. An operator discards refused records. The
// model is the list of committed values of each key. The seed chooses the steps, but not the timing of the servers.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { postgresStore } from '@odradek/outbox'
import { postgresTest } from '../support/postgres/server.ts'
import { EXPIRE_LEASE, intercept, startService, type TestClient } from './support.ts'

const KEYS = ['a', 'b', 'c', 'd', 'e']
const STEPS = 300
const RECORD_BYTES_MAX = 6000
/** Short windows and timeouts let a quota cause timeouts within seconds. */
const BROKER = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1, 'quota.window.num': 2 }
const PRODUCER = { requestTimeoutMs: 700, deliveryTimeoutMs: 700 }

const isRefused = (value: string): boolean => value.length > RECORD_BYTES_MAX
const shorten = (value: unknown): string => String(value).trimEnd()

for (const seed of (process.env.SEEDS ?? '1,2,3').split(',').map(Number)) {
  postgresTest(`every committed record arrives once and in order, seed ${seed}`, async (database, context) => {
    const { kafka, pool, store, startRelay, read, drained } = await startService(database, context, {
      broker: { config: BROKER }
    })
    const admin = kafka.admin()
    await admin.createTopics([
      { name: 'orders', numPartitions: 2, configs: { 'max.message.bytes': `${RECORD_BYTES_MAX}` } }
    ])
    let state = seed
    const choose = (count: number): number => {
      state = (state * 48_271) % 2_147_483_647
      return state % count
    }
    const setQuota = () =>
      admin.alterClientQuotas([
        { entity: { 'client-id': null }, ops: { producer_byte_rate: 20_000 * (1 + choose(3)) } }
      ])

    let hasFaults = true
    const faulty = intercept(pool, async () => {
      const fault = hasFaults ? choose(60) : -1
      if (fault === 0 || fault === 1) await pool.query(EXPIRE_LEASE)
      if (fault === 0) throw new Error('The connection is lost')
      if (fault === 1) await sleep(400)
    })
    const start = () => startRelay(postgresStore(kafka, faulty, { producer: PRODUCER }))
    const stops = [start(), start(), start()]

    const committed = new Map(KEYS.map((key) => [key, [] as string[]]))
    const discarded = new Set<string>()
    const discard = async (): Promise<number> => {
      const refused = await store.listRefused()
      for (const { value } of refused) assert.ok(isRefused(String(value)), `${shorten(value)} is refused`)
      for (const { value } of refused) discarded.add(String(value))
      return store.discardRefused(refused.map(({ id }) => id))
    }
    /** A key's records arrive up to its first refused record that is not discarded. */
    const check = async (): Promise<void> => {
      await drained()
      const records = await read('orders')
      for (const [key, values] of committed) {
        const kept = values.filter((value) => !discarded.has(value))
        const expected = kept.some(isRefused) ? kept.slice(0, kept.findIndex(isRefused)) : kept
        const arrived = records.filter((each) => String(each.key) === key).map(({ value }) => shorten(value))
        assert.deepEqual(arrived, expected.map(shorten))
      }
    }

    const open = new Map<string, { tx: TestClient; value: string }>()
    for (let step = 0; step < STEPS || open.size > 0; step++) {
      // The first key's transactions stay open for much longer.
      const key = KEYS[choose(40) === 0 ? 0 : 1 + choose(KEYS.length - 1)]
      const bytes = choose(15) === 0 ? RECORD_BYTES_MAX + 1 : choose(3000)
      const { tx, value } = open.get(key) ?? { tx: await pool.connect(), value: String(step).padEnd(bytes) }
      if (open.delete(key)) {
        const isCommitted = choose(5) > 0
        await tx.query(isCommitted ? 'COMMIT' : 'ROLLBACK')
        if (isCommitted) committed.get(key)?.push(value)
      } else if (step < STEPS) {
        await tx.query('BEGIN')
        await store.send(tx, 'orders', { key, value })
        open.set(key, { tx, value })
      }
      if (!open.has(key)) tx.release()

      if (choose(50) === 0) {
        void stops.shift()?.()
        stops.push(start())
      }
      if (choose(60) === 0) await discard()
      if (choose(100) === 0 && seed % 3 !== 0) await setQuota()
      await sleep(choose(15))
    }

    // The quota stays, so the backlog must get through it.
    hasFaults = false
    await database.sql(EXPIRE_LEASE)
    await check()
    while ((await discard()) > 0) await drained()
    await check()
    assert.deepEqual(await database.sql('SELECT count(*) FROM odradek.odradek_outbox'), ['0'])
  })
}
