// Lets work that sends its records later, such as a queue's `add`, join the open transaction immediately.
import type { RecordFor, RecordMetadata, SendOptions, SendTarget } from './types.ts'

/** The key of an internal method on producers and on their `tx` objects. */
export const JOIN = Symbol.for('odradek.join')

/** An internal option of `sendBatch`: an empty list that receives the result of each record. */
export const DELIVERIES = Symbol.for('odradek.deliveries')

/** An internal option of `sendBatch`: the records must not be stored by a leader that would deliver them early. */
export const DELAY_CONDITION = Symbol.for('odradek.delayCondition')

export interface DelayCondition {
  /** Set if the record's time relies on an earlier reading of how far the leader's clock is ahead. */
  readonly clockLeadMs?: number | undefined
  /**
   * Checks the condition for a leader that has refused it, or may ignore it. The batch is sent if this resolves.
   * Without this function, a refusal fails the batch. `isInDoubt`: an earlier attempt may have been stored.
   */
  confirm?(leaderId: number, clockLeadMs: number | undefined, isInDoubt: boolean): Promise<void>
  /** Called if a leader has stored the batch without checking the condition. */
  onIgnored?(topic: string): void
}

export interface BatchOptions extends SendOptions {
  readonly [DELAY_CONDITION]?: DelayCondition | undefined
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
  /**
   * Starts `work`. An open transaction's commit waits for it, and fails if it does, so the caller can ignore the
   * result.
   */
  readonly [JOIN]?: (work: JoinedWork) => Promise<void>
}
