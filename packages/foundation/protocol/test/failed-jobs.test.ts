import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FailedJobIndex, RESOLUTION_HEADER } from '../src/queues/failed-jobs.ts'

/** A positive number is a dead letter of that job, and a negative one is its resolution record. */
function indexLog(log: readonly number[]): FailedJobIndex {
  const index = new FailedJobIndex()
  for (const [offset, job] of log.entries()) {
    const origin = Object.entries({ topic: 'a', partition: 0, offset: job }).map(([name, part]) => [
      `dlq.original.${name}`,
      `${part}`
    ])
    const headers = (job > 0 ? origin : [[RESOLUTION_HEADER, `0-${-job}-0`]]).map(([key, text]) => ({
      key,
      value: Buffer.from(text)
    }))
    index.add({ partition: 0, offset, timestamp: 0, value: null, headers })
  }
  return index
}

test('a job is failed until it is resolved, and deleting the unneeded records changes nothing', () => {
  for (const [log, failedCount, firstNeeded] of [
    [[1, 1, 2], 2, 1],
    [[1, 2, -1], 1, 1],
    [[1, -1, -2], 0, 3],
    [[-1, 2, 1], 1, 0],
    [[-1, -2, 1, 3, 2], 1, 0]
  ] as const) {
    const index = indexLog(log)
    assert.deepEqual([index.failedCount, index.findFirstNeededOffset(log.length)], [failedCount, firstNeeded])
    index.forgetBefore(firstNeeded)
    assert.equal(index.listFailed().length, failedCount)
  }
})
