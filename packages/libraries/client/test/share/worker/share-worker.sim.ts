// The workers of a share group on three simulated brokers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { backoff, type ConsumerRecord, Kafka, retryTopics } from '@odradek/client'
import { simulate, testSeeds } from '@odradek/testkit'
import type { Logger } from '@odradek/world'
import type { Simulation } from '@odradek/world/sim'
import { PORT, SimCluster } from '../../../../../../test/cluster/sim-cluster.ts'
import {
  withoutSupportReports,
  withoutWorkerExtensions
} from '../../../../../../test/cluster/without-worker-extensions.ts'
import { type Environment, numbered, scenarios, Workplace } from './share-worker-scenarios.ts'

const settings = {
  'default.replication.factor': '3',
  'offsets.topic.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1'
}

function environment(sim: Simulation, cluster: SimCluster, isApache: boolean, oldHosts?: string[]): Environment {
  const brokers = cluster.brokers.map(({ node }) => `${node.name}:${PORT}`)
  let processes = 0
  return {
    isApache,
    spawn(warn) {
      const node = sim.node(`client-${++processes}`)
      const logger: Logger = { isEnabled: (level) => level === 'WARN', log: (_level, _name, message) => warn(message) }
      const own = oldHosts ? withoutSupportReports(node.world, oldHosts) : node.world
      const world = isApache ? withoutWorkerExtensions(own) : own
      return {
        kafka: new Kafka({ brokers, world: { ...world, logger } }),
        kill: () => node.kill()
      }
    },
    sleep: (ms) => new Promise((resolve) => void sim.at(ms, 'sleep', resolve)),
    now: () => Math.floor(sim.startMs + sim.nowMs)
  }
}

function simulated(
  name: string,
  scenario: (place: Workplace, cluster: SimCluster) => Promise<void>,
  isApache = false
): void {
  for (const seed of testSeeds(1, { isFixed: true })) {
    test(`${name} (seed ${seed})`, async () => {
      await simulate({ seed }, async (sim) => {
        const cluster = await SimCluster.start(sim, { brokers: 3, settings })
        await sim.complete(scenario(new Workplace(environment(sim, cluster, isApache), 'jobs'), cluster))
      })
    })
  }
}

for (const [name, scenario] of Object.entries(scenarios)) simulated(name, scenario)

simulated(
  'of many workers that find the jobs of a dead one at once, one runs each',
  async (place) => {
    await place.create(1, { 'share.partition.max.record.locks': 100 })
    await place.add([...numbered(10, 'long'), ...numbered(200)])
    const dying = place.work((value) => value.startsWith('long') && new Promise(() => {}), { concurrency: 12 })
    await place.untilDone(numbered(200))
    await place.env.sleep(1000)
    dying.kill()
    await place.env.sleep(60_000)

    for (let worker = 0; worker < 4; worker++) place.work(() => place.env.sleep(15_000), { concurrency: 4 })
    await place.untilDone(numbered(10, 'long'))
    await place.env.sleep(40_000)
    assert.equal(place.done.length, 210)
  },
  true
)

simulated(
  'a late claim does not bring back a job that its winner finishes at once',
  async (place) => {
    await place.create(1, { 'share.partition.max.record.locks': 100 })
    await place.add([...numbered(90, 'long'), ...numbered(200)])
    const dying = place.work((value) => value.startsWith('long') && new Promise(() => {}), { concurrency: 100 })
    await place.untilDone(numbered(200))
    await place.env.sleep(1000)
    dying.kill()
    await place.env.sleep(60_000)

    for (let worker = 0; worker < 6; worker++) place.work(() => {}, { concurrency: 2 })
    await place.untilDone(numbered(90, 'long'))
    await place.env.sleep(40_000)
    assert.equal(place.done.length, 290)
  },
  true
)

