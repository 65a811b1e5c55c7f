// Messages are delivered in a seeded order, with faults before and inside their handlers. The model is the set of
// committed messages and each one's lost transactions. It predicts whether a delivery succeeds, waits or uses an attempt.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import type { ConsumerRecord } from '@odradek/client'
import { postgresStore } from '@odradek/outbox'
import type { PlainClient } from '../../packages/libraries/outbox/src/connection.ts'
import { postgresTest } from '../support/postgres/server.ts'
import { connectionOptions, startService, write } from './inbox-service.ts'

const pg = createRequire(import.meta.url)('pg')
const COUNT = 8
const LEVELS = [undefined, 'repeatable read', 'serializable'] as const
/** Each pair starts and ends a condition in which no handler can start. */
const OUTAGES = {
  quota: ['ALTER ROLE ROLE_NAME CONNECTION LIMIT 0', 'ALTER ROLE ROLE_NAME CONNECTION LIMIT -1'],
  login: ['ALTER ROLE ROLE_NAME NOLOGIN', 'ALTER ROLE ROLE_NAME LOGIN'],
  permission: [
    'REVOKE INSERT ON odradek.odradek_inbox FROM ROLE_NAME',
    'GRANT INSERT ON odradek.odradek_inbox TO ROLE_NAME'
  ],
  migration: ['ALTER TABLE odradek.odradek_inbox RENAME TO away', 'ALTER TABLE odradek.away RENAME TO odradek_inbox']
}
const FAULTS: Record<string, (tx: Pick<PlainClient, 'query'>, timeOut: () => void) => unknown> = {
  throws: () => Promise.reject(new Error('planted')),
  ignores: (tx) => tx.query('SELECT 1 / 0').catch(() => {}),
  disconnects: (tx) => tx.query('SELECT pg_terminate_backend(pg_backend_pid())'),
  overdue: (_, timeOut) => new Promise(timeOut)
}
const STEPS = [...Object.keys(OUTAGES), ...Object.keys(FAULTS), ...Array(5).fill('disconnects'), 'none']
/** The trigger runs during the commit, with the setting that the commit uses. */
const REQUIRE_DURABLE = `CREATE FUNCTION durable() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    ASSERT current_setting('synchronous_commit') <> 'off'; RETURN NULL; END $$;
  CREATE CONSTRAINT TRIGGER durable AFTER INSERT ON effects INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION durable()`

const toOutcome = (error: unknown) => (Object(error)[Symbol.for('odradek.outage')] ? 'waits' : 'fails')

for (const seed of (process.env.SEEDS ?? '1,2').split(',').map(Number)) {
  postgresTest(`each message commits once, and only its own faults use attempts, seed ${seed}`, async (database) => {
    await using service = await startService(database, ['orders'])
    await using stack = new AsyncDisposableStack()
    const role = `role_${database.name}`
    await database.sql(`CREATE ROLE ${role} LOGIN PASSWORD '${connectionOptions(database).password}';
      GRANT ALL ON ALL TABLES IN SCHEMA public TO ${role}; GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO ${role};
      GRANT USAGE ON SCHEMA odradek TO ${role}; GRANT ALL ON ALL TABLES IN SCHEMA odradek TO ${role};
      ALTER ROLE ${role} SET synchronous_commit = off; ALTER ROLE ${role} SET lock_timeout = '7s'; ${REQUIRE_DURABLE}`)
    // Each delivery logs in again.
    const pool = new pg.Pool({ ...connectionOptions(database), user: role, maxUses: 1 })
    stack.defer(() => pool.end())

    const records: ConsumerRecord[] = []
    const reader = service.consumer('ledger')
    await service.producer.sendBatch(
      'orders',
      Array.from({ length: COUNT }, (_, n) => ({ value: String(n) }))
    )
    reader.assign([{ topic: 'orders', partition: 0 }])
    while (records.length < COUNT) records.push(...(await reader.poll({ timeoutMs: 100 })))

    let state = seed
    const choose = (count: number): number => {
      state = (state * 48_271) % 2_147_483_647
      return state % count
    }
    const isolationLevel = LEVELS[seed % LEVELS.length]
    const handler = postgresStore(service.kafka, pool).once(
      'ledger',
      async (record: ConsumerRecord, { tx, step, timeOut }: Context & { tx: PlainClient }) => {
        const { rows } = await tx.query(
          "SELECT current_setting('transaction_isolation') a, current_setting('lock_timeout') b"
        )
        assert.deepEqual(rows, [{ a: isolationLevel ?? 'read committed', b: '7s' }])
        await write(tx, record.value)
        await FAULTS[step]?.(tx, timeOut)
      },
      { isolationLevel }
    )
    type Context = { signal: AbortSignal; attempt: number; step: string; timeOut(): void }
    const deliver = (index: number, step: string) => {
      const timeout = new AbortController()
      const timeOut = () => timeout.abort(new DOMException('overdue', 'TimeoutError'))
      return handler(records[index], { signal: timeout.signal, attempt: 1, step, timeOut } as never).then(
        () => 'done',
        toOutcome
      )
    }

    const committed = new Set<string>()
    const losses = Array<number>(COUNT).fill(0)
    for (let round = 0; round < 50; round++) {
      const [index, step] = [choose(Math.min(COUNT, committed.size + 2)), STEPS[choose(STEPS.length)]]
      const outage = OUTAGES[step as keyof typeof OUTAGES]?.map((text) => text.replace('ROLE_NAME', role))
      let expected = 'fails'
      if (outage) expected = 'waits'
      else if (step === 'none' || committed.has(String(index))) expected = 'done'
      else if (step === 'disconnects' && ++losses[index] <= 3) expected = 'waits'
      if (expected === 'done') committed.add(String(index))

      if (outage) await database.sql(outage[0])
      assert.equal(await deliver(index, step), expected, `round ${round}: ${step} for message ${index}`)
      if (outage) await database.sql(outage[1])
      assert.deepEqual(await service.effects(), [...committed].sort())
    }

    for (const index of records.keys()) assert.equal(await deliver(index, 'none'), 'done')
    assert.deepEqual(
      await service.effects(),
      records.map(({ value }) => String(value))
    )
  })
}
