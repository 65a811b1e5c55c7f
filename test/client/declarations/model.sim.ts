// Deployments, rollbacks, operators, missing permissions and restarts of the controller, against a model of two values
// for each setting: the one that it has, and the last one that it had because a program declared it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { testSeeds } from '@odradek/testkit'
import { type Admin, type SimulatedKafka, type SimulatedProcess, simulateKafka, topic } from 'odradek'
import { AUTHORIZER } from './forms.ts'

const MINUTE_MS = 60_000
const DAY_MS = 86_400_000
/** The manual's limits: for a rollback after the last newer instance has gone, and for an instance that kept running. */
const ROLLBACK_MS = MINUTE_MS
const RETURN_MS = 21 * MINUTE_MS
const STEPS = 8

const TOPICS = { 'odradek.queue.concurrency': 'sms.jobs', 'max.message.bytes': 'events', 'retention.ms': 'events' }
type Name = keyof typeof TOPICS
type Values = Record<Name, string | null>
const NAMES = Object.keys(TOPICS) as Name[]

interface Instance {
  readonly process: SimulatedProcess
  readonly warnings: string[]
}

class Scene {
  readonly #cluster: SimulatedKafka
  readonly #admin: Admin
  readonly #random: ReturnType<typeof createPrng>
  readonly #versions: Values[] = []
  #version: Values
  #instances: Instance[] = []
  #mayAlter = true
  #actual: Values
  #declared: Values
  /** The values last seen. Each may only move on to the model's. */
  #seen: Values
  #serial = 0

  constructor(cluster: SimulatedKafka) {
    this.#cluster = cluster
    this.#admin = cluster.kafka({ logger: {} }).admin()
    this.#random = createPrng(cluster.seed)
    this.#version = this.#newVersion()
    this.#actual = { ...this.#version }
    this.#declared = { ...this.#version }
    this.#seen = { ...this.#version }
  }

  async play(): Promise<void> {
    this.#instances = [await this.#start(this.#version), await this.#start(this.#version)]
    const steps = [
      () => this.#deploy(this.#newVersion()),
      () => this.#deploy(this.#newVersion()),
      () => this.#deploy(this.#random.pick(this.#versions)),
      () => this.#deploy(this.#versions.at(-2) ?? this.#version),
      () => this.#abandonCanary(),
      () => this.#operate(),
      () => this.#handBack(),
      () => this.#deployWithoutPermission()
    ]
    for (let step = 0; step < STEPS; step++) await this.#random.pick(steps)()
  }

  #newVersion(): Values {
    const version = { ...this.#versions.at(-1) } as Values
    for (const name of NAMES) {
      if (version[name] === undefined || this.#random.below(4) > 0) version[name] = this.#newValue(name)
    }
    this.#versions.push(version)
    return version
  }

  /** No two values are equal. */
  #newValue(name: Name): string {
    const base = { 'odradek.queue.concurrency': 0, 'max.message.bytes': 100_000, 'retention.ms': DAY_MS }[name]
    return String(base * (1 + this.#random.below(30)) + ++this.#serial)
  }

  /** The model of a version's declaration. */
  #declare(version: Values): void {
    for (const name of this.#mayAlter ? NAMES : []) {
      const keepsFewer = name === 'retention.ms' && Number(version[name]) < Number(this.#actual[name])
      if (this.#actual[name] === this.#declared[name] && !keepsFewer) this.#actual[name] = version[name]
      if (this.#actual[name] === version[name]) this.#declared[name] = version[name]
    }
  }

  /** A rolling deployment, during which old instances restart. It may be paused for longer than any hold. */
  async #deploy(version: Values): Promise<void> {
    const [old, previous] = [this.#instances, this.#version]
    this.#declare(version)
    this.#version = version
    this.#instances = []

    while (old.length > 0) {
      this.#instances.push(await this.#start(version))
      await this.#watch(this.#random.pick([1000, 20_000, 20_000, 3 * MINUTE_MS, 18 * MINUTE_MS]))
      if (this.#random.below(4) === 0) await this.#restartController()
      if (this.#random.below(2) === 0) {
        await this.#stop(old.pop() as Instance)
        old.push(await this.#start(previous))
        await this.#watch(15_000)
      }
      await this.#stop(old.shift() as Instance)
    }
    await this.#converge(ROLLBACK_MS)

    const unapplied = new Set(
      NAMES.filter((name) => this.#declared[name] !== version[name]).map((name) => TOPICS[name])
    )
    for (const { warnings } of this.#instances) {
      const named = warnings.map((line) => line.split(' ')[2])
      assert.deepEqual(named.toSorted(), [...unapplied].toSorted(), warnings.join('\n'))
    }
  }

  async #abandonCanary(): Promise<void> {
    const version = this.#newVersion()
    // A value that an earlier version had would make the canary a rollback, which may have to wait.
    for (const name of NAMES) version[name] = this.#newValue(name)
    this.#declare(version)
    const canary = await this.#start(version)
    await this.#converge(5000)
    await this.#stop(canary)
    this.#declare(this.#version)
    await this.#converge(RETURN_MS)
  }

  async #operate(): Promise<void> {
    const name = this.#random.pick(NAMES)
    const removal = name === 'odradek.queue.concurrency' ? this.#random.pick(['none', null]) : null
    await this.#set(name, this.#random.below(3) === 0 ? removal : this.#newValue(name))
    await this.#converge(this.#random.pick([1000, 6 * MINUTE_MS]))
  }

  /** The operator sets what the program declares. */
  async #handBack(): Promise<void> {
    for (const name of NAMES) await this.#set(name, this.#version[name])
    this.#declare(this.#version)
    await this.#converge(RETURN_MS)
  }

  async #deployWithoutPermission(): Promise<void> {
    const everyone = { principal: 'User:*', host: '*', resourceType: 'TOPIC', resourceName: '*' } as const
    await this.#admin.createAcls([
      { ...everyone, operation: 'ALL', permission: 'ALLOW' },
      { ...everyone, operation: 'ALTER_CONFIGS', permission: 'DENY' }
    ])
    this.#mayAlter = false
    await this.#deploy(this.#newVersion())

    this.#mayAlter = true
    this.#declare(this.#version)
    await this.#admin.deleteAcls([{ resourceType: 'TOPIC' }])
    await this.#converge(RETURN_MS)
  }

  async #set(name: Name, value: string | null): Promise<void> {
    await this.#admin.incrementalAlterConfigs([{ type: 'TOPIC', name: TOPICS[name], ops: [{ name, value }] }])
    this.#actual[name] = value
    this.#seen[name] = value
  }

