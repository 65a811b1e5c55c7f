// The interface of connectors. A package with a connector only has to export it.
//
//   export default {
//     type: 'source',
//     name: 'clock',
//     version: '1.0.0',
//     async *read({ settings, signal }) {
//       while (!signal.aborted) yield { topic: settings.topic, value: new Date().toISOString(), partition: {}, offset: {} }
//     }
//   } satisfies SourceConnector

import { copyReason, type ReasonOptions } from '@odradek/base'
import type { Consumer } from '@odradek/client'
import type { SettingDescription } from '@odradek/config/define'
import { ConnectError } from './connect-error.ts'
import type { Schema } from './data/schema.ts'
import type { ConnectObject, ConnectValue } from './data/value.ts'
import type { TopicProgress } from './keyed/generations/barrier.ts'
import type { ConnectHeader, ConnectRecord } from './record.ts'
import type { Settings } from './settings.ts'

export interface SettingsOrigin {
  /** The settings come from the config topic or a file, so the connector may have run with them before. */
  readonly isStored?: boolean
}

/** A setting of a connector: it is checked before the connector starts, and shown in forms. */
export interface SettingDefinition extends SettingDescription {}

interface Plugin {
  /** The value of `connector.class`; aliases may be names of Java classes. */
  readonly name: string
  readonly aliases?: readonly string[]
  readonly version: string
  readonly settings?: Readonly<Record<string, SettingDefinition>>
  /** Throws for settings that contradict each other. */
  check?(settings: Settings, origin?: SettingsOrigin): void
  /**
   * Divides the work: the settings of each task, at most `maxTasks`. Default: one task with the connector's settings.
   */
  tasks?(settings: Settings, maxTasks: number): readonly Settings[] | Promise<readonly Settings[]>
}

/** A record from the external system, with its position there. */
export interface SourceRecord {
  /** Default: the setting `topic`. */
  readonly topic?: string
  readonly key?: ConnectValue
  readonly keySchema?: Schema | null
  readonly value: ConnectValue
  readonly valueSchema?: Schema | null
  readonly headers?: readonly ConnectHeader[]
  /** Milliseconds; default: when it is sent. */
  readonly timestamp?: number | null
  /** The partition in the topic; default: selected by the key. */
  readonly topicPartition?: number | null
  /**
   * The part of the source that the record comes from, and the position after it: after a restart the source continues
   * after `offset`.
   */
  readonly partition: ConnectObject
  readonly offset: ConnectObject
  /** Nothing is sent, but the offset is stored after those of earlier records: the source has advanced without data. */
  readonly isOffsetOnly?: boolean
  /** Deletes the stored offset of `partition` instead of storing `offset`, because the partition no longer exists. */
  readonly deletesOffset?: boolean | undefined
  /**
   * On the last record of a batch: the offsets are stored before the source is read again, unless it has its own
   * transactions.
   */
  readonly storesOffsets?: boolean | undefined
  /** The StringConverter writes its key and value as Java does, `Struct{id=1}`, and not as JSON. */
  readonly hasJavaText?: boolean
}

export interface SourceContext {
  readonly settings: Settings
  /** Aborted when the task ends: stop waiting and return. */
  readonly signal: AbortSignal
  /** The last position in a part of the source; undefined when it was never read. */
  offsetOf(partition: ConnectObject): Promise<ConnectObject | undefined>
  /**
   * The ids of those of the topics that exist and can be described. A topic that was created again has another id.
   * Absent without a worker.
   */
  topicIds?(topics: readonly string[]): Promise<ReadonlyMap<string, string>>
  /** Called with each offset after it was stored: the source may drop older data. */
  onCommitted(listener: (partition: ConnectObject, offset: ConnectObject) => void): void
  /**
   * Called for each acknowledged record, with its position in the topic. Records of one partition are reported in
   * order.
   */
  onDelivered(listener: (record: SourceRecord, position: DeliveredPlace) => void): void
  /**
   * Called for each record that Kafka refuses and `errors.tolerance` does not skip. With a listener the task goes on,
   * unless that throws. Records and offsets of the source partition are dropped until `resume`, after which the source
   * must read it again from its first refused record. Exactly-once tasks call it only with `transaction.boundary=poll`.
   */
  onRefused?(listener: (refusal: Refusal) => void): void
  log(message: string, level?: 'INFO' | 'WARN'): void
  /** True when records and offsets share transactions, so that the topics have no records beyond the stored offset. */
  readonly isExactlyOnce?: boolean
  /** Only with `transaction.boundary=connector` on a worker with exactly-once sources. */
  readonly transaction?: SourceTransaction | undefined
}

