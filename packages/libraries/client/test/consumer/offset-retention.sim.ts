// Committed offsets that are in use do not expire, and a reset that skips records is reported.
import assert from 'node:assert/strict'
import { OffsetCommitRequest, OffsetCommitResponse, OffsetFetchResponse } from '@odradek/protocol'
import type { Consumer, ConsumerOptions, TopicPartitionOffset } from '../../src/index.ts'
import { type Application, scenariosOn } from '../support/application.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const [BUSY, QUIET] = [0, 1].map((partition) => ({ topic: 'a', partition }))
const MANUAL = { enableAutoCommit: false }
const settings = {
  'offsets.retention.minutes': '10080',
  'offsets.retention.check.interval.ms': '500',
  'log.retention.ms': '-1',
  'group.consumer.min.heartbeat.interval.ms': '200',
  'group.consumer.heartbeat.interval.ms': '200'
}
const scenario = scenariosOn({ topics: { a: 2 }, settings })

async function read({ cluster }: Application, consumer: Consumer, ms = 1500): Promise<string[]> {
  const values: string[] = []
  for (const endMs = cluster.sim.nowMs + ms; cluster.sim.nowMs < endMs;)
    for (const { value } of await consumer.poll(250)) values.push(String(value))
  return values
}

function create({ kafka }: Application, options: ConsumerOptions = {}): Consumer {
  return kafka.consumer({ groupId: 'g', autoCommitIntervalMs: 500, autoOffsetReset: 'latest', ...options })
}

async function join(app: Application, options: ConsumerOptions = {}): Promise<Consumer> {
  const consumer = create(app, options)
  consumer.subscribe('a')
  await read(app, consumer)
  return consumer
}

function pass({ cluster }: Application, ms: number): Promise<void> {
  cluster.sim.jumpWallClocks(ms)
  return cluster.sleep(1100)
}

const setOffsets = ({ cluster }: Application, offset: number, partitions = [BUSY, QUIET]) =>
  cluster.admin.alterConsumerGroupOffsets(
    'g',
    partitions.map((each) => ({ ...each, offset }))
  )

const commitsSince = ({ wire }: Application, count: number) =>
  wire
    .sent(OffsetCommitRequest)
    .slice(count)
    .flatMap(({ topics }) => topics[0].partitions)
    .map(
      (each) => `${each.partitionIndex}: ${each.committedOffset}${each.committedMetadata?.replace(/^odradek.*/, '')}`
    )

const skips = ({ machine }: Application) =>
  machine.warnings.flatMap((warning) => {
    const [, count = 'any', key] = /(?:skips (\d+) offsets?|may skip records) of (\w+-\d+)/.exec(warning) ?? []
    assert.equal(warning.includes('odradek group reset'), count !== 'any', warning)
    return key === undefined ? [] : `${count} in ${key}`
  })

async function recreate({ cluster }: Application): Promise<void> {
  await cluster.admin.deleteTopics(['a'])
  await cluster.admin.createTopics([{ name: 'a', numPartitions: 2 }])
}

// ---- renewal by the broker

scenario('the broker keeps the offset of a quiet partition for seven days after its last use', async (app) => {
  const consumer = await join(app, MANUAL)
  await consumer.commitSync([{ ...QUIET, offset: 0, metadata: 'note' }])
  await pass(app, 8 * DAY_MS)
  await consumer.close()
  assert.deepEqual(commitsSince(app, 1), [], 'the client of a program that commits by hand commits nothing')

  await pass(app, 6.9 * DAY_MS)
  const [{ offsets }] = (await app.cluster.admin.listConsumerGroupOffsets(['g'])).values()
  assert.deepEqual([...offsets.values()], [{ ...QUIET, offset: 0, leaderEpoch: undefined, metadata: 'note' }])
  await pass(app, 0.2 * DAY_MS)
  assert.deepEqual(await app.cluster.admin.listGroups(), [])
})

