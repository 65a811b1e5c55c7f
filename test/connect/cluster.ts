// Workers of one cluster in this process, on a broker of their own, each with its REST interface on a port.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Connector, DistributedHerder, handleRequest, Plugins } from '@odradek/connect'
import { Kafka } from '@odradek/queue'
import { ownConnectors } from '@odradek/server/connect/own-connectors'
import { createNodeWorld } from '@odradek/world/node'
import { startKafka } from 'odradek'
import { openRest, type Rest } from '../../packages/programs/server/src/connect/rest-listeners.ts'
import { JSON_CONVERTERS } from '../../packages/services/connect/test/support/test-worker.ts'

export interface Answered {
  readonly status: number
  // biome-ignore lint/suspicious/noExplicitAny: the responses of many endpoints
  readonly body: any
}

export class ClusterWorker {
  readonly herder: DistributedHerder
  readonly url: string
  readonly #server: Rest
  readonly #kafka: Kafka
  #isStopped = false

  constructor(herder: DistributedHerder, url: string, server: Rest, kafka: Kafka) {
    this.herder = herder
    this.url = url
    this.#server = server
    this.#kafka = kafka
  }

  async request(method: string, path: string, body?: unknown, headers: Record<string, string> = {}): Promise<Answered> {
    const response = await fetch(this.url.replace(/\/$/, '') + path, {
      method,
      headers: { 'content-type': 'application/json', ...headers },
      body: typeof body === 'string' ? body : JSON.stringify(body)
    })
    const text = await response.text()
    return { status: response.status, body: text === '' ? undefined : JSON.parse(text) }
  }

  async stop(): Promise<void> {
    if (this.#isStopped) return
    this.#isStopped = true
    await this.#server.close()
    await this.herder.stop()
    await this.#kafka.close()
  }
}

export class TestCluster implements AsyncDisposable {
  readonly bootstrapServers: string
  readonly folder: string
  readonly kafka: Kafka
  readonly workers: ClusterWorker[] = []
  /** The common settings of all workers. */
  readonly settings: Record<string, string>
  readonly #connectors: readonly Connector[]
  readonly #stop: () => Promise<unknown>

  static async start(
    options: { worker?: Record<string, string>; connectors?: readonly Connector[]; metadataDelayMs?: number } = {}
  ): Promise<TestCluster> {
    const broker = await startKafka()
    broker.metadataDelayMs = options.metadataDelayMs ?? 0
    const folder = await mkdtemp(join(tmpdir(), 'odradek-connect-'))
    return new TestCluster(broker.bootstrapServers, folder, options, () => broker.stop())
  }

  /** On brokers that the caller stops. */
  static async on(bootstrapServers: string, worker: Record<string, string>): Promise<TestCluster> {
    const folder = await mkdtemp(join(tmpdir(), 'odradek-connect-'))
    return new TestCluster(bootstrapServers, folder, { worker }, async () => undefined)
  }

  private constructor(
    bootstrapServers: string,
    folder: string,
    { worker = {}, connectors = [] }: { worker?: Record<string, string>; connectors?: readonly Connector[] },
    stop: () => Promise<unknown>
  ) {
    this.bootstrapServers = bootstrapServers
    this.folder = folder
    this.kafka = new Kafka({ brokers: bootstrapServers })
    this.#connectors = connectors
    this.#stop = stop
    this.settings = {
      ...JSON_CONVERTERS,
      'group.id': 'workers',
      'config.storage.topic': 'connect-configs',
      'offset.storage.topic': 'connect-offsets',
      'status.storage.topic': 'connect-status',
      'config.storage.replication.factor': '1',
      'offset.storage.replication.factor': '1',
      'offset.storage.partitions': '3',
      'status.storage.replication.factor': '1',
      'offset.flush.interval.ms': '50',
      'heartbeat.interval.ms': '100',
      'scheduled.rebalance.max.delay.ms': '0',
      ...worker
    }
  }

  /** Workers without `isReachable` send no requests to each other, like those of MirrorMaker. */
  async add(settings: Record<string, string> = {}, isReachable = true): Promise<ClusterWorker> {
    const logger = { log: () => undefined, isEnabled: () => false }
    const world = createNodeWorld({ logger })
    const given = { listeners: 'http://127.0.0.1:0', ...this.settings, ...settings }
    const server = await openRest(world, given)
    const { url, advertisedId, forwardingTls } = server
    const kafka = new Kafka({ brokers: this.bootstrapServers })
    const plugins = new Plugins()
    for (const connector of [...ownConnectors(world, '4.3.1'), ...this.#connectors]) plugins.add(connector)
    const herder = new DistributedHerder({
      world,
      kafka,
      clients: { 'bootstrap.servers': this.bootstrapServers },
      worker: given,
      plugins,
      workerId: advertisedId,
      url: isReachable ? url : undefined,
      forwardingTls
    })
    const worker = new ClusterWorker(herder, url, server, kafka)
    this.workers.push(worker)
    server.serve((request) => handleRequest(herder, request))
    await herder.start()
    return worker
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.workers.map((worker) => worker.stop()))
    await this.kafka.close()
    await this.#stop()
    await rm(this.folder, { recursive: true, force: true })
  }
}