export interface Refusal {
  readonly record: SourceRecord
  /** Undefined for a record that was only aborted with a refused one. */
  readonly error: Error | undefined
  resume(): void
}

/** The open transaction, with all records since the last one. */
export interface SourceTransaction {
  /** Commits the records, and stores their offsets. */
  commit(): Promise<void>
  /**
   * Skips the records permanently. Their offsets are kept, so that they are not read again; to read them again, throw
   * an error.
   */
  abort(): Promise<void>
}

export interface DeliveredPlace {
  readonly topic: string
  readonly partition: number
  /** -1 when the broker does not report it. */
  readonly offset: number
}

export interface SourceConnector extends Plugin {
  readonly type: 'source'
  /**
   * Yields records, one or many at a time. The worker requests more only when it can send more, and calls it again
   * after a RetriableError.
   */
  read(context: SourceContext): AsyncIterable<SourceRecord | readonly SourceRecord[]>
  /**
   * For `exactly.once.support=required`: returns whether the source continues exactly after the last offset of a
   * restart.
   */
  isExactlyOnce?(settings: Settings): boolean
  /**
   * True when the connector can end its own transactions with `context.transaction`, for
   * `transaction.boundary=connector`.
   */
  readonly hasTransactions?: boolean
  /** Throws for offsets that do not belong to this connector (REST: PATCH and DELETE of offsets). */
  checkOffsets?(
    settings: Settings,
    offsets: readonly { partition: ConnectObject; offset: ConnectObject | null }[]
  ): void
}

/** A record from a topic. */
export interface SinkRecord extends ConnectRecord {
  readonly partition: number
  readonly offset: number
  /** The topic that the record was read from, if a transform has changed `topic`. */
  readonly originalTopic?: string
  /** The id of the topic that the record was read from. A topic that is created again has another one. */
  readonly topicId?: string | undefined
}

/** A partition of a topic that a sink reads. */
export interface SinkPartition {
  readonly topic: string
  readonly partition: number
}

/** A topic that is created again has another id. Brokers before Kafka 3.1 give none. */
export interface TopicIdentity {
  readonly topic: string
  readonly topicId?: string | undefined
}

export interface CopyState {
  readonly table: string
  readonly hasRows: boolean
  /** From a table that stores the ids of its topics: whether it has only an earlier topic of this name. */
  readonly hasEarlierTopic?: boolean
  /** From a table that counts its commits. */
  readonly commits?: number
  /** Whether the content of a record chooses its table, so that a table may begin in the middle of a topic. */
  readonly isRouted?: boolean
  /** Whether anything but this topic's records removes its rows in ordinary use. */
  readonly hasOtherWriters?: boolean
}

/** Lets a keyed copy notice that its topic was created again, or that its table lacks records before its offsets. */
export interface CopyWatch {
  /**
   * Before records of the topic are written to the table. Throws at a loss that is not accepted. `lookAgain` is for a
   * state that may be old.
   */
  check(source: TopicIdentity, state: CopyState, lookAgain?: () => Promise<CopyState>): Promise<void>
  /** Before a commit that leaves the table empty, and after one that leaves rows. */
  note(source: TopicIdentity, state: CopyState): Promise<void>
}

/** What a sink remembers of its destination. All its tasks share the notes, which outlast the connector's offsets. */
export interface SinkNotes {
  get(subject: string): Promise<ConnectObject | undefined>
  put(subject: string, note: ConnectObject): Promise<void>
}

