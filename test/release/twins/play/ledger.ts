// What was sent and what was handled. Each record's value is an id that depends only on the scenario:
// TOPIC/OCCASION/NUMBER.
import type { RowChange } from './lookups.ts'

export interface SentRecord {
  readonly topic: string
  readonly sentAtMs: number
  /** Absent for jobs and for the input of a source, and after the topic was deleted. */
  position?: { readonly partition: number; readonly offset: number }
  /** A later record has the same key, so compaction may remove this one. */
  isSuperseded?: boolean
}

export class Ledger {
  /** The records whose send was confirmed. */
  readonly sent = new Map<string, SentRecord>()
  /** The records whose send was reported as not done, and cancelled jobs. */
  readonly withdrawn = new Set<string>()
  /** The records of aborted transactions. */
  readonly aborted = new Set<string>()
  /** The partitions in which the group has had an offset. */
  readonly committedPartitions = new Set<string>()
  /** The last offsets that the group was seen to have, by topic and partition, unless the topic was deleted since. */
  readonly lastOffsets = new Map<string, number[]>()
  readonly handledCounts = new Map<string, number>()
  /** When each record was last handled. */
  readonly handledAtMs = new Map<string, number>()
  readonly attemptCounts = new Map<string, number>()
  /** The tickets of jobs, by the id of their record. */
  readonly tickets = new Map<string, string>()
  /** The expected contents of the table `ref`. */
  readonly table = new Map<string, string>()
  /** The history of each key of `table`. */
  readonly rowChanges = new Map<string, RowChange[]>()
  /** When each topic was last recreated. */
  readonly recreatedAtMs = new Map<string, number>()
  /** The file that a source connector reads. */
  readonly sourceLines: string[] = []
  /** The next offset of each partition, for programs that store offsets outside Kafka. */
  readonly storedOffsets = new Map<string, number>()
  /** The last config that Connect has accepted. A deployment sends only a changed one. */
  connectorConfig: string | undefined

  /** Without an id, the row is deleted. */
  setRow(key: string, id: string | undefined, atMs: number): void {
    if (id === undefined) this.table.delete(key)
    else this.table.set(key, id)
    this.rowChanges.set(key, [...(this.rowChanges.get(key) ?? []), { atMs, isPresent: id !== undefined }])
  }

  listUnhandled(): [id: string, record: SentRecord][] {
    return [...this.sent].filter(([id, { isSuperseded }]) => !isSuperseded && !this.handledCounts.has(id))
  }
}

export const parseId = (value: unknown): string => String(value).trim()

export function increment(counts: Map<string, number>, id: string): number {
  const count = (counts.get(id) ?? 0) + 1
  counts.set(id, count)
  return count
}
