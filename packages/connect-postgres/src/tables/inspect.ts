// Where the catalog shows only that a table has a new partition or a new file, the transaction ids of its rows show
// whether they have passed the log. Each partition and each file is inspected once, through the captured table, because
// the source needs no privileges on partitions.

import { RetriableError } from '@odradek/connect'
import { sqlName } from '../catalog.ts'
import { SqlError, type Text } from '../database.ts'
import type { Session } from '../session.ts'
import { catchDenial } from '../snapshots/unreadable.ts'
import type { Partition, TableFacts } from './facts.ts'
import type { TableShape } from './shape.ts'

/** The rows of a rewrite, or of the transaction that created a table, are at the start of the file. */
const FIRST_ROWS_MAX = 1000

const RECENT_ROWS = 'has an attached partition with only recent rows. If it was not attached empty'

/** The transaction and the command number that wrote a catalog row. */
interface Evidence {
  readonly transaction: string
  readonly command: string
  /** Whether the source can read all rows of the table, including their system columns. */
  readonly isReadable: boolean
}

interface PartitionEvidence extends Evidence {
  readonly id: number
  readonly isCreatedTogether: boolean
  readonly isOnStandby: boolean
  /** The command number that created the partition. */
  readonly creation: string
  /** A condition on the rows of the captured table. */
  readonly bounds: string
}

const EVIDENCE = (row: string): string => `${row}.xmin::text AS transaction, ${row}.cmin::text AS command,
  has_table_privilege(c.oid, 'SELECT') AND has_schema_privilege(c.relnamespace, 'USAGE') AND NOT row_security_active(c.oid) AS "isReadable"`

/** Conditions on a row, for a transaction in $1 and a command number in $2. Frozen rows keep their ids, which may have wrapped around. */
const IS_FROM_EARLIER_COMMAND = '(xmin = $1::xid AND cmin::text::int8 < $2)'
/** A standby has 0 for most command numbers. */
const IS_FROM_SAME_COMMAND = '(xmin = $1::xid AND cmin::text::int8 = $2 AND $2 > 0)'
const IS_FROM_EARLIER_TRANSACTION = 'age(xmin) NOT BETWEEN 0 AND age($1::xid)'

/** The partitions in $2 that are not empty. */
const PARTITIONS = `
  SELECT inhrelid::int8 AS id, ${EVIDENCE('i')}, i.xmin = creation.xmin AS "isCreatedTogether", creation.cmin::text AS creation,
    coalesce(pg_get_partition_constraintdef(inhrelid), 'true') AS bounds, pg_is_in_recovery() AS "isOnStandby"
  FROM pg_class c, pg_inherits i JOIN pg_attribute creation ON attrelid = inhrelid AND attname = 'ctid'
  WHERE c.oid = $1 AND inhrelid = ANY ($2::oid[]) AND EXISTS (SELECT FROM pg_partition_tree(inhrelid) WHERE pg_relation_size(relid) > 0)`

/** ATTACH PARTITION updates every column. A column that is as old as its table therefore proves PARTITION OF, except on a standby. */
const ATTACHED_PARTITIONS = `${PARTITIONS} AND NOT (NOT pg_is_in_recovery() AND i.xmin = creation.xmin AND EXISTS (
  SELECT FROM pg_attribute a WHERE a.attrelid = inhrelid AND a.attnum > 0 AND a.xmin = creation.xmin AND a.cmin = creation.cmin))`

/**
 * ALTER TABLE creates a TOAST table and links it in one transaction. VACUUM FULL and TRUNCATE keep the TOAST table, and
 * pg_repack links it later.
 */
const FILE = `
  SELECT ${EVIDENCE('c')},
    (SELECT a.xmin::text FROM pg_attribute a JOIN pg_depend d ON classid = 'pg_class'::regclass AND objid = attrelid AND d.xmin = a.xmin
     WHERE attrelid = c.reltoastrelid AND attname = 'ctid' LIMIT 1) AS "toastCreatedBy",
    (SELECT ARRAY[x.xmin::text, x.cmin::text] FROM pg_index JOIN pg_class x ON x.oid = indexrelid
     WHERE indrelid = c.oid AND x.relfilenode <> x.oid LIMIT 1) AS "indexRebuiltBy"
  FROM pg_class c WHERE c.oid = $1`

