// What the offset remembers of each table, so that a later look at the catalog shows whether rows have changed outside
// of the log. It is in each offset, so it has only numbers and short hashes:
//
//   NAME:ID:ROWS:FILE:COLUMNS:KEY:KEY_NUMBERS:NAMES:LAST_COLUMN:NEWEST_ID:HAS_FORMER_NAMES:OWED:GENERATED:TOPIC_ID,…

import { hash } from 'node:crypto'
import type { ColumnFacts, TableFacts } from './table-facts.ts'

/**
 * How a topic differs from its table: not at all, in the values of rows, or also by rows that the table no longer has.
 */
export const Drift = { NONE: 0, VALUES: 1, ROWS: 2 } as const
export type Drift = (typeof Drift)[keyof typeof Drift]

const NEW_TOPIC = 'has a topic that was deleted and created again'

export interface TableVersion {
  readonly id: number
  /**
   * The table's entry in the publication, and its partitions with their files. Empty while the table is not captured.
   */
  readonly rows: string
  readonly file: number
  /** The transactions that have last altered the columns, and those of the columns that identify a row. */
  readonly columns: string
  readonly key: string
  readonly keyNumbers: string
  /** The names of the columns and the labels of their enums. */
  readonly names: string
  /** Later columns, partitions and labels have higher numbers and ids. */
  readonly lastColumn: number
  readonly newestId: number
  /** Whether a column was dropped or renamed, whose values copies may still have under its name. */
  readonly hasFormerNames: boolean
  /** What no snapshot has made up for yet. */
  readonly owed: Drift
  /** The names of the generated columns. Empty without any. */
  readonly generated: string
  /** Empty until the topic has been seen. */
  readonly topicId: string
}

/** By the digest of the table's name and topic. */
export type TableVersions = Map<string, TableVersion>

export const digest = (parts: unknown, length = 5): string =>
  hash('sha256', JSON.stringify(parts), 'base64url').slice(0, length)

export function parseVersions(text: string | undefined): TableVersions {
  const versions: TableVersions = new Map()
  for (const entry of text ? text.split(',') : []) {
    const [name, id, rows, file, columns, key, keyNumbers, names, lastColumn, newestId, ...rest] = entry.split(':')
    const [former, owed, generated = '', topicId = ''] = rest
    const numbers = { id: Number(id), file: Number(file), lastColumn: Number(lastColumn), newestId: Number(newestId) }
    const digests = { rows, columns, key, keyNumbers, names, generated, topicId }
    versions.set(name, { ...numbers, ...digests, hasFormerNames: former === '1', owed: Number(owed) as Drift })
  }
  return versions
}

export function formatVersions(versions: TableVersions): string {
  return Array.from(versions, ([name, version]) => {
    const { id, rows, file, columns, key, keyNumbers, names, lastColumn, newestId, hasFormerNames, owed } = version
    return [
      name,
      id,
      rows,
      file,
      columns,
      key,
      keyNumbers,
      names,
      lastColumn,
      newestId,
      Number(hasFormerNames),
      owed,
      version.generated,
      version.topicId
    ].join(':')
  }).join()
}

/** With a key of message.key.columns, any column may identify a row. */
function keyColumns({ columns }: TableFacts, hasCustomKey: boolean): readonly ColumnFacts[] {
  return columns.filter(({ isUnique }) => isUnique || hasCustomKey)
}

/** With `earlier` the hashes leave out the columns, partitions and labels that were added since. */
function toVersion(table: TableFacts, hasCustomKey: boolean, earlier?: TableVersion): TableVersion {
  const ids = [
    ...table.partitions.map(({ id }) => id),
    ...table.columns.flatMap(({ labels }) => labels.map(([id]) => id))
  ]
  const newestId = earlier?.newestId ?? ids.reduce((a, b) => Math.max(a, b), 0)
  const lastColumn = earlier?.lastColumn ?? table.lastColumn

  const partitions = table.partitions.filter(({ id }) => id <= newestId).map(({ id, file }) => [id, file])
  const names = table.columns
    .filter(({ number }) => number <= lastColumn)
    .map(({ number, name, labels }) => [number, name, labels.filter(([id]) => id <= newestId)])
  const alterations = (columns: readonly ColumnFacts[]) => columns.map(({ number, alteredBy }) => [number, alteredBy])
  return {
    id: table.id,
    rows: digest([table.mark, partitions]),
    file: table.file,
    columns: digest(alterations(table.columns)),
    key: digest(alterations(keyColumns(table, hasCustomKey))),
    keyNumbers: digest(keyColumns(table, hasCustomKey).map(({ number }) => number)),
    names: digest(names),
    lastColumn,
    newestId,
    hasFormerNames: false,
    owed: Drift.NONE,
    generated: table.generatedNames.length === 0 ? '' : digest(table.generatedNames),
    topicId: table.topicId === undefined ? '' : digest(table.topicId)
  }
}

