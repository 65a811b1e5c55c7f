// Stores of running applications, queried directly and over HTTP, and applications whose threads fail.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, string } from '@odradek/client'
import {
  KafkaStreams,
  KeyQuery,
  RangeQuery,
  StateQueryRequest,
  StreamsBuilder,
  type StreamsOptions,
  WindowKeyQuery
} from '@odradek/streams'
import { type EmbeddedKafka, startKafka } from 'odradek'
import { answerQueries } from '../../examples/shop/queries.ts'
import shop, { customers, greetings, orders, sales } from '../../examples/shop/topology.ts'
import { readUntil } from '../../packages/libraries/streams/test/support/read-until.ts'
import { quickGroups } from '../../packages/libraries/streams/test/support/streams-groups.ts'
import { counts, lines, text, wordCount } from '../../packages/libraries/streams/test/support/word-count.ts'
import { freePort } from '../support/brokers.ts'

const pause = () => sleep(20)

describe('applications that are asked', { timeout: 300_000 }, () => {
  let broker: EmbeddedKafka
  let kafka: Kafka

  before(async () => {
    broker = await startKafka({ config: quickGroups })
    kafka = new Kafka({ brokers: broker.bootstrapServers })
    await kafka
      .admin()
      .createTopics(['lines', 'counts', 'fragile', 'sound'].map((name) => ({ name, numPartitions: 2 })))
  })
  after(async () => {
    await kafka?.close()
    await broker?.close()
  })

  const open = (applicationId: string, options: Partial<StreamsOptions> = {}, topology = wordCount()): KafkaStreams =>
    new KafkaStreams(topology, {
      applicationId,
      brokers: broker.bootstrapServers,
      commitIntervalMs: 100,
      consumer: { heartbeatIntervalMs: 200 },
      logger: {},
      ...options
    })

  test('a query goes to each partition, and returns their positions', async () => {
    await using streams = open('asked')
    await streams.start()
    await kafka.producer().send(lines, { value: 'a b a' })
    await readUntil(kafka, counts, (last) => last.get('a') === 2 && last.get('b') === 1)
    const found = streams.query(StateQueryRequest.inStore('words').withQuery(KeyQuery.withKey<string, number>('a')))
    assert.equal(found.onlyPartitionResult, 2)
    assert.equal(found.partitionResults.size, 2)
    const { position } = found
    assert.equal(streams.query({ store: 'words', query: KeyQuery.withKey('a'), position }).onlyPartitionResult, 2)
    const all = streams.query({ store: 'words', query: RangeQuery.withNoBounds<string, number>() })
    const entries = [...all.partitionResults.values()].flatMap((part) => (part.isSuccess ? [...part.result] : []))
    assert.deepEqual(entries.sort(), [
      ['a', 2],
      ['b', 1]
    ])
    const reasons = (request: Parameters<KafkaStreams['query']>[0]) =>
      [...streams.query(request).partitionResults.values()].map((part) =>
        part.isSuccess ? 'none' : part.failureReason
      )
    const later = new Map([['asked-words-repartition', new Map([[0, 1000]])]])
    assert.deepEqual(reasons({ store: 'words', query: KeyQuery.withKey('a'), partitions: [7] }), ['NOT_PRESENT'])
    assert.ok(reasons({ store: 'words', query: KeyQuery.withKey('a'), position: later }).includes('NOT_UP_TO_BOUND'))
    assert.ok(
      reasons({ store: 'words', query: WindowKeyQuery.withKeyAndWindowStartRange('a', 0, 1) }).every(
        (each) => each === 'UNKNOWN_QUERY_TYPE'
      )
    )
    assert.throws(() => streams.keyValueStore('wrods'), /no store named wrods: it has words/)
    assert.equal(streams.timestampedKeyValueStore<string, number>('words').get('a')?.value, 2)
    assert.deepEqual([...streams.keyValueStore<string, number>('words').prefixScan('b', string())], [['b', 1]])
  })

  test('standbys answer queries that accept stale values, and report their lag', async () => {
    await using active = open('stale', { numStandbyReplicas: 1 })
    await active.start()
    await kafka.producer().send(lines, { value: 's s' })
    await readUntil(kafka, counts, (last) => (last.get('s') ?? 0) >= 2)
    await using standby = open('stale', { numStandbyReplicas: 1 })
    await standby.start()
    const hasCaughtUp = async (): Promise<boolean> => {
      const lags = [...(await standby.storeLags()), ...(await active.storeLags())]
      return lags.length === 4 && lags.every(({ lag }) => lag === 0)
    }
    while (!(await hasCaughtUp())) await pause()
    for (const streams of [active, standby]) {
      assert.equal(streams.keyValueStore<string, number>('words', { staleStores: true }).get('s'), 2)
      const asked = { store: 'words', query: KeyQuery.withKey('s'), requireActive: true }
      const failures = [...streams.query(asked).partitionResults.values()].filter(({ isSuccess }) => !isSuccess)
      assert.equal(failures.length, streams.threads()[0].standbyTasks.length)
    }
  })

  test('a restore listener is notified of restored stores', async () => {
    const heard: string[] = []
    {
      await using streams = open('restored')
      await streams.start()
      await kafka.producer().send(lines, { value: 'r' })
      await readUntil(kafka, counts, (last) => last.get('r') !== undefined)
    }
    await using streams = open('restored', {
      stateRestoreListener: {
        onRestoreStart: (_, store) => heard.push(`${store} starts`),
        onRestoreEnd: (_, store, total) => heard.push(`${store} has ${total > 0 ? 'records' : 'none'}`)
      }
    })
    await streams.start()
    assert.ok(heard.includes('words starts') && heard.includes('words has records'), heard.join())
  })

  test('instances answer over HTTP for each other', async () => {
    await kafka
      .admin()
      .createTopics([customers, orders, greetings, sales].map(({ name }) => ({ name, numPartitions: 2 })))
    const instances: { host: string; streams: KafkaStreams }[] = []
    await using stack = new AsyncDisposableStack()
    for (let count = 0; count < 2; count++) {
      const port = await freePort()
      const host = `localhost:${port}`
      const streams = stack.use(open('shop', { applicationServer: host }, shop()))
      const server = answerQueries(streams, host).listen(port)
      stack.defer(() => void server.close())
      await Promise.all([once(server, 'listening'), streams.start()])
      instances.push({ host, streams })
    }
    while (instances.some(({ streams }) => streams.hosts('spent').length < 2)) await pause()
    assert.notEqual((await fetch(`http://${instances[0].host}/spent/%`)).status, 200)
    const spenders = ['c-1', 'c-2', 'c-3', 'c-4']
    for (const customer of spenders)
      await kafka.producer().send(orders, { key: customer, value: { customer, article: 'tea', cents: 700 } })
    for (const { host } of instances)
      for (const customer of spenders) {
        let response = ''
        while (response !== '700\n') {
          response = await (await fetch(`http://${host}/spent/${customer}`)).text()
          await pause()
        }
      }
  })

  test('instances exchange IPv6 addresses, and the leader reports one that others cannot reach', async () => {
    const warnings: string[] = []
    const logger = { warn: (...parts: unknown[]) => void warnings.push(parts.join(' ')) }
    await using far = open('apart', { applicationServer: '[fd00::1]:80', logger }, shop())
    await using near = open('apart', { applicationServer: 'localhost:80', logger }, shop())
    await Promise.all([far.start(), near.start()])
    while (near.hosts().length < 2) await pause()
    assert.deepEqual(near.hosts().toSorted(), ['[fd00::1]:80', 'localhost:80'])
    assert.match(warnings.join(), /cannot reach the instance at localhost:80: set application.server/)
    assert.doesNotMatch(warnings.join(), /fd00/)
  })

  test('a thread that has failed is replaced', async () => {
    let failures = 0
    const builder = new StreamsBuilder()
    builder
      .stream('fragile', text)
      .mapValues((_, value) => {
        if (value === 'bad' && failures++ < 2) throw new Error('not yet')
        return value
      })
      .to('sound', text)
    await using streams = open('replaced', { onThreadFailure: () => 'replaceThread' }, builder.build())
    await streams.start()
    await kafka.producer().send('fragile', { key: 'k', value: 'bad' })
    await readUntil(kafka, { ...lines, name: 'sound' }, (last) => last.get('k') === 'bad')
    assert.deepEqual([failures, streams.threads().length, streams.state], [3, 1, 'RUNNING'])
  })

  test('a record that the brokers refuse is skipped', async () => {
    await kafka.admin().createTopics([{ name: 'tiny', numPartitions: 1, configs: { 'max.message.bytes': '300' } }])
    const builder = new StreamsBuilder()
    builder.stream('lines', text).to('tiny', text)
    const refused: (string | undefined)[] = []
    const onRecordFailure: StreamsOptions['onRecordFailure'] = (_, { refusedBy }) => {
      refused.push(refusedBy)
      return 'continue'
    }
    await using streams = open('refused', { onRecordFailure }, builder.build())
    await streams.start()
    await kafka.producer().send(lines, { key: 'long', value: 'x'.repeat(1000) })
    while (refused.length === 0) await pause()
    await kafka.producer().send(lines, { key: 'short', value: 'x' })
    await readUntil(kafka, { ...lines, name: 'tiny' }, (last) => last.has('short'))
    assert.deepEqual([streams.state, new Set(refused)], ['RUNNING', new Set(['tiny'])])
  })

  for (const groupProtocol of ['classic', 'streams'] as const)
    test(`an instance that fails ends the application of a ${groupProtocol} group`, async () => {
      const builder = new StreamsBuilder()
      let hasFailed = false
      builder.stream('fragile', text).foreach((_, value) => {
        // a rebalance that is under way may give the same record to the other instance
        if (value !== groupProtocol || hasFailed) return
        hasFailed = true
        throw new Error('cannot go on')
      })
      const topology = builder.build()
      const options = { groupProtocol, onThreadFailure: () => 'shutdownApplication' as const }
      const instances = [
        open(`ended-${groupProtocol}`, options, topology),
        open(`ended-${groupProtocol}`, options, topology)
      ]
      for (const streams of instances) await streams.start()
      for (const streams of instances) streams.closed.catch(() => {})
      await kafka.producer().send('fragile', { value: groupProtocol })
      while (instances.some(({ state }) => state !== 'ERROR')) await pause()
      const codes = instances.map(({ error }) => (error as { code: string }).code).sort()
      assert.deepEqual(codes, ['PROCESSING_FAILED', 'SHUTDOWN_REQUESTED'])
    })
})
