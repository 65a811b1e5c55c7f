// Generations in the Iceberg sink. In the simulation, partitions interleave arbitrarily, tasks are killed before or
// after any request, and responses are lost. After every commit and file removal, a reader must see one whole generation.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { abandonedHeader, readGeneration, type Settings, type SinkRecord } from '@odradek/connect'
import { sweepSeeds } from '@odradek/testkit'
import type { HttpRequest } from '@odradek/world'
import type { Simulation } from '@odradek/world/sim'
import type { Skips } from '../../../../services/connect/src/keyed/generations/decision.ts'
import { openSink } from '../../src/sink.ts'
import { listFiles } from '../../src/table/manifests.ts'
import { branchHead, currentSchema, setSchema } from '../../src/table/metadata.ts'
import { DescribedTopic, PARTITIONS, type SourceRow } from './support/described-topic.ts'
import {
  assertNoEqualityDeletes,
  BUCKET,
  FakeLake,
  findTable,
  REST,
  readTable,
  reply,
  withRequests
} from './support/fake-lake.ts'
import { BASE, isCommit, VirtualLake } from './support/virtual-task.ts'

const CDC = {
  'iceberg.tables.upsert-mode-enabled': 'true',
  'iceberg.tables.evolve-schema-enabled': 'true',
  'columns.follow.source': 'true'
}
const WITHOUT_BRANCHES = { ...REST, 'iceberg.tables.auto-create-props.nessie.commit.id': '1' }
/** The first rows of each generation are never deleted. */
const STABLE_ROWS = 4

class Scenario {
  readonly #sim
  readonly #random
  readonly #lake = new FakeLake()
  readonly #topic = new DescribedTopic()
  readonly #settings: Settings
  readonly #reader
  readonly #violations: unknown[] = []
  #visibleRound = 0
  #faultsLeft = 0
  #isWatched = false

