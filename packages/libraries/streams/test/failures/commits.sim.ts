// What a thread commits, repeats and writes to its stores when requests fail and partitions move.
import assert from 'node:assert/strict'
import {
  type KeyValueStore,
  keyValueStore,
  type ProcessorContext,
  StreamRecord,
  StreamsBuilder,
  type StreamsOptions,
  Topology
} from '../../src/index.ts'
import { decodeOffsetMetadata, encodeOffsetMetadata } from '../../src/thread/offset-metadata.ts'
import { exactlyOnce, text } from '../simulated.ts'
import { App, CLASSIC, failureOf, scenario, TIMESTAMP } from './app.ts'

const TWO_PARTITIONS = { topics: { in: 2 } }
const SELDOM = { commitIntervalMs: 60_000 }
const GUARANTEES = [
  { guarantee: 'at least once', options: {}, commit: 'OffsetCommit' },
  { guarantee: 'exactly once', options: exactlyOnce, commit: 'TxnOffsetCommit' }
] as const

const limitRecords = ({ cluster }: App, name: string) =>
  cluster.admin.incrementalAlterConfigs([{ type: 'TOPIC', name, ops: [{ name: 'max.message.bytes', value: '20' }] }])

async function readMetadata({ cluster }: App, topic: string) {
  const [{ offsets }] = (await cluster.admin.listConsumerGroupOffsets(['app'])).values()
  return decodeOffsetMetadata(offsets.get(`${topic}-0`)?.metadata ?? undefined)
}

function withRepartition(): Topology {
  const builder = new StreamsBuilder()
  builder
    .stream('in', text)
    .repartition({ ...text, name: 'r', partitioner: (_topic, _key, value) => (value === 'x' ? 1 : 0) })
    .to('out', text)
  return builder.build()
}

for (const { guarantee, options, commit } of GUARANTEES) {
  const seldom: StreamsOptions = { ...options, commitIntervalMs: 9000 }

  scenario(
    `a task that moves is committed, written and closed, and continues elsewhere, ${guarantee}`,
    async (app, cluster) => {
      const first = await app.start(seldom)
      for (const partition of [0, 1]) await app.process('ab', partition)
      const other = new App(cluster, 'b')
      const second = await other.start(seldom)
      const [moved] = second.threads()[0].activeTasks
      const partition = Number(moved.at(-1))

      assert.equal(await cluster.committed('in', partition), 2)
      assert.equal(app.stored(moved), 'ab@2')
      assert.deepEqual(app.steps.slice(-2), ['processor.close', 'store.close'])
      assert.ok(!first.threads()[0].activeTasks.includes(moved))

      await other.process('c', partition)
      assert.equal(second.keyValueStore('s', { partition }).get('k'), 'abc')
    },
    TWO_PARTITIONS
  )

  for (const moment of ['routine', 'revocation', 'close']) {
    scenario(
      `a denied commit at a ${moment} leaves the offset and the checkpoint, ${guarantee}`,
      async (app, cluster) => {
        const streams = await app.start(moment === 'routine' ? options : seldom)
        cluster.inject(commit, { error: 'GROUP_AUTHORIZATION_FAILED' })
        for (const partition of [0, 1]) await app.process('a', partition)
        if (moment === 'revocation') void new App(cluster, 'b').create(seldom).start()
        if (moment === 'close') await streams.close()
        else await failureOf(app, streams)

        assert.match(app.machine.errors.join(), /GROUP_AUTHORIZATION_FAILED/)
        assert.equal((await cluster.committed('in')) ?? 0, 0)
        assert.match(app.stored(), /@0$/)
        if (options === exactlyOnce) assert.deepEqual(await cluster.values('out'), [])
      },
      TWO_PARTITIONS
    )
  }

  scenario(`the work of a lost task is not committed, and done again, ${guarantee}`, async (app, cluster) => {
    await app.commitStartOffsets()
    const streams = await app.start(seldom)
    await app.process('a')
    cluster.inject('StreamsGroupHeartbeat', { error: 'UNKNOWN_MEMBER_ID', times: 1 })
    await cluster.until(() => app.processed.length === 2)
    assert.equal(await cluster.committed('in'), 0)

    await streams.close()
    assert.equal(await cluster.committed('in'), 1)
    if (options === exactlyOnce) assert.deepEqual(await cluster.values('out'), ['a'])
  })

  scenario(`no result is lost while the producer is full, ${guarantee}`, async (app, cluster) => {
    await app.start({ ...options, producer: { bufferMemory: 4096, batchSize: 512 } })
    const stall = cluster.inject('Produce', { delayMs: 2000, times: 1 })
    await app.send('a'.repeat(200))
    await cluster.sleep(1500)
    assert.equal(stall.count, 1)
    assert.equal((await cluster.committed('in')) ?? 0, 0)

    await app.untilCommitted(200)
    assert.equal((await cluster.values('out')).length, 200)
  })

  for (const source of [['in', 'in2'], /in2?/]) {
    const isNamed = Array.isArray(source)
    scenario(
      `a commit for a deleted topic of a ${isNamed ? 'list stops the application' : 'pattern ends'}, ${guarantee}`,
      async (app, cluster) => {
        const streams = await app.start({ ...options, ...CLASSIC, 'metadata.max.age.ms': 1000 }, app.topology(source))
        void cluster.before(commit, () => cluster.admin.deleteTopics(['in2']))
        await app.send('a', 'in2')
        await app.send('b')

        if (isNamed) return assert.match(await failureOf(app, streams), /topic that the application reads is missing/)
        await app.untilCommitted(1)
        assert.equal(streams.error, undefined)
      },
      { topics: { in2: 1 } }
    )
  }
}

