import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import type { Position } from '../src/position.ts'
import type { TableState } from '../src/tables/state.ts'
import { isStreamOutdated } from '../src/tables/stream-cache.ts'

/** A position with the table 1. `attachedBy` gives it a partition. */
function at(name: string, { attachedBy = 0, route = '7', isGone = false } = {}): Position {
  const partitions = attachedBy === 0 ? [] : [{ id: 2, file: 2, attachedBy }]
  const shape = partial<TableState['shape']>({
    id: 1,
    partitions,
    publishing: { routes: [route], operations: [], options: '', alteredBy: '1' }
  })
  const state = partial<TableState>({ shape, isGone: isGone || undefined })
  return partial<Position>({ registry: partial<NonNullable<Position['registry']>>({ tables: { [name]: state } }) })
}

const ROOT = { attachedBy: 5 }

for (const [change, from, to, versions] of [
  ['nothing', at('t', ROOT), at('t', ROOT), []],
  ['a renamed root', at('t', ROOT), at('u', ROOT), [14, 15]],
  ['a root that is no longer captured', at('t', ROOT), at('t', { ...ROOT, isGone: true }), [14, 15]],
  ['a root that stays uncaptured', at('u', { ...ROOT, isGone: true }), at('u', { ...ROOT, isGone: true }), []],
  ['another name of a plain table', at('t'), at('u'), [14]],
  ['a partition that was attached again', at('t', ROOT), at('t', { attachedBy: 6 }), [14]],
  ['a captured partition that was attached again', at('t', { route: '7/5' }), at('t', { route: '7/6' }), [14]],
  ['a new entry in the publication', at('t'), at('t', { route: '8' }), []]
] as const)
  test(`a stream is replaced only if its server has missed a change: ${change}`, () => {
    const describedNames = new Map([[1, 't']])
    const isOutdated = (version: number): boolean =>
      isStreamOutdated({ from, to, describedNames, serverVersion: version * 10_000 })
    assert.deepEqual([14, 15].filter(isOutdated), versions)
  })
