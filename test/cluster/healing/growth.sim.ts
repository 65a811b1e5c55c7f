// A cluster grows from one node and shrinks again under load, with kills and full disks. No acknowledged record is lost,
// and whenever the doctor reports no problem, every record is on two disks. At the end, one of three nodes is destroyed.
import assert from 'node:assert/strict'
import { GROUP_METADATA_TOPIC } from '@odradek/base'
import { growthProperties } from '@odradek/config'
import { examineCluster } from '@odradek/operations'
import { planRemoval, planReplicationFactor } from '@odradek/operations/tasks'
import { sweepSeeds } from '@odradek/testkit'
import { Site } from '../../../packages/services/operations/test/support/site.ts'
import { SimCluster, TOPIC } from '../sim-cluster.ts'

const settings = {
  ...growthProperties(new Map()),
  'offsets.topic.num.partitions': '1',
  'offsets.topic.replication.factor': '1',
  'odradek.move.bytes.per.second': '50000',
  'replica.fetch.max.bytes': '20000'
}
const FOLLOWING = [TOPIC, 'automatic']
/** Its factor is chosen, so only the doctor's advice protects it. */
const CHOSEN = 'chosen'
const TOPICS = [...FOLLOWING, CHOSEN]
const STEPS = 5
const BACKLOG_KILOBYTES = 600

/** A new node's disk has room, is too small from the start, or fills while replicas are copied to it. */
type Disk = 'free' | 'full' | 'filling'

class Model {
  /** The nodes whose disks have been too small since they joined. */
  readonly full = new Set<number>()
  readonly #site: Site
  readonly #hasVoters: boolean
  /** The ids of the cluster's nodes. */
  readonly #nodes = [1]
  readonly #acknowledged = new Map(TOPICS.map((topic) => [topic, new Map<number, string>()]))
  #isLoading = true
  #committed = 0

  constructor(site: Site, { hasVoters }: { hasVoters: boolean }) {
    this.#hasVoters = hasVoters
    this.#site = site
  }

