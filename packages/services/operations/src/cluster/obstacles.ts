// Finds what a lagging group is waiting on in each partition: its next record, or an open transaction.

import { topicPartitionKey } from '@odradek/base'
import { findFirstUnfinished } from '../queues/share-progress.ts'
import { createViewer, PREVIEW_BYTES, type RecordView, toPreview } from '../records/contents.ts'
import { readAll } from '../records/read.ts'
import type { Clients } from './clients.ts'
import type { GroupPartition } from './groups.ts'
import { listTransactions, type TransactionRow } from './transactions.ts'

export interface Obstacle extends GroupPartition {
  readonly record: RecordView | undefined
  /**
   * True if an open transaction blocks the remaining records. `transaction` is undefined if no coordinator reports it.
   */
  readonly isBlocked: boolean
  readonly transaction: TransactionRow | undefined
}

export const OBSTACLES_MAX = 10

/**
 * Inspects the partitions with the most lag. A partition with only markers and aborted records left has no obstacle.
 */
export async function findObstacles(
  clients: Clients,
  partitions: readonly GroupPartition[],
  signal: AbortSignal
): Promise<Obstacle[]> {
  const behind = partitions.filter(({ lag = 0, offset }) => lag > 0 && offset !== undefined)
  const worst = behind.sort((a, b) => (b.lag ?? 0) - (a.lag ?? 0)).slice(0, OBSTACLES_MAX)
  const wanted = worst.map(({ topic, partition }) => ({ topic, partition, spec: 'latest' as const }))
  const stable = await clients.admin.listOffsets(wanted, { isolationLevel: 'read_committed' }).outcomes()
  const found = await Promise.all(
    worst.map(async (one) => {
      const record = await nextRecord(clients, one, signal)
      const isOpen = (stable.values.get(topicPartitionKey(one))?.offset ?? Number.POSITIVE_INFINITY) < (one.end ?? 0)
      return { ...one, record, isBlocked: record === undefined && isOpen }
    })
  )
  const open = found.some(({ isBlocked }) => isBlocked)
    ? await listTransactions(clients).catch(() => undefined)
    : undefined
  const oldestFirst = open?.transactions.toSorted((a, b) => (a.openSince ?? 0) - (b.openSince ?? 0))
  return found
    .filter(({ record, isBlocked }) => record !== undefined || isBlocked)
    .map((one) => ({
      ...one,
      transaction: one.isBlocked
        ? oldestFirst?.find((each) => each.partitions.includes(topicPartitionKey(one)))
        : undefined
    }))
}

/** Like `findObstacles`, without the partitions whose first unfinished record is unknown. */
export async function findShareObstacles(
  clients: Clients,
  { groupId, partitions }: { readonly groupId: string; readonly partitions: readonly GroupPartition[] },
  signal: AbortSignal
): Promise<Obstacle[]> {
  const first = await findFirstUnfinished(clients.admin, groupId, new Set(partitions.map(({ topic }) => topic)))
  const positioned = partitions.map((one) => ({ ...one, offset: first.get(topicPartitionKey(one)) }))
  return await findObstacles(clients, positioned, signal)
}

async function nextRecord(
  clients: Clients,
  { topic, partition, offset = 0 }: GroupPartition,
  signal: AbortSignal
): Promise<RecordView | undefined> {
  for await (const record of readAll(clients, { topic, partition, from: { offset }, isCommittedOnly: true }, signal))
    return toPreview(await createViewer(topic, clients.decoder)(record, PREVIEW_BYTES))
  return undefined
}
