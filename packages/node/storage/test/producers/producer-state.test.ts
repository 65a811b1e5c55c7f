import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  ErrorCode,
  encodeEndTransactionMarker,
  type RecordBatch,
  readBatchHeader,
  setBaseOffset
} from '@odradek/protocol'
import { formatProducerSnapshot, parseProducerSnapshot } from '../../src/producers/producer-snapshot.ts'
import { BATCHES_KEPT, ProducerState } from '../../src/producers/producer-state.ts'
import { type BatchOptions, batchOf, NOW } from '../support.ts'

/** A batch of `count` records of producer 1 with its offsets assigned. */
function batch(baseOffset: number, baseSequence: number, options: BatchOptions & { count?: number } = {}): RecordBatch {
  const { count = 1, ...rest } = options
  const bytes = batchOf(
    Array.from({ length: count }, () => 'v'),
    { producerId: 1, producerEpoch: 0, baseSequence, ...rest }
  )
  setBaseOffset(bytes, 0, baseOffset)
  return readBatchHeader(bytes)
}

const check = (state: ProducerState, next: RecordBatch): number =>
  state.checkData(next, true)?.errorCode ?? ErrorCode.NONE

test('sequences must be consecutive, and the first may be any', () => {
  const state = new ProducerState()
  assert.equal(check(state, batch(0, 40)), ErrorCode.NONE)
  state.apply(batch(0, 40, { count: 3 }))
  assert.equal(check(state, batch(3, 43)), ErrorCode.NONE)
  assert.equal(check(state, batch(3, 42)), ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
  assert.equal(check(state, batch(3, 44)), ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
})

test('the largest sequence is followed by 0, also inside a batch', () => {
  const state = new ProducerState()
  state.apply(batch(0, 2147483647))
  assert.equal(check(state, batch(1, 0)), ErrorCode.NONE)
  const wrapping = batch(1, 2147483646, { count: 4 })
  assert.equal(wrapping.lastSequence, 1)
  state.apply(wrapping)
  assert.equal(check(state, batch(5, 2)), ErrorCode.NONE)
  assert.deepEqual(state.findDuplicate(wrapping)?.lastOffset, 4)
})

test('a repeat of one of the last five batches is recognized by its sequences and epoch, older ones are out of order', () => {
  const state = new ProducerState()
  for (let i = 0; i < 7; i++) state.apply(batch(i * 2, i * 2, { count: 2 }))
  assert.equal(state.entry(1)!.batches.length, BATCHES_KEPT)
  for (let i = 2; i < 7; i++) assert.equal(state.findDuplicate(batch(99, i * 2, { count: 2 }))?.lastOffset, i * 2 + 1)
  assert.equal(state.findDuplicate(batch(99, 2, { count: 2 })), undefined)
  assert.equal(check(state, batch(99, 2, { count: 2 })), ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
  assert.equal(state.findDuplicate(batch(99, 12)), undefined, 'the same first sequence but another length')
  assert.equal(state.findDuplicate(batch(99, 12, { count: 2, producerEpoch: 1 })), undefined)
})

test('a new epoch begins with sequence 0 and fences the old one', () => {
  const state = new ProducerState()
  state.apply(batch(0, 0, { producerEpoch: 3 }))
  assert.equal(check(state, batch(1, 5, { producerEpoch: 4 })), ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
  assert.equal(check(state, batch(1, 0, { producerEpoch: 4 })), ErrorCode.NONE)
  state.apply(batch(1, 0, { producerEpoch: 4 }))
  assert.equal(check(state, batch(2, 1, { producerEpoch: 3 })), ErrorCode.INVALID_PRODUCER_EPOCH)
  assert.equal(state.checkData(batch(2, 7, { producerEpoch: 4 }), false), undefined, 'coordinators bring no sequences')
})

test('an open transaction takes only transactional batches', () => {
  const state = new ProducerState()
  state.apply(batch(5, 0, { isTransactional: true }))
  assert.equal(check(state, batch(6, 1)), ErrorCode.INVALID_TXN_STATE)
  assert.equal(check(state, batch(6, 1, { isTransactional: true })), ErrorCode.NONE)
  assert.equal(state.firstUnstableOffset, 5)
  state.apply(batch(8, 0, { producerId: 2, isTransactional: true }))
  assert.deepEqual(state.ongoingTxns, [
    { producerId: 1, firstOffset: 5 },
    { producerId: 2, firstOffset: 8 }
  ])
})

test('verification of KIP-890: without state the first sequence is 0, and none above the one under verification', () => {
  const state = new ProducerState()
  const verification = { supportsEpochBump: true, lowestSequence: 0 }
  assert.equal(
    state.checkData(batch(0, 3, { isTransactional: true }), true, verification)?.errorCode,
    ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
  )
  assert.equal(state.checkData(batch(0, 0, { isTransactional: true }), true, verification), undefined)
  assert.equal(
    state.checkData(batch(0, 3, { isTransactional: true }), true, { supportsEpochBump: false, lowestSequence: 2 })
      ?.errorCode,
    ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
  )
})

test('idle producers expire, except those with an open transaction', () => {
  const state = new ProducerState()
  state.apply(batch(0, 0, { producerId: 1 }))
  state.apply(batch(1, 0, { producerId: 2, isTransactional: true }))
  state.apply(batch(2, 0, { producerId: 3, timestamp: NOW + 10 }))
  state.expire(NOW + 1000, 1000)
  assert.deepEqual(
    [...state.entries].map(({ producerId }) => producerId),
    [2, 3]
  )
})

test('a snapshot has the last batch of each producer and open transactions, and a damaged one is refused', () => {
  const state = new ProducerState()
  state.apply(batch(0, 0, { count: 3 }))
  state.apply(batch(3, 3))
  state.apply(batch(9, 0, { producerId: 77, producerEpoch: 5, isTransactional: true }))
  const bytes = formatProducerSnapshot(state.entries, state.size)
  const entries = parseProducerSnapshot(bytes)!
  const restored = new ProducerState()
  restored.load(entries, 10)
  assert.equal(check(restored, batch(10, 4)), ErrorCode.NONE)
  assert.equal(restored.findDuplicate(batch(10, 3))?.lastOffset, 3)
  assert.deepEqual(restored.ongoingTxns, [{ producerId: 77, firstOffset: 9 }])
  assert.deepEqual(formatProducerSnapshot(restored.entries, restored.size), bytes)
  for (let at = 0; at < bytes.length; at++) {
    const damaged = Buffer.from(bytes)
    damaged[at] ^= 0x10
    assert.equal(parseProducerSnapshot(damaged), undefined, `byte ${at}`)
  }
  for (let size = 0; size < bytes.length; size++)
    assert.equal(parseProducerSnapshot(bytes.subarray(0, size)), undefined)
})

const marker = (baseOffset: number, producerEpoch: number, producerId = 1) =>
  readBatchHeader(
    encodeEndTransactionMarker({
      baseOffset,
      producerId,
      producerEpoch,
      type: 'ABORT',
      coordinatorEpoch: 0,
      timestamp: NOW
    })
  )

test('sequences go on after a marker of the same epoch, and start again with a new epoch', () => {
  const state = new ProducerState()
  const accepted = (producerEpoch: number) =>
    [0, 1, 2].filter((sequence) => check(state, batch(9, sequence, { producerEpoch })) === ErrorCode.NONE)
  state.apply(batch(0, 0, { count: 2 }))
  assert.equal(state.findDuplicate(batch(2, 1)), undefined)
  assert.equal(state.apply(marker(2, 0)), undefined)
  assert.deepEqual(accepted(0), [2])
  state.apply(batch(3, 0, { producerEpoch: 1 }))
  assert.equal(state.findDuplicate(batch(4, 0, { producerEpoch: 1, count: 2 })), undefined)
  state.apply(marker(4, 2))
  assert.deepEqual(accepted(1), [])
  assert.deepEqual(accepted(2), [0])
  assert.equal(state.checkData(batch(5, 7, { producerEpoch: 3 }), false), undefined)
  assert.equal(state.checkMarker(marker(5, 1), 0, 2)?.errorCode, ErrorCode.INVALID_PRODUCER_EPOCH)
  state.apply(batch(5, 2147483647, { producerEpoch: 3 }))
  assert.deepEqual(accepted(3), [0])
  state.apply(batch(6, 0, { producerEpoch: 32767, isTransactional: true }))
  assert.equal(state.checkMarker(marker(7, 32767), 0, 2), undefined)
})

test('only with transaction version 2 must an unknown producer begin at sequence 0', () => {
  const codes = [true, false].map(
    (supportsEpochBump) =>
      new ProducerState().checkData(batch(0, 5), true, { supportsEpochBump, lowestSequence: 5 })?.errorCode
  )
  assert.deepEqual(codes, [ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, undefined])
})

test('a transaction is unstable until its marker is committed, and a snapshot replaces all that was known', () => {
  const state = new ProducerState()
  for (const each of [
    batch(0, 0, { isTransactional: true }),
    batch(1, 1, { isTransactional: true }),
    marker(2, 0),
    batch(3, 2, { isTransactional: true })
  ])
    state.apply(each)
  state.onHighWatermark(2)
  assert.equal(state.firstUnstableOffset, 0)
  state.load([], 7)
  const other = new ProducerState()
  other.replace(state)
  assert.equal(other.size, 0)
  assert.equal(other.firstUnstableOffset, undefined)
  assert.equal(other.mapEndOffset, 7)
  assert.equal(other.snapshotOffset, 7)
  assert.equal(other.loadedSnapshotOffset, 7)
})

test('a reloaded producer keeps its write time, unless its last batch is another one', () => {
  const [state, loaded] = [new ProducerState(), new ProducerState()]
  for (const each of [state, loaded]) {
    for (const producerId of [1, 2]) each.apply(batch(producerId, 0, { producerId, timestamp: -1 }), NOW)
  }
  loaded.apply(batch(3, 1, { producerId: 2, timestamp: -1 }))
  loaded.markLoaded([{ baseOffset: 0, lastModifiedMs: NOW + 1 }])
  state.replace(loaded)
  assert.equal(state.expire(NOW + 1000, 1000), 1)
  assert.ok(state.entry(2))
})

test('a loaded producer has written when its segment last changed, or at its timestamp if that is later', () => {
  const state = new ProducerState()
  const timestamps = [-1, NOW + 20, -1, NOW + 10 ** 9]
  for (const [producerId, timestamp] of timestamps.entries())
    state.apply(batch(producerId, 0, { producerId, timestamp }))
  state.markLoaded([
    { baseOffset: 1, lastModifiedMs: NOW },
    { baseOffset: 2, lastModifiedMs: NOW + 10 }
  ])
  const remaining = [999, 1000, 1010, 1020, 1999].map((afterMs) => {
    state.expire(NOW + afterMs, 1000)
    return [...state.entries].map(({ producerId }) => producerId).join('')
  })
  assert.deepEqual(remaining, ['0123', '123', '13', '3', ''])
})

test('with transaction version 2 a producer that has only a marker here must begin at sequence 0', () => {
  const state = new ProducerState()
  state.apply(
    readBatchHeader(
      encodeEndTransactionMarker({
        baseOffset: 0,
        producerId: 1,
        producerEpoch: 0,
        coordinatorEpoch: 0,
        type: 'ABORT',
        timestamp: NOW
      })
    )
  )
  const codes = [0, 1].map(
    (sequence) => state.checkData(batch(1, sequence), true, { supportsEpochBump: true, lowestSequence: 1 })?.errorCode
  )
  assert.deepEqual(codes, [undefined, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER])
})

test('the last five batches under each of the two previous leaders are located, however many follow', () => {
  const loaded = new ProducerState()
  const sequences = Array.from({ length: 80 }, (_, sequence) => sequence)
  for (const sequence of sequences) {
    const partitionLeaderEpoch = Math.floor(sequence / 20)
    loaded.apply(batch(2 * sequence, sequence, { partitionLeaderEpoch, producerId: 2 }))
    loaded.apply(batch(2 * sequence + 1, sequence, { partitionLeaderEpoch }))
  }
  const state = new ProducerState()
  state.replace(loaded)
  const findOffsets = (options: BatchOptions) =>
    sequences.flatMap((sequence) => {
      const location = state.locateForgotten(batch(0, sequence, options))
      return location !== undefined && location.endOffset === location.lastOffsetMax + 1 ? location.lastOffsetMax : []
    })
  assert.deepEqual(findOffsets({}), [71, 73, 75, 77, 79, 111, 113, 115, 117, 119])
  assert.equal(state.findDuplicate(batch(0, 55)), undefined, 'only the log can show that it is the same batch')

  state.apply(batch(160, 0, { partitionLeaderEpoch: 3, producerId: 2, producerEpoch: 1, count: 70 }))
  state.apply(batch(230, 70, { partitionLeaderEpoch: 3, producerId: 2, producerEpoch: 1 }))
  assert.deepEqual(findOffsets({ producerId: 2, producerEpoch: 1 }), [], 'a new epoch reuses the sequences')
  for (const at of [0, 1, 2, 3, 4]) state.apply(batch(2 ** 31 + 160 + at, 80 + at, { partitionLeaderEpoch: 3 }))
  assert.deepEqual(findOffsets({}), [], 'so does a wraparound')
})
