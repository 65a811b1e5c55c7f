// What applications and administrators do to a published table, from the SQL commands in PostgreSQL's manual, and what
// each action may cost. Every statement is a transaction of its own.
import { bounds, PUBLICATION, type Shop } from './shop.ts'

export interface Action {
  readonly name: string
  /** Without it, the action is possible in every state. */
  readonly needs?: (shop: Shop) => boolean
  readonly statements: (shop: Shop) => string[]
  /** The number of snapshots that it justifies for each affected topic. Without any, the source must be quiet. */
  readonly snapshots?: (shop: Shop) => number
  /** The default is the topics of `orders`. */
  readonly affects?: 'customers' | 'all'
  /** The catalog shows the same after a harmless action and a harmful one, so a warning may replace the snapshot. */
  readonly isAmbiguous?: boolean
  /** Sinks alter their tables, and one row may be repeated to carry the change. */
  readonly isInPlace?: boolean
  /** The traces of both together in one poll are those of `ALTER COLUMN … TYPE … USING`, and justify a snapshot. */
  readonly trace?: 'column' | 'file'
  /** The publication is missing for a while, so the task may fail. */
  readonly removesPublication?: boolean
}

const ALTER_PUBLICATION = `ALTER PUBLICATION ${PUBLICATION}`
const once = (): number => 1
/** A poll may see the change, and a later poll its reversal. */
const twice = (): number => 2
const since = (version: number) => (shop: Shop) => shop.version >= version
const isPlain = (shop: Shop): boolean => !shop.isPartitioned
const isListed = (shop: Shop): boolean => shop.scope === 'list'
/** Filters need version 15, and on a partitioned table `publish_via_partition_root`. */
const canFilter = (shop: Shop): boolean => isListed(shop) && shop.version >= 15 && !shop.hasTopicPerPartition
/** With `unlogged.changes=warn`, sinks do not follow columns. packages/plugins/iceberg/test/integration/model tests that. */
const followsColumns = (shop: Shop): boolean => shop.unloggedChanges !== 'warn'
/** A detached table would miss the migration, and could not be attached again. */
const canMigrate = (shop: Shop): boolean => followsColumns(shop) && shop.ranges('detached').length === 0
const hasFreeRange = (shop: Shop): boolean => shop.isPartitioned && shop.ranges(undefined).length > 0
const canLosePartition = (shop: Shop): boolean => shop.isPartitioned && shop.ranges('attached').length > 1
/** A partition that has its own topic is a new table, which has a first snapshot. */
const ifOwnTopic = (shop: Shop): number => Number(shop.hasTopicPerPartition)

const anyRange = (shop: Shop): number => shop.dice.pick(shop.ranges('attached'))
/** A table that stores rows. */
const anyLeaf = (shop: Shop): string => (shop.isPartitioned ? `app.orders_${anyRange(shop)}` : 'app.orders')
const attach = (shop: Shop, range: number): string =>
  `ALTER TABLE ${shop.parent} ATTACH PARTITION app.orders_${range} ${bounds(range)}`
const detach = (shop: Shop, range: number): string => `ALTER TABLE ${shop.parent} DETACH PARTITION app.orders_${range}`
const createLike = (table: string): string =>
  `CREATE TABLE ${table} (LIKE app.orders INCLUDING GENERATED, PRIMARY KEY (id))`

/** Chooses a range in one state, and records its next state. */
function move(shop: Shop, from: 'attached' | 'detached' | undefined, to: typeof from): number {
  const range = shop.dice.pick(shop.ranges(from))
  if (to === undefined) shop.partitions.delete(range)
  else shop.partitions.set(range, to)
  return range
}

const simple = (name: string, statement: (shop: Shop) => string, more: Partial<Action> = {}): Action => ({
  name,
  statements: (shop) => [statement(shop)],
  ...more
})

