// The cost of the scrubber: the same loads with it off, and with it reading cold segments all the time. Apache Kafka
// ignores the settings, so its figures show the noise of the measurement.
import type { BrokerKind } from '../../test/interop/support/brokers.ts'
import { createReadyTopic, librdkafka, librdkafkaLatency, median, type Scenario, withBroker } from '../support.ts'
import { dropFromPageCache } from './cold-reads.ts'

const SIZE = 1000
/** What the default interval asks of a broker with 1.2 TB. */
const BYTES_PER_SECOND = 4_000_000

function measure(kind: BrokerKind, bytesPerSecond: number, records: number) {
  const overrides = { 'odradek.scrub.bytes.per.second': String(bytesPerSecond), 'odradek.scrub.interval.ms': '1000' }
  return withBroker(kind, { overrides }, async (broker) => {
    const produce = (topic: string) => librdkafka('produce', broker, { topic, records, size: SIZE, last: 'all' })
    for (const topic of ['cold', 'latency', 'load']) await createReadyTopic(broker, topic, 1)
    await produce('cold')
    dropFromPageCache(broker, 'cold')
    const { p99Us } = await librdkafkaLatency(broker, {
      topic: 'latency',
      records: records / 50,
      size: SIZE,
      warmup: 3000
    })
    const rates: number[] = []
    for (let count = 0; count < 3; count++) rates.push((await produce('load')).megabytesPerSecond)
    return { p99Us, rate: median(rates) }
  })
}

export const scrubberScenario: Scenario = {
  name: 'scrubber: on against off (librdkafka)',
  targets: { 'time for a load, on / off': { absoluteAtMost: 1.02 }, 'p99, on / off': { absoluteAtMost: 1.02 } },
  async run(kind, quick) {
    const records = quick ? 100_000 : 500_000
    const off = await measure(kind, 0, records)
    const on = await measure(kind, BYTES_PER_SECOND, records)
    return {
      'off MB/s': off.rate,
      'on MB/s': on.rate,
      'time for a load, on / off': off.rate / on.rate,
      'off p99 µs': off.p99Us,
      'on p99 µs': on.p99Us,
      'p99, on / off': on.p99Us / off.p99Us
    }
  }
}