export interface SinkContext {
  readonly settings: Settings
  readonly signal: AbortSignal
  /** Sends a record that the sink cannot write to the dead letter queue. Throws when errors are not tolerated. */
  reject(record: SinkRecord, error: Error): Promise<void>
  /** The full class name of the converter of values. Absent in `writeTo`. */
  readonly valueConverter?: string
  /** The offset after the last record that the partition has now. Absent without a broker, as in `writeTo`. */
  endOffset?(partition: SinkPartition): Promise<number>
  /** The number of partitions that a topic has now. Absent in `writeTo`. */
  countPartitions?(topic: string): Promise<number>
  /**
   * For a keyed copy: whether the record comes after all earlier ones of its topic's other partitions, and before all
   * later ones.
   */
  isInOrder?(record: SinkRecord): Promise<boolean>
  /** Absent in `writeTo`. */
  readonly notes?: SinkNotes
  /** For the `GenerationBarrier` of an upsert sink. Use it in `tick`. Absent in `writeTo`. */
  readonly progress?: TopicProgress | undefined
  /** Only for a keyed copy. */
  readonly copyWatch?: CopyWatch | undefined
  /** Resolves when the dead letters of all rejected records are stored. For a sink that keeps its offsets itself. */
  flushRejected?(): Promise<void>
  /** Releases all partitions, and delivers their records again from the committed offsets. Absent in `writeTo`. */
  rewind?(): void
  /** A consumer with the task's connection and these settings, which the sink closes. Absent in `writeTo`. */
  createConsumer?(settings: Settings): Consumer
  log(message: string, level?: 'INFO' | 'WARN'): void
}

/** The destination of a task's records. */
export interface Sink {
  /**
   * Whether the generation that starts with this record replaces all rows that its topic has written. If so, the task
   * of an upsert sink can resume there after a bad or lost record.
   */
  replacesRows?(record: SinkRecord): Promise<boolean>
  /**
   * Throws a RetriableError for temporary errors: the same records are then delivered again. Any other error ends the
   * task.
   */
  write(records: readonly SinkRecord[]): void | Promise<void>
  /**
   * All written records count as delivered when it resolves, except those that `heldFrom` reports. After a
   * RetriableError they come again. With `isFinal` the task is about to end, or to give up partitions.
   */
  flush?(options?: { readonly isFinal?: boolean }): void | Promise<void>
  /**
   * For sinks that collect records beyond a flush: the first offset that a restart must deliver again, or undefined for
   * none.
   */
  heldFrom?(partition: SinkPartition): number | undefined
  /** The task has lost these partitions: the sink drops their held records, which the next owner gets again. */
  release?(partitions: readonly SinkPartition[]): void
  /** Called between writes, and twice a second without records. Its errors are handled like those of `write`. */
  tick?(): void | Promise<void>
  close?(): void | Promise<void>
}

/**
 * A sink that keeps one row for each key. It gets the records of a topic in the order of time, and stops when some are
 * lost.
 */
export interface KeyedCopy {
  readonly appliesTombstones: boolean
  /** How a user gets an empty copy, for messages: `empty its table`. Without it, lost records only get a warning. */
  readonly emptying?: string
  /** The settings that the sink lacks for a new generation to remove stale rows, for messages. */
  readonly missingForSwap?: string | undefined
}

export interface SinkConnector extends Plugin {
  readonly type: 'sink'
  /**
   * Whether the converters keep or refuse a value that Java's would change. A number that a long or a double cannot
   * hold then arrives as a bigint or a Decimal, and JSON of another type than its schema is a bad record.
   */
  readonly keepsValues?: boolean
  /** Undefined if these settings keep no row for each key. */
  keyedCopy?(settings: Settings): KeyedCopy | undefined
  open(context: SinkContext): Sink | Promise<Sink>
}

export type Connector = SourceConnector | SinkConnector

/** The `tasks` of a sink that can write in parallel: the consumer group divides the partitions among equal tasks. */
export function equalTasks(settings: Settings, maxTasks: number): Settings[] {
  return Array.from({ length: maxTasks }, () => settings)
}

/** The external system is unavailable or busy: the worker retries. */
export class RetriableError extends ConnectError {
  override readonly name = 'RetriableException'
  /** The wait before the next attempt, from a sink that counts and ends its retries itself. */
  readonly retryAfterMs: number | undefined

  constructor(
    message?: string,
    options?: ErrorOptions & ReasonOptions & { readonly retryAfterMs?: number | undefined }
  ) {
    super(message, { ...copyReason(options), cause: options?.cause, retriable: true })
    this.retryAfterMs = options?.retryAfterMs
  }

  /** A connector's package can have its own copy of this class, from another installation than the worker's. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    const hasName = value instanceof Error && value.name === 'RetriableException'
    // biome-ignore lint/complexity/noThisInStatic: subclasses inherit this method, and must only match their own instances
    return (hasName && this === RetriableError) || Function.prototype[Symbol.hasInstance].call(this, value)
  }
}
