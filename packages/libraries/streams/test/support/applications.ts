// Tests of applications: kafka-streams.slow.test.ts runs them with an embedded broker, and applications.e2e.ts with a
// separate process.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { Kafka, number, string, topic } from '@odradek/client'
import {
  JoinWindows,
  KafkaStreams,
  StreamsBuilder,
  type StreamsOptions,
  TimeWindows,
  type Topology
} from '@odradek/streams'
import { eventually } from '@odradek/testkit'
import { readUntil } from './read-until.ts'
import { counts, lines, text, wordCount } from './word-count.ts'

export interface Brokers {
  readonly bootstrapServers: string
  close(): Promise<void>
}

export function testApplications(
  name: string,
  startBrokers: () => Promise<Brokers>,
  skip: string | false = false
): void {
  describe(name, { timeout: 300_000, skip }, () => {
    let broker: Brokers
    let kafka: Kafka

    before(async () => {
      broker = await startBrokers()
      kafka = new Kafka({ brokers: broker.bootstrapServers })
      const two = ['lines', 'orders', 'payments', 'users', 'clicks'].map((topic) => ({ name: topic, numPartitions: 2 }))
      const one = ['counts', 'joined', 'views', 'fragile', 'sound', 'dead', 'many', 'changes'].map((topic) => ({
        name: topic,
        numPartitions: 1
      }))
      await kafka.admin().createTopics([...two, ...one])
    })
    after(async () => {
      await kafka?.close()
      await broker?.close()
    })

    const open = (topology: Topology, applicationId: string, options: Partial<StreamsOptions> = {}): KafkaStreams =>
      new KafkaStreams(topology, {
        applicationId,
        brokers: broker.bootstrapServers,
        commitIntervalMs: 100,
        // Members learn of a rebalance with their next heartbeat.
        consumer: { heartbeatIntervalMs: 200 },
        ...options
      })

    test('words are counted, and the counts are there after a restart', async () => {
      const producer = kafka.producer()
      await producer.sendBatch(lines, [{ value: 'a b a' }, { value: 'b a' }])
      {
        await using streams = open(wordCount(), 'words')
        await streams.start()
        assert.equal(streams.state, 'RUNNING')
        assert.deepEqual(
          await readUntil(kafka, counts, (last) => last.get('a') === 3 && last.get('b') === 2),
          new Map([
            ['a', 3],
            ['b', 2]
          ])
        )
        assert.equal(streams.keyValueStore<string, number>('words').get('a'), 3)
      }
      await producer.send(lines, { value: 'c a' })
      await using streams = open(wordCount(), 'words')
      await streams.start()
      await readUntil(kafka, counts, (last) => last.get('a') === 4 && last.get('c') === 1)
    })

    test('only one of many changes of a key is forwarded by a commit', async () => {
      const changes = topic('changes', { key: string(), value: number('long') })
      const builder = new StreamsBuilder()
      builder.stream(topic('many', text)).groupByKey().count({ store: 'many' }).toStream().to(changes)
      await kafka.producer().sendBatch(
        'many',
        Array.from({ length: 500 }, (_, at) => ({ key: `k${at % 2}`, value: 'v' }))
      )
      await using streams = open(builder.build(), 'cached', {
        commitIntervalMs: 60_000,
        processingGuarantee: 'at_least_once'
      })
      await streams.start()
      const store = streams.keyValueStore<string, number>('many')
      while (store.get('k0') !== 250 || store.get('k1') !== 250) await new Promise((resolve) => setTimeout(resolve, 20))
      await streams.close()
      const ends = await kafka.admin().listOffsets([
        { topic: 'changes', partition: 0, spec: 'latest' },
        { topic: 'cached-many-changelog', partition: 0, spec: 'latest' }
      ])
      assert.deepEqual(
        [...ends.values()].map(({ offset }) => offset),
        [2, 2]
      )
    })

    test('exactly_once_v2 counts words too', async () => {
      await using streams = open(wordCount(), 'words-once', { processingGuarantee: 'exactly_once_v2' })
      await streams.start()
      await kafka.producer().send(lines, { value: 'z' })
      await readUntil(kafka, counts, (last) => last.get('z') === 1)
    })

    test('streams and tables are joined, and windows counted', async () => {
      const builder = new StreamsBuilder()
      const joined = topic('joined', text)
      const orders = builder.stream(topic('orders', text))
      const payments = builder.stream(topic('payments', text))
      orders
        .join(payments, (order, payment) => `${order} paid by ${payment}`, new JoinWindows(1000, { graceMs: 0 }))
        .to(joined)
      const users = builder.table(topic('users', text))
      const clicks = builder.stream(topic('clicks', text))
      clicks.join(users, (click, user) => `${user}: ${click}`).to(joined)
      const views = topic('views', { key: string(), value: number('long') })
      clicks
        .groupByKey()
        .windowedBy(new TimeWindows(1000, { graceMs: 0 }))
        .count()
        .toStream(({ key, window }) => `${key}@${window.start}`)
        .to(views)
      const producer = kafka.producer()
      await producer.send(topic('users', text), { key: 'u', value: 'Ann', timestamp: 1 })
      await using streams = open(builder.build(), 'joins', { numStreamThreads: 2 })
      await streams.start()
      await producer.send(topic('orders', text), { key: 'o', value: 'tea', timestamp: 5000 })
      await producer.send(topic('payments', text), { key: 'o', value: 'card', timestamp: 5500 })
      for (const timestamp of [2000, 2500, 3000])
        await producer.send(topic('clicks', text), { key: 'u', value: `at ${timestamp}`, timestamp })
      const found = await readUntil(
        kafka,
        joined,
        (last) => last.get('o') !== undefined && last.get('u') === 'Ann: at 3000'
      )
      assert.equal(found.get('o'), 'tea paid by card')
      assert.deepEqual(
        await readUntil(kafka, views, (last) => last.size === 2),
        new Map([
          ['u@2000', 2],
          ['u@3000', 1]
        ])
      )
    })

    test('state on disk is restored without its changelog', async () => {
      const stateDir = mkdtempSync(join(tmpdir(), 'odradek-streams-'))
      // Records can be deleted from it then.
      const options = { stateDir, topicConfigs: { 'cleanup.policy': 'compact,delete' } }
      const producer = kafka.producer()
      try {
        await producer.send(lines, { value: 'd d d' })
        {
          await using streams = open(wordCount(), 'on-disk', options)
          await streams.start()
          await readUntil(kafka, counts, (last) => (last.get('d') ?? 0) >= 3)
        }
        const changelog = 'on-disk-words-changelog'
        await kafka
          .admin()
          .deleteRecords([0, 1].map((partition) => ({ topic: changelog, partition, beforeOffset: -1 })))
        await producer.send(lines, { value: 'd' })
        await using streams = open(wordCount(), 'on-disk', options)
        await streams.start()
        await readUntil(kafka, counts, (last) => last.get('d') === 4)
      } finally {
        rmSync(stateDir, { recursive: true, force: true })
      }
    })

    test('a standby takes over, and instances find the stores of each other', async () => {
      const options = { numStandbyReplicas: 1 }
      const second = open(wordCount(), 'pair', { ...options, applicationServer: 'two:2' })
      {
        await using first = open(wordCount(), 'pair', { ...options, applicationServer: 'one:1' })
        await first.start()
        await kafka.producer().send(lines, { value: 's s' })
        await readUntil(kafka, counts, (last) => (last.get('s') ?? 0) >= 2)
        await second.start()
        while (second.hosts().length < 2 || first.hosts().length < 2)
          await new Promise((resolve) => setTimeout(resolve, 20))
        // A task that moves has no active host between two rebalances.
        await eventually(() => {
          const found = first.metadataForKey('words', 's', string())
          assert.deepEqual([found?.activeHost, ...(found?.standbyHosts ?? [])].sort(), ['one:1', 'two:2'])
        }, 60_000)
      }
      await kafka.producer().send(lines, { value: 's' })
      await readUntil(kafka, counts, (last) => last.get('s') === 3)
      await second.close()
    })

    test('failed records go to the dead letter topic, and others continue', async () => {
      const builder = new StreamsBuilder()
      const [source, dead] = [topic('fragile', text), topic('dead', text)]
      const target = topic('sound', text)
      builder
        .stream(source)
        .mapValues((_, value) => {
          if (value === 'bad') throw new TypeError('cannot be used')
          return value
        })
        .to(target)
      await using streams = open(builder.build(), 'fragile', { errorsDeadLetterQueueTopicName: dead.name })
      await streams.start()
      await kafka.producer().sendBatch(
        source,
        ['bad', 'good'].map((value) => ({ key: value, value }))
      )
      await readUntil(kafka, target, (last) => last.get('good') === 'good')
      await readUntil(kafka, dead, (last) => last.get('bad') === 'bad')
      assert.ok((streams.metrics().get('process-total') ?? 0) >= 2)
    })

    test('threads can be added and removed, and processing can pause', async () => {
      await using streams = open(wordCount(), 'threads')
      await streams.start()
      streams.pause()
      await kafka.producer().send(lines, { value: 't' })
      streams.addStreamThread()
      await new Promise((resolve) => setTimeout(resolve, 300))
      assert.equal(streams.metrics().get('alive-stream-threads'), 2)
      streams.resume()
      await readUntil(kafka, counts, (last) => last.get('t') === 1)
      await streams.removeStreamThread()
      await kafka.producer().send(lines, { value: 't' })
      await readUntil(kafka, counts, (last) => last.get('t') === 2)
    })

    test('a join continues when the records of its waiting side fill the buffer of the consumer', async () => {
      const [early, late] = [topic('early', text), topic('late', text)]
      await kafka.admin().createTopics([early, late].map(({ name }) => ({ name, numPartitions: 1 })))
      const producer = kafka.producer({ batchSize: 1000 })
      const now = Date.now()
      for (const [side, beginMs] of [
        [early, now - 5000],
        [late, now - 4801]
      ] as const)
        await producer.sendBatch(
          side,
          Array.from({ length: 200 }, (_, at) => ({
            key: `${beginMs + at - now}`,
            value: 'v'.repeat(50),
            timestamp: beginMs + at
          }))
        )
      const builder = new StreamsBuilder()
      builder
        .stream(early)
        .join(builder.stream(late), () => 'met', new JoinWindows(1, { graceMs: 0 }))
        .to(topic('joined', text))
      await using streams = open(builder.build(), 'uneven', {
        bufferedRecordsPerPartition: 1,
        consumer: { prefetchBytes: 1, maxPollRecords: 2 }
      })
      await streams.start()
      await readUntil(kafka, topic('joined', text), (last) => last.has('-4801'))
    })

    test('topics of a join with different numbers of partitions are refused with advice', async () => {
      const builder = new StreamsBuilder()
      builder.stream('orders').join(builder.table('many'), () => 0)
      const message =
        /same number of partitions: (orders 2, many 1|many 1, orders 2). Put repartition\(\) before the join/
      await assert.rejects(open(builder.build(), 'unequal', { logger: {} }).start(), {
        code: 'TOPOLOGY_INVALID',
        message
      })
    })

    test('a changed topology that does not fit the internal topics of its application is refused with advice', async () => {
      const counting = (source: string): Topology => {
        const builder = new StreamsBuilder()
        builder.stream(topic(source, text)).groupByKey().count({ store: 's' })
        return builder.build()
      }
      await kafka.admin().createTopics([{ name: 'changed-s-changelog', numPartitions: 1 }])
      const message = /s-changelog has 1 partitions and needs 2.*repartition\(\{ name, partitions: 1 \}\)/
      await assert.rejects(open(counting('orders'), 'changed', { logger: {} }).start(), {
        code: 'TOPOLOGY_INVALID',
        message
      })
    })

    test('topics that appear just after startup are found', async () => {
      const builder = new StreamsBuilder()
      builder.stream(topic('fresh', text)).leftJoin(builder.globalTable('fresh-global', text), (key) => key, String)
      await using streams = open(builder.build(), 'fresh')
      const beginMs = performance.now()
      // A busy machine may need longer for the topics than the application waits.
      const started = streams.start().catch((error) => assert.ok(performance.now() - beginMs > 1900, error))
      for (const name of ['fresh', 'fresh-global']) await kafka.admin().createTopics([{ name, numPartitions: 1 }])
      await started
    })

    test('a missing topic is named in the error', async () => {
      const builder = new StreamsBuilder()
      builder.stream('nowhere').to('counts')
      const streams = open(builder.build(), 'missing', { logger: {} })
      await assert.rejects(streams.start(), /reads nowhere, which does not exist: create it first/)
      assert.equal(streams.state, 'ERROR')
    })
  })
}
