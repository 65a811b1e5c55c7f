// The model-based test of priorities and groups. Each round fills the queue while no worker runs, so that the model
// knows every pending job, and then empties it: with one handler to check the order, or with failures and limits.
// The last round has batches, and the operations on groups.
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import { RetryLater } from '@odradek/client'
import { type Job, Kafka, type Queue } from '@odradek/queue'
import { sweepSeeds } from '@odradek/testkit'
import { hostOf, PORT, SimCluster } from '../../../../../test/cluster/sim-cluster.ts'
import { TenantRound } from './tenant-round.ts'

const TOPIC = 'work.jobs'
const GROUPS = [undefined, 'a', 'a', 'b', 'c']
const ATTEMPTS = 2
const OVERTAKES_MAX = 9

interface Pending {
  readonly value: string
  readonly group: string | undefined
  readonly id: string | undefined
  /** The number of attempts that throw, in a round with failures. */
  readonly failures: number
  priority: number
}

const settings = {
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'default.replication.factor': '3',
  'broker.session.timeout.ms': '1500',
  'metadata.max.idle.interval.ms': '0'
}
const simulation = { network: { segmentBytes: [4096, 65_536] } } as const

sweepSeeds('jobs run in the order of their turns, and each ends one way', { seeds: 2, simulation }, async (sim) => {
  const cluster = await SimCluster.start(sim, { brokers: 3, isCombined: true, settings })
  await sim.complete(new Scenario(cluster).run())
})

class Scenario {
  readonly #cluster: SimCluster
  readonly #random: Prng
  readonly #kafka: Kafka
  readonly #queue: Queue<string>
  readonly #pending = new Map<string, Pending>()
  #jobCount = 0

  constructor(cluster: SimCluster) {
    const brokers = cluster.brokers.map(({ id }) => `${hostOf(id)}:${PORT}`)
    this.#cluster = cluster
    this.#random = cluster.sim.prng.fork('order')
    this.#kafka = new Kafka({ brokers, world: cluster.sim.node('client').world })
    this.#queue = this.#kafka.queue('work')
  }

