// Replays an application's SQL migrations through the PostgreSQL source into the PostgreSQL and Iceberg sinks.
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { KafkaError } from '@odradek/client'
import { readGeneration } from '@odradek/connect'
import { TestDatabase } from '../../../../../../test/support/postgres/instance.ts'
import { pythonWithClients } from '../../../../../../test/support/toolchains.ts'
import { Dice } from '../../../../iceberg/test/integration/model/dice.ts'
import type { Row } from '../../../../iceberg/test/integration/model/meaning.ts'
import { readTable } from '../../../../iceberg/test/integration/model/postgres-types.ts'
import { startReader } from '../../../../iceberg/test/integration/model/reader.ts'
import { Application, quote, type Table } from './application.ts'
import { startPipeline } from './pipeline.ts'
import { findDifference, icebergTarget, postgresTarget, type Target, TOPIC_PREFIX } from './targets.ts'

const USAGE = `Usage: node packages/plugins/connect-postgres/test/integration/replay/replay.ts DIRECTORY [options]

Runs the .sql files below DIRECTORY in the order of their paths, except down.sql and *.down.sql. Changes rows around
each migration, kills the worker at random, and compares every value of both sinks with the source.

  --from N        apply earlier migrations before the source starts (default: 1)
  --to N          stop after this migration
  --seed N        seed of the rows and kills (default: 1)
  --kill-every N  average number of migrations between kills (default: 10)
  --timeout N     seconds to wait for the sinks after a migration (default: 30)
  --shared        run one sink of each kind for all tables, instead of one per table
  --keep          keep the worker's log and the Iceberg tables, as a failed replay does

Exit status: 0 if all tables matched, 1 after any fault, 2 for invalid usage.`

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    from: { type: 'string', default: '1' },
    to: { type: 'string', default: 'Infinity' },
    seed: { type: 'string', default: '1' },
    'kill-every': { type: 'string', default: '10' },
    timeout: { type: 'string', default: '30' },
    shared: { type: 'boolean' },
    keep: { type: 'boolean' },
    help: { type: 'boolean' }
  }
})
const files = (positionals.length === 1 ? globSync('**/*.sql', { cwd: positionals[0] }) : [])
  .filter((file) => !/(^|[./])down\.sql$/.test(file))
  .sort(new Intl.Collator('en', { numeric: true }).compare)
  .slice(0, Number(options.to))
if (options.help || files.length === 0) {
  console.log(USAGE)
  process.exit(options.help ? 0 : 2)
}

const PARTITIONS = 3
const folder = mkdtempSync(join(tmpdir(), 'odradek-replay-'))
console.log(`The worker's log and the Iceberg tables are in ${folder}`)
await using stack = new AsyncDisposableStack()
const { kafka, worker, database, sourceSettings } = await startPipeline(stack, {
  folder,
  broker: { 'num.partitions': String(PARTITIONS), 'group.initial.rebalance.delay.ms': '0' },
  worker: { 'offset.flush.interval.ms': '2000', 'consumer.fetch.max.wait.ms': '2000' }
})
await database.sql('CREATE DATABASE target')
const targets = [
  postgresTarget(stack.use(new TestDatabase(database.server, 'target'))),
  icebergTarget(join(folder, 'lake'), stack.use(startReader(pythonWithClients('iceberg.txt'))))
]
const admin = kafka.admin()
const dice = new Dice(`replay ${options.seed}`)
const application = new Application(database, dice)

const topics = new Set<string>()
const fingerprints = new Map<string, string>()
const faults = new Set<string>()
/** The rows of each target table at its last successful comparison. */
const verified = new Map<string, Row[]>()
/** The replay does not wait for these target tables again until they match. */
const diverged = new Set<string>()
const steps: { file: string; startMs: number }[] = []
const totals = { kills: 0, comparedValues: 0, migrationsOnEmptiedTables: 0 }

const sinkName = (target: Target, table: Table): string =>
  options.shared ? target.name : `${target.name}-${table.name}`

