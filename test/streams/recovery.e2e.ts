// Results stay right when tasks move, transactions fail and instances restart.

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka } from '@odradek/client'
import { avro, SchemaRegistry } from '@odradek/schema-registry'
import {
  KafkaStreams,
  KeyQuery,
  type ProcessorContext,
  StreamsBuilder,
  type StreamsOptions,
  type TaskAssignor
} from '@odradek/streams'
import { createNodeWorld } from '@odradek/world/node'
import { startKafka } from 'odradek'
import { readUntil } from '../../packages/libraries/streams/test/support/read-until.ts'
import { quickGroups } from '../../packages/libraries/streams/test/support/streams-groups.ts'
import { counts, lines, text } from '../../packages/libraries/streams/test/support/word-count.ts'
import { withoutKafka } from '../client/broker-of-suite.ts'
import { defaultKind, startBroker } from '../support/brokers.ts'

type Program = (builder: StreamsBuilder) => unknown

async function until(isDone: () => unknown): Promise<void> {
  for (const end = performance.now() + 90_000; !(await isDone()); await sleep(20))
    assert.ok(performance.now() < end, `never: ${isDone}`)
}

/** undefined while the store cannot be read. */
function stored(streams: KafkaStreams, key: string): unknown {
  try {
    return streams.query({ store: 's', query: KeyQuery.withKey(key) }).onlyPartitionResult
  } catch (error) {
    if (Object(error).code === 'STORE_UNAVAILABLE') return undefined
    throw error
  }
}

const runs = (streams: KafkaStreams): boolean =>
  streams.state === 'RUNNING' && streams.threads().every(({ activeTasks }) => activeTasks.length > 0)
const exactlyOnce = { processingGuarantee: 'exactly_once_v2' } as const
const rareCommits = { commitIntervalMs: 600_000, producer: { transactionTimeoutMs: 600_000 } }

