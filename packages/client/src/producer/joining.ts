// How work that sends its records later, such as `add` of a queue, becomes a part of the open transaction at once.
import type { RecordFor, RecordMetadata, SendOptions, SendTarget } from './types.ts'

/** A method of producers and of their `tx`. It is not part of their public types. */
export const JOIN = Symbol.for('odradek.join')

/** An internal option of `sendBatch`: an empty list that receives the result of each record. */
export const DELIVERIES = Symbol.for('odradek.deliveries')

export interface BatchOptions extends SendOptions {
  readonly [DELIVERIES]?: Promise<RecordMetadata>[]
}

export interface JoinedProducer {
  sendBatch<T extends Exclude<SendTarget, { readonly topic: unknown }>>(
    topic: T,
    records: readonly RecordFor<T>[],
    options: BatchOptions
  ): Promise<RecordMetadata[]>
  /** The id of the topic that the producer writes to under this name. */
  topicId(name: string): string | undefined
}

export type JoinedWork = (producer: JoinedProducer) => Promise<void>

export interface Joinable {
  /** Begins `work`. The commit of an open transaction waits for it and fails with it, so the result can be ignored. */
  readonly [JOIN]?: (work: JoinedWork) => Promise<void>
}