simulated(
  'a worker that cannot park a long job reports why its partition is blocked',
  async (place) => {
    await place.create(1, { 'share.partition.max.record.locks': 100 })
    await place.kafka.admin().createTopics(['jobs.set-aside'])
    await place.add(['long', ...numbered(200)])
    place.work((value) => value === 'long' && place.env.sleep(20_000), { concurrency: 2 })

    await place.untilDone(['long', ...numbered(200)])
    assert.ok(place.done.indexOf('long') <= 100, 'a topic with retention takes no job')
    assert.match(place.warnings.join(), /held up by the job jobs-0 at offset 0.*share.partition.max.record.locks/)
  },
  true
)

simulated('a free handler takes its next job at once, whichever broker has it', async (place) => {
  await place.create(6)
  const starts: number[] = []
  place.work(() => starts.push(place.env.now()) && place.env.sleep(300))
  await place.add(numbered(21), { partition: 1 })
  await place.untilDone(numbered(21))

  // Simulated disks and networks stall now and then, so the median counts.
  const gaps = starts
    .slice(1)
    .map((startMs, at) => startMs - starts[at] - 300)
    .sort((a, b) => a - b)
  assert.ok(gaps[10] < 30, `the handler was idle for ${gaps} ms`)
})

simulated(
  'without a dead letter topic, jobs that kill their workers are kept in a topic of their own',
  async (place) => {
    await place.create(3)
    await place.add(numbered(600).toSpliced(300, 0, 'killer-1').toSpliced(320, 0, 'killer-2'))

    const supervise = (): void => {
      const worker = place.work(
        (value) => {
          if (!value.startsWith('killer')) return
          worker.kill()
          supervise()
        },
        { concurrency: 10 }
      )
    }
    supervise()
    supervise()

    await place.untilDone(numbered(600))
    const kept = await place.letters(2, 'jobs.unfinished')
    assert.ok(kept.every(({ value }) => String(value).startsWith('killer')))
  }
)

simulated('a group that forbids renewals runs each job once', async (place) => {
  await place.create(1, { 'share.renew.acknowledge.enable': 'false' })
  await place.add(numbered(3))
  place.work(() => place.env.sleep(20_000))

  await place.untilDone(numbered(3))
  assert.deepEqual(place.done, numbered(3))
})

simulated('a running job whose leader restarts continues under a new lock', async (place, { brokers }) => {
  await place.create(3)
  await place.add(numbered(9))
  let starts = 0
  place.work(() => ++starts && place.env.sleep(20_000), { concurrency: 12 })
  await place.until('all jobs run', () => starts === 9)

  brokers[0].restartCleanly(500)
  await place.env.sleep(60_000)
  assert.equal(place.done.length, 9)
  assert.equal(starts, 9)
})

simulated('a job that kills its workers spares neighbours that wait for their retry', async (place) => {
  await place.create(1)
  await place.add([...numbered(3), 'killer'])

  const supervise = (): void => {
    const worker = place.work(
      (value, { attempt }) => {
        if (value === 'killer') {
          worker.kill()
          supervise()
        } else if (attempt === 1) throw new Error('not yet')
      },
      { retry: backoff(3, { initialMs: 70_000 }), deadLetter: place.deadLetter }
    )
  }
  supervise()

  await place.untilDone(numbered(3))
})

simulated('a job that waits for a retry in its last run outlives a crash by a new job', async (place) => {
  await place.create(1)
  await place.add(['unlucky'])

  // The first job loses three deliveries, and fails in its fourth. The second kills that worker.
  let crashes = 0
  const supervise = (): void => {
    const worker = place.work(
      (value) => {
        if (crashes < 3 || (crashes === 3 && value === 'new')) {
          crashes++
          worker.kill()
          supervise()
        } else if (crashes === 3) {
          void place.add(['new'])
          throw new Error('not yet')
        }
      },
      { retry: backoff(3, { initialMs: 70_000 }), deadLetter: place.deadLetter }
    )
  }
  supervise()

  await place.untilDone(['new', 'unlucky'])
})

