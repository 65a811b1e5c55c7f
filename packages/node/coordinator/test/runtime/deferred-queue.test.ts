import assert from 'node:assert/strict'
import { test } from 'node:test'
import { queryObjects } from 'node:v8'
import { DeferredQueue } from '../../src/runtime/deferred-queue.ts'

class Request {
  errorCode = -1
}

function defer(queue: DeferredQueue, offset: number): void {
  const request = new Request()
  queue.add(offset, 0, (errorCode) => {
    request.errorCode = errorCode
  })
}

test('a request is not kept in memory after its response', () => {
  const queue = new DeferredQueue()
  for (let offset = 1; offset <= 100; offset++) defer(queue, offset)
  queue.completeUpTo(97)
  assert.equal(queryObjects(Request, { format: 'count' }), 3)
  assert.equal(queue.size, 3)
})

test('thousands of responses complete once each, in order', () => {
  const queue = new DeferredQueue()
  const offsets = Array.from({ length: 3000 }, (_, offset) => offset)
  const completed: number[] = []
  for (const offset of offsets) queue.add(offset, 0, () => completed.push(offset))
  queue.completeUpTo(2998)
  assert.deepEqual(completed, offsets.slice(0, -1))
  assert.equal(queue.size, 1)
})
