import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nameKeptRetry } from '@odradek/protocol'
import { decodeIdList, draftIdList, encodeIdList } from '../../../src/queue/delivery/id-list.ts'
import { classifyRetry, decideCommand, type JobEntry, JobTable } from '../../../src/queue/delivery/job-table.ts'
import { findNextRun } from '../../../src/queue/delivery/schedule-times.ts'
import { AcknowledgeType, SharedRecords } from '../../../src/share/shared-records.ts'

function entry(id: string, offset: number, fields: Partial<JobEntry> = {}): JobEntry {
  return { id, offset, originOffset: offset, dueMs: offset, producerId: -1, rule: undefined, ...fields }
}

test('a command stores, drops or discards records according to the entries of its id', () => {
  const entries = { job: entry('a', 1), schedule: entry('a', 2, { rule: 'every 5' }) }
  const rows = [
    // command, existing entries, its record, discarded entries
    ['keep', '', 'store', ''],
    ['keep', 'job', 'drop', ''],
    ['keep', 'schedule', 'store', ''],
    ['retry', 'schedule', 'store', ''],
    ['retry', 'job', 'drop', ''],
    ['replace', '', 'store', ''],
    ['replace', 'job schedule', 'store', 'job'],
    ['update', 'schedule', 'store', ''],
    ['update', 'job schedule', 'inherit', 'job'],
    ['cancel', '', 'drop', ''],
    ['cancel', 'job', 'drop', 'job'],
    ['cancel', 'job schedule', 'drop', 'job schedule'],
    ['every 5', 'job', 'store', ''],
    ['every 5', 'job schedule', 'inherit', 'schedule'],
    ['every 6', 'job schedule', 'store', 'schedule']
  ] as const

  for (const [text, existing, record, discarded] of rows) {
    const pick = (names: string, name: 'job' | 'schedule') => (names.includes(name) ? entries[name] : undefined)
    const command =
      text === 'every 5' || text === 'every 6' ? ({ action: 'schedule', rule: text } as const) : { action: text }
    assert.deepEqual(
      decideCommand({ ...command, id: 'a' }, { job: pick(existing, 'job'), schedule: pick(existing, 'schedule') }),
      { record, discarded: [pick(discarded, 'job'), pick(discarded, 'schedule')].filter(Boolean) },
      `${text} with ${existing}`
    )
  }
})

test('several kept retries of an id run one at a time, and a deleted one unblocks the next entry', () => {
  const table = new JobTable()
  const [first, second] = [2, 3].map((at) => entry(nameKeptRetry({ id: 'a', failedOffset: at }), at))
  const job = entry('a', 1)
  for (const each of [job, first, second]) table.add(each)
  assert.deepEqual(table.listReady(9, 9), [first])

  table.remove(first)
  table.start(first.id, 5)
  assert.deepEqual(table.listReady(9, 9), [])
  table.finish(9, () => true)
  assert.deepEqual(table.listReady(9, 9), [second])

  table.remove(second)
  assert.deepEqual(table.listReady(9, 9), [job])
})

test('a retry is late if its record has finished, and waits while that is unknown', () => {
  const rows = [
    // the record is the id's running one, it is finished, the retry
    [true, false, 'current'],
    [true, undefined, 'current'],
    [true, true, 'late'],
    [false, true, 'late'],
    [false, false, 'current'],
    [false, undefined, 'unknown']
  ] as const
  for (const [isRunning, isFinished, timing] of rows) {
    assert.equal(classifyRetry({ isRunning, isFinished }), timing, `${isRunning}, ${isFinished}`)
  }
})

test('a job is ready only in the state pending', () => {
  const table = new JobTable()
  const [first, second, manual] = [entry('a', 1), entry('a', 11), entry('a', 21, { producerId: 7 })]
  const steps: [string, () => void, string][] = [
    ['a schedule', () => table.add(entry('a', 0, { rule: 'every 5' })), 'idle'],
    ['add', () => table.add(first), 'pending'],
    ['remove', () => table.remove(first), 'idle'],
    ['release', () => table.start('a', 10), 'running'],
    ['add', () => table.add(second), 'blocked'],
    ['not delivered yet', () => table.finish(10, () => true), 'blocked'],
    ['another job finishes', () => table.finish(20, (offset) => offset === 9), 'blocked'],
    ['it finishes', () => table.finish(20, (offset) => offset === 10), 'pending'],
    ['cancel', () => table.remove(second), 'idle'],
    ['add in a transaction', () => table.add(manual), 'undecided'],
    ['abort', () => table.remove(manual), 'idle']
  ]

  for (const [name, step, state] of steps) {
    step()
    assert.deepEqual([table.state('a'), table.listReady(100, 10).length], [state, Number(state === 'pending')], name)
  }
})

test('a job is finished only when its acknowledgement is stored', () => {
  const records = new SharedRecords(0, [])
  const limits = { deliveriesMax: 5, recordsMax: 10, renewedLockEndMs: 0 }
  const wanted = { memberId: 'm', fromOffset: 0, maxRecords: 2, batchSize: 2, isStrict: true, lockEndMs: 1 }
  records.acquire({ ...wanted, batches: [{ firstOffset: 0, lastOffset: 1 }] }, limits)

  for (const isWritten of [false, true]) {
    const change = records.beginAcknowledge(
      'm',
      [{ firstOffset: 1, lastOffset: 1, types: [AcknowledgeType.ACCEPT] }],
      limits
    )
    assert.ok(typeof change === 'object' && !records.isFinished(1))
    records.settle(change, isWritten)
    assert.deepEqual(
      [0, 1, 2].map((offset) => records.isFinished(offset)),
      [false, isWritten, false]
    )
  }
})

