// A full disk and too many connections, as an outage and as the fault of one message.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import type { ConsumerRecord } from '@odradek/client'
import { postgresStore } from '@odradek/outbox'
import { postgresTest } from '../support/postgres/server.ts'
import { connectionOptions, startService, write } from './inbox-service.ts'

const pg = createRequire(import.meta.url)('pg')
const WAITS = Array<string>(8).fill('waits')
const GIVES_UP = ['waits', 'waits', 'waits', 'fails', 'fails']
/** The inbox has room for a claim, as a page of a real table often has. */
const FULL_DISK = `CREATE TABLE disk (is_full boolean); INSERT INTO disk VALUES (false);
  CREATE FUNCTION extend() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF (TABLE disk) OR to_jsonb(NEW) ->> 'note' = 'huge' THEN RAISE disk_full; END IF; RETURN NEW; END $$;
  CREATE TRIGGER extend BEFORE INSERT ON effects FOR EACH ROW EXECUTE FUNCTION extend();
  CREATE TRIGGER extend BEFORE INSERT ON odradek.odradek_inbox FOR EACH ROW WHEN (length(NEW.result) > 8192) EXECUTE FUNCTION extend()`

async function receive({ producer, consumer }: Awaited<ReturnType<typeof startService>>): Promise<ConsumerRecord> {
  await producer.send('orders', { value: 'a' })
  return new Promise((resolve) => void consumer('reader').run('orders', resolve))
}

async function deliver(times: number, handle: (context: { signal: AbortSignal; attempt: number }) => Promise<unknown>) {
  const outcomes: string[] = []
  while (outcomes.length < times) {
    const outcome = await handle({ signal: new AbortController().signal, attempt: 1 }).then(
      () => 'done',
      (error) => (error[Symbol.for('odradek.outage')] ? 'waits' : 'fails')
    )
    outcomes.push(outcome)
  }
  return outcomes
}

postgresTest(
  'a full disk uses no attempt, but a message that fills it does',
  async (database) => {
    await using service = await startService(database, ['orders'])
    const record = await receive(service)
    await database.sql(FULL_DISK)
    const [small, huge] = ['small', 'huge'].map((note) => service.store.once(note, (_, { tx }) => write(tx, note)))

    assert.deepEqual(await deliver(5, (context) => huge(record, context)), GIVES_UP)
    await database.sql('UPDATE disk SET is_full = true')
    assert.deepEqual(await deliver(8, (context) => small(record, context)), WAITS)
    await database.sql('UPDATE disk SET is_full = false')
    assert.deepEqual(await deliver(1, (context) => small(record, context)), ['done'])
    assert.deepEqual(await service.effects(), ['small'])
    assert.deepEqual(await database.sql('SELECT reader FROM odradek.odradek_inbox WHERE isfinite(at)'), ['small'])
  },
  [{}, { isPooled: true }]
)

postgresTest('a lack of connections uses no attempt, but a message that takes them all does', async (database) => {
  await using service = await startService(database, ['orders'])
  await using stack = new AsyncDisposableStack()
  const record = await receive(service)
  const options = { ...connectionOptions(database), user: 'limited' }
  await database.sql(`CREATE ROLE limited LOGIN PASSWORD '${options.password}' CONNECTION LIMIT 3;
    GRANT USAGE ON SCHEMA odradek TO limited; GRANT ALL ON odradek.odradek_inbox TO limited`)
  const pool = new pg.Pool({ ...options, max: 1 })
  stack.defer(() => pool.end())
  const open = async (count: number): Promise<void> => {
    await using clients = new AsyncDisposableStack()
    for (let n = 0; n < count; n++) await clients.adopt(new pg.Client(options), (each) => each.end()).connect()
  }
  const store = postgresStore(service.kafka, pool)
  const [modest, greedy] = [1, 3].map((count) => store.once(`opens ${count}`, () => open(count)))

  assert.deepEqual(await deliver(5, (context) => greedy(record, context)), GIVES_UP)
  // The server rejects further logins, and the pool keeps its connection.
  await pool.query('SELECT 1')
  await database.sql('ALTER ROLE limited CONNECTION LIMIT 1')
  assert.deepEqual(await deliver(8, (context) => modest(record, context)), WAITS)
  await database.sql('ALTER ROLE limited CONNECTION LIMIT 3')
  assert.deepEqual(await deliver(1, (context) => modest(record, context)), ['done'])
})
