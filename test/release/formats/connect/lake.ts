import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { createNodeWorld } from '@odradek/world/node'
import { currentSchema } from '../../../../packages/plugins/iceberg/src/table/metadata.ts'
import {
  BUCKET,
  type FakeLake,
  findTable,
  readTable,
  withRequests
} from '../../../../packages/plugins/iceberg/test/integration/support/fake-lake.ts'

/** Returns the rows of an Iceberg table, and the type of each column. */
export async function describeTable(lake: FakeLake, name: string) {
  const world = withRequests(createNodeWorld(), async (request) => lake.handle(request))
  const table = (await findTable(world, BUCKET, name)) ?? assert.fail(`the table ${name} is missing`)
  const columns = Object.fromEntries(currentSchema(table.metadata).fields.map(({ name, type }) => [name, type]))
  return { rows: await readTable(table), columns }
}

/** Waits until the table has as many rows as given, with at least the given fields. Returns the type of each column. */
export function awaitTable(lake: FakeLake, name: string, expected: readonly object[]) {
  return eventually(async () => {
    const { rows, columns } = await describeTable(lake, name)
    assert.partialDeepStrictEqual(rows, expected)
    assert.equal(rows.length, expected.length)
    return columns
  }, 60_000)
}
