import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type JobForm, planJobs } from '../../src/restore/plan/jobs.ts'

const AS_OF_MS = 1000

/** A form of a job that was added before the time of the restore, unless `addedMs` says otherwise. */
function form(
  kind: JobForm['kind'],
  atTime: JobForm['atTime'],
  fields: Partial<JobForm> & { addedMs?: number } = {}
): JobForm {
  const { addedMs = 500, ...rest } = fields
  const origin = { partition: 0, offset: 0, timestamp: addedMs }
  return { id: 'a', kind, atTime, origin, lineage: undefined, attempts: 0, isOpen: false, mayBeOlder: false, ...rest }
}

const lineage = (manualRetries = 0, addedMs = 500) => ({ id: 'first', addedMs, manualRetries })

/** The expected lists are indexes into the forms. */
const ROWS: [title: string, forms: JobForm[], expected: Record<string, number[]>][] = [
  [
    'a job whose first record is restored needs nothing',
    [form('first', 'pending'), form('retry', 'absent', { attempts: 1 })],
    {}
  ],
  [
    'a job whose first record was cleaned up is recovered from its retry',
    [form('retry', 'absent', { attempts: 1 })],
    { recovered: [0] }
  ],
  ['a job that was added later is not recovered', [form('retry', 'absent', { attempts: 1, addedMs: 1500 })], {}],
  ['a job that had failed stays failed', [form('first', 'settled'), form('failed', 'pending', { attempts: 3 })], {}],
  [
    'a backoff that had ended is superseded by its retry',
    [form('backoff', 'pending', { attempts: 1 }), form('retry', 'pending', { attempts: 1 })],
    { superseded: [0] }
  ],
  [
    'a delayed job that had been delivered is superseded, although its id has changed',
    [form('delayed', 'pending', { id: 'first', lineage: lineage() }), form('first', 'pending', { lineage: lineage() })],
    { superseded: [0] }
  ],
  [
    'a delayed job whose held record is in no backup is recovered by its lineage',
    [form('first', 'absent', { addedMs: 1500, lineage: lineage() })],
    { recovered: [0] }
  ],
  [
    'a later job without a lineage may continue an unsaved one',
    [form('first', 'absent', { addedMs: 1500, mayBeOlder: true, isOpen: true })],
    { undated: [0] }
  ]
]

for (const [title, forms, expected] of ROWS) {
  test(title, () => {
    const lists = Object.entries(planJobs(forms, AS_OF_MS)).filter(([, list]) => list.length > 0)
    const indexes = lists.map(([name, list]) => [name, list.map((each: JobForm) => forms.indexOf(each))])
    assert.deepEqual(Object.fromEntries(indexes), expected)
  })
}
