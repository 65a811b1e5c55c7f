// The rows that a rewrite or a change of the key reads from a table.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { OpenFile } from '../../src/data/open-file.ts'
import { loadParquet } from '../../src/data/parquet.ts'
import { readProperties } from '../../src/data/properties.ts'
import { TableLayout } from '../../src/data/table-layout.ts'
import { FileContent, type StructType } from '../../src/data/types.ts'
import { readLiveRows } from '../../src/live-rows.ts'
import { storeFiles } from '../../src/sink-environment.ts'
import type { TableFile } from '../../src/table/manifests.ts'
import { branchHead, currentSchema } from '../../src/table/metadata.ts'
import { commitSnapshot } from '../../src/table/snapshots.ts'
import { VirtualLake } from './support/virtual-task.ts'

const parquet = await loadParquet()
const POSITIONS: StructType = {
  type: 'struct',
  fields: [
    { id: 2147483546, name: 'file_path', required: true, type: 'string' },
    { id: 2147483545, name: 'pos', required: true, type: 'long' }
  ]
}

test("another writer's position deletes remove only the rows of the files that they name", async () => {
  const { lake, commit } = await new VirtualLake().open()
  await commit({ id: 0 }, { id: 1 }, { id: 2 })
  await commit({ id: 3 }, { id: 4 }, { id: 5 })
  const [first, second] = (await lake.files()).toSorted((a, b) => a.sequence - b.sequence)

  async function deleteAt(name: string, rows: [string, number][], referenced?: TableFile): Promise<unknown[]> {
    const identity = { content: FileContent.POSITION_DELETES, path: `s3://lake/${name}`, specId: 0, partition: [] }
    const file = new OpenFile(identity, new TableLayout(POSITIONS), readProperties(parquet, {}))
    for (const row of rows) file.add(row)
    const stored: TableFile[] = []
    await storeFiles(await lake.table(), [file.finish(parquet)], stored)
    const added = [{ ...stored[0], referenced_data_file: referenced?.file_path }]
    await commitSnapshot(await lake.table(), { branch: 'main', added, check: () => ({}) })

    const head = branchHead(lake.metadata, 'main')
    const live = readLiveRows(partial({ parquet }), await lake.table(), head, currentSchema(lake.metadata))
    return (await Array.fromAsync(live, ([id]) => Number(id))).sort()
  }

  const inBoth: [string, number][] = [
    [first.file_path, 0],
    [second.file_path, 2]
  ]
  assert.deepEqual(await deleteAt('both.parquet', inBoth), [1, 2, 3, 4])
  assert.deepEqual(await deleteAt('one.parquet', [[second.file_path, 1]], second), [1, 2, 3])
})
