import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { testSeeds } from '@odradek/testkit'
import { SimpleHeaderConverter } from '../../src/converters/header-converter.ts'
import {
  afterSwap,
  columnsHeader,
  DataError,
  decideGeneration,
  decodeInitialValue,
  diffShapes,
  encodeInitialValue,
  type Generation,
  GenerationBarrier,
  type GenerationState,
  generationHeader,
  JsonConverter,
  type LossNote,
  readGeneration,
  readShape
} from '../../src/index.ts'
import { findRecoveryOffsets, type PartitionSurvey } from '../../src/keyed/generations/recovery.ts'
import { isLaterInLog } from '../../src/keyed/log-position.ts'

const loading = (id: number): Generation => ({ id, isComplete: false })
const complete = (id: number): Generation => ({ id, isComplete: true })

test('the headers survive each header converter, and a malformed one is a data error', () => {
  const initial = encodeInitialValue({ schema: { type: 'INT64' }, value: 2n ** 60n })
  const shape = { version: 2, tableId: 9, columns: [{ number: 3, name: 'a":,]\\ü', initial }] }
  for (const writer of [new SimpleHeaderConverter(), new JsonConverter({})]) {
    const raw = [generationHeader(loading(7)), columnsHeader(shape)].map(({ name, schema, value }) => ({
      name,
      value: writer.fromConnect(schema, value)
    }))
    const converted = raw.map(({ name, value }) => ({ name, ...writer.toConnect(value) }))
    for (const headers of [raw, converted])
      assert.deepEqual([readGeneration({ headers }), readShape({ headers })], [loading(7), shape])
  }
  for (const hasSchema of [true, false])
    assert.equal(decodeInitialValue(shape.columns[0], { hasSchema }).value, 2n ** 60n)
  assert.throws(() => readGeneration({ headers: [{ name: 'odradek.generation', value: '7' }] }), DataError)
  assert.throws(() => readShape({ headers: [{ name: 'odradek.columns', value: 'v1:[1]' }] }), DataError)
})

test('shapes differ by column number, and an older shape changes nothing', () => {
  const shape = (version: number, names: Record<number, string>) => ({
    version,
    columns: Object.entries(names).map(([number, name]) => ({ number: Number(number), name }))
  })
  const [current, next] = [shape(1, { 1: 'a', 2: 'b', 3: 'c' }), shape(2, { 1: 'b', 2: 'a', 4: 'c' })]
  assert.deepEqual(
    diffShapes({ current, next }).map(({ kind, column }) => `${kind} ${column.number}`),
    ['drop 3', 'rename 1', 'rename 2', 'add 4']
  )
  assert.deepEqual(diffShapes({ current: next, next: current }), [])
})

test('each state and generation has one action', () => {
  const staging = { visible: 1, staged: loading(2) }
  const cases: [GenerationState, Generation | undefined, string, GenerationState?][] = [
    [{}, undefined, 'apply'],
    [{}, complete(1), 'apply', { visible: 1 }],
    [{}, loading(1), 'restage', { staged: loading(1) }],
    [{ visible: 2 }, loading(2), 'apply'],
    [{ visible: 2 }, complete(1), 'ignore'],
    [{ visible: 1 }, complete(2), 'restage', { visible: 1, staged: complete(2) }],
    [staging, complete(1), 'ignore'],
    [staging, loading(2), 'stage'],
    [staging, complete(2), 'stage', { visible: 1, staged: complete(2) }],
    [{ staged: complete(2) }, loading(2), 'stage'],
    [{ staged: complete(2) }, loading(3), 'restage', { staged: loading(3) }],
    [{ swappedAt: { topicId: 't', offsets: [6] } }, undefined, 'ignore'],
    [{ swappedAt: { topicId: 't', offsets: [5] } }, undefined, 'apply'],
    [{ swappedAt: { topicId: 'deleted', offsets: [6] } }, undefined, 'apply']
  ]
  for (const [before, generation, action, state = before] of cases)
    assert.deepEqual(
      decideGeneration({ ...before, topicId: 't' }, generation, { topicId: 't', partition: 0, offset: 5 }),
      { action, state: { ...state, topicId: 't' } }
    )
})

test('a generation replaces rows only if no skip or restore has affected its snapshot', () => {
  const cases: [GenerationState, Generation, object, string][] = [
    [{ visible: 1 }, loading(5), { lostAtMs: 6 }, 'adopt'],
    [{ visible: 1 }, loading(5), { lostAtMs: 4 }, 'restage'],
    [{ visible: 1 }, loading(5), { lostAtMs: 6, isTruncate: true }, 'restage'],
    [{ visible: 1 }, complete(5), { lostAtMs: 6 }, 'adopt'],
    [{ staged: loading(2) }, complete(5), { lostAtMs: 6 }, 'adopt'],
    [{ staged: loading(5) }, complete(5), { lostAtMs: 6 }, 'adopt'],
    [{ staged: loading(5), lostAtMs: 6 }, complete(5), { lostAtMs: 6 }, 'stage'],
    [{ visible: 9 }, complete(5), { topicId: 'restored' }, 'adopt'],
    [{ visible: 9 }, loading(5), { topicId: 'restored', isTruncate: true }, 'restage']
  ]
  for (const [before, generation, facts, action] of cases)
    assert.equal(decideGeneration(before, generation, { partition: 0, offset: 0, ...facts }).action, action)
})

