// The cluster that the tables of commands and forms begin with.
import { aclFields } from './admin.ts'
import { type Code, FakeCluster, type FakePartition, records } from './cluster.ts'

export type Setup = (cluster: FakeCluster) => unknown
export const HOUR_MS = 3_600_000
export const READ_ACL = 'ALLOW User:ann * READ TOPIC LITERAL orders'
export const WRITE_ACL = 'ALLOW User:bob * WRITE TOPIC LITERAL orders'

export const refusing =
  (call: string, code: Code = 'POLICY_VIOLATION'): Setup =>
  (cluster) =>
    Object.assign(cluster.refusals, { [call]: code })
export const withOrders =
  (change: Partial<FakePartition>): Setup =>
  (cluster) =>
    Object.assign(cluster.find('orders-0'), change)
export const withMember =
  (group: string): Setup =>
  (cluster) =>
    cluster.groups.get(group)?.members.push(['orders-0'])

/** `orders` has the offsets 2 to 9, and those before 6 are two hours old. Each group stands at 4. */
export function createShop(setup?: Setup): FakeCluster {
  const cluster = new FakeCluster()
  const open = (producerId: number) => ({
    producerId,
    producerEpoch: 1,
    coordinatorEpoch: 3,
    currentTransactionStartOffset: producerId,
    lastTimestamp: 0
  })
  const orders = records(10, { key: 'k' }).map((one, offset) => ({ ...one, ageMs: offset < 6 ? 2 * HOUR_MS : 0 }))
  cluster.add('orders', [1, 2], { start: 2, records: orders, bytes: 800, producers: [open(7), open(8)] })
  const headers = { trace: '1', 'dlq.original.topic': 'orders', 'dlq.original.partition': '0' }
  cluster.add('dead', [1], {
    records: [{ key: 'k', value: 'a', headers }, { value: 'plain' }, { value: 'b', headers }]
  })
  for (const name of ['app-changelog', 'app-repartition', 'app-output', 'apple-changelog', '__consumer_offsets'])
    cluster.add(name)
  cluster.group('billing', { 'orders-0': 4 })
  cluster.group('jobs', { 'orders-0': 4 }, { type: 'share' })
  cluster.group('app', { 'orders-0': 4, 'app-repartition-0': 0 }, { type: 'streams' })
  cluster.acls = [READ_ACL, WRITE_ACL].map(aclFields)
  cluster.users.set('ann', new Set(['SCRAM-SHA-256', 'SCRAM-SHA-512']))
  cluster.quotas.set('{"user":"ann"}', { producer_byte_rate: 5 })
  cluster.configs.static = { 'cleanup.policy': 'delete', 'retention.ms': '-1', 'retention.bytes': '-1' }
  cluster.transactions = [
    { transactionalId: 'till', producerId: 7, state: 'Ongoing', topicPartitions: [{ topic: 'orders', partition: 0 }] }
  ]
  setup?.(cluster)
  return cluster
}
