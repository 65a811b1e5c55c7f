// The note of `odradek table` about lost records, in a property of the table. It belongs to one topic id, because the
// offsets of a recreated topic prove nothing about it.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { LossNote, TableStore } from '@odradek/connect'
import { createTableStore } from '../../../../packages/plugins/iceberg/src/command/table-store.ts'
import { VirtualLake } from '../../../../packages/plugins/iceberg/test/integration/support/virtual-task.ts'
import { readJson, type StoredFormat, writeJson } from '../format.ts'

const FILE = 'loss-notes.json'
const PROPERTY = 'odradek.last-loss'
const NOTE: LossNote = { atMs: 1000, newest: 5, ends: [7] }

const topic = (topicId: string) => ({ topicId }) as Parameters<TableStore['readNote']>[0]

export const lossNotes: StoredFormat = {
  name: 'loss-notes',
  title: "a table's note of a loss applies to its topic, and not to a recreated one",

  async record(folder) {
    const { lake, store } = await createTable()
    await lake.complete(store.writeNote(topic('A'), NOTE))
    writeJson(join(folder, FILE), { [PROPERTY]: lake.metadata.properties[PROPERTY] })
  },

  async verify(folder) {
    const { lake, store } = await createTable()
    Object.assign(lake.metadata.properties, readJson(join(folder, FILE)))
    assert.partialDeepStrictEqual(await lake.complete(store.readNote(topic('A'))), NOTE)
    assert.equal(await lake.complete(store.readNote(topic('B'))), undefined)
  }
}

async function createTable() {
  const { lake, sink, commit } = await new VirtualLake().open()
  await commit({ id: 1 })
  return { lake, store: createTableStore(sink.environment, 'db.t') }
}
