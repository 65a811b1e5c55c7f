// Changes of rows that PostgreSQL does not log. The model-based test (packages/plugins/iceberg/test/integration/model) covers plain tables.
import assert from 'node:assert/strict'
import { postgresTest } from '../../../../../test/support/postgres/server.ts'
import { COPIES, follow } from './follow.ts'
import { eventOf, Reader } from './reader.ts'

/** The only row of a generation is sent as loading, and again as complete. */
const twice = (record: string): string[] => [record, record]

postgresTest('a table is copied again when partitions take rows away or bring some', async (database) => {
  const after = await follow(database, COPIES)
  const partition = (id: number) => `CREATE TABLE p${id} PARTITION OF t FOR VALUES IN (${id})`
  await after(`CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id);
    ${[1, 2, 3].map(partition).join(';')}; INSERT INTO t VALUES (1), (2), (3)`)

  assert.deepEqual(await after(`${partition(4)}; ANALYZE t`), { records: [], warnings: '' })
  assert.deepEqual((await after('TRUNCATE p1')).records, ['t - - -', 'r 2 - 2', 'r 3 - 3'])
  assert.deepEqual((await after('DROP TABLE p2')).records, ['t - - -', 'r 3 - 3'])
  await database.sql('CREATE TABLE p5 (LIKE t); INSERT INTO p5 VALUES (5)')
  assert.deepEqual((await after('ALTER TABLE t ATTACH PARTITION p5 FOR VALUES IN (5)')).records, ['r 3 - 3', 'r 5 - 5'])
  await database.sql('CREATE TABLE p6 (LIKE t)')
  assert.deepEqual((await after('ALTER TABLE t ATTACH PARTITION p6 FOR VALUES IN (6)')).records, [])
  assert.deepEqual((await after('ALTER TABLE t ADD n int DEFAULT 7')).records, ['r 3 - 3|7'])
})

postgresTest('only a statement that changes rows has a table copied again', async (database) => {
  const after = await follow(database, COPIES)
  await after(`CREATE TYPE state AS ENUM ('payed');
    CREATE TABLE t (id int PRIMARY KEY, state state, note varchar(5), old int); INSERT INTO t VALUES (1, 'payed', 'a');
    ALTER TABLE t DROP old`)

  for (const harmless of [
    'VACUUM FULL t',
    "ALTER TYPE state ADD VALUE 'open'",
    'ALTER TABLE t ALTER note TYPE text, ALTER note SET NOT NULL, ADD UNIQUE (note)'
  ])
    assert.deepEqual(await after(harmless), { records: [], warnings: '' }, harmless)
  assert.deepEqual((await after("ALTER TYPE state RENAME VALUE 'payed' TO 'paid'")).records, twice('r 1 - 1|paid|a'))
  assert.deepEqual((await after('ALTER TABLE t ALTER id TYPE int USING id + 1')).records, ['t - - -', 'r 2 - 2|paid|a'])
})

postgresTest(
  'a rename needs no truncate, and a new column with the former name hides the old values',
  async (database) => {
    const after = await follow(database, COPIES)
    await after('CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)')
    assert.deepEqual((await after('ALTER TABLE t RENAME id TO number')).records, twice('r 1 - 1'))
    assert.deepEqual((await after('ALTER TABLE t ADD id int')).records, ['r 1 - 1|'])
  }
)

