// The calls that a registry makes to Kafka, on one log with transactions. Time passes only in waits, which end at once.
import assert from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
import { Registry, type RegistryOptions } from '../src/index.ts'

interface Entry {
  readonly key?: string
  readonly value?: string | null
  state: 'open' | 'committed' | 'aborted' | 'marker'
}

export const failure = (code: string) => Object.assign(new Error(code), { code })

export class FakeCluster {
  readonly log: Entry[] = []
  readonly calls: string[] = []
  readonly warnings: string[] = []
  readonly created: object[] = []
  readonly clients = new Set<object>()
  topicId: string | undefined
  brokers = 4
  cleanupPolicy = 'compact'
  nowMs = 0
  /** Gets the name of each call before its effect, and `NAME response` after it. */
  intercept: (call: string) => unknown = () => undefined
  #epoch = 0

  /** What a reader of aborted records has at the end. */
  get uncommittedView(): unknown[] {
    const values = new Map(this.log.map(({ key, value }) => [key, value]))
    return [...values.values()].flatMap((value) => (value ? JSON.parse(value) : []))
  }

  /** A record of another registry. */
  append(key: object, value: object | null): void {
    this.topicId ??= 'A'
    this.log.push({ key: JSON.stringify(key), value: value && JSON.stringify(value), state: 'committed' })
  }

  /** Runs `meanwhile` at the next such call, which fails if the result is an error. */
  once(name: string, meanwhile: () => unknown): void {
    this.intercept = (call) => {
      if (call !== name) return undefined
      this.intercept = () => undefined
      return meanwhile()
    }
  }

  open(options: Partial<RegistryOptions> = {}): Registry {
    const schedule = async (ms: number, call: () => void) => {
      await setImmediate()
      this.nowMs += ms
      call()
    }
    const world = {
      clock: { monotonicMs: () => this.nowMs },
      timers: { schedule },
      random: { bytes: () => Buffer.of(128) },
      logger: { log: (_: string, __: string, message: string) => this.warnings.push(message) }
    }
    const kafka = { admin: () => this.#admin(), producer: () => this.#producer(), consumer: this.#consumer.bind(this) }
    return new Registry({ kafka, world, ...options } as unknown as RegistryOptions)
  }

  async #call<T>(name: string, effect: () => T): Promise<T> {
    const pass = async (call: string) => {
      this.calls.push(call)
      const error = await this.intercept(call)
      if (error instanceof Error) throw error
    }
    await pass(name)
    const result = effect()
    await pass(`${name} response`)
    return result
  }

  #adminCall(name: string, effect: () => unknown) {
    const values = this.#call(name, () => new Map([['_schemas', effect()]]))
    const outcomes = () =>
      values.then(
        (values) => ({ values, errors: new Map() }),
        (error) => ({ values: new Map(), errors: new Map([['_schemas', error]]) })
      )
    return Object.assign(values, { outcomes })
  }

  #client(methods: object) {
    this.clients.add(methods)
    return { ...methods, close: () => setImmediate().then(() => this.clients.delete(methods)) }
  }

  #end(isolationLevel: string): number {
    const firstOpen = this.log.findIndex(({ state }) => state === 'open')
    return isolationLevel === 'read_committed' && firstOpen >= 0 ? firstOpen : this.log.length
  }

  #admin() {
    const nodes = () => Array.from({ length: this.brokers }, (_, id) => ({ id, host: `broker-${id}` }))
    return this.#client({
      describeCluster: () => this.#call('describeCluster', () => ({ nodes: nodes() })),
      describeTopics: ([name]: string[]) =>
        this.#adminCall('describeTopics', () => {
          assert.ok(this.topicId, failure('UNKNOWN_TOPIC_OR_PARTITION'))
          return { name, topicId: this.topicId, partitions: [0] }
        }),
      createTopics: ([topic]: object[], { validateOnly = false, ifNotExists = false }) =>
        this.#adminCall('createTopics', () => {
          assert.ok(!this.topicId || ifNotExists, failure('TOPIC_ALREADY_EXISTS'))
          if (!validateOnly) this.topicId ??= `id ${this.created.push(topic)}`
        }),
      describeConfigs: () =>
        this.#adminCall('describeConfigs', () => ({
          entries: new Map([['cleanup.policy', { value: this.cleanupPolicy }]])
        })),
      describeClassicGroups: () => this.#adminCall('describeClassicGroups', () => undefined),
      describeTransactions: () =>
        this.#adminCall('describeTransactions', () => assert.ok(this.#epoch, failure('TRANSACTIONAL_ID_NOT_FOUND'))),
      listOffsets: (_: unknown, { isolationLevel }: { isolationLevel: string }) =>
        this.#adminCall('listOffsets', () => ({ offset: this.#end(isolationLevel) }))
    })
  }

  #producer() {
    let epoch = -1
    let isInTransaction = false
    const end = (state: Entry['state']) => {
      const open = this.log.filter((entry) => entry.state === 'open')
      for (const entry of open) entry.state = state
      if (open.length > 0) this.log.push({ state: 'marker' })
      isInTransaction = false
    }
    const inTransaction = (name: string, effect: () => unknown) =>
      this.#call(name, () => {
        if (epoch !== this.#epoch || !isInTransaction) throw failure('PRODUCER_FENCED')
        return effect()
      })
    return this.#client({
      initTransactions: () =>
        this.#call('init', () => {
          epoch = ++this.#epoch
          end('aborted')
        }),
      beginTransaction: () => {
        isInTransaction = !isInTransaction
      },
      send: (record: Entry) =>
        inTransaction('send', () => ({ offset: this.log.push({ ...record, state: 'open' }) - 1 })),
      commitTransaction: () => inTransaction('commit', () => end('committed'))
    })
  }

  /** A poll reads one offset. */
  #consumer({ 'isolation.level': level }: Record<string, string>) {
    let [position, isAssigned] = [Infinity, false]
    return this.#client({
      assign: () => (isAssigned = true),
      seek: (_: unknown, offset: number) => (position = offset),
      position: async () => position,
      poll: async ({ timeoutMs }: { timeoutMs: number }) => {
        await this.#call('poll', () => assert.ok(isAssigned))
        if (position >= this.#end(level)) {
          this.nowMs += timeoutMs
          return []
        }
        const { key, value, state } = this.log[position++]
        const isHidden = state === 'marker' || (state === 'aborted' && level === 'read_committed')
        return isHidden ? [] : [{ rawKey: key, rawValue: value, offset: position - 1 }]
      }
    })
  }
}
