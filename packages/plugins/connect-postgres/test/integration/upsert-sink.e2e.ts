// What a copy with one row for each key can trust of its topic: the PostgreSQL sink and the Iceberg sink in a worker,
// and `odradek table`.
import assert from 'node:assert/strict'
import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, type TestContext } from 'node:test'
import { murmur2 } from '@odradek/base'
import { type ConnectObject, JsonConverter, type Schema } from '@odradek/connect'
import { createNodeWorld } from '@odradek/world/node'
import { startKafka } from 'odradek'
import { imitate, SERVICES } from '../../../../../test/client/other-brokers/services.ts'
import { postgresTest, type TestDatabase } from '../../../../../test/support/postgres/server.ts'
import { eventually, TestWorker } from '../../../../services/connect/test/support/test-worker.ts'
import { findTable, readTable } from '../../../iceberg/test/integration/support/fake-lake.ts'
import { runCommand } from '../../../iceberg/test/integration/support/run-command.ts'

const TOPIC = 'items'
const SINKS = ['jdbc', 'lake'] as const
const PATIENCE_MS = 60_000
const COMPACTED = {
  'cleanup.policy': 'compact',
  'segment.ms': '1',
  'delete.retention.ms': '1',
  'min.cleanable.dirty.ratio': '0'
}
const STOCK_SOURCE = {
  'table.include.list': 'shop.stock',
  'skipped.operations': 'none',
  transforms: 'route',
  'transforms.route.type': 'org.apache.kafka.connect.transforms.RegexRouter',
  'transforms.route.regex': '.*',
  'transforms.route.replacement': TOPIC
}
const converter = new JsonConverter({})
const world = createNodeWorld()
const broker = await startKafka({
  config: {
    'group.initial.rebalance.delay.ms': 0,
    'group.consumer.heartbeat.interval.ms': 100,
    'group.consumer.min.heartbeat.interval.ms': 100,
    'auto.create.topics.enable': false,
    'log.cleaner.backoff.ms': 20
  }
})
after(() => broker.close())

type Row = { readonly id: number; readonly n: number }
type KeyType = 'INT32' | 'INT64'

function toRecord(id: number, n: number | undefined, { keyType = 'INT32' as KeyType, isChange = false } = {}) {
  const struct = (...fields: [string, Schema][]): Schema => ({
    type: 'STRUCT',
    optional: true,
    fields: fields.map(([name, schema]) => ({ name, schema }))
  })
  const row = struct(['id', { type: keyType }], ['n', { type: 'INT32' }])
  const envelope = struct(['after', row], ['source', struct()], ['op', { type: 'STRING' }])
  const encode = (after: ConnectObject) =>
    isChange ? converter.fromConnect(envelope, { after, source: {}, op: 'u' }) : converter.fromConnect(row, after)

  const key = converter.fromConnect(struct(['id', { type: keyType }]), { id })
  return { topic: TOPIC, key, value: n === undefined ? null : encode({ id, n }) }
}

