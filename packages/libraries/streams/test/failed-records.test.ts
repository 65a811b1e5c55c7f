import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { partial } from '@odradek/testkit/partial'
import { processingFailed } from '../src/errors.ts'
import { decideOnFailure } from '../src/thread/failed-records.ts'

test('a decision that cannot be followed is refused with advice, and leaves no unhandled rejection', async () => {
  const settings = { 'errors.dead.letter.queue.topic.name': '' }
  const [error, failed] = [processingFailed('bad', undefined), { record: undefined, node: 'map' }]
  for (const [onRecordFailure, advice] of [
    [() => Promise.reject(new Error('late')), /cannot be async/],
    [() => 'deadLetter', /set errorsDeadLetterQueueTopicName/]
  ] as const)
    assert.throws(() => decideOnFailure(partial({ settings, onRecordFailure }), error, failed), advice)
  await setImmediate()
})
