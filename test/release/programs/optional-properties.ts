// What programs do with optional properties. compiled-programs.e2e.ts compiles this file with
// `exactOptionalPropertyTypes`. It is never run.
import { traced, traceSends } from '@odradek/opentelemetry'
import type {
  ActiveFault,
  CallOptions,
  CloseOptions,
  ConsumerRecord,
  Headers,
  Kafka,
  OutgoingRecord,
  ProducerInterceptor,
  ProducerOptions,
  ProducerRecord,
  SendOptions,
  TopicCreation
} from 'odradek'
import type { Sink } from 'odradek/connect'
import type { KafkaStreams } from 'odradek/streams'

declare function audit(record: { partition?: number; timestamp?: number; headers?: Headers }): void
declare function stamp<R extends { topic: string; headers?: object }>(record: R): R
declare function finish(options?: { isFinal?: boolean }): void

export function receive(fault: ActiveFault, call: CallOptions): void {
  void fetch('http://127.0.0.1', call)
  fault satisfies { unnamedService?: string }
}

export const sink: Sink = { write() {}, flush: (options) => finish(options) }

export const wrapper: Sink = {
  write() {},
  async flush(options) {
    await sink.flush?.({ isFinal: options?.isFinal })
    await sink.flush?.(options)
    await sink.flush?.({ isFinal: undefined })
    // @ts-expect-error the flag is a boolean
    await sink.flush?.({ isFinal: 'yes' })
  }
}

export const sinks: Sink[] = [
  { write() {}, flush: finish },
  { write() {}, flush: (options) => finish({ isFinal: options?.isFinal === true || (options?.isFinal ?? false) }) },
  { write() {}, flush: ({ isFinal = false } = {}) => finish({ isFinal }) },
  { write() {}, flush: (options) => finish({ ...options }) },
  { write() {}, flush: (options?: { isFinal?: boolean | undefined }) => sink.flush?.(options) }
]

export const wrap = (fault: ActiveFault, service: string | undefined): ActiveFault => ({
  ...fault,
  unnamedService: service
})

// Each interceptor has its own statement, because an array's type would hide an element behind a looser one.
declare function use(interceptor: ProducerInterceptor): void
declare const inner: ProducerInterceptor
declare const interceptors: ProducerInterceptor[]
declare const headers: Headers | undefined
declare const original: ProducerRecord<string, string> & { topic: string }

// Programs of 0.9 pass a record to types that reject undefined. For `headers`, its type must be inferred.
use(traceSends())
use({ onSend: stamp, onAcknowledgement: (_metadata, _error, record) => audit(record) })
use({
  onSend(record) {
    audit(record)
    return record
  }
})
use({ onSend: (record: { topic: string; value: unknown; headers?: Headers }) => record })
export const place = (record: OutgoingRecord): { partition?: number; timestamp?: number } => record

// Programs of 0.10 put undefined into it.
use({ onSend: (record) => ({ ...record, partition: undefined, headers }) })
use({ onSend: (record: OutgoingRecord): OutgoingRecord => ({ ...record, timestamp: undefined, headers }) })
use({ onSend: (record) => inner.onSend?.({ ...original, partition: undefined, headers }) ?? record })
use({ onSend: ({ topic, value, partition, headers }): OutgoingRecord => ({ topic, value, partition, headers }) })
use({
  onSend(record) {
    let next = record
    next = { ...next, headers }
    return next
  }
})

// Programs of both releases.
export interface Tagged extends OutgoingRecord {
  readonly tag: string
}
export const outgoing: OutgoingRecord = original
use({ onSend: () => inner.onSend?.(original) ?? original })
use({ onSend: (record) => ({ ...record, headers: { ...record, key: 'copy' }.headers ?? {} }) })
use({ onSend: (record) => ({ ...record, headers: { ...(record.headers as Record<string, string>), seen: 'yes' } }) })
use({ onSend: (record) => ({ ...record, headers: Object.fromEntries(Object.entries(record.headers ?? {})) }) })
use({
  onSend: (record) =>
    Array.isArray(record.headers) ? { ...record, headers: record.headers.filter((each) => each.key) } : record
})
use({ onSend: ({ headers: _, ...rest }) => rest })
use({
  onSend(record: OutgoingRecord) {
    const kept = Object.entries(record.headers ?? {}).filter(([name]) => name !== 'secret')
    return { ...record, headers: Object.fromEntries(kept) }
  }
})
// @ts-expect-error a partition is a number
use({ onSend: (record): OutgoingRecord => ({ ...record, partition: 'first' }) })
// @ts-expect-error a header is not a number
use({ onSend: (record): OutgoingRecord => ({ ...record, headers: { attempt: 1 } }) })

export const chain = (first: OutgoingRecord): OutgoingRecord =>
  interceptors.reduce((record, each) => each.onSend?.(record) ?? record, first)

export async function pass(kafka: Kafka, streams: KafkaStreams, signal: AbortSignal | undefined): Promise<void> {
  const options: ProducerOptions = { clientId: undefined, interceptorClasses: interceptors }
  const record: ProducerRecord<string, string> = { key: undefined, value: 'tea', headers: undefined }
  const send: SendOptions = { signal }
  const close: CloseOptions = { signal, timeoutMs: undefined }
  const call: CallOptions = { signal, timeoutMs: undefined }
  const config: TopicCreation = { numPartitions: undefined, configs: { 'retention.ms': undefined } }

  await kafka.producer(options).send('orders', record, send)
  await kafka.producer().flush({ signal })
  await kafka.admin().createTopics([{ name: 'orders', ...config }], call)
  await kafka.consumer().close(close satisfies CallOptions)
  await streams.clientInstanceIds({ signal })
}

/** The declaration of this function has to name the inferred types. */
export const infer = (kafka: Kafka, streams: KafkaStreams, interceptor: ProducerInterceptor) => ({
  flush: kafka.producer().flush,
  clientInstanceIds: streams.clientInstanceIds,
  onSend: interceptor.onSend,
  flushSink: sink.flush,
  call: (options: CallOptions) => ({ options })
})

export async function trace(kafka: Kafka): Promise<void> {
  await kafka.consumer().run(
    'orders',
    traced((record, { attempt }) => [record.value, attempt satisfies number])
  )
  await kafka.consumer().runBatch(
    'orders',
    traced((records: ConsumerRecord[]) => records.map(({ value }) => value))
  )
  await kafka.queue<{ to: string }>('mail').work(traced((job) => job.value.to satisfies string))
}
