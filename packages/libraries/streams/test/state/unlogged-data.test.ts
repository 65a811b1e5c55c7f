import assert from 'node:assert/strict'
import { test } from 'node:test'
import { classifyUnloggedData, type DurableStore, type UnloggedData } from '../../src/state/unlogged-data.ts'

test('data without a changelog is used only by the same store in the same task', () => {
  const data: UnloggedData = { name: 's', taskId: '10_1', isCustom: false, isRecorded: true }
  const store: DurableStore = { subtopology: 10, isCustom: false, changelog: 'none' }
  const table: [Partial<UnloggedData>, Partial<DurableStore> | undefined, string][] = [
    [{}, {}, 'used'],
    [{}, undefined, 'unused'],
    [{}, { subtopology: 1 }, 'unused'],
    [{}, { isCustom: true }, 'unused'],
    [{}, { changelog: 'new', subtopology: 1 }, 'logging-enabled'],
    [{}, { changelog: 'existing' }, 'logging-enabled'],
    [{ isRecorded: false }, { changelog: 'new' }, 'logging-enabled'],
    [{ isRecorded: false }, { changelog: 'existing' }, 'used'],
    [{ isCustom: true }, { isCustom: true, changelog: 'new' }, 'used']
  ]
  for (const [found, current, expected] of table) {
    const actual = classifyUnloggedData({ ...data, ...found }, current && { ...store, ...current })
    assert.equal(actual, expected, JSON.stringify([found, current]))
  }
})
