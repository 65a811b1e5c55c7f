// The pure decisions of the source: shape changes, column identities, and what a chunk has seen.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import type { Text } from '../src/database.ts'
import type { RowChange } from '../src/pgoutput.ts'
import type { Position } from '../src/position.ts'
import { patchChunk } from '../src/snapshots/chunk.ts'
import type { OpenTable } from '../src/snapshots/table-reading.ts'
import { parseVisibility } from '../src/snapshots/watermark.ts'
import { readSourceSettings } from '../src/source-settings.ts'
import { identifyColumns } from '../src/tables/identify.ts'
import { listRestrictedNames, toInitial, withRestrictions } from '../src/tables/restrictions.ts'
import { type ColumnShape, Drift, decideChange, type TableShape } from '../src/tables/shape.ts'
import type { TableState } from '../src/tables/state.ts'
import { advanceShape, findRepeat, owe, startGeneration, toShape } from '../src/tables/transitions.ts'

/** A hyphen stands for a dropped column. `last` overrides properties of the last column. */
function createShape(text: string, last: Partial<ColumnShape> = {}, table: Partial<TableShape> = {}): TableShape {
  const names = text.split(' ')
  const base = { typeId: 25, modifier: -1, isExcluded: false, alteredBy: '1', labels: [[1, 'x'] as const] }
  const columns = names
    .map((name, i) => ({ ...base, name, number: i + 1, ...(i === names.length - 1 && last) }))
    .filter(({ name }) => name !== '-')
  return { id: 1, mark: '1', file: 1, lastColumn: names.length, partitions: [], key: [1], columns, ...table }
}

for (const [change, to, kind] of [
  ['nullability', createShape('id a', { alteredBy: '2' }), 'nothing'],
  ['VACUUM FULL', createShape('id a', {}, { file: 2 }), 'nothing'],
  ['text to varchar', createShape('id a', { typeId: 1043 }), 'nothing'],
  [
    'an added label',
    createShape('id a', {
      labels: [
        [1, 'x'],
        [2, 'y']
      ]
    }),
    'nothing'
  ],
  ['an added excluded column', createShape('id a b', { isExcluded: true }), 'nothing'],
  ['a constant default', createShape('id a b', { initial: '1' }), 'in-place'],
  ['a rename', createShape('id b'), 'in-place'],
  ['a reused name', createShape('id - a'), 'in-place'],
  ['a new exclusion', createShape('id a', { isExcluded: true }), 'in-place'],
  ['a volatile default', createShape('id a b', {}, { file: 2 }), 'generation'],
  ['a large default', createShape('id a b', { initial: 'x'.repeat(1001) }), 'generation'],
  ['the largest default in a header', createShape('id a b', { initial: 'x'.repeat(1000) }), 'in-place'],
  ['a masked default', createShape('id a b', { hasMaskedInitial: true }), 'generation'],
  ['a rewrite', createShape('id a', { alteredBy: '2' }, { file: 2 }), 'generation'],
  ['a type change without a rewrite', createShape('id a', { typeId: 1184 }), 'generation'],
  ['a renamed label', createShape('id a', { labels: [[1, 'y']] }), 'generation'],
  ['a renamed key', createShape('key a'), 'generation'],
  ['a different key', createShape('id a', {}, { key: [2] }), 'generation'],
  ['a different table', createShape('id a', {}, { id: 2 }), 'generation']
] as const)
  test(`the decision for ${change} is ${kind}`, () => {
    assert.equal(decideChange({ from: createShape('id a'), to }).kind, kind)
  })

const PUBLISHING = { routes: ['7', '8'], operations: ['insert', 'delete'], options: 't', alteredBy: '1' }
const PARTITION = { id: 5, file: 5, attachedBy: 1 }
const publishing = (changed: object): Partial<TableShape> => ({ publishing: { ...PUBLISHING, ...changed } })
const partition = (changed: object): Partial<TableShape> => ({ partitions: [{ ...PARTITION, ...changed }] })

