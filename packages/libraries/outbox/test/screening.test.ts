import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JOB_ID_HEADER } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import type { Refusal, Row } from '../src/lease.ts'
import { sortOut } from '../src/screening.ts'

const record = (topic: string, key: string | null, isDelayed = false) =>
  partial<Row>({ topic, queue: null, key: key === null ? null : Buffer.from(key), headers: '[]', isDelayed })

function job(queue: string, batch?: string): Row {
  const headers = JSON.stringify(batch === undefined ? [] : [[JOB_ID_HEADER, btoa(batch)]])
  return partial({ topic: `${queue}.jobs`, queue, key: Buffer.from('k'), headers })
}

test('a refused row holds only the later rows of its key or batch', () => {
  const refusal = partial<Refusal>({})
  const cases: [refused: Row, other: Row, isHeld: boolean][] = [
    [record('a', 'k'), record('a', 'k'), true],
    [record('a', ''), record('a', ''), true],
    [record('a', 'k'), record('a', 'l'), false],
    [record('a', 'k'), record('b', 'k'), false],
    [record('a', null), record('a', null), false],
    [record('a', 'k', true), record('a', 'k'), false],
    [job('a', 'x'), job('a', 'x'), true],
    [job('a', 'x'), job('a', 'y'), false],
    [job('a', 'x'), job('b', 'x'), false],
    [job('a'), job('a'), false]
  ]
  for (const [i, [refused, other, isHeld]] of cases.entries()) {
    const rows = [{ ...other }, refused, other]
    const { free, parked } = sortOut(rows, new Map([[refused, refusal]]))
    assert.deepEqual(
      [free.map((row) => rows.indexOf(row)), [...parked].map(([row, error]) => [rows.indexOf(row), error])],
      isHeld
        ? [
            [0],
            [
              [1, refusal],
              [2, undefined]
            ]
          ]
        : [[0, 2], [[1, refusal]]],
      `case ${i}`
    )
  }
})
