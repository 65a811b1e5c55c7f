// The pause that a worker may request, and the permissions for pauses and limits.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Admin, type Queue, RetryLater, type SimulatedKafka, simulateKafka } from 'odradek'

type Operation = Parameters<Admin['createAcls']>[0][number]['operation']
type Ops = Parameters<Admin['incrementalAlterConfigs']>[0][number]['ops']

interface Scene {
  readonly cluster: SimulatedKafka
  readonly queue: Queue
  alter(...ops: Ops): Promise<unknown>
  /** Leaves this user only these permissions on the queue's topic and group. */
  limit(permissions: Record<'TOPIC' | 'GROUP', Operation[]>): Promise<void>
}

const DAY_MS = 86_400_000
const WORKER_PAUSE = 'odradek.queue.worker.pause'
const DENIED = { code: 'TOPIC_AUTHORIZATION_FAILED' }
const config = {
  'offsets.topic.num.partitions': 1,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': true
}
const pauseFor = (ms: number) => ({ name: WORKER_PAUSE, value: `for:${ms}` })

function scenario(title: string, body: (scene: Scene) => Promise<void>): void {
  test(title, () =>
    simulateKafka({ brokers: 1, config }, async (cluster) => {
      await using kafka = cluster.kafka()
      const admin = kafka.admin()
      const queue = kafka.queue('sms')
      const alter: Scene['alter'] = async (...ops) =>
        admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'sms.jobs', ops }])
      const limit: Scene['limit'] = async (permissions) => {
        await admin.deleteAcls([{ resourceName: 'sms.jobs' }])
        for (const resourceType of ['TOPIC', 'GROUP'] as const) {
          const common = { host: '*', permission: 'ALLOW', resourceType, resourceName: 'sms.jobs' } as const
          const own = permissions[resourceType].map((operation) => ({ ...common, principal: 'User:*', operation }))
          await admin.createAcls([{ ...common, principal: 'User:other', operation: 'ALL' }, ...own])
        }
        await cluster.sleep(1000)
      }
      await queue.setUp()
      await body({ cluster, queue, alter, limit })
    })
  )
}

scenario("a worker's pause shortens no other, and lasts at most a day", async ({ cluster, queue, alter }) => {
  const readPause = async () => (await queue.limits()).pause ?? assert.fail('the queue is not paused')
  await alter(pauseFor(60_000))
  const first = await readPause()
  assert.deepEqual([first.by, first.until], ['worker', first.since + 60_000])

  await alter(pauseFor(1000))
  await queue.pause({ forMs: 1000 })
  await cluster.sleep(2000)
  assert.deepEqual(await readPause(), first)

  await alter(pauseFor(30 * DAY_MS))
  const longest = await readPause()
  assert.equal(longest.since, first.since)
  assert.ok(Math.abs((longest.until ?? 0) - cluster.now() - DAY_MS) < 1000)

  await queue.pause()
  await alter(pauseFor(1000))
  assert.deepEqual(await readPause(), { by: 'operator', since: first.since, until: null })
  await queue.resume()
  assert.equal((await queue.limits()).pause, null)
})

scenario('a worker may request a pause, and change nothing else', async ({ queue, alter, limit }) => {
  await limit({ TOPIC: ['READ', 'WRITE', 'DELETE', 'DESCRIBE_CONFIGS'], GROUP: ['READ', 'DESCRIBE_CONFIGS'] })
  await alter(pauseFor(60_000))

  await assert.rejects(alter(pauseFor(1000), { name: 'retention.ms', value: '1' }), DENIED)
  await assert.rejects(alter({ name: 'odradek.queue.pause', value: 'for:1000' }), DENIED)
  await assert.rejects(alter({ name: WORKER_PAUSE, value: '0..1' }), DENIED)
  await assert.rejects(alter({ ...pauseFor(1000), op: 'DELETE' }), DENIED)
  for (const call of [() => queue.resume(), () => queue.pause(), () => queue.setLimits({ concurrency: 1 })]) {
    await assert.rejects(call(), /needs the permission AlterConfigs on the topic sms.jobs$/)
  }
  assert.equal((await queue.limits()).pause?.by, 'worker')
})

scenario(
  'a worker may request the pause of a group, and change nothing else of it',
  async ({ queue, alter, limit }) => {
    await queue.pause({ group: 'paused' })
    await limit({ TOPIC: ['READ', 'WRITE', 'DESCRIBE_CONFIGS'], GROUP: ['READ'] })
    const change = (groups: object) => alter({ name: 'odradek.queue.groups', value: JSON.stringify(groups) })
    const own = { workerPause: 'for:60000' }
    for (const group of ['a', 'paused']) await change({ [group]: own })

    const others = [
      {},
      { a: { workerPause: null } },
      { a: { ...own, concurrency: 1 } },
      { a: own, paused: { pause: null } }
    ]
    for (const groups of others) await assert.rejects(change(groups), DENIED)
    const { groups = [] } = await queue.limits()
    assert.deepEqual(
      groups.map(({ group, pause }) => `${group} ${pause?.by}`),
      ['paused operator', 'a worker']
    )
  }
)

