// Checks for transactions that block read_committed consumers: transactions past their timeout, and hanging
// transactions, which no coordinator knows.
import { TRANSACTION_STATE_TOPIC, topicPartitionKey } from '@odradek/base'
import type { PartitionInfo, ProducerState } from '@odradek/client'
import type { Clients } from '../cluster/clients.ts'
import type { RespondingPart } from './brokers.ts'
import { counted, createFinding, type Finding } from './finding.ts'

const MINUTE_MS = 60_000
/** The default of transaction.max.timeout.ms. Transactions can be longer only if the brokers override it. */
const LONGEST_MS = 15 * MINUTE_MS

interface OpenTransaction {
  readonly key: string
  readonly producer: ProducerState
}

export async function transactionFindings(
  clients: Clients,
  partitions: readonly PartitionInfo[],
  { brokerIds, unserved, onUnchecked }: RespondingPart
): Promise<Finding[]> {
  const { admin, world } = clients
  const now = world.clock.now()
  const listed = await admin.listTransactions({ states: ['Ongoing', 'PrepareCommit', 'PrepareAbort'], brokerIds })
  const { values } = await admin.describeTransactions(listed.map(({ transactionalId }) => transactionalId)).outcomes()
  const known = new Set(
    [...values.values()].flatMap((one) => one.topicPartitions.map((at) => `${one.producerId} ${topicPartitionKey(at)}`))
  )
  const overdue = [...values.values()]
    .filter(
      ({ transactionStartTimeMs = now, transactionTimeoutMs }) =>
        now - transactionStartTimeMs > transactionTimeoutMs + MINUTE_MS
    )
    .map(({ transactionalId }) => transactionalId)
  // A transaction is not proven to be hanging if its coordinator is down or failed to describe it.
  const undescribed = new Set(listed.filter((one) => !values.has(one.transactionalId)).map((one) => one.producerId))
  const lacksCoordinator = unserved.some(({ topic }) => topic === TRANSACTION_STATE_TOPIC)
  const hanging = (await openTransactions(clients, lacksCoordinator ? [] : partitions, onUnchecked)).filter(
    ({ key, producer }) =>
      now - producer.lastTimestamp > LONGEST_MS &&
      !undescribed.has(producer.producerId) &&
      !known.has(`${producer.producerId} ${key}`)
  )
  return [
    ...createFinding('transactions-overdue', 'error', overdue, () => ({
      what: `${counted(overdue.length, 'transaction is', 'transactions are')} open past the transaction timeout: read_committed consumers are blocked`,
      advice:
        'kafka-transactions describe --transactional-id ID shows the producer, and kafka-transactions forceTerminateTransaction --transactionalId ID ends the transaction.'
    })),
    ...createFinding(
      'transactions-hanging',
      'error',
      hanging.map(({ key, producer }) => `${key} from offset ${producer.currentTransactionStartOffset}`),
      () => ({
        what: `${counted(hanging.length, 'partition has', 'partitions have')} a transaction that no coordinator will end: read_committed consumers are blocked indefinitely`,
        advice: `Confirm with kafka-transactions find-hanging --topic TOPIC. To abort the first transaction: ${abortCommand(hanging[0])}`
      })
    )
  ]
}

const abortCommand = ({ key, producer }: OpenTransaction): string =>
  `kafka-transactions abort --topic ${key.replace(/-(?=\d+$)/, ' --partition ')} --start-offset ${producer.currentTransactionStartOffset}`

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
  return [...values].flatMap(([key, producers]) =>
    producers
      .filter((producer) => producer.currentTransactionStartOffset !== undefined)
      .map((producer) => ({ key, producer }))
  )
}
