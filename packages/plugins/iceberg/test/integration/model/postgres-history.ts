// Random DML and DDL on a table that the PostgreSQL source reads with the settings of its guide.
//
// The model is the table itself. With generations, a target has exactly its columns and values, and keeps the previous
// ones during a snapshot. With unlogged.changes=warn, an ALTER TABLE produces no records, so the model also tracks the
// last logged values of each row. A target may keep those, provided that it has warned about the column.
import assert from 'node:assert/strict'
import { type ConnectObject, JsonConverter, type SourceRecord } from '@odradek/connect'
import type { Kafka } from 'odradek'
import type { TestDatabase } from '../../../../../../test/support/postgres/server.ts'
import { eventOf, Reader } from '../../../../connect-postgres/test/integration/reader.ts'
import { Dice } from './dice.ts'
import { guideSettings } from './guide.ts'
import { type History, type RawRecord, type TableView, Topic } from './history.ts'
import { columnsFor, isRow, isSame, newestValue, type Row, show, type Value } from './meaning.ts'
import { PlainConsumer } from './plain-consumer.ts'
import { COLUMN_TYPES, readTable } from './postgres-types.ts'

const TYPES = Object.keys(COLUMN_TYPES)
/** One of the choices of `#alter`. */
const RENAME = 6
/** The log may omit a value of this length from an update that leaves it as it is. */
const LARGE = 2000
/** The source needs one round each to finish a catalog poll, start another, apply it, and report the result. */
const QUIET_ROUNDS = 4

/** A record, and the row that it must contain. */
interface Captured {
  readonly raw: RawRecord
  readonly row: Row | undefined
}

/** Where the records of one delivery begin. */
interface Delivery {
  readonly offset: number
  readonly logLength: number
}

interface Column {
  name: string
  type: string
  readonly formerNames: string[]
}

interface Options {
  readonly name: string
  readonly dice: Dice
  readonly database: TestDatabase
  /** The source reads this server, if it is given. */
  readonly standby: TestDatabase | undefined
  readonly producer: ReturnType<Kafka['producer']>
  readonly note: (step: string) => void
}

export class PostgresHistory implements History {
  readonly topic: Topic
  readonly isKeyed = true
  readonly isMirrored: boolean
  readonly targets = ['iceberg', 'jdbc', 'avro', 'parquet'] as const
  readonly #options: Options
  readonly #dice: Dice
  /** For the choices of the pipeline's operator. */
  readonly #operatorDice: Dice
  readonly #consumer = new PlainConsumer()
  readonly #table: string
  readonly #settings: Record<string, string>
  readonly #converter: JsonConverter
  /** Whether two rows may share the key within a transaction. */
  readonly #isDeferrable: boolean
  /** Beside these, `n` names a row for ever, `version` names a write, and `id` and `tenant` are for keys. */
  readonly #columns: Column[] = []
  #key = ['id']
  /** Whether the key has a column that older rows lack. */
  #needsSnapshot = false
  /** The names that RENAME has given. */
  readonly #newNames = new Set<string>()
  /** Whether the table is a new one, whose first writes may be only in its snapshot. */
  #isReplaced = true
  #count = 0
  #truth: Row[] = []
  /** By `n`: the last value that the log has had under each name of a column. */
  readonly #logged = new Map<Value, Row>()
  /** By `version`, until the topic has it: the row after that write, without the values that the log may omit. */
  readonly #writes = new Map<Value, Row>()
  /** The rows that the topic's records must have, in their order. */
  readonly #log: Row[] = []
  readonly #renames: string[] = []
  #lastDelivery: Delivery = { offset: 0, logLength: 0 }
  /** The end of a snapshot that the topic does not have yet, and the rows that readers see until then. */
  #withheld: { readonly records: Captured[]; readonly visible: Row[] } | undefined
  #source: Reader | undefined
  #offset: ConnectObject | undefined

