// A cluster as plain data, behind the interfaces of the clients. It notes each change as a line, and refuses chosen
// calls.
import assert from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
import { topicPartitionKey } from '@odradek/base'
import { KafkaError, type TopicPartition } from '@odradek/client'
import { Catalog, type Clients, LagWatch } from '@odradek/operations'
import { TaskSlot } from '@odradek/operations/tasks'
import { ErrorCode } from '@odradek/protocol'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { KeyedResult } from '../../../packages/client/src/admin/keyed-result.ts'
import { fakeAdmin } from './admin.ts'
import { FakeConsumer, fakeProducer } from './clients.ts'

export type Code = keyof typeof ErrorCode
export const failure = (code: Code) => new KafkaError(ErrorCode[code], { message: `refused with ${code}` })

export function raise(code: Code): never {
  throw failure(code)
}

export interface FakeRecord {
  key?: string | Buffer
  value: string | Buffer | null
  headers?: Record<string, string>
  ageMs?: number
  isAborted?: boolean
}

export interface FakePartition extends TopicPartition {
  replicas: number[]
  isr: number[]
  leader: number | undefined
  /** The replicas after the running reassignment. */
  target?: number[]
  start: number
  stable?: number
  /** By offset; null is a marker. */
  records: (FakeRecord | null)[]
  bytes: number
  disk: string
  futureDisk?: string
  producers: object[]
}

export interface FakeGroup {
  type: 'consumer' | 'classic' | 'share' | 'streams'
  state?: string
  /** The assignment of each member. */
  members: string[][]
  offsets: Record<string, number>
}

export class FakeCluster {
  readonly world = new VirtualWorld()
  readonly writes: string[] = []
  readonly calls: string[] = []
  readonly consumers = new Set<FakeConsumer>()
  readonly fenced = new Set<number>()
  readonly unreachable = new Set<number>()
  readonly groups = new Map<string, FakeGroup>()
  readonly users = new Map<string, Set<string>>()
  readonly quotas = new Map<string, Record<string, number>>()
  /** Dynamic settings by `TYPE:name`, and under `static` those that every resource inherits. */
  readonly configs: Record<string, Record<string, string>> = { static: {} }
  readonly disks: Record<number, { path: string; [field: string]: unknown }[]> = {}
  readonly racks: Partial<Record<number, string>> = {}
  brokers = [1, 2, 3]
  voters = [1, 2, 3]
  isStatic = false
  partitions: FakePartition[] = []
  acls: Record<string, string>[] = []
  transactions: { transactionalId: string; producerId: number; state: string; [field: string]: unknown }[] = []
  /** The time until reads show a change, and the time of a copy. */
  lagMs = 0
  copyMs = 0
  openSockets = 0
  pendingCalls = 0
  unshownChanges = 0
  refusedAt = -1
  /** Codes by `method`, or by `method key` for one item. */
  refusals: Record<string, Code> = {}
  readonly admin = fakeAdmin(this)
  readonly clients: Clients

  constructor() {
    const connect = async ({ port }: { port: number }) => {
      if (this.unreachable.has(port)) throw new Error('ECONNREFUSED')
      this.openSockets++
      return { destroy: () => this.openSockets-- }
    }
    const { clock, timers, scheduler } = this.world
    const reading = { world: { clock, timers, scheduler, network: { connect } }, metadata: new FakeConsumer(this, {}) }
    this.consumers.clear()
    this.clients = {
      ...reading,
      admin: this.admin,
      producer: fakeProducer(this),
      catalog: new Catalog(reading as never),
      lags: new LagWatch(),
      task: new TaskSlot(),
      openConsumer: (settings = {}) => new FakeConsumer(this, settings)
    } as unknown as Clients
  }

  /** Adds a partition to a topic. */
  add(topic: string, replicas = [1], more: Partial<FakePartition> = {}): FakePartition {
    const state = { replicas, isr: replicas, leader: replicas[0], start: 0, bytes: 0, disk: '/a' }
    const added = { topic, partition: this.topic(topic).length, ...state, records: [], producers: [], ...more }
    this.partitions.push(added)
    return added
  }

  topic(name: string): FakePartition[] {
    return this.partitions.filter(({ topic }) => topic === name)
  }

  find(wanted: TopicPartition | string): FakePartition {
    const key = typeof wanted === 'string' ? wanted : topicPartitionKey(wanted)
    return this.partitions.find((one) => topicPartitionKey(one) === key) ?? raise('UNKNOWN_TOPIC_OR_PARTITION')
  }

  group(id: string, offsets: FakeGroup['offsets'], more: Partial<FakeGroup> = {}): FakeGroup {
    const group: FakeGroup = { type: 'consumer', members: [], offsets, ...more }
    this.groups.set(id, group)
    return group
  }

