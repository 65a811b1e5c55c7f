// A table that the role may not read. packages/plugins/connect-postgres/test/integration/unreadable.e2e.ts has the same on real servers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Metric } from '@odradek/connect'
import { partial } from '@odradek/testkit/partial'
import { SqlError } from '../src/database.ts'
import { fromOffset, withRepair } from '../src/position.ts'
import { UnreadableTables } from '../src/snapshots/unreadable.ts'
import { readSourceSettings } from '../src/source-settings.ts'
import { refusal } from './fake-driver.ts'
import { FakePrimary, SETTINGS, UNCHANGED } from './fake-primary.ts'

const PAUSE = { 'unreadable.tables': 'pause' }

function deny(server: FakePrimary, table: string): void {
  server.intercept = (text) => text.includes(`FROM ONLY "public"."${table}"`) && refusal('42501')
}

function grant(server: FakePrimary): void {
  server.intercept = () => undefined
}

test('by default, a table that the initial snapshot cannot read fails the task before any record', async (t) => {
  const server = new FakePrimary(t).create('a', [1]).create('b', [1])
  deny(server, 'b')
  await assert.rejects(server.run(), /GRANT SELECT ON "public"."b"/)
  grant(server)
  assert.deepEqual(await server.run(), ['r a1 old', 'r b1 old'])
})

test('a new table that stays unreadable fails the task after a minute, unless it may pause', async (t) => {
  for (const settings of [{}, PAUSE]) {
    const server = new FakePrimary(t).create('a')
    const task = await server.start(settings)
    deny(server, 'b')
    server.create('b', [1])
    await task.pass(50_000)
    server.commit(['a', 1, 'new'])
    await task.pass(500)
    assert.deepEqual(task.events(), ['c a1 new'])

    const stopped = task.pass(40_000).then(() => task.stop())
    await (settings === PAUSE ? stopped : assert.rejects(stopped, /GRANT SELECT ON "public"."b"/))
    task.store()
    grant(server)
    assert.deepEqual(await server.run(settings), ['r b1 old'])
  }
})

test('a table that the initial snapshot cannot read is copied later, even after a restart', async (t) => {
  for (const format of ['odradek', 'debezium']) {
    const server = new FakePrimary(t).create('a', [1]).create('b', [1])
    deny(server, 'a')
    const task = await server.start({ ...PAUSE, 'record.format': format })
    server.commit(['b', 2, 'new'])
    await task.pass(5000)
    await task.stop()
    task.store()
    assert.deepEqual(task.events(), ['r b1 old', 'c b2 new'])
    assert.equal(task.warnings.filter((text) => text.includes('public.a is paused')).length, 1)

    grant(server)
    assert.deepEqual([await server.run(), await server.run()], [['r a1 old'], []])
  }
})

test('a privilege that is revoked during the initial snapshot pauses only its table', async (t) => {
  const server = new FakePrimary(t).create('a', [1]).create('b', [1])
  server.once(/^DECLARE/, () => {
    deny(server, 'a')
    return refusal('42501')
  })
  const task = await server.start(PAUSE)
  await task.pass(1000)
  assert.deepEqual(task.events(), ['r b1 old'])
  grant(server)
  await task.pass(2000)
  assert.deepEqual(task.events(), ['r b1 old', 'r a1 old'])
  await task.stop()
})

test('a change whose large value cannot be read is withheld, and a snapshot replaces it', async (t) => {
  const server = new FakePrimary(t).create('a', [1, 2]).create('b')
  const settings = { ...PAUSE, 'unlogged.changes': 'snapshot', 'unavailable.value.reselect': 'true' }
  const task = await server.start(settings)
  await task.pass(500)
  deny(server, 'a')
  server.commit(['a', 1, UNCHANGED], ['a', 2, UNCHANGED], ['b', 1, 'new'])
  await task.pass(500)
  await task.stop()
  task.store()
  assert.deepEqual(task.events(), ['r a1 old', 'r a2 old', 'c b1 new'])
  assert.equal(server.matching(/odradek.bytes/).length, 1)

  grant(server)
  assert.deepEqual(await server.run(settings), [`r a1 ${UNCHANGED}`, `r a2 ${UNCHANGED}`])
})

test('a change that no snapshot may replace fails the task, and arrives after the grant', async (t) => {
  const copies = { ...PAUSE, 'unlogged.changes': 'snapshot' }
  for (const more of [
    PAUSE,
    { 'unlogged.changes': 'snapshot' },
    { ...copies, 'snapshot.mode': 'no_data' },
    { ...copies, 'snapshot.include.collection.list': 'public.b' }
  ]) {
    const server = new FakePrimary(t).create('a', [1]).create('b')
    const settings = { ...more, 'unavailable.value.reselect': 'true' }
    await server.run(settings)
    deny(server, 'a')
    server.commit(['a', 1, UNCHANGED], ['a', 1, 'last'])
    await assert.rejects(server.run(settings), /GRANT SELECT/)

    grant(server)
    assert.deepEqual(
      (await server.run(settings)).map((event) => event.slice(0, 4)),
      ['u a1', 'u a1']
    )
  }
})

test('another withheld change makes the repair start over', () => {
  const first = withRepair(fromOffset({ system: '1', lsn: '0/1' }), 1)
  const requests = [{ ...first.requests[0], cursor: { order: '', last: ['5'], end: ['9'] } }]
  assert.deepEqual(withRepair({ ...first, requests }, 1), first)
})

test('a paused table has a metric until it is read or dropped, and its warning is rarely repeated', () => {
  let nowMs = 0
  const warnings: number[] = []
  const tables = new UnreadableTables(
    partial({ clock: { monotonicMs: () => nowMs } }),
    partial({ log: (_: string, level?: string) => level === 'WARN' && warnings.push(nowMs) }),
    readSourceSettings({ ...SETTINGS, ...PAUSE })
  )
  const onDenied = () => tables.onDenied({ id: 1, schema: 'public', name: 'a' }, new SqlError('denied', '42501'))
  for (; nowMs < 1_000_000; nowMs += 10_000) onDenied()
  const metric: Metric = { name: 'odradek_postgres_stalled_seconds', labels: { table: 'public.a' }, value: 1000 }
  assert.deepEqual([warnings, tables.metrics()], [[0, 900_000], [metric]])
  tables.onRead(1)
  assert.deepEqual(tables.metrics(), [])
  onDenied()
  tables.onRequests([])
  assert.deepEqual(tables.metrics(), [])
})