scenario('a commit that the group refuses is repeated before the next interval', async (app, cluster) => {
  await app.start({ ...SELDOM, ...CLASSIC, 'default.api.timeout.ms': 1000, 'request.timeout.ms': 1000 })
  await app.process('a')
  const rebalance = cluster.inject('OffsetCommit', { error: 'REBALANCE_IN_PROGRESS' })
  app.contexts[0].commit()
  await cluster.sleep(3000)
  assert.equal((await cluster.committed('in')) ?? 0, 0)

  rebalance.remove()
  await cluster.sleep(3000)
  assert.equal(await cluster.committed('in'), 1)
  assert.deepEqual(app.processed, ['a'])
})

for (const api of ['InitProducerId', 'OffsetFetch', 'ListOffsets', 'TxnOffsetCommit'] as const) {
  scenario(`each record counts once when ${api} times out after a fenced commit`, async (app, cluster) => {
    const impatient = { 'request.timeout.ms': 1000, 'default.api.timeout.ms': 1000, 'max.block.ms': 1000 }
    const streams = await app.start({ ...exactlyOnce, ...impatient, commitIntervalMs: 300 })
    await app.send('a')
    await app.untilCommitted(1)

    const outage = Promise.withResolvers<number>()
    void cluster.before('EndTxn', async () => {
      const [{ transactionalId }] = await cluster.admin.listTransactions()
      await cluster.admin.fenceProducers([transactionalId])
      const fault = cluster.inject(api, { close: 'before' })
      void cluster
        .sleep(3000)
        .then(fault.remove)
        .then(() => outage.resolve(fault.count))
    })
    await app.send('bc')
    await app.untilCommitted(3)
    await streams.close()

    assert.ok((await outage.promise) > 0)
    assert.deepEqual(await cluster.values('out'), ['a', 'ab', 'abc'])
    assert.match(app.stored(), /^abc@/)
  })
}

scenario(
  'a lost task that returns is restored only when its new producer has ended the old transaction',
  async (app, cluster) => {
    const streams = await app.start({ ...exactlyOnce, commitIntervalMs: 9000 })
    await app.process('a')
    cluster.inject('EndTxn', { close: 'before', times: 3 })
    const slowStart = cluster.inject('InitProducerId', { delayMs: 2000 })
    cluster.inject('StreamsGroupHeartbeat', { error: 'UNKNOWN_MEMBER_ID', times: 1 })

    await app.send('b')
    await app.untilCommitted(2)
    await streams.close()
    assert.ok(slowStart.count > 0)
    assert.deepEqual(await cluster.values('out'), ['a', 'ab'])
  }
)