postgresTest('a table is copied again for changes within its types, and for those that hide', async (database) => {
  const after = await follow(database, COPIES)
  await after('SELECT')
  await after(`CREATE TYPE e AS ENUM ('x'); CREATE DOMAIN d AS e; CREATE TYPE pair AS (a int, b int);
    CREATE TABLE t (id int PRIMARY KEY, ds d[], pair pair, twice int GENERATED ALWAYS AS (2 * id) STORED);
    INSERT INTO t VALUES (1, '{x}', '(1,2)')`)
  const copied = async (statement: string) =>
    (await after(statement)).records.filter((record) => record.startsWith('r'))

  assert.deepEqual(await copied("ALTER TYPE e RENAME VALUE 'x' TO 'z'"), twice('r 1 - 1|z|(1,2)'))
  assert.deepEqual(await copied('ALTER TYPE pair DROP ATTRIBUTE a, ADD ATTRIBUTE c int'), twice('r 1 - 1|z|(2,)'))
  assert.deepEqual(await copied('ALTER TABLE t ALTER twice DROP EXPRESSION'), twice('r 1 - 1|z|(2,)|2'))
  const renamedBack = await copied(
    'ALTER TABLE t RENAME twice TO n; UPDATE t SET n = 3; ALTER TABLE t RENAME n TO twice'
  )
  assert.deepEqual([...renamedBack, ...(await copied('SELECT'))], ['r 1 - 1|z|(2,)|3'])
})

postgresTest('a generated column that takes the name of an ordinary one removes its values', async (database) => {
  const after = await follow(database, COPIES)
  const generated = (name: string) => `ADD ${name} int GENERATED ALWAYS AS (100 * id) STORED`
  await after('CREATE TABLE t (id int PRIMARY KEY, v int, w int); INSERT INTO t VALUES (1, 2, 3)')
  const added = await after(`ALTER TABLE t ${generated('next')}`)
  assert.deepEqual(added.records, [])

  const renamed = await after('ALTER TABLE t DROP v; ALTER TABLE t RENAME next TO v')
  assert.deepEqual(renamed.records, ['t - - -', 'r 1 - 1|3'])
  await after('ALTER TABLE t DROP w')
  assert.deepEqual((await after(`ALTER TABLE t ${generated('w')}`)).records, ['t - - -', 'r 1 - 1'])
  assert.match(added.warnings, /no values of the generated column public\.t\.next/)
})

postgresTest('by default no table is copied again, since a sink may only append', async (database) => {
  const after = await follow(database, { 'skipped.operations': 'none' })
  await after('CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)')

  const { records, warnings } = await after('ALTER TABLE t ADD n int DEFAULT 1, ALTER id TYPE bigint')
  assert.deepEqual([records, await after('SELECT')], [[], { records: [], warnings: '' }])
  assert.match(warnings, /t was rewritten.*unlogged.changes=snapshot/)
  assert.match((await after('DROP TABLE t; CREATE TABLE t (id int PRIMARY KEY)')).warnings, /t was replaced/)
})

postgresTest('an update after a rewrite has its large value, which no copy has under that key', async (database) => {
  await database.sql(`CREATE TABLE t (id int PRIMARY KEY, n int, body text);
    INSERT INTO t SELECT 1, 0, string_agg(md5(i::text), '') FROM generate_series(1, 300) i`)
  await using reader = new Reader({ ...database.source, ...COPIES, 'unavailable.value.reselect': 'false' })
  const bodyAfter = async (statement: string) => {
    await database.sql(statement)
    return String(eventOf((await reader.take(1))[0]).after?.body)
  }

  const body = await bodyAfter('SELECT')
  assert.equal(await bodyAfter('UPDATE t SET n = 1'), '__debezium_unavailable_value')
  assert.equal(await bodyAfter('ALTER TABLE t ALTER id TYPE int USING id + 1; UPDATE t SET n = 2'), body)
})

postgresTest('other settings postpone a requested snapshot', async (database) => {
  await database.sql('CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)')
  let offset: Reader['offset']
  const expect = async (settings: object, ...summaries: string[]): Promise<string> => {
    await using reader = new Reader({ ...database.source, ...COPIES, ...settings }, offset)
    await reader.expect(...summaries)
    while ('unlogged.changes' in settings && reader.offset?.requests !== undefined) await reader.next()
    offset = reader.offset
    return reader.warnings.join()
  }
  await expect({}, 'r 1 - 1')
  await database.sql('ALTER TABLE t ALTER id TYPE bigint')
  await expect({}, 't - - -')

  await database.sql('INSERT INTO t VALUES (2)')
  assert.match(await expect({ 'unlogged.changes': 'warn' }, 'c 2 - 2'), /t has changes that its topic lacks/)
  assert.equal(offset?.requests, undefined)
  await expect({}, 't - - -', 'r 1 - 1', 'r 2 - 2')
})

