// The connectors in workers that are processes of their own.
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { Kafka } from '@odradek/client'
import { startKafka } from 'odradek'
import { Shell } from '../../../../../test/connect/shell.ts'
import { parseSteps, saveFiles } from '../../../../../test/house/transcript.ts'
import { freePort } from '../../../../../test/support/brokers.ts'
import { PASSWORD, postgresTest, soon, TestDatabase } from '../../../../../test/support/postgres/server.ts'
import { repositoryRoot } from '../../../../../test/support/toolchains.ts'
import { JSON_CONVERTERS } from '../../../../services/connect/test/support/test-worker.ts'
import { type Event, replay } from './reader.ts'

async function readGuide(database: TestDatabase, broker: { bootstrapServers: string }): Promise<string> {
  const { port, programs } = database.server
  const places: Record<string, string> = {
    'localhost:9092': broker.bootstrapServers,
    '8083': String(await freePort()),
    '5432': String(port),
    'psql shop': `${programs}/psql -X ${database.name}`,
    'dbname=shop': `dbname=${database.name}`,
    '/shop': `/${database.name}`,
    secret: PASSWORD
  }
  const guide = readFileSync(join(repositoryRoot, 'docs/connect/postgres.md'), 'utf8')
  return guide.replace(new RegExp(Object.keys(places).join('|'), 'g'), (found) => places[found])
}

postgresTest('the guide copies all tables to both sinks without warnings or leftover staging', async (database) => {
  await using broker = await startKafka()
  using shell = new Shell()
  const guide = await readGuide(database, broker)
  saveFiles(
    guide.replace('interval-ms=60000', 'interval-ms=200').replace('/tmp/lake', join(shell.folder, 'lake')),
    shell.folder
  )
  const create = (name: string) =>
    `CREATE TABLE ${name} (id int PRIMARY KEY, n int); INSERT INTO ${name} VALUES (1, 1), (2, 2)`
  const readLake = (name: string) => {
    const folder = join(shell.folder, 'lake', name, 'metadata')
    const version = readFileSync(join(folder, 'version-hint.text'), 'utf8').trim()
    return JSON.parse(readFileSync(join(folder, `v${version}.metadata.json`), 'utf8'))
  }
  const hasBranches = (name: string, count: number) =>
    soon(async () => assert.equal(Object.keys(readLake(name).refs).length, count, shell.output))

  await database.sql(`CREATE SCHEMA copy; ${create('a')}`)
  const worker = shell.start(/`(connect-standalone .*?)`/.exec(guide)?.[1] ?? assert.fail())
  await database.shows('TABLE copy.a ORDER BY 1', ['1|1', '2|2'])
  await database.sql(`${create('b')}; DELETE FROM a WHERE id = 2`)
  await database.shows('TABLE copy.b ORDER BY 1', ['1|1', '2|2'])
  await database.shows('TABLE copy.a', ['1|1'])
  for (const name of ['a', 'b']) await hasBranches(name, 1)

  // The lock keeps the new generation loading until the table is dropped.
  await using migration = new TestDatabase(database.server, database.name)
  await migration.sql(
    'BEGIN; ALTER TABLE a ALTER n TYPE text; INSERT INTO a VALUES (3, 3); COMMIT; BEGIN; LOCK a IN ROW EXCLUSIVE MODE'
  )
  const staging = "SELECT count(*) FROM pg_tables WHERE tablename LIKE 'odradek_staging%'"
  await database.shows(staging, ['1'])
  await hasBranches('a', 2)
  await migration.sql('DROP TABLE a; COMMIT')
  await database.shows(staging, ['0'])
  await hasBranches('a', 1)
  await database.shows('TABLE copy.a', ['1|1'])
  assert.deepEqual(shell.output.match(/\] (WARN|ERROR) (?!.*public.a was dropped).*/g), null)
  worker.kill('SIGINT')
  await once(worker, 'exit')
  await database.shows('SELECT active FROM pg_replication_slots', ['f'])
  await database.sql("SELECT pg_drop_replication_slot('debezium')")
})