  constructor(sim: Simulation, catalog: Settings) {
    this.#sim = sim
    this.#random = sim.prng.fork('scenario')
    this.#reader = withRequests(sim.node('reader').world, async (request) => this.#lake.handle(request))
    this.#settings = {
      ...BASE,
      ...CDC,
      ...catalog,
      'iceberg.tables.default-partition-by': this.#random.pick(['', 'region', 'bucket(region, 2)']),
      'iceberg.tables.auto-create-props.write.metadata.previous-versions-max': '1',
      'iceberg.buffer.bytes': this.#random.pick(['3000', '1000000']),
      'iceberg.upkeep.commits': '2',
      'iceberg.upkeep.snapshots': '2'
    }
  }

  async run(): Promise<void> {
    for (let round = 0; round < 4; round++) {
      this.#load(round)
      this.#change(`a${round}`)
      await this.#drain()
      const isAbandoned = round > 0 && round < 3 && this.#random.chance(0.3)
      if (isAbandoned) continue

      this.#topic.complete()
      this.#change(`b${round}`)
      if (round > 0 && round < 3 && this.#random.chance(0.3)) continue
      await this.#drain()
      assert.deepEqual(await this.#sim.complete(this.#open().then(readTable)), this.#topic.rows)
      this.#isWatched = true
    }

    const table = await this.#sim.complete(this.#open())
    assert.deepEqual(Object.keys(table.metadata.refs), ['main'])
    assert.doesNotMatch(Object.keys(table.metadata.properties).join(), /staged/)
    const files = await this.#sim.complete(listFiles(table, branchHead(table.metadata, 'main')))
    const width = this.#settings['iceberg.tables.default-partition-by'] === '' ? 0 : 1
    for (const file of files) if (file.content === 0) assert.equal(file.partition.length, width)
  }

  /** Each generation has other ids, and may have another key and another type of its partition column. */
  #load(round: number): void {
    const [template] = this.#topic.rows
    const code = Object.keys(template ?? {}).find((name) => name.startsWith('code')) ?? 'code'
    const cast = this.#random.pick<(value: number) => string | number>([String, Number])
    const ids = Array.from({ length: STABLE_ROWS + 3 }, (_, at) => round + at)
    const rows = ids.map((id) => ({ ...template, id, round, [code]: cast(id + 50), region: cast(id % 2), n: 0 }))
    this.#topic.load(rows, this.#random.pick(['id', code]))
  }

  #change(label: string): void {
    for (let step = 0; step < 4; step++) {
      const row = this.#random.pick(this.#topic.rows)
      const from = Object.keys(row).find((name) => name.startsWith('code')) ?? ''
      if (this.#random.chance(0.12)) this.#topic.addColumn(`${label}_${step}`, step)
      else if (this.#random.chance(0.15)) this.#topic.rename({ from, to: `code_${label}_${step}` })
      else if (Number(row.id) - Number(row.round) >= STABLE_ROWS) this.#topic.delete(Number(row.id))
      else this.#topic.put({ ...row, n: Number(row.n) + 1 })
    }
  }

  async #open() {
    return (await findTable(this.#reader, this.#settings, 'db.t')) ?? assert.fail('the table is missing')
  }

  /** Reads a frozen copy of the lake, since other requests continue meanwhile. */
  async #checkReader(): Promise<void> {
    const frozen = new FakeLake()
    for (const [path, bytes] of this.#lake.objects) frozen.objects.set(path, bytes)
    for (const [name, table] of this.#lake.tables) frozen.tables.set(name, table)
    const world = withRequests(this.#reader, async (request) => frozen.handle(request))
    const roundBefore = this.#visibleRound
    const table = (await findTable(world, this.#settings, 'db.t')) ?? assert.fail()
    const rows = await readTable(table)
    await assertNoEqualityDeletes(table)

    const round = Number(rows[0]?.round)
    assert.ok(round >= roundBefore, 'the table is empty, or has returned to an older generation')
    const stable = rows.map(({ id }) => Number(id) - round).filter((at) => at < STABLE_ROWS)
    assert.deepEqual(stable, [...Array(STABLE_ROWS).keys()])
    for (const row of rows) {
      assert.equal(row.round, round)
      assert.deepEqual(
        Object.keys(row),
        currentSchema(table.metadata).fields.map(({ name }) => name)
      )
    }
    this.#visibleRound = Math.max(this.#visibleRound, round)
  }

  async #drain(): Promise<void> {
    this.#faultsLeft = 3
    for (let attempt = 0; attempt < 20; attempt++) {
      const killed = Promise.withResolvers<boolean>()
      const isDone = await this.#sim.complete(
        Promise.race([killed.promise, this.#runTask(() => killed.resolve(false))])
      )
      assert.deepEqual(this.#violations, [])
      if (isDone) return
    }
    assert.fail('the sink makes no progress')
  }

  #createNetwork(onKill: () => void) {
    let isKilled = false
    return async (request: HttpRequest) => {
      const commits = isCommit(request) || (request.method === 'PUT' && request.url.endsWith('.metadata.json'))
      const hasFault = !isKilled && this.#random.chance(commits ? 0.2 : 0.002) && this.#faultsLeft-- > 0
      const fault = hasFault ? this.#random.pick(['kill before', 'kill after', 'lost response']) : ''
      const response = isKilled || fault === 'kill before' ? undefined : this.#lake.handle(request)
      isKilled ||= fault.startsWith('kill')

      const removesRows = request.method === 'DELETE' && request.url.endsWith('.parquet')
      if (this.#isWatched && (commits || removesRows))
        await this.#checkReader().catch((error) => this.#violations.push(error))
      if (response && !isKilled) return hasFault ? reply(503) : response
      onKill()
      return await new Promise<never>(() => undefined)
    }
  }

  /** Reads the topic from its start. False if the task has asked for a rewind. */
  async #runTask(onKill: () => void): Promise<boolean> {
    const { records, ends } = this.#topic
    const positions = ends.map(() => 0)
    let isRewound = false
    const sink = await openSink(withRequests(this.#sim.node('worker').world, this.#createNetwork(onKill)), {
      settings: this.#settings,
      signal: new AbortController().signal,
      reject: (_, error) => Promise.reject(error),
      rewind: () => (isRewound = true),
      log: (message, level) => level === 'WARN' && this.#violations.push(message),
      progress: { ends: async () => ({ topicId: 'A', offsets: [...ends] }), positions: () => positions }
    })

    while (!isRewound && String(positions) !== String(ends)) {
      const partition = this.#random.below(PARTITIONS)
      const next = records.filter((each) => each.partition === partition && each.offset >= positions[partition])
      const polled = next.slice(0, 1 + this.#random.below(4))
      positions[partition] += polled.length
      await sink.write(polled)
      if (!isRewound) await sink.tick()
      if (this.#random.chance(0.3)) await sink.flush({ isFinal: true })
    }
    await sink.flush({ isFinal: true })
    await sink.maintenance.finish()
    await sink.close()
    return !isRewound
  }
}

for (const [name, catalog] of Object.entries({
  'a REST catalog': REST,
  'a bucket': BUCKET,
  'a catalog without branches': WITHOUT_BRANCHES
}))
  sweepSeeds(`a reader of ${name} always sees one whole generation`, { seeds: 1 }, (sim) =>
    new Scenario(sim, catalog).run()
  )

/** Runs a new task over these records, in order. */
async function run(
  lake: VirtualLake,
  records: readonly SinkRecord[],
  { settings = {}, skips = {}, warnings = 0 }: { settings?: Settings; skips?: Skips; warnings?: number } = {}
) {
  const progress = {
    ends: async () => ({ topicId: 'A', offsets: [] }),
    positions: () => [],
    skips: () => skips,
    hasGenerationAfter: async (_: string, id: number) => records.some((each) => (readGeneration(each)?.id ?? 0) > id)
  }
  const task = await lake.open({ ...CDC, ...settings }, { progress, reject: (_, error) => Promise.reject(error) })
  await task.write(...records)
  await lake.complete(task.sink.tick())
  await task.commit()
  await lake.complete(task.sink.close())
  assert.equal(task.warnings.length, warnings, task.warnings.join())
  for (const warning of task.warnings) assert.match(warning, /odradek resnapshot t/)
  return await lake.rows()
}

const loaded = (...rows: SourceRow[]) => new DescribedTopic().load(rows).complete()
const withoutHeaders = (records: readonly SinkRecord[]) => records.map((record) => ({ ...record, headers: [] }))

test('an empty generation empties the table, and its first row brings the new types and key', async () => {
  const [lake, topic] = [new VirtualLake(), loaded({ id: 1, code: 1 })]
  assert.deepEqual(await run(lake, topic.load([], 'code').records), [{ id: 1, code: 1 }])
  assert.deepEqual(await run(lake, topic.complete().records), [])

  topic.put({ id: 2, code: 'a' }).put({ id: 2, code: 'b' })
  assert.deepEqual((await run(lake, topic.records)).map(({ code }) => code).sort(), ['a', 'b'])
})

test('an empty generation without a truncate record replaces the rows at its first change', async () => {
  const [lake, topic] = [new VirtualLake(), loaded({ id: 1 })]
  assert.deepEqual(await run(lake, topic.records), [{ id: 1 }])

  const earlier = [...topic.records]
  topic.load([]).complete().put({ id: 2 })
  const change = { ...(topic.records.at(-1) ?? assert.fail()), offset: earlier.length }
  assert.deepEqual(await run(lake, [...earlier, change]), [{ id: 2 }])
})

test('a TRUNCATE between the end of a snapshot and its swap empties the staged rows', async () => {
  const topic = loaded({ id: 1 })
    .load([{ id: 2 }])
    .complete()
    .truncate()
    .put({ id: 3 })
  assert.deepEqual(await run(new VirtualLake(), topic.records), [{ id: 3 }])
})

test('a complete generation is swapped in after a restart, even if no record arrives', async () => {
  const [lake, topic] = [
    new VirtualLake(),
    loaded({ id: 1 })
      .load([{ id: 2 }])
      .complete()
  ]
  const task = await lake.open(CDC, { progress: { ends: async () => ({ offsets: [9] }), positions: () => [] } })
  await task.write(...topic.records)
  await task.commit()
  assert.deepEqual(await lake.ids(), [1])
  assert.equal(task.sink.heldFrom({ topic: 't', partition: 2 }), 0)
  assert.deepEqual(await run(lake, []), [{ id: 2 }])
})

test('an upgrade in the middle of a snapshot keeps the rows that the earlier release has written', async () => {
  const [lake, topic] = [new VirtualLake(), new DescribedTopic().load([{ id: 1 }, { id: 2 }])]
  await run(lake, withoutHeaders(topic.records))
  assert.deepEqual(await run(lake, topic.put({ id: 3 }).complete().records), topic.rows)
  assert.deepEqual(await run(lake, topic.load([{ id: 4 }]).complete().records), [{ id: 4 }])
})

test('a generation removes no rows from a table with several topics, or from an append-only table', async () => {
  const [lake, first] = [new VirtualLake(), loaded({ id: 1 })]
  const second = new DescribedTopic('u').load([{ id: 2 }]).complete()
  await run(lake, [...first.records, ...second.records])
  first.load([{ id: 3 }]).complete()
  const rows = first.records.filter(({ key }) => key !== null)
  assert.deepEqual(await run(lake, rows), [{ id: 1 }, { id: 2 }, { id: 3 }])

  const appended = await run(new VirtualLake(), rows, { settings: { 'iceberg.tables.upsert-mode-enabled': 'false' } })
  assert.equal(appended.length, rows.length)
})

test('a swap keeps a column that a user has added during staging', async () => {
  const [lake, topic] = [new VirtualLake(), loaded({ id: 1, n: 1 }).load([{ id: 1, n: 'a' }])]
  await run(lake, topic.records)
  const table = await lake.table()
  const schema = currentSchema(table.metadata)
  const note = { id: table.metadata['last-column-id'] + 1, name: 'note', required: false, type: 'long' } as const
  await lake.complete(table.update(() => setSchema(table.metadata, { ...schema, fields: [...schema.fields, note] })))

  assert.deepEqual(await run(lake, topic.complete().records), topic.rows)
  assert.deepEqual(currentSchema(lake.metadata).fields.at(-1), note)
})

test('a generation whose staging branch was removed is not swapped in, but the next one is', async () => {
  const [lake, topic] = [new VirtualLake(), loaded({ id: 1 }).load([{ id: 2 }, { id: 3 }])]
  await run(lake, topic.records)
  const table = await lake.table()
  await lake.complete(table.update(() => [{ action: 'remove-snapshot-ref', 'ref-name': 'odradek_staging_main' }]))

  await assert.rejects(run(lake, topic.complete().records), /^Error: the staged snapshot.*odradek resnapshot t/)
  assert.deepEqual(await lake.ids(), [1])
  assert.deepEqual(await run(lake, topic.load(topic.rows).complete().records), topic.rows)
})

test('a partition column keeps its name in the generations after its change of type', async () => {
  const [lake, topic] = [new VirtualLake(), new DescribedTopic()]
  const settings = { 'iceberg.tables.default-partition-by': 'region' }
  for (const region of [1, 'a', 'b', 2])
    assert.deepEqual(await run(lake, topic.load([{ id: 1, region }]).complete().records, { settings }), topic.rows)
})

test('an abandoned generation loses its branch and files, even if more of its records arrive', async () => {
  const [lake, topic] = [new VirtualLake(), loaded({ id: 1 })]
  await run(lake, topic.records)
  const paths = lake.parquetPaths
  await run(lake, topic.load([{ id: 2 }, { id: 3 }]).records)

  const last = topic.put({ id: 3 }).records.pop() ?? assert.fail()
  topic.records.push({ ...last, headers: [...last.headers, abandonedHeader()] })
  for (const id of [4, 5]) {
    assert.deepEqual(await run(lake, topic.records), [{ id: 1 }])
    assert.deepEqual([Object.keys(lake.metadata.refs), lake.parquetPaths], [['main'], paths])
    topic.put({ id })
  }
  assert.deepEqual(await run(lake, topic.load([{ id: 6 }]).complete().records), [{ id: 6 }])
})

test('rows that a task collected before another task swapped or backfilled are not committed', async () => {
  const changes = [
    (topic: DescribedTopic) => topic.load([{ id: 3 }]).complete(),
    (topic: DescribedTopic) => topic.addColumn('n', 7)
  ]
  for (const change of changes) {
    const [lake, topic] = [new VirtualLake(), loaded({ id: 0 })]
    await run(lake, topic.records)
    const late = await lake.open(CDC, { progress: { ends: assert.fail, positions: assert.fail } })
    await late.write(...topic.put({ id: 1 }).records)

    const rows = await run(
      lake,
      change(topic).records.filter(({ partition }) => partition === 0)
    )
    await late.commit()
    assert.deepEqual([late.rewinds, await lake.rows()], [1, rows])
  }
})

test('an update without its TOAST value may precede its row in a snapshot', async () => {
  const [lake, topic] = [new VirtualLake(), loaded({ id: 1, text: 'old' })]
  await run(lake, topic.load([{ id: 1, text: '__debezium_unavailable_value' }]).records)
  assert.deepEqual(await run(lake, topic.put({ id: 1, text: 'new' }).complete().records), topic.rows)
})

test('updates and deletes find their rows when the source excludes a key column', async () => {
  const task = await new VirtualLake().open(CDC)
  const event = (op: string, site: string, rows: object) => ({
    key: { site, id: 1 },
    value: { op, source: {}, ...rows }
  })
  await task.write(
    event('c', 'a', { after: { id: 1, n: 1 } }),
    event('c', 'b', { after: { id: 1, n: 1 } }),
    event('u', 'b', { before: { id: 1, n: 1 }, after: { id: 1, n: 2 } }),
    event('d', 'a', { before: { id: 1 } })
  )
  await task.commit()
  assert.deepEqual([task.rejected, await task.lake.rows()], [[], [{ site: 'b', id: 1, n: 2 }]])
})

test('a new task applies the equality deletes that a killed task has left, even if no record arrives', async () => {
  const [lake, topic] = [new VirtualLake(), loaded({ id: 1, n: 1 })]
  const countDeletes = () => branchHead(lake.metadata, 'main')?.summary?.['total-equality-deletes']
  await run(lake, topic.records)
  await run(lake, topic.put({ id: 1, n: 2 }).records, { settings: { 'iceberg.upkeep.tables': 'none' } })
  assert.equal(countDeletes(), '1')

  const { sink } = await lake.open(CDC, { progress: { ends: assert.fail, positions: assert.fail } })
  await lake.complete(sink.tick().then(() => sink.maintenance.finish()))
  assert.equal(countDeletes(), '0')
})

test('a task that stops at a bad record leaves no equality deletes', async () => {
  const [lake, topic] = [new VirtualLake(), loaded({ id: 1, n: 1 })]
  await run(lake, topic.records)
  await assert.rejects(run(lake, topic.put({ id: 1, n: 2 }).put({ id: 1, n: 'x' }).records), /Field n/)
  assert.deepEqual(await lake.rows(), [{ id: 1, n: 2 }])
  assert.equal(branchHead(lake.metadata, 'main')?.summary?.['total-equality-deletes'], '0')
})

test('changes without headers survive the swap of the generation before them', async () => {
  const topic = loaded({ id: 1 })
    .load([{ id: 2 }, { id: 3 }])
    .complete()
  const described = [...topic.records]
  const later = topic.put({ id: 4 }).delete(3).records.slice(described.length)
  assert.deepEqual(await run(new VirtualLake(), [...described, ...withoutHeaders(later)]), topic.rows)
})

test('the error for an omitted TOAST value without a row has the recovery command', async () => {
  const topic = loaded({ id: 1, text: 'old' }).put({ id: 2, text: '__debezium_unavailable_value' })
  await assert.rejects(run(new VirtualLake(), topic.records), /odradek resnapshot t/)
})

test('a generation whose snapshot was skipped removes no rows, but the next one does', async () => {
  const atMs = 2_500_000
  const cases: { skips: Skips; read: number; resumeAt: number }[] = [
    { skips: { lostAtMs: atMs }, read: 0, resumeAt: 4 },
    { skips: { lostAtMs: atMs }, read: 0, resumeAt: 3 },
    { skips: { lostAtMs: atMs }, read: 2, resumeAt: 4 }
  ]
  for (const { skips, read, resumeAt } of cases) {
    const [lake, topic] = [new VirtualLake(), loaded({ id: 1 }, { id: 2 }, { id: 3 })]
    const start = topic.records.length
    await run(lake, topic.load(topic.rows).records.slice(0, start + read))

    const { records } = topic.complete().put({ id: 4 })
    assert.deepEqual(await run(lake, records.slice(start + resumeAt), { skips, warnings: 1 }), topic.rows)
    assert.deepEqual(Object.keys(lake.metadata.refs), ['main'])
    assert.deepEqual(await run(lake, topic.load([{ id: 5 }]).complete().records, { skips }), [{ id: 5 }])
  }
})

test('a restored topic continues with an older generation and its columns', async () => {
  const [lake, topic] = [new VirtualLake(), loaded({ id: 1, n: 1 })]
  await run(lake, topic.load(topic.rows).complete().records)

  const restored = loaded({ id: 1, n: 1 }).put({ id: 2, n: 2 }).addColumn('m', 7)
  const write = (warnings: number) => {
    // The changes after the backup have newer timestamps than the table.
    const records = restored.records.map((each, at) => ({ ...each, topicId: 'B', timestamp: at < 3 ? 1 : 9e6 + at }))
    return run(lake, records, { settings: { 'iceberg.restored.records': 'skip' }, warnings })
  }
  assert.deepEqual(await write(1), restored.rows)
  restored.load([{ id: 3, n: 'a', m: 1 }]).complete()
  assert.deepEqual(await write(0), restored.rows)
})

test('a row with an omitted TOAST value may change its key twice, with a commit after each record', async () => {
  const [lake, topic] = [new VirtualLake(), loaded({ id: 1, text: 'large' })]
  await run(lake, topic.records)

  const moved = { id: 2, text: '__debezium_unavailable_value' }
  const [insert] = topic.delete(1).put(moved).records.slice(-1)
  const superseded = { name: 'odradek.superseded', schema: null, value: 'true' }
  const value = { ...(insert.value as object), op: 'c' }
  await run(lake, topic.records.with(-1, { ...insert, value, headers: [...insert.headers, superseded] }))
  await run(lake, topic.put(moved).records)
  assert.deepEqual(await run(lake, topic.delete(2).put({ id: 3, text: 'large' }).records), topic.rows)
})

test('a new column with a default is backfilled in the existing rows', async () => {
  const [lake, topic] = [new VirtualLake(), loaded({ id: 1 }, { id: 2 })]
  await run(lake, topic.records)
  const rows = await run(lake, topic.addColumn('n', 7).put({ id: 3, n: 8 }).records)
  assert.deepEqual(
    rows.map(({ n }) => n),
    [7, 7, 8]
  )
})

test('a commit to the visible table is conditional on the head of the staging branch too', async () => {
  const [lake, topic] = [new VirtualLake(), loaded({ id: 0 })]
  await run(lake, topic.records)
  const late = await lake.open(CDC, { progress: { ends: assert.fail, positions: assert.fail } })
  await late.write(...topic.put({ id: 1 }).records)

  const staged = topic.load([{ id: 3 }]).records.filter(({ partition }) => partition === 0)
  lake.before(isCommit, () => run(lake, staged))
  await late.commit()
  assert.deepEqual([late.rewinds, await lake.ids()], [1, [0]])
})
