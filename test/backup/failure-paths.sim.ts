// A cluster that changes while it is backed up, and what a restore must leave alone.
import assert from 'node:assert/strict'
import { backUp, type Job, restore, verify } from '@odradek/backup'
import { restoreMark } from '@odradek/base'
import { ErrorCode, FetchRequest, type FetchResponse, ProduceRequest, type ProduceResponse } from '@odradek/protocol'
import { sweepSeeds } from '@odradek/testkit'
import { refusal, refuseEach } from '../operations/refusals.ts'
import { Site } from './site.ts'

const ORDERS = { topic: 'orders', partition: 0 }

/** `orders` has the offsets 0 to 2. */
function scenario(title: string, steps: (site: Site) => Promise<void>): void {
  sweepSeeds(title, { seeds: 1 }, async (sim) => {
    const site = await Site.start(sim, { brokers: 1 })
    await sim.complete(site.admin.createTopics(['orders', 'other'].map((name) => ({ name, numPartitions: 1 }))))
    await sim.complete(write(site, 3).then(() => steps(site)))
  })
}

async function write(site: Site, count: number): Promise<void> {
  await using producer = site.kafka.producer()
  for (let index = 0; index < count; index++) await producer.send('orders', { value: 'v' })
}

/** Makes the change when the backup has its cut, and begins to copy `orders`. */
function backUpDuring(site: Site, change: () => Promise<unknown>) {
  return site.run((job) => {
    const listChunks = job.archive.listChunks.bind(job.archive)
    job.archive.listChunks = async (log) => {
      if ('topic' in log && log.topic === 'orders') {
        job.archive.listChunks = listChunks
        await change()
      }
      return listChunks(log)
    }
    return backUp(job)
  })
}

async function restoredOffsets(site: Site): Promise<number[]> {
  await site.delete('orders')
  await site.restore({ topics: ['orders'] })
  return (await site.read('orders')).map(({ offset }) => offset)
}

for (const [beforeOffset, left] of [
  [2, [2]],
  [5, []]
] as const)
  scenario(`a backup names the offsets before ${beforeOffset} that are deleted while it runs`, async (site) => {
    await backUpDuring(site, () => write(site, 3).then(() => site.admin.deleteRecords([{ ...ORDERS, beforeOffset }])))
    assert.deepEqual(site.warnings, [
      `orders-0 has deleted its offsets 0 to ${beforeOffset - 1} before a backup had them.`
    ])
    assert.deepEqual(await restoredOffsets(site), left)
    assert.deepEqual(await site.offsets('orders', 'earliest'), [beforeOffset])
  })

scenario('a backup names the offsets that were deleted since the last one', async (site) => {
  await site.backUp()
  await write(site, 3)
  await site.admin.deleteRecords([{ ...ORDERS, beforeOffset: 5 }])
  await site.backUp()
  assert.deepEqual(site.warnings, ['orders-0 has deleted its offsets 3 to 4 before a backup had them.'])
  assert.deepEqual(await restoredOffsets(site), [5])
})

scenario('a backup goes on without a topic that is deleted, but not after another failure', async (site) => {
  await assert.rejects(
    backUpDuring(site, () => Promise.reject(new Error('no disk'))),
    /no disk/
  )
  const { topics } = await backUpDuring(site, () => site.delete('orders'))
  assert.deepEqual(
    topics.map(({ topic }) => topic),
    ['other']
  )
  assert.match(site.warnings.join(), /A topic was deleted during the backup/)
})

scenario('a missing topic, a missing backup and the location of another cluster are refused', async (site) => {
  await assert.rejects(site.backUp({ topics: ['ordres'] }), /There is no topic ordres/)
  await assert.rejects(site.restore(), /has no finished backup/)
  await assert.rejects(site.restore({ newName: 'copy' }), /--as needs exactly one --topic/)
  assert.deepEqual(
    (await site.backUp({ topics: ['other'] })).topics.map(({ topic }) => topic),
    ['other']
  )
  const ofAnother = site.run(async (job) => {
    const described = await job.admin.describeCluster()
    job.admin.describeCluster = async () => ({ ...described, clusterId: 'another' })
    return backUp(job)
  })
  await assert.rejects(ofAnother, /Give each cluster its own location/)
})

