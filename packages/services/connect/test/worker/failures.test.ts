import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertFields } from '@odradek/testkit/assert-fields'
import { FakeCalls } from '@odradek/testkit/fake-calls'
import { partial } from '@odradek/testkit/partial'
import { RetriableError } from '../../src/connector.ts'
import { DeadLetters } from '../../src/worker/dead-letters.ts'
import { Failures, stackTrace } from '../../src/worker/failures.ts'

test('a conversion is repeated without a limit at errors.retry.timeout=-1, and its dead letter has the last error', async (t) => {
  const calls = new FakeCalls()
  const settings = {
    'errors.tolerance': 'all',
    'errors.retry.timeout': '-1',
    'errors.retry.delay.max.ms': '1000',
    'errors.deadletterqueue.topic.name': 'dead',
    'errors.deadletterqueue.context.headers.enable': 'true',
    'producer.override.max.request.size': '9'
  }
  const producer = t.mock.fn((_: object) => ({
    send: (_topic: string, letter: object) => calls.note('letter', letter)
  }))
  const letters = new DeadLetters(
    partial({ kafka: { producer }, worker: { 'producer.acks': 'all' } }),
    { connector: 'c', task: 0 },
    settings
  )
  const timesMs: number[] = []
  const convert = (): never => {
    throw timesMs.push(calls.nowMs) < 4 ? new RetriableError('away') : new Error('unreadable')
  }
  const record = { topic: 't', partition: 1, offset: 2, timestamp: 0, key: null, value: null, headers: [] }
  await calls.complete(
    new Failures(calls.world, 'c-0', settings, letters).recover(new RetriableError('away'), {
      convert,
      record,
      step: { name: 'KEY_CONVERTER', type: '' },
      signal: t.signal
    })
  )
  assert.deepEqual(timesMs, [300, 900, 1900, 2900])
  const [{ headers, timestamp }] = calls.args<{ headers: { key: string; value: Buffer }[]; timestamp: number }>(
    'letter'
  )
  assert.equal(String(headers.find(({ key }) => key.endsWith('.message'))?.value), 'unreadable')
  assert.equal(timestamp, 0)
  assertFields(producer.mock.calls[0].arguments[0], { acks: 'all', 'max.request.size': '9' })
})

test('the trace of an error that is its own cause ends', () => {
  const error = new Error('again')
  assert.doesNotMatch(stackTrace(error), /Caused by/)
  error.cause = error
  assert.equal(stackTrace(error).match(/Caused by/g)?.length, 5)
})
