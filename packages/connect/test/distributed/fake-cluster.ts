// A standalone or distributed worker whose clients and tasks are fakes, so that a test can fail or hold each of their calls.
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import type { TestContext } from 'node:test'
import type { Kafka } from '@odradek/client'
import { openGroupMember } from '@odradek/client/group'
import { FakeCalls } from '@odradek/testkit/fake-calls'
import { type ConfigRecord, ConfigState } from '../../src/distributed/config-state.ts'
import { type Assignment, encodeAssignment, protocolNamed } from '../../src/distributed/group-protocol.ts'
import { DistributedHerder, type DistributedOptions } from '../../src/distributed/herder.ts'
import { type Work, without } from '../../src/distributed/work.ts'
import type { Herder } from '../../src/herder/herder.ts'
import { StandaloneHerder } from '../../src/herder/standalone.ts'
import { OffsetStore } from '../../src/offsets/offset-store.ts'
import { Plugins } from '../../src/plugins.ts'
import { handleRequest } from '../../src/rest/api.ts'
import { SIGNATURE, SIGNATURE_ALGORITHM } from '../../src/rest/forward.ts'
import type { Settings } from '../../src/settings.ts'
import type { TaskSpec } from '../../src/worker/create-task.ts'
import type { RunningTask, TaskHost } from '../../src/worker/task.ts'
import { sleep } from '../../src/worker/waiting.ts'

/** A reference to the secret `hunter2`. */
export const REFERENCE = '$' + '{env:SECRET}'
export const SOURCE = { name: 'c', 'connector.class': 'source', 'tasks.max': '2', login: REFERENCE }
export const LEADER_URL = 'http://127.0.0.1:1/'

interface FakeTask extends TaskSpec {
  readonly host: TaskHost
  isPaused?: boolean
  end(error?: Error): void
}

export class FakeCluster extends FakeCalls {
  readonly topics: Record<string, ConfigRecord[]> = { configs: [], offsets: [], statuses: [], own: [] }
  /** The last task of each number. */
  readonly tasks: FakeTask[] = []
  /** The group gives all work to this worker, its leader, unless this differs. */
  assignment: Partial<Assignment> = {}
  protocol = 'sessioned'
  needsJoin = true
  /** The coordinator does not respond to the next join. */
  isSilent = false
  herder = {} as Herder & { stop(): Promise<void> }
  readonly #t: TestContext
  readonly #wakes = new Set<() => void>()

  constructor(t: TestContext) {
    super()
    this.#t = t
    this.slow('task0.stop', 30)
    Object.assign(this.world, { network: { request: this.method('http', () => ({ status: 204, body: '' })) } })
  }

  get configs(): ConfigState {
    const state = new ConfigState()
    for (const [offset, { key, value }] of this.topics.configs.entries()) state.apply(key, value, offset)
    return state
  }

