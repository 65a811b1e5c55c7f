// Spans for sent and handled records, with OpenTelemetry's attributes for messaging. The context travels in the headers
// of a record, in the format of the application's propagator. Keys and values stay out of the spans, because they may
// be personal data. The types are structural, so that this package fits the client of any package of Odradek.
import {
  type Context,
  context,
  diag,
  propagation,
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  SpanStatusCode,
  trace
} from '@opentelemetry/api'

export interface Position {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

export interface TracedRecord extends Position {
  /** Keys and values have their types if the topic is a `topic()`, or if the handler declares its parameter. */
  readonly key?: unknown
  readonly value?: unknown
  readonly rawValue?: Buffer | null
  readonly groupId?: string | undefined
  readonly headers: readonly { readonly key: string; readonly value: Buffer | null }[]
}

/** A job of `kafka.queue()`. */
export interface TracedJob extends Pick<TracedRecord, 'headers'> {
  readonly id: string
  readonly queue?: string
}

export interface TracingInterceptor {
  onSend<R extends { readonly topic: string; readonly headers?: object | undefined }>(record: R): R
  onAcknowledgement(position: Position, error: Error | null, record: object): void
}

export interface TraceSendsOptions {
  /**
   * For a relay: a record whose headers already have a trace context keeps them, and its span joins that trace.
   * Default: the context is replaced with that of the span.
   */
  readonly keepContext?: boolean | undefined
}

type Traceable = TracedRecord | TracedJob

const TRACER = '@odradek/opentelemetry'
const GROUP = 'messaging.consumer.group.name'
const TOMBSTONE = { 'messaging.kafka.message.tombstone': true }

/** An entry for `interceptorClasses` of a producer or queue: each record has a span until its acknowledgement. */
export function traceSends({ keepContext = false }: TraceSendsOptions = {}): TracingInterceptor {
  const spans = new WeakMap<object, Span>()
  return {
    onSend(record) {
      // An error would fail the send, and a record matters more than its trace.
      try {
        const { span, headers } = startSendSpan(record, keepContext)
        const sent = { ...record, headers }
        spans.set(sent, span)
        return sent
      } catch (error) {
        diag.error(`A record for ${record.topic} is sent without a span`, error)
        return record
      }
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

function startSendSpan(record: { topic: string; headers?: object | undefined; value?: unknown }, keepContext: boolean) {
  const { topic, headers, value } = record
  const stored = keepContext ? extractContext(headers) : ROOT_CONTEXT
  const isKept = trace.getSpanContext(stored) !== undefined
  const attributes = { ...spanAttributes('send', topic), ...(value === null && TOMBSTONE) }
  const options = { kind: SpanKind.PRODUCER, attributes }
  const span = trace.getTracer(TRACER).startSpan(`send ${topic}`, options, isKept ? stored : context.active())

  const added: Record<string, string> = {}
  if (!isKept) propagation.inject(trace.setSpan(context.active(), span), added)
  return { span, headers: withHeaders(headers, added) }
}

/**
 * Wraps a handler of records or jobs: each call runs in a span that continues the trace of `send` or `add`. The span of
 * a batch starts a new trace, with a link to the trace of each record.
 */
export function traced<
  R extends TracedRecord | TracedJob | readonly TracedRecord[] = TracedRecord,
  A extends unknown[] = unknown[],
  T = unknown
>(handler: (record: R, ...rest: A) => T | PromiseLike<T>): (record: R, ...rest: A) => Promise<T> {
  return (record, ...rest) => {
    const source: Traceable | readonly TracedRecord[] = record
    const { name, options, parent } = isBatch(source) ? describeBatch(source) : describeOne(source)
    return trace.getTracer(TRACER).startActiveSpan(name, options, parent, async (span) => {
      const isJob = !isBatch(source) && !('topic' in source)
      if (isJob) span.setAttribute('messaging.message.id', source.id)
      else if ('topic' in source) setPosition(span, source)
      try {
        return await handler(record, ...rest)
      } catch (error) {
        const isPostponed = isJob && error instanceof Error && error.name === 'RetryLater'
        if (!isPostponed) setError(span, error)
        throw error
      } finally {
        span.end()
      }
    })
  }
}

const isBatch = (source: Traceable | readonly TracedRecord[]): source is readonly TracedRecord[] =>
  Array.isArray(source)

function describeOne(source: Traceable) {
  const topic = 'topic' in source ? source.topic : `${source.queue ?? 'unknown'}.jobs`
  // A queue's group has the name of its topic. `rawValue` avoids a deserialization, which may throw.
  const own =
    'topic' in source
      ? { [GROUP]: source.groupId, ...(source.rawValue === null && TOMBSTONE) }
      : { [GROUP]: source.queue && topic }
  const options = { kind: SpanKind.CONSUMER, attributes: { ...spanAttributes('process', topic), ...own } }
  return { name: `process ${topic}`, options, parent: extractContext(source.headers) }
}

/** A batch from several topics has no destination. */
function describeBatch(records: readonly TracedRecord[]) {
  const topics = new Set(records.map(({ topic }) => topic))
  const [topic] = topics.size === 1 ? topics : []
  const links = records.flatMap(({ headers }) => {
    const linked = trace.getSpanContext(extractContext(headers))
    return linked === undefined ? [] : [{ context: linked }]
  })
  const attributes = {
    ...spanAttributes('process', topic),
    [GROUP]: records[0]?.groupId,
    'messaging.batch.message_count': records.length
  }
  const options = { kind: SpanKind.CONSUMER, attributes, links }
  return { name: topic === undefined ? 'process' : `process ${topic}`, options, parent: ROOT_CONTEXT }
}

/** Accepts headers in every form that `send` does. The last value of a repeated header counts. */
function extractContext(headers: object | undefined): Context {
  const entries = isIterable(headers)
    ? Array.from(headers, (header) => (Array.isArray(header) ? header : ([header.key, header.value] as const)))
    : Object.entries(headers ?? {})
  return propagation.extract(ROOT_CONTEXT, entries, {
    keys: () => entries.map(([key]) => key),
    get(_, name) {
      const value = [entries.findLast(([key]) => key === name)?.[1]].flat().at(-1)
      return value instanceof Uint8Array ? Buffer.from(value).toString() : value?.toString()
    }
  })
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

function isIterable(headers: unknown): headers is Iterable<{ key: string; value: unknown } | [string, unknown]> {
  return Symbol.iterator in Object(headers)
}

const spanAttributes = (operation: 'send' | 'process', topic: string | undefined) => ({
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