/** A topic and its three copies. The connectors are stopped between their runs. */
async function setUp(
  database: TestDatabase,
  context: TestContext,
  topic: object = {},
  brokers = broker.bootstrapServers
) {
  const worker = await TestWorker.start({
    bootstrapServers: brokers,
    worker: { 'consumer.fetch.max.wait.ms': '20', 'consumer.retry.backoff.ms': '10' }
  })
  context.after(async () => {
    await worker.herder.stop()
    await admin.deleteTopics([TOPIC])
    await worker[Symbol.asyncDispose]()
  })
  const admin = worker.kafka.admin()
  const producer = worker.kafka.producer()
  await admin.createTopics([{ name: TOPIC, ...topic }])

  const lake = { 'iceberg.catalog.type': 'hadoop', 'iceberg.catalog.warehouse': worker.folder }
  const settings = {
    jdbc: {
      ...database.sink,
      'insert.mode': 'upsert',
      'pk.mode': 'record_key',
      'delete.enabled': 'true',
      'auto.create': 'true'
    },
    lake: {
      ...lake,
      'connector.class': 'IcebergSink',
      'iceberg.tables': 'lake',
      'iceberg.tables.auto-create-enabled': 'true',
      'iceberg.tables.evolve-schema-enabled': 'true',
      'iceberg.tables.upsert-mode-enabled': 'true',
      'iceberg.control.commit.interval-ms': '0'
    }
  }
  const get = async (path: string) => JSON.stringify((await worker.request('GET', `/connectors/${path}`)).body)
  const readLake = async (name: string): Promise<string[]> =>
    (await findTable(world, { ...lake, name, 'iceberg.tables': name }, name).then(readTable)).map(
      ({ id, n }) => `${id}|${n}`
    )
  const lines = (rows: readonly Row[]): string[] => rows.map(({ id, n }) => `${id}|${n}`).sort()

  const copies = {
    worker,
    admin,
    readLake,
    send: (...records: (ReturnType<typeof toRecord> & { timestamp?: number; partition?: number })[]) =>
      Promise.all(records.map((record) => producer.send(record))),
    expire: (offset: number, partition = 0) => admin.deleteRecords([{ topic: TOPIC, partition, beforeOffset: offset }]),

    async recreate() {
      await admin.deleteTopics([TOPIC])
      await admin.createTopics([{ name: TOPIC, ...topic }])
    },

    /** Writes to the key `by` until the partition has no record of the other one. */
    compactAway: (id: number, { by = 0, partition = 0 } = {}) =>
      eventually(async () => {
        await copies.send(toRecord(by, 0))
        await using consumer = worker.kafka.consumer({ 'auto.offset.reset': 'earliest', 'fetch.max.wait.ms': 20 })
        consumer.assign([{ topic: TOPIC, partition }])
        const keys: string[] = []
        do keys.push(...(await consumer.poll(100)).toArray().map(({ rawKey }) => String(rawKey)))
        while (consumer.lag()[0].lag !== 0)
        assert.ok(!keys.includes(String(toRecord(id, 0).key)))
      }),

    failsWith: (name: string, cause: RegExp) =>
      eventually(async () => assert.match(await get(`${name}/status`), cause), PATIENCE_MS),

    hasCommitted: (name: string, count: number) =>
      eventually(async () => {
        const offsets = (await get(`${name}/offsets`)).matchAll(/"kafka_offset":(\d+)/g)
        const sum = offsets.reduce((all, [, offset]) => all + Number(offset), 0)
        assert.equal(sum, count, await get(`${name}/status`))
      }, PATIENCE_MS),

    async countOffsets(): Promise<number> {
      await using consumer = worker.kafka.consumer()
      const ends = await consumer.endOffsets(await consumer.partitionsFor(TOPIC))
      return ends.values().reduce((sum, offset) => sum + offset, 0)
    },

    async start(more: Record<string, string> = {}) {
      for (const name of SINKS) {
        await worker.request('PUT', `/connectors/${name}/config`, { ...settings[name], topics: TOPIC, ...more })
        await worker.request('PUT', `/connectors/${name}/resume`)
      }
    },

    async stop() {
      for (const name of SINKS) await worker.request('PUT', `/connectors/${name}/stop`)
    },

    command: (...flags: string[]) => copies.table('--name', 'command', '--upsert', ...flags),

    table: (...flags: string[]) => copies.follow('-e', ...flags),

    async follow(...flags: string[]) {
      const options = { cwd: worker.folder, env: { ODRADEK_BROKERS: brokers } }
      const { code, stderr: errors } = await runCommand(['table', TOPIC, '--to', worker.folder, ...flags], options)
      return { code, errors }
    },

    /** Runs all copies to the end of the topic. */
    async reach(rows: readonly Row[], { flags = [] as string[], more = {} } = {}) {
      await copies.start(more)
      const { code, errors } = await copies.command(...flags)
      assert.equal(code, 0, errors)
      assert.deepEqual((await readLake('command')).sort(), lines(rows))

      const end = await copies.countOffsets()
      for (const name of SINKS) await copies.hasCommitted(name, end)
      assert.deepEqual((await database.sql(`SELECT id, n FROM ${TOPIC}`)).sort(), lines(rows))
      assert.deepEqual((await readLake('lake')).sort(), lines(rows))
      await copies.stop()
    },

    /** Returns the setting that the sinks advise. */
    async refuse(cause: RegExp): Promise<Record<string, string>> {
      await copies.start()
      const { code, errors } = await copies.command()
      assert.match(errors, cause)
      assert.match(errors, /--accept-loss/)
      assert.equal(code, 1)

      for (const name of SINKS) await copies.failsWith(name, cause)
      const [, name, value] = /set (errors\S+)=(\S+Z)/.exec(await get('jdbc/status')) ?? assert.fail('no way on')
      await copies.stop()
      return { [name]: value }
    }
  }
  return copies
}