export const WRITES: readonly Action[] = [
  simple('INSERT, UPDATE and DELETE', (shop) => shop.write()),
  simple('a write to another table', () => 'UPDATE app.customers SET visits = visits + 1'),
  simple('a write as a replica', (shop) => `SET LOCAL session_replication_role = replica; ${shop.write()}`),
  simple('ROLLBACK', (shop) => `BEGIN; ${shop.write()}; TRUNCATE app.orders; ROLLBACK`),
  simple(
    'ROLLBACK TO SAVEPOINT',
    (shop) => `BEGIN; ${shop.write()}; SAVEPOINT s; DELETE FROM app.orders; ROLLBACK TO s; COMMIT`
  ),
  simple('an update of the key', (shop) => {
    const id = shop.newId()
    return `DELETE FROM app.orders WHERE id = ${id}; UPDATE app.orders SET id = ${id} WHERE ${shop.anyRow()}`
  }),
  simple('a large value', (shop) => {
    const value = `(SELECT string_agg(md5((i * ${shop.next()})::text), '') FROM generate_series(1, 150) i)`
    return `UPDATE app.orders SET note = ${value} WHERE ${shop.anyRow()}`
  }),
  simple(
    'MERGE',
    (shop) => `MERGE INTO app.orders o USING (VALUES (101), (202), (${shop.newId()})) s (id) ON o.id = s.id
      WHEN MATCHED THEN UPDATE SET amount = ${shop.next()}`,
    { needs: since(15) }
  ),
  simple('COPY', (shop) => {
    const [id, file] = [shop.newId(), `${shop.folder}/rows.tsv`]
    return `DELETE FROM app.orders WHERE id = ${id}; COPY (SELECT ${id}, 'copied') TO '${file}'; COPY app.orders (id, state) FROM '${file}'`
  }),
  simple(
    'a write to a partition',
    (shop) => {
      const range = anyRange(shop)
      return shop.write(`app.orders_${range}`, range)
    },
    { needs: (shop) => shop.isPartitioned }
  ),
  simple('TRUNCATE', (shop) => `TRUNCATE app.orders; ${shop.fill(anyRange(shop))}`, {
    trace: 'file',
    // The catalog shows truncated partitions.
    snapshots: (shop) => Number(shop.isPartitioned && shop.isViaRoot)
  })
]