scenario('a half restored topic is not backed up', async (site) => {
  await site.admin.createTopics([{ name: 'half', configs: { 'retention.ms': String(restoreMark(1)) } }])
  assert.deepEqual(
    (await site.backUp()).topics.map(({ topic }) => topic),
    ['orders', 'other']
  )
  assert.match(site.warnings.join(), /half is left out/)
})

scenario('a restore keeps newer settings, and warns of records that retention will delete', async (site) => {
  const set = (type: 'BROKER' | 'TOPIC', name: string, op: { name: string; value: string }) =>
    site.admin.incrementalAlterConfigs([{ type, name, ops: [op] }]).then(() => site.sleep(200))
  await set('TOPIC', 'orders', { name: 'retention.ms', value: '20000' })
  await set('BROKER', '', { name: 'message.max.bytes', value: '2000000' })
  await site.backUp()
  await set('BROKER', '', { name: 'message.max.bytes', value: '3000000' })
  await site.delete('orders', 'other')
  await site.sleep(21_000)
  assert.equal((await site.restore()).added?.settings, 0)
  assert.match(
    site.warnings.join(),
    /message.max.bytes of all brokers stays 3000000.*orders has records older than its retention/
  )
})

scenario('a backup whose request or write is refused does not count, and the next one is whole', async (site) => {
  let [finished, written] = [0, 3]
  const tolerated = await refuseEach(
    async (watch) => {
      await write(site, 1)
      written++
      await site.run((job) => backUp({ ...job, admin: watch(job.admin), archive: watch(job.archive) }))
      finished++
    },
    async () => assert.equal((await site.run(({ archive }) => archive.list())).finished.length, finished)
  )
  assert.deepEqual([tolerated, (await restoredOffsets(site)).length], [[], written])
})

scenario('a restore whose request is refused says so, and is finished by the next one', async (site) => {
  await site.admin.alterConsumerGroupOffsets('billing', [{ ...ORDERS, offset: 2 }])
  await site.admin.deleteRecords([{ ...ORDERS, beforeOffset: 1 }])
  await site.backUp()
  await site.delete('orders', 'other')
  const tolerated = await refuseEach(
    (watch) => site.run((job) => restore({ ...job, admin: watch(job.admin) })),
    async (hasFailed) => {
      if (hasFailed) await site.sleep(200).then(() => site.restore({ skipsExisting: true }))
      const ends = [...(await site.offsets('orders', 'earliest')), ...(await site.offsets('orders', 'latest'))]
      assert.deepEqual([ends, await site.positions('billing')], [[1, 3], { 'orders-0': 2 }])
      await site.delete('orders', 'other')
    }
  )
  assert.deepEqual(tolerated, [])
})

scenario('a restore does not write into a topic that somebody creates at the same time', async (site) => {
  await site.backUp()
  await assert.rejects(site.restore({ backup: 2 }), /no finished backup 2/)
  await site.delete('orders')
  const restoring = site.run((job) => {
    job.admin.createTopics = (topics, options) => {
      if (options?.validateOnly) return site.admin.createTopics(topics, options)
      void site.sleep(5000).then(() => site.admin.createTopics(['orders']))
      return refusal('TOPIC_ALREADY_EXISTS')
    }
    return restore(job, { topics: ['orders'] })
  })
  await assert.rejects(restoring, /never overwrites, and these topics exist: orders/)
  assert.deepEqual(await site.offsets('orders', 'latest'), [0])
})

function changeResponses<R>(job: Job, request: unknown, change: (response: R) => void): Job {
  const attempt = job.cluster.attempt.bind(job.cluster)
  job.cluster.attempt = async (...args) => {
    const response = await attempt(...args)
    if (args[1] === request) change(response as never)
    return response
  }
  return job
}