const ids = (count: number): number[] => Array.from({ length: count }, (_, id) => id)

postgresTest(
  'the last record of a key wins after a new type and more partitions have moved it',
  async (database, context) => {
    const copies = await setUp(database, context, { numPartitions: 3 })
    const timestamp = Date.now()
    await copies.send(...ids(60).map((id) => ({ ...toRecord(id, 0), timestamp: timestamp - (id < 3 ? 1 : 0) })))
    await copies.send(
      ...ids(60).map((id) => ({ ...toRecord(id, id < 40 ? 1 : undefined, { keyType: 'INT64' }), timestamp }))
    )

    await copies.admin.createPartitions({ [TOPIC]: { totalCount: 5 } })
    await using producer = copies.worker.kafka.producer()
    await eventually(async () => assert.equal((await producer.partitionsFor(TOPIC)).length, 5))
    await Promise.all(
      ids(20).map((id) => producer.send({ ...toRecord(id, 2, { keyType: 'INT64' }), timestamp: timestamp + 1 }))
    )

    await copies.reach(
      ids(40).map((id) => ({ id, n: id < 20 ? 2 : 1 })),
      { more: { 'tasks.max': '3', 'consumer.override.heartbeat.interval.ms': '50' } }
    )
  }
)

postgresTest(
  'an upsert sink stops at records that have expired unread, and accepts only that loss',
  async (database, context) => {
    const copies = await setUp(database, context)
    await copies.send(toRecord(0, 0), toRecord(1, 0), toRecord(2, 0))
    await copies.expire(1)
    const rows = [
      { id: 1, n: 0 },
      { id: 2, n: 0 }
    ]
    await copies.reach(rows)

    await copies.send(toRecord(1, undefined))
    await copies.expire(4)
    const more = await copies.refuse(/items-0 has lost the offsets 3 to 3/)
    await copies.reach(rows, { more, flags: ['--accept-loss'] })
    await copies.reach(rows)

    await copies.send(toRecord(2, undefined), toRecord(3, 0))
    await copies.expire(5)
    await copies.refuse(/items-0 has lost the offsets 4 to 4/)
  }
)

postgresTest('the end of a transaction is not a lost record', async (database, context) => {
  const copies = await setUp(database, context)
  await using producer = copies.worker.kafka.producer({ 'transactional.id': 'source' })
  const send = (n: number) => producer.transaction(async () => void (await producer.send(toRecord(0, n))))
  await send(0)
  await copies.reach([{ id: 0, n: 0 }])

  // An earlier release has committed the offset after the last record.
  const offsets = [{ partition: { kafka_topic: TOPIC, kafka_partition: 0 }, offset: { kafka_offset: 1 } }]
  for (const name of SINKS) await copies.worker.request('PATCH', `/connectors/${name}/offsets`, { offsets })
  await copies.expire(2)
  await send(1)
  await copies.reach([{ id: 0, n: 1 }])
})

postgresTest("a new copy of a database's changes stops if their beginning has expired", async (database, context) => {
  const copies = await setUp(database, context)
  const change = (id: number, n: number) => toRecord(id, n, { isChange: true })
  await copies.send(change(0, 0), change(1, 0), change(1, 1))
  await copies.expire(2)
  const more = await copies.refuse(/items-0 has the changes of a database, but none before offset 2/)

  await copies.send(change(0, 0), change(1, 1))
  const rows = [
    { id: 0, n: 0 },
    { id: 1, n: 1 }
  ]
  await copies.reach(rows, { more, flags: ['--accept-loss'] })
  await copies.reach(rows)
})

postgresTest('a new table warns if its topic changes a row that it has never had', async (database, context) => {
  const copies = await setUp(database, context)
  const change = (op: string, id: number) => ({
    ...toRecord(id, 0),
    value: converter.fromConnect(null, { op, source: {}, after: { id, n: 0 } })
  })
  await copies.send(change('c', 5), change('u', 5))
  const whole = await copies.table('--name', 'whole', '--upsert')
  assert.equal(whole.code, 0)
  assert.doesNotMatch(whole.errors, /no snapshot/)

  await copies.send(change('u', 1))
  const { code, errors } = await copies.command()
  assert.match(errors, /items-0 has no snapshot, and changes a row at offset 2 that it has not inserted/)
  assert.equal(code, 0)

  await copies.send(change('r', 0), change('r', 1), change('r', 5))
  assert.equal((await copies.command()).code, 0)
  assert.deepEqual((await copies.readLake('command')).sort(), ['0|0', '1|0', '5|0'])
})