/** The id of the oldest running transaction, in the 32 bits that rows have. */
export async function readHorizon({ database }: Session): Promise<string> {
  const [[id]] = await database.query('SELECT pg_snapshot_xmin(pg_current_snapshot())::xid')
  return String(id)
}

/** Adds `hasBroughtRows` and `hasKeptRows` to partitions, and `doubt` to the table. `horizon` is that of the position. */
export async function inspectTable(
  session: Session,
  table: TableFacts,
  known: TableShape,
  horizon: string | undefined
): Promise<TableFacts> {
  if (table.isPartitioned) {
    const inspected = await inspectNewPartitions(session, table, known)
    return horizon === undefined ? inspected : await inspectNewFiles(session, inspected, known, horizon)
  }

  // PostgreSQL refuses SET UNLOGGED for a table that a publication lists.
  const isListed = table.mark !== String(table.id)
  if (isListed || table.file === known.file || !(await isRewritten(session, table, known))) return table
  return { ...table, doubt: 'was rewritten by ALTER TABLE. If it was unlogged for a while' }
}

async function inspectNewPartitions(session: Session, table: TableFacts, known: TableShape): Promise<TableFacts> {
  const knownIds = new Set(known.partitions.map(({ id }) => id))
  const added = table.partitions.filter(({ id }) => !knownIds.has(id))
  let doubt: string | undefined
  for (const partition of await readPartitions(session, ATTACHED_PARTITIONS, table, added)) {
    const { id, bounds, isCreatedTogether, transaction, command } = partition
    if (isCreatedTogether && partition.isOnStandby) {
      if (partition.isReadable && (await hasRowsOfAttachment(session, table, partition))) doubt = RECENT_ROWS
      continue
    }

    const rows = `${sqlName(table)} WHERE (${bounds}) AND (${IS_FROM_EARLIER_TRANSACTION} OR ${IS_FROM_EARLIER_COMMAND})`
    // A transaction that wrote before the attachment may have filled the table under a savepoint, which has a later id.
    const mayHideRows = !partition.isReadable || partition.isOnStandby || command !== '0'
    const hasBroughtRows =
      (mayHideRows && !isCreatedTogether) ||
      (partition.isReadable && (await hasRows(session, rows, [transaction, command])))
    if (hasBroughtRows) return withFinding(table, id, { hasBroughtRows })

    // Ids follow the start of transactions, so a row with a later id may have been committed before the attachment.
    if (!isCreatedTogether || !partition.isReadable || (await mayHaveSavepointRows(session, table, partition)))
      doubt = RECENT_ROWS
  }
  return { ...table, doubt }
}

/** Without command numbers, a row of the attaching transaction may precede or follow the attachment. */
function hasRowsOfAttachment(session: Session, table: TableFacts, partition: PartitionEvidence): Promise<boolean> {
  const first = `(SELECT xmin FROM ${sqlName(table)} WHERE (${partition.bounds}) LIMIT ${FIRST_ROWS_MAX}) first`
  return hasRows(session, `${first} WHERE xmin = $1::xid`, [partition.transaction])
}

/**
 * A row that was written under a savepoint has an id of its own, like a row of a later transaction. Its command number
 * lies between the creation and the attachment. A later transaction can fit too, so only the first row is tested.
 */
function mayHaveSavepointRows(session: Session, table: TableFacts, partition: PartitionEvidence): Promise<boolean> {
  const { bounds, transaction, creation, command } = partition
  const first = `(SELECT xmin, cmin FROM ${sqlName(table)} WHERE (${bounds}) AND ctid = '(0,1)') first`
  const rows = `${first} WHERE xmin <> $1::xid AND cmin::text::int8 > $2 AND cmin::text::int8 < $3`
  return hasRows(session, rows, [transaction, creation, command])
}

