// LMDB cannot run in virtual time, so this uses a broker in the test's process.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Kafka, string } from '@odradek/client'
import { KafkaStreams, StreamsBuilder, TimeWindows } from '@odradek/streams'
import { startKafka } from 'odradek'

const stateDir = mkdtempSync(join(tmpdir(), 'odradek-unlogged-'))
after(() => rmSync(stateDir, { recursive: true, force: true }))

const text = { key: string(), value: string() }
const KEYS = ['', 'a', 'b', 'c', 'long'.repeat(1000)]

test('disk stores without a changelog keep their entries when subtopologies are renumbered', async () => {
  await using broker = await startKafka()
  const brokers = broker.bootstrapServers
  await using kafka = new Kafka({ brokers })
  await kafka.admin().createTopics(['plain', 'windowed', 'idle'].map((name) => ({ name, numPartitions: 2 })))

  const timestamp = Date.now()
  const versions = [
    ['plain', 'windowed'],
    ['windowed', 'plain'],
    ['idle', 'plain', 'windowed'],
    ['plain', 'windowed']
  ]
  for (const [at, topics] of versions.entries()) {
    const counts: unknown[] = []
    const { promise, resolve } = Promise.withResolvers<void>()
    const collect = (_: unknown, count: unknown): void => {
      if (counts.push(count) === 2 * KEYS.length) resolve()
    }

    const builder = new StreamsBuilder()
    for (const topic of topics) {
      const grouped = builder.stream(topic, text).groupByKey()
      const options = { store: topic, logging: false, caching: false }
      if (topic === 'idle') continue
      if (topic === 'plain') grouped.count(options).toStream().foreach(collect)
      else
        grouped
          .windowedBy(new TimeWindows(3_600_000, { graceMs: 0 }))
          .count(options)
          .toStream()
          .foreach(collect)
      await kafka.producer().sendBatch(
        topic,
        KEYS.map((key) => ({ key, value: 'v', timestamp }))
      )
    }

    await using streams = new KafkaStreams(builder.build(), { applicationId: 'app', brokers, stateDir })
    await streams.start()
    await promise
    assert.deepEqual(new Set(counts), new Set([at + 1]), String(topics))
  }
})
