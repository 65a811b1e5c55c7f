// npm run bench -- --part resnapshot [--rows N] [--quick] [--distant]
//
// Re-snapshots a table of narrow rows while an application reads, updates and alters it, and writes to a second table.
// Prints the longest statement of each kind, the lag of the second table, and the worker's peak memory.
// With --distant, the database is 40 ms away, and rows with a value of 3 KB get 500 updates per second and no DDL.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs, promisify } from 'node:util'
import { createPrng } from '@odradek/base'
import { readGeneration } from '@odradek/connect'
import { soon, TestDatabase } from '../test/connect/postgres/instance.ts'
import { startLink } from '../test/connect/postgres/link.ts'
import { startPipeline } from '../test/connect/postgres/replay/pipeline.ts'
import { repositoryRoot } from '../test/interop/support/toolchains.ts'
import { cpuSeconds, type Figures, residentMegabytes } from './support.ts'

const { values } = parseArgs({
  options: { rows: { type: 'string' }, quick: { type: 'boolean' }, distant: { type: 'boolean' } }
})
const ROWS = Number(values.rows ?? (values.distant ? 10_000 : values.quick ? 50_000 : 500_000))
const ROUND_TRIP_MS = 40
const UPDATES_PER_SECOND = values.distant ? 500 : 20
const DURATION_MS_MAX = 60_000 + ROWS * (values.distant ? 10 : 1)
const LARGE = { topic: 'shop.public.large', partition: 0 }
const OTHER = { topic: 'shop.public.other', partition: 0 }

using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-bench-'))
await using stack = new AsyncDisposableStack()
const { kafka, worker, database, sourceSettings } = await startPipeline(stack, {
  folder: folder.path,
  broker: {},
  worker: { 'key.converter.schemas.enable': 'false', 'value.converter.schemas.enable': 'false' }
})
await kafka.admin().createTopics([{ name: LARGE.topic }, { name: OTHER.topic }])
const note = values.distant ? "(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 100) n)" : "'row '"
await database.sql(
  `CREATE TABLE large AS SELECT id, id % 1000 AS amount, ${note} || id AS note FROM generate_series(1, ${ROWS}) id;
   ALTER TABLE large ADD PRIMARY KEY (id); ANALYZE large; CREATE TABLE other (id serial PRIMARY KEY)`
)
const { port } = values.distant
  ? stack.use(await startLink(database.server.port, () => sleep(ROUND_TRIP_MS / 2)))
  : database.server
await worker.ensureConnector('source', { ...sourceSettings, 'database.port': String(port), 'snapshot.mode': 'no_data' })

const largeReader = kafka.consumer({ 'max.partition.fetch.bytes': 1, 'fetch.max.wait.ms': 50 })
const otherReader = kafka.consumer({ 'auto.offset.reset': 'earliest' })
largeReader.assign([LARGE])
otherReader.assign([OTHER])
await soon(async () => {
  await database.sql('INSERT INTO other DEFAULT VALUES')
  assert.ok((await otherReader.poll(200)).toArray().length > 0)
})

const peaks: Figures = {}
const notePeak = (name: string, value: number): void => {
  peaks[name] = Math.max(peaks[name] ?? 0, Math.round(value))
}
const startMs = performance.now()
const startCpuSeconds = cpuSeconds(worker.pid)
const checkDeadline = (): void => assert.ok(performance.now() - startMs < DURATION_MS_MAX, 'the snapshot timed out')
let isRunning = true

/** Repeats `work` on its own connection, and records its longest duration. */
async function repeat(name: string, intervalMs: number, work: (connection: TestDatabase) => Promise<unknown>) {
  await using connection = new TestDatabase(database.server, database.name)
  await connection.sql('SELECT 1')
  for (let dueMs = performance.now() + intervalMs; isRunning; dueMs += intervalMs) {
    const beforeMs = performance.now()
    await work(connection)
    notePeak(name, performance.now() - beforeMs)
    const pauseMs = dueMs - performance.now()
    if (pauseMs > 0) await sleep(pauseMs)
  }
}

async function insertAndConsume(connection: TestDatabase): Promise<void> {
  const id = Number(await connection.sql('INSERT INTO other DEFAULT VALUES RETURNING id'))
  while (!(await otherReader.poll(500)).toArray().some(({ rawKey }) => JSON.parse(String(rawKey))?.id === id))
    checkDeadline()
}

/** Returns the number of records in the table's topic when its new generation is complete. */
async function resnapshot(): Promise<number> {
  const command = [join(repositoryRoot, 'packages/odradek/bin/odradek.mjs'), 'resnapshot', LARGE.topic]
  await promisify(execFile)(process.execPath, [...command, '--connect', worker.url])
  for (; ; await sleep(250)) {
    checkDeadline()
    assert.deepEqual([...(await worker.failures())], [])
    notePeak('workerMegabytesMax', residentMegabytes(worker.pid))
    const [end] = (await largeReader.endOffsets([LARGE])).values()
    if (end < ROWS) continue
    largeReader.seek(LARGE, end - 1)
    if ((await largeReader.poll(500)).toArray().some((record) => readGeneration(record)?.isComplete)) return end
  }
}

const random = createPrng('resnapshot')
const anyRow = (): string => `WHERE id = ${random.between(1, ROWS)}`
const ALTERATIONS = ['ADD flag boolean DEFAULT false', 'RENAME flag TO done', 'DROP done']
let alterations = 0
let updates = 0
const [records] = await Promise.all([
  resnapshot().finally(() => {
    isRunning = false
    notePeak('seconds', (performance.now() - startMs) / 1000)
  }),
  repeat('selectMsMax', 50, (connection) => connection.sql(`SELECT * FROM large ${anyRow()}`)),
  repeat('updateMsMax', 1000 / UPDATES_PER_SECOND, (connection) =>
    connection.sql(`UPDATE large SET amount = ${++updates} ${anyRow()}`)
  ),
  !values.distant &&
    repeat('alterMsMax', 3000, (connection) => connection.sql(`ALTER TABLE large ${ALTERATIONS[alterations++ % 3]}`)),
  repeat('otherTableLagMsMax', 100, insertAndConsume)
])
notePeak('workerCpuSeconds', cpuSeconds(worker.pid) - startCpuSeconds)
console.log({ rows: ROWS, records, updates, alterations, ...peaks })