function report(fault: string): void {
  if (!faults.has(fault)) console.log(`  FAULT ${fault}`)
  faults.add(fault)
}

/** Returns the tables that have a primary key, and starts their sinks. */
async function followTables(): Promise<Table[]> {
  const all = await application.listTables()
  for (const { name, key } of all) if (key.length === 0) console.log(`  skipped ${name}, which has no primary key`)

  const tables = all.filter(({ key }) => key.length > 0)
  for (const table of tables) {
    const name = TOPIC_PREFIX + table.name
    if (topics.has(name)) continue
    topics.add(name)
    // The source may have created the topic already.
    await admin
      .createTopics([{ name }])
      .catch((error) => (error instanceof KafkaError && error.code === 'TOPIC_ALREADY_EXISTS') || Promise.reject(error))
    for (const target of targets)
      await worker.ensureConnector(sinkName(target, table), target.settings(options.shared ? undefined : table.name))
  }
  return tables
}

/** Also checks that a row that exists before and after the step is visible in between. */
async function compare(target: Target, table: Table, source: Row[]): Promise<string | undefined> {
  const label = `${target.name} ${table.name}`
  const rows = await target.read(table.name)

  // The comparison ignores the names and types of key columns, which the migration may have changed.
  const untyped = (value: unknown): string => String(value).replace(/^\w+ /, '')
  const oldRows = (verified.get(label) ?? []).map((row) => new Set(Object.values(row).map(untyped)))
  const kept = source.filter((row) => oldRows.some((old) => table.key.every((name) => old.has(untyped(row[name])))))
  const keptCount = Math.min(kept.length, oldRows.length) - (application.writes.get(table.name) ?? 0)
  if (rows.length < keptCount) report(`${label}: a reader saw ${rows.length} rows instead of at least ${keptCount}`)

  const difference = findDifference(table, { source, target: rows })
  if (difference !== undefined) return difference
  verified.set(label, source)
  diverged.delete(label)
  totals.comparedValues += source.length * table.columns.length
  return undefined
}

/** Waits until the targets of all changed tables match the source. */
async function awaitSinks(tables: readonly Table[]): Promise<void> {
  const pending = new Map<string, { target: Target; table: Table; source: Row[] }>()
  for (const table of tables) {
    const [digest] = await database.sql(`SELECT md5(string_agg(t::text, '')) FROM ${quote(table.name)} t`)
    const fingerprint = digest + JSON.stringify(table)
    if (fingerprints.get(table.name) === fingerprint) continue

    fingerprints.set(table.name, fingerprint)
    const source = await readTable(database, quote(table.name))
    for (const target of targets) pending.set(`${target.name} ${table.name}`, { target, table, source })
  }

  const deadlineMs = Date.now() + Number(options.timeout) * 1000
  for (let round = 1; pending.size > 0; round++) {
    await sleep(250)
    const failures = round % 12 === 0 ? await worker.failures() : new Map<string, string>()
    if (failures.has('source')) throw new Error(`The source failed: ${failures.get('source')}`)

    const isLate = Date.now() > deadlineMs
    for (const [label, { target, table, source }] of pending) {
      const difference = await compare(target, table, source)
      const failure = failures.get(sinkName(target, table))
      if (difference !== undefined && !diverged.has(label)) {
        if (failure === undefined && !isLate) continue
        report(`${label}: ${failure ?? difference}`)
        diverged.add(label)
        verified.delete(label)
      }
      pending.delete(label)
    }
  }
  application.writes.clear()
}

