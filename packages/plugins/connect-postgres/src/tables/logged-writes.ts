// Remembers which recent transactions the stream has delivered, so that a poll can tell whether the rows that it finds
// have passed the log. It is kept only in memory. A write that it lacks counts as unlogged, so a restart, the size
// limit or a savepoint (whose rows have an id that the log omits) can cause a snapshot, but never a loss.

import type { Begin } from '../pgoutput.ts'
import type { Findings, Partition, Writer } from './findings.ts'

const TRANSACTIONS_MAX = 100_000

interface TableWrites {
  /** By transaction id: its position, and the number of rows that it has inserted or updated. */
  readonly transactions: Map<number, { readonly commitLsn: bigint; rowCount: number }>
  /** By the id of each new partition: the first transaction that changed it through this table. */
  readonly partitions: Map<number, Begin>
}

/** Transaction ids wrap around at 32 bits. */
const precedes = (id: number, horizon: string | undefined): boolean =>
  horizon === undefined || ((id - Number(horizon)) | 0) < 0

export class LoggedWrites {
  readonly #tables = new Map<number, TableWrites>()
  /** By table id: the last transaction that has truncated it. */
  readonly #truncates = new Map<number, number>()
  #transactionCount = 0

  /** Counts a new row. Unless `isWatched`, that is needed only while the table has a new partition. */
  onRow(tableId: number, { id, commitLsn }: Begin, isWatched: boolean): void {
    if (!isWatched && !this.#tables.get(tableId)?.partitions.size) return

    const { transactions } = this.#track(tableId)
    const known = transactions.get(id)
    if (known !== undefined) known.rowCount++
    else if (this.#transactionCount < TRANSACTIONS_MAX) {
      transactions.set(id, { commitLsn, rowCount: 1 })
      this.#transactionCount++
    }
  }

  onTruncate(tableIds: readonly number[], { id }: Begin): void {
    for (const tableId of tableIds) this.#truncates.set(tableId, id)
  }

  onNewPartition({ rootId, partitionId }: { rootId: number; partitionId: number }, transaction: Begin): void {
    const { partitions } = this.#track(rootId)
    if (!partitions.has(partitionId)) partitions.set(partitionId, transaction)
  }

  /** Turns the `writers` of a poll into findings. The stream must have reached the poll. */
  explain<Table extends Findings & { readonly id: number }>(table: Table): Table {
    const { writers = [] } = table
    const writes = this.#tables.get(table.id)
    const isLogged = ({ id, rowCount }: Writer, since = 0n): boolean => {
      const logged = writes?.transactions.get(id)
      return logged !== undefined && logged.commitLsn >= since && logged.rowCount >= rowCount
    }

    const partitions = table.partitions.map(({ writers: suspects = [], fileWriters, ...found }): Partition => {
      const partition = fileWriters?.every((writer) => isLogged(writer)) ? { ...found, hasOnlyLoggedRows: true } : found
      // A transaction that commits after the first logged change of a partition has not written to it before ATTACH,
      // because ATTACH waits for all writers.
      const first = writes?.partitions.get(partition.id)
      const isBrought = (writer: Writer): boolean => first === undefined || !isLogged(writer, first.commitLsn)
      if (suspects.some(isBrought)) return { ...partition, hasBroughtRows: true }
      return first !== undefined && partition.isEmpty ? { ...partition, isEmpty: undefined } : partition
    })
    const lacksTruncate = table.isEmptied === true && !this.#truncates.has(table.id)
    const lacksRows = !writers.every((writer) => isLogged(writer))
    return { ...table, partitions, isRewritten: table.isRewritten || lacksTruncate || lacksRows }
  }

  /** Forgets the transactions that had ended before the last applied poll. */
  forget(horizon: string | undefined): void {
    for (const [tableId, id] of this.#truncates) {
      if (precedes(id, horizon)) this.#truncates.delete(tableId)
    }
    for (const [tableId, { transactions, partitions }] of this.#tables) {
      for (const [id, first] of partitions) {
        if (precedes(first.id, horizon)) partitions.delete(id)
      }
      for (const id of transactions.keys()) {
        if (precedes(id, horizon) && transactions.delete(id)) this.#transactionCount--
      }
      if (partitions.size === 0 && transactions.size === 0) this.#tables.delete(tableId)
    }
  }

  #track(tableId: number): TableWrites {
    const known = this.#tables.get(tableId)
    if (known !== undefined) return known

    const writes = { transactions: new Map(), partitions: new Map() }
    this.#tables.set(tableId, writes)
    return writes
  }
}
