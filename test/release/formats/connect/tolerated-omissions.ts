// The omissions that a PostgreSQL source's offset tolerates. If a later release did not recognize them, the source would
// stop, and its slot would retain WAL.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { ConnectObject, SourceContext } from '@odradek/connect'
import type { World } from '@odradek/world'
import { fromOffset, toOffset } from '../../../../packages/plugins/connect-postgres/src/position.ts'
import type { Session } from '../../../../packages/plugins/connect-postgres/src/session.ts'
import { readSourceSettings } from '../../../../packages/plugins/connect-postgres/src/source-settings.ts'
import type { TableFacts } from '../../../../packages/plugins/connect-postgres/src/tables/facts.ts'
import {
  findOmissions,
  OmissionWatch,
  omittedTable
} from '../../../../packages/plugins/connect-postgres/src/tables/omissions.ts'
import { readJson, type StoredFormat, writeJson } from '../format.ts'

const FILE = 'tolerated-omissions.json'
const SETTINGS = {
  'topic.prefix': 'shop',
  'database.hostname': '127.0.0.1',
  'database.dbname': 'shop',
  'database.user': 'reader',
  'unlogged.changes': 'snapshot'
}

export const toleratedOmissions: StoredFormat = {
  name: 'tolerated-omissions',
  title: 'a source does not stop for a table or column that its offset tolerates',

  async record(folder) {
    writeJson(join(folder, FILE), await pollTwice({ system: '1', lsn: '0/10' }, { id: 1, name: 'links' }))
  },

  async verify(folder) {
    const offset = readJson<ConnectObject>(join(folder, FILE))
    await pollTwice(offset, { id: 1, name: 'renamed' })
    await pollTwice(offset, { id: 2, name: 'links' })
    await assert.rejects(pollTwice(offset, { id: 2, name: 'other' }), /public.other/)
  }
}

/** The polls are an hour apart. Both find the table omitted, and a generated column of it. */
async function pollTwice(offset: ConnectObject, given: { id: number; name: string }): Promise<ConnectObject> {
  const settings = readSourceSettings(SETTINGS)
  const columns = [{ name: 'twice', number: 2, isGenerated: true }]
  const table = { ...given, schema: 'public', columns } as unknown as TableFacts
  const omissions = [omittedTable(settings, table, ''), ...(await findOmissions({ settings } as Session, [table]))]

  let hours = 0
  const world = { clock: { monotonicMs: () => hours++ * 3_600_000 } } as World
  const watch = new OmissionWatch(world, {} as SourceContext, settings)
  return toOffset(watch.onPoll(watch.onPoll(fromOffset(offset), omissions), omissions))
}
