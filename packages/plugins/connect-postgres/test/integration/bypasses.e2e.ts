// The ways past the publication that docs/internals/cdc.md lists, and the maintenance that resembles them. Each is undone
// before the next poll. The source's role owns nothing.
import assert from 'node:assert/strict'
import { postgresTest, standbyTest, TestDatabase } from '../../../../../test/support/postgres/server.ts'
import { COPIES, follow } from './follow.ts'

const [OLDEST, NEWEST] = ([13, 18] as const).map((version) => ({ version, isRestricted: true }))
const QUIET = { records: [], warnings: '' }
const PUBLICATION = 'PUBLICATION dbz_publication'
const ALL = `CREATE ${PUBLICATION} FOR ALL TABLES WITH (publish_via_partition_root = true)`

/** Returns the keys that a statement makes the source copy, with `t` for a truncate. */
async function start(database: TestDatabase, statements: string) {
  const after = await follow(database, { ...COPIES, 'publication.autocreate.mode': 'disabled' })
  await after(statements)
  const copied = async (statement: string): Promise<string> => {
    const { records, warnings } = await after(statement)
    assert.equal(warnings, '', statement)
    const keys = records.filter((record) => /^[rt]/.test(record)).map((record) => record.split(' ', 2).join(''))
    return [...new Set(keys)].join(' ').replace('t-', 't')
  }
  return { after, copied }
}

postgresTest(
  'a partition causes a snapshot only if its rows have bypassed the log',
  async (database) => {
    const attach = (id: number) => `ALTER TABLE t ATTACH PARTITION p${id} FOR VALUES IN (${id})`
    const { after, copied } = await start(
      database,
      `CREATE TABLE p1 (id int NOT NULL); INSERT INTO p1 VALUES (1); REVOKE ALL ON p1 FROM reader;
       CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE p2 PARTITION OF t FOR VALUES IN (2);
       INSERT INTO t VALUES (2); CREATE ${PUBLICATION} FOR TABLE t, zz WITH (publish_via_partition_root = true)`
    )
    assert.equal(await copied(attach(1)), 'r1 r2')
    assert.equal(await copied(`ALTER TABLE t DETACH PARTITION p1; DELETE FROM p1; ${attach(1)}`), 't r2')
    assert.equal(await copied(`CREATE TABLE p3 (LIKE t); INSERT INTO p3 VALUES (3); ${attach(3)}`), 'r2 r3')
    assert.equal(await copied(`CREATE TABLE p4 (LIKE t); ${attach(4)}; INSERT INTO t VALUES (4)`), '')
    assert.equal(await copied('CREATE TABLE p5 PARTITION OF t FOR VALUES IN (5); INSERT INTO t VALUES (5)'), '')

    await database.sql(`CREATE TABLE p6 (LIKE t) PARTITION BY LIST (id); CREATE TABLE leaf PARTITION OF p6 DEFAULT;
      INSERT INTO p6 VALUES (6); CREATE TABLE p7 (LIKE t)`)
    assert.equal(await copied(attach(6)), 'r2 r3 r4 r5 r6')
    await database.sql(attach(7))
    assert.deepEqual(await after('INSERT INTO t VALUES (7)'), { records: ['c 7 - 7'], warnings: '' })

    assert.deepEqual(await after('VACUUM FULL p2, leaf'), QUIET)
    await database.sql('TRUNCATE p7; INSERT INTO t VALUES (7); TRUNCATE p5')
    await database.sql('DELETE FROM t WHERE id IN (3, 4, 6)')
    assert.equal(await copied('SELECT'), 't r2 r7')
    await database.sql('TRUNCATE p7; INSERT INTO t VALUES (7)')
    assert.equal(await copied('VACUUM FULL p7'), 't r2 r7')
    assert.equal(
      await copied('CREATE TABLE p9 PARTITION OF t DEFAULT; INSERT INTO t VALUES (9); DROP TABLE p9'),
      't r2 r7'
    )

    for (const statement of ['VACUUM FREEZE', 'VACUUM FULL pg_inherits, pg_class, pg_publication', 'REINDEX TABLE p2'])
      await database.sql(statement)
    assert.deepEqual(await after('GRANT SELECT ON p2 TO writer; ALTER TABLE p2 OWNER TO writer'), QUIET)
    assert.match((await after('CREATE UNLOGGED TABLE p8 PARTITION OF t DEFAULT')).warnings, /p8 SET LOGGED/)
  },
  [OLDEST, NEWEST]
)

