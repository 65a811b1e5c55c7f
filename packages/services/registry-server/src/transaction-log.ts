// The registry writes in transactions, and the transaction log needs three brokers by default. Confluent's registry
// needs only a group, so small clusters often lower only the replication factor of the offsets topic.

import { TRANSACTION_STATE_TOPIC } from '@odradek/base'
import type { Admin } from '@odradek/client'
import { ACCEPT_EXISTING } from '@odradek/client/internal'

const FACTOR = 'transaction.state.log.replication.factor'
const OFFSETS_FACTOR = 'offsets.topic.replication.factor'
const DEFAULT_FACTOR = 3

/**
 * Creates the transaction log with the offsets topic's replication factor, if there are too few brokers for the default
 * and no factor was configured.
 */
export async function ensureTransactionLog(admin: Admin, call: { readonly timeoutMs: number }): Promise<void> {
  const { nodes } = await admin.describeCluster(call)
  if (nodes.length === 0 || nodes.length >= DEFAULT_FACTOR) return
  const { errors } = await admin.describeTopics([TRANSACTION_STATE_TOPIC], call).outcomes()
  if (errors.get(TRANSACTION_STATE_TOPIC)?.code !== 'UNKNOWN_TOPIC_OR_PARTITION') return
  const { values } = await admin.describeConfigs([{ type: 'BROKER', name: String(nodes[0].id) }], call).outcomes()
  const [config] = values.values()
  // A user who may not read the settings leaves the log to the brokers.
  const factor = config?.entries.get(FACTOR)
  if (factor === undefined || Number(factor.value) <= nodes.length) return
  const read = (name: string): number => Number(config.entries.get(name)?.value)
  const deciding = factor.source === 'DEFAULT_CONFIG' ? OFFSETS_FACTOR : FACTOR
  const replicationFactor = read(deciding)
  if (replicationFactor > nodes.length)
    throw new Error(`${deciding}=${replicationFactor} needs more brokers than ${nodes.length}: start them, or lower it`)
  const configs = {
    'cleanup.policy': 'compact',
    'compression.type': 'uncompressed',
    'unclean.leader.election.enable': 'false',
    'min.insync.replicas': String(Math.min(read('transaction.state.log.min.isr'), replicationFactor)),
    'segment.bytes': String(read('transaction.state.log.segment.bytes'))
  } as const
  const numPartitions = read('transaction.state.log.num.partitions')
  const topic = { name: TRANSACTION_STATE_TOPIC, numPartitions, replicationFactor, configs }
  await admin.createTopics([topic], { ...call, ...ACCEPT_EXISTING })
}
