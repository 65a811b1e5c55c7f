// What users of other backup tools have reported, and each refusal.
import assert from 'node:assert/strict'
import { backUp, verify } from '@odradek/backup'
import { encodeBatch, restoreMark } from '@odradek/protocol'
import { FolderStore } from '@odradek/remote/stores'
import { sweepSeeds } from '@odradek/testkit'
import { savedLogs } from '../src/archive/manifest.ts'
import { appendBatches } from '../src/leaders.ts'
import { BackupFixture, FOLDER } from './support/backup-fixture.ts'
import { blockedBy } from './support/findings.ts'

const ORDERS = { topic: 'orders', partition: 0 }
const ONLY = { topics: ['orders'] }
const { signal } = new AbortController()

function scenario(title: string, steps: (fixture: BackupFixture) => Promise<void>, brokers = 1): void {
  sweepSeeds(title, { seeds: 1 }, async (sim) => await sim.complete(steps(await BackupFixture.start(sim, { brokers }))))
}

async function create(fixture: BackupFixture, configs: Record<string, string> = {}, name = 'orders'): Promise<void> {
  await fixture.admin.createTopics([{ name, numPartitions: 1, configs }])
}

async function write(fixture: BackupFixture, ...values: string[]): Promise<void> {
  await using producer = fixture.kafka.producer()
  for (const value of values) await producer.send('orders', { key: value, value })
}

const contents = async (fixture: BackupFixture, topic = 'orders'): Promise<string> =>
  (await fixture.read(topic)).map(({ offset, value }) => `${offset}:${value}`).join(' ')

const commit = (fixture: BackupFixture, group: string, offset: number) =>
  fixture.admin.alterConsumerGroupOffsets(group, [{ ...ORDERS, offset }])

async function interrupt(fixture: BackupFixture, at: string, work: () => Promise<unknown>): Promise<void> {
  fixture.onProgress = (step) => assert.notEqual(step, at, 'interrupted')
  await assert.rejects(work, /interrupted/)
  fixture.onProgress = () => {}
  await fixture.sleep(200)
}

async function reboot(fixture: BackupFixture): Promise<void> {
  for (const broker of fixture.cluster.brokers) {
    broker.node.kill()
    broker.boot(broker.node.restart())
  }
  while (!fixture.cluster.brokers.every(({ isUp }) => isUp)) await fixture.sleep(100)
}

scenario(
  'offsets, the log start and every position come back, also that of a group that was idle',
  async (fixture) => {
    await create(fixture, { 'retention.ms': '123456789' })
    await write(fixture, 'a', 'b', 'c')
    await commit(fixture, 'idle', 2)
    await commit(fixture, 'busy', 1)
    await fixture.admin.alterShareGroupOffsets('queue', [{ ...ORDERS, offset: 2 }])
    await fixture.backUp()
    await write(fixture, 'd')
    await commit(fixture, 'busy', 3)
    await fixture.admin.deleteRecords([{ ...ORDERS, beforeOffset: 1 }])
    assert.deepEqual((await fixture.backUp()).topics, [{ topic: 'orders', partitions: 1, newOffsets: 1 }])
    assert.equal((await fixture.backUp()).bytes, 0)
    await fixture.delete('orders')
    await fixture.backUp()
    // The coordinator deletes the offsets of a deleted topic in the background.
    await fixture.sleep(1000)
    assert.deepEqual(await fixture.positions('idle'), {})
    await fixture.restore(ONLY)
    await write(fixture, 'e')
    assert.equal(await contents(fixture), '1:b 2:c 3:d 4:e')
    assert.deepEqual(await fixture.offsets('orders', 'earliest'), [1])
    assert.deepEqual(
      [await fixture.positions('idle'), await fixture.positions('busy')],
      [{ 'orders-0': 2 }, { 'orders-0': 3 }]
    )
    assert.equal((await fixture.admin.listShareGroupOffsets(['queue'])).get('queue')?.get('orders-0')?.startOffset, 2)
    const [{ entries }] = (await fixture.admin.describeConfigs([{ type: 'TOPIC', name: 'orders' }])).values()
    const own = [...entries.values()].filter(({ source }) => source === 'DYNAMIC_TOPIC_CONFIG')
    assert.deepEqual(
      own.map(({ name, value }) => `${name}=${value}`),
      ['retention.ms=123456789']
    )
  },
  3
)

scenario('a group that cannot get its position stops the restore before anything is written', async (fixture) => {
  await create(fixture)
  await create(fixture, {}, 'other')
  await commit(fixture, 'billing', 0)
  await fixture.backUp()
  await fixture.delete('orders')
  await using member = fixture.kafka.consumer({ groupId: 'billing' })
  member.subscribe(['other'])
  await member.poll(2000)
  await assert.rejects(fixture.restore(ONLY), blockedBy({ code: 'GROUP_IN_USE', group: 'billing' }))
  assert.deepEqual(await fixture.topics(), ['other'])
  await fixture.restore({ ...ONLY, skippedGroups: ['billing'] })
  assert.deepEqual(await fixture.topics(), ['orders', 'other'])
})