simulated('a handler of a plain run that changes its bytes changes no retry and no dead letter', async (place) => {
  await place.create(1)
  await place.kafka.producer().send(place.name, { key: 'k', value: 'v', headers: { trace: 't' } })

  const seen: string[] = []
  const records = new Set<ConsumerRecord>()
  const describe = (record: ConsumerRecord) => `${record.key} ${record.value} ${record.header('trace')}`
  void place.kafka.consumer({ groupId: 'plain', autoOffsetReset: 'earliest' }).run(
    place.name,
    (record) => {
      seen.push(describe(record))
      records.add(record)
      for (const bytes of [record.key, record.value, record.header('trace')]) bytes?.fill('x')
      throw new Error('no database')
    },
    { retry: backoff(1), deadLetter: place.deadLetter }
  )

  const [letter] = await place.letters(1)
  assert.deepEqual([...seen, describe(letter)], Array(3).fill('k v t'))
  assert.equal(records.size, 1, 'each attempt gets the same object')
})

simulated('a handler that blocks its process for longer than a lock lasts runs once', async (place, { sim }) => {
  await place.create(1)
  await place.add(['blocking', 'next'])
  const block = () => {
    const node = sim.node('client-2')
    node.suspend()
    sim.at(40_000, 'the handler returns', () => node.resume())
  }

  place.work((value) => value === 'blocking' && block(), { deadLetter: place.deadLetter })
  await place.env.sleep(130_000)
  assert.deepEqual(place.done, ['blocking', 'next'])
})

simulated('a deployment with fewer retry topics finishes the records that wait in the others', async (place) => {
  await place.create(1)
  await place.add(['job'])
  const withDelays = (...delaysMs: number[]) => ({ retry: retryTopics({ delaysMs, create: true }) })
  const failing = place.work(() => Promise.reject(new Error('a bug')), withDelays(50, 4000))
  await place.until('it waits', () => place.warnings.some((line) => line.includes('is in jobs.retry.2 now')))
  await failing.stop()

  const values: unknown[] = []
  void place.kafka
    .shareConsumer({ groupId: place.name })
    .run(place.jobs, ({ value }) => values.push(value), withDelays(50))
  await place.until('it runs', () => values.length > 0)
  assert.deepEqual(values, ['job'], 'the record is read with the serde of its topic')
})

/** The group has no `share.auto.offset.reset`. */
async function startWithRetryTopics(place: Workplace) {
  await place.kafka.admin().createTopics([{ name: place.name, numPartitions: 1 }])
  await place.add(['job'])
  let calls = 0
  const retry = retryTopics({ delaysMs: [50], create: true })
  return place.work(() => ++calls === 1 && Promise.reject(new Error('a bug')), { retry })
}

simulated('retry topics need no setting of the group', async (place) => {
  const { ended } = await startWithRetryTopics(place)
  await Promise.race([ended, place.untilDone(['job'])])
  assert.deepEqual(place.done, ['job'])
})

test('retry topics are refused for a group without a setting if one broker would start it at the end', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const cluster = await SimCluster.start(sim, { brokers: 3, settings })
    const place = new Workplace(environment(sim, cluster, false, [cluster.brokers[2].node.name]), 'jobs')
    const running = startWithRetryTopics(place).then(({ ended }) => Promise.race([ended, place.untilDone(['job'])]))
    await sim.complete(assert.rejects(running, /share.auto.offset.reset=earliest/))
  })
})

simulated('a retry topic keeps a record for longer than its delay, or the run ends', async (place) => {
  const DAY_MS = 86_400_000
  await place.create(1)
  await place.add(['job'])
  const withDelay = (days: number) => ({ retry: retryTopics({ delaysMs: [days * DAY_MS], create: true }) })
  const fail = () => Promise.reject(new Error('a bug'))

  const first = place.work(fail, withDelay(10))
  await place.until('it waits', () => place.warnings.some((line) => line.includes('is in jobs.retry.1 now')))
  await first.stop()
  const [{ entries }] = (await place.kafka.admin().describeConfigs([{ type: 'TOPIC', name: 'jobs.retry.1' }])).values()
  assert.equal(Number(entries.get('retention.ms')?.value), 17 * DAY_MS)

  await place.add(['other'])
  await assert.rejects(place.work(fail, withDelay(20)).ended, /raise retention.ms of jobs.retry.1/)
})

