// What users of other backup tools have reported, and each refusal.
import assert from 'node:assert/strict'
import { backUp, verify } from '@odradek/backup'
import { encodeBatch, restoreMark } from '@odradek/protocol'
import { FolderStore } from '@odradek/remote/stores'
import { sweepSeeds } from '@odradek/testkit'
import { savedLogs } from '../../packages/backup/src/archive/manifest.ts'
import { appendBatches } from '../../packages/backup/src/leaders.ts'
import { FOLDER, Site } from './site.ts'

const ORDERS = { topic: 'orders', partition: 0 }
const ONLY = { topics: ['orders'] }
const { signal } = new AbortController()

function scenario(title: string, steps: (site: Site) => Promise<void>, brokers = 1): void {
  sweepSeeds(title, { seeds: 1 }, async (sim) => await sim.complete(steps(await Site.start(sim, { brokers }))))
}

async function create(site: Site, configs: Record<string, string> = {}, name = 'orders'): Promise<void> {
  await site.admin.createTopics([{ name, numPartitions: 1, configs }])
}

async function write(site: Site, ...values: string[]): Promise<void> {
  await using producer = site.kafka.producer()
  for (const value of values) await producer.send('orders', { key: value, value })
}

const contents = async (site: Site, topic = 'orders'): Promise<string> =>
  (await site.read(topic)).map(({ offset, value }) => `${offset}:${value}`).join(' ')

const commit = (site: Site, group: string, offset: number) =>
  site.admin.alterConsumerGroupOffsets(group, [{ ...ORDERS, offset }])

async function interrupt(site: Site, at: string, work: () => Promise<unknown>): Promise<void> {
  site.onProgress = (step) => assert.notEqual(step, at, 'interrupted')
  await assert.rejects(work, /interrupted/)
  site.onProgress = () => {}
  await site.sleep(200)
}

async function reboot(site: Site): Promise<void> {
  for (const broker of site.cluster.brokers) {
    broker.node.kill()
    broker.boot(broker.node.restart())
  }
  while (!site.cluster.brokers.every(({ isUp }) => isUp)) await site.sleep(100)
}

scenario(
  'offsets, the log start and every position come back, also that of a group that was idle',
  async (site) => {
    await create(site, { 'retention.ms': '123456789' })
    await write(site, 'a', 'b', 'c')
    await commit(site, 'idle', 2)
    await commit(site, 'busy', 1)
    await site.admin.alterShareGroupOffsets('queue', [{ ...ORDERS, offset: 2 }])
    await site.backUp()
    await write(site, 'd')
    await commit(site, 'busy', 3)
    await site.admin.deleteRecords([{ ...ORDERS, beforeOffset: 1 }])
    assert.deepEqual((await site.backUp()).topics, [{ topic: 'orders', partitions: 1, newOffsets: 1 }])
    assert.equal((await site.backUp()).bytes, 0)
    await site.delete('orders')
    await site.backUp()
    assert.deepEqual(await site.positions('idle'), {})
    await site.restore(ONLY)
    await write(site, 'e')
    assert.equal(await contents(site), '1:b 2:c 3:d 4:e')
    assert.deepEqual(await site.offsets('orders', 'earliest'), [1])
    assert.deepEqual(
      [await site.positions('idle'), await site.positions('busy')],
      [{ 'orders-0': 2 }, { 'orders-0': 3 }]
    )
    assert.equal((await site.admin.listShareGroupOffsets(['queue'])).get('queue')?.get('orders-0')?.startOffset, 2)
    const [{ entries }] = (await site.admin.describeConfigs([{ type: 'TOPIC', name: 'orders' }])).values()
    const own = [...entries.values()].filter(({ source }) => source === 'DYNAMIC_TOPIC_CONFIG')
    assert.deepEqual(
      own.map(({ name, value }) => `${name}=${value}`),
      ['retention.ms=123456789']
    )
  },
  3
)

scenario('a group that cannot get its position stops the restore before anything is written', async (site) => {
  await create(site)
  await create(site, {}, 'other')
  await commit(site, 'billing', 0)
  await site.backUp()
  await site.delete('orders')
  await using member = site.kafka.consumer({ groupId: 'billing' })
  member.subscribe(['other'])
  await member.poll(2000)
  await assert.rejects(site.restore(ONLY), /Groups with members .*billing/)
  assert.deepEqual(await site.topics(), ['other'])
  await site.restore({ ...ONLY, skippedGroups: ['billing'] })
  assert.deepEqual(await site.topics(), ['orders', 'other'])
})

