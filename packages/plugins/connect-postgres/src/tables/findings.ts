// A table's partitions, and what a poll has found in its rows and files.

/** A transaction whose rows a poll has found. They have bypassed the log unless it has delivered as many. */
export interface Writer {
  readonly id: number
  readonly rowCount: number
}

export interface Partition {
  readonly id: number
  /** Equal to `id` until the partition is truncated or rewritten. */
  readonly file: number
  /** The transaction that last attached it. Absent in the offsets of earlier releases. */
  readonly attachedBy?: number
  /** Whether it is new, and had rows when it was attached. Only a poll inspects that. */
  readonly hasBroughtRows?: boolean
  /** Whether its new file has kept the rows of the former one, as after VACUUM FULL. Only a poll inspects that. */
  readonly hasKeptRows?: boolean
  /** Whether the log has delivered every row of its new file, as after TRUNCATE. Only a poll inspects that. */
  readonly hasOnlyLoggedRows?: boolean
  /** Whether it has had no pages at any poll, and no change in the log. The topic then has none of its rows. */
  readonly isEmpty?: boolean | undefined
  /** For a new partition. Never stored. */
  readonly writers?: readonly Writer[]
  /** For a new file that has only recent rows. Never stored. */
  readonly fileWriters?: readonly Writer[]
}

export interface Findings {
  /** Only the partitions whose changes the log attributes to this table. */
  readonly partitions: readonly Partition[]
  /** Whether ALTER TABLE has rewritten it without altering a column, as SET UNLOGGED does. Only a poll inspects that. */
  readonly isRewritten?: boolean
  /** Whether its new file began without rows, which the log must explain with a TRUNCATE. */
  readonly isEmptied?: boolean
  /** For a new file that has only recent rows. */
  readonly writers?: readonly Writer[]
}

/** Something that the settings select, but the log does not deliver. */
export interface Omission {
  /** Its name and its numbers, so that it is recognized after a rename, and after it was dropped and created again. */
  readonly ids: readonly string[]
  /** What is omitted, and how to include or exclude it. */
  readonly message: string
  /** Whether nothing is missing yet. */
  readonly isLatent?: boolean
}