test('a table needs a snapshot if its publication or a partition was interrupted', () => {
  for (const { change, from, to, kind } of [
    { change: 'no common route', from: publishing({}), to: publishing({ routes: ['9'] }), kind: 'generation' },
    { change: 'a common route', from: publishing({}), to: publishing({ routes: ['8', '9'] }), kind: 'nothing' },
    { change: 'more operations', from: publishing({ operations: ['insert'] }), to: publishing({}), kind: 'generation' },
    { change: 'fewer operations', from: publishing({}), to: publishing({ operations: ['insert'] }), kind: 'nothing' },
    { change: 'a new owner', from: publishing({}), to: publishing({ alteredBy: '2' }), kind: 'nothing' },
    { change: 'no stored publication', from: {}, to: publishing({}), kind: 'nothing' },
    { change: 'attached again', from: partition({}), to: partition({ attachedBy: 2 }), kind: 'generation' },
    { change: 'no stored attachment', from: partition({ attachedBy: undefined }), to: partition({}), kind: 'nothing' },
    { change: 'attached empty', from: {}, to: partition({}), kind: 'nothing' },
    { change: 'attached with rows', from: {}, to: partition({ hasBroughtRows: true }), kind: 'generation' },
    { change: 'truncated', from: partition({}), to: partition({ file: 6 }), kind: 'generation' },
    { change: 'VACUUM FULL', from: partition({}), to: partition({ file: 6, hasKeptRows: true }), kind: 'nothing' }
  ]) {
    const decision = decideChange({ from: createShape('id', {}, from), to: createShape('id', {}, to) })
    assert.equal(decision.kind, kind, change)
  }
})

test('logged columns are identified by their order, and suspected of every number that they could have', () => {
  // The change belongs to transaction 5.
  for (const [stored, logged, current, droppedBy, numbers, suspects] of [
    ['id a b', 'id b a', 'id a b', { 2: 0 }, '1,2,3', '1 2 3'],
    ['id a b', 'id a b', 'id - b c', { 2: 6 }, '1,2,3', '1 2 3'],
    ['id a b', 'id b c', 'id - b c', { 2: 4 }, '1,3,4', '1 3 4'],
    ['id a', 'id a', 'id - a', { 2: 6 }, '1,', '1 2,3'],
    ['id a', 'id x', 'id - x', { 2: 6 }, '1,3', '1 3,2'],
    ['id a', 'id x', 'id - x', { 2: 4 }, '1,3', '1 3'],
    ['id', 'id tmp', 'id - b', { 2: 6 }, '1,2', '1 2']
  ] as const) {
    const { columns, lastColumn } = createShape(current)
    const facts = columns.map((column) => ({
      ...column,
      isUnique: false,
      isGenerated: false,
      isLogged: true,
      initial: null
    }))
    const evidence = {
      known: createShape(stored),
      present: { columns: facts, lastColumn, droppedBy },
      transactionId: 5
    }
    const found = identifyColumns(createShape(logged).columns, evidence)
    assert.deepEqual(
      [found.map((one) => one.number).join(), found.map((one) => one.suspects).join(' ')],
      [numbers, suspects]
    )
  }
})

test('visibility follows the 32-bit transaction ids of the log across a wraparound', () => {
  const isVisible = parseVisibility('4294967290:4294967300:4294967290,4294967299')
  assert.deepEqual([4294967289, 4294967290, 4294967295, 3, 4, 5].map(isVisible), [
    true,
    false,
    true,
    false,
    false,
    false
  ])
})

test('a chunk is patched with the changes that it missed, and keeps unchanged large values', () => {
  const table = partial<OpenTable>({ key: ['id'], columns: createShape('id a big').columns })
  const rows = new Map<string, Text[]>(['1', '2', '3'].map((id) => [`["${id}"]`, [id, 'old', 'large']]))
  const patch = (change: Partial<RowChange>, relation = table) =>
    patchChunk({ table, rows }, relation, partial<RowChange>(change))
  patch({ after: ['1', null, undefined] })
  patch({ before: ['2', null, null], after: ['9', 'moved', undefined] })
  patch({ before: ['3', null, null] })
  assert.deepEqual([...rows.values()], [['1', null, 'large']])
  assert.equal(patch({ after: ['1', 'x'] }, { ...table, columns: table.columns.slice(0, 2) }), false)
})

