import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deleteSubject } from '../src/administration.ts'
import { computeGuid, schemaKey, scopeKey } from '../src/records.ts'
import { ALL_RIGHTS } from '../src/rights.ts'
import { State } from '../src/state.ts'

const version = { subject: 's', version: 1, id: 9, schema: '"int"', deleted: true }

test('the id of a deleted schema stays used after compaction', () => {
  const [before, compacted] = [new State(), new State()]
  before.replay({ key: schemaKey(version), value: version }, 0)
  for (const record of deleteSubject(before, 's', { permanent: true, rights: ALL_RIGHTS }).records)
    if (record.value !== null) compacted.replay(record, 1)
  assert.equal(compacted.maxId('.'), 9)
})

test('an id stays with its first schema', () => {
  const state = new State()
  const other = { ...version, subject: 't', schema: '"long"' }
  state.replay({ key: schemaKey(version), value: version }, 0)
  assert.match(state.replay({ key: schemaKey(other), value: other }, 1) ?? '', /belongs to another schema/)
  assert.deepEqual(state.byId('.', 9), [version])
})

test("Redpanda's records count as they do there, even in a copy of its topic", () => {
  for (const shift of [0, 100]) {
    const state = new State()
    const schema = (seq: number, subject: string, id: number) => {
      const value = { subject, version: 1, id, schema: `"${subject}"`, deleted: false }
      return { key: { ...schemaKey(value), seq }, value }
    }
    const config = (seq: number, compatibilityLevel: string) => ({
      key: { keytype: 'CONFIG', subject: null, magic: 0, seq },
      value: { compatibilityLevel }
    })
    const deletion = { key: { keytype: 'DELETE_SUBJECT', subject: 'int', magic: 0, seq: 5 }, value: { subject: 'int' } }
    const records = [
      schema(0, 'int', 1),
      config(1, 'FULL'),
      schema(1, 'lost', 2),
      schema(3, 'long', 2),
      config(3, 'NONE'),
      deletion
    ]
    for (const [offset, record] of records.entries()) state.replay(record, offset + shift)
    assert.deepEqual(
      state.inScope('').map(({ subject, deleted }) => `${subject} ${deleted}`),
      ['int true', 'long false']
    )
    assert.equal(state.config('').compatibilityLevel, 'FULL')
  }
})

test('CLEAR_SUBJECT removes only the soft-deleted versions of its subject', () => {
  const state = new State()
  const live = { ...version, version: 2, deleted: false }
  const other = { ...version, subject: 't' }
  for (const value of [version, live, other]) state.replay({ key: schemaKey(value), value }, 0)
  state.replay({ key: { keytype: 'CLEAR_SUBJECT', subject: 's', magic: 0 }, value: { subject: 's' } }, 1)
  assert.deepEqual(state.inScope(''), [live, other])
})

test('the level and the mode of the default context do not reach other contexts', () => {
  const state = new State()
  const set = (scope: string, compatibilityLevel: string, mode: string) => {
    state.replay({ key: scopeKey('CONFIG', scope), value: { compatibilityLevel } }, 0)
    state.replay({ key: scopeKey('MODE', scope), value: { mode } }, 0)
    return ['s', ':.x:s'].map((subject) => `${state.config(subject).compatibilityLevel} ${state.mode(subject)}`)
  }
  assert.deepEqual(set('', 'NONE', 'IMPORT'), ['NONE IMPORT', 'BACKWARD READWRITE'])
  assert.deepEqual(set(':.__GLOBAL:', 'FULL', 'READONLY'), ['NONE IMPORT', 'FULL READONLY'])
  assert.deepEqual(set(':.x:', 'FORWARD', 'READWRITE'), ['NONE IMPORT', 'FORWARD READWRITE'])
  assert.deepEqual(set('', 'NONE', 'READONLY_OVERRIDE'), ['NONE READONLY_OVERRIDE', 'FORWARD READONLY_OVERRIDE'])
})

test('a version whose metadata Confluent has encrypted keeps its GUID', () => {
  const state = new State()
  const metadata = { properties: { __enc__: 'true', owner: 'c2VjcmV0' }, sensitive: ['owner'] }
  const value = { ...version, metadata, md5: 'AAECAwQFBgcICQoLDA0ODw==' }
  state.replay({ key: schemaKey(value), value }, 0)
  const guid = '00010203-0405-0607-0809-0a0b0c0d0e0f'
  assert.deepEqual(computeGuid(value), guid)
  assert.deepEqual(state.byGuid(guid), [value])
})