for (const protocol of [{}, CLASSIC]) {
  scenario(
    `the tasks that stay repeat their work when a rebalance aborts their transaction, with ${JSON.stringify(protocol)}`,
    async (app, cluster) => {
      const options = { ...exactlyOnce, ...protocol, commitIntervalMs: 9000 }
      const first = await app.start(options)
      for (const partition of [0, 1]) await app.process('ab', partition)
      const refusal = cluster.inject('TxnOffsetCommit', { error: 'ILLEGAL_GENERATION', times: 1 })
      const second = await new App(cluster, 'b').start(options)
      assert.equal(refusal.count, 1)

      for (const partition of [0, 1]) await app.send('c', 'in', partition)
      for (const partition of [0, 1]) await app.untilCommitted(3, 'in', partition)
      await Promise.all([first.close(), second.close()])
      assert.deepEqual((await cluster.values('out')).sort(), ['a', 'a', 'ab', 'ab', 'abc', 'abc'])
    },
    TWO_PARTITIONS
  )
}

scenario('a task that restarts after an aborted transaction punctuates once in each interval', async (app, cluster) => {
  const streams = await app.start(exactlyOnce)
  const times: number[] = []
  const schedule = () => app.contexts.at(-1)?.schedule(1000, 'WALL_CLOCK_TIME', (time) => void times.push(time))
  schedule()
  cluster.inject('TxnOffsetCommit', { error: 'ILLEGAL_GENERATION', times: 1 })
  await app.send('a')
  await app.untilCommitted(1)
  assert.equal(app.contexts.length, 2)

  schedule()
  times.length = 0
  await cluster.until(() => times.length >= 4)
  await streams.close()
  assert.ok(times[3] - times[0] >= 2500, String(times))
})

scenario(
  'an aborted first transaction goes back to the start of a topic that was created again',
  async (app, cluster) => {
    await app.send('xx')
    await cluster.admin.deleteRecords([{ topic: 'in', partition: 0, beforeOffset: 2 }])
    const streams = await app.start({ ...exactlyOnce, commitIntervalMs: 9000 })
    await app.process('y')

    await cluster.admin.deleteTopics(['in'])
    await cluster.createTopics({ in: 1 })
    await app.send('abc')
    const [{ transactionalId }] = await cluster.admin.listTransactions()
    await cluster.admin.fenceProducers([transactionalId])

    await app.untilCommitted(3)
    await streams.close()
    assert.deepEqual(await cluster.values('out'), ['a', 'ab', 'abc'])
  }
)

scenario(
  'a task drops the waiting records of a topic that it loses, and commits the same offset again for its successor',
  async (app, cluster) => {
    const streams = await app.start({ ...CLASSIC, 'metadata.max.age.ms': 500 }, app.topology(/in2?/))
    await app.send('a', 'in2')
    await app.untilCommitted(1, 'in2')

    streams.pause()
    await app.send('x', 'in2')
    await cluster.sleep(1000)
    await cluster.admin.deleteTopics(['in2'])
    await cluster.sleep(3000)
    streams.resume()
    await app.process('b')

    await cluster.createTopics({ in2: 1 })
    await app.send('c', 'in2')
    await app.untilCommitted(1, 'in2')
    assert.deepEqual(await cluster.values('out'), ['a', 'ab', 'abc'])
  },
  { topics: { in2: 1 } }
)

scenario('a poll that fails while a commit waits for a call commits nothing of that call', async (app, cluster) => {
  const topology = app.topology().addProcessor('slow', () => ({ process: () => cluster.sleep(3000) }), 'p')
  const streams = await app.start({ commitIntervalMs: 200 }, topology)
  await app.process('a')
  await cluster.sleep(400)

  cluster.inject('StreamsGroupHeartbeat', { error: 'GROUP_AUTHORIZATION_FAILED' })
  assert.match(await failureOf(app, streams), /GROUP_AUTHORIZATION_FAILED/)
  assert.equal((await cluster.committed('in')) ?? 0, 0)
})