scenario('an idle group costs the broker at most four writes a day for each offset', async (app) => {
  await setOffsets(app, 0)
  await join(app, MANUAL)
  const log = [{ topic: '__consumer_offsets', partition: 0, spec: 'latest' as const }]
  const readEnd = async () => [...(await app.cluster.admin.listOffsets(log)).values()][0].offset
  const before = await readEnd()
  for (let hour = 0; hour < 25; hour++) await pass(app, HOUR_MS)
  assert.equal((await readEnd()) - before, 2 * 4)
})

scenario(
  'a consumer that runs only between two checks of the broker keeps its offsets',
  async (app) => {
    await setOffsets(app, 0)
    await pass(app, 6 * DAY_MS)
    await (await join(app, MANUAL)).close()
    await pass(app, 6 * DAY_MS)
    await app.cluster.sleep(20_000)
    assert.equal(await app.committed(QUIET), 0)
  },
  { settings: { 'offsets.retention.check.interval.ms': '20000' } }
)

scenario(
  'the first member to start does not make the offsets of the other members expire',
  async (app) => {
    const other = { topic: 'b', partition: 0 }
    await setOffsets(app, 0, [QUIET, other])
    await pass(app, 7 * DAY_MS)
    await join(app, MANUAL)
    assert.equal(await app.committed(other), 0)
  },
  { topics: { a: 2, b: 1 }, settings: { 'offsets.retention.check.interval.ms': '20000' } }
)

scenario('the broker does not renew an offset over the commit of an open transaction', async (app) => {
  await setOffsets(app, 0)
  const consumer = await join(app, MANUAL)
  await app.kafka.producer({ transactionalId: 't' }).transaction(async ({ sendOffsets }) => {
    await sendOffsets([{ ...QUIET, offset: 5 }], consumer.groupMetadata())
    await pass(app, DAY_MS)
  })
  await app.cluster.sleep(500)
  assert.equal(await app.committed(QUIET), 5)
})

// ---- renewal by the client

scenario('auto-commit repeats unchanged offsets hourly, with their metadata', async (app) => {
  const consumer = await join(app)
  await consumer.commitSync([{ ...QUIET, offset: 0, metadata: ' note' }])
  const count = app.wire.sent(OffsetCommitRequest).length
  await pass(app, HOUR_MS / 2)
  await read(app, consumer)
  assert.deepEqual(commitsSince(app, count), [])

  await pass(app, HOUR_MS / 2)
  await read(app, consumer, 3000)
  assert.deepEqual(commitsSince(app, count), ['0: 0', '1: 0 note'])
})

scenario('a renewal does not overwrite a commit that overtakes it', async (app) => {
  const consumer = await join(app)
  await pass(app, HOUR_MS)
  app.cluster.intercept = async (request, handle) => {
    const response = await handle()
    if (request.apiKey === OffsetFetchResponse.apiKey) await app.cluster.sleep(1000)
    return response
  }
  await consumer.poll(0)
  await app.cluster.sleep(100)
  await consumer.commitSync([{ ...QUIET, offset: 7 }])
  await app.cluster.sleep(1500)
  assert.deepEqual(commitsSince(app, 1), ['1: 7', '0: 0'])
})

scenario('a consumer with assign() renews only its own commits', async (app) => {
  const consumer = create(app)
  consumer.assign([BUSY, QUIET])
  await read(app, consumer)
  await setOffsets(app, 9, [BUSY])
  await pass(app, HOUR_MS)
  await read(app, consumer)
  assert.deepEqual(commitsSince(app, 1), ['1: 0'])
})

for (const isRecreated of [false, true])
  scenario(
    `a suspended consumer with assign() ${isRecreated ? 'restores no offset in a recreated topic' : 'restores its expired offsets'}`,
    async (app) => {
      await app.fill(QUIET, 3)
      // Without a reset, no commit in the successor replaces the old one.
      const consumer = create(app, { autoOffsetReset: 'none' })
      consumer.assign([QUIET])
      consumer.seek(QUIET, 0)
      await read(app, consumer)
      consumer.pause([QUIET])
      if (isRecreated) await recreate(app)
      await pass(app, 8 * DAY_MS)
      assert.equal(await app.committed(QUIET), undefined)
      for (let polls = 0; polls < 3; polls++) {
        await Promise.allSettled([consumer.poll(0)])
        await app.cluster.sleep(1000)
      }
      assert.equal(await app.committed(QUIET), isRecreated ? undefined : 3)
    }
  )