  async #restartController(): Promise<void> {
    const [broker] = this.#cluster.brokers
    broker.kill()
    await this.#cluster.sleep(5000)
    broker.start()
    await this.#watch(this.#random.pick([5000, MINUTE_MS]))
  }

  async #start(version: Values): Promise<Instance> {
    const warnings: string[] = []
    const warn = (line: string) => void (line.includes('odradek.client.Declarations') && warnings.push(line))
    const process = this.#cluster.spawn({ logger: { warn } })
    const { 'odradek.queue.concurrency': concurrency, ...configs } = version as Record<Name, string>
    void process.kafka.queue('sms', { limits: { concurrency: Number(concurrency) } }).work(() => {})

    const [events, producer] = [topic('events', { config: { configs } }), process.kafka.producer()]
    await producer.send(events, { value: 'started' })
    const produce = async (): Promise<void> => {
      for (;;) await process.sleep(MINUTE_MS).then(() => producer.send(events, { value: 'running' }))
    }
    produce().catch((error) => assert.equal(error.code, 'CLIENT_CLOSED'))
    await this.#cluster.sleep(2000)
    return { process, warnings }
  }

  async #stop({ process }: Instance): Promise<void> {
    if (this.#random.below(3) > 0) await process.kafka.close()
    await this.#cluster.sleep(100)
    process.kill()
  }

  async #converge(ms: number): Promise<void> {
    await this.#watch(ms)
    assert.deepEqual(this.#seen, this.#actual)
  }

  /** Fails if a setting takes any other value than the model's, or leaves it again. */
  async #watch(ms: number): Promise<void> {
    const resources = [...new Set(Object.values(TOPICS))].map((name) => ({ type: 'TOPIC', name }) as const)
    for (let leftMs = ms; leftMs > 0; leftMs -= 5000) {
      await this.#cluster.sleep(Math.min(leftMs, 5000))
      const described = await this.#admin.describeConfigs(resources, { names: NAMES })
      for (const name of NAMES) {
        const entry = described.get(`TOPIC:${TOPICS[name]}`)?.entries.get(name)
        const value = entry?.source === 'DYNAMIC_TOPIC_CONFIG' ? entry.value : null
        if (value !== this.#seen[name]) assert.equal(value, this.#actual[name], `${name} was ${this.#seen[name]}`)
        this.#seen[name] = value
      }
    }
  }
}

const config = {
  'metadata.max.idle.interval.ms': 0,
  ...AUTHORIZER,
  'offsets.topic.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1
}

test('settings follow the deployed version without flapping, and keep the changes of operators', () =>
  simulateKafka({ brokers: 1, config, seeds: [...testSeeds(2)], maxVirtualMs: 12 * 60 * MINUTE_MS }, (cluster) =>
    new Scene(cluster).play()
  ))