scenario(
  'no dead letter is lost while the producer is full',
  async (app, cluster) => {
    await limitRecords(app, 'out')
    await app.start({ errorsDeadLetterQueueTopicName: 'dead', producer: { bufferMemory: 4096, batchSize: 512 } })
    await app.send('a'.repeat(40))

    await app.untilCommitted(40)
    assert.equal((await cluster.values('dead')).length, 40)
  },
  { topics: { dead: 1 } }
)

scenario(
  'without a committed offset, the lost work of each partition is repeated from its first record, not by the reset policy',
  async (app, cluster) => {
    await app.send('old', 'in', 1)
    const streams = await app.start(exactlyOnce, app.topology('in', { offsetReset: 'latest' }))
    await cluster.sleep(200)
    const fenced = cluster.inject('EndTxn', { error: 'PRODUCER_FENCED', times: 2 })
    await Promise.all([app.send('a'), app.send('xy', 'in', 1)])
    await app.untilCommitted(1)
    await app.untilCommitted(5, 'in', 1)
    await streams.close()

    assert.equal(fenced.count, 2)
    assert.deepEqual((await cluster.values('out')).sort(), ['a', 'x', 'xy'])
  },
  TWO_PARTITIONS
)

scenario(
  'offsets that a rebalance refuses are committed later, and the store is written only then',
  async (app, cluster) => {
    await app.start()
    const refusal = cluster.inject('OffsetCommit', { error: 'REBALANCE_IN_PROGRESS' })
    await app.process('a')
    await cluster.sleep(13_000)
    assert.deepEqual(await cluster.values('out'), ['a'])
    assert.match(app.stored(), /@0$/)

    refusal.remove()
    await cluster.until(() => app.stored() === 'a@1')
    assert.equal(await cluster.committed('in'), 1)
  }
)

scenario('a result that times out is never skipped', async (app, cluster) => {
  const producer = { deliveryTimeoutMs: 1000, requestTimeoutMs: 500, lingerMs: 0 }
  await app.start({ onRecordFailure: () => 'continue', producer })
  const outage = cluster.inject('Produce', { error: 'NOT_ENOUGH_REPLICAS' })
  await app.process('a')
  await cluster.sleep(3000)
  assert.equal((await cluster.committed('in')) ?? 0, 0)

  outage.remove()
  await app.untilCommitted(1)
  assert.equal((await cluster.values('out')).length, 1)
})

scenario(
  'the offset of a refused result waits for its dead letter, which keeps its headers',
  async (app, cluster) => {
    await limitRecords(app, 'out')
    const streams = await app.start({ errorsDeadLetterQueueTopicName: 'dead' })
    await cluster.kafka.producer().send('in', { value: 'a', headers: { h: 'v' } })
    await app.untilCommitted(1)
    const [letter] = await cluster.read('dead')
    assert.equal(String(letter.rawValue), 'a')
    assert.equal(String(letter.header('h')), 'v')

    await limitRecords(app, 'dead')
    await app.send('b')
    await failureOf(app, streams)
    assert.equal(await cluster.committed('in'), 1)
  },
  { topics: { dead: 1 } }
)

scenario('a transaction skips no refused result if onRecordFailure says fail', async (app, cluster) => {
  await limitRecords(app, 'out')
  const streams = await app.start({ ...exactlyOnce, onRecordFailure: () => 'fail' })
  await app.send('a')
  await failureOf(app, streams)
  assert.equal((await cluster.committed('in')) ?? 0, 0)
})

