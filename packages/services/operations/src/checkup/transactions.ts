// Checks for transactions that block read_committed consumers: transactions past their timeout, and hanging
// transactions, which no coordinator knows.
import { TRANSACTION_STATE_TOPIC, topicPartitionKey } from '@odradek/base'
import type { PartitionInfo } from '@odradek/client'
import type { Clients } from '../cluster/clients.ts'
import {
  findOverdue,
  inspectTransactions,
  listOpenTransactions,
  type OpenTransaction,
  UNPROVEN_REASON
} from '../cluster/transactions.ts'
import type { RespondingPart } from './brokers.ts'
import { counted, createFinding, type Finding } from './finding.ts'

/** Only decides whether an unproven transaction is worth mentioning. */
const OLD_MS = 15 * 60_000

export async function transactionFindings(
  clients: Clients,
  partitions: readonly PartitionInfo[],
  { brokerIds, unserved, onUnchecked }: RespondingPart
): Promise<Finding[]> {
  const { admin, world } = clients
  const overdue = await findOverdue(clients, (await listOpenTransactions(admin, { brokerIds })).described, {
    brokerIds
  })

  // A transaction is not proven to be hanging if its coordinator is down.
  const lacksCoordinator = unserved.some(({ topic }) => topic === TRANSACTION_STATE_TOPIC)
  const open = await openTransactions(clients, lacksCoordinator ? [] : partitions, onUnchecked)
  const inspected = await inspectTransactions(admin, open, { brokerIds })
  const proven = inspected.filter(({ verdict }) => verdict === 'hanging')
  const suspected = inspected.filter(
    ({ verdict, producer }) => verdict === 'unproven' && world.clock.now() - producer.lastTimestamp > OLD_MS
  )
  const hanging = [...proven, ...suspected]
  const problem =
    suspected.length === 0
      ? 'a transaction that no coordinator will end: read_committed consumers are blocked indefinitely'
      : `an open transaction with old records that no coordinator lists. It may still be live, because ${UNPROVEN_REASON}`

  return [
    ...createFinding('transactions-overdue', 'error', overdue, () => ({
      what: `${counted(overdue.length, 'transaction is', 'transactions are')} open past the transaction timeout: read_committed consumers are blocked`,
      advice:
        'kafka-transactions describe --transactional-id ID shows the producer, and kafka-transactions forceTerminateTransaction --transactionalId ID ends the transaction.'
    })),
    ...createFinding(
      'transactions-hanging',
      'error',
      hanging.map((one) => `${topicPartitionKey(one)} from offset ${one.producer.currentTransactionStartOffset}`),
      () => ({
        what: `${counted(hanging.length, 'partition has', 'partitions have')} ${problem}`,
        advice: `To check the first transaction again, and to abort it if it still hangs: ${abortCommand(hanging[0])}`
      })
    )
  ]
}

const abortCommand = ({ topic, partition, producer }: OpenTransaction): string =>
  `kafka-transactions abort --topic ${topic} --partition ${partition} --start-offset ${producer.currentTransactionStartOffset} --if-hanging`

/** A partition has an open transaction only if its last stable offset is below its end offset. */
async function openTransactions(
  { admin }: Clients,
  wanted: readonly PartitionInfo[],
  onUnchecked: RespondingPart['onUnchecked']
): Promise<OpenTransaction[]> {
  const ends = (isolationLevel: 'read_committed' | 'read_uncommitted') =>
    admin
      .listOffsets(
        wanted.map(({ topic, partition }) => ({ topic, partition, spec: 'latest' })),
        { isolationLevel }
      )
      .outcomes()
  // The last stable offset is read first, so that records that arrive in between only make the partition look open.
  const committed = (await ends('read_committed')).values
  const all = (await ends('read_uncommitted')).values
  const open = wanted.filter(
    (one) => Number(committed.get(topicPartitionKey(one))?.offset) < Number(all.get(topicPartitionKey(one))?.offset)
  )

  const { values, errors } = await admin.describeProducers(open).outcomes()
  for (const [key, { code, message }] of errors) {
    if (code === 'TOPIC_AUTHORIZATION_FAILED')
      onUnchecked?.(`this user needs the Read permission on the topic of ${key}`)
    else if (code !== 'UNKNOWN_TOPIC_OR_PARTITION') onUnchecked?.(`${key}: ${message}`)
  }
  return open.flatMap(({ topic, partition }) =>
    (values.get(topicPartitionKey({ topic, partition })) ?? [])
      .filter((producer) => producer.currentTransactionStartOffset !== undefined)
      .map((producer) => ({ topic, partition, producer }))
  )
}
