// A delayed job is stored only by a leader that holds it for the whole delay, whatever has changed since the last check.
import assert from 'node:assert/strict'
import { ApiKey, DescribeConfigsResponse, ProduceRequest } from '@odradek/protocol'
import type { Queue } from '@odradek/queue'
import { type Application, scenariosOn } from '../../packages/libraries/client/test/support/application.ts'
import { withoutDelayConditions } from '../cluster/without-worker-extensions.ts'

const scenario = scenariosOn({ settings: { 'share.coordinator.state.topic.num.partitions': '1' } })
const JOBS = { type: 'TOPIC', name: 'mail.jobs' } as const
const HOUR_MS = 3_600_000
const LATER = { delayMs: HOUR_MS }
const TWO_BROKERS = { brokerCount: 2, replicas: { [JOBS.name]: [[1, 2]] } }

function disableDelays({ cluster }: Application) {
  const ops = [{ name: 'odradek.deliver.at.enable', value: 'false' }]
  return cluster.admin.incrementalAlterConfigs([{ ...JOBS, ops }])
}

/** Returns a queue whose next delayed job relies on a recent check. */
async function openQueue({ kafka }: Pick<Application, 'kafka'>): Promise<Queue<string>> {
  const queue = kafka.queue<string>('mail')
  for (const value of ['first', 'second']) await queue.add(value, LATER)
  return queue
}

async function listDelayed(queue: Queue<string>): Promise<unknown[]> {
  return (await queue.listDelayed()).map(({ value }) => value).slice(2)
}

for (const isTransactional of [false, true]) {
  scenario(
    `jobs are held if delays are disabled after their check (transaction: ${isTransactional})`,
    async (application) => {
      const queue = await openQueue(application)
      await using producer = application.kafka.producer({ transactionalId: 'shop' })
      const addAll = (value: string) => {
        const jobs = [
          { value, ...LATER },
          { value, ...LATER }
        ]
        return isTransactional
          ? producer.transaction((transaction) => queue.addMany(jobs, { transaction }))
          : queue.addMany(jobs)
      }
      await addAll('before')

      void application.cluster.before('Produce', () => disableDelays(application))
      await addAll('after')
      await application.cluster.sleep(100)
      assert.deepEqual(await listDelayed(queue), ['before', 'before', 'after', 'after'])
    }
  )
}

scenario('jobs that are sent behind a refused one are stored once, in their order', async (application) => {
  const queue = await openQueue(application)
  await queue.add('plain')
  await application.cluster.admin.deleteTopics([JOBS.name])
  await application.cluster.admin.createTopics([{ name: JOBS.name, configs: { 'retention.ms': '-1' } }])

  await Promise.all([
    queue.add('delayed', LATER),
    queue.add('a'),
    application.cluster.sleep(1).then(() => queue.add('b'))
  ])
  assert.deepEqual(
    (await queue.listDelayed()).map(({ value }) => value),
    ['delayed']
  )
  assert.deepEqual(
    (await queue.listWaiting()).map(({ value }) => value),
    ['a', 'b']
  )
})

for (const stepMs of [-HOUR_MS, -100, HOUR_MS]) {
  for (const id of [undefined, 'a']) {
    scenario(`a delay stays the same after the clock has stepped by ${stepMs} ms (id: ${id})`, async (application) => {
      const queue = await openQueue(application)
      await queue.add('before', { id, delayMs: 2 * HOUR_MS })
      const { clock } = application.machine.world
      const dueMs = clock.now() + 10 * HOUR_MS

      application.cluster.sim.node('application').clockOffsetMs = stepMs
      await queue.add('after', { id, ...(id && { ifPending: 'replace' }), delayMs: 10 * HOUR_MS })
      const added = (await queue.listDelayed()).filter(({ value }) => value === 'after')
      assert.equal(added.length, 1)
      assert.ok(Math.abs(added[0].deliverAt - dueMs) < 10, `${added[0].deliverAt - dueMs} ms late`)
    })
  }
}

scenario('each job of a list is added once after the clock has stepped', async (application) => {
  const queue = await openQueue(application)
  application.cluster.sim.node('application').clockOffsetMs = -2 * HOUR_MS
  await queue.addMany([{ value: 'now' }, { value: 'later', ...LATER }])
  assert.deepEqual(await listDelayed(queue), ['later'])
  assert.equal((await queue.counts()).waiting, 1)
})

