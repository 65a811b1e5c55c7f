// Transactions of the cluster, open ones first, because they block read_committed consumers.
import { OdradekError, TRANSACTION_STATE_TOPIC, topicPartitionKey } from '@odradek/base'
import type { Admin, CallOptions, KeyedResult, ProducerState, TransactionDescription } from '@odradek/client'
import { BRIEFLY } from '../briefly.ts'
import { Refusal } from '../refusal.ts'
import type { Clients, Partition } from './clients.ts'
import { readPartitions } from './partitions.ts'
import { seesAllTransactions } from './whole-lists.ts'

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
/** The time that a coordinator gets to end a transaction after its timeout. */
const GRACE_MS = 60_000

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
export async function abortTransaction({ admin }: Clients, transactionalId: string, openSince?: number): Promise<void> {
  const [now] = (await admin.describeTransactions([transactionalId])).values()
  if (openSince !== undefined && !(isOpen(now) && now.transactionStartTimeMs === openSince))
    throw new Refusal('CONFLICT', 'Nothing was changed: that transaction has ended')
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

type ListScope = CallOptions & { readonly brokerIds?: readonly number[] | undefined }

/** `undescribed` has the producer ids of transactions that were listed, but could not be described. */
export async function listOpenTransactions(
  admin: Admin,
  scope: ListScope & { readonly producerIds?: readonly number[]; readonly durationMs?: number }
): Promise<{ described: TransactionDescription[]; undescribed: number[] }> {
  const states = ['Ongoing', 'PrepareCommit', 'PrepareAbort'] as const
  const listed = await admin.listTransactions({ ...scope, states })
  const ids = listed.map(({ transactionalId }) => transactionalId)
  const { values } = await admin.describeTransactions(ids, { timeoutMs: scope.timeoutMs }).outcomes()
  const undescribed = listed.filter((one) => !values.has(one.transactionalId)).map((one) => one.producerId)
  return { described: [...values.values()], undescribed }
}

/** The ids of the transactions that are past their timeout, by the clock of their coordinator. */
export async function findOverdue(
  { admin, world }: Pick<Clients, 'admin' | 'world'>,
  open: readonly TransactionDescription[],
  scope: ListScope
): Promise<string[]> {
  const olderThan = async (durationMs: number, some: readonly TransactionDescription[]) => {
    if (some.length === 0) return []
    try {
      const listed = await admin.listTransactions({
        ...scope,
        durationMs,
        producerIds: some.map((one) => one.producerId)
      })
      const ids = new Set(
        listed.filter(({ state }) => /^(Ongoing|Prepare)/.test(state)).map((one) => one.transactionalId)
      )
      return some.filter(({ transactionalId }) => ids.has(transactionalId))
    } catch (error) {
      if (!(error instanceof OdradekError) || error.code !== 'UNSUPPORTED_VERSION') throw error
      // Apache Kafka has this filter since 3.8.
      const now = world.clock.now()
      return some.filter(({ transactionStartTimeMs = now }) => now - transactionStartTimeMs > durationMs)
    }
  }

  const overdue: TransactionDescription[] = []
  const byTimeout = Map.groupBy(await olderThan(GRACE_MS, open), (one) => one.transactionTimeoutMs)
  for (const [timeoutMs, some] of byTimeout) overdue.push(...(await olderThan(timeoutMs + GRACE_MS, some)))
  return overdue.map(({ transactionalId }) => transactionalId)
}

export interface OpenTransaction extends Partition {
  readonly producer: ProducerState
}

export interface InspectedTransaction extends OpenTransaction {
  /**
   * - `ended`: it is no longer open.
   * - `known`: a coordinator knows it, as `transactionalId` if that could be read.
   * - `young`: no coordinator lists it, but the lists may be incomplete, and it is not older than a timeout can be.
   * - `unproven`: the same, but its leader does not report its age.
   */
  readonly verdict: 'hanging' | 'ended' | 'known' | 'young' | 'unproven'
  readonly transactionalId?: string | undefined
}

/**
 * Decides which of the transactions hang. They must have been seen open before this call: a correct producer registers
 * a partition before it writes, so a transaction that is open before and after the coordinators are asked is known to
 * one of them.
 */
export async function inspectTransactions(
  admin: Admin,
  open: readonly OpenTransaction[],
  scope: ListScope = {}
): Promise<InspectedTransaction[]> {
  if (open.length === 0) return []
  const partitions = open.map(({ topic, partition }) => ({ topic, partition }))

  const epochs = await readCoordinatorEpochs(admin)
  const producerIds = [...new Set(open.map(({ producer }) => producer.producerId))]
  const { described, undescribed } = await listOpenTransactions(admin, { ...scope, producerIds })
  const known = new Map(
    described.flatMap(({ producerId, transactionalId, topicPartitions }) =>
      topicPartitions.map((at) => [`${producerId} ${topicPartitionKey(at)}`, transactionalId] as const)
    )
  )
  const findId = (one: OpenTransaction) => known.get(`${one.producer.producerId} ${topicPartitionKey(one)}`)
  const isKnown = (one: OpenTransaction) => findId(one) !== undefined || undescribed.includes(one.producer.producerId)
  if (open.every(isKnown)) return open.map((one) => ({ ...one, verdict: 'known', transactionalId: findId(one) }))

  // A producer id has one transactional id, so ACLs hide nothing of a producer that is listed in any state.
  const visible = new Set((await admin.listTransactions({ ...scope, producerIds })).map((one) => one.producerId))
  const hasAskedAll = epochs !== undefined && epochs === (await readCoordinatorEpochs(admin))
  const isComplete = hasAskedAll && (epochs === '' || (await seesAllTransactions(admin)))
  const queries = partitions.map((one) => ({ ...one, spec: 'latest' as const, readers: [] }))
  const stable = await omitDeleted(admin.listOffsets(queries, { isolationLevel: 'read_committed' }))
  const after = await omitDeleted(admin.describeProducers(partitions))

  const judge = (one: OpenTransaction): InspectedTransaction['verdict'] => {
    const { producerId, currentTransactionStartOffset: startOffset = -1 } = one.producer
    const producer = after.get(topicPartitionKey(one))?.find((each) => each.producerId === producerId)
    if (producer?.currentTransactionStartOffset !== startOffset) return 'ended'
    if (isKnown(one)) return 'known'
    if (isComplete || (hasAskedAll && visible.has(producerId))) return 'hanging'

    const { offset = -1, unread } = stable.get(topicPartitionKey(one)) ?? {}
    if (unread === undefined) return 'unproven'
    return unread.isTransactionLate && startOffset <= offset ? 'hanging' : 'young'
  }
  return open.map((one) => ({ ...one, verdict: judge(one), transactionalId: findId(one) }))
}

/** Any other failure is thrown, because it is not evidence. */
async function omitDeleted<T>(result: KeyedResult<T>): Promise<ReadonlyMap<string, T>> {
  const { values, errors } = await result.outcomes()
  const failure = errors.values().find(({ code }) => code !== 'UNKNOWN_TOPIC_OR_PARTITION')
  if (failure !== undefined) throw failure
  return values
}

/** Changes when a coordinator moves, which can hide it from a listing. Empty without coordinators, and undefined if this user may not ask. */
async function readCoordinatorEpochs(admin: Admin): Promise<string | undefined> {
  const { values, errors } = await admin.describeTopics([TRANSACTION_STATE_TOPIC]).outcomes()
  const error = errors.get(TRANSACTION_STATE_TOPIC)
  if (error?.code === 'UNKNOWN_TOPIC_OR_PARTITION') return ''
  if (error?.code === 'TOPIC_AUTHORIZATION_FAILED') return undefined
  const partitions = values.get(TRANSACTION_STATE_TOPIC)?.partitions
  if (partitions === undefined) throw error

  const queries = partitions.map(({ partition }) => ({
    topic: TRANSACTION_STATE_TOPIC,
    partition,
    spec: 'latest' as const
  }))
  const ends = await admin.listOffsets(queries, BRIEFLY)
  const epochs = queries.map((one) => ends.get(topicPartitionKey(one))?.leaderEpoch)
  return epochs.includes(undefined) ? undefined : epochs.join()
}

export const UNPROVEN_REASON = `the coordinators' lists may be incomplete: all coordinators must be running, and this user needs the Describe permission on the cluster, on ${TRANSACTION_STATE_TOPIC} and on the producer's transactional id, or on all of them if that id has expired`

/**
 * Aborts a transaction in one partition, but only if it is proven to hang. Otherwise its producer could still commit
 * successfully, without the records of this partition.
 */
export async function abortHanging(
  { admin }: Pick<Clients, 'admin'>,
  at: Partition & { readonly offset: number }
): Promise<void> {
  const one = { topic: at.topic, partition: at.partition }
  const producer = (await admin.describeProducers([one]))
    .get(topicPartitionKey(one))
    ?.find((each) => each.currentTransactionStartOffset === at.offset)
  const inspected = producer && (await inspectTransactions(admin, [{ ...one, producer }])).at(0)

  if (inspected === undefined || inspected.verdict === 'ended')
    throw new Refusal('NOT_FOUND', `No open transaction begins at offset ${at.offset} of ${topicPartitionKey(one)}`)
  if (inspected.verdict === 'known') {
    throw new Refusal(
      'CONFLICT',
      `This transaction is not hanging: its coordinator knows it as ${inspected.transactionalId ?? 'an open transaction'}. Abort the whole transaction on the Transactions page, or with kafka-transactions forceTerminateTransaction`
    )
  }
  if (inspected.verdict !== 'hanging') {
    const otherwise =
      inspected.verdict === 'young'
        ? 'when the transaction has been open for 5 minutes longer than transaction.max.timeout.ms'
        : 'stop its producer and use kafka-transactions abort without --if-hanging, which loses the records of a live transaction'
    throw new Refusal(
      'CONFLICT',
      `This transaction may not be hanging, because ${UNPROVEN_REASON}. Try again with these permissions, or ${otherwise}`
    )
  }

  const { producerId, producerEpoch, coordinatorEpoch = -1 } = inspected.producer
  await admin.abortTransaction({ ...one, producerId, producerEpoch, coordinatorEpoch })
}