  constructor(options: Options) {
    const { name, dice, producer, note } = options
    const database = options.standby ?? options.database
    this.#operatorDice = new Dice(`operator ${name}`)
    this.#options = options
    this.#dice = dice
    this.#table = `public.${name}`

    const isDebezium = dice.oneIn(3)
    this.isMirrored = !dice.oneIn(3)
    this.#isDeferrable = dice.oneIn(4)
    note(isDebezium ? "Debezium's class" : 'PostgresSource')
    this.#settings = {
      ...guideSettings('connector.class=PostgresSource'),
      ...(isDebezium ? database.debezium : database.source),
      'skipped.operations': 'none',
      'unlogged.changes': 'evolve',
      'unreadable.tables': 'pause',
      'table.include.list': this.#table,
      ...(this.#operatorDice.oneIn(2) && { 'unlogged.changes': 'snapshot' }),
      ...(!this.isMirrored && { 'unlogged.changes': 'warn' }),
      'table.poll.interval.ms': '1',
      'heartbeat.interval.ms': '1',
      'incremental.snapshot.chunk.size': dice.pick(['2', '1024']),
      'slot.name': name,
      'publication.name': name
    }

    const settings = { 'replace.null.with.default': 'false' }
    this.#converter = new JsonConverter(settings)
    this.topic = new Topic(`shop.${this.#table}`, producer, { name: 'JsonConverter', settings })
  }

  get isLoading(): boolean {
    return this.#withheld !== undefined
  }