postgresTest('the guide copies a table, follows its changes and cleans up', async (database) => {
  await using broker = await startKafka()
  using shell = new Shell()
  const { port } = database.server
  const local = await readGuide(database, broker)
  const [[, resnapshot], [, cleanUp]] = local.matchAll(/```sh\n(.*?)```/gs)
  saveFiles(local, shell.folder)
  const run = (script: string) =>
    shell.start(script, { PGHOST: '127.0.0.1', PGPORT: String(port), PGUSER: 'postgres', PGPASSWORD: PASSWORD })
  let worker: ChildProcess | undefined
  for (const { line, shown, isServer, isLater } of parseSteps(local)) {
    const check = async () => assert.match(await text(run(line).stdout ?? assert.fail()), shown)
    if (isServer) worker = run(line)
    else await (isLater ? soon(check) : check())
  }
  await database.shows('TABLE orders_copy', ['1|12.50'])
  await database.sql('UPDATE orders_copy SET total = 0; INSERT INTO orders_copy VALUES (9, 9)')
  assert.deepEqual(await once(run(resnapshot), 'exit'), [0, null], shell.output)
  await database.shows('TABLE orders_copy', ['1|12.50'])
  assert.ok(worker)
  worker.kill('SIGINT')
  await once(worker, 'exit')
  await database.shows('SELECT active FROM pg_replication_slots', ['f'])
  await once(run(cleanUp), 'exit')
  assert.deepEqual(
    await database.sql('SELECT slot_name FROM pg_replication_slots UNION SELECT pubname FROM pg_publication'),
    []
  )
  assert.doesNotMatch(shell.output, new RegExp(`${PASSWORD}|\\] ERROR`))
})

postgresTest(
  'odradek resnapshot replaces the rows of a sink that applies truncates but no deletes',
  async (database) => {
    await using broker = await startKafka({ config: { 'num.partitions': 3 } })
    using shell = new Shell()
    const guide = await readGuide(database, broker)
    saveFiles(guide.replaceAll('delete.enabled=true', 'delete.enabled=false'), shell.folder)
    await database.sql(
      'CREATE SCHEMA copy; CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1), (2)'
    )
    const worker = shell.start('connect-standalone worker.properties all-source.properties all-postgres.properties')
    await database.shows('TABLE copy.orders ORDER BY 1', ['1', '2'])

    await database.sql('DELETE FROM orders WHERE id = 2')
    const command = shell.start(/^odradek resnapshot .*/m.exec(guide)?.[0] ?? assert.fail())
    assert.deepEqual(await once(command, 'exit'), [0, null], shell.output)
    await database.shows('TABLE copy.orders', ['1'])
    assert.match(shell.output, /truncate.*write-shop/)
    worker.kill('SIGINT')
    await once(worker, 'exit')
    await database.shows('SELECT active FROM pg_replication_slots', ['f'])
    await database.sql("SELECT pg_drop_replication_slot('debezium')")
  }
)

