// The generation that has every row of a table, in a PostgreSQL source's offset during a snapshot. Without it, the rest
// of the snapshot would not be marked, and sinks that append would add those rows again.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { ConnectObject } from '@odradek/connect'
import { fromOffset, toOffset } from '../../../../packages/plugins/connect-postgres/src/position.ts'
import { Drift } from '../../../../packages/plugins/connect-postgres/src/tables/shape.ts'
import type { TableState } from '../../../../packages/plugins/connect-postgres/src/tables/state.ts'
import {
  findRepeat,
  findState,
  owe,
  oweRepeat,
  startGeneration,
  withState
} from '../../../../packages/plugins/connect-postgres/src/tables/transitions.ts'
import { readJson, type StoredFormat, writeJson } from '../format.ts'

const FILE = 'published-generations.json'
export const COPIED: TableState = {
  topic: 'shop',
  shape: { id: 1, mark: '1', file: 1, lastColumn: 0, partitions: [], columns: [], key: [] },
  sinceLsn: '0',
  version: 1,
  generation: { id: 5, isComplete: true },
  describesColumns: true,
  owed: Drift.NONE,
  formerNames: []
}

export const publishedGenerations: StoredFormat = {
  name: 'published-generations',
  title: 'an interrupted snapshot still marks its rows, unless the topic may lack some',

  async record(folder) {
    let position = fromOffset({ system: '1', lsn: '0/10' })
    for (const [name, apply] of Object.entries({ migrated: oweRepeat, attached: owe })) {
      const loading = startGeneration(apply(COPIED, Drift.VALUES, undefined), 9)
      position = withState(position, `public.${name}`, { ...loading, owed: Drift.NONE })
    }
    writeJson(join(folder, FILE), toOffset(position))
  },

  async verify(folder) {
    const position = fromOffset(readJson<ConnectObject>(join(folder, FILE)))
    const request = { tableId: 1, isIncremental: false, reload: 'automatic' } as const
    const repeats = ['migrated', 'attached'].map((name) =>
      findRepeat(findState(position, { schema: 'public', name }), request)
    )
    assert.deepEqual(repeats, [{ publishedIn: 5, replacesTable: false }, undefined])
  }
}