scenario('aborted and open transactions stay hidden, and one that spans two backups is whole', async (fixture) => {
  await create(fixture)
  const producer = fixture.kafka.producer({ transactionalId: 'writer' })
  await producer.initTransactions()
  for (const value of ['aborted', 'first']) {
    producer.beginTransaction()
    await producer.send('orders', { value })
    await producer.sendOffsetsToTransaction([{ ...ORDERS, offset: value.length }], 'billing')
    if (value === 'aborted') await producer.abortTransaction()
  }
  await write(fixture, 'plain')
  await fixture.backUp()
  await producer.send('orders', { value: 'second' })
  await producer.commitTransaction()
  await fixture.backUp()
  await fixture.delete('orders')
  await fixture.restore({ ...ONLY, backup: 1, newName: 'early' })
  await fixture.restore(ONLY)
  await reboot(fixture)
  assert.deepEqual([await contents(fixture, 'early'), await contents(fixture)], ['3:plain', '2:first 3:plain 4:second'])
  assert.deepEqual(await fixture.positions('billing'), { 'orders-0': 5 })
})

scenario('progress belongs to the id of a topic, so a repeated restore writes all again', async (fixture) => {
  await create(fixture)
  await write(fixture, 'old', 'older')
  await commit(fixture, 'billing', 2)
  await fixture.backUp()
  const oldMs = fixture.now
  await fixture.delete('orders')
  await create(fixture)
  await write(fixture, 'x', 'y', 'z')
  await fixture.backUp()
  for (const [asOfMs, records, positions] of [
    [undefined, '0:x 1:y 2:z', {}],
    [undefined, '0:x 1:y 2:z', {}],
    [oldMs, '0:old 1:older', { 'orders-0': 2 }]
  ] as const) {
    await fixture.delete('orders')
    await fixture.restore({ asOfMs, isPartial: asOfMs !== undefined })
    assert.deepEqual([await contents(fixture), await fixture.positions('billing')], [records, positions])
  }
  await fixture.restore({ ...ONLY, newName: 'copy', isDryRun: true })
  assert.match(fixture.notes.join(), /earlier topic of that name, use --backup 1/)
})

scenario(
  'a dry run writes nothing, and neither a restore nor its request changes a topic that exists',
  async (fixture) => {
    await create(fixture)
    await create(fixture, {}, 'other')
    await write(fixture, 'a')
    await fixture.backUp({ isDryRun: true })
    assert.equal(await fixture.tool.world.disk.exists(FOLDER), false)
    await fixture.backUp()
    await fixture.delete('other')
    await assert.rejects(fixture.restore(), blockedBy({ code: 'TOPIC_EXISTS', topic: 'orders' }))
    await assert.rejects(
      fixture.restore({ topics: ['other'], replicationFactor: 2 }),
      blockedBy({ code: 'CLUSTER_TOO_SMALL', unit: 'brokers' })
    )
    await assert.rejects(fixture.restore({ topics: ['odrers'] }), /has a topic odrers/)
    assert.equal((await fixture.restore({ skipsExisting: true, isDryRun: true })).topics[0].topic, 'other')
    await assert.rejects(append(fixture, { baseOffset: 1 }), /not being restored/)
    assert.deepEqual([await fixture.topics(), await contents(fixture)], [['orders'], '0:a'])
  }
)

async function append(fixture: BackupFixture, batch: Partial<Parameters<typeof encodeBatch>[0]>): Promise<void> {
  const [{ topicId }] = (await fixture.admin.describeTopics(['orders'])).values()
  const records = encodeBatch({ records: [{ value: 'raw' }], timestamp: fixture.now, ...batch })
  await fixture.run(({ cluster }) => appendBatches(cluster, { ...ORDERS, topicId }, records))
}

scenario(
  'offsets beyond 32 bits come back, and a broker refuses gaps and producers',
  async (fixture) => {
    await create(fixture, { 'retention.ms': String(restoreMark(1)) })
    await assert.rejects(append(fixture, { baseOffset: 1 }), /the log continues at 0/)
    await assert.rejects(append(fixture, { producerId: 1, producerEpoch: 0, baseSequence: 0 }), /no producer/)
    for (let step = 0; step < 9; step++) await append(fixture, { baseOffset: step * 1e9, lastOffsetDelta: 1e9 - 1 })
    const released = { 'retention.ms': '-1', 'retention.bytes': '-1', 'cleanup.policy': 'delete' }
    const ops = Object.entries(released).map(([name, value]) => ({ name, value }))
    await fixture.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'orders', ops }])
    await write(fixture, 'far')
    await fixture.admin.deleteRecords([{ ...ORDERS, beforeOffset: 9e9 }])
    await fixture.backUp()
    await fixture.delete('orders')
    await fixture.restore()
    await reboot(fixture)
    assert.equal(await contents(fixture), '9000000000:far')
  },
  2
)

