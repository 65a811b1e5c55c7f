import { json, Kafka, number, onShutdown, string, topic } from 'odradek'
import { KafkaStreams, StreamsBuilder, TimeWindows } from 'odradek/streams'
import { z } from 'zod'

const brokers = process.env.BROKERS ?? 'localhost:9092'
const orders = topic('orders', { key: string(), value: json(z.object({ cents: z.number() })) })
const sales = topic('sales', { key: string(), value: number() })

const kafka = new Kafka({ brokers })
await kafka.admin().createTopics([orders, sales, 'sales.failed'], { ifNotExists: true })
await kafka.close()

const builder = new StreamsBuilder()
builder
  .stream(orders)
  .groupByKey()
  .windowedBy(new TimeWindows(60_000, { graceMs: 10_000 }))
  .emitStrategy('onWindowClose')
  .aggregate(
    () => 0,
    (_, order, sum) => sum + order.cents,
    { store: 'sales-by-minute', key: string(), value: number() }
  )
  .toStream()
  .selectKey(({ key, window }) => `${key}@${window.start}`)
  .to(sales)

const streams = new KafkaStreams(builder.build(), {
  applicationId: 'sales',
  brokers,
  errorsDeadLetterQueueTopicName: 'sales.failed',
  ensureExplicitInternalResourceNaming: true,
  streamTimeIdleAdvanceMs: 30_000
})
onShutdown(() => streams.close())
await streams.start()
await streams.closed