scenario(
  'a record whose processor fails goes to the dead letter topic as it was read',
  async (app, cluster) => {
    const streams = await app.start({ errorsDeadLetterQueueTopicName: 'dead' })
    await app.process('a')
    app.failOnce('process', new RangeError('bad'))
    await app.process('b')
    await streams.close()

    const [{ rawKey, rawValue, timestamp, headers }] = await cluster.read('dead')
    assert.equal(`${rawKey}=${rawValue}`, 'k=b')
    assert.equal(timestamp, TIMESTAMP)
    assert.deepEqual(
      headers.map(({ key, value }) => `${key.split('.')[2]}=${String(value).split('\n')[0]}`),
      ['exception=RangeError', 'stacktrace=RangeError: bad', 'message=bad', 'topic=in', 'partition=0', 'offset=1']
    )
  },
  { topics: { dead: 1 } }
)

scenario(
  'the dead letter of a cached change has the bytes of its record',
  async (app, cluster) => {
    const builder = new StreamsBuilder()
    builder
      .table('in', { ...text, store: 's' })
      .toStream()
      .foreach(() => assert.fail())
    await app.send('ab')
    await app.start({ errorsDeadLetterQueueTopicName: 'dead' }, builder.build())
    await app.untilCommitted(2)
    assert.deepEqual(await cluster.values('dead'), ['b'])
  },
  { topics: { dead: 1 } }
)

scenario(
  'task.timeout.ms runs from the first failure after a commit, although another partition is idle',
  async (app, cluster) => {
    const streams = await app.start({ ...exactlyOnce, commitIntervalMs: 100, taskTimeoutMs: 1000 })
    for (const offset of [1, 2, 3]) {
      cluster.inject('EndTxn', { error: 'PRODUCER_FENCED', times: 1 })
      await app.send('a')
      await app.untilCommitted(offset)
      await cluster.sleep(1200)
    }

    cluster.inject('EndTxn', { error: 'PRODUCER_FENCED' })
    await app.process('b')
    await cluster.sleep(800)
    assert.equal(streams.error, undefined)
    assert.match(await failureOf(app, streams), /within task.timeout.ms.*transaction.timeout.ms/)
  },
  TWO_PARTITIONS
)

scenario('a commit of offsets extends task.timeout.ms although the thread lags', async (app, cluster) => {
  const topology = app.topology().addProcessor('slow', () => ({ process: () => cluster.sleep(100) }), 'p')
  const options = { commitIntervalMs: 100, taskTimeoutMs: 1000, bufferedRecordsPerPartition: 1 }
  const streams = await app.start({ ...exactlyOnce, ...options, consumer: { maxPollRecords: 1 } }, topology)
  await app.send('a'.repeat(60))

  for (let failures = 0; failures < 2; failures++) {
    cluster.inject('EndTxn', { error: 'PRODUCER_FENCED', times: 1 })
    await cluster.sleep(2500)
  }
  assert.equal(streams.error, undefined)
  assert.ok(Number(await cluster.committed('in')) < 60, 'the thread still lags')
})

scenario(
  'a store is written every ten seconds, and at each commit alongside one without a changelog',
  async (app, cluster) => {
    const first = await app.start()
    await cluster.sleep(1500)
    await app.process('a')
    await app.untilCommitted(1)
    assert.match(app.stored(), /@0$/)
    await cluster.until(() => app.stored() === 'a@1', 11_000)
    await first.close()

    await app.start({}, app.topology().addStateStore(keyValueStore('u', { ...text, logging: false }), 'p'))
    await cluster.sleep(1500)
    await app.process('b')
    await cluster.until(() => app.stored() === 'ab@2', 1500)
  }
)

scenario(
  'a processor gets the commit that it asks for, which waits for the call of another task',
  async (app, cluster) => {
    const slow = () => ({ process: () => cluster.sleep(1000) })
    await app.start(SELDOM, app.topology().addProcessor('slow', slow, 'p'))
    await app.process('a', 1)
    app.contexts[0].commit()
    await cluster.sleep(500)
    assert.equal((await cluster.committed('in', 1)) ?? 0, 0)

    await cluster.sleep(1000)
    assert.equal(await cluster.committed('in', 1), 1)
  },
  TWO_PARTITIONS
)