scenario('aborted and open transactions stay hidden, and one that spans two backups is whole', async (site) => {
  await create(site)
  const producer = site.kafka.producer({ transactionalId: 'writer' })
  await producer.initTransactions()
  for (const value of ['aborted', 'first']) {
    producer.beginTransaction()
    await producer.send('orders', { value })
    await producer.sendOffsetsToTransaction([{ ...ORDERS, offset: value.length }], 'billing')
    if (value === 'aborted') await producer.abortTransaction()
  }
  await write(site, 'plain')
  await site.backUp()
  await producer.send('orders', { value: 'second' })
  await producer.commitTransaction()
  await site.backUp()
  await site.delete('orders')
  await site.restore({ ...ONLY, backup: 1, newName: 'early' })
  await site.restore(ONLY)
  await reboot(site)
  assert.deepEqual([await contents(site, 'early'), await contents(site)], ['3:plain', '2:first 3:plain 4:second'])
  assert.deepEqual(await site.positions('billing'), { 'orders-0': 5 })
})

scenario('progress belongs to the id of a topic, so a repeated restore writes all again', async (site) => {
  await create(site)
  await write(site, 'old', 'older')
  await commit(site, 'billing', 2)
  await site.backUp()
  const oldMs = site.now
  await site.delete('orders')
  await create(site)
  await write(site, 'x', 'y', 'z')
  await site.backUp()
  for (const [asOfMs, records, positions] of [
    [undefined, '0:x 1:y 2:z', {}],
    [undefined, '0:x 1:y 2:z', {}],
    [oldMs, '0:old 1:older', { 'orders-0': 2 }]
  ] as const) {
    await site.delete('orders')
    await site.restore({ asOfMs, isPartial: asOfMs !== undefined })
    assert.deepEqual([await contents(site), await site.positions('billing')], [records, positions])
  }
  await site.restore({ ...ONLY, newName: 'copy', isDryRun: true })
  assert.match(site.warnings.join(), /orders was deleted and created again.*--backup 1/)
})

scenario(
  'a dry run writes nothing, and neither a restore nor its request changes a topic that exists',
  async (site) => {
    await create(site)
    await create(site, {}, 'other')
    await write(site, 'a')
    await site.backUp({ isDryRun: true })
    assert.equal(await site.tool.world.disk.exists(FOLDER), false)
    await site.backUp()
    await site.delete('other')
    await assert.rejects(site.restore(), /never overwrites, and these topics exist: orders\./)
    await assert.rejects(site.restore({ topics: ['other'], replicationFactor: 2 }), /other cannot be created/)
    await assert.rejects(site.restore({ topics: ['odrers'] }), /has a topic odrers/)
    assert.equal((await site.restore({ skipsExisting: true, isDryRun: true })).topics[0].topic, 'other')
    await assert.rejects(append(site, { baseOffset: 1 }), /not being restored/)
    assert.deepEqual([await site.topics(), await contents(site)], [['orders'], '0:a'])
  }
)

async function append(site: Site, batch: Partial<Parameters<typeof encodeBatch>[0]>): Promise<void> {
  const [{ topicId }] = (await site.admin.describeTopics(['orders'])).values()
  const records = encodeBatch({ records: [{ value: 'raw' }], timestamp: site.now, ...batch })
  await site.run(({ cluster }) => appendBatches(cluster, { ...ORDERS, topicId }, records))
}

scenario(
  'offsets beyond 32 bits come back, and a broker refuses gaps and producers',
  async (site) => {
    await create(site, { 'retention.ms': String(restoreMark(1)) })
    await assert.rejects(append(site, { baseOffset: 1 }), /the log continues at 0/)
    await assert.rejects(append(site, { producerId: 1, producerEpoch: 0, baseSequence: 0 }), /no producer/)
    for (let step = 0; step < 9; step++) await append(site, { baseOffset: step * 1e9, lastOffsetDelta: 1e9 - 1 })
    const released = { 'retention.ms': '-1', 'retention.bytes': '-1', 'cleanup.policy': 'delete' }
    const ops = Object.entries(released).map(([name, value]) => ({ name, value }))
    await site.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'orders', ops }])
    await write(site, 'far')
    await site.admin.deleteRecords([{ ...ORDERS, beforeOffset: 9e9 }])
    await site.backUp()
    await site.delete('orders')
    await site.restore()
    await reboot(site)
    assert.equal(await contents(site), '9000000000:far')
  },
  2
)

