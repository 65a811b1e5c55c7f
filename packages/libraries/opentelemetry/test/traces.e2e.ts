import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SpanStatusCode } from '@opentelemetry/api'
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node'
import { Kafka, startKafka, string, topic } from 'odradek'
import { traced, traceSends } from '../src/index.ts'

const exporter = new InMemorySpanExporter()
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register()
const spanOf = (name: string) =>
  exporter.getFinishedSpans().find((span) => span.name === name) ?? assert.fail(`no span ${name}`)

test('a trace leads from a producer through a handler to the next topic, and shows failures', {
  timeout: 120_000
}, async () => {
  await using broker = await startKafka({ topics: ['orders', 'invoices', 'large', 'deleted'] })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const orders = topic('orders', { key: string(), value: string() })
  // The second interceptor replaces the record that the first one has seen.
  const producer = kafka.producer({ interceptorClasses: [traceSends(), { onSend: (record) => ({ ...record }) }] })
  // Programs in JavaScript may give the producer a Map.
  await producer.send(orders, { value: 'tea', headers: new Map([['source', 'web']]) as never })
  const stop = new AbortController()
  await kafka.consumer({ groupId: 'billing', autoOffsetReset: 'earliest' }).run(
    orders,
    traced(async ({ value, headers }) => {
      await producer.send('invoices', { value: value?.toUpperCase() ?? null, headers })
      stop.abort()
    }),
    { signal: stop.signal }
  )
  for await (const record of kafka.consumer({ groupId: 'mail', autoOffsetReset: 'earliest' }).stream('invoices')) {
    assert.deepEqual(
      record.headers.map(({ key }) => key),
      ['source', 'traceparent']
    )
    await assert.rejects(traced(() => Promise.reject(new Error('no address')))(record), /no address/)
    break
  }
  const spans = ['send orders', 'process orders', 'send invoices', 'process invoices'].map(spanOf)
  assert.deepEqual(
    spans.map((span) => span.parentSpanContext?.spanId),
    [undefined, ...spans.slice(0, -1).map((span) => span.spanContext().spanId)]
  )
  assert.deepEqual(
    spans.map(({ attributes }) => attributes['messaging.kafka.offset']),
    [0, 0, 0, 0]
  )
  assert.deepEqual(
    spans.map(({ attributes }) => attributes['messaging.consumer.group.name']),
    [undefined, 'billing', undefined, 'mail']
  )
  assert.deepEqual(spans[3].status, { code: SpanStatusCode.ERROR, message: 'no address' })
  await assert.rejects(producer.send('large', { value: 'x'.repeat(2_000_000) }))
  assert.equal(spanOf('send large').attributes['error.type'], 'MESSAGE_TOO_LARGE')

  await producer.send('deleted', { key: 'k', value: null })
  for await (const record of kafka.consumer({ groupId: 'cache' }).stream('deleted')) {
    await traced(() => {})(record)
    break
  }
  const names = ['send deleted', 'process deleted', 'send orders', 'process orders']
  assert.deepEqual(
    names.map((name) => spanOf(name).attributes['messaging.kafka.message.tombstone']),
    [true, true, undefined, undefined]
  )
})

const TRACE_IDS = ['1'.repeat(32), '2'.repeat(32)]
const PARENT_ID = 'a'.repeat(16)
const toTraceparent = (traceId: string) => `00-${traceId}-${PARENT_ID}-01`

test('the span of a batch links to the trace of each record that has one', async () => {
  const records = [...TRACE_IDS.map(toTraceparent), 'invalid'].map((value, offset) => ({
    topic: 'rows',
    partition: 0,
    offset,
    headers: [{ key: 'traceparent', value: Buffer.from(value) }]
  }))
  const count = traced((batch: typeof records) => batch.length)
  assert.equal(await count(records), 3)
  const { links, attributes, parentSpanContext } = spanOf('process rows')
  assert.deepEqual(
    links.map(({ context }) => context.traceId),
    TRACE_IDS
  )
  assert.deepEqual([attributes['messaging.batch.message_count'], parentSpanContext], [3, undefined])

  await count([records[0], { ...records[1], topic: 'others' }])
  assert.equal(spanOf('process').attributes['messaging.destination.name'], undefined)
})

test('keepContext keeps a valid context in every form of headers, and continues its trace', () => {
  const traceparent = toTraceparent(TRACE_IDS[0])
  const send = (headers: object | undefined, sends = traceSends({ keepContext: true })) => {
    const sent = sends.onSend({ topic: 'events', headers })
    sends.onAcknowledgement({ topic: 'events', partition: 0, offset: 0 }, null, sent)
    return { headers: sent.headers, span: exporter.getFinishedSpans().at(-1) ?? assert.fail() }
  }

  for (const stored of [
    { traceparent },
    { traceparent: ['invalid', new TextEncoder().encode(traceparent)] },
    new Map([['traceparent', traceparent]]),
    [{ key: 'traceparent', value: Buffer.from(traceparent) }]
  ]) {
    const { headers, span } = send(stored)
    assert.deepEqual([headers, span.parentSpanContext?.spanId], [stored, PARENT_ID])
  }
  const replaced = [send(undefined), send({ traceparent: null }), send({ traceparent: 'invalid' })]
  for (const { headers, span } of [...replaced, send({ traceparent }, traceSends())]) {
    const { traceId, spanId } = span.spanContext()
    assert.deepEqual([headers, span.parentSpanContext], [{ traceparent: `00-${traceId}-${spanId}-01` }, undefined])
  }
})

test('headers in an object stay, and the record of the caller is not changed', () => {
  const headers = Object.freeze({ source: ['web', 'app'] })
  const sent = traceSends().onSend(Object.freeze({ topic: 'orders', headers }))
  assert.deepEqual(
    [Object.keys(sent.headers), sent.headers.source],
    [
      ['source', 'traceparent'],
      ['web', 'app']
    ]
  )
})
