// What a restore does with the jobs that workers have set aside.
import assert from 'node:assert/strict'
import { backoff } from '@odradek/client'
import { Kafka } from '@odradek/queue'
import { withoutWorkerExtensions } from '../../../../../test/cluster/without-worker-extensions.ts'
import { blockedBy } from '../support/findings.ts'
import { type Fixture, scenario, WITH_SHARES } from '../support/restore-fixture.ts'

const QUEUE = ['mails.jobs', 'mails.jobs.failed']
const ASIDE = 'mails.jobs.set-aside'

/** Leaves 80 jobs that are set aside, and no worker. Returns a time at which all jobs still waited. */
async function setJobsAside(site: Fixture, { workerLeadMs = 0 } = {}): Promise<number> {
  const ops = [{ name: 'share.partition.max.record.locks', value: '100' }]
  await site.admin.incrementalAlterConfigs([{ type: 'GROUP', name: 'mails.jobs', ops }])
  const queue = site.kafka.queue<number>('mails', { partitions: 1 })
  await queue.addMany(Array.from({ length: 120 }, (_, value) => ({ value })))
  const timeMs = site.pause()

  site.operator.clockOffsetMs += workerLeadMs
  // A worker parks jobs only on a broker that behaves like Apache Kafka, and only when they block others.
  const worker = new Kafka({ brokers: site.nodes.addresses, world: withoutWorkerExtensions(site.operator.world) })
  const working = worker
    .shareConsumer({ groupId: 'mails.jobs' })
    .run('mails.jobs', ({ value }) => assert.ok(Number(value) >= 80), {
      concurrency: 100,
      retry: backoff(1, { initialMs: 60_000 })
    })
  while (!(await site.admin.listTopics()).has(ASIDE)) await site.sleep(1000)
  await site.sleep(3000)
  await Promise.all([queue.close(), worker.close(), working])
  site.operator.clockOffsetMs -= workerLeadMs
  return timeMs
}

async function countWaiting(site: Fixture): Promise<number> {
  await using queue = site.kafka.queue('mails')
  await queue.setUp()
  return (await queue.counts()).waiting
}

scenario("a queue's topics come with its parked jobs", { settings: WITH_SHARES }, async (site) => {
  await setJobsAside(site)

  const topics = QUEUE
  await site.backUp({ topics })
  await site.admin.deleteTopics(topics)
  await assert.rejects(site.restore({ topics }), /mails.jobs.set-aside/)
  await assert.rejects(site.restore({ topics, skipsExisting: true }), blockedBy({ code: 'JOBS_MISSING' }))
  await site.admin.deleteTopics(['mails.jobs.set-aside'])
  await site.restore({ topics })

  await using restored = site.kafka.queue<number>('mails')
  assert.equal((await restored.counts()).waiting, 80)
  const run = new Set<number>()
  void restored.work(({ value }) => run.add(value), { concurrency: 20 })
  await site.sleep(10_000)
  assert.equal(run.size, 80)

  // No job is left, so a copy lacks none.
  await restored.close()
  await site.backUp()
  await site.restore({ topics: ['mails.jobs'], newName: 'copy' })
})

scenario('a restore without the parked jobs is refused', { settings: WITH_SHARES }, async (site) => {
  await setJobsAside(site)
  await site.backUp()
  await site.admin.deleteTopics([...QUEUE, ASIDE])

  const lack = /would lack 80 parked jobs/
  const copy = { topics: ['mails.jobs'], newName: 'copy' }
  await site.assertRefused(copy, lack)
  await site.assertRefused({ skippedTopics: [ASIDE] }, lack)
  await site.assertRefused({ topics: QUEUE, skippedTopics: [ASIDE] }, lack)
  assert.match((await site.restore({ ...copy, isPartial: true })).gaps.join(), lack)
})

scenario('a backup without the parked jobs is not complete', { settings: WITH_SHARES }, async (site) => {
  await setJobsAside(site)
  await site.backUp({ excluded: ['*.set-aside'] })
  await site.admin.deleteTopics([...QUEUE, ASIDE])

  await site.assertRefused({ topics: QUEUE }, { code: 'JOBS_MISSING', parkedTopic: ASIDE })
})

scenario('restored parked jobs are deleted with their topic', { settings: WITH_SHARES }, async (site) => {
  await setJobsAside(site)

  for (let generation = 0; generation < 2; generation++) {
    await site.backUp()
    await site.admin.deleteTopics([...QUEUE, ASIDE])
    await site.interruptEndOfRestore({ topics: QUEUE })
    await site.restore({ topics: QUEUE })
    assert.equal(await countWaiting(site), 80)
  }

  await site.admin.deleteTopics(QUEUE)
  assert.equal(await countWaiting(site), 0)
})

scenario('a restore revives no parked job of a deleted queue', { settings: WITH_SHARES }, async (site) => {
  await setJobsAside(site)
  await site.admin.deleteTopics(QUEUE)
  await site.nodes.settle()
  await site.backUp()
  await site.admin.deleteTopics([ASIDE])
  await site.restore()
  assert.equal(await countWaiting(site), 0)

  // This backup has the new queue beside the old one's jobs.
  await site.backUp()
  await site.admin.deleteTopics([...QUEUE, ASIDE])
  await site.restore({ topics: QUEUE })
  assert.equal(await countWaiting(site), 0)
})