/** The version to remember after a look at the table. */
export function nextVersion(table: TableFacts, hasCustomKey: boolean, earlier: TableVersion | undefined): TableVersion {
  const hasFormerNames =
    earlier !== undefined && (earlier.hasFormerNames || toVersion(table, hasCustomKey, earlier).names !== earlier.names)
  const present = toVersion(table, hasCustomKey)
  return { ...present, hasFormerNames, topicId: present.topicId || (earlier?.topicId ?? '') }
}

/** What has happened to the table since `earlier`. In doubt rows have changed: a snapshot too many only costs time. */
export function findDrift(
  table: TableFacts,
  { hasCustomKey, canTruncate }: { hasCustomKey: boolean; canTruncate: boolean },
  earlier: TableVersion
): { drift: Drift; cause: string } | undefined {
  const present = toVersion(table, hasCustomKey, earlier)
  const newPartitions = table.partitions.filter(({ id }) => id > earlier.newestId)
  if (present.id !== earlier.id) return { drift: Drift.ROWS, cause: 'was replaced by another table' }
  if (earlier.rows === '') return { drift: Drift.ROWS, cause: 'was not captured for a while' }
  if (present.rows !== earlier.rows || newPartitions.some(({ id, file }) => file !== id)) {
    const cause = table.isPartitioned
      ? 'has a partition that was truncated, rewritten or removed, or was published anew'
      : 'was published anew'
    return { drift: Drift.ROWS, cause }
  }

  // No record overwrites the values that copies have under the name of a generated column.
  const hasOtherGenerated = present.generated !== '' && present.generated !== earlier.generated
  if (hasOtherGenerated && (earlier.hasFormerNames || present.names !== earlier.names))
    return { drift: Drift.ROWS, cause: 'has a generated column, which may have a former name' }

  // A topic from a backup may have rows that are gone. An empty one needs only the snapshot.
  const hasNewTopic = present.topicId !== '' && earlier.topicId !== '' && present.topicId !== earlier.topicId
  if (hasNewTopic && canTruncate) return { drift: Drift.ROWS, cause: NEW_TOPIC }

  const isFilled = ({ name, hasFilledRows }: ColumnFacts): boolean =>
    hasFilledRows || table.partitions.some(({ filledColumns }) => filledColumns.includes(name))
  const newColumns = table.columns.filter(({ number }) => number > earlier.lastColumn)
  const isRewritten = present.file !== earlier.file && present.columns !== earlier.columns
  let cause: string
  if (isRewritten) cause = 'was rewritten by ALTER TABLE'
  else if (present.names !== earlier.names)
    cause = 'has a dropped or renamed column, or a changed enum or composite type'
  else if (newColumns.some(isFilled)) cause = 'has a new column with a default'
  else if (newColumns.length > 0 && earlier.hasFormerNames) cause = 'has a new column, which may have a former name'
  else if (newPartitions.some(({ hasBroughtRows }) => hasBroughtRows)) cause = 'has an attached partition with rows'
  else if (hasNewTopic) cause = NEW_TOPIC
  else return undefined

  // Without a key, the rows of a snapshot replace no earlier ones.
  if (!hasCustomKey && !table.columns.some(({ isUnique }) => isUnique)) return { drift: Drift.ROWS, cause }

  const hasRenamedLabel =
    present.names !== earlier.names &&
    present.columns === earlier.columns &&
    keyColumns(table, hasCustomKey).some(({ labels }) => labels.length > 0)
  const mayHaveOtherKeys =
    (isRewritten && present.key !== earlier.key) || present.keyNumbers !== earlier.keyNumbers || hasRenamedLabel
  return mayHaveOtherKeys
    ? { drift: Drift.ROWS, cause: `${cause}, which may have changed its keys` }
    : { drift: Drift.VALUES, cause }
}
