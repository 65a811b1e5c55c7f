// Stores of tasks, standbys and global tables, whose changelogs fail, shrink or move while they are read.
import assert from 'node:assert/strict'
import { KafkaError } from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'
import {
  type KafkaStreams,
  KeyQuery,
  keyValueStore,
  keyValueStoreWithHeaders,
  StreamsBuilder,
  type StreamsOptions,
  Topology
} from '../../src/index.ts'
import { exactlyOnce, text } from '../simulated.ts'
import { App, CHANGELOG, CLASSIC, failureOf, scenario, TIMESTAMP } from './app.ts'

const WITH_CHANGELOG = { topics: { [CHANGELOG]: 1 } }
const WITH_STANDBY = { settings: { 'group.streams.num.standby.replicas': '1' } }
const GLOBAL = '-1_-1'

/** Listeners of restorations and standbys, which note their calls with their numbers. */
function listen() {
  const calls: string[] = []
  const note =
    (name: string) =>
    (_partition: unknown, _store: string, ...more: unknown[]) =>
      void calls.push([name, ...more].join(' '))
  const options: StreamsOptions = {
    stateRestoreListener: {
      onRestoreStart: note('start'),
      onBatchRestored: note('batch'),
      onRestoreEnd: note('end'),
      onRestoreSuspended: note('suspended')
    },
    standbyUpdateListener: {
      onUpdateStart: note('follow'),
      onBatchLoaded: note('load'),
      onUpdateSuspended: note('leave')
    }
  }
  return { calls, options }
}

const readStale = (streams: KafkaStreams, partition?: number) =>
  streams.keyValueStore('s', { staleStores: true, partition }).get('k')

/** Holds the fetches of changelogs until the result is disposed. */
const stallRestoration = ({ cluster }: App) =>
  cluster.inject('Fetch', { error: 'NOT_LEADER_OR_FOLLOWER', clientId: 'restore' })

/** A table whose source topic is its changelog. */
function sourceTable(app: App): Topology {
  const builder = new StreamsBuilder()
  builder
    .table('in', { ...text, store: 's', storeSupplier: app.storeSupplier })
    .toStream()
    .to('out', text)
  return builder.build({ topologyOptimization: 'reuse.ktable.source.topics' })
}

function globalStore(app: App, { topic = 'in', value = text.value } = {}): Topology {
  const store = keyValueStore('s', { ...text, storeSupplier: app.storeSupplier })
  return new Topology().addGlobalStore(store, {
    ...text,
    value,
    source: 'g',
    topic,
    processor: 'p',
    supplier: app.appender
  })
}

/** The content of a global store, and its offsets. */
const storedGlobally = (app: App): string => app.stored(GLOBAL).replace(/@\S+ /, '@')

scenario(
  'a task neither runs nor answers queries before its store is restored and written',
  async (app, cluster) => {
    await app.sendValues(CHANGELOG, ['a', 'ab', 'abc'])
    await cluster.kafka.producer().send(CHANGELOG, { key: null, value: null })
    await app.send('d')
    const stall = stallRestoration(app)
    const { calls, options } = listen()
    const streams = app.create({ ...options, 'restore.consumer.max.poll.records': 2 })
    const query = (more: object) =>
      [...streams.query({ store: 's', query: KeyQuery.withKey('k'), ...more }).partitionResults.values()].map((each) =>
        each.isSuccess ? each.result : each.failureReason
      )
    const upTo = (offset: number) => ({ position: new Map([['in', new Map([[0, offset]])]]) })

    void streams.start()
    await cluster.until(() => stall.count > 0)
    assert.throws(() => streams.keyValueStore('s').get('k'), /is being restored/)
    assert.deepEqual(query({ requireActive: true, partitions: [0, 1] }), ['NOT_ACTIVE', 'NOT_PRESENT'])
    assert.equal(readStale(streams), undefined)
    assert.equal(streams.state, 'REBALANCING')
    assert.equal((await streams.storeLags())[0].lag, 4)

    stall.remove()
    await cluster.until(() => app.processed.length > 0)
    assert.deepEqual(calls, ['start 0 4', 'batch 1 2', 'batch 3 1', 'end 3'])
    assert.deepEqual(app.steps, ['store.commit', 'init', 'process'])
    assert.deepEqual(query(upTo(0)), ['abcd'])
    assert.deepEqual(query(upTo(1)), ['NOT_UP_TO_BOUND'])
    assert.deepEqual(query({ query: { run: assert.fail } }), ['STORE_EXCEPTION'])
    assert.throws(() => streams.keyValueStore('x'), /no store named x/)
  },
  WITH_CHANGELOG
)

