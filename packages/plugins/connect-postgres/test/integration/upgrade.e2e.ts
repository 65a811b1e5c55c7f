// pg_upgrade from PostgreSQL 17 to 18, with the steps of the guide.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { freePort } from '../../../../../test/support/brokers.ts'
import { owner, PASSWORD, Server, TestDatabase } from '../../../../../test/support/postgres/instance.ts'
import { findPostgres } from '../../../../../test/support/postgres/server.ts'
import { Reader } from './reader.ts'

const PUBLICATIONS = { listed: 'TABLE users, parts', by_schema: 'TABLES IN SCHEMA public', everything: 'ALL TABLES' }
const LOGICAL = '-c wal_level=logical'
const SETTINGS = {
  'publication.autocreate.mode': 'disabled',
  'column.exclude.list': 'public.users.password',
  'skipped.operations': 'none',
  'unlogged.changes': 'evolve',
  'table.poll.interval.ms': '50'
}

async function runUpgrade(old: Server, next: Server): Promise<void> {
  const ports = ['-p', String(await freePort()), '-P', String(await freePort())]
  const folders = ['-b', old.programs, '-d', join(old.folder, 'data'), '-D', 'data']
  execFileSync(join(next.programs, 'pg_checksums'), ['-d', '-N', '-D', 'data'], {
    ...owner,
    cwd: next.folder,
    stdio: 'pipe'
  })
  execFileSync(
    join(next.programs, 'pg_upgrade'),
    ['-U', 'postgres', '-N', '-o', LOGICAL, '-O', LOGICAL, ...ports, ...folders],
    { ...owner, cwd: next.folder, env: { PATH: process.env.PATH, LC_ALL: 'C', PGPASSWORD: PASSWORD }, encoding: 'utf8' }
  )
}

test('after pg_upgrade the source continues from the preserved slot, without a snapshot or a secret', async (context) => {
  const [oldPrograms, newPrograms] = [findPostgres(context, 17), findPostgres(context, 18)]
  if (oldPrograms === undefined || newPrograms === undefined) return
  await using old = new Server(oldPrograms, await freePort())
  await using next = new Server(newPrograms, old.port)
  await old.start()
  await using database = new TestDatabase(old, 'postgres')
  await database.useRoles()
  await database.sql(`CREATE TYPE state AS ENUM ('new');
    CREATE TABLE users (id int PRIMARY KEY, gone int, password text, state state); ALTER TABLE users DROP gone;
    INSERT INTO users VALUES (1, 'secret', 'new'); ALTER TABLE users ADD n int DEFAULT 7;
    CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY LIST (id);
    CREATE TABLE part PARTITION OF parts DEFAULT; INSERT INTO parts VALUES (0)`)
  const sources = Object.keys(PUBLICATIONS).map((name) => ({
    settings: {
      ...(name === 'everything' ? database.debezium : database.source),
      ...SETTINGS,
      'slot.name': name,
      'publication.name': name
    },
    offset: undefined as Reader['offset']
  }))
  for (const [name, tables] of Object.entries(PUBLICATIONS))
    await database.sql(`CREATE PUBLICATION ${name} FOR ${tables} WITH (publish_via_partition_root = true)`)
  for (const source of sources) {
    await using reader = new Reader(source.settings)
    await reader.expect('r 0 - 0', 'r 1 - 1|new|7')
    source.offset = await reader.stop()
  }

  await database.sql("ALTER TABLE users RENAME password TO hash; INSERT INTO users VALUES (2, 'secret', 'new')")
  for (const source of sources) {
    await using reader = new Reader(source.settings, source.offset)
    await reader.expect('c 2 - 2|new|7')
    source.offset = (await reader.next()).offset
    reader.store(source.offset)
    const slot = `FROM pg_replication_slots WHERE slot_name = '${source.settings['slot.name']}'`
    await database.shows(`SELECT confirmed_flush_lsn ${slot}`, [String(source.offset.lsn)])
  }
  await old.stop()
  await runUpgrade(old, next)
  await next.start()

  await database.sql("INSERT INTO users VALUES (3, 'secret', 'new')")
  for (const [i, { settings, offset }] of sources.entries()) {
    await using refused = new Reader(settings, offset)
    const { message } = await refused.next().then(
      () => assert.fail('the source continues unasked'),
      (error) => error
    )
    const [, lsn] = /set slot.upgraded.lsn=(\S+)/.exec(message) ?? assert.fail(message)

    await using reader = new Reader({ ...settings, 'slot.upgraded.lsn': lsn }, offset)
    await reader.expect('c 3 - 3|new|7')
    await reader.take(i * 5)
    // These rows pass several polls, and would follow the first records of a snapshot.
    for (let id = i * 5 + 1; id <= i * 5 + 5; id++) {
      await database.sql(`SELECT pg_sleep(0.1); INSERT INTO parts VALUES (${id})`)
      await reader.expect(`c ${id} - ${id}`)
    }
    assert.equal(reader.offset?.requests, undefined)
    assert.deepEqual(
      reader.warnings.filter((text) => !/stays excluded|schema.exclude.list/.test(text)),
      []
    )
  }
})