  async step({ isRead }: { isRead: boolean }): Promise<void> {
    const dice = this.#dice
    if (this.#count === 0) return await this.#create()
    if (this.isMirrored && isRead && !this.isLoading && dice.oneIn(3)) return await this.#interruptSnapshot()

    await this.#send(this.#withheld?.records ?? [])
    this.#withheld = undefined
    if (this.isMirrored && this.#operatorDice.oneIn(5)) await this.#resnapshot()
    if (dice.oneIn(6)) await this.#stopSource()
    const before = { key: this.#key, delivery: this.#lastDelivery }
    if (!dice.oneIn(3)) await (this.isMirrored && dice.oneIn(5) ? this.#changeUnlogged() : this.#alter())

    // With generations, a migration reaches the sinks even without a later write.
    if (!this.isMirrored || !dice.oneIn(4)) {
      for (let left = 1 + dice.below(3); left > 0; left--) await this.#change()
      await this.#insert()
    }
    await this.#send(await this.#capture())

    // The source stores its offset before the headers change, so it cannot repeat records from before that.
    const states = new Set(
      this.topic.records.slice(before.delivery.offset).map(({ headers }) => JSON.stringify(headers))
    )
    if (dice.oneIn(5) && this.#key === before.key && states.size === 1) await this.#repeat(before.delivery)
  }

  async #resnapshot(): Promise<void> {
    await this.#stopSource()
    this.#options.note('odradek resnapshot')
    this.#settings['resnapshot.tables'] = `${this.#table}=${++this.#count}`
    await this.#send(await this.#capture({ keepsRows: true }))
  }

  async #interruptSnapshot(): Promise<void> {
    const visible = this.#truth
    await this.#sql(`ALTER TABLE ${this.#table} ALTER id TYPE bigint USING -1 - abs(id)`)
    const records = await this.#capture()
    const loadingCount = records.findIndex(({ raw }) => raw.headers?.some(({ value }) => value.startsWith('complete:')))
    assert.ok(loadingCount > 0, 'a rewrite starts and completes a generation')

    this.#options.note('the topic gets only the start of the snapshot')
    await this.#send(records.splice(0, 1 + this.#dice.below(loadingCount)))
    this.#withheld = { records, visible }
  }

  /** A source that is killed before it has stored its offsets sends its last records again. */
  async #repeat({ offset, logLength }: Delivery): Promise<void> {
    this.#options.note(`the source repeats its records from the offset ${offset} on`)
    this.#lastDelivery = { offset: this.topic.records.length, logLength: this.#log.length }
    this.#log.push(...this.#log.slice(logLength))
    await this.topic.send(this.topic.records.slice(offset))
  }

  takeRenames(): string[] {
    return this.isMirrored ? [] : this.#renames.splice(0)
  }

  findSourceRemedy(message: string): string | undefined {
    if (this.isMirrored) return undefined
    const asksForSnapshot = /new table from a new snapshot|new snapshot to a new topic|odradek resnapshot/.test(message)
    if (asksForSnapshot && this.#needsSnapshot) return 'new snapshot'

    const omitted = /Field (\w+) is omitted as unchanged, but .* cannot determine .*reselect=true/.exec(message)?.[1]
    return omitted !== undefined && this.#newNames.has(omitted) ? 'reselect' : undefined
  }

  checkTable({ rows, warnings }: TableView): void {
    const numbers = (some: readonly Row[]): Value[] => some.map(({ n }) => n).sort()
    const visible = this.#withheld?.visible ?? this.#truth
    assert.deepEqual(numbers(rows), numbers(visible), 'the target has different rows')

    const isWarned = (name: string): boolean => warnings.some((text) => new RegExp(`\\b${name}\\b`).test(text))
    for (const row of rows) {
      const truth = visible.find(({ n }) => n === row.n) ?? {}
      if (this.isMirrored) assert.equal(String(Object.keys(row).sort()), String(Object.keys(truth).sort()))
      const told = this.#logged.get(row.n) ?? {}
      for (const [name, expected] of Object.entries(truth)) {
        const found = newestValue(row, name)
        if (isSame(expected, found)) continue

        const difference = `row ${row.n} has ${show(found)} in ${name}, and the table ${show(expected)}`
        assert.ok(!this.isMirrored, difference)
        assert.ok(isWarned(name), `${difference}, without a warning`)

        // The row keeps the last value that the log has told. `--rename` may have moved it to a later name of its column.
        const names = [...(this.#columns.find((column) => column.name === name)?.formerNames ?? []), name]
        const toldAt = names.findLastIndex((each) => each in told)
        const lastTold = told[names[toldAt]] ?? null
        const isInFormer = names.slice(Math.max(toldAt, 0), -1).some((each) => isSame(lastTold, newestValue(row, each)))
        assert.ok(isSame(lastTold, found) || (found === null && isInFormer), `${difference}, nor under a former name`)
      }

      const current = Object.keys(truth).flatMap((name) => columnsFor(row, name))
      for (const name of Object.keys(row).filter((name) => row[name] !== null && !current.includes(name)))
        assert.ok(
          isWarned(name.replace(/_v\d+$/, '')),
          `the target has values in ${name}, which is gone, without a warning`
        )
    }
  }

  checkLog(envelopes: readonly Row[]): void {
    const rows = envelopes.map(({ after }) => after).filter(isRow)
    const versions = (some: readonly Row[]): Value[] => some.map(({ version }) => version)
    assert.deepEqual(versions(rows), versions(this.#log), 'the files have other writes')
    assert.equal(envelopes.length, this.topic.records.filter(({ value }) => value !== null).length)

    for (const [at, row] of rows.entries()) {
      for (const [name, expected] of Object.entries(this.#log[at]))
        assert.ok(
          isSame(expected, row[name] ?? null),
          `write ${row.version} has ${show(row[name])} in ${name}, not ${show(expected)}`
        )
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const { database, name, standby: slotOwner = database } = this.#options
    await this.#source?.stop()
    await slotOwner.shows(`SELECT count(*) FROM pg_replication_slots WHERE slot_name = '${name}' AND active`, ['0'])
    await slotOwner.sql(
      `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = '${name}'`
    )
    await database.sql(`DROP TABLE IF EXISTS ${this.#table}; DROP PUBLICATION IF EXISTS ${name}`)
  }

  async #create(): Promise<void> {
    const dice = this.#dice
    const columns = Array.from({ length: 2 + dice.below(4) }, () => this.#newColumn())
    if (dice.oneIn(4)) this.#key = ['tenant', 'id']
    await this.#sql(
      `CREATE TABLE ${this.#table} (n int, version int, id int NOT NULL, tenant text NOT NULL, ${columns.join(', ')},
       ${this.#keyConstraint})`
    )
    if (this.#isDeferrable || dice.oneIn(5)) await this.#sql(`ALTER TABLE ${this.#table} REPLICA IDENTITY FULL`)
    if (this.#options.standby !== undefined)
      await this.#sql(`CREATE PUBLICATION ${this.#options.name} FOR TABLES IN SCHEMA public`)

    for (let left = 1 + dice.below(4); left > 0; left--) await this.#insert()
    await this.#send(await this.#capture())
  }

  get #keyConstraint(): string {
    const timing = this.#isDeferrable ? 'DEFERRABLE INITIALLY DEFERRED' : ''
    return `CONSTRAINT ${this.#options.name}_key PRIMARY KEY (${this.#key}) ${timing}`
  }

  /** Returns its definition. */
  #newColumn(): string {
    const type = this.#dice.oneIn(5) ? 'text' : this.#dice.pick(TYPES)
    const name = `c${++this.#count}`
    this.#columns.push({ name, type, formerNames: [] })
    return `${name} ${type}${this.#dice.oneIn(3) ? ` DEFAULT ${COLUMN_TYPES[type].values[0]}` : ''}`
  }

  async #alter(): Promise<void> {
    const dice = this.#dice
    const renamed = this.#columns.filter(({ formerNames }) => formerNames.length > 0)
    const isRenamedAgain = renamed.length > 0 && dice.oneIn(3)
    const column = dice.pick(isRenamedAgain ? renamed : this.#columns)
    const alter = (action: string): Promise<unknown> => this.#sql(`ALTER TABLE ${this.#table} ${action}`)
    const changes = Object.entries(COLUMN_TYPES[column.type].changes ?? {})
    const choice = isRenamedAgain ? RENAME : dice.below(12)
    if (choice < 4 && changes.length > 0) {
      const [type, using] = dice.pick(changes)
      const { name } = column
      column.type = type
      await alter(`ALTER ${name} DROP DEFAULT, ALTER ${name} TYPE ${type} USING ${using.replace('@', name)}`)
    } else if (choice < 6) {
      await alter(`ADD ${this.#newColumn()}`)
    } else if (choice < 8) {
      // A migration may be rolled back.
      const takenBack = this.isMirrored && dice.oneIn(2) ? column.formerNames.at(-1) : undefined
      column.formerNames.push(column.name)
      column.name = takenBack ?? `c${++this.#count}`
      this.#newNames.add(column.name)
      this.#renames.push(`${column.formerNames.at(-1)}=${column.name}`)
      await alter(`RENAME ${column.formerNames.at(-1)} TO ${column.name}`)
    } else if (choice === 8 && this.#columns.length > 1) {
      this.#columns.splice(this.#columns.indexOf(column), 1)
      await alter(`DROP ${column.name}`)
    } else if (choice === 9) {
      await alter('ALTER id TYPE bigint')
    } else {
      await this.#changeKey()
    }
  }

  /** Changes rows so that neither the log nor the columns of later records show it. */
  async #changeUnlogged(): Promise<void> {
    const table = this.#table
    const { name } = this.#options
    const column = this.#dice.pick(this.#columns)
    const choice = this.#dice.below(5)
    if (choice === 0) {
      await this.#sql(`ALTER TABLE ${table} ALTER id TYPE bigint USING -1 - abs(id)`)
    } else if (choice === 1) {
      await this.#sql(
        `CREATE TABLE next (LIKE ${table} INCLUDING DEFAULTS); INSERT INTO next SELECT * FROM ${table} WHERE n % 2 = 0;
         DROP TABLE ${table}; ALTER TABLE next ADD ${this.#keyConstraint}, REPLICA IDENTITY FULL; ALTER TABLE next RENAME TO ${name}`
      )
      this.#isReplaced = true
    } else if (choice === 2) {
      await this.#sql(
        `ALTER TABLE ${table} RENAME TO away; DELETE FROM away WHERE n % 2 = 0; ALTER TABLE away RENAME TO ${name}`
      )
    } else if (choice === 3) {
      await this.#sql(`ALTER TABLE ${table} ALTER ${column.name} TYPE ${column.type} USING NULL`)
    } else {
      await this.#sql(`ALTER TABLE ${table} DROP ${column.name}, ADD ${column.name} ${column.type}`)
    }
  }

  async #changeKey(): Promise<void> {
    if (this.#needsSnapshot) return

    const actions: string[] = []
    if (this.#dice.oneIn(8)) {
      actions.push("ADD region text DEFAULT 'eu'")
      this.#key = ['region', ...this.#key]
      this.#needsSnapshot = true
    } else if (this.#key.length === 1) {
      this.#key = ['tenant', 'id']
    } else {
      await this.#sql(`DELETE FROM ${this.#table} a USING ${this.#table} b WHERE a.id = b.id AND a.n > b.n`)
      this.#key = ['id']
    }
    actions.push(`DROP CONSTRAINT ${this.#options.name}_key`, `ADD ${this.#keyConstraint}`)
    await this.#sql(`ALTER TABLE ${this.#table} ${actions.join(', ')}`)
  }

  async #change(): Promise<void> {
    const dice = this.#dice
    const numbers = await this.#options.database.sql(`SELECT n FROM ${this.#table} ORDER BY n`)
    const choice = dice.below(20)
    if (numbers.length === 0 || choice < 4) return await this.#insert()
    if (this.#isDeferrable && choice < 12) return await this.#shareKeys(numbers)

    const where = `WHERE n = ${dice.pick(numbers)}`
    if (choice < 16) {
      const version = ++this.#count
      const columns = this.#columns.filter(() => dice.oneIn(3))
      const changes = [`version = ${version}`, ...columns.map((column) => `${column.name} = ${this.#value(column)}`)]
      if (choice >= 13) changes.push(dice.oneIn(2) ? `id = ${version}` : `tenant = 't${version}'`)
      await this.#sql(`UPDATE ${this.#table} SET ${changes.join(', ')} ${where}`)
      await this.#recordWrite(version, columns)
    } else {
      await this.#sql(choice < 19 ? `DELETE FROM ${this.#table} ${where}` : `TRUNCATE ${this.#table}`)
    }
  }

  /** In one transaction, rows take the key of the next row. Either all do, or one does and then moves on. */
  async #shareKeys(numbers: readonly string[]): Promise<void> {
    const table = this.#table
    const first = this.#count + 1
    const nextKey = `(id, tenant) = (SELECT id, tenant FROM ${table} b ORDER BY b.n <= a.n, b.n LIMIT 1)`
    if (this.#dice.oneIn(2)) {
      const version = `${first} + (SELECT count(*) FROM ${table} b WHERE b.n < a.n)`
      await this.#sql(`UPDATE ${table} a SET ${nextKey}, version = ${version}`)
      for (const _ of numbers) await this.#recordWrite(++this.#count, this.#columns)
      return
    }

    const where = `WHERE n = ${this.#dice.pick(numbers)}`
    await this.#sql(`BEGIN; UPDATE ${table} a SET ${nextKey}, version = ${first} ${where}`)
    await this.#recordWrite(++this.#count, this.#columns)
    await this.#sql(`UPDATE ${table} SET id = ${first + 1}, version = ${first + 1} ${where}; COMMIT`)
    await this.#recordWrite(++this.#count, this.#columns)
  }

  async #insert(): Promise<void> {
    const version = ++this.#count
    const sharesId = this.#key.includes('tenant') && this.#dice.oneIn(2)
    const id = sharesId ? `(SELECT coalesce(min(id), ${version}) FROM ${this.#table})` : version
    const names = this.#columns.map(({ name }) => name)
    const values = this.#columns.map((column) => this.#value(column))
    await this.#sql(
      `INSERT INTO ${this.#table} (n, version, id, tenant, ${names}) VALUES (${version}, ${version}, ${id}, 't${version}', ${values})`
    )
    await this.#recordWrite(version, this.#columns)
  }

  #value({ type }: Column): string {
    return this.#dice.oneIn(6) ? 'NULL' : this.#dice.pick(COLUMN_TYPES[type].values)
  }

  /** Notes what the log has about the row of this write. */
  async #recordWrite(version: number, written: readonly Column[]): Promise<void> {
    this.#truth = await readTable(this.#options.database, this.#table)
    const row = this.#truth.find((found) => found.version === `number ${version}`) ?? assert.fail('no row was written')
    const isOmitted = ([name, value]: [string, Value]): boolean =>
      typeof value === 'string' && value.length > LARGE && !written.some((column) => column.name === name)
    const told = Object.fromEntries(Object.entries(row).filter((cell) => !isOmitted(cell)))
    this.#logged.set(row.n, { ...this.#logged.get(row.n), ...told })
    this.#writes.set(row.version, told)
  }

  #sql(statement: string): Promise<unknown> {
    this.#options.note(statement.replaceAll(this.#table, 'T').replace(/\s+/g, ' '))
    return this.#options.database.sql(statement)
  }