for (const minutes of [1, 30, 60])
  scenario(
    `an idle consumer with assign() keeps its offset with a retention of ${minutes} minutes`,
    async (app) => {
      await app.fill(QUIET, 3)
      const consumer = create(app)
      consumer.assign([QUIET])
      await read(app, consumer)
      for (let step = 0; step < 15; step++) {
        await pass(app, 5 * 60_000)
        await read(app, consumer)
        assert.equal(await app.committed(QUIET), 3)
      }
    },
    { settings: { 'offsets.retention.minutes': String(minutes) } }
  )

scenario('a renewal restores no offset of a deleted topic', async (app) => {
  const consumer = create(app)
  consumer.assign([BUSY, QUIET])
  await read(app, consumer)
  await pass(app, HOUR_MS)
  await read(app, consumer)
  await app.cluster.admin.deleteTopics(['a'])
  await pass(app, HOUR_MS)
  await read(app, consumer)
  await consumer.close()
  assert.equal(await app.committed(QUIET), undefined)
})

scenario('a renewal does not commit an offset into the successor of its topic', async (app) => {
  await app.fill(QUIET, 3)
  const consumer = create(app)
  consumer.assign([QUIET])
  await read(app, consumer)
  await pass(app, HOUR_MS)
  app.cluster.intercept = async (request, handle) => {
    const response = await handle()
    if (request.apiKey === OffsetFetchResponse.apiKey) await app.cluster.sleep(1500)
    return response
  }
  await consumer.poll(0)
  // The renewal refreshes the metadata before it fetches the offsets.
  await app.cluster.sleep(600)
  consumer.seek(QUIET, 3)
  consumer.pause([QUIET])
  await recreate(app)
  await consumer.listTopics()
  await app.cluster.sleep(2000)
  assert.equal(await app.committed(QUIET), undefined)
})

scenario('auto-commit stores the position in a recreated topic, even if it equals the old offset', async (app) => {
  await app.fill(QUIET, 3)
  const consumer = create(app, { autoOffsetReset: 'earliest', autoCommitIntervalMs: 60_000 })
  consumer.assign([QUIET])
  await read(app, consumer)
  await consumer.commitSync()
  await recreate(app)
  await app.fill(QUIET, 3, 'new')
  await app.cluster.sleep(3000)
  assert.deepEqual(await read(app, consumer), ['new0', 'new1', 'new2'])
  await consumer.close()
  assert.equal(await app.committed(QUIET), 3)
})

type Handle = (record: TopicPartitionOffset) => Promise<void>
const READERS: Record<string, (consumer: Consumer, handle: Handle) => Promise<unknown>> = {
  run: (consumer, handle) => consumer.run(undefined, handle),
  runBatch: (consumer, handle) => consumer.runBatch(undefined, (records) => handle(records[records.length - 1])),
  async stream(consumer, handle) {
    for await (const record of consumer.stream()) {
      await handle(record)
      record.ack()
    }
  },
  async poll(consumer, handle) {
    for (;;) for (const record of await consumer.poll()) await handle(record)
  }
}

for (const [name, readWith] of Object.entries(READERS))
  scenario(`${name} commits no offset of a record whose topic was recreated while it was handled`, async (app) => {
    await app.fill(QUIET, 3)
    const consumer = create(app, { ...MANUAL, autoOffsetReset: 'earliest', metadataMaxAgeMs: 500 })
    consumer.assign([QUIET])
    const committed: (number | undefined)[] = []
    const reading = readWith(consumer, async ({ offset }) => {
      if (offset !== 2) return
      if (committed.length === 0) {
        await recreate(app)
        await app.fill(QUIET, 3, 'new')
        await consumer.partitionsFor('a')
        await app.cluster.sleep(3000)
      }
      await consumer.commitSync([{ ...QUIET, offset: 3 }])
      committed.push(await app.committed(QUIET))
    })
    await Promise.race([reading, app.cluster.until(() => committed.length === 2)])
    assert.deepEqual(committed, [undefined, 3])
    assert.equal(app.machine.warnings.filter((line) => line.includes('Offset 3 of a-1 is not committed')).length, 1)
    await Promise.allSettled([consumer.close(), reading])
  })