postgresTest(
  'the log decides whether the rows of a concurrent writer came before an attachment',
  async (database) => {
    const { copied } = await start(
      database,
      `CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE p0 PARTITION OF t FOR VALUES FROM (0) TO (10);
       CREATE ${PUBLICATION} FOR TABLE t, zz WITH (publish_via_partition_root = true)`
    )
    await using other = new TestDatabase(database.server, database.name)
    const create = (id: number) => `CREATE TABLE p${id} (LIKE t INCLUDING ALL)`
    const attach = (id: number) => `ALTER TABLE t ATTACH PARTITION p${id} FOR VALUES FROM (${id}) TO (${id + 10})`

    // The writer's transaction is older than the attachment.
    await other.sql('BEGIN; INSERT INTO t VALUES (1)')
    await database.sql(`${create(10)}; ${attach(10)}`)
    await database.sql(create(20))
    await database.sql(attach(20))
    await other.sql('INSERT INTO t VALUES (10); INSERT INTO t VALUES (20); COMMIT')
    assert.equal(await copied('SELECT'), '')

    // The writer's transaction is newer than the attachment, but commits first.
    await database.sql(create(30))
    await other.sql('BEGIN; SELECT pg_current_xact_id()')
    await database.sql('INSERT INTO p30 VALUES (30); DELETE FROM t; INSERT INTO t VALUES (2)')
    await other.sql(`${attach(30)}; COMMIT`)
    assert.equal(await copied('INSERT INTO t VALUES (31)'), 'r2 r30 r31')

    const fill = 'SAVEPOINT s; INSERT INTO p40 VALUES (40); RELEASE s'
    assert.equal(await copied(`BEGIN; ${create(40)}; ${fill}; ${attach(40)}; COMMIT`), 'r2 r30 r31 r40')
  },
  [OLDEST, NEWEST]
)

postgresTest(
  'a partition that never had rows can be vacuumed, truncated and dropped without a snapshot',
  async (database) => {
    const add = (id: number) => `CREATE TABLE p${id} PARTITION OF t FOR VALUES IN (${id})`
    const { after, copied } = await start(
      database,
      `CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id); ${[1, 2, 3].map(add).join(';')};
       INSERT INTO t VALUES (1); CREATE ${PUBLICATION} FOR TABLE t, zz WITH (publish_via_partition_root = true)`
    )
    assert.deepEqual(await after('VACUUM FULL t'), QUIET)
    assert.deepEqual(await after('TRUNCATE p2; DROP TABLE p3'), QUIET)
    assert.equal(await copied('INSERT INTO t VALUES (2); TRUNCATE p2'), 't r1')
    await database.sql(`${add(4)}; INSERT INTO t VALUES (4)`)
    assert.equal(await copied('TRUNCATE p4'), 't r1')
  },
  [OLDEST, NEWEST]
)

postgresTest(
  'an existing table that is filled under a savepoint and then attached gets a snapshot',
  async (database) => {
    const { copied } = await start(
      database,
      `CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE p1 (LIKE t);
       CREATE ${PUBLICATION} FOR TABLE t, zz WITH (publish_via_partition_root = true)`
    )
    const fill = 'SAVEPOINT s; INSERT INTO p1 VALUES (1); RELEASE s'
    assert.equal(await copied(`BEGIN; ${fill}; ALTER TABLE t ATTACH PARTITION p1 FOR VALUES IN (1); COMMIT`), 'r1')
  },
  [OLDEST, NEWEST]
)