scenario(
  'a task with two inputs continues with the latest times of both',
  async (app, cluster) => {
    const times = (partitionTime: number, a: number, b: number) => ({
      partitionTime,
      processors: new Map(Object.entries({ a, b }))
    })
    await cluster.admin.alterConsumerGroupOffsets('app', [
      { topic: 'in', partition: 0, offset: 0, metadata: encodeOffsetMetadata(times(70, 1, 4)) },
      { topic: 'in2', partition: 0, offset: 0, metadata: encodeOffsetMetadata(times(20, 3, 2)) }
    ])
    const streams = await app.start({}, app.topology(['in', 'in2']))
    await app.process('a')
    await streams.close()

    assert.deepEqual(await readMetadata(app, 'in'), times(70, 3, 4))
    assert.deepEqual(await readMetadata(app, 'in2'), times(20, 3, 4))
  },
  { topics: { in2: 1 } }
)

scenario(
  'max.task.idle.ms begins again each time that all partitions have had records',
  async (app, cluster) => {
    const streams = await app.start({ maxTaskIdleMs: 2000 }, app.topology(['in', 'in2']))
    await app.send('a')
    await cluster.sleep(1500)
    assert.equal(app.processed.length, 0)
    await cluster.sleep(1500)
    assert.equal(app.processed.length, 1)

    streams.pause()
    await Promise.all([app.send('b'), app.send('c', 'in2')])
    await cluster.sleep(1000)
    streams.resume()
    await cluster.sleep(1000)
    assert.equal(app.processed.length, 2, 'the last record waits for the other partition')
    await cluster.until(() => app.processed.length === 3, 3000)
  },
  { topics: { in2: 1 } }
)

scenario('records that a paused application has fetched are limited, and not committed', async (app, cluster) => {
  let loadCount = 0
  const value = { ...text.value, load: async () => void loadCount++ }
  const streams = app.create(
    { bufferedRecordsPerPartition: 2, consumer: { maxPollRecords: 1 } },
    app.topology('in', { value })
  )
  streams.pause()
  await streams.start()
  await app.send('abcde')
  await cluster.sleep(2500)
  assert.equal(loadCount, 3)
  assert.deepEqual(app.processed, [])
  assert.equal((await cluster.committed('in')) ?? 0, 0)

  streams.resume()
  await app.untilCommitted(5)
})

scenario(
  'the markers after the last record are committed with it, and aborted records are never read',
  async (app, cluster) => {
    const producer = cluster.kafka.producer({ transactionalId: 'upstream' })
    const aborted = producer.transaction(async (transaction) => {
      await transaction.send('in', { key: 'k', value: 'x' })
      throw new Error('aborted')
    })
    await assert.rejects(aborted)
    await producer.transaction((transaction) => transaction.send('in', { key: 'k', value: 'a' }))

    await app.start(exactlyOnce)
    await app.untilCommitted(4)
    assert.deepEqual(app.processed, ['a'])
  }
)

scenario(
  'each result of a punctuator is committed with an offset, and an idle thread begins no transaction',
  async (app, cluster) => {
    const streams = await app.start({ ...exactlyOnce, commitIntervalMs: 200 })
    const [offsets, ends] = [cluster.inject('TxnOffsetCommit', {}), cluster.inject('EndTxn', {})]
    const [context] = app.contexts
    context.schedule(1000, 'WALL_CLOCK_TIME', (now) => context.forward(new StreamRecord('k', 'tick', now)))
    await cluster.sleep(2700)
    streams.pause()
    await cluster.sleep(2000)

    assert.deepEqual(await cluster.values('out'), ['tick', 'tick'])
    assert.equal(offsets.count, 2, 'the offsets can fence a former owner')
    assert.equal(ends.count, 2)
  }
)

scenario('a punctuator that fails stops the application before any commit', async (app, cluster) => {
  const streams = await app.start(SELDOM)
  await app.process('a')
  app.contexts[0].schedule(500, 'WALL_CLOCK_TIME', () => assert.fail('tick'))
  assert.match(await failureOf(app, streams), /p failed on a punctuation: tick/)
  assert.equal((await cluster.committed('in')) ?? 0, 0)
})

