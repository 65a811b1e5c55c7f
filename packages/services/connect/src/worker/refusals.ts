// Tracks the source partitions that are blocked by a rejected record, so that the source can continue with its other
// partitions.

import { KafkaError } from '@odradek/client'
import type { Refusal, SourceRecord } from '../connector.ts'
import { partitionText } from '../offsets/offset-store.ts'

const RECORD_OR_TOPIC_ERRORS: ReadonlySet<string> = new Set([
  'INVALID_RECORD',
  'INVALID_TIMESTAMP',
  'MESSAGE_TOO_LARGE',
  'RECORD_LIST_TOO_LARGE',
  'INVALID_TOPIC_EXCEPTION',
  'TOPIC_AUTHORIZATION_FAILED',
  'POLICY_VIOLATION'
])

export class Refusals {
  listener: ((refusal: Refusal) => void) | undefined
  /** The partitions that the source has not resumed yet, by `partitionText`. */
  readonly #waiting = new Set<string>()
  /**
   * The blocked partitions, plus any resumed while the current batch is being sent, since that batch was read before
   * the resume.
   */
  #dropped = new Set<string>()

  /** Called before a batch of records is sent. */
  beginGroup(): void {
    if (this.#dropped.size > 0) this.#dropped = new Set(this.#waiting)
  }

  /** The partitions whose records and offsets in the current batch are dropped. */
  get partitions(): ReadonlySet<string> {
    return this.#dropped
  }

  /** Whether the source's listener handles the error, which must concern only a record or its topic. */
  handles(error: unknown): error is KafkaError {
    return this.listener !== undefined && error instanceof KafkaError && RECORD_OR_TOPIC_ERRORS.has(error.code)
  }

  drops({ partition }: SourceRecord): boolean {
    return this.#dropped.size > 0 && this.#dropped.has(partitionText(partition))
  }

  /** Blocks the record's partition and returns its key. The caller must drop that partition's unstored offsets. */
  add(record: SourceRecord, error: Error | undefined): string {
    const key = partitionText(record.partition)
    this.#waiting.add(key)
    this.#dropped.add(key)
    this.listener?.({ record, error, resume: () => void this.#waiting.delete(key) })
    return key
  }
}