postgresTest('a source that skips truncates warns, and makes up for them when it may', async (database) => {
  const after = await follow(database, {})
  const create = 'CREATE TABLE t (id int PRIMARY KEY)'
  await after(`${create}; INSERT INTO t VALUES (1)`)

  assert.match((await after('TRUNCATE t; INSERT INTO t VALUES (2)')).warnings, /t was truncated.*operations=none/)
  assert.deepEqual(await after('SELECT'), { records: [], warnings: '' })
  assert.deepEqual((await after('SELECT', COPIES)).records, ['t - - -', 'r 2 - 2'])

  assert.match((await after('DROP TABLE t')).warnings, /was dropped/)
  assert.match((await after(`${create}; INSERT INTO t VALUES (3)`)).warnings, /t was replaced.*operations=none/)
  assert.deepEqual((await after('SELECT', COPIES)).records, ['t - - -', 'r 3 - 3'])
})

postgresTest('tables whose names give one topic are refused, and get no common truncate', async (database) => {
  const after = await follow(database, COPIES)
  await after('CREATE TABLE "ü" (id int PRIMARY KEY); INSERT INTO "ü" VALUES (1)')

  const second = 'CREATE TABLE "ö" (id int PRIMARY KEY); INSERT INTO "ö" VALUES (2)'
  await assert.rejects(after(second), /would share the topic shop.public._\. Set topic.escape.enabled=true/)
  const escaped = { 'topic.escape.enabled': 'true' }
  assert.deepEqual((await after('SELECT', escaped)).records, ['t - - -', 'r 2 - 2', 'r 1 - 1'])

  const joined = {
    ...escaped,
    transforms: 'join',
    'transforms.join.type': 'org.apache.kafka.connect.transforms.RegexRouter',
    'transforms.join.regex': '(.*)_u.*',
    'transforms.join.replacement': '$1all'
  }
  const { records, warnings } = await after('ALTER TABLE "ü" ALTER id TYPE bigint', joined)
  assert.deepEqual(records, [])
  assert.match(warnings, /A truncate would remove the rows of all tables/)
})

/** The rows of a copy by key that has `rows`, after these records. */
function applyByKey(records: readonly string[], rows: readonly string[] = []): string[] {
  const copy = new Map(rows.map((row) => [row.split('|')[0], row]))
  for (const [op, key, , row] of records.map((record) => record.split(' '))) {
    if (op === 'd') copy.delete(key)
    else copy.set(key, row)
  }
  return [...copy.values()].sort()
}

postgresTest('rows that shared a deferrable key are sent again', async (database) => {
  const after = await follow(database, { 'tombstones.on.delete': 'false' })
  await after(`CREATE TABLE t (id int PRIMARY KEY DEFERRABLE); ALTER TABLE t REPLICA IDENTITY FULL;
    INSERT INTO t VALUES (1), (2)`)

  const shifted = ['d 1 1 -', 'c 2 - 2', 'd 2 2 -', 'c 3 - 3', 'u 2 2 2']
  assert.deepEqual((await after('UPDATE t SET id = id + 1')).records, shifted)

  const many = await after('INSERT INTO t SELECT generate_series(4, 1100); UPDATE t SET id = id + 1')
  assert.deepEqual(applyByKey(many.records, ['2', '3']), (await database.sql('SELECT id FROM t')).sort())
})