scenario('a transaction fails if one of its offsets belongs to a deleted topic', async (app) => {
  await app.fill(QUIET, 3)
  const consumer = create(app, { ...MANUAL, autoOffsetReset: 'earliest' })
  consumer.assign([BUSY, QUIET])
  await read(app, consumer)
  await recreate(app)
  await read(app, consumer, 3000)
  const offsets = [QUIET, BUSY].map((each) => ({ ...each, offset: each === QUIET ? 3 : 0 }))
  const producer = app.kafka.producer({ transactionalId: 't' })
  const committing = producer.transaction(({ sendOffsets }) => sendOffsets(offsets, consumer.groupMetadata()))
  await assert.rejects(committing, { code: 'UNKNOWN_TOPIC_OR_PARTITION' })
  assert.equal(await app.committed(QUIET), undefined)
})

scenario('a commit that is meant for a recreated topic is stored before its first record is read', async (app) => {
  await app.fill(QUIET, 3)
  const consumer = create(app, { ...MANUAL, autoOffsetReset: 'earliest' })
  consumer.assign([QUIET])
  await read(app, consumer)
  await recreate(app)
  await read(app, consumer, 3000)
  for (const offset of [0, 4, 2]) {
    if (offset === 2) consumer.seek(QUIET, offset)
    await consumer.commitSync([{ ...QUIET, offset }])
    assert.equal(await app.committed(QUIET), offset)
  }
})

/** Each returns an offset of the successor that the old topic had too. The old position is 3. */
const LOOKUPS: Record<string, (consumer: Consumer) => Promise<number | undefined>> = {
  endOffsets: async (consumer) => (await consumer.endOffsets([QUIET])).get('a-1'),
  offsetsForTimes: async (consumer) => {
    const find = async (timestamp: number) => (await consumer.offsetsForTimes([{ ...QUIET, timestamp }])).get('a-1')!
    return (await find((await find(0)).timestamp + 1000)).offset
  },
  async seek(consumer) {
    consumer.seek(QUIET, 1)
    return 2
  },
  async seekToEnd(consumer) {
    consumer.seekToEnd([QUIET])
    return 2
  },
  'a database, once the old records are committed': async () => 2
}

for (const [name, lookUp] of Object.entries(LOOKUPS))
  for (const isTransactional of [false, true])
    scenario(
      `a ${isTransactional ? 'transaction' : 'commit'} stores a successor's offset from ${name}`,
      async (app) => {
        await app.fill(QUIET, 3)
        const consumer = create(app, { ...MANUAL, autoOffsetReset: 'earliest', metadataMaxAgeMs: 500 })
        consumer.assign([QUIET])
        await read(app, consumer)
        const producer = app.kafka.producer({ transactionalId: 't' })
        const commit = (offset: number) =>
          isTransactional
            ? producer.transaction(({ sendOffsets }) => sendOffsets([{ ...QUIET, offset }], consumer.groupMetadata()))
            : consumer.commitSync([{ ...QUIET, offset }])
        if (name.includes('database')) await commit(3)
        consumer.pause([QUIET])
        await recreate(app)
        await app.fill(QUIET, 2, 'new')
        await app.cluster.sleep(2000)
        if (name === 'offsetsForTimes') await app.fill(QUIET, 1, 'late')
        await consumer.partitionsFor('a')
        await read(app, consumer)

        await commit((await lookUp(consumer))!)
        await app.cluster.sleep(500)
        assert.equal(await app.committed(QUIET), 2)
      }
    )

