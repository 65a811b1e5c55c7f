// Work in which the broker compresses records itself: topics with a `compression.type` of their own, and the compaction
// of compressed topics.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { Kafka } from '../../packages/client/src/index.ts'
import type { BrokerProcess } from '../../test/interop/support/brokers.ts'
import { createReadyTopic, type Figures, librdkafka, measured, type Scenario, withBroker } from '../support.ts'

const SIZE = 1000
const RECORDS = 200_000
/** The codec of the producer, and that of the topic. */
const CHANGES = [
  ['none', 'lz4'],
  ['none', 'snappy'],
  ['lz4', 'zstd']
]
const COMPACTION_MS_MAX = 120_000

async function recompress(broker: BrokerProcess, prefix: string, records: number): Promise<Figures> {
  const figures: Figures = {}
  for (const [codec, stored] of CHANGES) {
    const topic = `${prefix}-${codec}-${stored}`
    await createReadyTopic(broker, topic, 6, { 'compression.type': stored })
    const { result, cpu } = await measured(broker, () =>
      librdkafka('produce', broker, { topic, codec, records, size: SIZE, last: 'all' })
    )
    figures[`${codec} to ${stored} MB/s`] = result.megabytesPerSecond
    figures[`${codec} to ${stored} CPU s/GB`] = cpu / ((records * SIZE) / 1e9)
  }
  return figures
}

/** Every second record is replaced by a later one, so that each batch is written again. */
async function compact(broker: BrokerProcess, topic: string, codec: 'lz4' | 'zstd', records: number): Promise<Figures> {
  await createReadyTopic(broker, topic, 1, { 'segment.bytes': String(8 << 20), 'min.cleanable.dirty.ratio': '0.01' })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const producer = kafka.producer({ compressionType: codec, batchSize: 65_536 })
  const order = (n: number) =>
    JSON.stringify({ order: Math.imul(n, 0x9e3779b1), customer: (n * 7919) % 100_000, state: 'paid', total: n % 500 })
  for (let first = 0; first < records; first += 1000) {
    const indexes = Array.from({ length: 1000 }, (_, index) => first + index)
    const valueAt = (index: number) =>
      Array.from({ length: 18 }, (_, n) => order(18 * index + n))
        .join()
        .slice(0, SIZE)
    await producer.sendBatch(
      topic,
      indexes.map((index) => ({ key: String(index >> 1), value: valueAt(index) }))
    )
  }
  const checkpoint = join(broker.dataDir, 'cleaner-offset-checkpoint')
  const cleanedOffset = () =>
    Number(
      new RegExp(`^${topic} 0 (\\d+)$`, 'm').exec(existsSync(checkpoint) ? readFileSync(checkpoint, 'utf8') : '')?.[1]
    )
  const beganMs = performance.now()
  const { cpu } = await measured(broker, async () => {
    await kafka
      .admin()
      .incrementalAlterConfigs([
        { type: 'TOPIC', name: topic, ops: [{ name: 'cleanup.policy', value: 'compact', op: 'SET' }] }
      ])
    while (!(cleanedOffset() > 0)) {
      if (performance.now() - beganMs > COMPACTION_MS_MAX)
        throw new Error(`${topic} was not compacted:\n${broker.output().slice(-2000)}`)
      await setTimeout(10)
    }
  })
  const megabytes = (cleanedOffset() * SIZE) / 1e6
  return {
    [`compaction of ${codec} MB/s`]: (1000 * megabytes) / (performance.now() - beganMs),
    [`compaction of ${codec} CPU s/GB`]: cpu / (megabytes / 1000)
  }
}

async function rewrite(broker: BrokerProcess, prefix: string, records: number): Promise<Figures> {
  return {
    ...(await recompress(broker, prefix, records)),
    ...(await compact(broker, `${prefix}-lz4`, 'lz4', Math.max(records, 100_000))),
    ...(await compact(broker, `${prefix}-zstd`, 'zstd', Math.max(records, 100_000)))
  }
}

export const rewriteScenario: Scenario = {
  name: 'recompression and compaction: JSON of 1 KB',
  run: (kind, quick) =>
    withBroker(kind, { overrides: { 'log.cleaner.backoff.ms': '50' } }, async (broker) => {
      await rewrite(broker, 'warm', RECORDS / 4)
      return await rewrite(broker, 'load', quick ? RECORDS / 2 : RECORDS)
    })
}