test('the shape version grows with each change of the columns, and only then', () => {
  let state = partial<TableState>({ shape: createShape('id a'), version: 1, formerNames: [], describesColumns: true })
  const versions = ['id a', 'id b', 'id b', 'id a'].map((columns) => {
    state = advanceShape(state, createShape(columns), partial({ resendsRows: false }))
    return state.version
  })
  assert.deepEqual(versions, [1, 2, 2, 3])
})

test('an excluded column stays excluded under a new name', () => {
  const columns = ['id', 'renamed'].map((name, at) => ({ name, number: at + 1, isLogged: true }))
  const shape = toShape(
    partial({ hasColumn: (name: string) => name !== 'public.users.secret', customKeys: [] }),
    partial({ registry: { restricted: { '1.2': ['public.users.secret'] } } }),
    partial({ id: 1, schema: 'public', name: 'users', columns, key: [], uniqueKey: [] })
  )
  assert.deepEqual(
    shape.columns.map(({ isExcluded }) => isExcluded),
    [false, true]
  )
})

test('a snapshot is marked as a repeat only if the topic has had all rows', () => {
  const settings = partial<Parameters<typeof advanceShape>[2]>({ resendsRows: true })
  const start = partial<TableState>({
    shape: createShape('id a', {}, partition({})),
    version: 1,
    formerNames: [],
    owed: Drift.NONE,
    describesColumns: true,
    generation: { id: 7, isComplete: true }
  })
  const migrate = (state: TableState, table = partition({}), last: Partial<ColumnShape> = { initial: '1' }) =>
    advanceShape(state, createShape('id a b', last, table), settings)
  const findMark = (state: TableState, reload: 'automatic' | 'manual' = 'automatic') => {
    assert.notEqual(state.owed, Drift.NONE)
    const loading = startGeneration({ ...state, owed: Drift.NONE }, 100)
    return findRepeat(loading, { tableId: 1, isIncremental: false, reload })?.publishedIn
  }
  const attached = { partitions: [PARTITION, { id: 6, file: 6, hasBroughtRows: true }] }

  assert.equal(findMark(migrate(start)), 7)
  assert.equal(findMark(migrate(start, partition({ file: 6 }), {})), 7, 'a rewrite of all partitions')
  assert.equal(findMark(migrate(start), 'manual'), undefined)
  assert.equal(findMark(migrate(start, attached)), undefined)
  assert.equal(findMark(migrate(start, { ...partition({}), mark: '2' })), undefined, 'published again')
  assert.equal(findMark(migrate(owe(start, Drift.ROWS, undefined))), undefined, 'a lost slot before')
  assert.equal(findMark(owe(migrate(start), Drift.ROWS, undefined)), undefined, 'a lost slot afterwards')
  assert.equal(findMark(migrate(startGeneration(start, 50))), undefined, 'an interrupted first snapshot')
  assert.equal(findMark(migrate({ ...start, generation: undefined })), undefined, 'no snapshot so far')
})

