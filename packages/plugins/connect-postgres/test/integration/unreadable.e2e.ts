// Tables that the source's role may not read, and a publication that omits deletes. Each test follows the advice.
import assert from 'node:assert/strict'
import { postgresTest, type Setup, type TestDatabase } from '../../../../../test/support/postgres/server.ts'
import { Reader, summary } from './reader.ts'

const SETUPS: Setup[] = [13, 18].map((version) => ({ version, isRestricted: true }) as Setup)
const SETTINGS = {
  'publication.autocreate.mode': 'disabled',
  'table.poll.interval.ms': '200',
  'unreadable.tables': 'pause'
}
const OPEN = `ALTER ROLE reader NOBYPASSRLS; CREATE TABLE open (id int PRIMARY KEY); INSERT INTO open VALUES (1);
  CREATE PUBLICATION dbz_publication FOR ALL TABLES`
const DENIALS = {
  'no grant': 'REVOKE SELECT ON t FROM reader',
  'a grant for one column': 'REVOKE SELECT ON t FROM reader; GRANT SELECT (id) ON t TO reader',
  'row security': 'ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY few ON t USING (id = 1)'
}

/** Adds rows to another table until the source has warned, and expects no record of the paused table. */
async function awaitWarning(database: TestDatabase, reader: Reader, pattern: RegExp): Promise<string> {
  for (;;) {
    const [id] = await database.sql('INSERT INTO open SELECT max(id) + 1 FROM open RETURNING id')
    await reader.expect(`c ${id} - ${id}`)
    const warning = reader.warnings.find((text) => pattern.test(text))
    if (warning !== undefined) return warning
  }
}

async function followAdvice(database: TestDatabase, warning: string): Promise<void> {
  const [, grants, bypass] = /run (GRANT .*)\. For row security, run (.*)$/.exec(warning) ?? assert.fail(warning)
  await database.sql(/row-level/.test(warning) ? bypass : grants)
}

for (const [cause, denial] of Object.entries(DENIALS)) {
  for (const key of ['PRIMARY KEY', '']) {
    postgresTest(
      `a table ${key ? 'with' : 'without'} a key and with ${cause} is copied once it can be read`,
      async (database) => {
        const create = `CREATE TABLE t (id int ${key}, note text); INSERT INTO t VALUES (1, 'a'), (2, 'b')`
        const expectRows = async (reader: Reader) =>
          assert.deepEqual(
            (await reader.take(2)).map(summary).sort(),
            key ? ['r 1 - 1|a', 'r 2 - 2|b'] : ['r - - 1|a', 'r - - 2|b']
          )
        await database.sql(`${create}; ${denial}; ${OPEN}`)
        const settings = { ...database.source, ...SETTINGS }
        await using first = new Reader(settings)
        await first.expect('r 1 - 1')
        const warning = await awaitWarning(database, first, /public.t is paused/)
        const offset = await first.stop()

        await using second = new Reader(settings, offset)
        await awaitWarning(database, second, /public.t is paused/)
        second.store(second.offset ?? {})
        await database.slotHas(`confirmed_flush_lsn >= '${second.offset?.lsn}'`)
        await followAdvice(database, warning)
        await expectRows(second)
        await awaitWarning(database, second, /public.t is paused/)
        const copied = await second.stop()

        await database.sql(`DROP POLICY IF EXISTS few ON t; ALTER ROLE reader NOBYPASSRLS; ${denial}`)
        await using third = new Reader({ ...settings, 'resnapshot.tables': 'public.t=1' }, copied)
        await followAdvice(database, await awaitWarning(database, third, /public.t is paused/))
        await expectRows(third)
      },
      SETUPS
    )
  }

  postgresTest(
    `a large array that cannot be read with ${cause} arrives later, and never as null`,
    async (database) => {
      await database.sql(`CREATE TABLE t (id int PRIMARY KEY, n int, list int[]); ALTER TABLE t ALTER list SET STORAGE EXTERNAL;
        INSERT INTO t VALUES (2, 0, ARRAY(SELECT generate_series(1, 5000))); ${OPEN}`)
      await using reader = new Reader({ ...database.source, ...SETTINGS, 'unlogged.changes': 'snapshot' })
      await reader.take(2)
      await database.sql(`${denial}; UPDATE t SET n = 1`)
      await followAdvice(database, await awaitWarning(database, reader, /public.t is paused/))
      await reader.expect(`r 2 - 2|1|${Array.from({ length: 5000 }, (_, i) => i + 1)}`)
    },
    SETUPS
  )
}

postgresTest(
  'a publication without deletes stops a source once a topic that should equal its table would keep a deleted row',
  async (database) => {
    await database.sql(`${OPEN} WITH (publish = 'insert, update')`)
    const outbox = { transforms: 'outbox', 'transforms.outbox.type': 'io.debezium.transforms.outbox.EventRouter' }
    const warnsWith = async (settings: Record<string, string>): Promise<boolean> => {
      await using reader = new Reader({ ...database.source, ...SETTINGS, 'snapshot.mode': 'no_data', ...settings })
      await reader.next()
      await database.sql('INSERT INTO open SELECT max(id) + 1 FROM open')
      await reader.take(1)
      return reader.warnings.some((text) => text.includes('does not publish deletes'))
    }
    const copies = { 'unlogged.changes': 'evolve' }
    assert.equal(await warnsWith(copies), false)
    await database.sql('DELETE FROM open WHERE id = 1')
    await database.shows("SELECT pg_stat_get_tuples_deleted('open'::regclass)", ['1'])
    await assert.rejects(warnsWith(copies), /does not publish deletes/)
    assert.equal(await warnsWith({}), false)
    assert.equal(await warnsWith({ ...copies, 'skipped.operations': 't,d' }), false)
    assert.equal(await warnsWith({ ...copies, ...outbox }), false)
    await database.sql("ALTER PUBLICATION dbz_publication SET (publish = 'insert, update, delete')")
    assert.equal(await warnsWith(copies), false)
  },
  SETUPS
)
