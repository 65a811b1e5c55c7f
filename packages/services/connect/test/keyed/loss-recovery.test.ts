// How a sink continues after it has missed records.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { generationHeader, repeatHeader } from '../../src/keyed/generations/headers.ts'
import { passLostStaging } from '../../src/keyed/generations/lost-staging.ts'
import type { TopicSurvey } from '../../src/keyed/generations/recovery.ts'
import { narrowGap, skipsRepeat } from '../../src/keyed/generations/repeats.ts'
import { type Interruption, LossRecovery, type TableStore } from '../../src/keyed/loss-recovery.ts'

const describe = (topic: string) => ({
  topic,
  topicId: 'id',
  partitions: [0, 1].map((partition) => ({ topic, partition }))
})
const SURVEY = partial<TopicSurvey>({
  newest: 7,
  partitions: [
    { start: 0, end: 20, from: 10, first: 'loading', firstOffset: 10, samples: [{ offset: 10 }] },
    { start: 0, end: 30, from: 15, first: 'loading', firstOffset: 15, samples: [{ offset: 15 }] }
  ]
})
const NO_GENERATIONS = { newest: -1, partitions: [20, 30].map((end) => ({ start: 0, end, from: 0 })) }

function createRecovery(store: Partial<TableStore> = {}, survey = SURVEY) {
  const notes: unknown[] = []
  const recovery = new LossRecovery({
    clock: { now: () => 99 },
    survey: async () => survey,
    store: {
      readOffsets: async () => [3, 4],
      readNote: async () => undefined,
      writeNote: async (_, note) => void notes.push(note),
      replacesRows: async ({ offset }) => offset === 15,
      ...store
    }
  })
  const decide = async (given: Partial<Interruption> = {}, topic = 'a') => {
    const decision = await recovery.decide(describe(topic), {
      topic,
      needsSwap: true,
      isPassedAt: () => true,
      ...given
    })
    return decision.action === 'stop' ? decision.reason : decision.offsets.map(({ offset }) => offset).join()
  }
  return { recovery, notes, decide }
}

test('a sink resumes only at a newer generation that replaces its rows, and otherwise stops with the reason', async () => {
  const shows = (visible: number | undefined, canSwap = true) => ({
    readGeneration: async () => ({ visible, canSwap })
  })
  const keepsRows = { replacesRows: async () => false }
  const rows: [Partial<TableStore>, Partial<Interruption>, TopicSurvey, expected: string, isNoted: boolean][] = [
    [{}, {}, SURVEY, '10,15', false],
    [shows(6), {}, SURVEY, '10,15', false],
    [shows(7), {}, SURVEY, 'needs-snapshot', true],
    [shows(6, false), {}, SURVEY, 'rows-stay', false],
    [{}, { isPassedAt: () => false }, SURVEY, 'needs-snapshot', true],
    [{}, {}, NO_GENERATIONS, 'no-generations', true],
    [shows(undefined), {}, NO_GENERATIONS, 'needs-snapshot', true],
    [{}, { isSwapDisabled: true }, SURVEY, 'needs-snapshot', false],
    [keepsRows, {}, SURVEY, 'rows-stay', false],
    [keepsRows, { needsSwap: false, isSwapDisabled: true }, SURVEY, '10,15', false]
  ]
  for (const [i, [store, interruption, survey, expected, isNoted]] of rows.entries()) {
    const { decide, notes } = createRecovery(store, survey)
    assert.equal(await decide(interruption), expected, `row ${i}`)
    assert.deepEqual(notes, isNoted ? [{ atMs: 99, newest: survey.newest, ends: [20, 30] }] : [], `row ${i}`)
  }
})

test('a topic resumes once at a generation, and is resuming until each partition has reached its end', async () => {
  const { recovery, decide } = createRecovery()
  assert.equal(await decide(), '10,15')
  assert.equal(recovery.isResuming('b', [0, 0]), false)
  assert.equal(recovery.isResuming('a', [20, 29]), true)
  assert.equal(recovery.isResuming('a', [19, 30]), true)
  assert.equal(recovery.isResuming('a', [20, 30]), false)
  assert.deepEqual([await decide(), await decide({}, 'b')], ['needs-snapshot', '10,15'])
})

test('a deleted staging table stops the sink, unless its topic has a later generation', async () => {
  const progress = partial<Parameters<typeof passLostStaging>[0]>({
    hasGenerationAfter: async (topic: string, id: number) => topic === 'a' && id < 7
  })
  await passLostStaging(progress, { table: 't', topic: 'a', generationId: 6 })
  for (const [given, topic, generationId] of [
    [progress, 'a', 7],
    [progress, 'b', 6],
    [undefined, 'a', 6]
  ] as const)
    await assert.rejects(passLostStaging(given, { table: 't', topic, generationId }), /keeps its old rows/)
})

test('an appending sink skips a repeated row only if it was published after the last gap', () => {
  const skips = (op: string, gapMs: number, publishedIn: number) => {
    const headers = [repeatHeader({ publishedIn, replacesTable: true })]
    return skipsRepeat({ headers, value: { op, source: {}, after: null } }, { appending: {}, gapMs })
  }
  assert.deepEqual([skips('r', 7, 6), skips('r', 7, 7), skips('r', 7, 8)], [false, false, true])
  assert.deepEqual([skips('r', 0, 0), skips('r', 1, 0), skips('t', 7, 6)], [true, false, true])
})

test('a gap ends no later than the generation of the record that follows it', () => {
  const [earlier, later] = [6, 8].map((id) => generationHeader({ id, isComplete: true }))
  const gaps = [[earlier], [later], [], [{ ...earlier, value: 'malformed' }]].map((headers) =>
    narrowGap(7, { headers })
  )
  assert.deepEqual(gaps, [6, 7, 7, 7])
})
