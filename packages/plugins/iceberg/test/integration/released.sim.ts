// A table of upserts that cfa1ccb3 has written goes on with the columns that it has.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { parseJson, type TableMetadata } from '../../src/table/metadata.ts'
import { change, EARLIER, SETTINGS, TOKEN } from './support/released-records.ts'
import { VirtualLake } from './support/virtual-task.ts'

interface Fixture {
  table: { metadata: TableMetadata; 'metadata-location': string }
  files: Record<string, string>
}

async function openReleased() {
  const { table, files } = parseJson<Fixture>(
    readFileSync(new URL('../../../../../test/release/fixtures/cfa1ccb3/iceberg.json', import.meta.url))
  )
  const lake = new VirtualLake()
  // The fixture was recorded with the same seed, so new files would get the names of its files.
  lake.world.random.bytes(10_000)
  lake.tables.set('db.t', table)
  for (const [path, base64] of Object.entries(files)) lake.objects.set(path, Buffer.from(base64, 'base64'))
  return await lake.open(SETTINGS)
}

const row = (id: number, body: string) => ({ id, opens: id, price: [1, Buffer.of(id)], token: TOKEN, at: 1e6, body })

test('its rows stay through new records and maintenance, and its times and decimals keep their form', async () => {
  const task = await openReleased()
  await task.write(...EARLIER.flat(), change(1, '__debezium_unavailable_value'), change(4, 'd'))
  await task.commit()
  await task.maintenance()

  assert.deepEqual(await task.lake.rows(), [row(1, 'long'), row(2, 'updated'), row(4, 'd')])
  assert.deepEqual(
    { schemas: task.lake.metadata.schemas.length, warnings: task.warnings },
    { schemas: 1, warnings: [] }
  )
})

test('its column of microseconds takes no milliseconds later', async () => {
  const task = await openReleased()
  const inMilliseconds = change(5, 'e', { opens: { type: 'INT32', name: 'io.debezium.time.Time' } })
  await task.write(...EARLIER.flat(), change(4, 'd'), inMilliseconds)
  await task.commit()

  assert.deepEqual({ ids: await task.lake.ids(), rejected: task.rejected }, { ids: [1, 2, 4], rejected: [6] })
})

test('maintenance leaves no delete files in it, until a setting has allowed them', async () => {
  const { lake, commit, write } = await openReleased()
  const history = [...EARLIER.flat(), ...Array.from({ length: 20 }, (_, at) => change(10 + at, 'new'))]
  await write(...history)
  await commit()

  const leavesDeletes = async (id: number, settings = {}) => {
    const task = await lake.open({ ...SETTINGS, ...settings })
    history.push(change(id, null))
    await task.write(...history)
    await task.commit()
    await task.maintenance()
    assert.ok(!(await lake.ids()).includes(id))
    return (await lake.files()).some(({ content }) => content !== 0)
  }
  assert.equal(await leavesDeletes(10), false)
  assert.equal(await leavesDeletes(11, { 'iceberg.upkeep.deleted-percent': '30' }), true)
  assert.equal(await leavesDeletes(12), true)
})
