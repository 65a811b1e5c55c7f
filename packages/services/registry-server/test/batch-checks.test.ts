// The caches and limits of the checks, with a registry whose subjects are a table.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SchemaRule } from '@odradek/config'
import { encodeBatch, type RecordInput } from '@odradek/protocol'
import { BatchChecks } from '../src/batch-checks.ts'

const framed = (id: number, ...bytes: number[]) => Buffer.of(0, 0, 0, id >> 8, id, ...bytes)
const DECODES = { decodes: true }

function open() {
  const state = {
    subjects: ['t-value'],
    schema: '"int"',
    nowMs: 0,
    requests: 0,
    runs: 0,
    failure: undefined as Error | undefined
  }
  const registry: ConstructorParameters<typeof BatchChecks>[0]['registry'] = {
    subjectsById: async () => {
      state.requests++
      return state.subjects
    },
    alias: async (subject: string) => (subject === 'alias-value' ? ':.c:s' : undefined),
    idsByGuid: async () => new Map([['.c', 1]]),
    getById: async (id, { subject = '' } = {}) => ({
      id,
      references: [],
      schemaType: 'AVRO',
      schema: subject.startsWith(':.c:') ? '"null"' : state.schema
    }),
    resolve: async (found) => ({ ...found, imports: [] })
  }
  const runLimited = (work: () => void) => {
    if (state.failure) throw state.failure
    state.runs++
    work()
    return true
  }
  const checks = new BatchChecks({ registry, monotonicMs: () => state.nowMs, runLimited })
  const errors = async (records: RecordInput[], given: Partial<SchemaRule>[] = [{}], topic = 't') => {
    const rules = given.map((rule): SchemaRule => ({ part: 'value', strategy: 'TopicName', decodes: false, ...rule }))
    const { recordErrors } = await checks.check({
      topic,
      rules,
      batch: encodeBatch({ records }),
      decompressedBytesMax: 1e6
    })
    return recordErrors.map(({ batchIndex, message }) => `${batchIndex} ${message}`)
  }
  return Object.assign(state, { errors })
}

test('an acceptance lasts five seconds for its subject and level, and a refusal only for its batch', async () => {
  const run = open()
  const records = [{ value: framed(1) }, { value: framed(1) }]
  for (const [nowMs, subjects, refused, requests] of [
    [0, [], 2, 1],
    [0, ['t-value'], 0, 2],
    [4999, [], 0, 2],
    [5000, [], 2, 3],
    [5000, ['t-value'], 0, 4]
  ] as const) {
    Object.assign(run, { nowMs, subjects })
    assert.deepEqual((await run.errors(records)).length, refused)
    assert.deepEqual(run.requests, requests)
  }
  assert.match((await run.errors(records, [{}], 'u')).join(), /not registered under the subject u-value/)
  assert.match((await run.errors(records, [DECODES])).join(), /does not decode/)
})

test('a schema is compiled again only when its id has a different definition, and a failure to compile is not a verdict', async () => {
  const run = open()
  const errors = (change: object) =>
    Object.assign(run, { nowMs: run.nowMs + 5000 }, change)
      .errors([{ value: framed(1, 2) }], [DECODES])
      .then(String)
  assert.deepEqual([await errors({}), await errors({}), run.runs], ['', '', 3])
  assert.match(await errors({ schema: '"string"' }), /does not decode/)
  assert.match(await errors({ schema: '"unknown"' }), /cannot be used/)
  await assert.rejects(errors({ failure: new Error('no memory') }), /no memory/)
})

test('ids and GUIDs count in the context of the subject or its alias', async () => {
  const run = Object.assign(open(), { subjects: ['t-value', ':.c:s'] })
  const guid = { value: Buffer.alloc(17, 1) }
  assert.deepEqual(await run.errors([{ value: framed(1) }, guid], [DECODES], 'alias'), [])
  assert.match((await run.errors([guid])).join(), /not registered/)
})

test('errors come in the order of their records, one for each, and their number and that of the ids have limits', async () => {
  const { errors } = open()
  const bad = Buffer.of(9)
  const both = await errors([{ value: bad }, { key: bad, value: bad }], [{ part: 'key' }, {}])
  assert.deepEqual(
    both.map((error) => error.slice(0, 9)),
    ['0 The val', '1 The key']
  )
  for (const value of [bad, framed(1)]) assert.equal((await errors(Array(101).fill({ value }), [DECODES])).length, 100)
  const many = Array.from({ length: 1002 }, (_, id) => ({ value: framed(id + 1) }))
  assert.match((await errors(many)).join(), /1001 The value has one of too many schema ids$/)
})

test('a key has its own subject and its own header', async () => {
  const run = open()
  const records = [{ key: Buffer.of(2), value: framed(1, 2), headers: [{ key: '__key_schema_id', value: framed(1) }] }]
  const errors = () => run.errors(records, [DECODES, { ...DECODES, part: 'key' }])
  assert.deepEqual(await errors(), ['0 The key has the schema id 1, which is not registered under the subject t-key'])
  run.subjects.push('t-key')
  assert.deepEqual(await errors(), [])
})