for (const hasRead of [false, true])
  scenario(
    `a consumer that has ${hasRead ? 'committed the' : 'read no'} old records commits an admin's lookup in the successor`,
    async (app) => {
      await app.fill(QUIET, 3)
      const consumer = create(app, { ...MANUAL, autoOffsetReset: 'earliest', metadataMaxAgeMs: 500 })
      consumer.assign([QUIET])
      if (hasRead) await read(app, consumer).then(() => consumer.commitSync())
      consumer.pause([QUIET])
      await recreate(app)
      await app.fill(QUIET, 2, 'new')
      await read(app, consumer)

      const [{ offset }] = (await app.kafka.admin().listOffsets([{ ...QUIET, spec: 'latest' }])).values()
      await consumer.commitSync([{ ...QUIET, offset }])
      assert.equal(await app.committed(QUIET), 2)
    }
  )

scenario("neither a lookup nor a seek in the deleted topic admits that topic's last commit", async (app) => {
  await app.fill(QUIET, 3)
  const consumer = create(app, { ...MANUAL, autoOffsetReset: 'earliest', metadataMaxAgeMs: 500 })
  consumer.assign([QUIET])
  await read(app, consumer)
  const inTopicId = (await app.cluster.admin.listTopics()).get('a')?.topicId
  await consumer.commitSync()
  consumer.pause([QUIET])
  await recreate(app)
  await app.fill(QUIET, 5, 'new')
  await consumer.partitionsFor('a')
  await read(app, consumer)

  await consumer.endOffsets([QUIET])
  consumer.seek(QUIET, { offset: 1, inTopicId })
  await consumer.partitionsFor('a')
  await read(app, consumer)
  await consumer.commitSync([{ ...QUIET, offset: 3 }])
  assert.equal(await app.committed(QUIET), undefined)
})

scenario('a consumer that gets a recreated topic back reads it from its beginning', async (app) => {
  const consumer = await join(app, { ...MANUAL, metadataMaxAgeMs: 500 })
  await recreate(app)
  await app.fill(QUIET, 3, 'new')
  await consumer.partitionsFor('a')
  await app.cluster.sleep(2000)
  consumer.enforceRebalance()
  assert.deepEqual(await read(app, consumer, 8000), ['new0', 'new1', 'new2'])
  assert.deepEqual(skips(app), [])
})

scenario('a transaction does not renew an offset that was deleted while its body ran', async (app) => {
  await setOffsets(app, 0)
  await app.fill(BUSY, 1)
  const consumer = create(app, MANUAL)
  consumer.assign([BUSY, QUIET])
  await consumer.ready()
  await app.kafka.transaction(consumer, () => app.cluster.admin.deleteConsumerGroupOffsets('g', [QUIET]))
  await app.cluster.sleep(500)
  assert.deepEqual([await app.committed(BUSY), await app.committed(QUIET)], [1, undefined])
})

scenario('the transactions of an idle consumer renew its offsets', async (app) => {
  await setOffsets(app, 0)
  const consumer = create(app, MANUAL)
  consumer.assign([BUSY, QUIET])
  for (let day = 0; day < 3; day++) {
    assert.equal(await app.kafka.transaction(consumer, () => assert.fail('no record'), { timeoutMs: 500 }), 0)
    await pass(app, 3 * DAY_MS)
  }
  assert.deepEqual([await app.committed(BUSY), await app.committed(QUIET)], [0, 0])
})

// ---- responses that omit a partition

scenario('a partition that OffsetFetch omits is requested again, and is not reset', async (app) => {
  await app.fill(QUIET, 3)
  await setOffsets(app, 1, [QUIET])
  app.wire.rewriteOnce(OffsetFetchResponse, (response) => ({ ...response, groups: [{ groupId: 'g', topics: [] }] }))
  const consumer = create(app)
  consumer.assign([QUIET])
  assert.deepEqual(await read(app, consumer), ['v1', 'v2'])
})

scenario('a commit that the response omits is sent again', async (app) => {
  const consumer = await join(app, MANUAL)
  app.wire.rewriteOnce(OffsetCommitResponse, () => ({ topics: [] }))
  await consumer.commitSync([{ ...QUIET, offset: 3 }])
  assert.deepEqual(commitsSince(app, 0), ['1: 3', '1: 3'])
})

// ---- resets