scenario(
  'each store keeps its own checkpoint over restarts, and only one beyond its changelog is emptied',
  async (app, cluster) => {
    await app.commitStartOffsets()
    const storeSupplier = () => app.storeSupplier({ taskId: 'u' })
    const run = async (options?: StreamsOptions) => {
      const streams = await app.start(
        options,
        app.topology().addStateStore(keyValueStore('u', { ...text, storeSupplier }), 'p')
      )
      await streams.close()
    }
    await app.sendValues(CHANGELOG, ['a', 'ab'])
    await app.send('xyz', 'app-u-changelog')
    await run()
    assert.equal(app.stored(), 'ab@2')
    assert.equal(app.stored('u'), 'z@3')

    await cluster.admin.deleteTopics(['app-u-changelog'])
    const { calls, options } = listen()
    await run(options)
    assert.equal(app.stored(), 'ab@2')
    assert.equal(app.stored('u'), '@0')
    assert.ok(!calls.some((call) => call.startsWith('batch')), 'nothing is restored again')
  },
  { topics: { [CHANGELOG]: 1, 'app-u-changelog': 1 } }
)

scenario(
  'a store is unavailable while one of its partitions is restored, and gets its headers from committed records',
  async (app, cluster) => {
    await app.commitStartOffsets()
    const producer = cluster.kafka.producer({ transactionalId: 'earlier' })
    const record = { partition: 1, key: 'k', timestamp: TIMESTAMP, headers: { h: 'v' } }
    await producer.transaction((transaction) => transaction.send('app-h-changelog', { ...record, value: 'a' }))
    producer.beginTransaction()
    await producer.send('app-h-changelog', { ...record, value: 'aborted' })
    await producer.abortTransaction()

    const stall = stallRestoration(app)
    const streams = app.create(exactlyOnce, app.topology().addStateStore(keyValueStoreWithHeaders('h', text), 'p'))
    const read = (partition?: number) => streams.keyValueStoreWithHeaders('h', { partition }).get('k')
    const started = streams.start()
    await cluster.until(() => app.contexts.length === 1)
    assert.throws(read, /is being restored/)

    stall.remove()
    await started
    assert.deepEqual(read(), { value: 'a', timestamp: TIMESTAMP, headers: [{ key: 'h', value: Buffer.from('v') }] })
    assert.equal(read(0), undefined)
  },
  { topics: { in: 2, 'app-h-changelog': 2 } }
)

scenario(
  'four tasks are restored at a time, and lost ones neither start nor write their stores',
  async (app, cluster) => {
    await app.commitStartOffsets()
    for (let partition = 0; partition < 6; partition++) await app.send('a', CHANGELOG, partition)
    const stall = stallRestoration(app)
    const { calls, options } = listen()
    const started = app.create(options).start()
    await cluster.sleep(2000)
    assert.deepEqual(calls.splice(0), Array(4).fill('start 0 1'))

    cluster.inject('StreamsGroupHeartbeat', { error: 'UNKNOWN_MEMBER_ID', times: 1 })
    await cluster.until(() => calls.filter((call) => call === 'suspended 0').length === 4)
    assert.deepEqual(new Set(app.steps), new Set(['store.close']))

    stall.remove()
    await started
    await cluster.until(() => app.contexts.length === 6)
    for (const task of app.stores.keys()) assert.equal(app.stored(task), 'a@1')
  },
  { topics: { in: 6, [CHANGELOG]: 6 } }
)

