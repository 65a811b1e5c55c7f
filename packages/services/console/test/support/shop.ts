// A small shop that gives every page of the console some content.

import { string } from '@odradek/client'
import { Kafka } from '@odradek/queue'
import { Consumed, Grouped, KafkaStreams, Materialized, StreamsBuilder } from '@odradek/streams'

export const shopPages = {
  cluster: '/',
  checkup: '/checkup',
  broker: '/brokers/1?search=retention',
  topics: '/topics',
  topic: '/topics/orders',
  records: '/topics/orders/records?limit=20',
  search: '/search?search=o-10&topics=orders,nowhere',
  readers: '/topics/orders/groups',
  settings: '/topics/orders/settings',
  internal: '/topics/__consumer_offsets/records?limit=10',
  'dead-letter': '/topics/orders-dead/records/0/0',
  producers: '/topics/payments/producers',
  groups: '/groups',
  group: '/groups/billing',
  'group-checkup': '/groups/billing/checkup',
  reset: '/groups/billing/reset?topic=orders&to=end',
  rebalances: '/groups/billing/rebalances',
  topology: '/groups/sales',
  transactions: '/transactions',
  access: '/access',
  reassignments: '/reassignments',
  balance: '/balance'
}

export const ordersOf = (length: number) =>
  Array.from({ length }, (_, index) => ({
    key: `o-${1000 + index}`,
    value: JSON.stringify({
      item: ['tea', 'thread', 'spool'][index % 3],
      total: 3 + ((index * 37) % 90),
      currency: 'EUR'
    }),
    headers: index % 4 === 0 ? { source: 'web' } : undefined
  }))

export async function startShop(brokers: string): Promise<AsyncDisposable> {
  await using started = new AsyncDisposableStack()
  const kafka = started.use(new Kafka({ brokers }))
  await kafka
    .admin()
    .createTopics([
      { name: 'orders', numPartitions: 3, configs: { 'retention.bytes': 1e9 } },
      'orders-dead',
      'payments'
    ])
  await kafka.producer().sendBatch('orders', ordersOf(60))
  const headers = { 'dlq.original.topic': 'orders', 'dlq.error.message': 'The order has no total' }
  await kafka.producer().send('orders-dead', { key: 'o-17', value: '{"item":"tea"}', headers })
  for (const clientId of ['billing-1', 'billing-2']) {
    await using consumer = kafka.consumer({
      groupId: 'billing',
      clientId,
      groupProtocol: 'classic',
      autoOffsetReset: 'earliest',
      maxPollRecords: 5
    })
    consumer.subscribe(['orders'])
    while ((await consumer.poll({ timeoutMs: 100 })).isEmpty);
    await consumer.commitSync()
  }
  const cashier = kafka.producer({ transactionalId: 'cashier', transactionTimeoutMs: 600_000 })
  await cashier.initTransactions()
  cashier.beginTransaction()
  await cashier.send('payments', { value: 'open' })
  const builder = new StreamsBuilder()
  builder
    .stream('orders', Consumed.with(string(), string()))
    .groupBy((_, order) => String(JSON.parse(order ?? '{}').item), Grouped.with(string(), string()).withName('items'))
    .count(Materialized.as('sold'))
  await started
    .use(new KafkaStreams(builder.build(), { applicationId: 'sales', brokers, groupProtocol: 'streams' }))
    .start()
  return started.move()
}