postgresTest(
  'a partition whose bounds the role may not evaluate is not inspected',
  async (database) => {
    const { copied } = await start(
      database,
      `CREATE SCHEMA types; REVOKE ALL ON SCHEMA types FROM reader; CREATE TYPE types.region AS ENUM ('eu', 'us');
       CREATE TABLE t (id types.region PRIMARY KEY) PARTITION BY LIST (id);
       CREATE ${PUBLICATION} FOR TABLE t, zz WITH (publish_via_partition_root = true)`
    )
    await database.sql("CREATE TABLE eu (LIKE t); INSERT INTO eu VALUES ('eu')")
    assert.equal(await copied("ALTER TABLE t ATTACH PARTITION eu FOR VALUES IN ('eu')"), 'reu')
  },
  [OLDEST, NEWEST]
)

standbyTest('on a standby, rows of the transaction that adds their partition need the log', async (databases) => {
  const after = await follow(databases.primary, {
    ...databases.standby.source,
    ...COPIES,
    'publication.autocreate.mode': 'disabled'
  })
  await after(`CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id); ${ALL}`)
  await databases.primary.sql('CREATE TABLE p1 PARTITION OF t FOR VALUES IN (1)')
  assert.deepEqual(await after('INSERT INTO t VALUES (1)'), { records: ['c 1 - 1'], warnings: '' })
  const { records } = await after(
    'CREATE TABLE p2 (LIKE t); INSERT INTO p2 VALUES (2); ALTER TABLE t ATTACH PARTITION p2 FOR VALUES IN (2)'
  )
  assert.deepEqual([...new Set(records.filter((record) => record.startsWith('r')))], ['r 1 - 1', 'r 2 - 2'])
})

postgresTest(
  'a table that was a partition for a while gets a snapshot, and so does its former root',
  async (database) => {
    const { copied } = await start(
      database,
      `CREATE TABLE root (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE t (id int PRIMARY KEY);
       CREATE TABLE p1 PARTITION OF root FOR VALUES IN (1); INSERT INTO root VALUES (1); INSERT INTO t VALUES (2); ${ALL}`
    )
    const keys = await copied(
      'ALTER TABLE root ATTACH PARTITION t DEFAULT; INSERT INTO t VALUES (3); ALTER TABLE root DETACH PARTITION t'
    )
    assert.deepEqual(keys.split(' ').sort(), ['r1', 'r2', 'r3', 't'])
  },
  [NEWEST]
)

postgresTest(
  'an altered publication causes a snapshot, or a warning if the change is hidden',
  async (database) => {
    const { after, copied } = await start(
      database,
      `CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2), (3); ${ALL}`
    )
    const omit = `ALTER ${PUBLICATION} SET (publish = 'insert, delete, truncate'); UPDATE t SET id = id + 10`
    const restore = `ALTER ${PUBLICATION} SET (publish = 'insert, update, delete, truncate')`
    assert.equal(await copied(`DROP ${PUBLICATION}; ${ALL}`), 't r1 r2 r3')
    await after(omit)
    assert.equal(await copied(restore), 't r11 r12 r13')
    const hidden = await after(`${omit}; ${restore}`)
    assert.deepEqual([hidden.records, await after('SELECT')], [[], QUIET])
    assert.match(hidden.warnings, /publication dbz_publication was altered/)
    assert.deepEqual(
      await after(`CREATE ROLE ${database.name} SUPERUSER; ALTER ${PUBLICATION} OWNER TO ${database.name}`),
      QUIET
    )
  },
  [OLDEST, NEWEST]
)