scenario('producers wait for an interrupted restore, and their markers take none of its offsets', async (site) => {
  await create(site)
  for (const value of ['a', 'b']) {
    await write(site, value)
    await site.backUp()
  }
  await site.delete('orders')
  await interrupt(site, 'Restoring', () => site.restore())
  const fenced = site.kafka
    .producer({ transactionalId: 'writer' })
    .transaction((open) => open.send('orders', { value: 'no' }))
    .catch(() => {})
  const waiting = write(site, 'c')
  await site.sleep(3000)
  await site.admin.fenceProducers(['writer'])
  await assert.rejects(site.restore({ backup: 1 }), /another, unfinished restore/)
  await site.restore()
  await Promise.all([waiting, fenced])
  assert.equal(await contents(site), '0:a 1:b 2:c')
})

scenario('a partial backup is named and continued, and damage is named before anything is written', async (site) => {
  await create(site)
  await write(site, 'a')
  await interrupt(site, 'Copying', () => site.backUp())
  await assert.rejects(site.restore(), /has no finished backup/)
  assert.match(site.warnings.join(), /Backup 1 is partial/)
  assert.equal((await site.backUp()).bytes, 0)
  await site.delete('orders')
  const keys = await site.run(async ({ archive }) => {
    const [listed] = (await archive.list()).finished
    const [chunk] = await archive.listChunks((await archive.readManifest(listed)).topics.flatMap(savedLogs).at(-1)!)
    return [chunk.key, `backups/00000001-${listed.sha256}.json`]
  })
  const store = new FolderStore(site.tool.world.disk, { type: 'folder', root: FOLDER, createsRoot: false })
  for (const key of keys) {
    const whole = await store.get(key, signal)
    // The eighth byte of a chunk is in a base offset, which the CRC of its batch does not cover.
    for (const damaged of [Buffer.from(whole).fill(9, 7, 8), whole.subarray(0, -1), undefined]) {
      await (damaged === undefined ? store.delete(key, signal) : store.put(key, damaged, signal))
      await assert.rejects(site.restore(), { code: 'BACKUP_DAMAGED', message: /orders-0 with offset 0|\.json/ })
      assert.deepEqual([(await site.run(verify)).problems.length, await site.topics()], [1, []])
    }
    await store.put(key, whole, signal)
  }
  assert.deepEqual((await site.run(verify)).problems, [])
})