describe('applications that recover', { timeout: 300_000, concurrency: 4, skip: withoutKafka() }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-recovery-'))
  let broker: AsyncDisposable & { readonly bootstrapServers: string }
  let kafka: Kafka

  before(async () => {
    broker = await (defaultKind === 'apache'
      ? startBroker({ overrides: quickGroups })
      : startKafka({ config: quickGroups }))
    kafka = new Kafka({ brokers: broker.bootstrapServers })
  })
  after(async () => {
    await kafka?.close()
    await broker?.[Symbol.asyncDispose]()
    rmSync(folder, { recursive: true, force: true })
  })

  /** An application with a source topic of the same name. By default it counts by key. */
  async function application(
    name: string,
    numPartitions = 1,
    program: Program = (builder) => builder.stream(name, text).groupByKey().count({ store: 's' })
  ) {
    const [admin, producer] = [kafka.admin(), kafka.producer()]
    await admin.createTopics([name, `${name}-out`].map((each) => ({ name: each, numPartitions })))
    const create = (options: StreamsOptions = {}): KafkaStreams => {
      const builder = new StreamsBuilder()
      program(builder)
      const common = { applicationId: name, brokers: broker.bootstrapServers, commitIntervalMs: 50, logger: {} }
      return new KafkaStreams(builder.build({ topologyOptimization: 'all' }), {
        ...common,
        ...options,
        consumer: { heartbeatIntervalMs: 100, ...options.consumer }
      })
    }
    const reader = kafka.consumer({ groupId: name })
    return {
      create,
      async start(options?: StreamsOptions) {
        const streams = create(options)
        await streams.start()
        return streams
      },
      send: (key: string, value = 'v', partition = 0) => producer.send(name, { key, value, partition }),
      committed: async () => (await reader.committed([{ topic: name, partition: 0 }])).get(`${name}-0`)?.offset
    }
  }

  test('an instance that becomes a standby again reads the whole changelog', async () => {
    const { start, send } = await application('again')
    let spareName = ''
    const taskAssignor: TaskAssignor = ({ members, tasks }) =>
      new Map([[(members.find(({ processId }) => !spareName.includes(processId)) ?? members[0]).id, tasks]])
    await using spare = await start({ numStandbyReplicas: 1, taskAssignor })
    spareName = spare.threads()[0].name
    for (const key of ['a', 'b']) {
      await using other = await start({ numStandbyReplicas: 1, taskAssignor })
      await until(() => runs(other))
      await send(key)
      await until(() => stored(spare, key) === 1)
      await other.close()
      await until(() => runs(spare))
    }
    assert.deepEqual([stored(spare, 'a'), stored(spare, 'b')], [1, 1])
  })

  test('the standby of a table without a changelog stops at the committed offset', async () => {
    const { start, send } = await application('source', 1, (builder) =>
      builder.table('source', { ...text, store: 's' })
    )
    await using active = await start({ numStandbyReplicas: 1 })
    await send('k', 'processed')
    await until(() => stored(active, 'k'))
    active.pause()
    await send('k', 'waiting')
    const heard = new Set<string>()
    const standbyUpdateListener = { onUpdateStart: () => heard.add('start'), onBatchLoaded: () => heard.add('batch') }
    await using standby = await start({ numStandbyReplicas: 1, 'consumer.max.poll.records': 10, standbyUpdateListener })
    await until(() => stored(standby, 'k'))
    assert.equal(stored(standby, 'k'), 'processed')
    active.resume()
    await until(() => stored(standby, 'k') === 'waiting')
    assert.deepEqual([...heard], ['start', 'batch'])
  })

  test('a store gets the changes behind the open transaction of a crashed owner, and serves no queries before', async () => {
    const { create } = await application('open', 2)
    const changelog = { ...counts, name: 'open-s-changelog' }
    await kafka.admin().createTopics([{ name: changelog.name, numPartitions: 2 }])
    await kafka.admin().alterConsumerGroupOffsets('open', [{ topic: 'open', partition: 0, offset: 0 }])
    const crashed = kafka.producer({ transactionalId: 'crashed' })
    await crashed.initTransactions()
    crashed.beginTransaction()
    await crashed.send(changelog, { key: 'k', value: 99, partition: 0 })
    await kafka.producer().send(changelog, { key: 'k', value: 5, partition: 0 })
    let isRestoring = false
    await using streams = create({
      ...exactlyOnce,
      stateRestoreListener: { onRestoreStart: () => (isRestoring = true) }
    })
    const started = streams.start()
    await until(() => isRestoring || runs(streams))
    assert.throws(() => streams.keyValueStore('s').get('k'), /is being restored/)
    await crashed.abortTransaction()
    await started
    assert.equal(stored(streams, 'k'), 5)
  })

  test('a commit waits for the async functions that get the changes of a cache', async () => {
    const { start, send, committed } = await application('flushed', 1, (builder): void =>
      builder
        .table('flushed', { ...text, store: 's' })
        .toStream()
        .mapValues(async () => `committed: ${await sleep(200).then(committed)}`)
        .to('flushed-out')
    )
    await using streams = await start({ ...exactlyOnce, ...rareCommits })
    await send('k')
    await until(() => stored(streams, 'k'))
    await streams.close()
    const found = await readUntil(kafka, { ...lines, name: 'flushed-out' }, (last) => last.has('k'))
    assert.equal(found.get('k'), 'committed: undefined')
  })

  test('a failure in the commit of a rebalance loses no record of the tasks that stay', async () => {
    let failures = 0
    const { start, send } = await application('revoked', 2, (builder) =>
      builder
        .stream('revoked', text)
        .toTable({ ...text, store: 's' })
        .toStream()
        .peek(() => assert.ok(failures++ > 0))
        .to('revoked-out')
    )
    await using first = await start({ ...rareCommits, onThreadFailure: () => 'replaceThread' })
    await send('k')
    await until(() => stored(first, 'k'))
    await using second = await start()
    await until(() => runs(second))
    await first.close()
    await readUntil(kafka, { ...lines, name: 'revoked-out' }, (last) => last.has('k'))
  })

  test('a fenced transaction is repeated from its first record, with the store on disk as it was', async () => {
    let wantsCommit = (): void => {}
    let calls = 0
    const { start, send } = await application('fenced', 1, (builder) => {
      const stream = builder.stream('fenced', { ...text, offsetReset: 'latest' })
      stream.process(() => ({ init: (context) => (wantsCommit = () => context.commit()), process: () => calls++ }))
      stream.groupByKey().count({ store: 's', caching: false })
    })
    await using streams = await start({ ...exactlyOnce, ...rareCommits, stateDir: folder })
    await send('k')
    await until(() => calls === 1)
    await kafka.producer({ transactionalId: streams.threads()[0].name.replace('-StreamThread', '') }).initTransactions()
    wantsCommit()
    await until(() => calls === 2)
    assert.equal(stored(streams, 'k'), 1)
  })

  for (const groupProtocol of ['classic', 'streams'] as const)
    test(`a member that has lost its task in a ${groupProtocol} group commits nothing, and joins again`, async () => {
      const name = `zombie-${groupProtocol}`
      const stuck = Promise.withResolvers<void>()
      let calls = 0
      const { start, send } = await application(name, 1, (builder) =>
        builder
          .stream(name, text)
          .peek(() => calls++ === 0 && stuck.promise)
          .groupByKey()
          .count({ store: 's' })
      )
      await using zombie = await start({ ...exactlyOnce, groupProtocol, consumer: { maxPollIntervalMs: 3000 } })
      using _ = { [Symbol.dispose]: stuck.resolve }
      await send('k')
      await until(() => calls === 1)
      await using other = await start({ ...exactlyOnce, groupProtocol })
      await send('k')
      await until(() => stored(other, 'k') === 2)
      await other.close()
      stuck.resolve()
      await until(() => runs(zombie) && stored(zombie, 'k') === 2)
      assert.equal(zombie.metrics().get('commit-total'), 0)
    })

  test('at_least_once can skip aborted records, and commits past the markers of transactions', async () => {
    const { start, committed } = await application('isolated')
    const producer = kafka.producer({ transactionalId: 'isolated' })
    await producer.initTransactions()
    for (const end of ['abortTransaction', 'commitTransaction'] as const) {
      producer.beginTransaction()
      await producer.send('isolated', { key: end, value: 'v' })
      await producer[end]()
    }
    await using streams = await start({ consumer: { isolationLevel: 'read_committed' } })
    await until(() => stored(streams, 'commitTransaction'))
    assert.equal(stored(streams, 'abortTransaction'), undefined)
    await until(async () => (await committed()) === 4)
  })

  test('the threads of a static member share the tasks', async () => {
    await using streams = await (await application('static', 2)).start({
      numStreamThreads: 2,
      consumer: { groupInstanceId: 'one' }
    })
    await until(() => runs(streams))
  })

  test('sources follow their own reset policies', async () => {
    const strict = await application('strict', 1, (builder) =>
      builder.stream('strict', { offsetReset: 'none' }).to('strict-out')
    )
    await using refused = strict.create()
    await assert.rejects(refused.start(), /strict-0 has no valid committed offset/)
    const seen: string[] = []
    const { start, send } = await application('recent', 1, (builder) =>
      builder.stream(/RECENT/i, { ...text, offsetReset: { byDurationMs: 3_600_000 } }).foreach((key) => seen.push(key))
    )
    await kafka.producer().send('recent', { key: 'old', value: 'v', timestamp: Date.now() - 7_200_000 })
    await send('new')
    await using _ = await start()
    await until(() => seen.length > 0)
    assert.deepEqual(seen, ['new'])
  })

  test('a restarted instance has its name and the position of its queries, in another format of stores too', async () => {
    const { start, send } = await application('restarted')
    await using first = await start({ stateDir: folder })
    await send('')
    await until(() => stored(first, ''))
    const request = { store: 's', query: KeyQuery.withKey('') }
    const [{ position }, [{ name }]] = [first.query(request), first.threads()]
    await first.close()
    await using second = await start({ stateDir: folder, dslStoreFormat: 'HEADERS' })
    assert.deepEqual([second.threads()[0].name, second.query({ ...request, position }).onlyPartitionResult], [name, 1])
    assert.deepEqual(second.keyValueStoreWithHeaders('s').get('')?.headers, [])
  })

  test('a task moves after its warm-up, and its former stores are deleted', async () => {
    const { start, send } = await application('warm', 2)
    await using first = await start({ acceptableRecoveryLag: 0, stateDir: folder, stateCleanupDelayMs: 0 })
    await send('k', 'v', 1)
    await readUntil(kafka, { ...counts, name: 'warm-s-changelog' }, (last) => last.has('k'))
    await using second = await start({ acceptableRecoveryLag: 0 })
    await until(() => stored(second, 'k'))
    assert.deepEqual([first.threads()[0].activeTasks, second.threads()[0].standbyTasks], [['0_0', '0_1'], ['0_1']])
    // The rebalance for a new thread stands in for the probing one, which comes after a minute at the earliest.
    second.addStreamThread()
    await until(() => second.threads()[0].activeTasks.length > 0 && !existsSync(join(folder, 'warm/0_1/stores.mdb')))
    assert.equal(second.metrics().get('restore-total', { 'task-id': '0_1' }), 0)
    assert.ok(existsSync(join(folder, 'warm/0_0/stores.mdb')))
  })

  test('a global table skips an unreadable record when the handler says so', async () => {
    const { start, send } = await application('global', 1, (builder) =>
      builder.globalTable({ ...counts, name: 'global' }, { store: 's' })
    )
    await send('bad')
    await send('good', '\0\0\0\0\0\0\0\x07')
    const heard: unknown[] = []
    const stateRestoreListener = {
      onRestoreStart: (...told: unknown[]) => heard.push(told),
      onRestoreEnd: (...told: unknown[]) => heard.push(told)
    }
    await using streams = await start({ onRecordFailure: () => 'continue', stateRestoreListener })
    assert.equal(stored(streams, 'good'), 7)
    const topicPartition = { topic: 'global', partition: 0 }
    assert.deepEqual(heard, [
      [topicPartition, 's', 0, 2],
      [topicPartition, 's', 2]
    ])
  })

  test('an application stops when its handlers fail too', async () => {
    const fail = () => assert.fail('on purpose')
    const { start, send } = await application('handlers', 1, (builder) => builder.stream('handlers').foreach(fail))
    await using streams = await start({ onThreadFailure: fail })
    streams.onStateChange(fail)
    streams.closed.catch(() => {})
    await send('k')
    await until(() => streams.state === 'ERROR')
  })

  test('keys without a serde meet their partners in a topic of several partitions', async () => {
    const { start } = await application('meeting', 4, (builder) => {
      const moved = builder.stream('meeting', text).selectKey((_, value) => value)
      const names = builder.table('meeting-out', text)
      const joined = moved.join(names, (_, name) => name, { name: 'of-stream' })
      const counted = moved.groupByKey().count({ store: 'counts' })
      joined.groupByKey().count({ store: 's' })
      counted.join(names, (count) => count, { store: 'of-tables' })
      moved.groupBy((key) => key).count({ store: 'alone' })
    })
    const keys = [...'abcdefgh']
    const producer = kafka.producer()
    // The table's records are older than the stream's, but too recent for retention to delete them.
    const timestamp = Date.now() - 60_000
    await Promise.all(keys.map((key) => producer.send('meeting-out', { key, value: 'name', timestamp })))
    await Promise.all(keys.map((key) => producer.send('meeting', { value: key })))
    await using streams = await start()
    for (const store of ['s', 'of-tables', 'counts', 'alone'])
      for (const key of keys) {
        const { partition } = streams.metadataForKey(store, key, text.key) ?? {}
        await until(() => streams.keyValueStore(store, { partition }).get(key) === 1)
      }
  })

  test('a clock that jumps holds up no commit, and a jump forward gives one punctuation', async () => {
    const DAY_MS = 86_400_000
    const calls: number[] = []
    const ticking = () => ({
      init: (context: ProcessorContext) =>
        void context.schedule(DAY_MS, 'WALL_CLOCK_TIME', (time) => void calls.push(time)),
      process() {}
    })
    const { start, send, committed } = await application('jumps', 1, (builder) =>
      builder.stream('jumps').process(ticking)
    )
    const real = createNodeWorld({ logger: { isEnabled: () => false, log() {} }, onHalt: () => {} })
    let shiftMs = 0
    const clock = { now: () => real.clock.now() + shiftMs, monotonicMs: () => real.clock.monotonicMs() }
    await using streams = await start({ logger: undefined, world: { ...real, clock } })
    for (const [at, days] of [-30, 30, 0].entries()) {
      shiftMs = days * DAY_MS
      await send('k')
      await until(async () => (await committed()) === at + 1)
    }
    assert.deepEqual([calls.length, streams.state], [1, 'RUNNING'])
  })

  for (const processingGuarantee of ['at_least_once', 'exactly_once_v2'] as const) {
    /** An application that commits after a record with the key `commit`, when `gate` has resolved. */
    async function uncommitted(name: string, source: string | RegExp, options: StreamsOptions, gate?: Promise<void>) {
      const seen: unknown[] = []
      const processor = () => {
        let context: ProcessorContext
        return {
          init(given: ProcessorContext) {
            context = given
          },
          process({ key }: { key: string }) {
            seen.push(key)
            if (key === 'commit') context.commit()
            return gate
          }
        }
      }
      const made = await application(name, 1, (builder) => builder.stream(source, text).process(processor))
      // A pattern misses a topic that the broker has yet to learn of, until the next refresh of the metadata.
      await using probe = kafka.consumer()
      await until(async () => (await probe.listTopics()).has(`${name}-out`))
      // Only the application can end a commit that is repeated.
      const streams = await made.start({
        ...rareCommits,
        processingGuarantee,
        'default.api.timeout.ms': 600_000,
        ...options
      })
      return { ...made, streams, seen }
    }

    for (const groupProtocol of ['classic', 'streams'] as const)
      test(`${processingGuarantee} in a ${groupProtocol} group stops with advice when a source topic is deleted before a commit`, async () => {
        const name = `deleted-${groupProtocol}-${processingGuarantee}`
        const deletion = Promise.withResolvers<void>()
        const { streams, send, seen } = await uncommitted(name, name, { groupProtocol }, deletion.promise)
        await using _ = { [Symbol.asyncDispose]: () => streams.close({ timeoutMs: 0 }) }
        await send('commit')
        await until(() => seen.length === 1)
        const failed = assert.rejects(streams.closed, /is missing: create it, then start again/)
        await kafka.admin().deleteTopics([name])
        deletion.resolve()
        await failed
      })

    test(`${processingGuarantee} continues when a topic of its pattern is deleted before a commit`, async () => {
      const name = `matched-${processingGuarantee}`
      const { streams, send, seen, committed } = await uncommitted(name, new RegExp(`${name}.*`), {})
      await using _ = { [Symbol.asyncDispose]: () => streams.close({ timeoutMs: 0 }) }
      await kafka.producer().send(`${name}-out`, { key: 'k', value: 'v' })
      await until(() => seen.length === 1)
      await kafka.admin().deleteTopics([`${name}-out`])
      await send('commit')
      await until(async () => streams.error !== undefined || (await committed()) === 1)
      assert.equal(streams.error, undefined)
      if (processingGuarantee === 'at_least_once') assert.deepEqual(seen, ['k', 'commit'])
    })
  }

  for (const groupProtocol of ['classic', 'streams'] as const)
    test(`an idle application of a ${groupProtocol} group stops with advice when its source topic is deleted`, async () => {
      const name = `deleted-${groupProtocol}`
      await using streams = await (await application(name)).start({ groupProtocol })
      const failed = assert.rejects(streams.closed, /is missing: create it, then start again/)
      await kafka.admin().deleteTopics([name])
      await failed
    })

  test('one processor for two tasks is refused', async () => {
    const processor = { init() {}, process() {} }
    const { start } = await application('shared', 2, (builder) => builder.stream('shared').process(() => processor))
    await assert.rejects(start(), { message: /returns the same processor for two tasks/ })
  })

  test('schemas of a registry are fetched for sources, global tables and changelogs', async () => {
    await using server = await startKafka({ schemaRegistry: true })
    const registry = new SchemaRegistry({ url: server.schemaRegistryUrl })
    const serdeOf = (names: string[], topic = 'schemas') => {
      const schema = { type: 'record', name: 'R', fields: names.map((name) => ({ name, type: 'int', default: 0 })) }
      return avro<{ a: number }>({ registry, topic, schema, preloadVersions: 0 })
    }
    let value = await serdeOf(['a'])
    const ofGlobal = await serdeOf(['a'], 'schemas-out')
    const { start } = await application('schemas', 1, (builder) => {
      const typed = { key: text.key, value }
      builder.globalTable('schemas-out', { ...typed, value: ofGlobal, store: 'global' })
      builder
        .stream('schemas', typed)
        .groupBy((key) => key)
        .reduce((sum, { a }) => ({ a: sum.a + a }), { store: 's' })
    })
    const writer = await serdeOf(['a', 'b'])
    await writer.prepareWriting()
    const bytes = writer.serialize({ a: 7 }, 'schemas')
    for (const name of ['schemas', 'schemas', 'schemas-out'])
      await kafka.producer().send(name, { key: 'k', value: bytes })
    {
      await using first = await start()
      await until(() => (stored(first, 'k') as { a: number } | undefined)?.a === 14)
      assert.deepEqual({ ...first.keyValueStore<string, object>('global').get('k') }, { a: 7 })
    }
    value = await serdeOf(['a', 'c'])
    await using second = await start()
    assert.deepEqual({ ...(stored(second, 'k') as object) }, { a: 14, c: 0 })
  })

  test('a serde of a registry writes to sinks under their subjects, and one that only reads to internal topics', async () => {
    await using server = await startKafka({ schemaRegistry: true })
    const registry = new SchemaRegistry({ url: server.schemaRegistryUrl })
    const schemaOf = (...names: string[]) => ({
      type: 'record',
      name: 'R',
      fields: names.map((name) => ({ name, type: 'int' }))
    })
    const serdeOf = (options: object) => avro<{ a: number }>({ registry, topic: 'subjects', ...options })
    const writing = await serdeOf({ schema: schemaOf('a', 'b') })
    let program: Program = (builder) => builder.stream('subjects', { value: writing }).to('subjects-out')
    const { start } = await application('subjects', 1, (builder) => program(builder))
    await writing.prepareWriting()
    const value = writing.serialize({ a: 7, b: 0 } as never, 'subjects')
    await kafka.producer().send('subjects', { key: 'k', value })
    {
      await using _ = await start()
      await readUntil(kafka, { ...lines, name: 'subjects-out' }, (last) => last.has('k'))
    }
    for (const [at, schema] of [schemaOf('a', 'b'), schemaOf('a')].entries()) {
      const reading = await serdeOf({ schema })
      program = (builder) =>
        builder
          .stream('subjects', { ...text, value: reading })
          .groupBy((key) => key, { name: 'by' })
          .reduce((sum) => sum, { store: 's' })
      await using streams = await start({ applicationId: `reader-${at}` })
      await until(() => (stored(streams, 'k') as { a: number } | undefined)?.a === 7)
    }
    // Only the schema that no subject had is registered, under a topic of its application.
    const subjects = (await registry.subjects()).map((name) => name.replace(/by-repartition|s-changelog/, 'internal'))
    assert.deepEqual([...new Set(subjects)].sort(), ['reader-1-internal-value', 'subjects-out-value', 'subjects-value'])
    assert.deepEqual(await registry.versions('subjects-value'), [1])

    // A sink registers a new version, even if a function chooses its topic.
    const narrower = await serdeOf({ topic: 'subjects-out', schema: schemaOf('a') })
    program = (builder) => builder.stream('subjects', { value: narrower }).to(() => 'subjects-out')
    {
      await using _ = await start({ applicationId: 'routed' })
      assert.deepEqual(await registry.versions('subjects-out-value'), [1, 2])
    }

    const withoutSchema = await serdeOf({ readOnly: true })
    program = (builder) => builder.table('subjects', { ...text, value: withoutSchema, store: 's' })
    await assert.rejects(start({ applicationId: 'refused' }), /without a schema cannot write.*give it a schema/)
  })

  test('close gives up a function that never ends after its timeout, and commits nothing', async () => {
    const { promise: called, resolve } = Promise.withResolvers<void>()
    const { start, send, committed } = await application('stuck', 1, (builder) =>
      builder.stream('stuck').foreach(() => new Promise(() => resolve()))
    )
    const streams = await start()
    await send('k')
    await called
    await streams.close({ timeoutMs: 100 })
    assert.deepEqual([streams.state, await committed()], ['NOT_RUNNING', undefined])
  })

  test('tasks, nodes, topics and stores have metrics', async () => {
    const { start } = await application('metered', 1, (builder) =>
      builder
        .stream('metered', { ...text, name: 'source' })
        .groupByKey()
        .count({ store: 's', caching: false })
        .toStream()
        .to('metered-out')
    )
    const now = Date.now()
    await kafka.producer().sendBatch(
      'metered',
      ['k', null, 'k'].map((key, at) => ({ key, value: 'v', timestamp: now - at }))
    )
    await using streams = await start({
      metricsRecordingLevel: 'DEBUG',
      stateDir: folder,
      defaultDslStore: 'in_memory'
    })
    await until(() => stored(streams, 'k') === 2)
    const metrics = streams.metrics()
    assert.equal(metrics.get('process-total', { 'processor-node-id': 'source' }), 3)
    assert.equal(metrics.get('dropped-records-total', { 'task-id': '0_0' }), 1)
    assert.equal(metrics.get('records-produced-total', { topic: 'metered-out' }), 2)
    assert.equal(metrics.get('put-total', { 'in-memory-state-id': 's' }), 2)
    assert.equal(metrics.get('record-lateness-max'), 2)
  })
})
