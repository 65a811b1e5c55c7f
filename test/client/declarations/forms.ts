// The states in which a writer can find its topic, each with the result that every writer must have.
import assert from 'node:assert/strict'
import type { Admin } from '@odradek/client'
import { Kafka } from '@odradek/queue'
import type { World } from '@odradek/world'
import { declared, type Target, type Writer } from './writers.ts'

type Operation = Parameters<Admin['createAcls']>[0][number]['operation']

/** A cluster with an authorizer that allows everything on a resource without ACLs. */
export interface Site {
  readonly root: Kafka
  readonly brokers: readonly string[]
  /** Returns the world of a new process. */
  createWorld(name: string): World
  until(isDone: () => Promise<boolean>): Promise<void>
  /** Waits until a change has reached the brokers. */
  settle(): Promise<void>
}

export const AUTHORIZER = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true'
}

const DAY_MS = 86_400_000
const SIZE = 'max.message.bytes'
const FIRST = { 'retention.ms': String(30 * DAY_MS), [SIZE]: '2000000' }
const SECOND = { 'retention.ms': '-1', [SIZE]: '1500000' }
const FOREVER = { 'retention.ms': '-1' }
/** The other settings of a topic that a dead letter has created. */
const IGNORED = ['retention.bytes', 'min.insync.replicas']

let trials = 0

/** One writer with one topic of its own. */
export class Trial {
  readonly name = `topic-${++trials}`
  readonly #site: Site
  readonly #writer: Writer
  readonly #admin: Admin
  #runs = 0

  constructor(site: Site, writer: Writer) {
    this.#site = site
    this.#writer = writer
    this.#admin = site.root.admin()
  }

