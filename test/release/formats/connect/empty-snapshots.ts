// A generation whose snapshot had no rows: its flag in a PostgreSQL source's offset, and the headers of its records.
// Without them, the PostgreSQL sink would keep the rows that a TRUNCATE has removed.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type ConnectHeader, type ConnectObject, readGeneration, type SinkRecord } from '@odradek/connect'
import { partial } from '@odradek/testkit/partial'
import { Envelopes } from '../../../../packages/plugins/connect-postgres/src/envelopes.ts'
import { fromOffset, toOffset } from '../../../../packages/plugins/connect-postgres/src/position.ts'
import type { Source } from '../../../../packages/plugins/connect-postgres/src/session.ts'
import {
  nextGenerations,
  type TransitionContext
} from '../../../../packages/plugins/connect-postgres/src/sink/generations/transitions.ts'
import { readSourceSettings } from '../../../../packages/plugins/connect-postgres/src/source-settings.ts'
import {
  completeGeneration,
  findState,
  startGeneration,
  withState
} from '../../../../packages/plugins/connect-postgres/src/tables/transitions.ts'
import { readJson, type StoredFormat, writeJson } from '../format.ts'
import { SETTINGS } from './matched-exclusions.ts'
import { COPIED } from './published-generations.ts'

const FILE = 'empty-snapshots.json'
const TABLES = ['empty', 'filled']

type Headers = readonly ConnectHeader[]

export const emptySnapshots: StoredFormat = {
  name: 'empty-snapshots',
  title: 'a sink replaces its rows after an empty snapshot, and keeps them after one that it has missed',

  async record(folder) {
    let position = fromOffset({ system: '1', lsn: '0/10' })
    for (const name of TABLES) {
      position = withState(position, `public.${name}`, startGeneration(COPIED, 9))
      position = completeGeneration(position, { schema: 'public', name }, name === 'empty')
    }
    const offset = toOffset(position)
    writeJson(join(folder, FILE), { offset, headers: createHeaders(offset) })
  },

  async verify(folder) {
    const { offset, headers } = readJson<{ offset: ConnectObject; headers: Headers[] }>(join(folder, FILE))
    assert.deepEqual(headers.map(decideInSink), ['restage', 'apply'])
    assert.deepEqual(createHeaders(offset).map(decideInSink), ['restage', 'apply'])
  }
}

/** The headers of each table's next record. */
function createHeaders(offset: ConnectObject): Headers[] {
  const source = { ...partial<Source>({ headers: [] }), settings: readSourceSettings(SETTINGS), topicOwners: new Map() }
  return TABLES.map((name) => {
    const relation = { id: 1, schema: 'public', name, columns: [], key: [], isKeyPrimary: true }
    const envelopes = new Envelopes(source, relation, { table: undefined, types: [], aliases: [] })
    envelopes.setState(findState(fromOffset(offset), relation))
    return envelopes.headers
  })
}

/** The sink's table has the previous generation. */
function decideInSink(headers: Headers): string {
  const context = partial<TransitionContext>({ settings: { canTruncate: true, canDelete: true } })
  const record = { ...partial<SinkRecord>({ topic: 'shop', partition: 0, offset: 1 }), headers }
  const change = { record, row: undefined, shape: undefined, generation: readGeneration(record) ?? assert.fail() }
  return nextGenerations(context, { visible: COPIED.generation?.id }, change).action
}