for (const [partitions, expected] of [
  [1, 'r r r r t'],
  [3, 'r r r r']
] as const) {
  postgresTest(`odradek resnapshot truncates only a topic with one partition: ${partitions}`, async (database) => {
    await using broker = await startKafka({ config: { 'num.partitions': partitions } })
    using shell = new Shell()
    const guide = await readGuide(database, broker)
    saveFiles(guide, shell.folder)
    await database.sql(
      'CREATE SCHEMA copy; CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1), (2)'
    )
    const worker = shell.start('connect-standalone worker.properties all-source.properties all-postgres.properties')
    await database.shows('TABLE copy.orders ORDER BY 1', ['1', '2'])

    await database.sql('INSERT INTO copy.orders VALUES (9)')
    const command = shell.start(/^odradek resnapshot .*/m.exec(guide)?.[0] ?? assert.fail())
    assert.deepEqual(await once(command, 'exit'), [0, null], shell.output)
    await database.shows('TABLE copy.orders ORDER BY 1', ['1', '2'])
    worker.kill('SIGINT')
    await once(worker, 'exit')
    await database.shows('SELECT active FROM pg_replication_slots', ['f'])
    await database.sql("SELECT pg_drop_replication_slot('debezium')")

    const consumer = shell.start(
      `odradek consume shop.public.orders --from-beginning -e -f '%v\\n' -b ${broker.bootstrapServers}`
    )
    const operations = (await text(consumer.stdout ?? assert.fail())).match(/(?<="op":")\w/g)
    assert.equal(operations?.sort().join(' '), expected)
  })
}

postgresTest('a worker without the package pg runs, and the task explains how to install it', async (database) => {
  await using broker = await startKafka()
  using shell = new Shell()
  const listeners = `http://127.0.0.1:${await freePort()}`
  const hook =
    "require('node:module').registerHooks({ resolve: (name, context, next) => next(name === 'pg' ? './absent.js' : name, context) })"
  writeFileSync(join(shell.folder, 'hide.cjs'), hook)
  shell.write('worker', {
    ...JSON_CONVERTERS,
    listeners,
    'bootstrap.servers': broker.bootstrapServers,
    'offset.storage.file.filename': 'offsets'
  })
  shell.write('source.properties', { ...database.source, name: 'source' })
  shell.start('connect-standalone worker source.properties', { NODE_OPTIONS: '--require ./hide.cjs' })
  await soon(async () =>
    assert.match(await (await fetch(`${listeners}/connectors/source/status`)).text(), /FAILED.*npm install pg/)
  )
})

/**
 * The source, in a worker that gets SIGKILL once it has stored an offset among the records of the operation DIE_IN and
 * has taken more.
 */
const doomed = `import { source } from '${import.meta.resolve('./reader.ts')}'
let count = 0
export default {
  ...source,
  name: 'doomed',
  aliases: [],
  async *read(context) {
    let stored
    context.onCommitted((_, offset) => (stored = offset))
    for await (const records of source.read(context)) {
      yield records
      const before = count
      count += records.filter(({ value }) => value?.op === process.env.DIE_IN).length
      // The task has a process of its own, whose parent is the worker.
      if (count >= 1000) for (const pid of [process.ppid, process.pid]) process.kill(pid, 'SIGKILL')
      while (before < 500 && count >= 500 && stored !== records.at(-1).offset && !context.signal.aborted)
        await new Promise((resolve) => setTimeout(resolve, 5))
    }
  }
}`

const WORKER = {
  ...JSON_CONVERTERS,
  'value.converter.schemas.enable': false,
  'offset.flush.interval.ms': 200,
  'plugin.path': './doomed.mjs'
}
const STANDALONE = { ...WORKER, 'offset.storage.file.filename': 'offsets' }
const DISTRIBUTED = {
  ...WORKER,
  ...Object.fromEntries(['config', 'offset', 'status'].map((kind) => [`${kind}.storage.topic`, kind])),
  ...Object.fromEntries(['config', 'offset', 'status'].map((kind) => [`${kind}.storage.replication.factor`, 1])),
  'offset.storage.partitions': 1,
  'group.id': 'workers',
  'session.timeout.ms': 6000,
  'heartbeat.interval.ms': 500,
  'scheduled.rebalance.max.delay.ms': 0,
  'exactly.once.source.support': 'enabled'
}

for (const mode of ['standalone', 'distributed'])
  postgresTest(
    `a ${mode} worker that is killed in a snapshot and in a transaction ${mode === 'standalone' ? 'loses nothing' : 'delivers exactly once'}`,
    async (database) => {
      await database.sql(`CREATE TABLE items (id int PRIMARY KEY, n int); ALTER TABLE items REPLICA IDENTITY FULL;
      INSERT INTO items SELECT generate_series(1, 2500), 0`)
      await using broker = await startKafka({ topics: ['shop.public.items'] })
      await using kafka = new Kafka({ brokers: broker.bootstrapServers })
      using shell = new Shell()
      const isExact = mode === 'distributed'
      const listeners = `http://127.0.0.1:${await freePort()}`
      writeFileSync(join(shell.folder, 'doomed.mjs'), doomed)
      shell.write('worker', {
        ...(isExact ? DISTRIBUTED : STANDALONE),
        listeners,
        'bootstrap.servers': broker.bootstrapServers
      })
      const settings = { ...database.source, name: 'source', 'connector.class': 'doomed', 'max.batch.size': '100' }
      shell.write('source.properties', settings)
      const live = (op: string) =>
        once(shell.start(`connect-${mode} worker ${isExact ? '' : 'source.properties'}`, { DIE_IN: op }), 'exit')
      const consumer = kafka.consumer({ 'isolation.level': 'read_committed', 'auto.offset.reset': 'earliest' })
      consumer.assign([{ topic: 'shop.public.items', partition: 0 }])
      const events: Event[] = []
      const readUntil = (id: number) =>
        soon(async () => {
          for (const { rawValue } of await consumer.poll({ timeoutMs: 100 }))
            if (rawValue !== null) events.push(JSON.parse(String(rawValue)))
          assert.ok(
            events.some(({ after }) => after?.id === id),
            shell.output
          )
        })

      const first = live('r')
      const body = JSON.stringify({
        ...settings,
        'exactly.once.support': 'required',
        'transaction.boundary': 'interval'
      })
      const request = { method: 'PUT', headers: { 'content-type': 'application/json' }, body }
      if (isExact) await soon(async () => assert.ok((await fetch(`${listeners}/connectors/source/config`, request)).ok))
      assert.deepEqual(await first, [null, 'SIGKILL'], shell.output)
      await database.sql(
        'DELETE FROM items WHERE id % 7 = 0; UPDATE items SET n = 1 WHERE id % 9 = 0; UPDATE items SET id = -id WHERE id % 11 = 0'
      )
      const second = live('u')
      await readUntil(2500)
      await database.sql('UPDATE items SET n = n + 10')
      assert.deepEqual(await second, [null, 'SIGKILL'], shell.output)
      await database.sql('INSERT INTO items VALUES (0, 0)')
      void live('none')
      await readUntil(0)

      const latest = new Map(events.map(({ before, after }) => [(after ?? before)?.id, after]))
      const rows = isExact
        ? replay(events)
        : [...latest.values()].flatMap((row) => (row === null ? [] : `${row.id}|${row.n}`)).sort()
      assert.deepEqual(rows, (await database.sql('TABLE items')).sort())
      assert.equal(events.filter(({ op, after }) => op === 'r' && after?.id === 1).length, 1)
    }
  )
