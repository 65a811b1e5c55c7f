// Spans for sent and handled records, with OpenTelemetry's attributes for messaging. The context travels in the headers
// of a record, in the format of the application's propagator. Keys and values stay out of the spans, because they may
// be personal data. The types are structural, so that this package fits the client of any package of Odradek.
import { context, propagation, ROOT_CONTEXT, type Span, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'

export interface Position {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

export interface TracedRecord extends Position {
  /** Keys and values have their types if the topic is a `topic()`, or if the handler declares its parameter. */
  readonly key?: unknown
  readonly value?: unknown
  readonly headers: readonly { readonly key: string; readonly value: Buffer | null }[]
}

/** A job of `kafka.queue()`. */
export interface TracedJob extends Pick<TracedRecord, 'headers'> {
  readonly id: string
  readonly queue?: string
}

export interface TracingInterceptor {
  onSend<R extends { readonly topic: string; readonly headers?: object }>(record: R): R
  onAcknowledgement(position: Position, error: Error | null, record: object): void
}

const TRACER = '@odradek/opentelemetry'

/** An entry for `interceptorClasses` of a producer or queue: each record has a span until its acknowledgement. */
export function traceSends(): TracingInterceptor {
  const spans = new WeakMap<object, Span>()
  return {
    onSend(record) {
      const { topic, headers } = record
      const span = trace
        .getTracer(TRACER)
        .startSpan(`send ${topic}`, { kind: SpanKind.PRODUCER, attributes: spanAttributes('send', topic) })
      const added: Record<string, string> = {}
      propagation.inject(trace.setSpan(context.active(), span), added)
      const sent = { ...record, headers: withHeaders(headers, added) }
      spans.set(sent, span)
      return sent
    },
    onAcknowledgement(position, error, record) {
      const span = spans.get(record)
      if (span === undefined) return
      setPosition(span, position)
      if (error !== null) setError(span, error)
      span.end()
    }
  }
}

/** Wraps a handler of records or jobs: each call runs in a span that continues the trace of `send` or `add`. */
export function traced<R extends TracedRecord | TracedJob = TracedRecord, A extends unknown[] = unknown[], T = unknown>(
  handler: (record: R, ...rest: A) => T | PromiseLike<T>
): (record: R, ...rest: A) => Promise<T> {
  return (record, ...rest) => {
    const parent = propagation.extract(ROOT_CONTEXT, record.headers, {
      keys: (headers) => headers.map(({ key }) => key),
      get: (headers, name) => headers.findLast(({ key }) => key === name)?.value?.toString()
    })
    const source: TracedRecord | TracedJob = record
    const topic = 'topic' in source ? source.topic : `${source.queue ?? 'unknown'}.jobs`
    const options = { kind: SpanKind.CONSUMER, attributes: spanAttributes('process', topic) }
    return trace.getTracer(TRACER).startActiveSpan(`process ${topic}`, options, parent, async (span) => {
      if ('topic' in source) setPosition(span, source)
      else span.setAttribute('messaging.message.id', source.id)
      try {
        return await handler(record, ...rest)
      } catch (error) {
        const isPostponed = !('topic' in source) && error instanceof Error && error.name === 'RetryLater'
        if (!isPostponed) setError(span, error)
        throw error
      } finally {
        span.end()
      }
    })
  }
}

/** A forwarded record has the context of its first producer, which is replaced. */
function withHeaders(headers: object | undefined, added: Readonly<Record<string, string>>): object {
  if (headers instanceof Map) return new Map([...headers, ...Object.entries(added)])
  if (!isIterable(headers)) return { ...headers, ...added }
  return [
    ...[...headers].filter((header) => !Object.hasOwn(added, Array.isArray(header) ? header[0] : header.key)),
    ...Object.entries(added).map(([key, value]) => ({ key, value }))
  ]
}

function isIterable(headers: unknown): headers is Iterable<{ key: string } | [string, unknown]> {
  return Symbol.iterator in Object(headers)
}

const spanAttributes = (operation: 'send' | 'process', topic: string) => ({
  'messaging.system': 'kafka',
  'messaging.operation.name': operation,
  'messaging.operation.type': operation,
  'messaging.destination.name': topic
})

function setPosition(span: Span, { partition, offset }: Position): void {
  if (partition >= 0) span.setAttribute('messaging.destination.partition.id', String(partition))
  if (offset >= 0) span.setAttribute('messaging.kafka.offset', offset)
}

function setError(span: Span, thrown: unknown): void {
  const error = thrown instanceof Error ? thrown : new Error(String(thrown))
  span.recordException(error)
  span.setAttribute('error.type', 'code' in error ? String(error.code) : error.name)
  span.setStatus({ code: SpanStatusCode.ERROR, message: error.message })
}