for (const isApache of [false, true]) {
  const limitMs = isApache ? 48_000 : 2000
  simulated(
    `jobs in backoff wait ${limitMs} ms at most after a crash${isApache ? ' on Apache Kafka' : ''}`,
    async (place) => {
      await place.create(1, { 'share.partition.max.record.locks': 100 })
      await place.add(numbered(80))
      const retry = backoff(1, { initialMs: 3_600_000 })
      if (isApache) await place.add(numbered(100, 'good'))
      const dying = place.work((value) => value.startsWith('job') && Promise.reject(new Error('a bug')), { retry })
      await place.env.sleep(14_000)
      place.work(() => {}, { concurrency: 80 })
      await place.env.sleep(1000)

      const killedMs = place.env.now()
      dying.kill()
      await place.untilDone(numbered(80))
      const waitedMs = place.env.now() - killedMs
      assert.ok(waitedMs < limitMs, `${waitedMs} ms`)
    },
    isApache
  )
}

simulated(
  'a worker whose connections are reset keeps its parked jobs, which have all replicas',
  async (place, cluster) => {
    await place.create(1, { 'share.partition.max.record.locks': 100 })
    await place.add([...numbered(80), ...numbered(40, 'filler')])
    const retry = backoff(1, { initialMs: 3_600_000 })
    place.work((value) => (value.startsWith('job') ? Promise.reject(new Error('a bug')) : 'accept'), { retry })
    await place.env.sleep(14_000)
    assert.equal(cluster.image.partition('jobs.set-aside', 0)?.replicas.length, 3)
    place.work(() => {})

    for (const { node } of cluster.brokers) cluster.sim.network.resetConnections(node.name, 'client-2')
    await place.env.sleep(30_000)
    assert.deepEqual(place.done, [])
  },
  true
)

simulated(
  'a consumer that stops early leaves an offset for the partitions of slower brokers too',
  async (place, cluster) => {
    await place.create(3)
    for (const partition of [0, 1, 2]) await place.add(['job'], { partition })
    const admin = place.kafka.admin()
    const consumer = place.kafka.consumer({ groupId: 'plain', autoOffsetReset: 'earliest' })
    await consumer.committed([{ topic: 'jobs', partition: 0 }])

    const coordinatorId = cluster.image.partition('__consumer_offsets', 0)?.leader
    const slow = cluster.brokers.find(({ id }) => id !== coordinatorId) ?? assert.fail()
    const onAssigned = () => {
      slow.node.suspend()
      cluster.sim.at(600, 'a broker goes on', () => slow.node.resume())
    }
    for await (const _ of consumer.stream(place.jobs, { listener: { onAssigned } })) break

    const [{ offsets }] = (await admin.listConsumerGroupOffsets(['plain'])).values()
    assert.equal(offsets.size, 3)
  }
)

simulated('a plain run retries a record that its handler has frozen', async (place) => {
  await place.create(1)
  await place.add(['job'])
  const consumer = place.kafka.consumer({ groupId: 'plain', autoOffsetReset: 'earliest' })
  void consumer.run(
    place.jobs,
    (record, { attempt }) => {
      Object.freeze(record)
      if (attempt === 1) throw new Error('no database')
      place.done.push(String(record.value))
    },
    { retry: backoff(1) }
  )
  await place.untilDone(['job'])
})

