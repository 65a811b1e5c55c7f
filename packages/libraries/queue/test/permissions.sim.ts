// Workers and operators that lack a permission which jobs need. queue.sim.ts has the permissions of the guide's table.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { requireNoQueueGroups } from '@odradek/operations/queues'
import { type Admin, type Kafka, retryTopics, simulateKafka } from 'odradek'

type Rule = Parameters<Admin['createAcls']>[0][number]

interface Scene {
  readonly kafka: Kafka
  readonly warnings: readonly string[]
  connect(): Kafka
  sleep(ms: number): Promise<void>
  /** Leaves this user only these permissions on a resource. */
  limit(resourceType: Rule['resourceType'], resourceName: string, ...operations: Rule['operation'][]): Promise<void>
}

const config = {
  'offsets.topic.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': true
}

function scenario(name: string, body: (scene: Scene) => Promise<void>): void {
  test(name, () =>
    simulateKafka({ brokers: 1, config }, async (cluster) => {
      const warnings: string[] = []
      await using kafka = cluster.kafka({ logger: { warn: (text: string) => warnings.push(text) } })

      const limit: Scene['limit'] = async (resourceType, resourceName, ...operations) => {
        const common = { host: '*', permission: 'ALLOW', resourceType, resourceName } as const
        const own = operations.map((operation) => ({ ...common, principal: 'User:*', operation }))
        await kafka.admin().createAcls([{ ...common, principal: 'User:other', operation: 'ALL' }, ...own])
        await cluster.sleep(1000)
      }
      await kafka.queue('mail').add('a')
      await body({ kafka, warnings, connect: () => cluster.kafka(), sleep: cluster.sleep, limit })
    })
  )
}

scenario('a worker that cannot see the parked jobs reports it', async ({ kafka, limit, sleep, warnings }) => {
  await limit('TOPIC', 'mail.jobs.set-aside')
  await assert.rejects(
    kafka.queue('mail').work(() => {}),
    /permission Read on the topic mail.jobs.set-aside$/
  )
  await assert.rejects(kafka.queue('mail').counts(), /Read on the topic mail.jobs.set-aside$/)
  await assert.rejects(kafka.queue('mail').listWaiting(), /Read on the topic mail.jobs.set-aside$/)

  void kafka.shareConsumer({ groupId: 'mail.jobs' }).run('mail.jobs', () => {})
  await sleep(25_000)
  assert.equal(warnings.filter((line) => line.includes('no permissions on mail.jobs.set-aside')).length, 1)
})

scenario('a user who may not write to any topic learns which permission add needs', async (scene) => {
  await scene.limit('TOPIC', '*', 'DESCRIBE', 'DESCRIBE_CONFIGS')
  await scene.limit('CLUSTER', 'kafka-cluster', 'DESCRIBE')
  await using kafka = scene.connect()

  const denial = { code: 'CLUSTER_AUTHORIZATION_FAILED', outcome: 'not-done', message: /Write on the topic mail.jobs$/ }
  await assert.rejects(kafka.queue('mail').add('b'), denial)
  await assert.rejects(kafka.queue('mail').cancel('b'), denial)
})

scenario('a worker that may not set its declared limits warns once, and works', async (scene) => {
  await scene.limit('TOPIC', 'mail.jobs', 'READ', 'WRITE', 'DELETE', 'DESCRIBE_CONFIGS')
  const ran: unknown[] = []
  const working = scene.kafka.queue('mail', { limits: { concurrency: 1 } }).work(({ value }) => void ran.push(value))
  await Promise.race([working, scene.sleep(700_000)])

  assert.deepEqual(ran, ['a'])
  assert.equal(scene.warnings.length, 1)
  assert.match(scene.warnings[0], /odradek.queue.concurrency=1: .*AlterConfigs.* call setUp/)
})

scenario('setUp accepts an existing topic whose settings it may not change', async ({ kafka, limit }) => {
  await kafka.admin().deleteTopics(['mail.jobs'])
  await kafka.admin().createTopics([{ name: 'mail.jobs', configs: { 'retention.ms': '-1' } }])
  await limit('TOPIC', 'mail.jobs', 'WRITE', 'DESCRIBE_CONFIGS')

  await kafka.queue('mail').setUp()
  await assert.rejects(kafka.queue('mail').add('b', { delayMs: 1000 }), /AlterConfigs on the topic mail.jobs/)
})

scenario('a run that may not write its dead letters takes no job', async ({ kafka, limit }) => {
  await limit('TOPIC', 'mail.jobs.failed', 'READ')
  const running = kafka
    .shareConsumer({ groupId: 'mail.jobs' })
    .run('mail.jobs', () => assert.fail(), { deadLetter: 'mail.jobs.failed' })

  await assert.rejects(running, /Write on the dead letter topic mail.jobs.failed/)
  assert.equal((await kafka.queue('mail').listWaiting())[0].deliveryCount, 0)
})

scenario('a run omits a further retry topic that it may not read', async ({ kafka, limit, sleep }) => {
  await kafka.admin().createTopics(['mail.jobs.retry.1', 'mail.jobs.retry.2'])
  await limit('TOPIC', 'mail.jobs.retry.2', 'DESCRIBE')

  const consumer = kafka.consumer({ groupId: 'plain' })
  await Promise.race([consumer.run('mail.jobs', () => {}, { retry: retryTopics({ delaysMs: [1] }) }), sleep(10_000)])
  assert.deepEqual(consumer.subscription(), ['mail.jobs', 'mail.jobs.retry.1'])
})

scenario(
  'the group of a queue is guarded even from a user who cannot see the queue',
  async ({ kafka, limit, sleep }) => {
    void kafka.shareConsumer({ groupId: 'mail.jobs' }).run('mail.jobs', () => {})
    void kafka.consumer({ groupId: 'billing.jobs' }).run('mail.jobs', () => {})
    await sleep(5000)
    for (const name of ['mail.jobs', 'billing.jobs']) {
      await limit('TOPIC', `${name}.failed`)
      await limit('GROUP', name, 'READ')
    }

    await assert.rejects(requireNoQueueGroups(kafka.admin(), ['mail.jobs']), /may belong to a queue/)
    await requireNoQueueGroups(kafka.admin(), ['billing.jobs'])
  }
)

scenario(
  'a worker that loses the permission to write results completes each job once, and reports it',
  async (scene) => {
    const queue = scene.kafka.queue('exports', { results: {} })
    const tickets = [await queue.submit(1), await queue.submit(2)]
    let runs = 0
    void queue.work(async () => {
      if (++runs === 1) await scene.limit('TOPIC', 'exports.jobs.results', 'READ', 'DESCRIBE_CONFIGS')
      return 'done'
    })
    await scene.sleep(15_000)

    for (const ticket of tickets) assert.equal((await queue.status(ticket)).state, 'removed')
    assert.deepEqual([runs, await queue.listFailed()], [2, []])
    assert.equal(scene.warnings.filter((line) => /has completed, but .*Write on the topic/.test(line)).length, 2)
  }
)