scenario('only a worker may request a pause', async ({ alter, limit }) => {
  const others: Parameters<Scene['limit']>[0][] = [
    { TOPIC: ['READ'], GROUP: ['READ'] },
    { TOPIC: ['WRITE'], GROUP: ['READ'] },
    { TOPIC: ['READ', 'WRITE'], GROUP: ['DESCRIBE'] }
  ]
  for (const permissions of others) {
    await limit(permissions)
    await assert.rejects(alter(pauseFor(1000)), DENIED)
  }
})

/** Starts a worker whose first job asks for a pause. */
function workWithPause(cluster: SimulatedKafka, afterMs: number, before = () => {}) {
  const kafka = cluster.kafka({ logger: {} })
  const runs: unknown[] = []
  void kafka.queue('sms').work(({ value }) => {
    if (runs.push(value) > 1) return
    before()
    throw new RetryLater({ afterMs, pauseQueue: true })
  })
  return { runs, listHolds: () => kafka.health().waiting?.map(({ kind }) => kind) }
}

scenario('resume() ends a pause that was requested during an outage', async ({ cluster, queue }) => {
  const [broker] = cluster.brokers
  await queue.add('first')
  const { runs, listHolds } = workWithPause(cluster, 20 * DAY_MS, () => broker.kill())
  while (runs.length === 0) await cluster.sleep(100)
  await cluster.sleep(5000)
  assert.deepEqual(listHolds(), ['worker pause'])

  broker.start()
  await cluster.sleep(40_000)
  assert.equal((await queue.limits()).pause?.by, 'worker')
  assert.deepEqual(listHolds(), ['queue pause'])

  await queue.add('second')
  await queue.resume()
  await cluster.sleep(2000)
  assert.deepEqual([runs, listHolds()], [['first', 'second'], undefined])
})

scenario(
  'a worker that may not pause the queue pauses alone for the whole delay',
  async ({ cluster, queue, limit }) => {
    await queue.addMany([{ value: 'first' }, { value: 'second' }])
    await limit({ TOPIC: ['READ', 'DELETE', 'DESCRIBE_CONFIGS'], GROUP: ['READ', 'DESCRIBE_CONFIGS'] })
    const { runs, listHolds } = workWithPause(cluster, 60_000)
    while (runs.length === 0) await cluster.sleep(100)
    await cluster.sleep(59_500)
    assert.deepEqual([runs, listHolds()], [['first'], ['worker pause']])

    await cluster.sleep(2000)
    assert.deepEqual([runs.length, listHolds()], [3, undefined])
  }
)

scenario('a worker does not repeat a denied request for a pause', async ({ cluster, queue, limit }) => {
  await queue.add('first')
  await limit({ TOPIC: ['READ', 'DELETE', 'DESCRIBE_CONFIGS'], GROUP: ['READ', 'DESCRIBE_CONFIGS'] })
  const { runs, listHolds } = workWithPause(cluster, DAY_MS)
  while (runs.length === 0) await cluster.sleep(100)
  await cluster.sleep(1000)

  await limit({ TOPIC: ['ALL'], GROUP: ['ALL'] })
  await cluster.sleep(10_000)
  assert.deepEqual([(await queue.limits()).pause, listHolds()], [null, ['worker pause']])
})

scenario('a stored pause that is not confirmed does not return after resume()', async ({ cluster, queue, limit }) => {
  await queue.pause()
  await queue.addMany([{ value: 'first' }, { value: 'second' }])
  const { runs, listHolds } = workWithPause(cluster, DAY_MS)
  await cluster.sleep(1000)
  // The leader's confirmation needs DescribeConfigs.
  await queue.pause({ forMs: 3000 })
  await limit({ TOPIC: ['READ', 'WRITE'], GROUP: ['READ', 'DESCRIBE_CONFIGS'] })
  while (runs.length === 0) await cluster.sleep(100)
  await cluster.sleep(5000)
  assert.ok(listHolds()?.includes('worker pause'))

  await limit({ TOPIC: ['ALL'], GROUP: ['ALL'] })
  assert.equal((await queue.limits()).pause?.by, 'worker')
  await queue.resume()
  await cluster.sleep(40_000)
  assert.deepEqual([(await queue.limits()).pause, runs], [null, ['first', 'second']])
})

scenario('a pause that has ended leaves no setting', async ({ cluster, queue, alter }) => {
  await using kafka = cluster.kafka()
  const listStored = async () => {
    const [{ entries }] = (await kafka.admin().describeConfigs([{ type: 'TOPIC', name: 'sms.jobs' }])).values()
    const stored = [...entries.values()].filter(({ source }) => source === 'DYNAMIC_TOPIC_CONFIG')
    return stored.map(({ name }) => name).filter((name) => name.startsWith('odradek.queue.'))
  }

  await alter(pauseFor(1000))
  await queue.pause({ forMs: 40_000 })
  await cluster.sleep(35_000)
  assert.deepEqual(await listStored(), ['odradek.queue.pause'])
  await cluster.sleep(37_000)
  assert.deepEqual(await listStored(), [])

  await alter(pauseFor(60_000))
  await queue.pause()
  await queue.resume()
  assert.deepEqual(await listStored(), [])
})