for (const groupProtocol of ['consumer', 'classic'] as const) {
  scenario(`the members of a new ${groupProtocol} group skip old records quietly`, async (app) => {
    for (const partition of [BUSY, QUIET]) await app.fill(partition, 3)
    const [first, second] = [0, 1].map(() => create(app, { groupProtocol, ...MANUAL }))
    for (const member of [first, second]) member.subscribe('a')
    // One member commits before the other has its partition.
    const commitEarly = first.ready().then(() => first.commitSync(first.consumedOffsets().slice(0, 1)))
    await Promise.all([read(app, first, 8000), read(app, second, 8000), commitEarly])
    assert.deepEqual([first.assignment().length, second.assignment().length], [1, 1])
    assert.deepEqual(app.machine.warnings, [])
  })
}

scenario('the warning about a partition without an offset advises no replay of its history', async (app) => {
  await app.fill(QUIET, 5)
  await setOffsets(app, 0, [BUSY])
  await join(app)
  assert.deepEqual(skips(app), ['any in a-1'])
})

for (const [committed, options, expected] of [
  [1, {}, []],
  [99, {}, ['any in a-1']],
  [1, { autoOffsetReset: 'by_duration:PT0S' }, []],
  [1, { autoOffsetReset: 'earliest' }, []]
] as const)
  scenario(
    `the offset ${committed} outside the log skips [${expected}] with ${JSON.stringify(options)}`,
    async (app) => {
      await app.fill(QUIET, 5)
      await app.cluster.admin.deleteRecords([{ ...QUIET, beforeOffset: 2 }])
      await setOffsets(app, committed, [QUIET])
      await app.cluster.sleep(100)
      await (await join(app, options)).close()
      assert.deepEqual(skips(app), expected)
    }
  )

scenario('a seek to or beyond the end is quiet', async (app) => {
  await setOffsets(app, 0)
  const consumer = await join(app)
  for (const partition of [BUSY, QUIET]) await app.fill(partition, 3)
  consumer.seekToEnd([BUSY])
  consumer.seek(QUIET, 99)
  assert.deepEqual(await read(app, consumer), [])
  assert.deepEqual(app.machine.warnings, [])
})

scenario('a member whose group has expired while it was cut off warns, with a command that recovers', async (app) => {
  const options = { groupId: "Ann's" }
  await app.fill(QUIET, 2, 'history')
  const consumer = await join(app, options)
  {
    using _ = app.cluster.cutOff('application')
    await app.cluster.sleep(46_000)
    await app.fill(QUIET, 3)
    await pass(app, 8 * DAY_MS)
  }
  await app.cluster.sleep(5000)
  assert.deepEqual(await read(app, consumer), [])
  await consumer.close()
  assert.deepEqual(skips(app), ['3 in a-1'])
  assert.match(app.machine.warnings.join(), /: odradek group reset 'Ann'\\''s' -t a:1 --to 2\. /)

  await app.cluster.admin.alterConsumerGroupOffsets("Ann's", [{ ...QUIET, offset: 2 }])
  const next = create(app, options)
  next.subscribe('a')
  assert.deepEqual(await read(app, next), ['v0', 'v1', 'v2'])
})

// ---- recovery

scenario('a commit to a group that has expired fails as that of a removed member', async (app) => {
  const consumer = await join(app, MANUAL)
  app.cluster.inject('OffsetCommit', { error: 'GROUP_ID_NOT_FOUND', times: 1 })
  await assert.rejects(consumer.commitSync(), { code: 'UNKNOWN_MEMBER_ID' })
  await read(app, consumer)
  await consumer.commitSync()
  assert.equal(await app.committed(QUIET), 0)
})

scenario(
  'a topic that is deleted during a rebalance does not block the revocation',
  async (app) => {
    const [first, second] = [create(app), create(app)]
    for (const member of [first, second]) member.subscribe(['a', 'b'])
    await read(app, first)
    await read(app, second, 3000)
    await app.cluster.admin.deleteTopics(['b'])
    await first.listTopics()

    await Promise.all([read(app, first, 4000), read(app, second, 4000)])
    assert.deepEqual([first.assignment().length, second.assignment().length], [1, 1])
  },
  { topics: { a: 2, b: 2 } }
)
