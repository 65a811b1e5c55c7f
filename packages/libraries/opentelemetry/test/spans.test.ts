import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { SpanStatusCode, trace } from '@opentelemetry/api'
import { traced, traceSends } from '../src/index.ts'

/** What the one span has been told up to its end. */
function recordSpan(t: TestContext): unknown[] {
  const told: unknown[] = []
  const span = {
    setAttribute: (name: string, value: unknown) => told.push(`${name}=${value}`),
    recordException: ({ message }: Error) => told.push(message),
    setStatus: ({ code }: { code: number }) => told.push(code),
    end: () => told.push('end')
  }
  t.mock.method(trace, 'getTracer', () => ({
    startSpan: () => span,
    startActiveSpan: (...args: ((span: object) => unknown)[]) => args[3](span)
  }))
  return told
}

test('the span of a failed send has the code of the error and no position', (t) => {
  const told = recordSpan(t)
  const sends = traceSends()
  const error = Object.assign(new Error('lost'), { code: 'CODE' })
  for (const record of [{}, sends.onSend({ topic: 'a' })])
    sends.onAcknowledgement({ topic: 'a', partition: -1, offset: -1 }, error, record)
  assert.deepEqual(told, ['lost', 'error.type=CODE', SpanStatusCode.ERROR, 'end'])
})

test('a record is sent unchanged if the tracer throws', (t) => {
  t.mock.method(trace, 'getTracer', () => assert.fail('broken'))
  const record = { topic: 'a' }
  assert.equal(traceSends().onSend(record), record)
})

test('what a handler throws is recorded before its span ends, and passed on unchanged', async (t) => {
  const told = recordSpan(t)
  const handled = traced(() => Promise.reject('text'))({ topic: 'a', partition: 0, offset: 0, headers: [] })
  await assert.rejects(handled, (thrown) => thrown === 'text')
  assert.deepEqual(told, [
    'messaging.destination.partition.id=0',
    'messaging.kafka.offset=0',
    'text',
    'error.type=Error',
    SpanStatusCode.ERROR,
    'end'
  ])
})

test('the headers of a record are kept in every form', () => {
  for (const headers of [new Headers({ a: '1' }), new Map([['a', '1']]), [['a', '1']]]) {
    const sent: Iterable<unknown> = traceSends().onSend({ topic: 't', headers }).headers
    assert.deepEqual([...sent], [['a', '1']])
  }
})