scenario(
  'a source without a reset policy needs a committed offset, which is not committed again',
  async (app, cluster) => {
    const start = () => app.start({}, app.topology('in', { offsetReset: 'none' }))
    await app.send('a')
    await assert.rejects(start(), { code: 'OFFSET_OUT_OF_RANGE' })

    await cluster.admin.alterConsumerGroupOffsets('app', [{ topic: 'in', partition: 0, offset: 1 }])
    const commits = cluster.inject('OffsetCommit', {})
    await start()
    await cluster.sleep(1500)
    assert.equal(commits.count, 0)
    assert.deepEqual(app.processed, [])
  }
)

scenario(
  'each partition of a repartition topic is deleted up to its committed offset, even after a failure',
  async (app, cluster) => {
    const partitions = [0, 1].map((partition) => ({ topic: 'app-r-repartition', partition }))
    const starts = async () => [...(await cluster.kafka.consumer().beginningOffsets(partitions)).values()]
    const streams = await app.start({ ...CLASSIC, repartitionPurgeIntervalMs: 1000 }, withRepartition())

    const refusal = cluster.inject('OffsetCommit', { error: 'REBALANCE_IN_PROGRESS' })
    await app.send('abx')
    await cluster.sleep(3000)
    assert.deepEqual(await starts(), [0, 0], 'records stay until their offsets are committed')

    const failure = cluster.inject('DeleteRecords', { error: 'POLICY_VIOLATION', times: 1 })
    refusal.remove()
    await cluster.until(() => failure.count === 1)
    await app.send('cx')
    await cluster.until(async () => (await starts()).join() === '3,2')
    assert.equal(streams.error, undefined)
  },
  TWO_PARTITIONS
)

scenario(
  'a repartition topic is read from its start when other topics begin at their end',
  async (app, cluster) => {
    await app.send('i')
    await app.send('r', 'app-r-repartition')
    await app.start({ ...CLASSIC, consumer: { autoOffsetReset: 'latest' } }, withRepartition())
    await app.untilCommitted(1, 'app-r-repartition')
    assert.deepEqual(await cluster.values('out'), ['r'])
  },
  { topics: { 'app-r-repartition': 1 } }
)

scenario(
  'a partitioner gets the count of each topic even while that cannot be described, and may choose several partitions',
  async (app, cluster) => {
    const partitioner = (_topic: string, _key: unknown, _value: unknown, count: number) => [0, count - 1]
    const topology = new Topology().addSource('source', 'in', text)
    for (const topic of 'xy') topology.addSink(topic, topic, 'source', { ...text, partitioner })
    const denial = cluster.inject('DescribeTopicPartitions', { error: 'TOPIC_AUTHORIZATION_FAILED' })
    await app.send('a')
    await app.start({}, topology)
    await app.untilCommitted(1)

    const partitionsOf = async (topic: string) => (await cluster.read(topic)).map(({ partition }) => partition)
    assert.ok(denial.count > 0)
    assert.deepEqual(await partitionsOf('x'), [0, 1])
    assert.deepEqual(await partitionsOf('y'), [0, 2])
  },
  { topics: { x: 2, y: 3 } }
)

scenario('the changes of putAll are rolled back with their transaction', async (app, cluster) => {
  const appender = () => {
    let store: KeyValueStore<string, string>
    return {
      init(context: ProcessorContext<string, string>) {
        store = context.getStateStore<KeyValueStore<string, string>>('s')
      },
      process(record: StreamRecord<string, string>) {
        store.putAll([['k', (store.get('k') ?? '') + record.value]])
      }
    }
  }
  const topology = new Topology()
    .addSource('source', 'in', text)
    .addProcessor('p', appender, 'source')
    .addStateStore(keyValueStore('s', { ...text, storeSupplier: app.storeSupplier }), 'p')
  const streams = await app.start(exactlyOnce, topology)
  const refusal = cluster.inject('TxnOffsetCommit', { error: 'ILLEGAL_GENERATION', times: 1 })
  await app.send('a')
  await app.untilCommitted(1)

  assert.equal(refusal.count, 1)
  assert.equal(streams.keyValueStore('s').get('k'), 'a')
})