scenario('a key is not lost when compaction replaces its value between the cut and the copy', async (site) => {
  await create(site, { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' })
  await site.run((job) => {
    const [begin, listTopics] = [job.archive.begin.bind(job.archive), job.admin.listTopics.bind(job.admin)]
    job.archive.begin = async (number) => {
      job.archive.begin = begin
      await write(site, 'key')
      // The topics are listed again right after the cut.
      job.admin.listTopics = async () => {
        job.admin.listTopics = listTopics
        while ((await contents(site)).startsWith('0:')) await Promise.all([write(site, 'key'), site.sleep(1000)])
        return await listTopics()
      }
      return await begin(number)
    }
    return backUp(job)
  })
  await site.delete('orders')
  await site.restore()
  assert.match(await contents(site), /:key$/)
})

scenario('a key stays deleted when compaction has removed its tombstone between two backups', async (site) => {
  await create(site, {
    'cleanup.policy': 'compact',
    'segment.ms': '1',
    'delete.retention.ms': '500',
    'min.cleanable.dirty.ratio': '0'
  })
  await write(site, 'gone')
  await site.backUp()
  await site.kafka.producer().send('orders', { key: 'gone', value: null })
  const hasKey = async () => (await site.read('orders')).some(({ key }) => key === 'gone')
  while (await hasKey()) await Promise.all([write(site, 'stays'), site.sleep(1000)])
  await site.backUp()
  await site.delete('orders')
  await site.restore({ configs: { 'cleanup.policy': 'delete' } })
  assert.deepEqual([...new Set((await site.read('orders')).map(({ key }) => key))], ['stays'])
})

for (const [length, values, expected] of [
  ['longer', 'bc', '0:a 1:b 2:c'],
  ['as long', 'b', '0:a 1:b']
])
  scenario(
    `after an unclean election the backup follows the new log, which is ${length}`,
    async (site) => {
      const configs = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }
      await site.admin.createTopics([{ name: 'orders', replicasAssignments: { 0: [1, 2] }, configs }])
      const [first, second] = site.cluster.brokers
      await write(site, 'a')
      second.node.kill()
      await write(site, 'lost')
      await site.sleep(4000)
      await site.backUp()
      first.node.kill()
      second.boot(second.node.restart())
      await write(site, ...values)
      await site.backUp()
      await site.restore({ ...ONLY, newName: 'copy' })
      assert.equal(await contents(site, 'copy'), expected)
      assert.match(site.warnings.join(), /orders-0 has lost records/)
    },
    3
  )

scenario('a time divides a batch, and brings back records that were deleted after it', async (site) => {
  await create(site)
  await write(site, 'a')
  await site.backUp()
  const asOfMs = site.now
  await site.kafka.producer({ compressionType: 'lz4', lingerMs: 50 }).sendBatch(
    'orders',
    [0, 1].map((ms) => ({ value: `at${ms}`, timestamp: asOfMs + ms }))
  )
  await site.admin.deleteRecords([{ ...ORDERS, beforeOffset: 1 }])
  await site.backUp()
  await site.restore({ ...ONLY, asOfMs, newName: 'then', includesDeleted: true })
  assert.equal(await contents(site, 'then'), '0:a 1:at0')
})

scenario('records that wait for their time are delivered after a restore, unless they were aborted', async (site) => {
  await create(site, { 'odradek.deliver.at.enable': 'true', 'segment.ms': '1' })
  const headers = { deliverAt: String(site.now + 20_000) }
  await site.kafka.producer().send('orders', { value: 'plain', headers })
  const producer = site.kafka.producer({ transactionalId: 'writer' })
  await producer.transaction((open) => open.send('orders', { value: 'committed', headers }))
  producer.beginTransaction()
  await producer.send('orders', { value: 'aborted', headers })
  await producer.abortTransaction()
  await site.kafka.producer().send('orders', { value: 'soon', headers: { deliverAt: String(site.now + 500) } })
  await site.sleep(2000)
  await site.kafka.producer().send('orders', { value: 'last', headers })
  await site.backUp()
  await site.delete('orders')
  await site.restore()
  await site.sleep(25_000)
  assert.deepEqual(
    (await site.read('orders')).map(({ value }) => value),
    ['soon', 'plain', 'committed', 'last']
  )
})

scenario('null and empty values, binary headers, no timestamp and empty partitions come back', async (site) => {
  await site.admin.createTopics(['orders', 'unused'].map((name) => ({ name, numPartitions: 3 })))
  await write(site, 'first')
  const values = [null, Buffer.alloc(0), Buffer.from([0, 0xff])]
  const headers = values.map((value) => ({ key: 'same', value }))
  const batch = encodeBatch({ records: values.map((value) => ({ key: value, value, headers })), timestamp: -1 })
  const replica = site.cluster.brokers[0].server?.replicas.get('orders', 0)
  assert.equal(replica?.append(batch, { origin: 'client', now: site.now }).errorCode, 0)
  const read = async () => {
    await using consumer = site.kafka.consumer({ autoOffsetReset: 'earliest' })
    consumer.assign([ORDERS])
    await site.sleep(1000)
    return Array.from(await consumer.poll(5000), ({ key, value, headers, timestamp }) => [
      key,
      value,
      [...headers],
      timestamp
    ])
  }
  const before = await read()
  assert.ok(before.length >= 3)
  await site.backUp()
  await site.delete('orders', 'unused')
  await site.restore()
  assert.deepEqual([await read(), await site.offsets('unused', 'latest')], [before, [0, 0, 0]])
})

scenario('records come back that the present settings of their topic would refuse', async (site) => {
  await create(site)
  await site.kafka.producer().send('orders', { value: 'x'.repeat(50_000), timestamp: site.now - 3_600_000 })
  const strict = {
    'max.message.bytes': 1000,
    'message.timestamp.before.max.ms': 1000,
    'internal.segment.bytes': 2000,
    'cleanup.policy': 'compact'
  }
  const ops = Object.entries(strict).map(([name, value]) => ({ name, value }))
  await site.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'orders', ops }])
  const before = await site.read('orders')
  await site.backUp()
  await site.delete('orders')
  await site.restore()
  assert.deepEqual(await site.read('orders'), before)
})