scenario('a restore creates nothing where a broker would refuse its records', async (site) => {
  await site.backUp()
  await site.delete('orders', 'other')
  for (const [code, expected] of [
    ['CLUSTER_AUTHORIZATION_FAILED', /needs Alter on the cluster/],
    ['TOPIC_AUTHORIZATION_FAILED', /needs Alter on the cluster/],
    ['INVALID_REQUIRED_ACKS', /Broker 1 takes no restore/]
  ] as const) {
    const refuse = ({ responses }: ProduceResponse) => {
      responses[1].partitionResponses[0].errorCode = ErrorCode[code]
    }
    await assert.rejects(
      site.run((job) => restore(changeResponses(job, ProduceRequest, refuse))),
      expected
    )
  }
  assert.deepEqual(await site.topics(), [])
})

const backUpWith = (site: Site, change: (fetched: FetchResponse['responses'][0]['partitions'][0]) => unknown) =>
  site.run((job) =>
    backUp(changeResponses<FetchResponse>(job, FetchRequest, ({ responses }) => change(responses[0].partitions[0])))
  )

scenario('a backup takes no damaged batch, and skips no offset that still exists', async (site) => {
  await assert.rejects(
    backUpWith(site, (fetched) => Object.assign(fetched, { errorCode: ErrorCode.OFFSET_OUT_OF_RANGE })),
    { code: 'OFFSET_OUT_OF_RANGE' }
  )
  let fetches = 0
  await backUpWith(site, ({ records }) => fetches++ === 0 && records?.write('x', records.length - 2))
  await restoredOffsets(site)
  assert.deepEqual(
    (await site.read('orders')).map(({ value }) => value),
    ['v', 'v', 'v']
  )
})

scenario('a backup has a topic that is created before its cut, and gives up when that never ends', async (site) => {
  let created = 0
  const backUpUntil = (count: number) =>
    site.run((job) => {
      job.archive.begin = async () => {
        if (created < count) await site.admin.createTopics([`new-${created++}`])
      }
      return backUp(job)
    })
  assert.equal((await backUpUntil(1)).topics.length, 3)
  await assert.rejects(backUpUntil(100), /each of 5 attempts/)
  assert.equal(created, 6)
})

scenario('a disk that cannot be read is not taken for a damaged backup', async (site) => {
  await site.backUp()
  for (const path of [/\.json$/, /\.log$/]) {
    site.tool.storage.failNext({ operation: 'read', path })
    await assert.rejects(site.run(verify), /EIO/)
  }
  assert.deepEqual((await site.run(verify)).problems, [])
})

scenario('a partition that is shorter than its last backup is copied again', async (site) => {
  await site.backUp()
  await site.run((job) => {
    job.admin.listOffsets = (...args) =>
      site.admin.listOffsets(...args).map((found) => ({ ...found, offset: Math.min(found.offset, 2) }))
    return backUp(job)
  })
  assert.match(site.warnings.join(), /orders-0 has lost records/)
  // An unreadable earlier backup does not stop the restore.
  site.tool.storage.failNext({ operation: 'read', path: /00000001-.*json$/ })
  assert.deepEqual(await restoredOffsets(site), [0, 1])
})

scenario('a compacted partition that has diverged at the same length is copied again', async (site) => {
  await site.admin.incrementalAlterConfigs([
    { type: 'TOPIC', name: 'orders', ops: [{ name: 'cleanup.policy', value: 'compact' }] }
  ])
  await site.sleep(200)
  await site.backUp()
  // An older Kafka returns nothing for a last batch that compaction has removed.
  await backUpWith(site, (fetched) => Object.assign(fetched, { records: null }))
  assert.equal(site.warnings.join(), '')
  await backUpWith(site, ({ records }) => records?.writeInt32BE(7, 12))
  assert.match(site.warnings.join(), /orders-0 has lost records/)
})