scenario(
  "the brokers' clock decides which jobs were parked at a given time",
  { settings: WITH_SHARES },
  async (site) => {
    await site.kafka.queue('mails', { partitions: 1 }).setUp()
    await site.backUp()

    await setJobsAside(site, { workerLeadMs: 60_000 })

    const asOfMs = site.pause()
    await site.backUp()
    await site.admin.deleteTopics([...QUEUE, ASIDE])
    await site.restore({ topics: QUEUE, asOfMs })
    assert.equal(await countWaiting(site), 80)
  }
)

const WITH_ACLS = {
  ...WITH_SHARES,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
  'super.users': 'User:nobody'
}

scenario(
  'no backup of a queue is complete while ACLs hide its topic of parked jobs',
  { settings: WITH_ACLS },
  async (site) => {
    await setJobsAside(site)
    const denied = { principal: 'User:*', permission: 'DENY' } as const
    await site.admin.createAcls([{ ...denied, resourceType: 'TOPIC', resourceName: ASIDE, operation: 'ALL' }])
    await site.nodes.settle()

    const { problems } = await site.backUp({ topics: QUEUE })
    assert.match(problems.join(), /^mails.jobs.set-aside is not backed up/)

    // This right lets a broker name the hidden topics, and no backup begins without it.
    const cluster = { resourceType: 'CLUSTER', resourceName: 'kafka-cluster' } as const
    await site.admin.createAcls([
      { ...cluster, principal: 'User:*', operation: 'ALL' },
      { ...cluster, ...denied, operation: 'DESCRIBE_CONFIGS' }
    ])
    await site.nodes.settle()
    await assert.rejects(site.backUp({ topics: QUEUE }), { code: 'CLUSTER_AUTHORIZATION_FAILED' })

    await site.replaceCluster({ settings: WITH_SHARES })
    await site.assertRefused({ topics: QUEUE }, { code: 'JOBS_MISSING', parkedTopic: ASIDE })
  }
)

scenario(
  'a queue that is restored under another name runs only its unfinished jobs',
  { settings: WITH_SHARES },
  async (site) => {
    const queue = site.kafka.queue<number>('mails', { partitions: 1 })
    await queue.addMany([{ value: 1 }, { value: 2 }])
    const working = queue.work(() => {})
    await site.sleep(3000)
    await Promise.all([queue.close(), working])
    await site.kafka.queue<number>('mails').addMany([{ value: 3 }])
    await site.backUp()

    const { topics } = await site.restore({ topics: ['mails.jobs'], newName: 'saved.jobs' })
    assert.deepEqual(topics[0].groups, ['saved.jobs'])

    const ofNoQueue = await site.restore({ topics: ['mails.jobs'], newName: 'copy', isDryRun: true })
    assert.deepEqual(ofNoQueue.topics[0].groups, ['mails.jobs'])

    await using saved = site.kafka.queue<number>('saved')
    const run: number[] = []
    void saved.work(({ value }) => run.push(value))
    await site.sleep(3000)
    assert.deepEqual(run, [3])
  }
)

scenario('a queue that no worker has begun keeps its jobs for any client', { settings: WITH_SHARES }, async (site) => {
  await using queue = site.kafka.queue<number>('mails', { partitions: 1 })
  await queue.addMany([{ value: 1 }, { value: 2 }])
  await site.backUp()

  await site.restore({ topics: ['mails.jobs'], newName: 'saved.jobs' })

  const taken: string[] = []
  await using consumer = site.kafka.shareConsumer({ groupId: 'saved.jobs' })
  void consumer.run('saved.jobs', ({ value }) => void taken.push(String(value)))
  await site.sleep(10_000)
  assert.deepEqual(taken, ['1', '2'])
})

scenario(
  'a point in time has the delayed jobs that queue cleanup moved afterwards',
  { settings: WITH_SHARES },
  async (site) => {
    const queue = site.kafka.queue<string>('mails', { partitions: 1 })
    const delay = { delayMs: 3_600_000 }
    await queue.add('saved', delay)
    await site.backUp()
    await queue.add('moved', delay)
    await queue.add('finished')
    const working = queue.work(() => {})
    await site.sleep(3000)
    await Promise.all([queue.close(), working])

    const asOfMs = site.pause()
    await site.kafka.queue<string>('mails').add('too late', delay)
    await site.admin.deleteRecords([{ topic: 'mails.jobs', partition: 0, beforeOffset: -1 }], { cancelDelayed: false })
    await site.backUp()
    await site.restore({ topics: ['mails.jobs'], newName: 'then.jobs', asOfMs })

    site.jump(delay.delayMs)
    await using restored = site.kafka.queue<string>('then')
    const run: string[] = []
    void restored.work(({ value }) => run.push(value))
    await site.sleep(70_000)
    assert.deepEqual(run.sort(), ['moved', 'saved'])
  }
)

scenario('a point in time has the jobs that were parked afterwards', { settings: WITH_SHARES }, async (site) => {
  await site.backUp()
  const asOfMs = await setJobsAside(site)
  await site.admin.deleteRecords([{ topic: 'mails.jobs', partition: 0, beforeOffset: -1 }])
  await site.backUp()
  await site.admin.deleteTopics([...QUEUE, ASIDE])

  await site.interruptEndOfRestore({ topics: QUEUE, asOfMs })
  await site.restore({ topics: QUEUE, asOfMs })
  assert.equal(await countWaiting(site), 80)
})