  async run(): Promise<void> {
    await this.#queue.setUp()
    // Short segments make new leaders start from a list.
    const ops = [{ name: 'segment.ms', value: String(this.#random.pick([200, 1e9])) }]
    await this.#kafka.admin().incrementalAlterConfigs([{ type: 'TOPIC', name: TOPIC, ops }])

    await this.#fill()
    await this.#checkOrder()
    await this.#checkPositions()
    await this.#fill()
    await this.#checkEndings()
    await new TenantRound({
      kafka: this.#kafka,
      queue: this.#queue,
      random: this.#random,
      now: () => this.#cluster.sim.node('client').world.clock.monotonicMs(),
      sleep: (ms) => this.#sleep(ms),
      failOver: () => this.#failOver(),
      until: (isDone) => this.#until(isDone),
      observe: (check) => this.#observe(check)
    }).run()
  }

  async #fill(): Promise<void> {
    const random = this.#random
    for (let step = 0; step < 70; step++) {
      const [group, id] = [random.pick(GROUPS), random.pick([undefined, undefined, 'x', 'y'])]
      if (random.chance(0.03)) await this.#queue.trim()
      if (id === undefined || random.chance(0.85)) await this.#add(group, id)
      else {
        assert.equal(await this.#queue.cancel(id, { group }), this.#find(group, id) !== undefined)
        this.#pending.delete(this.#find(group, id)?.value ?? '')
      }
    }
    await this.#failOver()

    const listed = await this.#queue.listWaiting()
    assert.deepEqual(listed.map(({ value }) => value).sort(), [...this.#pending.keys()].sort())
    for (const job of listed) this.#identify(job)
    for (const group of ['a', 'b']) {
      const count = [...this.#pending.values()].filter((job) => job.group === group).length
      assert.equal((await this.#queue.counts({ group })).waiting, count)
      assert.equal((await this.#queue.get('x', { group })).pending?.value, this.#find(group, 'x')?.value)
    }
  }

  async #add(group: string | undefined, id: string | undefined): Promise<void> {
    const random = this.#random
    const priority = random.pick(group === undefined && id === undefined ? [2, 9] : [0, 0, 2, 5, 9])
    const ifPending = id === undefined ? undefined : random.pick(['keep', 'keep', 'replace', 'update'] as const)
    const job = { value: `job${this.#jobCount++}`, group, id, priority, failures: random.pick([0, 0, 1, ATTEMPTS]) }
    await this.#queue.add(job.value, { group, id, priority, ifPending })

    const existing = id === undefined ? undefined : this.#find(group, id)
    if (existing !== undefined && ifPending === 'keep') existing.priority = Math.max(existing.priority, priority)
    else {
      this.#pending.delete(existing?.value ?? '')
      this.#pending.set(job.value, job)
    }
  }

  #find(group: string | undefined, id: string): Pending | undefined {
    return this.#pending.values().find((job) => job.group === group && job.id === id)
  }

  #identify({ value, customId, group, priority = 0 }: Pick<Job<unknown>, 'value' | 'customId' | 'group' | 'priority'>) {
    const job = this.#pending.get(String(value)) ?? assert.fail(`${value} was cancelled, replaced or dropped`)
    assert.deepEqual([customId, group, priority], [job.id, job.group, job.priority], job.value)
    return job
  }

  async #checkOrder(): Promise<void> {
    const runs: Job<string>[] = []
    await this.#drain(1, async (job) => {
      runs.push(job)
      await this.#sleep(20)
    })

    let overtakes = 0
    const lastTurns = new Map<string, number>()
    const lastTurn = ({ priority, group }: Pending) => lastTurns.get(`${priority} ${group}`) ?? -1
    for (const [turn, run] of runs.entries()) {
      const job = this.#identify(run)
      const waiting = [...this.#pending.values()]
      const priorities = new Set(waiting.map(({ priority }) => priority))
      const isHighest = job.priority === Math.max(...priorities)
      assert.equal(isHighest, priorities.size === 1 || overtakes < OVERTAKES_MAX, `the priority of turn ${turn}`)
      overtakes = isHighest && priorities.size > 1 ? overtakes + 1 : 0

      const rivals = waiting.filter(({ priority }) => priority === job.priority)
      assert.equal(lastTurn(job), Math.min(...rivals.map(lastTurn)), `the group of turn ${turn}`)
      lastTurns.set(`${job.priority} ${job.group}`, turn)
      this.#pending.delete(job.value)
    }
    assert.deepEqual([...this.#pending.keys()], [])
  }

  /** The first jobs of a group fail or are postponed, and become due in any order while no worker runs. */
  async #checkPositions(): Promise<void> {
    const random = this.#random
    const queue = this.#queue
    const ids = Array.from({ length: 12 }, (_, at) => `page${at}`)
    await queue.addMany(ids.map((id) => ({ value: id, id, group: 'a' })))

    const thrown = new Map<string, Error>()
    const stop = new AbortController()
    const handle = ({ value }: Job<string>) => {
      const isPostponed = thrown.size % 2 === 0
      thrown.set(value, isPostponed ? new RetryLater({ afterMs: random.between(2000, 4000) }) : new Error('again'))
      if (thrown.size === 5) stop.abort()
      throw thrown.get(value)
    }
    await queue.setLimits({ concurrencyPerGroup: 1 })
    await queue.work(handle, { attempts: ATTEMPTS, backoff: { initialMs: 3000 }, signal: stop.signal })
    if (random.chance(0.5)) await queue.trim()
    await this.#failOver()
    await this.#sleep(4000)

    // Only a postponed job is replaced. Each replacement is the newest job of the group.
    const replaced = [random.pick(['page0', 'page2', 'page4']), random.pick(['page1', 'page3'])]
    for (const id of replaced) await queue.add(`new ${id}`, { id, group: 'a', ifPending: 'replace' })
    const retries = [...thrown.keys()].filter((id) => id !== replaced[0])
    const others = [...ids.filter((id) => !thrown.has(id)), ...replaced.map((id) => `new ${id}`)]

    const runs: string[] = []
    await this.#drain(1, async ({ value }) => void runs.push(value))
    assert.deepEqual(runs.toSorted(), [...retries, ...others].sort())
    // The last worker may have returned a job that was already released.
    if (runs[0] === others[0]) for (const list of [runs, others]) list.shift()
    const alternating = others.flatMap((other, at) => (at < retries.length ? [retries[at], other] : other))
    assert.deepEqual(runs, alternating)
  }

  async #checkEndings(): Promise<void> {
    const limit = this.#random.pick([1, 2])
    await this.#queue.setLimits({ concurrencyPerGroup: limit })
    const running = new Set<Pending>()
    const completed = new Set<string>()
    let runsUntilFault = this.#random.between(5, 40)
    let failingOver: Promise<void> | undefined

    await this.#drain(8, async (run, attempt) => {
      const job = this.#observe(() => this.#identify(run))
      running.add(job)
      const count = [...running].filter(({ group }) => group !== undefined && group === job.group).length
      this.#observe(() => assert.ok(count <= limit, `${count} jobs of the group ${job.group} run`))
      if (--runsUntilFault === 0) failingOver = this.#failOver()

      await this.#sleep(100)
      running.delete(job)
      if (attempt <= job.failures) throw new Error('try again')
      completed.add(job.value)
    })
    await failingOver

    const failed = (await this.#queue.listFailed()).map((job) => this.#identify(job).value)
    assert.deepEqual([...completed, ...failed].sort(), [...this.#pending.keys()].sort())
  }

  /** An error in a handler would only fail its job. */
  #observe<T>(check: () => T): T {
    try {
      return check()
    } catch (error) {
      this.#cluster.sim.fail(error)
      throw error
    }
  }

  async #drain(concurrency: number, handle: (job: Job<string>, attempt: number) => Promise<void>): Promise<void> {
    const stop = new AbortController()
    const options = { concurrency, attempts: ATTEMPTS, backoff: { initialMs: 100 }, signal: stop.signal }
    const working = this.#queue.work((job, { attempt }) => handle(job, attempt), options)
    await this.#until(async () => {
      const { waiting, active, delayed } = await this.#queue.counts()
      return waiting + active + delayed === 0
    })
    stop.abort()
    await working
  }

  async #failOver(): Promise<void> {
    const cluster = this.#cluster
    const leader = cluster.brokers.find(({ id }) => id === cluster.image.partition(TOPIC, 0)?.leader) ?? assert.fail()
    leader.node.kill()
    await this.#sleep(2500)
    leader.boot(leader.node.restart())
    await this.#until(() => cluster.isInSync && leader.isUp)
  }

  async #until(isDone: () => boolean | Promise<boolean>): Promise<void> {
    for (let round = 0; !(await isDone()); round++) {
      assert.ok(round < 150, 'the queue is stuck')
      await this.#sleep(800)
    }
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#cluster.sim.at(ms, 'sleep', resolve))
  }
}