postgresTest(
  'an upsert sink stops if compaction may have removed a tombstone ahead of it',
  async (database, context) => {
    const copies = await setUp(database, context, { configs: COMPACTED })
    const { compactAway } = copies

    await copies.send(toRecord(1, 0), toRecord(2, 0), toRecord(2, undefined))
    await compactAway(2)
    await copies.reach([
      { id: 0, n: 0 },
      { id: 1, n: 0 }
    ])

    // The command finds that no row was deleted.
    await copies.send(toRecord(3, 0), toRecord(3, undefined))
    await compactAway(3)
    assert.equal((await copies.command()).code, 0)

    await copies.send(toRecord(1, undefined))
    await compactAway(1)
    assert.match((await copies.command()).errors, /no record for 1 of its keys/)
    await copies.refuse(/items-0 was compacted ahead of the target table.*delete.retention.ms/)
  }
)

for (const [name, service] of Object.entries(SERVICES))
  postgresTest(
    `the upsert sinks continue after a compaction without tombstones, on ${name}`,
    async (database, context) => {
      const imitation = await imitate(service, broker.bootstrapServers)
      const configs = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '1', 'min.cleanable.dirty.ratio': '0' }
      const copies = await setUp(database, context, { configs }, imitation.address)
      context.after(imitation.close)
      await copies.send(toRecord(1, 0))
      await copies.reach([{ id: 1, n: 0 }])

      // Compaction removes the offsets at which the stopped sinks continue.
      await copies.send(toRecord(0, 1), toRecord(0, 2))
      await eventually(async () => {
        await copies.send(toRecord(0, 0))
        await using consumer = copies.worker.kafka.consumer({ 'fetch.max.wait.ms': 20 })
        consumer.assign([{ topic: TOPIC, partition: 0 }])
        consumer.seek({ topic: TOPIC, partition: 0 }, 1)
        assert.ok((await consumer.poll(1000)).toArray()[0].offset > 2)
      })
      await copies.reach([
        { id: 0, n: 0 },
        { id: 1, n: 0 }
      ])
    }
  )

postgresTest('a truncate takes its place among the records of several partitions', async (database, context) => {
  const copies = await setUp(database, context, { numPartitions: 3 })
  await database.sql(`CREATE SCHEMA shop; CREATE TABLE shop.stock (id int PRIMARY KEY, n int)`)
  const source = { ...database.source, ...STOCK_SOURCE }
  const fill = (n: number, count: number) => `INSERT INTO shop.stock SELECT generate_series(0, ${count - 1}), ${n}`
  const hasRecords = (count: number) => eventually(async () => assert.equal(await copies.countOffsets(), count))

  await database.sql(fill(0, 30))
  await copies.worker.request('PUT', '/connectors/source/config', source)
  await hasRecords(30)
  await database.sql(`UPDATE shop.stock SET n = 1; TRUNCATE shop.stock; ${fill(2, 10)}`)
  await hasRecords(71)

  const more = { 'truncate.enabled': 'true' }
  await copies.reach(
    ids(10).map((id) => ({ id, n: 2 })),
    { more }
  )

  // Another source gives the records around its truncate the same time.
  const timestamp = Date.now()
  const truncate = converter.fromConnect(null, { op: 't', source: {}, after: null })
  await copies.send(
    { topic: TOPIC, key: null, value: truncate, timestamp },
    ...ids(10).map((id) => ({ ...toRecord(id, 3), timestamp }))
  )
  assert.match((await copies.command()).errors, /is a truncate, which cannot be ordered/)
  await copies.start(more)
  for (const name of SINKS) await copies.failsWith(name, /truncate.*order|order.*truncate/)
})