scenario('producers wait for an interrupted restore, and their markers take none of its offsets', async (fixture) => {
  await create(fixture)
  for (const value of ['a', 'b']) {
    await write(fixture, value)
    await fixture.backUp()
  }
  await fixture.delete('orders')
  await interrupt(fixture, 'Restoring', () => fixture.restore())
  const fenced = fixture.kafka
    .producer({ transactionalId: 'writer' })
    .transaction((open) => open.send('orders', { value: 'no' }))
    .catch(() => {})
  const waiting = write(fixture, 'c')
  await fixture.sleep(3000)
  await fixture.admin.fenceProducers(['writer'])
  await assert.rejects(fixture.restore({ backup: 1 }), blockedBy({ code: 'TOPIC_EXISTS', isUnfinished: true }))
  await fixture.restore()
  await Promise.all([waiting, fenced])
  assert.equal(await contents(fixture), '0:a 1:b 2:c')
})

scenario(
  'a partial backup is reported and resumed, and damage is reported before anything is written',
  async (fixture) => {
    await create(fixture)
    await write(fixture, 'a')
    await interrupt(fixture, 'Copying', () => fixture.backUp())
    await assert.rejects(fixture.restore(), /has no finished backup/)
    assert.match(fixture.notes.join(), /Skipping backup 1/)
    assert.equal((await fixture.backUp()).bytes, 0)
    await fixture.delete('orders')
    const keys = await fixture.run(async ({ archive }) => {
      const [listed] = (await archive.list()).finished
      const [chunk] = await archive.listChunks((await archive.readManifest(listed)).topics.flatMap(savedLogs).at(-1)!)
      return [chunk.key, `backups/00000001-${listed.sha256}.json`]
    })
    const store = new FolderStore(fixture.tool.world.disk, { type: 'folder', root: FOLDER, createsRoot: false })
    for (const key of keys) {
      const whole = await store.get(key, signal)
      // The eighth byte of a chunk is in a base offset, which the CRC of its batch does not cover.
      for (const damaged of [Buffer.from(whole).fill(9, 7, 8), whole.subarray(0, -1), undefined]) {
        await (damaged === undefined ? store.delete(key, signal) : store.put(key, damaged, signal))
        await assert.rejects(fixture.restore(), { code: 'BACKUP_DAMAGED', message: /orders-0, offsets 0|\.json/ })
        assert.deepEqual([(await fixture.run(verify)).problems.length, await fixture.topics()], [1, []])
      }
      await store.put(key, whole, signal)
    }
    assert.deepEqual((await fixture.run(verify)).problems, [])
  }
)