  async run(): Promise<void> {
    const site = this.#site
    const random = site.cluster.sim.prng.fork('steps')
    if (this.#hasVoters) await site.makeDynamic()
    await site.clients.admin.createTopics([{ name: CHOSEN, replicationFactor: 1 }])
    await site.fill(BACKLOG_KILOBYTES)
    const load = this.#load()
    await site.pass(2000)

    await this.#join(random.pick<Disk>(['free', 'full', 'filling']))
    for (let step = 0; step < STEPS; step++) {
      await this.#watchDoctor(random.pick([1, 4, 10]))
      const id = random.pick(this.#nodes)
      const kind = random.pick(['join', 'join', 'kill', 'remove'])
      if (kind === 'kill') await this.#restart(id)
      else if (kind === 'join' && this.#nodes.length < 4)
        await this.#join(random.pick<Disk>(['free', 'free', 'full', 'filling']))
      else if (id !== 1 && this.#nodes.length > 2) await this.#remove(id)
    }

    while (this.#nodes.length < 3) await this.#join('free')
    if (this.#nodes.length > 3) await this.#remove(this.#nodes[1])
    const hasGrown = (topic: string) => site.isrs(topic).every(({ length }) => length === 3)
    await this.#until('all topics have three replicas', async () =>
      [...FOLLOWING, GROUP_METADATA_TOPIC].every(hasGrown)
    )
    await this.#until('the doctor reports no problem', () => this.#askDoctor())
    assert.equal(site.replicas(CHOSEN)[0].length, 2, 'a chosen factor stays')

    await site.kill(random.pick(this.#nodes))
    await site.pass(15_000)
    this.#isLoading = false
    await load
    await this.#verify()
  }

  async #load(): Promise<void> {
    const { producer, admin } = this.#site.clients
    for (let count = 1; this.#isLoading; count++) {
      for (const [topic, records] of this.#acknowledged) {
        const { offset } = await producer.send(topic, { value: `${count}` })
        records.set(offset, `${count}`)
      }
      await admin.alterConsumerGroupOffsets('billing', [{ topic: TOPIC, partition: 0, offset: count }])
      this.#committed = count
      await this.#site.pass(700)
    }
  }

  async #join(disk: Disk): Promise<void> {
    const site = this.#site
    const id = site.cluster.brokers.length + 1
    // The disk has room for the metadata and the small topics, but not for the backlog.
    const { conditions } = site.cluster.sim.node(`broker${id}`).storage
    if (disk === 'full') {
      conditions.capacityBytes = BACKLOG_KILOBYTES * 1000
      this.full.add(id)
    }
    await site.join({ id, isVoter: this.#hasVoters })
    this.#nodes.push(id)
    if (disk === 'free') return

    // A fourth node gets no replica.
    if (disk === 'filling' && this.#nodes.length < 4)
      await this.#until(
        'the copy starts',
        async () => site.replicas().flat().includes(id) || site.isrs()[0].length === 3
      )
    conditions.capacityBytes = BACKLOG_KILOBYTES * 1000
    await this.#watchDoctor(16)
    conditions.capacityBytes = Infinity
    this.full.delete(id)
  }

  async #restart(id: number): Promise<void> {
    await this.#site.kill(id)
    await this.#site.start(id)
  }

  async #remove(id: number): Promise<void> {
    const site = this.#site
    const emptied = Promise.withResolvers<void>()
    const removed = site.run(planRemoval(site.clients, { id }), {
      watch: ({ obstacle }) => obstacle?.includes('stop it now') && emptied.resolve()
    })
    await Promise.race([emptied.promise, removed])
    await site.stop(id)
    await removed
    this.#nodes.splice(this.#nodes.indexOf(id), 1)
  }

  async #watchDoctor(seconds: number): Promise<void> {
    for (let count = 0; count < seconds; count += 2) {
      await this.#askDoctor()
      await this.#site.pass(Math.min(2, seconds) * 1000)
    }
  }

  /** Resolves to true if the doctor reports no problem. Follows its advice for the topic with a chosen factor. */
  async #askDoctor(): Promise<boolean> {
    const site = this.#site
    const ends = Array.from(this.#acknowledged, ([topic, records]) => [topic, Math.max(...records.keys()) + 1] as const)
    const { findings, unknown } = await examineCluster(site.clients)

    const advice = findings.find(({ check }) => check === 'topics-alone')?.advice
    if (advice !== undefined) {
      assert.match(advice, /odradek topic replicas chosen \d$/)
      await site.run(planReplicationFactor(site.clients, { topics: [CHOSEN], factor: 2 }))
    }
    if (findings.length + unknown.length > 0) return false

    for (const [topic, end] of ends) {
      const logs = this.#nodes.map((id) => site.cluster.brokers[id - 1].server?.replicas.get(topic, 0)?.log)
      const copies = logs.filter((log) => log !== undefined && log.logEndOffset >= end).length
      assert.ok(copies >= 2, `the doctor reports no problem, but ${topic} is on one disk`)
    }
    return true
  }

  async #until(what: string, isDone: () => Promise<boolean>): Promise<void> {
    for (let seconds = 0; !(await isDone()); seconds += 2) {
      assert.ok(seconds < 120, `expected that ${what}`)
      await this.#site.pass(2000)
    }
  }

  async #verify(): Promise<void> {
    const { kafka, clients } = this.#site
    for (const [topic, expected] of this.#acknowledged) {
      await using consumer = kafka.consumer({ autoOffsetReset: 'earliest' })
      consumer.assign([{ topic, partition: 0 }])
      const missing = new Map(expected)
      await this.#until(`all acknowledged records of ${topic} are read`, async () => {
        for (const { offset, value } of await consumer.poll(1000)) {
          if (missing.get(offset) === String(value)) missing.delete(offset)
        }
        return missing.size === 0
      })
    }
    const [committed] = (await clients.admin.listConsumerGroupOffsets(['billing'])).values()
    assert.equal([...committed.offsets.values()][0]?.offset, this.#committed)
  }
}

sweepSeeds(
  'a cluster grows and shrinks under load',
  { seeds: 2, simulation: { onHalt: SimCluster.onHalt } },
  async (sim) => {
    sim.network.conditions.slowChance = 0
    const hasVoters = sim.prng.fork('setup').chance(0.7)
    const cluster = await SimCluster.start(sim, { brokers: 1, replicationFactor: -1, settings, isCombined: hasVoters })
    await cluster.settle()
    const model = new Model(new Site(cluster), { hasVoters })
    sim.addInvariant('growth waits while a disk lacks room', () => {
      for (const id of cluster.registration().replicas) assert.ok(!model.full.has(id))
    })
    await sim.complete(model.run(), { maxVirtualMs: 900_000 })
  }
)
