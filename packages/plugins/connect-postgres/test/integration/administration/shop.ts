// The database of a seed: its setup, and what its administrator knows about it.
import type { Dice } from '../../../../iceberg/test/integration/model/dice.ts'

export const PUBLICATION = 'dbz_publication'
/** Each partition of `orders` has one range of this many ids. */
const RANGE_SIZE = 100
export const RANGES = [0, 1, 2, 3, 4]

export class Shop {
  readonly dice: Dice
  readonly version: number
  /** The server may write files here. */
  readonly folder: string
  readonly format: 'odradek' | 'debezium'
  readonly unloggedChanges: 'evolve' | 'snapshot' | 'warn'
  readonly scope: 'all tables' | 'schema' | 'list'
  readonly layout: 'plain' | 'partitioned' | 'nested'
  /** Otherwise each partition has its own topic. */
  readonly isViaRoot: boolean
  /** The state of the generated column `label`. */
  readonly label: 'absent' | 'unpublished' | 'published'
  /** The ranges that have no entry have no table. */
  readonly partitions = new Map<number, 'attached' | 'detached'>()
  /** The columns of `orders` that migrations have added. */
  readonly columns: string[] = []
  rowFilter: string | undefined
  #count = 0

  constructor(dice: Dice, server: { version: number; folder: string }) {
    this.dice = dice
    this.version = server.version
    this.folder = server.folder
    this.format = dice.pick(['odradek', 'odradek', 'debezium'])
    this.unloggedChanges = dice.pick(['evolve', 'evolve', 'snapshot', 'warn'])
    this.scope = dice.pick(this.version >= 15 ? ['all tables', 'schema', 'list'] : ['all tables', 'list'])
    this.layout = dice.pick(['plain', 'plain', 'partitioned', 'partitioned', 'nested'])
    this.isViaRoot = !dice.oneIn(4)
    this.label = dice.pick(['absent', 'absent', 'unpublished', this.version >= 18 ? 'published' : 'absent'])
  }

  get isPartitioned(): boolean {
    return this.layout !== 'plain'
  }

  get hasTopicPerPartition(): boolean {
    return this.isPartitioned && !this.isViaRoot
  }

  /** The table that the partitions are attached to. */
  get parent(): string {
    return this.layout === 'nested' ? 'app.open_orders' : 'app.orders'
  }

  /** The tables that may ever have a topic. */
  get allTables(): string[] {
    return ['customers', ...(this.hasTopicPerPartition ? RANGES.map((range) => `orders_${range}`) : ['orders'])]
  }

  /** The tables whose targets must be equal to them now. */
  get currentTables(): string[] {
    if (!this.hasTopicPerPartition) return this.allTables
    return ['customers', ...this.ranges('attached').map((range) => `orders_${range}`)]
  }

  ranges(state: 'attached' | 'detached' | undefined): number[] {
    return RANGES.filter((range) => this.partitions.get(range) === state)
  }

  /** A number that no earlier call has returned. */
  next(): number {
    return ++this.#count
  }

  /** The last range stays free, and a table that is older than all partitions waits to be attached. */
  create(): string[] {
    const label = this.label === 'absent' ? '' : ', label text GENERATED ALWAYS AS (upper(state)) STORED'
    const columns = `(id int PRIMARY KEY, state text, amount int, note text${label})`
    const statements = ['CREATE SCHEMA app', 'CREATE SCHEMA attic']
    if (this.isPartitioned) {
      statements.push(`CREATE TABLE app.orders_0 ${columns}`, this.fill(0, 'app.orders_0'))
      statements.push(`CREATE TABLE app.orders ${columns} PARTITION BY RANGE (id)`)
      if (this.layout === 'nested')
        statements.push(`CREATE TABLE ${this.parent} PARTITION OF app.orders DEFAULT PARTITION BY RANGE (id)`)
      this.partitions.set(0, 'detached')
    } else statements.push(`CREATE TABLE app.orders ${columns}`)

    for (const range of [1, 2, 3]) {
      if (this.isPartitioned) statements.push(this.createPartition(range))
      this.partitions.set(range, 'attached')
      statements.push(this.fill(range))
    }
    return [
      ...statements,
      "CREATE TYPE app.tier AS ENUM ('basic', 'tier_0')",
      'CREATE TABLE app.customers (id int PRIMARY KEY, visits int, tier app.tier)',
      "INSERT INTO app.customers SELECT i, 0, 'tier_0' FROM generate_series(1, 3) i",
      this.createPublication()
    ]
  }

  createPartition(range: number): string {
    return `CREATE TABLE app.orders_${range} PARTITION OF ${this.parent} ${bounds(range)}`
  }

  createPublication(name = PUBLICATION): string {
    const tables = { 'all tables': 'ALL TABLES', schema: 'TABLES IN SCHEMA app', list: `TABLE ${this.tableList()}` }
    const generated = this.label === 'published' ? ', publish_generated_columns = stored' : ''
    return `CREATE PUBLICATION ${name} FOR ${tables[this.scope]} WITH (publish_via_partition_root = ${this.isViaRoot}${generated})`
  }

  tableList(): string {
    return `app.customers, ${this.listEntry()}`
  }

  listEntry(): string {
    return this.rowFilter === undefined ? 'app.orders' : `app.orders WHERE (${this.rowFilter})`
  }

  /** Inserts the first rows of a range. */
  fill(range: number, table = 'app.orders'): string {
    return `INSERT INTO ${table} (id, state, amount) SELECT ${range * RANGE_SIZE} + i, 'new ${this.next()}', i FROM generate_series(1, 4) i`
  }

  /** An id that is most likely free. */
  newId(range = this.dice.pick(this.ranges('attached'))): number {
    return range * RANGE_SIZE + 5 + (this.next() % (RANGE_SIZE - 5))
  }

  /** A condition for one existing row. */
  anyRow(table = 'app.orders'): string {
    return `id = (SELECT id FROM ${table} ORDER BY md5((id * ${this.next()})::text) LIMIT 1)`
  }

  /** An insert, an update and a delete, so that every kind of loss shows. */
  write(table = 'app.orders', range?: number): string {
    return `DELETE FROM ${table} WHERE ${this.anyRow(table)};
      UPDATE ${table} SET state = 'paid ${this.next()}' WHERE ${this.anyRow(table)};
      INSERT INTO ${table} (id, state, amount) VALUES (${this.newId(range)}, 'new', 1) ON CONFLICT DO NOTHING`
  }
}

export const bounds = (range: number): string =>
  `FOR VALUES FROM (${range * RANGE_SIZE}) TO (${(range + 1) * RANGE_SIZE})`
