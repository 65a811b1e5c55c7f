// Identifies a record or job across redeliveries, retries and replays, for the inbox of `odradek/postgres`
// (docs/internals/outbox.md).
//
// Nothing here affects a program without an inbox: jobs are tracked only after `trackJobs`, and only the dead letters of
// identified records get an id header.
import type { RecordHeader } from '@odradek/protocol'
import { type ConsumerRecord, overrideFields, readSource } from '../consumer/record.ts'
import type { Serialized } from '../serdes/serde.ts'

type AnyRecord = ConsumerRecord<unknown, unknown>
type Message = AnyRecord | Job

/** The fields of a queue's job that its identity needs. */
interface Job {
  readonly queue?: string
  readonly headers: readonly RecordHeader[]
}

/** The header with the id that the outbox gave a message. It stays the same in retry topics and replays. */
export const MESSAGE_ID_HEADER = 'odradek.message.id'

/** A job's result as its queue stores it. A handler may return this instead of the value. */
export class SerializedResult {
  readonly bytes: Serialized

  constructor(bytes: Serialized) {
    this.bytes = bytes
  }
}

/** Stands for a result that cannot be stored. Its job is completed all the same. */
export class UnstoredResult {
  readonly problem: string

  constructor(problem: string) {
    this.problem = problem
  }
}

interface JobSource {
  readonly record: AnyRecord
  readonly readId: (record: AnyRecord) => string
  /** Set if the queue stores the job's result. */
  serializeResult?: (result: unknown) => Serialized | null | UnstoredResult
}

export interface Identity<M> extends Pick<JobSource, 'serializeResult'> {
  /** Equal for all copies of one message. */
  readonly parts: readonly (string | Buffer | null)[]
  /** The original topic. */
  readonly topic: string
  /** The group that has read a record. Undefined for a job, because a queue has only one. */
  readonly groupId: string | undefined
  /** The message without its id header, so that a handler can pass the headers on to a different message. */
  readonly message: M
}

/** The key is the job's array of headers, which a wrapper of handlers keeps if it copies the job. */
let jobSources: WeakMap<object, JobSource> | undefined
/** The key is the source of a batch, which all copies of its records share. */
const idReaders = new WeakMap<object, (record: AnyRecord) => string>()

export function trackJobs(): void {
  jobSources ??= new WeakMap()
}

export function linkJob({ headers }: Job, record: AnyRecord, readId: JobSource['readId']): void {
  jobSources?.set(headers, { record, readId })
}

export function findJobSource({ headers }: Job): JobSource | undefined {
  return jobSources?.get(headers)
}

/** Undefined for anything that `run` or `work` has not passed to a handler. */
export function identify<M extends Message>(message: M): Identity<M> | undefined {
  const isRecord = 'topic' in message
  const source: JobSource | undefined = isRecord ? { record: message, readId: readRecordId } : findJobSource(message)
  const batch = source && readSource(source.record)
  if (source === undefined || batch === undefined) return undefined

  const { record, readId, serializeResult } = source
  idReaders.set(batch, readId)

  // Any client may forward the id header, so the topic and the contents are part of the identity.
  const topic = isRecord ? (readRetryHeader(record, 'topic') ?? record.topic) : `${message.queue}.jobs`
  return {
    parts: [topic, readId(record), record.rawKey, record.rawValue],
    topic,
    groupId: isRecord ? batch.groupId : undefined,
    message: withoutId(message),
    serializeResult
  }
}

/** The header that keeps the identity of a dead letter, even if it is replayed to a new offset of its original topic. */
export function identityHeaders(record: AnyRecord): RecordHeader[] {
  const readId = idReaders.get(readSource(record))
  if (readId === undefined || record.header(MESSAGE_ID_HEADER)?.length) return []
  return [{ key: MESSAGE_ID_HEADER, value: Buffer.from(readId(record)) }]
}

/** The timestamp is a part of the id, because offsets repeat in a topic that is deleted and created again. */
function readRecordId(record: AnyRecord): string {
  const position = ['partition', 'offset', 'timestamp'] as const
  const given = record.header(MESSAGE_ID_HEADER)?.toString()
  return given || position.map((name) => readRetryHeader(record, name) ?? record[name]).join('-')
}

/** A handler may forward the retry headers, so they count only in the topic to which a run or replay wrote them. */
function readRetryHeader(record: AnyRecord, name: string): string | undefined {
  const isRetry = record.header('retry.topic')?.toString() === record.topic
  return isRetry ? record.header(`retry.original.${name}`)?.toString() : undefined
}

function withoutId<M extends Message>(message: M): M {
  const all = message.headers
  const headers = all.filter(({ key }) => key !== MESSAGE_ID_HEADER)
  if (headers.length === all.length) return message
  return 'topic' in message ? (overrideFields(message, { given: headers }) as M) : { ...message, headers }
}
