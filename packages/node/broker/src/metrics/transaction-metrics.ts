// Producers and transactions: those in the partitions of this node, and those that it coordinates.

import { ListTransactionsRequest } from '@odradek/protocol'
import { counter, type Family, gauge } from '../instruments/prometheus-text.ts'
import type { Queues } from '../queue/queues.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import type { Transactions } from '../transactions/transactions.ts'
import { coordinatorFamilies } from './coordinator-metrics.ts'

interface Sources {
  readonly queues: Queues
  readonly replicas: ReplicaManager
  readonly transactions: Transactions
}

const STATES = [
  'Empty',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
  'PrepareEpochFence'
]

export async function listTransactionStates({ transactions }: Sources): Promise<string[] | undefined> {
  const { transactionStates } = await transactions.coordinator.list(ListTransactionsRequest.create({}))
  return transactionStates?.map(({ transactionState = '' }) => transactionState)
}

export function* transactionFamilies(
  { replicas, transactions, queues }: Sources,
  states: readonly string[] | undefined
): Generator<Family> {
  let [producerIds, late] = [0, 0]
  for (const partition of replicas.partitions()) {
    const { producers } = partition.log.state
    producerIds += producers.size
    const isOpen = partition.isLeader && producers.ongoingTxns.length > 0
    if (isOpen && queues.ages.oldestTransaction(partition).isTransactionLate) late++
  }
  yield gauge('kafka_server_replicamanager_produceridcount', producerIds)
  yield gauge('kafka_server_replicamanager_partitionswithlatetransactionscount', late)
  const { coordinator, verification, markers } = transactions
  const prefix = 'kafka_server_transaction_coordinator_metrics'
  yield* coordinatorFamilies(prefix, coordinator.runtimeMetrics)
  yield counter('odradek_late_transaction_requests_total', coordinator.lateRequests)
  yield counter('kafka_server_addpartitionstotxnmanager_verificationfailurerate_count_total', verification.failures)
  yield gauge(
    'kafka_coordinator_transaction_transactionmarkerchannelmanager_unknowndestinationqueuesize',
    markers.leaderless
  )
  if (states === undefined) return
  const byState = Map.groupBy(states, (state) => state)
  const samples = STATES.map((state) => ({ labels: { state }, value: byState.get(state)?.length ?? 0 }))
  yield { name: `${prefix}_transaction_count`, type: 'gauge', samples }
}
