// What a queue shows to tracing and monitoring, and how it reacts to a full partition.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { traced, traceSends } from '@odradek/opentelemetry'
import { propagation, trace } from '@opentelemetry/api'
import { BasicTracerProvider, InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-base'
import { Kafka, startKafka } from 'odradek'

test('the span of a handler is a child of the span of add', async (t) => {
  const exporter = new InMemorySpanExporter()
  trace.setGlobalTracerProvider(new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }))
  propagation.setGlobalPropagator({
    fields: () => ['span'],
    inject: (context, carrier, { set }) => set(carrier, 'span', JSON.stringify(trace.getSpanContext(context))),
    extract: (context, carrier, { get }) => trace.setSpanContext(context, JSON.parse(String(get(carrier, 'span'))))
  })
  t.after(() => [trace.disable(), propagation.disable()])
  await using broker = await startKafka()
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })

  const queue = kafka.queue<{ to: string }>('mail', { interceptorClasses: [traceSends()] })
  await queue.add({ to: 'ann' })
  const stop = new AbortController()
  await queue.work(
    traced((job, { attempt }) => stop.abort(`${job.value.to} ${attempt}`)),
    { signal: stop.signal }
  )

  const [send, process] = exporter.getFinishedSpans()
  assert.equal(process.parentSpanContext?.spanId, send.spanContext().spanId)
  assert.deepEqual([send.name, process.name, stop.signal.reason], ['send mail.jobs', 'process mail.jobs', 'ann 1'])
})

test('a rejected delayed job is offered to each partition once', async () => {
  await using broker = await startKafka()
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const queue = kafka.queue('mail', { partitions: 3 })

  broker.inject('Produce', { error: 'INVALID_RECORD', times: 2 })
  await queue.add('a', { delayMs: 60_000 })
  const { partitions } = await kafka.admin().describeBacklog('mail.jobs')
  assert.deepEqual(
    partitions.map(({ delayed }) => delayed),
    [0, 1, 0]
  )

  broker.inject('Produce', { error: 'INVALID_RECORD' })
  await assert.rejects(queue.add('b', { delayMs: 60_000 }), { code: 'INVALID_RECORD' })
})

test('the warning for each failed attempt has the id of the job', async () => {
  const warnings: string[] = []
  await using broker = await startKafka()
  await using kafka = new Kafka({
    brokers: broker.bootstrapServers,
    logger: { warn: (text: string) => warnings.push(text) }
  })
  const queue = kafka.queue('mail')
  await queue.add('a')

  const stop = new AbortController()
  await queue.work(() => Promise.reject(new Error('no gateway')), {
    attempts: 2,
    backoff: { initialMs: 1 },
    signal: stop.signal,
    onFailure: (_, { isFinal }) => (isFinal ? stop.abort() : undefined)
  })
  const [{ id }] = await queue.listFailed()
  assert.equal(warnings.filter((text) => text.includes(`job ${id}`)).length, 2)
})
