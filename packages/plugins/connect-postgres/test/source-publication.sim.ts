// What the source changes in a fake server's publication and replica identities.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { refusal } from './fake-driver.ts'
import { FakePrimary } from './fake-primary.ts'

const COPIES = { 'unlogged.changes': 'snapshot', 'table.poll.interval.ms': '1000' }
const DEBEZIUM = { 'record.format': 'debezium' }

test('a table without a replica identity is published only on explicit request', async (t) => {
  for (const [settings, outcome] of [
    [{}, ['r b1 old']],
    [{ 'table.include.list': '.*' }, /would refuse its updates/],
    [DEBEZIUM, /refuse updates and deletes of public.a/],
    [{ ...DEBEZIUM, 'plugin.name': 'pgoutput' }, ['r a1 old', 'r b1 old']],
    [{ 'publication.autocreate.mode': 'all_tables' }, ['r a1 old', 'r b1 old']],
    [{ 'publication.autocreate.mode': 'no_tables' }, []],
    [{ 'publication.autocreate.mode': 'disabled' }, /publication p does not exist/]
  ] as const) {
    const server = new FakePrimary(t).create('a', [1]).create('b', [1])
    server.tables.a.hasIdentity = false
    const task = await server.start(settings)
    if (outcome instanceof RegExp) {
      await assert.rejects(task.stop(), outcome)
      assert.deepEqual(server.matching(/ALL TABLES|ADD TABLE|CREATE_REPLICATION_SLOT/), [])
    } else assert.deepEqual([task.events(), task.warnings.length], [outcome, 1])
  }
})

test('a source that keeps copies stops for a table that it omits, but not during a migration', async (t) => {
  const server = new FakePrimary(t).create('a', [1])
  const task = await server.start(COPIES)
  server.create('b', [1]).tables.b.hasIdentity = false
  await task.pass(2000)
  server.tables.b.hasIdentity = true
  await task.pass(5000)
  assert.ok(task.events().includes('r b1 old'))

  server.create('c').tables.c.hasIdentity = false
  await task.pass(6000)
  await assert.rejects(task.stop(), /table public.c is not captured.*add public.c to table.exclude.list/)
})

test("an administrator's publication is extended only on request, and only with captured tables", async (t) => {
  for (const [settings, added] of [
    [{}, 0],
    [{ 'publication.autocreate.mode': 'filtered' }, 2],
    [{ 'publish.via.partition.root': 'false' }, 2],
    [{ 'table.include.list': 'public.b' }, 1]
  ] as const) {
    const server = new FakePrimary(t).create('a').create('b')
    server.publication = 'some'
    for (const table of Object.values(server.tables)) table.isViaRoot = false
    await server.run(settings)
    assert.equal(server.matching(/ADD TABLE/).length, added)
  }
})

test('a table that cannot be published stops only a new source, and a race for it is tried again', async (t) => {
  const server = new FakePrimary(t).create('a', [1])
  const settings = { 'table.include.list': '.*' }
  server.once(/ADD TABLE/, () => refusal('42501'))
  await assert.rejects(server.run(settings), /Let an owner run ALTER PUBLICATION/)
  const races = ['42710', '23505', '42P01'].map(refusal)
  server.intercept = (text) => text.includes('ADD TABLE') && races.pop()
  const task = await server.start(settings)
  await task.pass(2000)
  server.create('b').create('c').tables.c.hasIdentity = false
  server.intercept = (text) => text.includes('ADD TABLE') && refusal('42501')
  await task.pass(2000)
  server.disconnect()
  server.commit(['a', 1])
  await task.pass(500)
  assert.deepEqual(task.events(), ['r a1 old', 'd a1'])
  assert.equal(task.warnings.filter((line) => line.includes('is not captured')).length, 2)
  server.once(/ADD TABLE/, () => refusal('57P01'))
  await task.pass(1000)
  assert.match(String(task.warnings.at(-1)), /57P01; the next attempt/)
})

test('a replica identity is set only where it differs, and only for captured tables', async (t) => {
  const server = new FakePrimary(t).create('a').create('b').create('c').create('d').create('e')
  server.tables.c.code = 'i'
  const identities = 'public.[ad]:FULL,public.b:DEFAULT,public.c:INDEX other'
  await server.run({ 'replica.identity.autoset.values': identities, 'table.exclude.list': 'public.d' })
  assert.deepEqual(server.matching(/ALTER TABLE/), [
    'ALTER TABLE ONLY "public"."a" REPLICA IDENTITY FULL',
    'ALTER TABLE ONLY "public"."c" REPLICA IDENTITY USING INDEX other'
  ])
})
