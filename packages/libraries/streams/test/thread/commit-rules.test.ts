// What a thread may commit, and the times that go with its offsets.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KafkaError } from '@odradek/client'
import { partial } from '@odradek/testkit/partial'
import { RecordQueues } from '../../src/processor/record-queues.ts'
import { committedTime, decodeOffsetMetadata, encodeOffsetMetadata } from '../../src/thread/offset-metadata.ts'
import { isRecoverable } from '../../src/thread/record-collector.ts'
import { canCommit, nextState, type ThreadEvent } from '../../src/thread/thread-state.ts'

test('the metadata of an offset keeps its times, and that of another program is ignored', () => {
  const metadata = { partitionTime: 5, processors: new Map(Object.entries({ first: 2 ** 40, é: 7 })) }
  assert.deepEqual(decodeOffsetMetadata(encodeOffsetMetadata(metadata)), metadata)
  for (const text of [undefined, '', 'AgA=', 'written by another program'])
    assert.deepEqual(decodeOffsetMetadata(text), { partitionTime: -1, processors: new Map() })
  const damaged = Buffer.from(encodeOffsetMetadata(metadata), 'base64')
  damaged.writeInt32BE(-100, 13)
  assert.deepEqual(decodeOffsetMetadata(damaged.toString('base64')), { partitionTime: 5, processors: new Map() })
})

test('the committed time of a task is the latest of its inputs, and has no limit after a reset by a tool', () => {
  const inputs = [0, 1].map((partition) => ({ topic: 'in', partition }))
  const at = (partitionTime: number) => encodeOffsetMetadata({ partitionTime, processors: new Map() })
  const time = (...all: string[]) =>
    committedTime(inputs, new Map(all.map((metadata, partition) => [`in-${partition}`, { offset: 0, metadata }])))
  assert.equal(time(), -1, 'without offsets')
  assert.equal(time(at(3), at(7)), 7)
  assert.equal(time('', at(7)), 7, 'one input was reset')
  assert.equal(time(''), Infinity, 'all inputs were reset')
})

test('lost work is committed neither at a stop nor after a rebalance, until its tasks have restarted', () => {
  const mayCommit = (...events: ThreadEvent[]): boolean => canCommit(events.reduce(nextState, 'RUNNING'))
  for (const event of ['stop', 'joined', 'unassigned'] as const) {
    assert.ok(mayCommit(event), event)
    assert.ok(!mayCommit('workLost', event), `${event} after the loss`)
    assert.ok(!mayCommit(event, 'workLost'), `${event} before the loss`)
  }
  assert.ok(mayCommit('workLost', 'restarted'))
  assert.ok(!mayCommit('fail', 'restarted'), 'a failure is final')
})

test('work is repeated after each error of a rebalance or of a fenced transaction', () => {
  const ofGroup = 'ILLEGAL_GENERATION UNKNOWN_MEMBER_ID STALE_MEMBER_EPOCH REBALANCE_IN_PROGRESS FENCED_INSTANCE_ID'
  const ofProducer = 'PRODUCER_FENCED INVALID_PRODUCER_EPOCH INVALID_PRODUCER_ID_MAPPING'
  const ofTransaction = 'TRANSACTION_ABORTABLE TRANSACTION_ABORTED INVALID_TXN_STATE CONCURRENT_TRANSACTIONS'
  for (const code of `${ofGroup} ${ofProducer} ${ofTransaction}`.split(' '))
    assert.ok(isRecoverable(new KafkaError(-1, { code, retriable: false })), code)
})

test('the offset to commit passes markers and skipped records, but no record that waits in its queue', () => {
  const serde = { deserialize: String }
  const source = { key: serde, value: serde, extract: ({ timestamp }: { timestamp: number }) => timestamp }
  const queues = new RecordQueues(() => partial(source), { unreadable() {}, withoutTime() {} })
  const input = { topic: 'in', partition: 0 }
  const offsetAt = (position: number) => {
    queues.skipTo(input, position)
    return [...queues.progress()].map(({ offset, partitionTime }) => `${offset}@${partitionTime}`).join()
  }
  for (const [at, timestamp] of [20, -1, 10].entries())
    queues.add({ ...input, offset: 5 + at, timestamp, key: null, value: null, headers: [] })
  assert.equal(offsetAt(9), '5@-1')
  queues.take()
  assert.equal(offsetAt(9), '7@20')
  queues.take()
  assert.equal(offsetAt(0), '8@20', 'never before the last record')
  assert.equal(offsetAt(9), '9@20')
  assert.equal(queues.streamTime, 20)

  queues.add({ ...input, offset: 0, timestamp: 30, key: null, value: null, headers: [] })
  assert.equal(offsetAt(50), '0@20', 'the first record of a recreated topic is still queued')
  queues.take()

  for (const [topicId, offset] of [
    ['old', 7],
    ['old', 8],
    ['new', 0]
  ] as const)
    queues.add({ ...input, topicId, offset, timestamp: 30, key: null, value: null, headers: [] })
  queues.take()
  assert.equal(offsetAt(1), '0@30', 'a queued record of a deleted topic is no progress in its successor')
  queues.take()
  queues.take()
  assert.equal(offsetAt(1), '1@30')
})