export const MAINTENANCE: readonly Action[] = [
  simple('VACUUM', () => 'VACUUM (ANALYZE) app.orders'),
  simple('VACUUM FREEZE of the database', () => 'VACUUM (FREEZE)'),
  simple('VACUUM FULL of catalogs', () => 'VACUUM FULL pg_inherits, pg_publication, pg_publication_rel, pg_class'),
  simple('REINDEX', (shop) => `REINDEX TABLE ${shop.dice.pick(['', 'CONCURRENTLY'])} ${anyLeaf(shop)}`),
  simple('CREATE INDEX', () => 'CREATE INDEX ON app.orders (amount)'),
  simple('CREATE STATISTICS', (shop) => `CREATE STATISTICS s${shop.next()} ON state, amount FROM ${anyLeaf(shop)}`),
  simple('CHECKPOINT', () => 'CHECKPOINT'),
  simple('COMMENT', () => `COMMENT ON TABLE app.orders IS 'x'; COMMENT ON PUBLICATION ${PUBLICATION} IS 'x'`),
  simple('GRANT', () => 'GRANT SELECT ON ALL TABLES IN SCHEMA app TO pg_monitor'),
  simple('GRANT on a column', () => 'GRANT UPDATE (state) ON app.orders TO pg_monitor', { trace: 'column' }),
  simple('GRANT on the schema', () => 'GRANT USAGE ON SCHEMA app TO pg_monitor'),
  simple(
    'a new owner',
    (shop) => `ALTER TABLE ${anyLeaf(shop)} OWNER TO ${shop.dice.pick(['pg_monitor', 'postgres'])}`
  ),
  simple('a storage parameter', (shop) => `ALTER TABLE ${anyLeaf(shop)} SET (fillfactor = ${50 + (shop.next() % 50)})`),
  simple(
    'column options',
    () => 'ALTER TABLE app.orders ALTER amount SET STATISTICS 50, ALTER note SET STORAGE EXTERNAL',
    { trace: 'column' }
  ),
  simple('a new default', (shop) => `ALTER TABLE app.orders ALTER state SET DEFAULT '${shop.next()}'`, {
    trace: 'column'
  }),
  simple('a constraint', (shop) => `ALTER TABLE app.customers ADD CHECK (id > -${shop.next()})`),
  simple('an enum label', (shop) => `ALTER TYPE app.tier ADD VALUE 'added_${shop.next()}'`),
  simple('a view', () => 'CREATE OR REPLACE VIEW attic.loyal AS SELECT id FROM app.customers'),
  simple('an uncaptured table', (shop) => `CREATE TABLE app.scratch_${shop.next()} AS SELECT 1 AS id`),
  simple('another publication', () => 'CREATE PUBLICATION other FOR TABLE app.orders; DROP PUBLICATION other'),
  simple(
    'another table in the publication',
    (shop) => {
      const table = `attic.other_${shop.next()}`
      return `CREATE TABLE ${table} (id int PRIMARY KEY); ${ALTER_PUBLICATION} ADD TABLE ${table}`
    },
    { needs: (shop) => shop.scope !== 'all tables' }
  ),
  simple('SET TABLE with the same tables', (shop) => `${ALTER_PUBLICATION} SET TABLE ${shop.tableList()}`, {
    needs: isListed
  }),
  simple(
    'another owner of the publication for a while',
    () => `${ALTER_PUBLICATION} OWNER TO pg_monitor; ${ALTER_PUBLICATION} OWNER TO postgres`,
    {
      needs: isListed,
      affects: 'all',
      isAmbiguous: true
    }
  ),
  simple('VACUUM FULL or CLUSTER', (shop) =>
    shop.dice.pick(['VACUUM FULL app.customers', 'CLUSTER app.customers USING customers_pkey'])
  ),
  simple('VACUUM FULL of orders', (shop) => `VACUUM FULL ${anyLeaf(shop)}`, {
    trace: 'file',
    // A partition without old rows looks as if it was truncated.
    snapshots: (shop) => Number(shop.isPartitioned && shop.isViaRoot)
  }),
  simple('an empty partition', (shop) => shop.createPartition(move(shop, undefined, 'attached')), {
    needs: hasFreeRange,
    snapshots: ifOwnTopic
  }),
  {
    name: 'an empty table that is attached',
    needs: hasFreeRange,
    snapshots: ifOwnTopic,
    statements(shop) {
      const range = move(shop, undefined, 'attached')
      return [createLike(`app.orders_${range}`), attach(shop, range)]
    }
  },
  {
    name: 'a new partition that is filled through its parent',
    needs: hasFreeRange,
    snapshots: ifOwnTopic,
    statements(shop) {
      const range = move(shop, undefined, 'attached')
      return [shop.createPartition(range), shop.fill(range)]
    }
  }
]

const PARTITIONS: readonly Action[] = [
  simple('ATTACH PARTITION', (shop) => attach(shop, move(shop, 'detached', 'attached')), {
    needs: (shop) => shop.ranges('detached').length > 0,
    snapshots: once
  }),
  {
    name: 'a new table that is filled and attached',
    needs: hasFreeRange,
    snapshots: once,
    statements(shop) {
      const range = move(shop, undefined, 'attached')
      const table = `app.orders_${range}`
      return [createLike(table), shop.fill(range, table), attach(shop, range)]
    }
  },
  simple('DETACH PARTITION', (shop) => detach(shop, move(shop, 'attached', 'detached')), {
    needs: canLosePartition,
    snapshots: once
  }),
  simple(
    'DETACH PARTITION CONCURRENTLY',
    (shop) => `${detach(shop, move(shop, 'attached', 'detached'))} CONCURRENTLY`,
    {
      needs: (shop) => canLosePartition(shop) && shop.version >= 14,
      snapshots: twice
    }
  ),
  {
    name: 'a write to a detached partition',
    needs: (shop) => shop.isPartitioned,
    snapshots: twice,
    statements(shop) {
      const range = anyRange(shop)
      return [detach(shop, range), shop.write(`app.orders_${range}`, range), attach(shop, range)]
    }
  },
  simple('DROP TABLE of a partition', (shop) => `DROP TABLE app.orders_${move(shop, 'attached', undefined)}`, {
    needs: canLosePartition,
    snapshots: once
  }),
  simple('TRUNCATE of a partition', (shop) => `TRUNCATE ${anyLeaf(shop)}`, {
    needs: (shop) => shop.isPartitioned,
    snapshots: (shop) => Number(shop.isViaRoot)
  }),
  {
    name: 'a short-lived partition',
    needs: hasFreeRange,
    snapshots: once,
    statements(shop) {
      const range = shop.dice.pick(shop.ranges(undefined))
      return [shop.createPartition(range), shop.fill(range), `DROP TABLE app.orders_${range}`]
    }
  }
]

