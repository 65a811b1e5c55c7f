// Applications with group.protocol=streams (KIP-1071): kafka-streams.slow.test.ts runs them with a broker in the
// process, and applications.e2e.ts with one beside it.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, string } from '@odradek/client'
import { KafkaStreams, type StreamsOptions } from '@odradek/streams'
import type { Brokers } from './applications.ts'
import { readUntil } from './read-until.ts'
import { counts, lines, wordCount } from './word-count.ts'

/** Broker settings with short group delays. */
export const quickGroups = {
  'group.streams.min.heartbeat.interval.ms': '300',
  'group.streams.heartbeat.interval.ms': '300',
  'group.streams.initial.rebalance.delay.ms': '0'
}

export function testStreamsGroups(
  name: string,
  startBrokers: () => Promise<Brokers>,
  skip: string | false = false
): void {
  describe(name, { timeout: 240_000, skip }, () => {
    let broker: Brokers
    let kafka: Kafka

    before(async () => {
      broker = await startBrokers()
      kafka = new Kafka({ brokers: broker.bootstrapServers })
      await kafka.admin().createTopics(['lines', 'counts'].map((topic) => ({ name: topic, numPartitions: 2 })))
    })
    after(async () => {
      await kafka?.close()
      await broker?.close()
    })

    const open = (applicationId: string, options: Partial<StreamsOptions> = {}): KafkaStreams =>
      new KafkaStreams(wordCount(), {
        applicationId,
        brokers: broker.bootstrapServers,
        commitIntervalMs: 100,
        groupProtocol: 'streams',
        ...options
      })

    test('the brokers assign the tasks and create the topics', async () => {
      await kafka.producer().send(lines, { value: 'a b a' })
      await using second = open('shared', { applicationServer: 'two:2' })
      {
        await using first = open('shared', { applicationServer: 'one:1' })
        await first.start()
        await readUntil(kafka, counts, (last) => last.get('a') === 2 && last.get('b') === 1)
        const configs = await kafka.admin().describeConfigs([{ type: 'TOPIC', name: 'shared-words-changelog' }])
        assert.equal([...configs.values()][0].entries.get('cleanup.policy')?.value, 'compact')
        await second.start()
        while (second.hosts().length < 2 || first.hosts().length < 2) await sleep(20)
        assert.match(String(first.metadataForKey('words', 'a', string())?.activeHost), /^(one:1|two:2)$/)
        for (let active: unknown; String(active) !== '2,2'; await sleep(20)) {
          const group = (await kafka.admin().describeStreamsGroups(['shared'])).get('shared')
          active = group?.members.map(
            ({ assignment }) => assignment.activeTasks.flatMap(({ partitions }) => partitions).length
          )
        }
      }
      await kafka.producer().sendBatch(
        lines,
        [0, 1].map((partition) => ({ value: 'a b', partition }))
      )
      await readUntil(kafka, counts, (last) => last.get('a') === 4 && last.get('b') === 3)
    })

    test('exactly once, with standbys', async () => {
      const ops = [{ name: 'streams.num.standby.replicas', value: 1 }]
      await kafka.admin().incrementalAlterConfigs([{ type: 'GROUP', name: 'once', ops }])
      const options = { processingGuarantee: 'exactly_once_v2', applicationServer: 'one:1' } as const
      await using second = open('once', { ...options, applicationServer: 'two:2' })
      {
        await using first = open('once', options)
        await first.start()
        await kafka.producer().send(lines, { value: 'z z' })
        await readUntil(kafka, counts, (last) => last.get('z') === 2)
        await second.start()
        while ((second.metadataForKey('words', 'z', string())?.standbyHosts ?? []).length === 0) await sleep(20)
      }
      await kafka.producer().send(lines, { value: 'z' })
      await readUntil(kafka, counts, (last) => last.get('z') === 3)
    })

    test('an instance with another topology is refused', async () => {
      await using first = open('other')
      await first.start()
      await using second = open('other', { topicConfigs: { 'segment.bytes': '1000000' }, logger: {} })
      await assert.rejects(second.start(), /topology/i)
    })
  })
}
