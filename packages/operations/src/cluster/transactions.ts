// Transactions of the cluster, open ones first, because they block read_committed consumers.
import { topicPartitionKey } from '@odradek/base'
import type { ProducerState } from '@odradek/client'
import { Refusal } from '../refusal.ts'
import type { Clients, Partition } from './clients.ts'
import { readPartitions } from './partitions.ts'

export interface TransactionRow {
  readonly transactionalId: string
  readonly state: string
  readonly producerId: number
  /** Epoch milliseconds. Undefined if no transaction is open. */
  readonly openSince: number | undefined
  readonly partitions: readonly string[]
}

export interface TransactionList {
  readonly transactions: readonly TransactionRow[]
  /** The number of transactional ids in the cluster. */
  readonly total: number
}

const LISTED_MAX = 200

export async function listTransactions({ admin }: Clients): Promise<TransactionList> {
  const all = (await admin.listTransactions()).toSorted(
    (a, b) => Number(isOpen(b)) - Number(isOpen(a)) || (a.transactionalId < b.transactionalId ? -1 : 1)
  )
  const listed = all.slice(0, LISTED_MAX)
  const { values } = await admin
    .describeTransactions(listed.filter(isOpen).map(({ transactionalId }) => transactionalId))
    .outcomes()
  const transactions = listed.map(({ transactionalId, state, producerId }) => {
    const described = values.get(transactionalId)
    const partitions = (described?.topicPartitions ?? []).map(({ topic, partition }) => `${topic}-${partition}`)
    return { transactionalId, state, producerId, openSince: described?.transactionStartTimeMs, partitions }
  })
  return { transactions, total: all.length }
}

const isOpen = ({ state }: { readonly state: string }): boolean => state === 'Ongoing'

/** Rejects an unknown transactional id first, because fencing its producer would create it. */
export async function abortTransaction({ admin }: Clients, transactionalId: string): Promise<void> {
  await admin.describeTransactions([transactionalId])
  await admin.forceTerminateTransaction(transactionalId)
}

export type ProducerRow = ProducerState & { readonly partition: number }

/**
 * The idempotent and transactional producers that a topic's partitions track. Producers with an open transaction come
 * first.
 */
export async function listProducers({ admin }: Clients, topic: string): Promise<ProducerRow[]> {
  const partitions = (await readPartitions(admin, topic)).map(({ partition }) => ({ topic, partition }))
  const found = await admin.describeProducers(partitions)
  const isIdle = (one: ProducerState): number => Number(one.currentTransactionStartOffset === undefined)
  return partitions
    .flatMap((one) =>
      (found.get(topicPartitionKey(one)) ?? []).map((producer) => ({ ...producer, partition: one.partition }))
    )
    .sort((a, b) => isIdle(a) - isIdle(b) || b.lastTimestamp - a.lastTimestamp)
    .slice(0, LISTED_MAX)
}

/**
 * Aborts a hanging transaction in one partition. Rejects a transaction that a coordinator knows, because its other
 * partitions could still commit.
 */
export async function abortHanging({ admin }: Clients, at: Partition & { readonly offset: number }): Promise<void> {
  const one = { topic: at.topic, partition: at.partition }
  const producer = (await admin.describeProducers([one]))
    .get(topicPartitionKey(one))
    ?.find((each) => each.currentTransactionStartOffset === at.offset)
  if (producer === undefined)
    throw new Refusal('NOT_FOUND', `No open transaction begins at offset ${at.offset} of ${topicPartitionKey(one)}`)
  const { producerId, producerEpoch, coordinatorEpoch = -1 } = producer
  const ids = (await admin.listTransactions({ producerIds: [producerId] })).map(
    ({ transactionalId }) => transactionalId
  )
  for (const [id, { topicPartitions }] of await admin.describeTransactions(ids)) {
    if (topicPartitions.some((each) => topicPartitionKey(each) === topicPartitionKey(one))) {
      throw new Refusal(
        'CONFLICT',
        `This transaction is not hanging: its coordinator knows it as ${id}. Abort the whole transaction on the Transactions page`
      )
    }
  }
  await admin.abortTransaction({ ...one, producerId, producerEpoch, coordinatorEpoch })
}
