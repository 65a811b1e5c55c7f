import assert from 'node:assert/strict'
import { test } from 'node:test'
import { string } from '@odradek/client'
import { IdleTime } from '../../src/processor/idle-time.ts'
import { Punctuations } from '../../src/processor/punctuations.ts'
import { type QueueSource, RecordQueues } from '../../src/processor/record-queues.ts'

function create(extract: QueueSource['extract'] = ({ timestamp }) => timestamp) {
  const source = { key: string(), value: string(), extract } as QueueSource
  const queues = new RecordQueues(() => source, { unreadable() {}, withoutTime() {} })
  const add = (partition: number, ...times: number[]): void => {
    for (const [offset, timestamp] of times.entries())
      queues.add({ topic: 'in', partition, offset, timestamp, key: null, value: null, headers: [] })
  }
  return { queues, add }
}

test('each partition has its own offset and time, which late and skipped records do not set back', () => {
  const { queues, add } = create()
  queues.open('in', 1, 6)
  assert.equal(queues.streamTime, 6)
  add(0, 8, 3, -1)
  add(1, 0, 9)
  const steps = Array.from({ length: 4 }, () => {
    const time = queues.take()?.context.timestamp
    return `${time} ${queues.streamTime} ${Array.from(queues.progress(), (each) => `${each.offset}@${each.partitionTime}`)}`
  })
  assert.deepEqual(steps, ['0 6 1@6', '8 8 1@8,1@6', '3 8 3@8,1@6', '9 9 3@8,2@9'])
})

test('a task does not wait for a closed partition, whether that had records or not', () => {
  const { queues, add } = create()
  add(0, 1)
  add(1, 2)
  queues.open('in', 2)
  queues.close('in', 0)
  assert.equal(queues.isComplete, false)
  queues.close('in', 2)
  assert.deepEqual([queues.isComplete, queues.take()?.context.partition, queues.isComplete], [true, 1, false])
})

test('an extractor gets the whole record and the restored time of its partition', (t) => {
  const extract = t.mock.fn(() => 0)
  const { queues, add } = create(extract)
  queues.open('in', 0, 9)
  queues.open('in', 1, 6)
  add(1, -1)
  assert.deepEqual(extract.mock.calls[0].arguments, [
    { topic: 'in', partition: 1, offset: 0, timestamp: -1, headers: [], key: null, value: null },
    6
  ])
})

test('punctuations skip missed intervals, and stay due while those of another processor are called', () => {
  const punctuations = new Punctuations()
  const called: string[] = []
  const [a] = ['a', 'b'].map((owner) =>
    punctuations.schedule({ owner, time: 3, intervalMs: 10 }, (time) => called.push(owner + time))
  )
  punctuations.call(35, 'b')
  punctuations.call(42)
  a.cancel()
  punctuations.call(43)
  assert.deepEqual(called, ['b35', 'a42', 'b43'])
  assert.equal(punctuations.next, 53)
})

test('a punctuation is called once at a time so large that its interval does not advance it', () => {
  const punctuations = new Punctuations()
  let count = 0
  punctuations.schedule({ owner: 'a', time: 0, intervalMs: 1 }, () => assert.equal(++count, 1))
  punctuations.call(2 ** 63)
  assert.equal(count, 1)
})

test('the idle time runs from the latest record, and a late one only makes it wait', () => {
  const time = new IdleTime(100)
  assert.equal(time.streamTime(5000), -1)
  time.onRecord(50, 1000)
  for (const late of [50, 10]) time.onRecord(late, 1200)
  assert.deepEqual([time.streamTime(1299), time.streamTime(1300)], [-1, 250])
})

test('a committed time from a faster clock counts only up to the clock of its reader', () => {
  const source = { key: string(), value: string() } as QueueSource
  const queues = new RecordQueues(() => source, { unreadable() {}, withoutTime() {} }, { now: () => 50, queuedMax: 10 })
  queues.open('in', 0, 900)
  assert.equal(queues.streamTime, 50)
})