postgresTest('a table of appended rows passes expired records, and that run fails', async (database, context) => {
  const copies = await setUp(database, context)
  await copies.send(toRecord(0, 0))
  await copies.table()
  await copies.send(toRecord(1, 0), toRecord(2, 0))
  await copies.expire(2)

  const { code, errors } = await copies.table()
  assert.match(errors, /items-0 has lost the offsets 1 to 1.*items lacks records/s)
  assert.equal(code, 1)
  assert.deepEqual(await copies.readLake(TOPIC), ['0|0', '2|0'])
  assert.equal((await copies.table()).code, 0)
})

postgresTest('a loss is noticed in a partition that was empty at the last run', async (database, context) => {
  const copies = await setUp(database, context, { numPartitions: 2 })
  await copies.send({ ...toRecord(0, 0), partition: 0 })
  await copies.reach([{ id: 0, n: 0 }])

  await copies.send({ ...toRecord(1, 0), partition: 1 })
  await copies.expire(1, 1)
  await copies.refuse(/items-1 has lost the offsets 0 to 0/)
})

postgresTest('a running sink waits for new partitions, which may have earlier records', async (database, context) => {
  const copies = await setUp(database, context)
  const more = { 'truncate.enabled': 'true' }
  await copies.send(toRecord(0, 0))
  await copies.start(more)
  for (const name of SINKS) await copies.hasCommitted(name, 1)

  await copies.admin.createPartitions({ [TOPIC]: { totalCount: 2 } })
  const timestamp = Date.now() + 1
  const truncate = converter.fromConnect(null, { op: 't', source: {}, after: null })
  await copies.send({ topic: TOPIC, key: null, value: truncate, partition: 1, timestamp })
  await copies.send({ ...toRecord(1, 1), partition: 0, timestamp: timestamp + 1 })

  for (const name of SINKS) await copies.hasCommitted(name, 3)
  await copies.reach([{ id: 1, n: 1 }], { more })
})

const homeOf = (id: number, partitionCount: number): number =>
  (murmur2(toRecord(id, 0).key as Buffer) & 0x7fffffff) % partitionCount

postgresTest('the later record of a moved key wins, although its timestamp is earlier', async (database, context) => {
  const copies = await setUp(database, context, { numPartitions: 4 })
  const timestamp = Date.now()
  const write = (n: number, partitionCount: number) =>
    ids(20).map((id) => ({ ...toRecord(id, n), partition: homeOf(id, partitionCount), timestamp: timestamp - n }))

  await copies.send(...write(0, 2))
  await copies.send(...write(1, 4))
  await copies.reach(ids(20).map((id) => ({ id, n: 1 })))
})

postgresTest(
  'a new copy stops if compaction may have removed the tombstone of a moved key',
  async (database, context) => {
    const copies = await setUp(database, context, { numPartitions: 2, configs: COMPACTED })
    const [deleted, other] = ids(20).filter((id) => homeOf(id, 2) === 1)
    await copies.send({ ...toRecord(deleted, 0), partition: 0 }, toRecord(deleted, undefined))
    await copies.compactAway(deleted, { by: other, partition: 1 })
    await copies.refuse(/keys of items have changed their partition or type/)
  }
)

postgresTest('a new copy stops at keys that another partitioner has moved', async (database, context) => {
  const copies = await setUp(database, context, { numPartitions: 2, configs: COMPACTED })
  const [deleted, kept, other] = ids(40).filter((id) => homeOf(id, 2) === 0)
  await copies.send(...[deleted, kept].map((id) => ({ ...toRecord(id, 0), partition: 1 })))
  await copies.send(toRecord(deleted, undefined), toRecord(kept, 1))
  await copies.compactAway(deleted, { by: other })
  await copies.refuse(/keys of items have changed their partition or type/)
})

postgresTest('the source sends all rows to a topic that was created again', async (database, context) => {
  const copies = await setUp(database, context)
  await database.sql(`CREATE SCHEMA shop; CREATE TABLE shop.stock (id int PRIMARY KEY, n int);
    INSERT INTO shop.stock SELECT generate_series(0, 4), 0`)
  const source = { ...database.source, ...STOCK_SOURCE, 'unlogged.changes': 'snapshot', 'table.poll.interval.ms': '50' }
  const hasRecords = (count: number) => eventually(async () => assert.equal(await copies.countOffsets(), count))
  await copies.worker.request('PUT', '/connectors/source/config', source)
  await hasRecords(5)

  // The topic comes from a backup, and has a row that the table has lost since.
  await copies.worker.request('PUT', '/connectors/source/stop')
  await copies.recreate()
  await copies.send(toRecord(9, 0, { isChange: true }))
  await copies.worker.request('PUT', '/connectors/source/resume')
  // The stale row, the truncate that opens the generation, and the five rows.
  await hasRecords(7)
  await copies.reach(
    ids(5).map((id) => ({ id, n: 0 })),
    { more: { 'truncate.enabled': 'true' } }
  )
})

