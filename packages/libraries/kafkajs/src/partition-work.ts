// The state of one of a consumer's partitions: its pending messages, and its resolved and committed offsets. It
// performs no I/O.
import type { ConsumerRecord, SkippedOffsets } from '@odradek/client'
import { parseOffset } from './numbers.ts'
import type { PartitionOffset } from './topic-offsets.ts'
import type { Batch, IHeaders, KafkaMessage } from './types.ts'

export class PartitionWork {
  readonly topic: string
  readonly partition: number
  /** The messages of the last fetch until they are processed. */
  batch: Batch | undefined
  /**
   * For `eachMessage`, these replace the messages of `batch`. A message that is created just before its handler runs
   * is short-lived, so the garbage collector does not have to copy it.
   */
  records: readonly ConsumerRecord[] = []
  /** The id of the topic that the last batch was read from. A recreated topic has a different id. */
  topicId: string | undefined
  /** Settles when the batch that is being processed is finished. */
  busy: Promise<void> | undefined
  /** The offset after the last resolved message; undefined while none is resolved. */
  next: number | undefined
  committed: number | undefined
  /** True after a seek to the beginning or the end, until that offset is known and resolved. */
  #isSeekingEdge = false
  /** Where the native consumer continues. `next` is beyond it if a message is resolved after `eachBatch` has returned. */
  position: number | undefined
  /** The offset of the last delivered message. */
  #last: number | undefined
  /** The offset at which reading continues after the last message, past any transaction markers and aborted records. */
  end: number | undefined
  /** The end of the log at the last fetch that had messages. */
  highWatermark = 0
  /** The number of messages resolved since the last commit. */
  resolvedCount = 0
  /** Increases with each seek: messages fetched before it are outdated. */
  version = 0
  failures = 0
  /** The offset of the first message that the running handler was called with. */
  handling: string | undefined
  /** Increases with each call of the handler, and each of its heartbeats. */
  progress = 0
  /** True while the partition is being revoked. */
  isLeaving = false

  constructor(topic: string, partition: number) {
    this.topic = topic
    this.partition = partition
  }

  /** Sets the messages to process; `end` is the offset where reading continues after them. */
  take(batch: Batch, end: number, topicId: string | undefined, records: readonly ConsumerRecord[] = []): void {
    const isOfNewTopic = this.topicId !== undefined && topicId !== undefined && topicId !== this.topicId
    if (isOfNewTopic) this.next = this.committed = undefined
    this.topicId = topicId

    const first = Number(batch.firstOffset())
    this.#resolveEdge(first)
    // After an offset reset, a retry from the old position would be reset again, and would skip this batch.
    if (this.next !== undefined && this.next < first) this.next = first
    this.batch = batch
    this.highWatermark = Number(batch.highWatermark)
    this.records = records
    this.#last = Number((records.at(-1) ?? batch.messages.at(-1))?.offset)
    this.end = end
  }

  /** The position of an idle partition moves back if its topic was recreated. The old offsets would skip messages. */
  onPosition(offset: number): void {
    if (this.batch === undefined && this.busy === undefined) {
      if (offset < (this.position ?? 0)) this.next = this.committed = undefined
      this.position = offset
    }
    this.#resolveEdge(offset)
  }

  #resolveEdge(offset: number): void {
    if (this.#isSeekingEdge) this.next = offset
    this.#isSeekingEdge = false
  }

  resolve(offset: string, version: number): void {
    const resolved = parseOffset(offset)
    if (version !== this.version) return
    this.resolvedCount += 1
    // The offsets after the last message contain no message that could be resolved, and would otherwise always remain
    // as lag.
    this.next = resolved === this.#last ? this.end : resolved + 1
  }

  /** Resolves offsets without messages. Returns false when earlier messages are not resolved. */
  skip({ from, to }: SkippedOffsets): boolean {
    if (this.batch !== undefined || this.busy !== undefined || (this.next ?? from) !== from) return false
    this.next = this.end = to
    return true
  }

  seekTo(offset: number | undefined): void {
    this.version += 1
    this.batch = undefined
    this.records = []
    this.next = this.end = this.position = offset
    this.#isSeekingEdge = offset === undefined
    this.committed = undefined
    this.failures = 0
  }

  get uncommitted(): PartitionOffset | undefined {
    if (this.next === undefined || this.next === this.committed) return undefined
    return { partition: this.partition, offset: String(this.next) }
  }
}

/**
 * As in kafkajs, a batch includes the markers and aborted records after its messages. `lag` is the number of offsets
 * from `to` on.
 */
export function toBatch(
  { topic, partition, from: first, to }: SkippedOffsets,
  records: readonly ConsumerRecord[],
  lag: number
): Batch {
  const last = to - 1
  return {
    topic,
    partition,
    highWatermark: String(last + 1 + lag),
    messages: records.map(toKafkaMessage),
    isEmpty: () => records.length === 0,
    firstOffset: () => String(first),
    lastOffset: () => String(last),
    offsetLag: () => String(lag),
    offsetLagLow: () => String(last + lag - first)
  }
}

export function toKafkaMessage(record: ConsumerRecord): KafkaMessage {
  const headers: IHeaders = {}
  for (const { key, value } of record.headers) {
    // A header may have the name of an Object.prototype member, such as `constructor`.
    const before = Object.hasOwn(headers, key) ? headers[key] : undefined
    const bytes = value as Buffer
    headers[key] = before === undefined ? bytes : [before, bytes].flat()
  }
  return {
    key: record.key,
    value: record.value,
    timestamp: String(record.timestamp),
    magicByte: 2,
    attributes: 0,
    isControlRecord: false,
    offset: String(record.offset),
    headers
  }
}