simulated('a transaction whose consumer unsubscribes is aborted, because it has no offsets', async (place) => {
  await place.create(1)
  await place.add(['job'])
  const consumer = place.kafka.consumer({ groupId: 'plain', autoOffsetReset: 'earliest', enableAutoCommit: false })
  consumer.subscribe(place.name)

  const transforming = place.kafka.transaction(consumer, () => consumer.unsubscribe(), { timeoutMs: 30_000 })
  await assert.rejects(transforming, /gave up jobs-0 during the transaction/)
})

simulated('a kill costs slow jobs no more deliveries than the worker has handlers', async (place) => {
  await place.create(6)
  await place.add(numbered(60))
  const worker = place.work(() => place.env.sleep(300), { concurrency: 4 })
  await place.until('some jobs are done', () => place.done.length >= 12)
  await place.env.sleep(150)
  worker.kill()

  let repeated = 0
  place.work((_, { deliveryCount }) => deliveryCount !== 1 && repeated++)
  await place.untilDone(numbered(60))
  assert.ok(repeated <= 4, `${repeated} jobs came again`)
})

simulated(
  'every job ends done or kept, through stops, kills, outages and restarts of brokers',
  async (place, { sim, brokers }) => {
    const random = createPrng(sim.seed)
    await place.create(4)
    const added: string[] = []
    const kept: string[] = []
    let outageEndMs = 0

    const handler = async (value: string): Promise<void> => {
      if (value.startsWith('slow')) await place.env.sleep(random.below(2000))
      if (value.startsWith('bad') || place.env.now() < outageEndMs) throw new Error('no database')
    }
    const start = () =>
      place.work(handler, { concurrency: random.pick([1, 3, 20]), retry: backoff(6), deadLetter: place.deadLetter })
    const workers = [start(), start()]
    const reader = place.kafka.consumer({ groupId: 'audit', autoOffsetReset: 'earliest' })
    void reader.run(place.deadLetter, ({ value }) => kept.push(String(value)))

    for (let step = 0; step < 20; step++) {
      const kind = random.pick(['quick', 'slow', 'bad'])
      const values = numbered(kind === 'quick' ? 100 : 5, `${kind}-${step}`)
      await place.add(values)
      added.push(...values)
      await place.env.sleep(random.pick([2, 20, 1000]))

      const event = random.pick(['stop', 'kill', 'outage', 'restart'])
      if (event === 'outage') outageEndMs = place.env.now() + 2000
      else if (event === 'stop' || event === 'kill') {
        await workers.shift()?.[event]()
        workers.push(start())
      } else if (brokers.every(({ isUp }) => isUp)) random.pick(brokers).restartCleanly(500)
    }

    await place.until('every job is accounted for', () => new Set([...place.done, ...kept]).size === added.length)
    assert.ok(place.done.length > kept.filter((value) => !value.startsWith('bad')).length, 'most good jobs are done')
  }
)

test('backoff and retryTopics reject an unknown option, and backoff an invalid delay', () => {
  const delayed = { maxMs: 1, delay: 5000 }
  const misspelled = { delaysMs: [1], creat: true }
  assert.throws(() => backoff(3, delayed), { code: 'INVALID_CONFIG' })
  assert.throws(() => retryTopics(misspelled), { code: 'INVALID_CONFIG' })

  for (const name of ['initialMs', 'maxMs']) {
    for (const wrong of [Number.NaN, -1, '', '5s', Temporal.Duration.from({ seconds: -1 })]) {
      assert.throws(() => backoff(3, { [name]: wrong }), { code: 'INVALID_CONFIG', message: new RegExp(name) })
    }
  }
  for (const delay of [500, Temporal.Duration.from({ seconds: 1 })]) {
    assert.throws(() => backoff(3, delay as never), { code: 'INVALID_CONFIG', message: /initialMs/ })
  }
  assert.equal(backoff(3, { initialMs: '250', maxMs: null } as never).delayMs(2), 250)
  assert.equal(backoff(3, { initialMs: 60_000 }).delayMs(2), 60_000)
})
