import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import {
  type ReadBatch,
  TransactionHistory,
  type TransactionLog,
  type TransactionOutcome
} from '@odradek/testkit/delivery'

/** Each word is a batch with its epoch, such as `a@0` or `COMMIT@1`. */
function log(name: string, words: string, visible: string, hasSkippedMarker = false): TransactionLog {
  const batches = (words.match(/\S+/g) ?? []).map((word, offset): ReadBatch => {
    const [content, epoch] = word.split('@')
    const marker = content === 'COMMIT' || content === 'ABORT' ? content : undefined
    return {
      offset,
      producerId: 7,
      producerEpoch: Number(epoch),
      sequence: 0,
      marker,
      values: marker === undefined ? [content] : []
    }
  })
  return { name, batches, visible: [...visible], hasSkippedMarker }
}

function check(outcomes: Record<string, TransactionOutcome>, ...logs: TransactionLog[]): void {
  const history = new TransactionHistory()
  for (const [id, outcome] of Object.entries(outcomes)) history.ended(id, outcome)
  history.check(logs, ['a note'])
}

const committed = log('right', 'a@0 COMMIT@1', 'a')
const aborted = log('right', 'a@0 ABORT@1', '')

describe('a history of transactions', () => {
  test('accepts whole and absent transactions', () => {
    for (const outcome of ['committed', 'unknown'] as const) check({ a: outcome }, committed, committed)
    for (const outcome of ['aborted', 'unknown'] as const) check({ a: outcome }, aborted, log('left', '', ''))
  })

  test('refuses lost, revived, partial and repeated transactions', () => {
    const twice = log('left', 'a@0 a@0 COMMIT@1', 'aa')
    assert.throws(() => check({ a: 'committed' }, aborted, aborted), /a is committed/)
    assert.throws(() => check({ a: 'aborted' }, committed, committed), /a is aborted/)
    assert.throws(() => check({ a: 'unknown' }, aborted, committed), /a is unknown/)
    assert.throws(() => check({ a: 'unknown' }, twice, twice), /2 in left/)
  })

  test('shows the outcomes, the batches and the notes of a failure', () => {
    const lines = [
      'a is committed, and a reader finds 0 in left, 1 in right',
      'outcomes (2 in all):',
      '  a committed',
      '  b unknown',
      'left (1 batches, the last visible id is none):',
      '  offset 0, producer 7, epoch 0, sequence 0: a',
      'right (2 batches, the last visible id is a):',
      '  offset 0, producer 7, epoch 0, sequence 0: a',
      '  offset 1, producer 7, epoch 1, COMMIT',
      'a note'
    ]
    assert.throws(() => check({ a: 'committed', b: 'unknown' }, log('left', 'a@0', ''), committed), {
      message: lines.join('\n')
    })
  })

  test('accepts records whose marker the broker has skipped, whichever marker follows', () => {
    const open = log('left', 'a@0', '', true)
    check({ a: 'committed' }, open, committed)
    check({ a: 'committed' }, open, open)
    check({ a: 'committed', b: 'unknown' }, log('left', 'a@0 b@1 ABORT@2', '', true), committed)
    const revived = log('left', 'a@0 b@1 COMMIT@2', 'ab', true)
    check({ a: 'unknown', b: 'committed' }, revived, log('right', 'a@0 ABORT@1 b@1 COMMIT@2', 'b'))
  })

  test('excuses nothing else in a partition with a skipped marker', () => {
    for (const words of ['', 'a@0 ABORT@1', 'a@0 a@0'])
      assert.throws(() => check({ a: 'committed' }, log('left', words, '', true), committed), /a is committed/, words)
    assert.throws(() => check({ a: 'committed' }, log('left', 'a@0', '', true), aborted), /a is committed/)
    assert.throws(() => check({ a: 'committed', b: 'committed' }, log('left', 'a@0 b@1', '', true)), /b is committed/)
  })
})
