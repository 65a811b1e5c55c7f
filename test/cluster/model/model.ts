// What the operator believes about the cluster and its backups. It shares no code with the product.
import assert from 'node:assert/strict'

export type Settings = Record<string, string>

export interface Row {
  readonly offset: number
  readonly key: string
  /** Null is a tombstone. */
  readonly value: string | null
}

export interface Topic {
  /** Tells a topic from an earlier one with its name. */
  readonly id: string
  replicationFactor: number
  /** The topic's own settings. */
  readonly settings: Settings
  readonly partitions: Row[][]
  /** The offsets of the group, by partition. */
  readonly positions: Record<number, number>
}

export interface State {
  readonly topics: Map<string, Topic>
  /** What topics inherit from the brokers, by the names that topics use. */
  readonly inherited: Settings
  /** The users who have an ACL and a quota. */
  readonly users: Set<string>
}

export interface Moment {
  readonly timeMs: number
  readonly state: State
}

export interface Backup extends Moment {
  readonly number: number
  /** The topics that it was asked to copy. */
  readonly copied: readonly string[]
  /** It was made with --topic. */
  readonly isSelection: boolean
  readonly excluded: readonly string[]
  /** A file that it may need was damaged after it had finished. */
  mayBeDamaged: boolean
  /** It has the last copy of records that the cluster has lost. */
  hasLostRecords?: boolean
}

export const GROUP = 'billing'
export const DAY_MS = 86_400_000

export const isCompacted = ({ settings }: Topic): boolean => settings['cleanup.policy'] === 'compact'

/** The rows that a reader can rely on: of a compacted topic, the last value of each key. */
export function lastingRows(topic: Topic, partition: number): Row[] {
  const rows = topic.partitions[partition] ?? []
  if (!isCompacted(topic)) return rows

  const last = new Map(rows.map((row) => [row.key, row]))
  return rows.filter((row) => row.value !== null && last.get(row.key) === row)
}

export function assertSameContents(name: string, { found, expected }: { found: Topic; expected: Topic }): void {
  const count = Math.max(found.partitions.length, expected.partitions.length)
  for (let partition = 0; partition < count; partition++) {
    const rows = { found: lastingRows(found, partition), expected: lastingRows(expected, partition) }
    assert.deepEqual(rows.found, rows.expected, `the records of ${name}-${partition}: ${JSON.stringify(rows)}`)
  }

  const positions = JSON.stringify({ found: found.positions, expected: expected.positions })
  assert.deepEqual(found.positions, expected.positions, `the positions in ${name}: ${positions}`)
}