scenario(
  'a large restoration writes its store on the way, and ends with a write that fails',
  async (app, cluster) => {
    const producer = cluster.kafka.producer()
    for (let at = 0; at < 20; at++) await producer.send(CHANGELOG, { key: `k${at}`, value: Buffer.alloc(900_000) })
    app.failOnce('store.commit')
    await assert.rejects(app.start(), /store.commit fails/)
    assert.ok((app.stores.get('0_0')?.entries.size ?? 0) < 20)
    assert.equal(app.stores.get('0_0')?.checkpoint(), undefined)
  },
  WITH_CHANGELOG
)

scenario(
  'records and stores wait for a schema registry that is away',
  async (app, cluster) => {
    await app.commitStartOffsets()
    let isAway = true
    const loaded = new Set<string>()
    const whenBack = async () => assert.ok(!isAway, new KafkaError(ErrorCode.REQUEST_TIMED_OUT))
    const value = {
      ...text.value,
      prepareWriting: whenBack,
      load: async (bytes: Buffer) => void loaded.add(await whenBack().then(() => String(bytes)))
    }
    const topology = new Topology()
      .addSource('source', 'in', { ...text, value })
      .addProcessor('p', app.appender, 'source')
      .addStateStore(keyValueStore('s', { ...text, value, storeSupplier: app.storeSupplier }), 'p')
    await app.send('a', CHANGELOG)

    void cluster.sleep(2000).then(() => (isAway = false))
    const streams = await app.start({}, topology)
    assert.equal(app.stored(), 'a@1')
    assert.ok(loaded.has('a'))

    isAway = true
    await app.send('b')
    await cluster.sleep(2000)
    assert.deepEqual(app.processed, [])
    isAway = false
    await app.untilCommitted(1)
    assert.equal(streams.keyValueStore('s').get('k'), 'ab')
  },
  WITH_CHANGELOG
)

scenario(
  'a task of a classic group moves at the probing rebalance after its warm-up, with its state',
  async (app, cluster) => {
    const options = { ...CLASSIC, acceptableRecoveryLag: 0, probingRebalanceIntervalMs: 60_000 }
    await app.start(options)
    for (const partition of [0, 1]) await app.process('a', partition)
    await app.untilCommitted(1, 'in', 1)

    const other = new App(cluster, 'b')
    const joined = await other.start(options)
    const activeCount = () => joined.threads()[0].activeTasks.length
    await cluster.sleep(50_000)
    assert.equal(activeCount(), 0, 'the new instance only warms up')
    await cluster.until(() => activeCount() === 1, 20_000)

    for (const partition of [0, 1]) await app.send('b', 'in', partition)
    for (const partition of [0, 1]) await app.untilCommitted(2, 'in', partition)
    assert.deepEqual(other.processed, ['b'])
    assert.deepEqual(await cluster.values('out'), ['a', 'a', 'ab', 'ab'])
  },
  { topics: { in: 2 }, settings: { 'log.retention.ms': '-1' } }
)

scenario(
  'a standby follows its changelog, is written every ten seconds, and continues with its store when it is promoted',
  async (app, cluster) => {
    const classic = { ...CLASSIC, numStandbyReplicas: 1 }
    const active = await app.start(classic)
    await app.process('a')
    await app.untilCommitted(1)
    const other = new App(cluster, 'b')
    const { calls, options } = listen()
    const standby = await other.start({ ...classic, ...options })
    await cluster.until(() => readStale(standby) === 'a')
    assert.throws(() => standby.keyValueStore('s').get('k'), /No running task/)
    await cluster.until(() => other.stored() === 'a@1', 11_000)

    await app.process('b')
    await cluster.until(() => readStale(standby) === 'ab')
    await active.close()
    await other.process('c')
    assert.equal(standby.keyValueStore('s').get('k'), 'abc')
    assert.deepEqual(calls.slice(0, 4), ['follow 0', 'load 0 1', 'load 1 1', 'leave 2 PROMOTED'])
    assert.ok(!other.steps.includes('store.close'))
  }
)