postgresTest(
  'an upsert sink stops at a topic that was created again, whether it runs or not',
  async (database, context) => {
    const copies = await setUp(database, context)
    const cause = /items was deleted and created again/
    await copies.send(toRecord(0, 0))
    await copies.reach([{ id: 0, n: 0 }])

    await copies.recreate()
    assert.match((await copies.command()).errors, cause)
    await copies.send(toRecord(1, 0))
    const more = await copies.refuse(cause)
    const rows = ids(2).map((id) => ({ id, n: 0 }))
    await copies.reach(rows, { more, flags: ['--accept-loss'] })

    await copies.start()
    const running = copies.follow('--name', 'command', '--upsert', '--interval', '0')
    await copies.send(toRecord(2, 0))
    for (const name of SINKS) await copies.hasCommitted(name, 2)
    await eventually(async () => assert.equal((await copies.readLake('command')).length, 3))
    await copies.recreate()
    await copies.send(toRecord(3, 0))
    assert.match((await running).errors, cause)
    for (const name of SINKS) await copies.failsWith(name, cause)
  }
)

postgresTest(
  'a sink stops at a table that was emptied or dropped, but not by its own deletes',
  async (database, context) => {
    const copies = await setUp(database, context)
    const cause = /was dropped or emptied, but the connector's offsets of items were kept/
    await copies.send(toRecord(0, 0))
    await copies.start()
    await copies.hasCommitted('jdbc', 1)
    await copies.send(toRecord(0, undefined))
    await copies.reach([])
    await copies.send(toRecord(1, 0))
    await copies.reach([{ id: 1, n: 0 }])

    await database.sql(`DROP TABLE ${TOPIC}`)
    rmSync(join(copies.worker.folder, 'lake'), { recursive: true })
    await copies.send(toRecord(2, 0))
    await copies.start()
    for (const name of SINKS) await copies.failsWith(name, cause)
    await copies.stop()
    for (const name of SINKS) await copies.worker.request('DELETE', `/connectors/${name}/offsets`)
    await copies.reach([1, 2].map((id) => ({ id, n: 0 })))

    await copies.start()
    await copies.send(toRecord(3, 0))
    await copies.hasCommitted('jdbc', 5)
    await database.sql(`TRUNCATE ${TOPIC}`)
    await copies.send(toRecord(4, 0))
    await copies.failsWith('jdbc', cause)
  }
)

postgresTest('a sink stops at another table, and at one that was rolled back', async (database, context) => {
  const copies = await setUp(database, context)
  const [table, backup] = ['lake', 'backup'].map((name) => join(copies.worker.folder, name))
  const advance = async (id: number, more: Record<string, string> = {}) => {
    await copies.send(toRecord(id, 0))
    await copies.start(more)
    for (const name of SINKS) await copies.hasCommitted(name, id + 1)
    await copies.stop()
  }
  await advance(0)
  cpSync(table, backup, { recursive: true })
  await advance(1)

  await copies.send(toRecord(2, 0))
  const other = { 'table.name.format': 'other', 'iceberg.tables': 'other' }
  await copies.start(other)
  for (const name of SINKS) await copies.failsWith(name, /other\S* did not receive the latest records/)
  await copies.stop()

  rmSync(table, { recursive: true })
  cpSync(backup, table, { recursive: true })
  await copies.start()
  await copies.failsWith('lake', /lake was rolled back to an earlier state/)
  await copies.stop()
  await copies.worker.request('DELETE', '/connectors/lake/offsets')
  await copies.reach(ids(3).map((id) => ({ id, n: 0 })))

  await advance(3, { ...other, 'errors.lost.records.until': '2100-01-01T00:00Z' })
  await copies.send(toRecord(4, 0))
  await copies.start()
  for (const name of SINKS) await copies.failsWith(name, /did not receive the latest records/)
})