test('a change of the key or a reused name owes a snapshot only if the topic would otherwise be wrong', () => {
  const { NONE, VALUES, ROWS } = Drift
  const [same, added] = [createShape('id a'), createShape('id a b')]
  const retyped = createShape('id a', { typeId: 20 })
  const keyless = createShape('id a', {}, { key: [], unique: [1] })
  const keyed = createShape('id a', {}, { unique: [1] })
  const loading = { generation: { id: 7, isComplete: false } }
  const rows: [string, Partial<TableState>, to: TableShape, resendsRows: boolean, owed: Drift, hasHeaders: boolean][] =
    [
      ['a new column', {}, added, true, NONE, true],
      ['a former name', { formerNames: ['x', 'b'] }, added, true, VALUES, true],
      ['other former names', { formerNames: ['x', 'y'] }, added, true, NONE, true],
      ['a type', { shape: same }, retyped, true, VALUES, true],
      ['a type, with a snapshot owed', { owed: VALUES }, retyped, true, VALUES, true],
      ['a first key', { shape: keyless }, keyed, true, NONE, false],
      ['a lost key', { shape: keyed }, keyless, true, NONE, false],
      ['a first key during a snapshot', { shape: keyless, ...loading }, keyed, true, VALUES, true],
      ['a first key, with a snapshot owed', { shape: keyless, owed: VALUES }, keyed, true, ROWS, true],
      ['a first key, for sinks that read headers', { shape: keyless }, keyed, false, ROWS, true],
      ['a type, for sinks that read headers', {}, retyped, false, VALUES, true]
    ]
  for (const [change, given, to, resendsRows, owed, hasHeaders] of rows) {
    const state = { shape: same, version: 1, formerNames: [], owed: NONE, describesColumns: true }
    const start = partial<TableState>({ ...state, generation: { id: 7, isComplete: true }, ...given })
    const next = advanceShape(start, to, partial({ resendsRows }))
    assert.deepEqual(
      [next.owed, next.describesColumns, next.generation?.id],
      [owed, hasHeaders, hasHeaders ? 7 : undefined],
      change
    )
  }
})

const readHidingSettings = () =>
  readSourceSettings({
    'topic.prefix': 'shop',
    'database.hostname': '127.0.0.1',
    'database.dbname': 'shop',
    'database.user': 'u',
    'column.exclude.list': 'public.parent.secret,public.other.note',
    'column.mask.with.3.chars': 'public.parent.card,public.child.pin',
    'column.truncate.to.2.chars': 'public.sibling.card'
  })

test('an offset stores no default of a column that is hidden under any of its names', () => {
  const settings = readHidingSettings()
  const rows: [names: string[], initial: string | undefined, expected: object][] = [
    [['child.a', 'child.b'], 'x', { initial: 'x' }],
    [['child.a', 'parent.secret'], 'x', { initial: undefined }],
    [['child.a', 'parent.card'], 'x', { initial: undefined, hasMaskedInitial: true }],
    [['sibling.card'], '', { initial: undefined, hasMaskedInitial: true }],
    [['parent.card', 'parent.secret'], 'x', { initial: undefined }],
    [['parent.card'], undefined, { initial: undefined }]
  ]
  for (const [names, initial, expected] of rows) {
    const qualified = names.map((name) => `public.${name}`)
    assert.deepEqual(toInitial(settings, qualified, initial), expected, String(names))
  }
})

test('a column is hidden under the names that hide it in its parent or sibling, and keeps them', () => {
  const settings = readHidingSettings()
  const restrict = (position: Position, names: string, relatives: string[]) =>
    withRestrictions(settings, position, [
      { id: 7, schema: 'public', name: 'child', relatives, columns: createShape(names).columns },
      { id: 8, schema: 'public', name: 'other', columns: createShape('id secret note').columns }
    ])
  const relatives = ['public.parent', 'public.sibling']
  const first = restrict(partial({}), 'id secret card pin note', relatives)
  const expected = {
    '7.2': ['public.parent.secret'],
    '7.3': ['public.parent.card', 'public.sibling.card'],
    '7.4': ['public.child.pin'],
    '8.3': ['public.other.note']
  }
  assert.deepEqual(first.registry?.restricted, expected)
  assert.deepEqual(listRestrictedNames(first), Object.values(expected).flat())

  assert.equal(restrict(first, 'id secret card pin note', relatives), first)
  assert.equal(restrict(first, 'id a b c d', []), first)
  assert.deepEqual(restrict(first, 'id pin b c d', []).registry?.restricted, {
    ...expected,
    '7.2': ['public.parent.secret', 'public.child.pin']
  })
})