scenario(
  'a standby whose write has failed gets no checkpoint for the entries of that write',
  async (app, cluster) => {
    await app.start()
    await app.process('a')
    const other = new App(cluster, 'b')
    const standby = await other.start()
    other.failOnce('store.commit')

    assert.match(await failureOf(other, standby), /store.commit fails/)
    assert.equal(other.stores.get('0_0')?.checkpoint(), undefined)
  },
  WITH_STANDBY
)

scenario(
  'a close does not wait for the requests of a standby',
  async (app, cluster) => {
    // A standby reads committed offsets only if it needs them, as for a table that is its own changelog.
    await app.start({}, sourceTable(app))
    for (const api of ['OffsetFetch', 'ListOffsets'] as const) {
      using hang = cluster.inject(api, { delayMs: 20_000, clientId: 'restore' })
      const other = new App(cluster, api)
      const standby = await other.start({}, sourceTable(other))
      await cluster.until(() => hang.count > 0)

      const startMs = cluster.sim.nowMs
      await standby.close()
      assert.ok(cluster.sim.nowMs - startMs < 2000, api)
      assert.deepEqual(other.machine.errors, [])
    }
  },
  WITH_STANDBY
)

scenario(
  'each partition of a table that is its own changelog stays behind its committed offset, as a task or a standby',
  async (app, cluster) => {
    const start = async (instance: App) => {
      const streams = instance.create({ ...CLASSIC, numStandbyReplicas: 1 }, sourceTable(instance))
      streams.pause()
      await streams.start()
      return streams
    }
    for (const partition of [0, 1]) await app.send('abcd', 'in', partition)
    const offsets = [0, 1].map((partition) => ({ topic: 'in', partition, offset: partition + 1 }))
    await cluster.admin.alterConsumerGroupOffsets('app', offsets)

    const instances = [await start(app), await start(new App(cluster, 'b'))]
    await cluster.sleep(3000)
    for (const streams of instances) {
      assert.equal(readStale(streams, 0), 'a')
      assert.equal(readStale(streams, 1), 'b')
    }

    for (const streams of instances) streams.resume()
    await cluster.until(() =>
      instances.every((streams) => readStale(streams, 0) === 'd' && readStale(streams, 1) === 'd')
    )
  },
  { topics: { in: 2 } }
)

scenario(
  'a global store is loaded and written before startup completes, every ten seconds, and before it is closed',
  async (app, cluster) => {
    await app.send('abc', 'in', 1)
    const { calls, options } = listen()
    const streams = await app.start(options, globalStore(app))
    assert.deepEqual(calls, ['start 0 3', 'batch 2 3', 'end 3'])
    assert.equal(storedGlobally(app), 'abc@0 3')

    await app.process('d')
    await cluster.until(() => storedGlobally(app) === 'abcd@1 3', 11_000)
    await app.process('e')
    app.failOnce('processor.close')
    await streams.close()
    assert.equal(storedGlobally(app), 'abcde@2 3')
    assert.deepEqual(app.steps.slice(-3), ['store.commit', 'processor.close', 'store.close'])
    assert.equal(await app.machine.openConnections(), 0)
  },
  { topics: { in: 2 } }
)

scenario(
  'a global store resumes at its checkpoint, unless a partition has lost unread records or the topic is another',
  async (app, cluster) => {
    const restart = async () => {
      await (await app.start({}, globalStore(app))).close()
      return storedGlobally(app)
    }
    const deleteRecords = (beforeOffset: number) =>
      cluster.admin.deleteRecords([{ topic: 'in', partition: 1, beforeOffset }])
    await app.send('ab', 'in', 1)
    await restart()

    await app.send('c', 'in', 1)
    await deleteRecords(2)
    assert.equal(await restart(), 'abc@0 3')

    await app.send('de', 'in', 1)
    await deleteRecords(4)
    assert.equal(await restart(), 'e@0 5')

    await cluster.admin.deleteTopics(['in'])
    await cluster.createTopics({ in: 2 })
    await app.send('uvwxyz', 'in', 1)
    assert.equal(await restart(), 'uvwxyz@0 6')
  },
  { topics: { in: 2 } }
)