/** Changes rows between two statements, of which the second undoes the first. */
const around = (name: string, pair: (shop: Shop) => [string, string], more: Partial<Action>): Action => ({
  name,
  snapshots: twice,
  statements(shop) {
    const [before, after] = pair(shop)
    return [before, shop.write(), after]
  },
  ...more
})

const PUBLICATIONS: readonly Action[] = [
  around('a recreated publication', (shop) => [`DROP PUBLICATION ${PUBLICATION}`, shop.createPublication()], {
    affects: 'all',
    removesPublication: true
  }),
  around(
    'a publication that is renamed and back',
    () => [`${ALTER_PUBLICATION} RENAME TO away`, `ALTER PUBLICATION away RENAME TO ${PUBLICATION}`],
    { affects: 'all', removesPublication: true, isAmbiguous: true }
  ),
  around(
    'an empty publication that takes the name for a while',
    () => [
      `${ALTER_PUBLICATION} RENAME TO away; CREATE PUBLICATION ${PUBLICATION}`,
      `DROP PUBLICATION ${PUBLICATION}; ALTER PUBLICATION away RENAME TO ${PUBLICATION}`
    ],
    { affects: 'all', isAmbiguous: true }
  ),
  around(
    'fewer published operations',
    (shop) => [
      `${ALTER_PUBLICATION} SET (publish = '${shop.dice.pick(['insert, update', 'insert, delete', 'update, delete'])}')`,
      `${ALTER_PUBLICATION} SET (publish = 'insert, update, delete, truncate')`
    ],
    { affects: 'all', isAmbiguous: true }
  ),
  around(
    'changes that are published under their partitions',
    () => [
      `${ALTER_PUBLICATION} SET (publish_via_partition_root = false)`,
      `${ALTER_PUBLICATION} SET (publish_via_partition_root = true)`
    ],
    { needs: (shop) => shop.isPartitioned && shop.isViaRoot, affects: 'all', isAmbiguous: true }
  ),
  around(
    'a table that leaves the publication',
    (shop) => [`${ALTER_PUBLICATION} DROP TABLE app.orders`, `${ALTER_PUBLICATION} ADD TABLE ${shop.listEntry()}`],
    { needs: isListed }
  ),
  around(
    'a schema that leaves the publication',
    () => [`${ALTER_PUBLICATION} DROP TABLES IN SCHEMA app`, `${ALTER_PUBLICATION} ADD TABLES IN SCHEMA app`],
    { needs: (shop) => shop.scope === 'schema', affects: 'all' }
  ),
  around(
    'a temporary row filter',
    (shop) => [
      `${ALTER_PUBLICATION} SET TABLE app.customers, app.orders WHERE (id < 0)`,
      `${ALTER_PUBLICATION} SET TABLE ${shop.tableList()}`
    ],
    { needs: canFilter }
  ),
  around(
    'a temporary column list',
    (shop) => [
      `${ALTER_PUBLICATION} SET TABLE app.customers, app.orders (id, amount)`,
      `${ALTER_PUBLICATION} SET TABLE ${shop.tableList()}`
    ],
    { needs: (shop) => canFilter(shop) && followsColumns(shop) }
  ),
  simple(
    'a different row filter',
    (shop) => {
      shop.rowFilter = `id % 7 <> ${shop.next() % 7}`
      return `${ALTER_PUBLICATION} SET TABLE ${shop.tableList()}`
    },
    { needs: canFilter, snapshots: once }
  )
]

/** Changes rows while the table has another name. */
const away = (name: string, table: string, pair: [string, string], more: Partial<Action> = {}): Action => ({
  name,
  snapshots: twice,
  statements: (shop) => [pair[0], shop.write(table), pair[1]],
  ...more
})