scenario('a slow request is sent again without an error or a duplicate', async (application) => {
  const queue = await openQueue(application)
  void application.cluster.before('Produce', () => application.cluster.sleep(200))
  await queue.add('slow', LATER)
  assert.deepEqual(await listDelayed(queue), ['slow'])
})

scenario('a job whose response is lost is added once, although the next clock reading is slow', async (application) => {
  const { cluster } = application
  cluster.sim.node('application').clockOffsetMs = 2000
  const queue = await openQueue(application)
  cluster.inject('Produce', { close: 'after', times: 1 })
  cluster.inject('DescribeConfigs', { delayMs: 100 })
  await queue.add('lost', LATER)
  assert.deepEqual(await listDelayed(queue), ['lost'])
})

scenario(
  'a job is added once if its leader fails, and the clock of the next leader differs a little',
  async (application) => {
    const { cluster } = application
    const queue = await openQueue(application)
    void cluster.before('Produce', () => {
      cluster.sim.node('broker-2').kill()
      cluster.sim.node('broker-1').clockOffsetMs = 100
    })
    await queue.add('moved', LATER)
    assert.deepEqual(await listDelayed(queue), ['moved'])
  },
  { brokerCount: 2, replicas: { [JOBS.name]: [[2, 1]] } }
)

for (const [machine, stepMs] of [
  ['application', -100],
  ['broker-1', HOUR_MS]
] as const) {
  scenario(`a lost request is not repeated after the clock of ${machine} has stepped`, async (application) => {
    const queue = await openQueue(application)
    application.cluster.sim.node(machine).clockOffsetMs = stepMs
    application.cluster.inject('Produce', { close: 'before', times: 1 })
    await assert.rejects(queue.add('early', { delayMs: 2 * HOUR_MS }), { code: 'INVALID_TIMESTAMP' })
    assert.ok(!(await queue.listDelayed()).some(({ value }) => value === 'early'))
  })
}

scenario(
  'a job is held after the leadership has moved to a broker that checks nothing',
  async (application) => {
    await using kafka = application.cluster.connect(withoutDelayConditions(application.machine.world, ['broker-2']))
    const queue = await openQueue({ kafka })
    await application.moveLeader({ topic: JOBS.name, partition: 0 }, 2)
    for (const value of ['a', 'b']) {
      await disableDelays(application)
      await application.cluster.sleep(100)
      await queue.add(value, LATER)
    }
    assert.deepEqual(await listDelayed(queue), ['a', 'b'])
  },
  TWO_BROKERS
)

scenario(
  'no delayed job is sent to a leader that runs Apache Kafka',
  async (application) => {
    const { wire } = application
    const queue = await openQueue(application)
    const asApache = <T>(response: T, { host }: { host: string }) =>
      host === 'broker-2' ? { ...response, unknownTaggedFields: [] } : undefined
    wire.rewrite(DescribeConfigsResponse, asApache)
    await application.moveLeader({ topic: JOBS.name, partition: 0 }, 2)

    const refusal = { code: 'UNSUPPORTED_VERSION', message: /Apache Kafka would run the job at once/ }
    await assert.rejects(queue.add('one', LATER), refusal)
    await assert.rejects(
      queue.addMany([
        { value: 'a', ...LATER },
        { value: 'b', ...LATER }
      ]),
      refusal
    )
    assert.deepEqual(wire.sent(ProduceRequest, 'broker-2'), [])
    await queue.add('plain')
  },
  TWO_BROKERS
)

scenario('without DescribeConfigs, a producer warns once if the leader is too old to check', async (application) => {
  application.wire.limitVersions({ [ApiKey.PRODUCE]: 8 })
  application.cluster.inject('DescribeConfigs', { error: 'TOPIC_AUTHORIZATION_FAILED' })
  const producer = application.kafka.producer()
  const later = { value: 'later', headers: { deliverAt: String(Date.UTC(2100, 0)) } }
  for (const offset of [0, 1]) assert.equal((await producer.send('plain', later)).offset, offset)
  assert.equal(application.machine.warnings.length, 1)
})
