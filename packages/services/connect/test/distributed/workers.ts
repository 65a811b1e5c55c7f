// Real workers on a real broker in virtual time, with a source whose tasks the test watches and steers.
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { test } from 'node:test'
import { type Machine, type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import type { World } from '@odradek/world'
import type { SourceConnector, SourceContext, SourceRecord } from '../../src/connector.ts'
import { type ConfigRecord, ConfigState } from '../../src/distributed/config-state.ts'
import { DistributedHerder } from '../../src/distributed/herder.ts'
import type { Herder } from '../../src/herder/herder.ts'
import { StandaloneHerder } from '../../src/herder/standalone.ts'
import { type OffsetBacking, OffsetStore } from '../../src/offsets/offset-store.ts'
import { Plugins } from '../../src/plugins.ts'
import { handleRequest } from '../../src/rest/api.ts'
import { SIGNATURE, SIGNATURE_ALGORITHM } from '../../src/rest/forward.ts'
import type { Settings } from '../../src/settings.ts'
import { sleep } from '../../src/worker/waiting.ts'

/** A reference to the secret `hunter2`. */
export const REFERENCE = '$' + '{env:SECRET}'
export const SOURCE = { name: 'c', 'connector.class': 'source', 'tasks.max': '2', login: REFERENCE }
export const EXACTLY_ONCE = { 'exactly.once.source.support': 'enabled' }
export const ALL_RUNNING = 'RUNNING RUNNING RUNNING'

const WORKER = {
  'key.converter': 'StringConverter',
  'value.converter': 'StringConverter',
  'group.id': 'g',
  'config.storage.topic': 'configs',
  'offset.storage.topic': 'offsets',
  'status.storage.topic': 'statuses',
  'config.storage.replication.factor': '1',
  'offset.storage.replication.factor': '1',
  'status.storage.replication.factor': '1',
  'offset.storage.partitions': '1',
  'status.storage.partitions': '1',
  'heartbeat.interval.ms': '300',
  'session.timeout.ms': '3000',
  'scheduled.rebalance.max.delay.ms': '0',
  'offset.flush.interval.ms': '500'
}
/** A group has come to rest this long after a change. */
const SETTLE_MS = 1000
const POLL_MS = 200

/** A task of the source, from the first call of its `read` on. */
export interface TaskRun extends Pick<SourceContext, 'settings' | 'log'> {
  readonly worker: string
  /** The task yields these records, and throws these errors. */
  readonly next: (SourceRecord | Error)[]
  /** The task ends this long after it is told to. */
  stopMs: number
}

export class Worker<H extends Herder & { stop(): Promise<void> } = DistributedHerder> {
  readonly herder: H
  readonly machine: Machine
  readonly #cluster: SimulatedCluster

  constructor(cluster: SimulatedCluster, machine: Machine, herder: H) {
    this.#cluster = cluster
    this.machine = machine
    this.herder = herder
  }

  /** Sends a request such as `PUT /connectors/c/pause`, and returns its status. */
  async request(line: string, body?: unknown, headers: Record<string, string> = {}): Promise<number> {
    const [method, url] = line.split(' ')
    const request = { method, url, headers, contentType: 'application/json', body: JSON.stringify(body) ?? '' }
    return (await handleRequest(this.herder, request)).status
  }

  /** As `request`, but waits until the workers have acted on it. */
  async ask(line: string, body?: unknown, headers?: Record<string, string>): Promise<number> {
    const status = await this.request(line, body, headers)
    await this.#cluster.sleep(SETTLE_MS)
    return status
  }

  put(more: Settings = {}): Promise<number> {
    return this.ask('PUT /connectors/c/config', { ...SOURCE, ...more })
  }

  /** The states of a connector and its tasks. */
  states(name = 'c'): string {
    const { connector, tasks } = this.herder.connectorStatus(name)
    return [connector, ...tasks].map(({ state }) => state).join(' ')
  }
}

export class Workers {
  readonly cluster: SimulatedCluster
  /** The running tasks by their names, such as `c-0`. */
  readonly tasks = new Map<string, TaskRun>()
  /** The test may replace these parts of the source. */
  readonly hooks: {
    beforeTasks?(): unknown
    taskCount?: number
    check?: SourceConnector['check']
    checkOffsets?(): void
  } = {}
  /** While this is true, no worker reaches the REST interface of another. */
  isRestDown = false
  /** The present value of `REFERENCE`. */
  secret = 'hunter2'
  readonly #events: string[] = []
  readonly #herders = new Map<string, Herder>()

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
  }

  /** Returns what tasks have done since the last call: `c-0 starts`, `c-0 stops`. */
  takeEvents(task = ''): string[] {
    return this.#events.splice(0).filter((event) => event.startsWith(task))
  }

  task(name: string): TaskRun {
    return this.tasks.get(name) ?? assert.fail(`${name} does not run`)
  }

  /** Lets a task yield a record or throw an error, and waits for the effect. */
  async feed(task: string, next: Partial<SourceRecord> | Error): Promise<void> {
    const usual = { topic: 'out', value: 'v', partition: { file: 'a' }, offset: { at: 1 } }
    this.task(task).next.push(next instanceof Error ? next : { ...usual, ...next })
    await this.settle()
  }

  settle(): Promise<void> {
    return this.cluster.sleep(SETTLE_MS)
  }

  async standalone(settings: Settings, backing: OffsetBacking): Promise<Worker<StandaloneHerder>> {
    const machine = this.cluster.machine('alone')
    const offsets = new OffsetStore(backing)
    const herder = new StandaloneHerder({ ...this.#options('alone', machine.world, settings), offsets })
    await herder.start()
    return new Worker(this.cluster, machine, herder)
  }

  /** A worker without REST is one of MirrorMaker. */
  create(name: string, settings: Settings = {}, { hasRest = true } = {}): Worker {
    const machine = this.cluster.machine(name)
    const network = { ...machine.world.network, request: this.#serve }
    const herder = new DistributedHerder({
      ...this.#options(name, { ...machine.world, network }, settings),
      clients: { 'bootstrap.servers': this.cluster.brokers.join() },
      url: hasRest ? `http://${name}:8083/` : undefined
    })
    this.#herders.set(name, herder)
    return new Worker(this.cluster, machine, herder)
  }

  /** The first worker is the leader. */
  async start(name: string, settings?: Settings, options?: { hasRest: boolean }): Promise<Worker> {
    const worker = this.create(name, settings, options)
    await worker.herder.start()
    await this.settle()
    return worker
  }

  /** Writes to one of the workers' topics, as another worker does. */
  async append(topic: 'configs' | 'statuses', ...records: ConfigRecord[]): Promise<void> {
    const compacted = { name: topic, configs: { 'cleanup.policy': 'compact' } } as const
    await this.cluster.admin.createTopics([compacted], { ifNotExists: true })
    await using producer = this.cluster.kafka.producer()
    await producer.sendBatch(topic, records)
  }

  /** The keys of the committed records of the config topic. */
  async configKeys(): Promise<string[]> {
    return (await this.cluster.read('configs')).map(({ rawKey }) => String(rawKey))
  }

  /** The state after the records of the config topic. `onRecord` sees it after each. */
  async readConfigs(onRecord?: (state: ConfigState) => void): Promise<ConfigState> {
    const state = new ConfigState()
    for (const { rawKey, rawValue, offset } of await this.cluster.read('configs')) {
      state.apply(String(rawKey), rawValue, offset)
      onRecord?.(state)
    }
    return state
  }

  async signature(body: string): Promise<Record<string, string>> {
    const hmac = createHmac('sha256', (await this.readConfigs()).sessionKey?.key ?? '').update(body)
    return { [SIGNATURE]: hmac.digest('base64'), [SIGNATURE_ALGORITHM]: 'HmacSHA256' }
  }

  /** The simulated network has no HTTP server. */
  readonly #serve: World['network']['request'] = async ({ method = 'GET', url, headers = {}, body = '' }) => {
    const { hostname, pathname, search } = new URL(url)
    const herder = this.#herders.get(hostname)
    if (herder === undefined || this.isRestDown) throw new Error(`${hostname} cannot be reached`)

    const request = {
      method,
      url: pathname + search,
      headers,
      contentType: headers['content-type'],
      body: String(body)
    }
    const response = await handleRequest(herder, request)
    return { status: response.status, headers: {}, body: Buffer.from(JSON.stringify(response.body) ?? '') }
  }

  #options(workerId: string, world: World, settings: Settings) {
    const plugins = new Plugins()
    plugins.add(this.#source(workerId, world))
    plugins.add({ type: 'sink', name: 'sink', version: '1', open: () => ({ write() {} }) })

    const lookUp = (value: string) =>
      value === 'unknown secret' ? assert.fail(value) : value.replace(REFERENCE, this.secret)
    const resolve = (given: Settings) =>
      Object.fromEntries(Object.entries(given).map(([name, value]) => [name, lookUp(value)]))
    return { world, kafka: this.cluster.connect(world), worker: { ...WORKER, ...settings }, plugins, workerId, resolve }
  }

  #source(worker: string, world: World): SourceConnector {
    const { hooks, tasks } = this
    const events = this.#events
    return {
      type: 'source',
      name: 'source',
      version: '1',
      check: (settings, origin) => hooks.check?.(settings, origin),
      checkOffsets: () => hooks.checkOffsets?.(),
      async tasks(settings, maxTasks) {
        await hooks.beforeTasks?.()
        return Array.from({ length: Number(settings.count ?? hooks.taskCount ?? maxTasks) }, (_, id) => ({
          part: String(id),
          url: `db/${settings.login}`
        }))
      },
      async *read({ settings, signal, log }) {
        const name = `${settings.name}-${settings.part}`
        const run: TaskRun = { worker, settings, log, next: [], stopMs: 30 }
        tasks.set(name, run)
        events.push(`${name} starts`)
        try {
          while (!signal.aborted) {
            const next = run.next.shift()
            if (next instanceof Error) throw next
            if (next === undefined) await sleep(world, POLL_MS, signal)
            else yield next
          }
          await sleep(world, run.stopMs)
          if (run.next[0] instanceof Error) throw run.next[0]
        } finally {
          if (tasks.get(name) === run) tasks.delete(name)
          events.push(`${name} stops`)
        }
      }
    }
  }
}

export function scenario(name: string, run: (workers: Workers, cluster: SimulatedCluster) => Promise<void>): void {
  test(name, () => withCluster({}, (cluster) => run(new Workers(cluster), cluster)))
}