const inPlace = { isInPlace: true, snapshots: (shop: Shop) => Number(shop.unloggedChanges === 'snapshot') }
const hasAddedColumn = (shop: Shop): boolean => canMigrate(shop) && shop.columns.length > 0

function addColumn(shop: Shop, definition: string): string {
  shop.columns.push(`c${shop.next()}`)
  return `ALTER TABLE app.orders ADD ${shop.columns.at(-1)} ${definition}`
}

const TABLES: readonly Action[] = [
  around('SET UNLOGGED', () => ['ALTER TABLE app.orders SET UNLOGGED', 'ALTER TABLE app.orders SET LOGGED'], {
    // PostgreSQL refuses it for a listed table.
    needs: (shop) => isPlain(shop) && !isListed(shop)
  }),
  {
    name: 'SET UNLOGGED of a partition',
    needs: (shop) => shop.isPartitioned,
    snapshots: twice,
    isAmbiguous: true,
    statements(shop) {
      const range = anyRange(shop)
      const table = `app.orders_${range}`
      return [`ALTER TABLE ${table} SET UNLOGGED`, shop.write(table, range), `ALTER TABLE ${table} SET LOGGED`]
    }
  },
  away('a table that is renamed and back', 'app.away', [
    'ALTER TABLE app.orders RENAME TO away',
    'ALTER TABLE app.away RENAME TO orders'
  ]),
  away(
    'a table that moves to another schema and back',
    'attic.orders',
    ['ALTER TABLE app.orders SET SCHEMA attic', 'ALTER TABLE attic.orders SET SCHEMA app'],
    { isAmbiguous: true }
  ),
  away(
    'a schema that is renamed and back',
    'away.orders',
    ['ALTER SCHEMA app RENAME TO away', 'ALTER SCHEMA away RENAME TO app'],
    { affects: 'all' }
  ),
  {
    name: 'a table that replaces another',
    needs: isPlain,
    snapshots: twice,
    statements: (shop) => [
      createLike('attic.next'),
      shop.fill(anyRange(shop), 'attic.next'),
      'DROP TABLE app.orders; ALTER TABLE attic.next RENAME TO orders; ALTER TABLE attic.orders SET SCHEMA app',
      ...(isListed(shop) ? [`${ALTER_PUBLICATION} ADD TABLE ${shop.listEntry()}`] : [])
    ]
  },
  simple('a rewrite of values', (shop) => `ALTER TABLE app.orders ALTER amount TYPE int USING ${shop.next()} + id`, {
    snapshots: once
  }),
  simple(
    'a renamed enum label',
    (
      shop
    ) => `DO $$ BEGIN EXECUTE (SELECT format('ALTER TYPE app.tier RENAME VALUE %L TO %L', tier, 'tier_${shop.next()}')
      FROM app.customers LIMIT 1); END $$`,
    { snapshots: once, affects: 'customers' }
  ),
  simple(
    'SET EXPRESSION',
    (shop) => `ALTER TABLE app.orders ALTER label SET EXPRESSION AS (state || '${shop.next()}')`,
    {
      needs: (shop) => shop.label === 'published',
      snapshots: once
    }
  ),
  simple('a column with a volatile default', (shop) => addColumn(shop, 'text DEFAULT random()'), {
    needs: canMigrate,
    snapshots: once
  }),
  simple('a column with a constant default', (shop) => addColumn(shop, `int DEFAULT ${shop.next()}`), {
    needs: canMigrate,
    ...inPlace
  }),
  simple('DROP COLUMN', (shop) => `ALTER TABLE app.orders DROP ${shop.columns.shift()}`, {
    needs: hasAddedColumn,
    ...inPlace
  }),
  simple(
    'RENAME COLUMN',
    (shop) => {
      shop.columns.push(`c${shop.next()}`)
      return `ALTER TABLE app.orders RENAME ${shop.columns.shift()} TO ${shop.columns.at(-1)}`
    },
    { needs: hasAddedColumn, ...inPlace }
  )
]

/** These change rows without passing the publication. */
export const BYPASSES: readonly (readonly Action[])[] = [PARTITIONS, PUBLICATIONS, TABLES]
