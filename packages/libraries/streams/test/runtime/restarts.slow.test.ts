// Global stores on disk and stores of the user over restarts, and the metrics of processors and caches.
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, rmSync, statSync, truncateSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka } from '@odradek/client'
import {
  BuiltInDslStoreSuppliers,
  KafkaStreams,
  KeyQuery,
  type KeyValueStore,
  keyValueStore,
  Materialized,
  type ProcessorContext,
  StateQueryRequest,
  StreamsBuilder,
  type StreamsOptions,
  TimestampedKeyQuery,
  TimeWindows
} from '@odradek/streams'
import { partial } from '@odradek/testkit/partial'
import { type EmbeddedKafka, startKafka } from 'odradek'
import { MapStore } from '../map-store.ts'
import { quickGroups } from '../support/streams-groups.ts'
import { text } from '../support/word-count.ts'

async function until(isDone: () => unknown): Promise<void> {
  for (const end = performance.now() + 40_000; !(await isDone()); await sleep(20))
    assert.ok(performance.now() < end, `never: ${isDone}`)
}

const contentOf = (streams: KafkaStreams): string => [...streams.keyValueStore('s').all()].join(' ')

describe('state that outlives an application', { timeout: 300_000 }, () => {
  const stateDir = mkdtempSync(join(tmpdir(), 'odradek-kept-'))
  let broker: EmbeddedKafka
  let kafka: Kafka

  before(async () => {
    broker = await startKafka({ config: { ...quickGroups, 'odradek.metrics.listener': '127.0.0.1:0' } })
    kafka = new Kafka({ brokers: broker.bootstrapServers })
  })
  after(async () => {
    await kafka?.close()
    await broker?.close()
    rmSync(stateDir, { recursive: true, force: true })
  })

  /**
   * An application with a source topic of the same name. `run` starts and closes it, and returns its store `s` and the
   * restored count.
   */
  async function application(name: string, program: (builder: StreamsBuilder) => unknown, numPartitions = 1) {
    const [admin, producer] = [kafka.admin(), kafka.producer()]
    const create = () => admin.createTopics([{ name, numPartitions }])
    await create()
    let restored = 0
    const open = (options: StreamsOptions = {}): KafkaStreams => {
      const builder = new StreamsBuilder()
      program(builder)
      restored = 0
      const stateRestoreListener = { onRestoreEnd: (_: unknown, __: string, records: number) => (restored += records) }
      const common = { applicationId: name, brokers: broker.bootstrapServers, logger: {}, stateRestoreListener }
      return new KafkaStreams(builder.build(), { ...common, ...options })
    }
    return {
      admin,
      create,
      open,
      send: (key: string, value: string | null, partition = 0) => producer.send(name, { key, value, partition }),
      async run(options: StreamsOptions = { stateDir }) {
        await using streams = open(options)
        await streams.start()
        return [contentOf(streams), restored]
      }
    }
  }

  test('a global table on disk continues at the offset of each partition', async () => {
    const { open, run, send } = await application(
      'rates',
      (builder) => builder.globalTable('rates', { ...text, store: 's' }),
      2
    )
    await Promise.all([send('a', '1'), send('b', '2'), send('c', '3', 1)])
    {
      await using streams = open({ stateDir })
      await streams.start()
      await send('d', '4', 1)
      await until(() => contentOf(streams) === 'a,1 b,2 c,3 d,4')
      assert.deepEqual(
        await run(),
        ['a,1 b,2 c,3 d,4', 4],
        'a second instance in the same folder keeps its store in memory'
      )
    }
    await send('a', null)
    assert.deepEqual(await run(), ['b,2 c,3 d,4', 1])
    assert.deepEqual(await run(), ['b,2 c,3 d,4', 0])
    assert.deepEqual(await run({ stateDir, defaultDslStore: 'in_memory' }), ['b,2 c,3 d,4', 5])
    assert.deepEqual(await run({ stateDir, dslStoreFormat: 'HEADERS' }), ['b,2 c,3 d,4', 5])
  })

  test('a global table on disk is loaded again when its topic is another one, or has lost unread records', async () => {
    const { admin, create, run, send } = await application('anew', (builder) =>
      builder.globalTable('anew', { ...text, store: 's' })
    )
    await send('old', '1')
    assert.deepEqual(await run(), ['old,1', 1])
    await admin.deleteTopics(['anew'])
    await create()
    const producer = kafka.producer()
    for (const key of 'ab') await producer.send('anew', { key, value: '2' })
    assert.deepEqual(await run(), ['a,2 b,2', 2])
    await producer.send('anew', { key: 'a', value: null })
    await producer.send('anew', { key: 'c', value: '3' })
    await admin.deleteRecords([{ topic: 'anew', partition: 0, beforeOffset: 3 }])
    assert.deepEqual(await run(), ['c,3', 1])
  })

  for (const [name, folder] of [
    ['table', '0_0'],
    ['globalTable', 'global']
  ] as const)
    test(`a ${name} whose file is truncated is restored`, async () => {
      const { open, run, send } = await application(name, (builder) => builder[name](name, { ...text, store: 's' }))
      await send('k', 'v')
      {
        await using streams = open({ stateDir })
        await streams.start()
        await until(() => contentOf(streams) === 'k,v')
      }
      const file = join(stateDir, name, folder, 'stores.mdb')
      for (const share of [0.5, 0.001, 0]) {
        truncateSync(file, Math.floor(statSync(file).size * share))
        assert.deepEqual(await run(), ['k,v', 1])
      }
      assert.deepEqual(await run(), ['k,v', 0])
    })

  test('a truncated file with a store without a changelog stops the application, and is kept', async () => {
    const { run } = await application('unlogged', (builder) =>
      builder.stream('unlogged', text).groupByKey().count({ store: 's', logging: false })
    )
    await run()
    const file = join(stateDir, 'unlogged/0_0/stores.mdb')
    for (const size of [9000, 0]) {
      truncateSync(file, size)
      const message =
        /0_0.stores.mdb is truncated, and no changelog has the content of s: replace the file .* or delete it/
      await assert.rejects(run(), { code: 'STATE_STORE_FAILED', message })
      assert.equal(statSync(file).size, size)
    }
  })

  test('the suppliers of an application choose the stores whose operations choose none', async () => {
    const { open } = await application('chosen', (builder) => {
      const grouped = builder.stream('chosen', text).groupByKey()
      grouped.count({ store: 'default' })
      grouped.count(Materialized.as<string, number>('disk').withStoreType(BuiltInDslStoreSuppliers.ROCKS_DB))
    })
    const suppliers = 'org.apache.kafka.streams.state.BuiltInDslStoreSuppliers$InMemoryDslStoreSuppliers'
    await using streams = open({ stateDir, 'dsl.store.suppliers.class': suppliers })
    await streams.start()
    const iterators = (tags: Record<string, string>) => streams.metrics().get('num-open-iterators', tags)
    assert.deepEqual(
      [iterators({ 'in-memory-state-id': 'default' }), iterators({ 'rocksdb-state-id': 'disk' })],
      [0, 0]
    )
    assert.throws(() => open({ 'dsl.store.suppliers.class': 'com.example.Mine' }), /set dslStoreSuppliers to an object/)
    assert.throws(() => open({ dslStoreSuppliers: partial({}) }), /one of BuiltInDslStoreSuppliers/)
  })

  test('a query can skip the cache, and report its execution', async () => {
    const { open, send } = await application('skipped', (builder) => builder.table('skipped', { ...text, store: 's' }))
    for (const keys of ['ab', 'bc']) {
      await using streams = open({ commitIntervalMs: 600_000 })
      await streams.start()
      for (const key of keys) await send(key, keys)
      await until(() => streams.keyValueStore('s').get(keys[1]) === keys)
      if (keys === 'ab') continue
      const flushed = (key: string) =>
        streams.query({ store: 's', query: KeyQuery.withKey(key).skipCache() }).onlyPartitionResult
      assert.deepEqual([...'abc'].map(flushed), ['ab', 'ab', undefined])
      const request = StateQueryRequest.inStore('s').withQuery(TimestampedKeyQuery.withKey('b').skipCache())
      assert.equal(streams.query(request).onlyPartitionResult?.value, 'ab')
      const [plain, told] = [request, request.enableExecutionInfo()].map(
        (each) => streams.query(each).partitionResults.get(0)?.executionInfo
      )
      assert.equal(plain, undefined)
      assert.match(String(told), /^Handled in TimestampedKeyValueStore in \d+ns$/)
    }
  })

  test('each client of an application has an instance id', async () => {
    const { admin, open } = await application('known', (builder) => [
      builder.stream('known').foreach(() => {}),
      builder.globalTable('known-global')
    ])
    await admin.createTopics([{ name: 'known-global', numPartitions: 1 }])
    await using streams = open({ clientId: 'c' })
    await assert.rejects(streams.clientInstanceIds(), { code: 'ILLEGAL_STATE' })
    await streams.start()
    const { adminInstanceId, consumerInstanceIds, producerInstanceIds } = await streams.clientInstanceIds()
    const ids = new Map([...consumerInstanceIds, ...producerInstanceIds])
    assert.deepEqual([...ids.keys()], ['c-StreamThread-1-consumer', 'c-global-consumer', 'c-StreamThread-1-producer'])
    assert.equal(new Set([adminInstanceId, ...ids.values()]).size, 4)
  })

  test('global stores have metrics', async () => {
    const { open, send } = await application('gauged', (builder) =>
      builder.globalTable('gauged', { ...text, store: 's', name: 'in' })
    )
    for (const key of 'ab') await send(key, 'v')
    await kafka.producer().send('gauged', { value: 'without a key' })
    for (const kind of ['in-memory', 'rocksdb']) {
      await using streams = open({
        clientId: 'c',
        metricsRecordingLevel: 'DEBUG',
        stateDir: kind === 'rocksdb' ? stateDir : ''
      })
      await streams.start()
      const metric = (name: string, tags = {}) =>
        streams.metrics().get(name, { 'thread-id': 'c-GlobalStreamThread', 'task-id': '-1_-1', ...tags })
      streams.keyValueStore('s').all().next()
      const ofStore = ['put-total', 'all-total', 'num-open-iterators'].map((name) =>
        metric(name, { [`${kind}-state-id`]: 's' })
      )
      assert.deepEqual(ofStore, [2, 1, 1])
      assert.deepEqual(
        [metric('dropped-records-total'), metric('process-total', { 'processor-node-id': 'in-source' })],
        [1, 3]
      )
    }
  })

  test('the changes of a global processor that has failed do not reach the disk', async () => {
    let isBroken = true
    const counter = () => {
      let store: KeyValueStore<string, string>
      return {
        init(context: ProcessorContext) {
          store = context.getStateStore('s')
        },
        process({ key, value }: { key: string; value: string }) {
          store.put(key, (store.get(key) ?? '') + value)
          assert.ok(!(isBroken && value === 'y'))
        }
      }
    }
    const { open, run, send } = await application('half', (builder) =>
      builder.addGlobalStore(keyValueStore('s', text), 'half', counter, text)
    )
    await send('k', 'x')
    assert.deepEqual(await run(), ['k,x', 1])
    await send('k', 'y')
    await assert.rejects(open({ stateDir }).start(), { code: 'PROCESSING_FAILED' })
    isBroken = false
    assert.deepEqual(await run(), ['k,xy', 1])
  })

  test('a store of the user gets only committed changes, and is restored from its checkpoint', async () => {
    let store = new MapStore()
    const { open, run, send } = await application('own', (builder) =>
      builder
        .stream('own', text)
        .groupByKey()
        .count({ store: 's', caching: false, storeSupplier: () => store })
    )
    const options = {
      processingGuarantee: 'exactly_once_v2',
      commitIntervalMs: 600_000,
      producer: { transactionTimeoutMs: 600_000 }
    } as const
    {
      await using streams = open(options)
      await streams.start()
      for (const key of 'aab') await send(key, 'v')
      await until(() => contentOf(streams) === 'a,2 b,1')
      assert.equal(store.entries.size, 0)
    }
    assert.deepEqual([store.entries.size, store.isClosed], [2, true])
    assert.deepEqual(await run(options), ['a,2 b,1', 0])
    store.put(Buffer.from('stale'), Buffer.alloc(9))
    store.commit('1000')
    assert.deepEqual(await run(options), ['a,2 b,1', 3])
    store = new MapStore()
    assert.deepEqual(await run(options), ['a,2 b,1', 3])
    assert.equal(store.entries.size, 2)
  })

  test('a store of the user keeps the windows that have yet to close', async () => {
    const store = new MapStore()
    const results: string[] = []
    const { open } = await application('final', (builder) =>
      builder
        .stream('final', text)
        .groupByKey()
        .windowedBy(new TimeWindows(1000, { graceMs: 0 }))
        .emitStrategy('onWindowClose')
        .count({ store: 's', storeSupplier: () => store })
        .toStream()
        .foreach(({ key, window }, count) => void results.push(`${key}@${window.start - beginMs}=${count}`))
    )
    const beginMs = Math.floor(Date.now() / 1000) * 1000 - 2000
    for (const times of [[1, 2], [1500]]) {
      await kafka.producer().sendBatch(
        'final',
        times.map((ms) => ({ key: 'k', value: 'v', timestamp: beginMs + ms }))
      )
      await using streams = open()
      await streams.start()
      await until(() => streams.metrics().get('process-total', { 'task-id': '0_0' }) === times.length)
    }
    assert.deepEqual(results, ['k@0=2'])
  })

  test('a processor knows the folder of its task and the serdes of its application', async () => {
    const contexts: ProcessorContext[] = []
    const processor = () => ({ init: (context: ProcessorContext) => void contexts.push(context), process() {} })
    const { open } = await application('placed', (builder) =>
      builder.addStateStore(keyValueStore('s')).stream('placed').process(processor, 's')
    )
    await using streams = open({ stateDir, key: text.key })
    await streams.start()
    const [context] = contexts
    assert.ok(existsSync(`${context.stateDir()}/stores.mdb`))
    assert.deepEqual([context.keySerde(), context.valueSerde()], [text.key, undefined])
  })

  test('the metrics count the iterators that are open', async () => {
    const { open, send } = await application('walked', (builder) => builder.table('walked', { ...text, store: 's' }))
    for (const key of 'abc') await send(key, 'v')
    const beginMs = Date.now()
    await using streams = open({ metricsRecordingLevel: 'DEBUG' })
    await streams.start()
    const metric = (name: string) => streams.metrics().get(name, { 'in-memory-state-id': 's' })
    await until(() => metric('num-keys') === 3)
    const store = streams.keyValueStore<string, string>('s')
    const [first, second] = [store.all(), store.prefixScan('a', text.key)]
    for (const each of [first, second]) each.next()
    for (const _ of store.all()) break
    assert.equal(metric('num-open-iterators'), 2)
    assert.ok(Number(metric('oldest-iterator-open-since-ms')) >= beginMs)
    assert.equal([...first].length, 2)
    second.return?.()
    assert.deepEqual([metric('num-open-iterators'), metric('oldest-iterator-open-since-ms')], [0, 0])
    assert.ok(Number(metric('iterator-duration-max')) > 0)
  })

  test('the metrics include caches, and the sensors that the tasks of a thread share', async () => {
    const measure = () => {
      let context: ProcessorContext<string, string>
      return {
        init(given: typeof context) {
          context = given
        },
        process() {
          for (const level of ['DEBUG', 'TRACE'] as const)
            context.metrics().addRateTotalSensor('shop', String(context.appConfigs().till), level, level).record()
        }
      }
    }
    const program = (builder: StreamsBuilder) => {
      const stream = builder.stream('measured', text)
      stream.groupByKey().count({ store: 's' })
      stream.process(measure)
    }
    const { open, send } = await application('measured', program, 2)
    await using streams = open({ metricsRecordingLevel: 'DEBUG', commitIntervalMs: 600_000, appConfigs: { till: 7 } })
    await streams.start()
    for (const key of 'aaaa') await send(key, 'v')
    await send('b', 'v', 1)
    await until(
      () => streams.metrics().get('DEBUG-total', { 'shop-id': '7', 'thread-id': streams.threads()[0].name }) === 5
    )
    const metrics = streams.metrics()
    assert.equal(metrics.get('TRACE-total'), 0)
    const ofCache = { 'task-id': '0_0', 'record-cache-id': 's' }
    assert.deepEqual([metrics.get('hit-ratio-min', ofCache), metrics.get('hit-ratio-max', ofCache)], [0, 0.75])
    assert.equal(metrics.get('cache-size-bytes-total', { 'task-id': '0_0' }), 150 + 1 + 16)
  })
})
