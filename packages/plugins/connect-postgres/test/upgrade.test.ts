// A server with another system identifier. packages/plugins/connect-postgres/test/integration/upgrade.e2e.ts runs pg_upgrade itself.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { FakePrimary } from './fake-primary.ts'

const STATED = { 'slot.upgraded.lsn': '0/2000' }

async function upgrade(t: TestContext): Promise<FakePrimary> {
  const server = new FakePrimary(t).create('a', [1])
  await server.run()
  server.tables.a.mark = '1:99'
  return Object.assign(server, { system: '2', lsn: 0x2000n, slot: { lsn: 0x2000n } })
}

test('the source continues on another server only from the slot position that the user states', async (t) => {
  const server = await upgrade(t)
  server.commit(['a', 2, 'new'])
  await assert.rejects(server.run(), /set slot.upgraded.lsn=0\/2000/)
  await assert.rejects(server.run({ 'slot.upgraded.lsn': '0/1FFF' }), /another server/)
  assert.deepEqual([await server.run(STATED), await server.run(STATED)], [['c a2 new'], []])

  Object.assign(server, { lsn: 0x3000n, slot: { lsn: 0x3000n } })
  await assert.rejects(server.run({ 'slot.upgraded.lsn': '0/3000' }), /advanced/)
})

test('a stated upgrade is refused if the facts contradict it', async (t) => {
  const changeOffset = (change: object) => (server: FakePrimary) => {
    for (const [partition, offset] of server.offsets) server.offsets.set(partition, { ...offset, ...change })
  }
  for (const contradict of [
    changeOffset({ changes: 1 }),
    changeOffset({ lsn: '0/2001' }),
    (server: FakePrimary) => Object.assign(server.tables.a, { id: 7 })
  ]) {
    const server = await upgrade(t)
    contradict(server)
    await assert.rejects(server.run(STATED), /another server.*missing\. For a new snapshot/)
  }
})

test('a renamed excluded column stays excluded in a database that was restored from a dump', async (t) => {
  for (const nameAfterRestore of ['token', 'hash']) {
    const settings = { 'column.exclude.list': 'public.a.secret', 'snapshot.mode': 'when_needed' }
    const server = new FakePrimary(t).create('a', [], ['id', 'note', 'secret'])
    await server.run(settings)
    server.tables.a.columns[2].name = 'token'
    await server.run(settings)

    server.create('a', [], ['id', nameAfterRestore, 'note']).commit(['a', 1, 'hidden', 'shown'])
    Object.assign(server, { system: '2', slot: undefined })
    const task = await server.start(settings)
    await task.stop()
    const rows = task.records().map(({ value }) => ({ ...(value as { after: object }).after }))
    assert.deepEqual(rows, [{ id: 1, note: 'shown' }])
  }
})