  /** Runs the program until it has written a record. Resolves to its warnings about declarations. */
  async run(config?: Target['config']): Promise<string[]> {
    const { root, brokers, createWorld, until } = this.#site
    const id = `run-${trials}-${++this.#runs}`
    await this.#admin.createTopics([id])
    await using producer = root.producer()
    await producer.send(id, { key: 'k', value: 'not JSON' })

    const warnings: string[] = []
    const log: World['logger']['log'] = (_, logger, message) => {
      if (logger === 'odradek.client.Declarations') warnings.push(message)
    }
    const world = { ...createWorld(id), logger: { log, isEnabled: () => false } }
    await using kafka = new Kafka({ brokers, world })

    const before = await this.#countOffsets()
    let isOver = false
    const written = () => until(async () => isOver || (await this.#countOffsets()) > before)
    try {
      await this.#writer.write(
        { kafka, world, brokers, id, input: id, root: this.#admin, written },
        declared(this.name, config)
      )
      await written()
    } finally {
      isOver = true
    }
    await this.#site.settle()
    return warnings
  }

  async create(configs: Record<string, string> = {}): Promise<void> {
    await this.#admin.createTopics([{ name: this.name, configs }])
  }

  async set(name: string, value: string | null): Promise<void> {
    await this.#admin.incrementalAlterConfigs([{ type: 'TOPIC', name: this.name, ops: [{ name, value }] }])
    await this.#site.settle()
  }

  /** Leaves everyone only these permissions on the topic, until the result is disposed. */
  async allowOnly(...operations: Operation[]): Promise<AsyncDisposable> {
    const everyone = { principal: 'User:*', host: '*', permission: 'ALLOW' } as const
    const cluster = { ...everyone, resourceType: 'CLUSTER', resourceName: 'kafka-cluster' } as const
    const topic = { resourceType: 'TOPIC', resourceName: this.name } as const
    await this.#admin.createAcls([
      { ...cluster, operation: 'ALL' },
      ...operations.map((operation) => ({ ...everyone, ...topic, operation }))
    ])
    await this.#admin.createAcls([{ ...cluster, operation: 'CREATE', permission: 'DENY' }])
    await this.#site.settle()
    return { [Symbol.asyncDispose]: () => this.#admin.deleteAcls([topic]).then(this.#site.settle) }
  }

  async overrides(): Promise<Record<string, string | null>> {
    const [{ entries }] = (await this.#admin.describeConfigs([{ type: 'TOPIC', name: this.name }])).values()
    const own = entries
      .values()
      .filter(({ name, source }) => source === 'DYNAMIC_TOPIC_CONFIG' && !IGNORED.includes(name))
    return Object.fromEntries(own.map(({ name, value }) => [name, value]))
  }

  async countPartitions(): Promise<number> {
    const { values } = await this.#admin.describeTopics([this.name]).outcomes()
    return values.get(this.name)?.partitions.length ?? 0
  }

  async #countOffsets(): Promise<number> {
    const length = await this.countPartitions()
    const partitions = Array.from({ length }, (_, partition) => ({
      topic: this.name,
      partition,
      spec: 'latest' as const
    }))
    const { values } = await this.#admin.listOffsets(partitions).outcomes()
    return values.values().reduce((sum, { offset }) => sum + offset, 0)
  }
}

export interface Form {
  readonly title: string
  readonly needsOdradek?: boolean
  appliesTo(writer: Writer): boolean
  check(trial: Trial): Promise<void>
}

const takesConfig = (writer: Writer): boolean => writer.takesConfig
const writesDeadLetters = (writer: Writer): boolean => writer.writesDeadLetters === true

function assertOneWarning(warnings: readonly string[], pattern: RegExp): void {
  assert.equal(warnings.length, 1, warnings.join('\n'))
  assert.match(warnings[0], pattern)
}

export const FORMS: readonly Form[] = [
  {
    title: 'a missing topic is created as declared',
    appliesTo: takesConfig,
    async check(trial) {
      const configs = { ...FIRST, 'cleanup.policy': 'compact' } as const
      assert.deepEqual(await trial.run({ numPartitions: 3, configs }), [])
      assert.deepEqual([await trial.countPartitions(), await trial.overrides()], [3, configs])
    }
  },
  {
    title: 'a topic that another client has auto-created gets the declared settings',
    appliesTo: takesConfig,
    async check(trial) {
      await trial.create()
      assert.deepEqual(await trial.run({ configs: FIRST }), [])
      assert.deepEqual(await trial.overrides(), FIRST)
    }
  },
  {
    title: 'a declaration changes neither the policy nor the partitions, and shortens no retention',
    appliesTo: takesConfig,
    async check(trial) {
      await trial.create()
      const configs = { 'cleanup.policy': 'compact', 'retention.ms': '60000', [SIZE]: FIRST[SIZE] } as const
      const warnings = await trial.run({ numPartitions: 3, configs })
      assertOneWarning(warnings, /cleanup.policy=compact: .*retention.ms=60000: .*3 partitions/)
      assert.deepEqual([await trial.countPartitions(), await trial.overrides()], [1, { [SIZE]: FIRST[SIZE] }])
    }
  },
  {
    title: "an override without a recorded declaration is an operator's",
    appliesTo: takesConfig,
    async check(trial) {
      await trial.create(SECOND)
      assert.deepEqual(await trial.run({ configs: FIRST }), [], 'the topic keeps more than declared')
      assert.deepEqual(await trial.overrides(), SECOND)

      await trial.set('retention.ms', '60000')
      assertOneWarning(await trial.run({ configs: FIRST }), /odradek config set topic \S+ retention.ms=2592000000"/)
      assert.equal((await trial.overrides())['retention.ms'], '60000')
    }
  },
  {
    title: 'a changed declaration applies, unless an operator has changed the setting since',
    needsOdradek: true,
    appliesTo: takesConfig,
    async check(trial) {
      await trial.run({ configs: FIRST })
      assert.deepEqual(await trial.run({ configs: SECOND }), [])
      assert.deepEqual(await trial.overrides(), SECOND)

      await trial.set('retention.ms', '60000')
      await trial.set(SIZE, null)
      assert.deepEqual(await trial.run({ configs: SECOND }), [])
      assertOneWarning(await trial.run({ configs: { ...SECOND, [SIZE]: '3000000' } }), /operator/)
      assert.deepEqual(await trial.overrides(), { 'retention.ms': '60000' })
    }
  },
  {
    title: 'a user who may only write gets one warning for a changed declaration, and none otherwise',
    needsOdradek: true,
    appliesTo: takesConfig,
    async check(trial) {
      {
        await using _ = await trial.allowOnly('WRITE', 'CREATE')
        await trial.run({ configs: FIRST })
        assert.deepEqual(await trial.run({ configs: FIRST }), [])
        assertOneWarning(await trial.run({ configs: SECOND }), /lacks the permission AlterConfigs/)
      }
      assert.deepEqual(await trial.overrides(), FIRST)
      assert.deepEqual([await trial.run({ configs: SECOND }), await trial.overrides()], [[], SECOND])
    }
  },
  {
    title: 'a user who may not create the topic fails at once, and learns the permission',
    appliesTo: takesConfig,
    async check(trial) {
      await using _ = await trial.allowOnly('WRITE')
      const details = { operation: 'Create', resourceType: 'topic', resourceName: trial.name }
      await assert.rejects(trial.run({ configs: FIRST }), { code: 'TOPIC_AUTHORIZATION_FAILED', details })
    }
  },
  {
    title: 'a development cluster gives the topic the replicas that it can',
    needsOdradek: true,
    appliesTo: takesConfig,
    check: async (trial) => assert.deepEqual(await trial.run({ replicationFactor: 3 }), [])
  },
  {
    title: 'a missing topic keeps its dead letters',
    appliesTo: writesDeadLetters,
    check: async (trial) => assert.deepEqual([await trial.run(), await trial.overrides()], [[], FOREVER])
  },
  {
    title: 'an inherited retention is replaced, and one of the topic itself stays',
    appliesTo: writesDeadLetters,
    async check(trial) {
      await trial.create()
      assert.deepEqual([await trial.run(), await trial.overrides()], [[], FOREVER])
      await trial.set('retention.ms', '60000')
      assert.deepEqual([await trial.run(), await trial.overrides()], [[], { 'retention.ms': '60000' }])
      await trial.set('retention.ms', null)
      assert.deepEqual([await trial.run(), await trial.overrides()], [[], FOREVER])
    }
  },
  {
    title: 'a user who may not alter the topic still writes dead letters',
    appliesTo: writesDeadLetters,
    async check(trial) {
      await trial.create()
      await using _ = await trial.allowOnly('WRITE', 'DESCRIBE_CONFIGS')
      assertOneWarning(await trial.run(), /keeps dead letters from expiring: this user lacks the permission/)
      assert.deepEqual(await trial.overrides(), {})
    }
  }
]
