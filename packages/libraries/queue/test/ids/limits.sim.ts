// A full table of ids, and brokers without ids.
import assert from 'node:assert/strict'
import { Kafka, type Queue } from '@odradek/queue'
import { sweepSeeds } from '@odradek/testkit'
import { hostOf, PORT, SimCluster } from '../../../../../test/cluster/sim-cluster.ts'

type Delivery = { close(): void; constructor: new (...parameters: unknown[]) => Delivery }

/** Gives the queue's partition a leader with room for few entries. */
function scenario(
  title: string,
  body: (queue: Queue<string>, delivery: Delivery) => Promise<void>,
  capacity = 3
): void {
  sweepSeeds(title, { seeds: 1 }, async (sim) => {
    const settings = { 'share.coordinator.state.topic.num.partitions': '1' }
    const [broker] = (await SimCluster.start(sim, { brokers: 1, isCombined: true, settings })).brokers
    const kafka = new Kafka({ brokers: `${hostOf(1)}:${PORT}`, world: sim.node('client').world })
    const queue = kafka.queue<string>('sync')
    await sim.complete(queue.setUp())

    const partition = broker.server?.replicas.get('sync.jobs', 0) ?? assert.fail()
    const original = partition.clientLog as unknown as Delivery
    original.close()
    const delivery = new original.constructor(broker.node.world, partition, { groupsMax: capacity })
    Object.assign(partition, { clientLog: delivery })
    await sim.complete(body(queue, delivery))
  })
}

scenario('a full table refuses new ids, but not the other commands of their batch', async (queue) => {
  await queue.addMany(['a', 'b'].map((id) => ({ value: 'old', id })))
  await queue.schedule('c', 'old', { everyMs: 1e9 })

  const full = {
    code: 'INVALID_RECORD',
    reason: 'JOB_IDS_FULL',
    details: { queue: 'sync', id: 'd' },
    outcome: 'not-done'
  }
  await Promise.all([
    queue.add('new', { id: 'a', ifPending: 'replace' }),
    assert.rejects(queue.add('new', { id: 'd' }), full),
    queue.add('new', { id: 'b' }),
    queue.add('ordinary')
  ])
  await assert.rejects(queue.schedule('d', 'new', { everyMs: 1e9 }), full)
  await queue.schedule('c', 'new', { everyMs: 2e9 })
  const values = async () => (await queue.listWaiting()).map(({ customId, value }) => `${customId}:${value}`).sort()
  assert.deepEqual(await values(), ['a:new', 'b:old', 'undefined:ordinary'])

  await Promise.all([queue.cancel('b'), queue.add('new', { id: 'd' })])
  assert.deepEqual(await values(), ['a:new', 'd:new', 'undefined:ordinary'])
})

scenario('refused ids neither fail nor reorder the other calls', async (queue) => {
  await queue.addMany(['a', 'b', 'c'].map((id) => ({ value: 'old', id })))

  // The jobs fill several batches, which are in flight together.
  const large = 'x'.repeat(150_000)
  let isRunning = true
  const refuse = async () => {
    while (isRunning) await assert.rejects(queue.add('new', { id: 'd' }), { reason: 'JOB_IDS_FULL' })
  }
  const refusing = refuse()
  for (let round = 0; round < 3; round++) {
    await Promise.all([
      queue.add('earlier', { id: 'a', ifPending: 'replace' }),
      assert.rejects(queue.add('new', { id: 'e' }), { reason: 'JOB_IDS_FULL', outcome: 'not-done' }),
      queue.addMany(Array(10).fill({ value: large, id: 'b' })),
      queue.add('later', { id: 'a', ifPending: 'replace' }),
      queue.add('ordinary')
    ])
    assert.equal((await queue.get('a')).pending?.value, 'later')
  }
  for (let round = 0; round < 10; round++) await queue.add('ordinary')
  isRunning = false
  await refusing
  assert.equal((await queue.counts()).waiting, 3 + 13)
})

scenario('a refused addMany reports which jobs were stored', async (queue) => {
  const full = { reason: 'JOB_IDS_FULL' }
  const jobs = [{ id: 'a' }, {}, { id: 'b' }, { id: 'c' }, { id: 'd' }, {}, { id: 'a' }, { delayMs: 60_000 }]
  await queue.addMany(jobs.slice(0, 4).map((job) => ({ ...job, value: 'first' })))

  const outcomes = ['not-done', 'added', 'added', 'not-done']
  const adding = queue.addMany(jobs.slice(4).map((job) => ({ ...job, value: 'second' })))
  await assert.rejects(adding, { ...full, outcome: 'unknown', outcomes, message: /2 of 4 jobs were added/ })
  assert.deepEqual(await queue.counts(), { waiting: 5, active: 0, delayed: 0, failed: 0, isExact: true })

  // These fill several batches, so the first refusal arrives while others are on their way.
  const refused = Array.from({ length: 12 }, (_, n) => ({ value: 'x'.repeat(200_000), id: `new ${n}` }))
  for (const many of [refused, refused.map(({ value }, n) => ({ value, delayMs: 60_000 + 1000 * n }))]) {
    await assert.rejects(queue.addMany(many), { ...full, outcome: 'not-done', outcomes: Array(12).fill('not-done') })
  }
})

scenario('a leader without ids stores no command', async (queue, delivery) => {
  Object.assign(delivery, { releases: undefined })
  const unsupported = { code: 'UNSUPPORTED_VERSION', outcome: 'not-done' }
  await assert.rejects(queue.cancel('a'), unsupported)
  await assert.rejects(queue.add('v', { id: 'a' }), unsupported)
  await assert.rejects(queue.schedule('a', 'v', { everyMs: 1000 }), unsupported)
  assert.deepEqual([await queue.listWaiting(), await queue.listDelayed()], [[], []])
})

scenario(
  'neither one group nor a bulk locks the others out',
  async (queue) => {
    // At this capacity, the last 100 places are for groups with fewer than two jobs, and priorities have 50 more.
    const add = (length: number, options: object) => queue.addMany(Array(length).fill({ value: 'v', ...options }))
    const full = { reason: 'JOB_IDS_FULL' }
    await assert.rejects(add(450, { group: 'noisy' }), { ...full, details: { queue: 'sync', group: 'noisy' } })
    assert.equal((await queue.counts({ group: 'noisy' })).waiting, 400)
    await assert.rejects(add(1, { group: 'noisy', priority: 9 }), full)
    await add(2, { group: 'quiet' })

    await queue.addMany(Array.from({ length: 98 }, (_, at) => ({ value: 'v', id: String(at) })))
    await assert.rejects(add(1, { id: 'more' }), full)
    await add(50, { priority: 1 })
    await assert.rejects(add(1, { priority: 1 }), full)
  },
  500
)