test('a generation does not pass its barrier after a loss during staging', async () => {
  const progress = { ends: async () => ({ offsets: [] }), positions: () => [], skips: () => ({ lostAtMs: 6 }) }
  const barrier = new GenerationBarrier(progress)
  assert.equal(await barrier.findPassed('t', { staged: complete(5) }), undefined)
  assert.deepEqual(await barrier.findPassed('t', { staged: complete(5), lostAtMs: 6 }), { offsets: [] })
})

test('a sink resumes only at a generation that is provably intact and unread', () => {
  const opening: PartitionSurvey = { start: 5, end: 9, from: 5, first: 'opening', firstOffset: 5 }
  const cut: PartitionSurvey = { ...opening, first: 'loading' }
  const note = { atMs: 100, newest: 1, ends: [5, 5] }
  const cases: [PartitionSurvey[], { note?: LossNote; positions?: number[] }, number[]?][] = [
    [[opening], {}, [5]],
    [[opening], { positions: [6] }],
    [[opening, cut], {}],
    [[opening, { ...cut, start: 4 }], {}, [5, 5]],
    [[opening, { start: 0, end: 0, from: 0 }], {}, [5, 0]],
    [[opening, cut], { note }, [5, 5]],
    [[opening, cut], { note: { ...note, ends: [5, 4] } }],
    [[opening, cut], { note: { ...note, newest: 2 } }],
    [[cut, cut], { note }],
    [[cut, cut], { note: { ...note, atMs: 1 } }, [5, 5]],
    [[{ ...cut, start: 4, first: 'complete' }], {}]
  ]
  for (const [partitions, known, offsets] of cases)
    assert.deepEqual(findRecoveryOffsets({ newest: 2, partitions }, { positions: [], ...known }), offsets)
})

test('log positions order the streamed changes of one server by commit, then by LSN', () => {
  const change = (commit: number, lsn: number, { name = 'shop', op = 'u' } = {}) => ({
    rawValue: Buffer.from(JSON.stringify({ payload: { op, source: { name, sequence: `["${commit}","${lsn}"]` } } }))
  })
  const others = [
    change(9, 30),
    change(10, 21),
    change(9, 9, { op: 'r' }),
    change(9, 9, { name: 'b' }),
    { rawValue: null }
  ]
  assert.deepEqual(
    others.map((other) => isLaterInLog(change(10, 20), other)),
    [true, false, undefined, undefined, undefined]
  )
})

/** Generation `id` has the keys `id` to `id + 5`. Readers must always see exactly the keys of one generation. */
async function simulate(seed: number): Promise<void> {
  const prng = createPrng(seed)
  const keysOf = (id: number): number[] => Array.from({ length: 6 }, (_, i) => id + i)
  const logs: { generation: Generation; key: number; value: number }[][] = [[], [], []]
  const source = new Map<number, number>()
  let stored: GenerationState = { visible: 0 }
  let [visible, staging] = [new Map(keysOf(0).map((key) => [key, 0])), new Map<number, number>()]
  let positions = [0, 0, 0]
  let committed = [0, 0, 0]
  const progress = { ends: async () => ({ offsets: logs.map(({ length }) => length) }), positions: () => positions }
  let barrier = new GenerationBarrier(progress)

  const consume = async (): Promise<void> => {
    const partition = prng.below(3)
    const record = logs[partition][positions[partition]]
    if (record !== undefined) {
      const { action, state } = decideGeneration(stored, record.generation, {
        partition,
        offset: positions[partition]++
      })
      stored = state
      if (action === 'restage') staging = new Map()
      if (action !== 'ignore') (action === 'apply' ? visible : staging).set(record.key, record.value)
    }
    if (prng.chance(0.2)) committed = [...positions]
    if (prng.chance(0.05)) [positions, barrier] = [[...committed], new GenerationBarrier(progress)]

    const ends = await barrier.findPassed('t', stored)
    if (ends !== undefined) [stored, visible] = [afterSwap(stored, ends), new Map(staging)]
    assert.deepEqual(new Set(visible.keys()), new Set(keysOf(stored.visible ?? -1)), `SEEDS=${seed}`)
  }
  const produce = async (generation: Generation, key: number): Promise<void> => {
    const value = prng.below(1000)
    source.set(key, value)
    do logs[(key + generation.id) % 3].push({ generation, key, value })
    while (prng.chance(0.2))
    while (prng.chance(0.7)) await consume()
  }

  for (let id = 1; id <= 5; id++) {
    source.clear()
    const isAbandoned = id < 5 && prng.chance(0.3)
    for (const key of keysOf(id).slice(isAbandoned ? 3 : 0)) await produce(loading(id), key)
    for (let left = isAbandoned ? 0 : prng.between(1, 6); left > 0; left--)
      await produce(complete(id), id + prng.below(6))
  }
  do await consume()
  while (logs.some(({ length }, partition) => positions[partition] < length))
  assert.deepEqual(visible, source, `SEEDS=${seed}`)
}

test('readers see one complete generation despite partitions, duplicates and crashes', async () => {
  for (const seed of testSeeds(100)) await simulate(seed)
})