scenario('a key is not lost when compaction replaces its value between the cut and the copy', async (fixture) => {
  await create(fixture, { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' })
  await fixture.run((job) => {
    const [begin, listTopics] = [job.archive.begin.bind(job.archive), job.admin.listTopics.bind(job.admin)]
    job.archive.begin = async (number) => {
      job.archive.begin = begin
      await write(fixture, 'key')
      // The topics are listed again right after the cut.
      job.admin.listTopics = async () => {
        job.admin.listTopics = listTopics
        while ((await contents(fixture)).startsWith('0:'))
          await Promise.all([write(fixture, 'key'), fixture.sleep(1000)])
        return await listTopics()
      }
      return await begin(number)
    }
    return backUp(job)
  })
  await fixture.delete('orders')
  await fixture.restore()
  assert.match(await contents(fixture), /:key$/)
})

scenario('a key stays deleted when compaction has removed its tombstone between two backups', async (fixture) => {
  await create(fixture, {
    'cleanup.policy': 'compact',
    'segment.ms': '1',
    'delete.retention.ms': '500',
    'min.cleanable.dirty.ratio': '0'
  })
  await write(fixture, 'gone')
  await fixture.backUp()
  await fixture.kafka.producer().send('orders', { key: 'gone', value: null })
  const hasKey = async () => (await fixture.read('orders')).some(({ key }) => key === 'gone')
  while (await hasKey()) await Promise.all([write(fixture, 'stays'), fixture.sleep(1000)])
  await fixture.backUp()
  await fixture.delete('orders')
  await fixture.restore({ configs: { 'cleanup.policy': 'delete' } })
  assert.deepEqual([...new Set((await fixture.read('orders')).map(({ key }) => key))], ['stays'])
})

for (const [length, values, expected] of [
  ['longer', 'bc', '0:a 1:b 2:c'],
  ['as long', 'b', '0:a 1:b']
])
  scenario(
    `after an unclean election the backup follows the new log, which is ${length}`,
    async (fixture) => {
      const configs = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }
      await fixture.admin.createTopics([{ name: 'orders', replicasAssignments: { 0: [1, 2] }, configs }])
      const [first, second] = fixture.cluster.brokers
      await write(fixture, 'a')
      second.node.kill()
      await write(fixture, 'lost')
      await fixture.sleep(4000)
      await fixture.backUp()
      first.node.kill()
      second.boot(second.node.restart())
      await write(fixture, ...values)
      await fixture.backUp()
      await fixture.restore({ ...ONLY, newName: 'copy' })
      assert.equal(await contents(fixture, 'copy'), expected)
      assert.match(fixture.warnings.join(), /orders-0 has lost records/)
    },
    3
  )

scenario('a time divides a batch, and brings back records that were deleted after it', async (fixture) => {
  await create(fixture)
  await write(fixture, 'a')
  await fixture.backUp()
  const asOfMs = fixture.now
  await fixture.kafka.producer({ compressionType: 'lz4', lingerMs: 50 }).sendBatch(
    'orders',
    [0, 1].map((ms) => ({ value: `at${ms}`, timestamp: asOfMs + ms }))
  )
  await fixture.admin.deleteRecords([{ ...ORDERS, beforeOffset: 1 }])
  await fixture.backUp()
  await fixture.restore({ ...ONLY, asOfMs, newName: 'then', includesDeleted: true })
  assert.equal(await contents(fixture, 'then'), '0:a 1:at0')
})

scenario(
  'records that wait for their time are delivered after a restore, unless they were aborted',
  async (fixture) => {
    await create(fixture, { 'odradek.deliver.at.enable': 'true', 'segment.ms': '1' })
    const headers = { deliverAt: String(fixture.now + 20_000) }
    await fixture.kafka.producer().send('orders', { value: 'plain', headers })
    const producer = fixture.kafka.producer({ transactionalId: 'writer' })
    await producer.transaction((open) => open.send('orders', { value: 'committed', headers }))
    producer.beginTransaction()
    await producer.send('orders', { value: 'aborted', headers })
    await producer.abortTransaction()
    await fixture.kafka.producer().send('orders', { value: 'soon', headers: { deliverAt: String(fixture.now + 500) } })
    await fixture.sleep(2000)
    await fixture.kafka.producer().send('orders', { value: 'last', headers })
    await fixture.backUp()
    await fixture.delete('orders')
    await fixture.restore()
    await fixture.sleep(25_000)
    assert.deepEqual(
      (await fixture.read('orders')).map(({ value }) => value),
      ['soon', 'plain', 'committed', 'last']
    )
  }
)

scenario('null and empty values, binary headers, no timestamp and empty partitions come back', async (fixture) => {
  await fixture.admin.createTopics(['orders', 'unused'].map((name) => ({ name, numPartitions: 3 })))
  await write(fixture, 'first')
  const values = [null, Buffer.alloc(0), Buffer.from([0, 0xff])]
  const headers = values.map((value) => ({ key: 'same', value }))
  const batch = encodeBatch({ records: values.map((value) => ({ key: value, value, headers })), timestamp: -1 })
  const replica = fixture.cluster.brokers[0].server?.replicas.get('orders', 0)
  assert.equal(replica?.append(batch, { origin: 'client', now: fixture.now }).errorCode, 0)
  const read = async () => {
    await using consumer = fixture.kafka.consumer({ autoOffsetReset: 'earliest' })
    consumer.assign([ORDERS])
    await fixture.sleep(1000)
    return Array.from(await consumer.poll(5000), ({ key, value, headers, timestamp }) => [
      key,
      value,
      [...headers],
      timestamp
    ])
  }
  const before = await read()
  assert.ok(before.length >= 3)
  await fixture.backUp()
  await fixture.delete('orders', 'unused')
  await fixture.restore()
  assert.deepEqual([await read(), await fixture.offsets('unused', 'latest')], [before, [0, 0, 0]])
})

scenario('records come back that the present settings of their topic would refuse', async (fixture) => {
  await create(fixture)
  await fixture.kafka.producer().send('orders', { value: 'x'.repeat(50_000), timestamp: fixture.now - 3_600_000 })
  const strict = {
    'max.message.bytes': 1000,
    'message.timestamp.before.max.ms': 1000,
    'internal.segment.bytes': 2000,
    'cleanup.policy': 'compact'
  }
  const ops = Object.entries(strict).map(([name, value]) => ({ name, value }))
  await fixture.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'orders', ops }])
  const before = await fixture.read('orders')
  await fixture.backUp()
  await fixture.delete('orders')
  await fixture.restore()
  assert.deepEqual(await fixture.read('orders'), before)
})
