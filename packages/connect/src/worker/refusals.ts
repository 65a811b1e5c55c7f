// The source partitions of a task that wait behind a refused record, for a source that goes on with its others.

import { KafkaError } from '@odradek/client'
import type { Refusal, SourceRecord } from '../connector.ts'
import { partitionText } from '../offsets/offset-store.ts'

const OF_RECORD_OR_TOPIC: ReadonlySet<string> = new Set([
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
  /** The partitions that their source has not resumed, by the keys of `noteOffsets`. */
  readonly #waiting = new Set<string>()
  /** Those, and the ones that were resumed while the current group is sent: its records were read before that. */
  #dropped = new Set<string>()

  /** Called before a group of records is sent. */
  beginGroup(): void {
    if (this.#dropped.size > 0) this.#dropped = new Set(this.#waiting)
  }

  /** The partitions whose records and offsets in the current group are dropped. */
  get partitions(): ReadonlySet<string> {
    return this.#dropped
  }

  /** The source takes over errors that concern only a record or its topic. */
  handles(error: unknown): error is KafkaError {
    return this.listener !== undefined && error instanceof KafkaError && OF_RECORD_OR_TOPIC.has(error.code)
  }

  drops({ partition }: SourceRecord): boolean {
    return this.#dropped.size > 0 && this.#dropped.has(partitionText(partition))
  }

  /** Returns the key of the record's partition, whose unstored offsets the caller drops. */
  add(record: SourceRecord, error: Error | undefined): string {
    const key = partitionText(record.partition)
    this.#waiting.add(key)
    this.#dropped.add(key)
    this.listener?.({ record, error, resume: () => void this.#waiting.delete(key) })
    return key
  }
}