  async #stopSource(): Promise<void> {
    this.#options.note('the source stops')
    this.#offset = (await this.#source?.stop()) ?? this.#offset
    this.#source = undefined
  }

  /** Reads the source until it has reached the end of the WAL and has no snapshot left. */
  async #capture({ keepsRows = false } = {}): Promise<Captured[]> {
    const { database } = this.#options
    this.#truth = await readTable(database, this.#table)
    this.#source ??= new Reader(this.#settings, this.#offset)
    const changes: SourceRecord[] = []
    const records: Captured[] = []
    for (let quietRounds = 0; quietRounds < QUIET_ROUNDS; quietRounds++) {
      const [lsn] = await database.sql("SELECT pg_logical_emit_message(true, 'round', '')")
      let record: SourceRecord
      do {
        record = await this.#source.next()
        const isChange = !record.isOffsetOnly && record.topic === this.topic.name
        if (isChange) records.push({ raw: this.#serialize(record), row: this.#expectedRow(record) })
        if (isChange) changes.push(record)
        if (isChange || record.offset.requests || record.offset.partial) quietRounds = 0
      } while (record.offset.requests || parseLsn(String(record.offset.lsn)) < parseLsn(lsn))
    }

    if (this.isMirrored) this.#consume(changes, keepsRows)
    if (!this.#isReplaced) assert.deepEqual([...this.#writes.keys()], [], 'the topic lacks writes')
    this.#isReplaced = false
    this.#writes.clear()
    return records
  }

  /** Unless the table has lost rows, the order of partitions must not matter, so records without a key are read last. */
  #consume(records: SourceRecord[], keepsRows: boolean): void {
    if (keepsRows) records.sort((a, b) => Number(a.key === null) - Number(b.key === null))
    for (const record of records) this.#consumer.read(record)

    const resendsRows = this.#settings['unlogged.changes'] === 'snapshot'
    const textColumns = this.#columns.filter(({ type }) => resendsRows && type === 'text').map(({ name }) => name)
    this.#consumer.check(this.#truth, ['tenant', ...textColumns])
  }

  #serialize({ keySchema = null, key = null, valueSchema = null, value, headers = [] }: SourceRecord): RawRecord {
    return {
      key: this.#converter.fromConnect(keySchema, key),
      value: this.#converter.fromConnect(valueSchema, value),
      headers: headers
        .filter(({ name }) => name.startsWith('odradek.'))
        .map((header) => ({ key: header.name, value: String(header.value) }))
    }
  }

  async #send(records: readonly Captured[]): Promise<void> {
    if (records.length === 0) return
    this.#lastDelivery = { offset: this.topic.records.length, logLength: this.#log.length }
    this.#log.push(...records.flatMap(({ row }) => (row ? [row] : [])))
    await this.topic.send(records.map(({ raw }) => raw))
  }

  /** A record contains a write, or a row that was read from the table. */
  #expectedRow(record: SourceRecord): Row | undefined {
    if (record.value === null) return undefined
    const { op, before, after } = eventOf(record)
    if (after === null) return undefined

    const version = `number ${after.version}`
    const isRead = op === 'r' || before?.version === after.version
    const row = isRead ? this.#truth.find((found) => found.version === version) : this.#writes.get(version)
    assert.ok(row !== undefined, `the record ${op} of the version ${after.version} is made up, or doubled`)
    if (isRead) this.#logged.set(row.n, { ...this.#logged.get(row.n), ...row })
    else this.#writes.delete(version)
    return row
  }
}

const parseLsn = (text: string): bigint => text.split('/').reduce((all, half) => (all << 32n) + BigInt(`0x${half}`), 0n)