for (const isSkipped of [false, true]) {
  scenario(
    `a global processor that fails ${isSkipped ? 'is skipped where that is enabled' : 'gets no checkpoint'}`,
    async (app) => {
      const options = {
        onRecordFailure: () => 'continue' as const,
        'processing.exception.handler.global.enabled': isSkipped
      }
      const streams = await app.start(options, globalStore(app))
      app.failOnce('process')
      await app.process('a')
      await streams.close()

      assert.equal(streams.state, isSkipped ? 'NOT_RUNNING' : 'ERROR')
      assert.match(storedGlobally(app), isSkipped ? /^a@1$/ : /@0$/)
    }
  )
}

scenario(
  'an unreadable record of a global store gets no dead letter, and the records before it no checkpoint',
  async (app) => {
    const deserialize = (bytes: Buffer) => (bytes.length === 1 ? String(bytes) : assert.fail('unreadable'))
    const topology = globalStore(app, { value: { ...text.value, deserialize } })
    const streams = await app.start({ onRecordFailure: () => 'deadLetter' }, topology)
    await app.sendValues('in', ['a', 'bad'])
    await failureOf(app, streams)
    assert.match(storedGlobally(app), /@0$/)
  }
)

scenario('a close while a global store is loaded checkpoints no record', async (app, cluster) => {
  await app.send('a')
  for (const api of ['ListOffsets', 'Fetch'] as const) {
    using hang = cluster.inject(api, { delayMs: 3000 })
    const streams = app.create({}, globalStore(app))
    const started = streams.start()
    await cluster.until(() => hang.count > 0)
    await Promise.all([streams.close(), started])

    assert.match(storedGlobally(app), /^@0?$/, api)
    assert.ok(app.stores.get(GLOBAL)?.isClosed ?? true)
    assert.deepEqual(app.machine.errors, [])
  }
})

scenario('a global store needs its topic, and waits a moment for it', async (app, cluster) => {
  await assert.rejects(app.start({}, globalStore(app, { topic: 'late' })), { code: 'TOPOLOGY_INVALID' })
  void cluster.sleep(1000).then(() => cluster.createTopics({ late: 1 }))
  await app.start({}, globalStore(app, { topic: 'late' }))
})

scenario('a task that returns and is closed during its restoration skips no record later', async (app, cluster) => {
  const streams = await app.start()
  await app.process('a')
  await app.untilCommitted(1)
  const stall = stallRestoration(app)
  // Another owner has written this while the instance was out of its group.
  await app.send('x', CHANGELOG)
  await app.process('b')
  cluster.inject('StreamsGroupHeartbeat', { error: 'UNKNOWN_MEMBER_ID', times: 1 })
  await cluster.until(() => app.steps.includes('store.close'))
  await app.send('y', CHANGELOG)
  await cluster.until(() => stall.count > 0)
  await streams.close()
  assert.match(app.stored(), /@[01]$/)

  stall.remove()
  const next = await app.start()
  assert.match(String(next.keyValueStore('s').get('k')), /^y/)
})

scenario(
  'a cached store has the changes of another owner after its task was a standby',
  async (app, cluster) => {
    const options = { ...CLASSIC, numStandbyReplicas: 1, probingRebalanceIntervalMs: 60_000 }
    const concatenate = () => {
      const builder = new StreamsBuilder()
      builder
        .stream('in', text)
        .groupByKey(text)
        .reduce((all, value) => all + value, { ...text, store: 's', caching: true })
      return builder.build()
    }
    const send = async (letter: string, offset: number) => {
      for (const partition of [0, 1]) await app.send(letter, 'in', partition)
      for (const partition of [0, 1]) await app.untilCommitted(offset, 'in', partition)
    }
    const first = await app.start(options, concatenate())
    await send('a', 1)
    const second = await new App(cluster, 'b').start(options, concatenate())
    await cluster.until(() => first.threads()[0].standbyTasks.length === 1, 70_000)
    await send('b', 2)
    await second.close()
    await send('c', 3)
    for (const partition of [0, 1]) assert.equal(first.keyValueStore('s', { partition }).get('k'), 'abc')
  },
  { topics: { in: 2 } }
)