  append(topic: string, ...records: ConfigRecord[]): void {
    this.topics[topic].push(...records)
    for (const wake of this.#wakes) wake()
    this.#wakes.clear()
  }

  async standalone(worker: Settings = {}): Promise<StandaloneHerder> {
    const offsets = new OffsetStore({
      load: this.method('offsets.load', () => new Map()),
      write: this.method('offsets.write')
    })
    const herder = new StandaloneHerder({ ...this.#options(worker), offsets })
    this.herder = herder
    await this.complete(herder.start())
    return herder
  }

  async distributed(worker: Settings = {}, more: Partial<DistributedOptions> = {}): Promise<DistributedHerder> {
    // The member is never connected: each of its calls is replaced.
    const clients = { 'bootstrap.servers': '127.0.0.1:1' }
    const member = Object.getPrototypeOf(openGroupMember(this.world, clients, {} as never))
    let [running, generationId]: [Work, number] = [new Map(), 0]
    const join = () => {
      const { protocol, configs, isSilent } = this
      this.isSilent = false
      if (isSilent) return undefined
      const { assigned = configs.view.work() } = this.assignment
      const usual = { error: 0, leader: 'me', leaderUrl: LEADER_URL, configOffset: configs.offset, delayMs: 0 }
      const assignment = encodeAssignment(protocolNamed(protocol), {
        ...usual,
        assigned,
        revoked: without(running, assigned),
        ...this.assignment
      })
      running = assigned
      this.needsJoin = false
      return { protocol, memberId: 'me', generationId: ++generationId, assignment }
    }
    const methods = {
      ...this.client('group', { join, leave() {} }),
      close: () => this.note('group.close'),
      requestJoin: () => (this.needsJoin = true)
    }
    this.#t.mock.getter(member, 'needsJoin', () => this.needsJoin)
    for (const [name, method] of Object.entries(methods)) this.#t.mock.method(member, name, method)
    const topics = {
      'config.storage.topic': 'configs',
      'offset.storage.topic': 'offsets',
      'status.storage.topic': 'statuses'
    }
    const options = this.#options({ 'group.id': 'g', ...topics, ...worker })
    const herder = new DistributedHerder({
      ...options,
      clients,
      url: LEADER_URL,
      onLead: () => this.note('lead'),
      ...more
    })
    this.herder = herder
    await this.complete(herder.start())
    return herder
  }

  async rebalance(assignment: Partial<Assignment>): Promise<void> {
    this.clear()
    this.assignment = assignment
    this.needsJoin = true
    this.herder.health().catch(() => undefined)
    await this.pass(200)
  }

  /** Sends a request such as `PUT /connectors/c/pause`, and returns its status after the worker has come to rest. Earlier calls are forgotten. */
  async ask(line: string, body?: unknown, headers: Record<string, string> = {}): Promise<number> {
    const [method, url] = line.split(' ')
    const request = { method, url, headers, contentType: 'application/json', body: JSON.stringify(body) ?? '' }
    this.clear()
    const { status } = await this.complete(handleRequest(this.herder, request))
    await this.pass(200)
    return status
  }

  put(more: Settings = {}): Promise<number> {
    return this.ask('PUT /connectors/c/config', { ...SOURCE, ...more })
  }

  /** The states of the connector c and its tasks. */
  states(): string {
    const { connector, tasks } = this.herder.connectorStatus('c')
    return [connector, ...tasks].map(({ state }) => state).join(' ')
  }

  signature(body: string): Record<string, string> {
    const hmac = createHmac('sha256', this.configs.sessionKey?.key ?? '').update(body)
    return { [SIGNATURE]: hmac.digest('base64'), [SIGNATURE_ALGORITHM]: 'HmacSHA256' }
  }

  #options(worker: Settings) {
    const plugins = new Plugins()
    const tasks = this.method('divide', (settings: Settings, count: number) =>
      Array.from({ length: Number(settings.count ?? count) }, (_, id) => ({
        url: `db/${settings.login}`,
        ...(settings.tables && { tables: settings.tables[id] })
      }))
    )
    const check = (_: Settings, origin?: { isStored?: boolean }) => this.note(origin?.isStored ? 'check' : 'validate')
    plugins.add({
      type: 'source',
      name: 'source',
      version: '1',
      tasks,
      check,
      checkOffsets: () => this.note('checkOffsets'),
      async *read() {}
    })
    plugins.add({ type: 'sink', name: 'sink', version: '1', open: () => ({ write() {} }) })
    return {
      world: this.world,
      kafka: {
        admin: (options?: object) => this.#admin(options),
        consumer: (options: object) => this.#consumer(options),
        producer: (options: object) => this.#producer(options)
      } as unknown as Kafka,
      worker: { 'key.converter': 'StringConverter', 'value.converter': 'StringConverter', ...worker },
      plugins,
      workerId: 'w',
      resolve: (settings: Settings) =>
        Object.fromEntries(
          Object.entries(settings).map(([name, value]) => [
            name,
            value === 'unknown secret' ? assert.fail(value) : value.replace(REFERENCE, 'hunter2')
          ])
        ),
      launch: (host: TaskHost, spec: TaskSpec) => this.#launch(host, spec)
    }
  }

  #launch(host: TaskHost, spec: TaskSpec): RunningTask {
    const { promise: ended, resolve: end } = Promise.withResolvers<Error | undefined>()
    const task: FakeTask = { ...spec, host, end }
    const name = `task${spec.id.task}`
    this.note(`${name}.start`)
    this.tasks[spec.id.task] = task
    return {
      ended,
      pause: (isPaused) => (task.isPaused = isPaused),
      stop: this.method(`${name}.stop`, end),
      cancel: () => this.note(`${name}.cancel`)
    }
  }

  #admin(options?: object): object {
    this.note('admin.new', options)
    return this.client('admin', {
      listTopics: () => new Set(Object.keys(this.topics)),
      describeConfigs: () => [],
      describeCluster: () => ({}),
      listOffsets: ([{ topic }]: { topic: string }[]) => [{ partition: 0, offset: this.topics[topic].length }],
      listConsumerGroupOffsets: ([group]: string[]) =>
        new Map([[group, { offsets: [null, { topic: 'in', partition: 1, offset: 7 }] }]]),
      alterConsumerGroupOffsets() {},
      deleteConsumerGroupOffsets() {},
      fenceProducers() {},
      close() {}
    })
  }

  #consumer(options: object): object {
    let [topic, position] = ['', 0]
    const poll = async ({ timeoutMs, signal }: { timeoutMs: number; signal: AbortSignal }) => {
      await this.method(`${topic}.read`)({ signal })
      const woken = new AbortController()
      this.#wakes.add(() => woken.abort('woken'))
      signal.addEventListener('abort', () => woken.abort('woken'))
      if (position === this.topics[topic].length && !signal.aborted) await sleep(this.world, timeoutMs, woken.signal)
      signal.throwIfAborted()
      return this.topics[topic].slice(position).map(({ key, value }) => ({
        rawKey: key === '' ? null : Buffer.from(key),
        rawValue: value,
        partition: 0,
        offset: position++
      }))
    }
    this.note('consumer.new', options)
    return {
      ...this.client('consumer', { partitionsFor: () => [{ partition: 0 }], position: () => position, close() {} }),
      assign: ([given]: { topic: string }[]) => (topic = given.topic),
      seekToBeginning() {},
      poll
    }
  }

  #producer(options: object): object {
    const send = (topic: string, record: ConfigRecord) => this.append(topic, record)
    this.note('producer.new', options)
    return {
      ...this.client('producer', {
        initTransactions() {},
        transaction: (work: (given: object) => unknown) => work({ send }),
        close() {}
      }),
      send: (topic: string, record: ConfigRecord) => this.method(`${topic}.write`, send)(topic, record)
    }
  }
}