async function replayMigration(sql: string, before: readonly Table[]): Promise<Table[]> {
  const words = new Set(sql.replace(/--.*/g, '').toLowerCase().split(/\W+/))
  const isAffected = ({ name }: Table): boolean => words.has(name.toLowerCase())
  const kill = dice.oneIn(Number(options['kill-every'])) ? dice.pick(['before', 'after', 'after']) : undefined

  for (const table of before.filter(isAffected)) await application.change(table)
  if (kill === 'before') await worker.kill()
  const emptied = await application.migrate(sql, before.filter(isAffected))
  if (emptied.length > 0) {
    console.log(`  emptied ${emptied.join(', ')}, whose rows the migration rejected`)
    totals.migrationsOnEmptiedTables++
    for (const name of emptied) for (const target of targets) verified.delete(`${target.name} ${name}`)
  }
  if (kill === 'before') await worker.start()

  // A migration must also reach the sinks of a table that gets no further writes.
  const tables = await followTables()
  await application.fill(tables)
  for (const table of tables) if (dice.oneIn(isAffected(table) ? 2 : 3 * tables.length)) await application.change(table)
  if (kill === 'after') {
    await sleep(dice.below(700))
    await worker.kill()
    await worker.start()
  }
  if (kill !== undefined) {
    console.log(`  killed the worker ${kill} the migration`)
    totals.kills++
  }

  await awaitSinks(tables)
  return tables
}

/** The topics that completed a new generation during each migration. The first generation of a topic does not count. */
async function findResnapshots(): Promise<Map<string, string[]>> {
  await using consumer = kafka.consumer({ 'auto.offset.reset': 'earliest' })
  consumer.assign(
    [...topics].flatMap((topic) => Array.from({ length: PARTITIONS }, (_, partition) => ({ topic, partition })))
  )
  const starts = new Map([...topics].map((topic) => [topic, new Map<number, number>()]))
  do {
    for (const record of await consumer.poll(200)) {
      const generation = readGeneration(record)
      const times = starts.get(record.topic)
      if (generation?.isComplete)
        times?.set(generation.id, Math.min(times.get(generation.id) ?? Infinity, record.timestamp))
    }
  } while (consumer.lag().some(({ lag }) => lag !== 0))

  const found = new Map<string, string[]>()
  for (const [topic, times] of starts) {
    if (times.size === 0) console.log(`${topic} has no complete generation`)
    for (const timeMs of [...times.values()].sort((a, b) => a - b).slice(1)) {
      const { file } = steps.findLast(({ startMs }) => startMs <= timeMs) ?? steps[0]
      found.set(file, [...(found.get(file) ?? []), topic])
    }
  }
  return found
}

const readMigration = (file: string): string => readFileSync(join(positionals[0], file), 'utf8')
const skipped = Number(options.from) - 1
for (const file of files.slice(0, skipped)) await database.sql(readMigration(file))
let tables = await followTables()
await application.fill(tables)
await worker.ensureConnector('source', {
  ...sourceSettings,
  'table.poll.interval.ms': '700',
  'incremental.snapshot.chunk.size': '4'
})
await awaitSinks(tables)

for (const [index, file] of files.entries().drop(skipped)) {
  console.log(`${index + 1}/${files.length} ${file} (${Math.round(performance.now() / 1000)} s)`)
  steps.push({ file, startMs: Date.now() })
  tables = await replayMigration(readMigration(file), tables)
}

// A final write to every table shows that all sinks still work.
fingerprints.clear()
for (const table of tables) await application.change(table)
await awaitSinks(tables)
for (const [name, failure] of await worker.failures()) report(`${name}: ${failure}`)

const resnapshots = await findResnapshots()
for (const [file, names] of [...resnapshots].sort()) console.log(`Re-snapshots at ${file}: ${names.join(', ')}`)
console.log({
  migrations: steps.length,
  migrationsWithResnapshots: resnapshots.size,
  resnapshots: [...resnapshots.values()].flat().length,
  topics: topics.size,
  ...totals,
  warnings: readFileSync(worker.logPath, 'utf8').match(/ (WARN|ERROR) /g)?.length ?? 0,
  faults: faults.size
})
await stack.disposeAsync()
if (faults.size > 0) process.exitCode = 1
else if (!options.keep) rmSync(folder, { recursive: true })
