// The records with which a task maintains a changelog. Every release, and Java, can restore them.
import type { TopicPartition } from '@odradek/client'
import { noHeaders, type OutgoingRecord } from '../processor/record.ts'
import type { StreamTask } from '../processor/task.ts'
import { longBytes, readLong } from '../state/bytes.ts'
import type { SegmentedState } from '../state/segments.ts'
import type { ChangelogRecord } from '../state/state-store.ts'
import type { ChangelogTopic } from './changelog-topic.ts'

/** One partition of a changelog, with the running task that owns it. */
export interface OwnedChangelog extends TopicPartition {
  readonly task: StreamTask
  readonly state: SegmentedState
  readonly shared: ChangelogTopic
}

/** Records for one changelog that the brokers may reject. They are valid only within the commit that has taken them. */
export interface MaintenanceBatch {
  readonly changelog: OwnedChangelog
  readonly records: readonly OutgoingRecord[]
  /** `error` is the reason why not all records were written. */
  onDone(error: string | undefined): void
}

/** How long a task waits before it repeats rejected maintenance. */
export const RETRY_MS = 3_600_000
/** A valid key for window and session stores, with the time 0. */
const HEARTBEAT_KEY = Buffer.concat([Buffer.from('odradek.retention'), Buffer.alloc(16)])
const TIMESTAMP_HEADER = 'odradek.timestamp'

/** The default key belongs to no entry, so that only the record's timestamp has an effect. */
export function tombstone(
  { topic, partition }: TopicPartition,
  timestamp: number,
  key: Buffer = HEARTBEAT_KEY
): OutgoingRecord {
  return { topic, partition, key, value: null, timestamp, headers: noHeaders }
}

export function isHeartbeat({ key, value }: ChangelogRecord): boolean {
  return value === null && key.equals(HEARTBEAT_KEY)
}

/** For brokers that reject old timestamps. The timestamp of a value is part of the entry, so it moves to a header. */
export function withTimestamp(record: OutgoingRecord, timestamp: number): OutgoingRecord {
  if (record.value === null || record.timestamp === null || record.timestamp === timestamp)
    return { ...record, timestamp }
  const headers = [...record.headers, { key: TIMESTAMP_HEADER, value: longBytes(record.timestamp) }]
  return { ...record, timestamp, headers }
}

/** The reverse of `withTimestamp`. */
export function withOwnTimestamp(record: ChangelogRecord): ChangelogRecord {
  const last = record.headers.at(-1)
  if (last?.key !== TIMESTAMP_HEADER || last.value?.length !== 8) return record
  return { ...record, timestamp: readLong(last.value, 0), headers: record.headers.slice(0, -1) }
}
