// The header `odradek.repeated` of a snapshot that begins with a truncate, and of one that does not. A sink that applies
// the truncate needs the rows after it.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type ConnectHeader, repeatHeader } from '@odradek/connect'
import { skipsRepeat } from '../../../../packages/services/connect/src/keyed/generations/repeats.ts'
import { readJson, type StoredFormat, writeJson } from '../format.ts'

const FILE = 'repeated-tables.json'

export const repeatedTables: StoredFormat = {
  name: 'repeated-tables',
  title: 'a sink skips the repeated rows after a truncate, unless it applies truncates',

  async record(folder) {
    const headers = [true, false].map((replacesTable) => repeatHeader({ publishedIn: 5, replacesTable }))
    writeJson(join(folder, FILE), headers)
  },

  async verify(folder) {
    const records = readJson<ConnectHeader[]>(join(folder, FILE)).map((header) => ({ headers: [header], value: 'row' }))
    const listSkips = (appliesTruncates: boolean) =>
      records.map((record) => skipsRepeat(record, { appending: { appliesTruncates }, gapMs: 0 }))
    assert.deepEqual(listSkips(true), [false, true])
    assert.deepEqual(listSkips(false), [true, true])
  }
}
