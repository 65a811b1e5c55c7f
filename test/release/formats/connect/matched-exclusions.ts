// The exclusions of tables that a PostgreSQL source's offset lists as matched. If a later release did not recognize
// them, the source would stop for an excluded table that was dropped, and its slot would retain WAL.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { ConnectObject } from '@odradek/connect'
import { checkTableExclusions } from '../../../../packages/plugins/connect-postgres/src/exclusions.ts'
import { fromOffset, toOffset } from '../../../../packages/plugins/connect-postgres/src/position.ts'
import type { Session } from '../../../../packages/plugins/connect-postgres/src/session.ts'
import { readSourceSettings } from '../../../../packages/plugins/connect-postgres/src/source-settings.ts'
import { readJson, type StoredFormat, writeJson } from '../format.ts'

const FILE = 'matched-exclusions.json'
export const SETTINGS = {
  'topic.prefix': 'shop',
  'database.hostname': '127.0.0.1',
  'database.dbname': 'shop',
  'database.user': 'reader'
}

export const matchedExclusions: StoredFormat = {
  name: 'matched-exclusions',
  title: 'a source stops for a misspelled exclusion, and not for one whose table was dropped',

  async record(folder) {
    const exclusions = await check('public.old', undefined, [{ schema: 'public', name: 'old' }])
    writeJson(join(folder, FILE), toOffset({ ...fromOffset({ system: '1', lsn: '0/10' }), exclusions }))
  },

  async verify(folder) {
    const offset = readJson<ConnectObject>(join(folder, FILE))
    await check('public.old', offset)
    await assert.rejects(check('public.olb', offset), /has never matched/)
  }
}

function check(pattern: string, offset: ConnectObject | undefined, tables: object[] = []): Promise<string> {
  const settings = readSourceSettings({ ...SETTINGS, 'table.exclude.list': pattern })
  const session = { settings, context: { offsetOf: async () => offset }, database: { objects: async () => tables } }
  return checkTableExclusions(session as unknown as Session)
}
