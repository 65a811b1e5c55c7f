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

/** A job with the custom id "x". */
function custom(name: string, kind: JobForm['kind'], atTime: JobForm['atTime'], addedMs: number, manualRetries = 0) {
  const id = `${name} ${kind === 'delayed' ? 'held' : 'released'} ${manualRetries}`
  const attempts = Number(kind !== 'delayed' && kind !== 'first')
  return form(kind, atTime, {
    id,
    addedMs,
    attempts,
    lineage: { id: name, addedMs, manualRetries },
    custom: { id: 'x' }
  })
}

/** The earlier backup has it, and cleanup has deleted what happened to it. */
const UNPROVEN: JobForm = {
  ...custom('old', 'delayed', 'pending', 100),
  custom: { id: 'x', writtenMs: 100, isEarly: true, isUnproven: true }
}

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
  ],
  ['a saved job with a custom id is unproven if nothing shows its end', [UNPROVEN], { unproven: [0] }],
  ['its release after the time proves it', [UNPROVEN, custom('old', 'first', 'absent', 100)], {}],
  [
    'a newer job of its id had replaced it, and is held instead',
    [UNPROVEN, custom('new', 'first', 'absent', 500)],
    { recovered: [1], held: [1], superseded: [0] }
  ],
  [
    'a job that was added after the time does not replace it',
    [UNPROVEN, custom('new', 'first', 'absent', 1500)],
    { unproven: [0] }
  ],
  [
    'the job that was running ahead of it does not replace it, whatever its clock says',
    [UNPROVEN, { ...custom('ahead', 'first', 'pending', 110), custom: { id: 'x', isEarly: true } }],
    { unproven: [0] }
  ],
  [
    'a recovered job is not held if its id has a pending job',
    [custom('running', 'failed', 'absent', 300), custom('next', 'delayed', 'pending', 500)],
    { recovered: [0] }
  ],
  [
    'only the newest recovered job of an id is held',
    [custom('new', 'first', 'absent', 500), custom('running', 'failed', 'absent', 300)],
    { recovered: [0, 1], held: [0] }
  ],
  [
    'a failed job is superseded by its held retry',
    [custom('a', 'failed', 'pending', 300), custom('a', 'delayed', 'pending', 300, 1)],
    { superseded: [0] }
  ],
  [
    'a job is recovered from a retry by hand that is still held',
    [custom('a', 'delayed', 'absent', 300, 1)],
    { recovered: [0], held: [0] }
  ],
  [
    'a later update is not dated by the due time that it inherited',
    [{ ...custom('new', 'retry', 'absent', 1500), origin: { partition: 0, offset: 0, timestamp: 500 } }],
    {}
  ]
]

for (const [title, forms, expected] of ROWS) {
  test(title, () => {
    const lists = Object.entries(planJobs(forms, AS_OF_MS)).filter(([, list]) => list.length > 0)
    const indexes = lists.map(([name, list]) => [name, list.map((each: JobForm) => forms.indexOf(each))])
    assert.deepEqual(Object.fromEntries(indexes), expected)
  })
}

test('a kept retry is neither displaced by a newer job, nor the pending job of its id', () => {
  const retry = custom('old', 'backoff', 'pending', 100)
  const kept = { ...retry, custom: { id: 'x', writtenMs: 100, isEarly: true, isUnproven: true, isKeptRetry: true } }
  const newer = custom('new', 'first', 'absent', 500)
  const { superseded, held } = planJobs([kept, newer], AS_OF_MS)
  assert.deepEqual([superseded, held], [[], [newer]])

  const recovered = { ...retry, atTime: 'absent', custom: { id: 'x', isKeptRetry: true } } as const
  const plan = planJobs([recovered], AS_OF_MS)
  assert.deepEqual([plan.recovered, plan.held], [[recovered], []])
})