test('ready jobs are listed once, by due time, however often their ids were replaced', () => {
  const table = new JobTable(new Map([['running', 0]]))
  table.add(entry('running', 1, { dueMs: 30 }))
  table.finish(1, () => true)
  table.add(entry('late', 2, { dueMs: 101 }))
  let last = entry('replaced', 3)
  table.add(last)
  for (let offset = 4; offset < 5000; offset++) {
    table.remove(last)
    last = entry('replaced', offset, { dueMs: 20 })
    table.add(last)
  }

  const list = (countMax: number) => table.listReady(100, countMax).map(({ id }) => id)
  assert.deepEqual([list(1), list(5), table.findNextJobMs(20)], [['replaced'], ['replaced', 'running'], 20])
})

test('a list of ids is read as it was written, and a truncated one is refused', () => {
  const groups = [entry('é', 2 ** 50, { rule: 'every 5' }), { ...entry('', 3, { producerId: 9 }), id: undefined }]
  const list = { groups, running: new Map([['b', 7]]) }
  const bytes = encodeIdList(0, list)
  const decoded = decodeIdList(bytes)
  assert.deepEqual({ ...decoded, groups: [...decoded.groups] }, list)
  assert.throws(() => decodeIdList(bytes.subarray(0, -1)), { name: 'DecodeError' })
})

test('a long list of ids is drafted in slices, and only the groups that came later are encoded at the end', async () => {
  const encoded = new Set<number>()
  const create = (offset: number): JobEntry => ({
    ...entry(`é${offset}`, offset),
    get dueMs() {
      encoded.add(offset)
      return offset
    }
  })
  const drafted = Array.from({ length: 10_000 }, (_, offset) => create(offset))
  const encodedAtPauses: number[] = []
  const draft = await draftIdList(drafted, async () => void encodedAtPauses.push(encoded.size))
  assert.deepEqual(encodedAtPauses, [4096, 8192])

  const isRemoved = (offset: number) => offset % 7 === 0 || (offset > 4000 && offset < 8300) || offset === 9999
  const groups = [...drafted.filter(({ offset }) => !isRemoved(offset)), create(20_000)]
  const list = { groups, running: new Map([['b', 7]]) }
  encoded.clear()
  const bytes = encodeIdList(2, list, draft)
  assert.deepEqual([...encoded], [20_000])
  assert.ok(bytes.equals(encodeIdList(2, list)))
})

test('the next run skips missed ones, and a fixed time runs once at a clock change', () => {
  const berlin = (cron: string) => `cron Europe/Berlin ${cron}`
  const rows = [
    // rule, last run, now, next run
    ['every 60000', '01-01T00:00', '01-01T00:00', '01-01T00:01'],
    ['every 600000', '01-01T00:00', '01-01T00:35', '01-01T00:40'],
    ['cron UTC 0 9 * * *', '01-01T09:00', '01-05T12:00', '01-06T09:00'],
    ['cron UTC 0/15 * * * *', '01-01T09:00', '01-01T09:00', '01-01T09:15'],
    [berlin('30 2 * * *'), '03-27T01:30', '03-27T01:30', '03-28T01:00'],
    [berlin('30 2 * * *'), '10-31T00:30', '10-31T00:30', '11-01T01:30'],
    [berlin('30 2 * * *'), '10-31T00:30', '10-31T01:10', '11-01T01:30'],
    [berlin('30 2,14 * * *'), '10-31T00:30', '10-31T00:30', '10-31T13:30'],
    [berlin('30 * * * *'), '10-31T00:30', '10-31T00:30', '10-31T01:30']
  ]
  const parse = (time: string) => Date.parse(`2027-${time}Z`)
  for (const [rule, last, now, next] of rows) {
    assert.deepEqual(
      findNextRun(rule, { lastMs: parse(last), nowMs: parse(now) }),
      { ms: parse(next) },
      `${rule} at ${now}`
    )
  }
})

test('a list of ids has the fields of kept retries instead of their names, unless they were stored apart', async () => {
  const names = [
    nameKeptRetry({ id: 'a', failedOffset: 0 }),
    'a',
    nameKeptRetry({ id: 'ä', position: 9 }),
    `${'apart 3'.padEnd(128)}b`
  ]
  for (const priority of [undefined, 4]) {
    const groups = names.map((id, at) => ({ ...entry(id, at), rule: undefined, ...(priority && { priority }) }))
    const list = { groups, running: new Map([['c', 1]]) }
    const bytes = encodeIdList(0, list, await draftIdList(groups.slice(0, 2), async () => {}))
    assert.ok(!bytes.includes('ahead'))
    assert.deepEqual([...decodeIdList(bytes).groups], groups)
  }
})

const retry = (firstOffset: number, offset: number, isPostponed = true) =>
  entry(nameKeptRetry({ id: `${firstOffset}`, failedOffset: offset }), offset, {
    earlierRun: { firstOffset, isPostponed }
  })

test('a list of ids has the earlier runs of kept retries', () => {
  const groups = [retry(0, 5), entry('a', 6), retry(3, 7, false)]
  assert.deepEqual([...decodeIdList(encodeIdList(0, { groups, running: new Map() })).groups], groups)
})

test('no retry overtakes another twice', () => {
  const table = new JobTable()
  const release = (nowMs: number) => {
    const [next] = table.listReady(nowMs, 1)
    table.remove(next)
    table.onReleased(next)
    return next.earlierRun?.firstOffset
  }
  for (const each of [retry(2, 10), retry(1, 11)]) table.add(each)
  assert.equal(release(20), 1)

  table.add(retry(1, 21))
  assert.deepEqual([release(30), release(30)], [2, 1])
})
