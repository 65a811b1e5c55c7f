import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Begin } from '../src/pgoutput.ts'
import type { TableFacts } from '../src/tables/facts.ts'
import type { Partition } from '../src/tables/findings.ts'
import { LoggedWrites } from '../src/tables/logged-writes.ts'

const begin = (id: number, commitLsn = 1n): Begin => ({ kind: 'begin', id, commitLsn, lsn: 0n, timeUs: 0 })
const table = (facts: Partial<TableFacts>) => ({ id: 1, partitions: [], ...facts }) as TableFacts

test('rows have bypassed the log unless it has delivered as many of their transaction', () => {
  const writes = new LoggedWrites()
  const isRewritten = (id: number, rowCount = 1) => writes.explain(table({ writers: [{ id, rowCount }] })).isRewritten
  const beforeWraparound = 2 ** 32 - 1
  for (const id of [beforeWraparound, 7]) writes.onRow(1, begin(id), true)
  assert.deepEqual([isRewritten(7), isRewritten(7, 2), isRewritten(8)], [false, true, true])

  writes.forget('7')
  assert.deepEqual([isRewritten(beforeWraparound), isRewritten(7)], [true, false])
})

test('only a truncate since the last poll explains an emptied table', () => {
  const writes = new LoggedWrites()
  const isRewritten = (id: number) => writes.explain(table({ id, isEmptied: true })).isRewritten
  writes.onTruncate([1], begin(7))
  writes.forget('7')
  assert.deepEqual([isRewritten(1), isRewritten(2)], [false, true])

  writes.forget('8')
  assert.equal(isRewritten(1), true)
})

test('only commits from the first logged change of a partition on explain its rows', () => {
  const writes = new LoggedWrites()
  for (const [partitionId, transaction] of [begin(9, 10n), begin(8, 20n)].entries()) {
    writes.onNewPartition({ rootId: 1, partitionId }, transaction)
    writes.onRow(1, transaction, false)
  }
  const findBrought = (writerId: number): number[] => {
    const partitions = [0, 1, 2].map((id) => ({ id, file: id, writers: [{ id: writerId, rowCount: 1 }] }))
    return writes.explain(table({ partitions })).partitions.flatMap((one) => (one.hasBroughtRows ? [one.id] : []))
  }
  assert.deepEqual([findBrought(8), findBrought(9)], [[2], [1, 2]])
})

test("a partition's new file has only logged rows if the log has delivered those of every writer", () => {
  const writes = new LoggedWrites()
  writes.onRow(1, { kind: 'begin', id: 7, lsn: 1n, commitLsn: 1n, timeUs: 0 }, true)
  const logged = { id: 7, rowCount: 1 }
  const files = [[], [logged], [logged, { id: 8, rowCount: 1 }], [{ id: 7, rowCount: 2 }], undefined]
  const partitions = files.map((fileWriters, id): Partition => ({ id, file: 9, ...(fileWriters && { fileWriters }) }))
  assert.deepEqual(
    writes.explain({ id: 1, partitions }).partitions.map(({ hasOnlyLoggedRows }) => hasOnlyLoggedRows === true),
    [true, true, false, false, false]
  )
})
