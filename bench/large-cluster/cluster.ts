// The reference cluster, or a fraction of it: one real node, which is the controller and every coordinator, and stand-ins
// for the other brokers. Sessions last an hour, so members and stand-ins stay without heartbeats.
import { mkdirSync, mkdtempDisposableSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import type { Uuid } from '@odradek/base'
import { freePort } from '@odradek/testkit/ports'
import { type BrokerKind, type BrokerProcess, startBroker } from '../../test/support/brokers.ts'
import { kafka43ClassPath } from '../../test/support/toolchains.ts'
import { Connection, chunks, range } from './connection.ts'
import type { StandIn } from './stand-in.ts'

export const PARTITIONS_PER_TOPIC = 20
/** The topic whose partitions are on the real node. */
export const LOCAL = 'local'
const HOUR_MS = '3600000'
/** The interval of the periodic tasks that a row measures. */
export const PERIOD_MS = 4000
export const OFFSET_CHECKS = { 'offsets.retention.check.interval.ms': String(PERIOD_MS) }

const REFERENCE = {
  brokers: 100,
  topics: 10_000,
  localPartitions: 2000,
  acls: 50_000,
  users: 10_000,
  /** Each has 1,000 committed offsets. */
  groups: 500,
  members: 500,
  subscribedTopics: 1000
}

type Size = typeof REFERENCE

export const scaleReference = (fraction: number): Size =>
  Object.fromEntries(Object.entries(REFERENCE).map(([name, count]) => [name, Math.round(count * fraction)])) as Size

const SETTINGS = {
  'controller.quorum.voters': '',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  'delegation.token.secret.key': 'secret of the benchmark',
  'broker.session.timeout.ms': HOUR_MS,
  'connections.max.idle.ms': HOUR_MS,
  // A classic group is one record, which holds the subscription of each member.
  'message.max.bytes': String(64 << 20),
  'offsets.topic.num.partitions': '50',
  'group.initial.rebalance.delay.ms': '3000',
  'group.max.session.timeout.ms': HOUR_MS,
  'group.share.max.size': '1000',
  'group.consumer.min.heartbeat.interval.ms': '1000',
  'group.consumer.heartbeat.interval.ms': '1000',
  'group.consumer.min.session.timeout.ms': '2000',
  ...Object.fromEntries(
    ['consumer', 'share', 'streams'].flatMap((type) => [
      [`group.${type}.session.timeout.ms`, HOUR_MS],
      [`group.${type}.max.session.timeout.ms`, HOUR_MS]
    ])
  )
}

type Ports = Record<'broker' | 'controller' | 'sasl' | 'metrics' | 'meter', number>

/** Repeats a request until the node is ready for it. */
export async function retry<T>(attempt: () => Promise<T>): Promise<T> {
  for (const deadlineMs = performance.now() + 120_000; ; await setTimeout(200)) {
    try {
      return await attempt()
    } catch (error) {
      if (performance.now() > deadlineMs) throw error
    }
  }
}

const withMeter = (port: number) => ({
  NODE_OPTIONS: `--import ${new URL('meter.ts', import.meta.url)}`,
  METER_PORT: String(port)
})

export class Cluster implements AsyncDisposable {
  readonly kind: BrokerKind
  readonly size: Size
  readonly ports: Ports
  readonly topics: readonly string[]
  readonly topicIds = new Map<string, Uuid>()
  readonly standIns: StandIn[] = []
  /** What ends with the cluster. */
  readonly resources = new AsyncDisposableStack()
  /** The meters of the running nodes. */
  readonly meterPorts = new Set<number>()
  node!: BrokerProcess
  /** Connections of a super user. */
  broker!: Connection
  controller!: Connection
  #settings: Record<string, string> = {}
  #builtPackage: string | undefined
  readonly #folder = this.resources.use(mkdtempDisposableSync(join(tmpdir(), 'odradek-large-')))

  private constructor(kind: BrokerKind, size: Size, ports: Ports) {
    this.kind = kind
    this.ports = ports
    this.size = size
    const prefix = (index: number) => {
      if (index < this.size.subscribedTopics) return 'events'
      return index < this.size.topics / 2 ? 'audit' : 'logs'
    }
    this.topics = range(this.size.topics).map((index) => `${prefix(index)}.tenant-${String(index).padStart(5, '0')}`)
  }

  /** With `checkout`, the node runs the sources in that folder. */
  static async start(kind: BrokerKind, size: Size, checkout?: string): Promise<Cluster> {
    const [broker, controller, sasl, metrics, meter] = await Promise.all(range(5).map(() => freePort()))
    const cluster = new Cluster(kind, size, { broker, controller, sasl, metrics, meter })
    if (checkout !== undefined) cluster.#linkCommands(checkout)
    // Apache Kafka is never restarted, because a killed broker may have to wait for the end of its session.
    await cluster.#startNode(kind === 'apache' ? OFFSET_CHECKS : {})
    return cluster
  }

  /** Makes a folder that has the commands of a checkout where a built package has them. */
  #linkCommands(checkout: string): void {
    this.#builtPackage = join(this.#folder.path, 'package')
    mkdirSync(join(this.#builtPackage, 'lib'), { recursive: true })
    symlinkSync(resolve(checkout, 'node_modules/@odradek/cli/bin'), join(this.#builtPackage, 'lib/bin'))
  }

  /** Kills the node, and resolves when it serves all groups again. */
  async restart(settings: Record<string, string> = {}): Promise<void> {
    await this.node.kill()
    await this.node[Symbol.asyncDispose]()
    await this.#startNode(settings)
  }

  /** Restarts the node, unless it already runs with these settings. */
  async runWith(settings: Record<string, string>): Promise<void> {
    if (settings !== this.#settings) await this.restart(settings)
  }

  /** After a failed row, the node may have exited, and the connections may still have unread responses. */
  async recover(): Promise<void> {
    if (!this.node.exited) return this.#connect()
    console.error(`The node has exited:\n${this.node.output().slice(-2000)}`)
    await this.restart(this.#settings)
  }

  async #connect(): Promise<void> {
    this.broker = this.resources.use(await Connection.open(this.ports.broker))
    this.controller = this.resources.use(await retry(() => Connection.open(this.ports.controller)))
  }

  async #startNode(settings: Record<string, string>): Promise<void> {
    const { kind, ports } = this
    this.#settings = settings
    const listeners = `PLAINTEXT://127.0.0.1:${ports.broker},CONTROLLER://127.0.0.1:${ports.controller},APPS://127.0.0.1:${ports.sasl}`
    this.node = await startBroker({
      kind,
      port: ports.broker,
      dataDir: join(this.#folder.path, 'data'),
      format: ['--standalone'],
      builtPackage: this.#builtPackage,
      startTimeoutMs: 300_000,
      env: withMeter(ports.meter),
      ...(kind === 'apache' && {
        classPath: kafka43ClassPath(),
        javaFlags: ['-Xmx4g', '-XX:+UseG1GC', '-XX:MaxGCPauseMillis=20']
      }),
      overrides: {
        ...SETTINGS,
        listeners,
        'advertised.listeners': listeners,
        'broker.rack': 'zone-1',
        'controller.quorum.bootstrap.servers': `127.0.0.1:${ports.controller}`,
        'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,APPS:SASL_PLAINTEXT',
        'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
        'listener.name.apps.scram-sha-256.sasl.jaas.config':
          'org.apache.kafka.common.security.scram.ScramLoginModule required;',
        'odradek.metrics.listener': `127.0.0.1:${ports.metrics}`,
        ...settings
      }
    })
    if (kind === 'odradek') this.meterPorts.add(ports.meter)
    await this.#connect()

    // This creates the internal topics before there are stand-ins, so they are on the real node.
    for (const [keyType, key] of ['group', 'transaction', 'group:AAAAAAAAAAAAAAAAAAAAAg:0'].entries()) {
      await retry(() => this.broker.call('FindCoordinator', 6, { keyType, coordinatorKeys: [key] }))
    }
    const groups = range(500).map((index) => ({ groupId: `probe-${index}`, topics: [] }))
    await retry(() => this.broker.call('OffsetFetch', 8, { groups }))
  }

  /** Starts a controller that is not a voter yet. */
  async startController(id: number): Promise<BrokerProcess> {
    const [port, meterPort] = [await freePort(), await freePort()]
    const listeners = `CONTROLLER://127.0.0.1:${port}`
    const overrides = {
      ...SETTINGS,
      listeners,
      'advertised.listeners': listeners,
      'process.roles': 'controller',
      'node.id': String(id),
      'controller.quorum.bootstrap.servers': `127.0.0.1:${this.ports.controller}`
    }
    const options = { port, overrides, format: ['--no-initial-controllers'], env: withMeter(meterPort) }
    const controller = this.resources.use(await startBroker({ kind: this.kind, ...options }))
    this.meterPorts.add(meterPort)
    return controller
  }

  topicId(name: string): Uuid {
    return this.topicIds.get(name) as Uuid
  }

  /** Commits an offset for each partition of the topics. */
  async commit(groupId: string, names: readonly string[], member = { memberId: '', epoch: -1 }): Promise<void> {
    const partitions = range(PARTITIONS_PER_TOPIC).map((partitionIndex) => ({ partitionIndex, committedOffset: 1 }))
    const sender = { groupId, memberId: member.memberId, generationIdOrMemberEpoch: member.epoch }
    for (const part of chunks(names, 50)) {
      await this.broker.call('OffsetCommit', 9, { ...sender, topics: part.map((name) => ({ name, partitions })) })
    }
  }

  /** Sets a dynamic setting. */
  async configure(
    resource: { resourceType: number; resourceName: string },
    name: string,
    value: string
  ): Promise<void> {
    const resources = [{ ...resource, configs: [{ name, configOperation: 0, value }] }]
    await this.broker.call('IncrementalAlterConfigs', 1, { resources })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.node.kill()
    await this.node[Symbol.asyncDispose]()
    await this.resources.disposeAsync()
  }
}