postgresTest('rows that shared a key before it was the key are sent again', async (database) => {
  const after = await follow(database, { 'tombstones.on.delete': 'false' })
  const lengthen = 'ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, tenant)'
  const shorten = `DELETE FROM t WHERE tenant = 'b'; ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id)`
  await after(`CREATE TABLE t (id int, tenant text, PRIMARY KEY (id, tenant)); ALTER TABLE t REPLICA IDENTITY FULL;
    INSERT INTO t VALUES (1, 'a'), (1, 'b'), (2, 'b')`)
  assert.deepEqual((await after(shorten)).records, ['d 1 1|b -', 'd 2 2|b -', 'u 1 1|a 1|a'])

  // The source never sees the longer key here, and the transaction goes on without the column.
  const { records } =
    await after(`${lengthen}; INSERT INTO t SELECT i, unnest('{a,b}'::text[]) FROM generate_series(2, 1100) i;
    ${shorten}; ALTER TABLE t DROP tenant; INSERT INTO t VALUES (0)`)
  const ids = applyByKey(records, ['1|a']).map((row) => row.split('|')[0])
  assert.deepEqual(ids.sort(), (await database.sql('SELECT id FROM t')).sort())
})

postgresTest('a key that is as old as its table gets no further update', async (database) => {
  const after = await follow(database, { 'tombstones.on.delete': 'false' })
  await after('SELECT')
  await database.sql('CREATE TABLE t (id int PRIMARY KEY); ALTER TABLE t REPLICA IDENTITY FULL')
  await after('INSERT INTO t VALUES (1)')
  await database.sql('DELETE FROM t')
  assert.deepEqual((await after('INSERT INTO t VALUES (1)')).records, ['d 1 1 -', 'c 1 - 1'])
})

const RESENDS = { ...COPIES, 'unlogged.changes': 'snapshot' }

postgresTest('snapshot mode resends all rows after a default, a rename or a drop', async (database) => {
  const after = await follow(database, RESENDS)
  await after('CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2)')
  for (const [change, ...expected] of [
    ['ADD a int DEFAULT 7', 'r 1 - 1|7', 'r 2 - 2|7'],
    ['RENAME a TO b', 'r 1 - 1|7', 'r 2 - 2|7'],
    ['DROP b', 'r 1 - 1', 'r 2 - 2'],
    ['ADD unused int', 'r 1 - 1|'],
    ['ADD a int', 'r 1 - 1||', 'r 2 - 2||']
  ])
    assert.deepEqual((await after(`ALTER TABLE t ${change}`)).records, expected, change)
})

postgresTest('snapshot mode truncates only where rows would otherwise remain', async (database) => {
  const after = await follow(database, RESENDS)
  await after(`CREATE TABLE t (id numeric(5) PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (2, 2);
    CREATE TABLE empty (id int PRIMARY KEY, n int); CREATE TABLE pairs (a int UNIQUE);
    ALTER TABLE pairs REPLICA IDENTITY FULL; INSERT INTO pairs VALUES (1), (2)`)
  const expected = {
    'empty ALTER n TYPE text': '',
    'pairs ADD b int DEFAULT 1': 'rr',
    't ALTER id TYPE numeric(6)': 'rr',
    't DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (n)': 'rr',
    't DROP CONSTRAINT t_pkey; INSERT INTO t VALUES (3, 3)': 'c',
    't ADD b int DEFAULT 1': 'trrr',
    'empty ALTER n TYPE int USING 0; INSERT INTO empty VALUES (1); DELETE FROM empty': 'cdt'
  }
  const actual: Record<string, string> = {}
  for (const change of Object.keys(expected))
    actual[change] = (await after(`ALTER TABLE ${change}`)).records.map(([op]) => op).join('')
  assert.deepEqual(actual, expected)
})

postgresTest('a masked string stays hidden when it is retyped', async (database) => {
  const after = await follow(database, { ...COPIES, 'column.mask.with.3.chars': '.*public.t.pin' })
  await after("CREATE TABLE t (id int PRIMARY KEY, pin text, n int); INSERT INTO t VALUES (1, '4711', 5)")
  const { records } = await after(`ALTER TABLE t ALTER pin TYPE int USING pin::int, ALTER n TYPE bigint;
    ALTER TABLE t RENAME pin TO code; INSERT INTO t VALUES (2, 4712, 6)`)
  assert.deepEqual(records, ['c 2 - 2||6', 'r 1 - 1||5', 'r 2 - 2||6'])
})