/** VACUUM FULL and CLUSTER keep the ids of rows. After TRUNCATE or ALTER TABLE, no row is older than the last poll. */
async function inspectNewFiles(
  session: Session,
  start: TableFacts,
  known: TableShape,
  horizon: string
): Promise<TableFacts> {
  const files = new Map(known.partitions.map(({ id, file }) => [id, file]))
  const moved = start.partitions.filter(({ id, file }) => file !== (files.get(id) ?? file))
  let table = start
  for (const partition of await readPartitions(session, PARTITIONS, table, moved)) {
    const rows = `${sqlName(table)} WHERE (${partition.bounds}) AND ${IS_FROM_EARLIER_TRANSACTION}`
    if (partition.isReadable && (await hasRows(session, rows, [horizon])))
      table = withFinding(table, partition.id, { hasKeptRows: true })
  }
  return table
}

/** `isReadable` of the result is whether the partition's rows can be inspected. */
async function readPartitions(
  session: Session,
  text: string,
  table: TableFacts,
  partitions: readonly Partition[]
): Promise<PartitionEvidence[]> {
  if (partitions.length === 0) return []

  const { database } = session
  const ids = `{${partitions.map(({ id }) => id).join()}}`
  const found: PartitionEvidence[] = []
  for (const partition of await database.objects<PartitionEvidence>(text, [String(table.id), ids])) {
    // The bounds may name a type or a function that the role may not use.
    const probe = () => hasRows(session, `${sqlName(table)} WHERE (${partition.bounds})`, [])
    const isReadable = canSelect(table, partition) && !((await catchDenial(database, probe)) instanceof SqlError)
    found.push({ ...partition, isReadable })
  }
  return found
}

/** PostgreSQL cannot prune by the bounds of a hash partition, and a query must not reach a foreign server. */
const canSelect = (table: TableFacts, { isReadable, bounds }: PartitionEvidence): boolean =>
  isReadable && !table.hasUnloggedPartition && !bounds.includes('satisfies_hash_partition(')

const withFinding = (table: TableFacts, id: number, finding: Partial<Partition>): TableFacts => ({
  ...table,
  partitions: table.partitions.map((partition) => (partition.id === id ? { ...partition, ...finding } : partition))
})

/** Whether ALTER TABLE has rewritten the table without altering a column. */
async function isRewritten(session: Session, table: TableFacts, known: TableShape): Promise<boolean> {
  type File = Evidence & { toastCreatedBy: Text; indexRebuiltBy: [transaction: string, command: string] | null }
  const [file] = await session.database.objects<File | undefined>(FILE, [String(table.id)])
  if (file === undefined) return false

  const usesToast = Boolean(table.toast) && known.toast !== undefined
  const transaction = usesToast ? file.toastCreatedBy : file.transaction
  if (transaction === null || table.columns.some(({ alteredBy }) => alteredBy === transaction)) return false
  if (usesToast) return table.toast !== known.toast

  const firstRows = `(SELECT xmin, cmin FROM ${sqlName(table)} LIMIT ${FIRST_ROWS_MAX}) first`
  if (!file.isReadable) return false
  if (await hasRows(session, `${firstRows} WHERE ${IS_FROM_SAME_COMMAND}`, [transaction, file.command])) return true

  // A later GRANT overwrites the table's version, but not that of an index which the rewrite built after the rows.
  const index = file.indexRebuiltBy
  if (index === null || index[0] === transaction || table.columns.some(({ alteredBy }) => alteredBy === index[0]))
    return false
  return await hasRows(session, `${firstRows} WHERE ${IS_FROM_EARLIER_COMMAND}`, index)
}

async function hasRows({ database }: Session, from: string, values: readonly Text[]): Promise<boolean> {
  const rows = await database.query(`SELECT FROM ${from} LIMIT 1`, values).catch((error) => {
    // The table or a column was dropped or renamed after the catalog was read.
    const isOutdated = error instanceof SqlError && ['42P01', '42703'].includes(error.state)
    throw isOutdated ? new RetriableError(error.message) : error
  })
  return rows.length > 0
}
