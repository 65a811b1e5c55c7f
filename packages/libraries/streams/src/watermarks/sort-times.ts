// A task that sorts a link must keep the order of each upstream task's records, but a record does not show which task
// wrote it. The writer therefore adds a header with a *sort time*: the highest timestamp that it has written to that
// link. Sort times never decrease within one writer, so a stable sort by them is a merge of the writers.
// Readers remove the header before any user code sees the record.
import { OPTIONAL_PREFIX } from '../processor/observed-time.ts'
import type { Origin, OutgoingRecord, RawRecord } from '../processor/record.ts'
import { longBytes, readLong } from '../state/bytes.ts'

const HEADER = 'odradek.sort-time'

/** Moves the header into `sortTime`. */
export function takeSortTime(record: RawRecord): RawRecord {
  const header = record.headers.at(-1)
  if (header?.key !== HEADER || header.value?.length !== 8) return record
  const { topic, topicId, partition, offset, timestamp, key, value } = record
  const headers = record.headers.slice(0, -1)
  return { topic, topicId, partition, offset, timestamp, key, value, headers, sortTime: readLong(header.value, 0) }
}

export function withSortTime(record: OutgoingRecord, sortTime: number | undefined): OutgoingRecord {
  if (sortTime === undefined) return record
  return { ...record, headers: [...record.headers, { key: HEADER, value: longBytes(sortTime) }] }
}

export function inheritedSortTime({ raw }: Origin): number | undefined {
  return raw !== undefined && 'sortTime' in raw ? raw.sortTime : undefined
}

/** The sort times of one task. They are committed with its offsets, so that they do not decrease after a restart. */
export class SortTimes {
  readonly #metadata: Map<string, number>
  /** The metadata key of each link. */
  readonly #keys: ReadonlyMap<string, string>

  constructor(links: readonly string[], metadata: Map<string, number>) {
    this.#metadata = metadata
    this.#keys = new Map(links.map((topic) => [topic, `${OPTIONAL_PREFIX}sort-${topic}`]))
  }

  get isUsed(): boolean {
    return this.#keys.size > 0
  }

  isNeededIn(topic: string): boolean {
    return this.#keys.has(topic)
  }

  /** Stream time is the limit, so that a record from the future does not delay the records that follow it. */
  next({ topic, timestamp }: OutgoingRecord, streamTime: number): number {
    const key = this.#keys.get(topic) as string
    const time = Math.max(this.#metadata.get(key) ?? -1, Math.min(timestamp ?? streamTime, streamTime))
    this.#metadata.set(key, time)
    return time
  }
}