postgresTest(
  'a table that was unlogged for a while gets a snapshot, and other new files do not',
  async (database) => {
    const { after, copied } = await start(
      database,
      `CREATE TABLE small (id int PRIMARY KEY); CREATE TABLE large (id int PRIMARY KEY, note text);
       INSERT INTO small VALUES (1); INSERT INTO large VALUES (1); ${ALL}`
    )
    const unlogged = (table: string, id: number) =>
      `ALTER TABLE ${table} SET UNLOGGED; UPDATE ${table} SET id = ${id}; ALTER TABLE ${table} SET LOGGED`
    assert.deepEqual(await after('VACUUM FULL small, large'), QUIET)
    for (const table of ['small', 'large']) {
      await database.sql(`TRUNCATE ${table}; INSERT INTO ${table} VALUES (1); REINDEX TABLE ${table}`)
      assert.equal(await copied(`GRANT SELECT ON ${table} TO PUBLIC`), 't')
      await database.sql(`UPDATE ${table} SET id = 1`)
      assert.equal(await copied(`VACUUM FULL ${table}`), '')
      assert.equal(await copied(unlogged(table, 2)), 't r2')
    }

    // Later statements overwrite the traces in the catalog.
    assert.equal(await copied(`${unlogged('small', 3)}; ALTER TABLE small RESET (autovacuum_enabled)`), 't r3')
    await database.sql(`${unlogged('small', 4)}; INSERT INTO small VALUES (0)`)
    assert.equal(await copied('CLUSTER small USING small_pkey'), 't r0 r4')

    await database.sql("ALTER TABLE large ALTER note TYPE varchar(9000) USING 'new'")
    const migrated = await after('ALTER TABLE large ALTER note SET NOT NULL')
    assert.deepEqual([[...new Set(migrated.records)], migrated.warnings], [['r 2 - 2|new'], ''])
  },
  [OLDEST, NEWEST]
)

postgresTest(
  'a table that was emptied while it was unlogged gets a snapshot, and one that was emptied in the log does not',
  async (database) => {
    const { after, copied } = await start(
      database,
      `CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); ${ALL}`
    )
    const unlogged = (statement: string) => `ALTER TABLE t SET UNLOGGED; ${statement}; ALTER TABLE t SET LOGGED`
    assert.equal(await copied(`${unlogged('TRUNCATE t')}; INSERT INTO t VALUES (2)`), 't r2')
    assert.equal(await copied(unlogged('DELETE FROM t')), 't')

    assert.deepEqual(await after('VACUUM FULL t'), QUIET)
    assert.deepEqual((await after('TRUNCATE t')).records.length, 1)
    await database.sql('INSERT INTO t VALUES (3); DELETE FROM t')
    assert.equal(await copied('CLUSTER t USING t_pkey'), '')
  },
  [{ isRestricted: true }, NEWEST]
)

postgresTest(
  'a table that left a published schema for a while gets a snapshot',
  async (database) => {
    const { copied } = await start(
      database,
      `CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2), (3), (4); CREATE SCHEMA other;
       CREATE ${PUBLICATION} FOR TABLES IN SCHEMA public`
    )
    const change = (verb: string) => `ALTER ${PUBLICATION} ${verb} TABLES IN SCHEMA public`
    assert.equal(
      await copied(`${change('SET')}, other; GRANT SELECT ON t TO writer; ALTER TABLE t OWNER TO writer`),
      ''
    )
    assert.equal(await copied(`${change('DROP')}; DELETE FROM t WHERE id = 1; ${change('ADD')}`), 't r2 r3 r4')
    await database.sql(`ALTER ${PUBLICATION} DROP TABLES IN SCHEMA other; ALTER TABLE t SET SCHEMA other`)
    assert.equal(await copied('DELETE FROM other.t WHERE id = 2; ALTER TABLE other.t SET SCHEMA public'), 't r3 r4')
  },
  [NEWEST]
)

postgresTest(
  'a published generated column is an ordinary column',
  async (database) => {
    const table = (name: string) => `CREATE TABLE ${name} (id int PRIMARY KEY, n int,
      stored int GENERATED ALWAYS AS (2 * n) STORED, other int GENERATED ALWAYS AS (3 * n) STORED)`
    const after = await follow(database, { ...COPIES, 'publication.autocreate.mode': 'disabled' })
    const { records } =
      await after(`${table('a')}; ${table('b')}; INSERT INTO a VALUES (1, 1); INSERT INTO b VALUES (2, 1);
      CREATE ${PUBLICATION} FOR TABLE zz, a, b (id, n, stored) WITH (publish_generated_columns = stored)`)
    assert.deepEqual([...new Set(records)], ['r 1 - 1|1|2|3', 'r 2 - 2|1|2'])
    const updated = await after('UPDATE a SET n = 2; UPDATE b SET n = 2')
    assert.deepEqual(updated.records, ['u 1 - 1|2|4|6', 'u 2 - 2|2|4'])
  },
  [NEWEST]
)