scenario('the end-to-end latency at a sink includes the processing time', async (app, cluster) => {
  const { clock } = app.machine.world
  const now = clock.now.bind(clock)
  let busyMs = 0
  clock.now = () => now() + busyMs
  const builder = new StreamsBuilder()
  builder
    .stream('in', text)
    .peek(() => {
      busyMs += 700
    })
    .to('out', text)
  const streams = await app.start({}, builder.build())
  await app.send('a')
  await cluster.until(() => busyMs > 0)

  const [source, sink] = ['KSTREAM-SOURCE-0000000000', 'KSTREAM-SINK-0000000002'].map((node) =>
    Number(streams.metrics().get('record-e2e-latency-max', { 'processor-node-id': node }))
  )
  assert.equal(Math.round(sink - source), 700)
})

for (const protocol of [{}, CLASSIC]) {
  scenario(
    `a revocation commits the offsets of the tasks that stay, too, in a ${protocol === CLASSIC ? 'classic' : 'streams'} group`,
    async (app, cluster) => {
      const options = { ...exactlyOnce, ...protocol, commitIntervalMs: 9000 }
      await app.start(options)
      // A task without input is revoked in one of the two rounds, whichever task moves.
      for (const partition of [0, 1]) {
        const before = (await cluster.committed('in', partition)) ?? 0
        await app.process('a', partition)
        const other = await new App(cluster, `other-${partition}`).start(options)
        const outputs = (await cluster.values('out')).length
        const offsets = await Promise.all([0, 1].map(async (each) => (await cluster.committed('in', each)) ?? 0))
        assert.equal(outputs, offsets[0] + offsets[1])
        await app.untilCommitted(before + 1, 'in', partition)
        await other.close()
      }
      assert.deepEqual(await cluster.values('out'), ['a', 'a'])
    },
    TWO_PARTITIONS
  )
}

scenario(
  'a task commits although one of its inputs has had no record',
  async (app, cluster) => {
    await app.start(exactlyOnce, app.topology(['in', 'quiet']))
    await app.process('ab')
    await app.untilCommitted(2)
    assert.deepEqual(await cluster.values('out'), ['a', 'ab'])
  },
  { topics: { quiet: 1 } }
)

scenario(
  'a purge keeps the input, and repartitioned records that arrive after the commit',
  async (app, cluster) => {
    const partitions = ['app-r-repartition', 'in'].map((topic) => ({ topic, partition: 0 }))
    const consumer = cluster.kafka.consumer()
    const start = async (at: number) => [...(await consumer.beginningOffsets([partitions[at]])).values()][0]
    await app.start({ ...CLASSIC, repartitionPurgeIntervalMs: 1000 }, withRepartition())

    cluster.before('DeleteRecords', async () => {
      cluster.inject('OffsetCommit', { error: 'REBALANCE_IN_PROGRESS' })
      await app.send('c', 'app-r-repartition')
    })
    await app.send('ab')
    await cluster.until(async () => (await start(0)) + (await start(1)) > 0)
    assert.deepEqual([await start(0), await start(1)], [2, 0])
  },
  TWO_PARTITIONS
)

scenario(
  'a purge deletes no record from the successor of a repartition topic',
  async (app, cluster) => {
    const topic = 'app-r-repartition'
    await app.start({ ...CLASSIC, repartitionPurgeIntervalMs: 1000 }, withRepartition())

    let isRefilled = false
    cluster.before('DeleteRecords', async () => {
      cluster.inject('OffsetCommit', { error: 'REBALANCE_IN_PROGRESS' })
      await cluster.admin.deleteTopics([topic])
      await cluster.admin.createTopics([{ name: topic, numPartitions: 2 }])
      await app.send('cde', topic)
      isRefilled = true
    })
    await app.send('ab')
    await cluster.until(() => isRefilled)
    await cluster.sleep(3000)
    assert.deepEqual(await cluster.values(topic), ['c', 'd', 'e'])
  },
  TWO_PARTITIONS
)