  metric(broker: number, name: string, value: unknown): void {
    this.configs[`BROKER:${broker}`] ??= {}
    this.configs[`BROKER:${broker}`][`odradek.figures.${name}`] = JSON.stringify(value)
  }

  node(id: number) {
    return { id, host: `node${id}.test`, port: id, rack: this.racks[id] ?? null, isFenced: this.fenced.has(id) }
  }

  after(ms: number, change: () => unknown): void {
    if (ms === 0) change()
    else this.world.timers.schedule(ms, change)
  }

  write(line: string, change?: () => unknown): void {
    this.writes.push(line)
    if (change === undefined) return
    this.unshownChanges++
    this.after(this.lagMs, () => {
      this.unshownChanges--
      change()
    })
  }

  async #arrive(method: string): Promise<Code | undefined> {
    const isRefused = this.calls.push(method) - 1 === this.refusedAt
    assert.ok(this.calls.length < 20_000, 'the calls do not end')
    this.pendingCalls++
    await setImmediate()
    this.pendingCalls--
    return isRefused ? 'POLICY_VIOLATION' : this.refusals[method]
  }

  async call<T>(method: string, respond: () => T): Promise<T> {
    const code = await this.#arrive(method)
    return code === undefined ? respond() : raise(code)
  }

  keyed<I, T>(
    method: string,
    items: readonly I[],
    toKey: (item: I) => string,
    respond: (item: I) => T
  ): KeyedResult<T> {
    const outcomes = { values: new Map<string, T>(), errors: new Map<string, KafkaError>() }
    const settle = (common: Code | undefined) => {
      for (const item of items) {
        const code = common ?? this.refusals[`${method} ${toKey(item)}`]
        try {
          outcomes.values.set(toKey(item), code === undefined ? respond(item) : raise(code))
        } catch (error) {
          if (!(error instanceof KafkaError)) throw error
          outcomes.errors.set(toKey(item), error)
        }
      }
      return outcomes
    }
    return new KeyedResult(items.length === 0 ? Promise.resolve(outcomes) : this.#arrive(method).then(settle))
  }

  /** Lets virtual time pass, while no call is on its way, until the work has ended. */
  async run<T>(work: Promise<T>, stepMs = 50): Promise<T> {
    let hasEnded = false
    void Promise.allSettled([work]).then(() => {
      hasEnded = true
    })
    for (let steps = 0; ; ) {
      await setImmediate()
      if (hasEnded) return work
      if (this.pendingCalls > 0) continue
      assert.ok(steps++ < 5000, 'the work does not end')
      await this.world.advance(stepMs)
    }
  }

  pass(ms: number): Promise<void> {
    return this.run(new Promise((resolve) => this.after(ms, resolve)), Math.min(ms, 1000))
  }
}

export const records = (count: number, more: Partial<FakeRecord> = {}): FakeRecord[] =>
  Array.from({ length: count }, (_, offset) => ({ value: `v${offset}`, ...more }))

export interface Attempt {
  readonly cluster: FakeCluster
  readonly isSuccess: boolean
  readonly text: string
}

export interface Tolerance {
  /** The calls whose refusal does not fail the work, in their order and without direct repetitions. */
  readonly optional?: string
  /** The changes that may follow a refusal. */
  readonly cleanUp?: RegExp
}

/**
 * The work makes exactly these changes. Whichever call is refused, it still makes all, or makes no further one and
 * fails.
 */
export async function assertWholeOrStopped(
  attempt: (refusedAt: number) => Promise<Attempt>,
  expected: readonly string[],
  { optional = '', cleanUp }: Tolerance = {}
): Promise<void> {
  const whole = await attempt(-1)
  assert.deepEqual(
    [whole.isSuccess, whole.cluster.writes],
    [true, expected],
    `${whole.cluster.writes.join('\n')}\n${whole.text}`
  )
  assert.deepEqual([whole.cluster.pendingCalls, whole.cluster.unshownChanges, whole.cluster.consumers.size], [0, 0, 0])
  const tolerated: string[] = []
  for (const [at, method] of whole.cluster.calls.entries()) {
    const { cluster, isSuccess, text } = await attempt(at)
    const [made, all] = [cluster.writes, expected].map((lines) => lines.filter((line) => !cleanUp?.test(line)))
    const what = `call ${at} (${method}) was refused: ${cluster.writes} ${text}`
    assert.deepEqual(made, isSuccess ? all : all.slice(0, made.length), what)
    assert.equal(cluster.consumers.size, 0, what)
    if (!isSuccess) assert.match(text, /POLICY_VIOLATION|PolicyViolation|Failed/, what)
    else if (tolerated.at(-1) !== method) tolerated.push(method)
  }
  assert.equal(tolerated.join(' '), optional)
}
