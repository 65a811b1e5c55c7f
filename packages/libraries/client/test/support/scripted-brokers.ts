// The brokers 1 and 2 without sockets, in virtual time. A request waits until the test responds to it, so that the test
// decides every race. Metadata and FindCoordinator get their responses at once. The topic `a` has two partitions on
// broker 1.
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import {
  ErrorCode,
  type FindCoordinatorRequest,
  type MessageCodec,
  type MetadataRequest,
  RecordBatch
} from '@odradek/protocol'
import { partial, type Some } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { ClientConnection, type ClientConnectionOptions, type SendOptions } from '@odradek/transport'
import { type LogLevel, unlessAborted, type World } from '@odradek/world'
import { KafkaError } from '../../src/errors.ts'
import { Kafka } from '../../src/kafka.ts'
import { Cluster, type ClusterOptions } from '../../src/network/cluster.ts'

export type Code = keyof typeof ErrorCode
export const TOPIC_ID = 'AAAAAAAAQACAAAAAAAAAAQ'
export const OTHER_ID = 'AAAAAAAAQACAAAAAAAAAAg'
export const [A0, A1] = [0, 1].map((partition) => ({ topic: 'a', partition }))
/** Longer than the first back-off, and shorter than the second. */
export const BACKOFF_MS = 140

export const failure = (code: Code) => new KafkaError(ErrorCode[code])
export const refusal = (code: Code) => ({ errorCode: ErrorCode[code] })
export const LOST = failure('NETWORK_EXCEPTION')

/** The first batch in the body of a Produce request. */
export function producedBatch(body: unknown): RecordBatch {
  const { topicData } = body as { topicData: { partitionData: { records: Buffer[] }[] }[] }
  return new RecordBatch(Buffer.concat(topicData[0].partitionData[0].records), 0)
}

/** `state` is `pending`, `done`, or the code or the message of the error. */
export function watch<T>(promise: PromiseLike<T> | undefined) {
  const watched: { state: string; value?: T } = { state: 'pending' }
  Promise.resolve(promise).then(
    (value) => Object.assign(watched, { state: 'done', value }),
    (error) => (watched.state = error?.code ?? error?.message ?? error)
  )
  return watched
}

interface Request {
  readonly api: string
  readonly nodeId: number
  readonly version: number
  readonly body: unknown
  readonly options: SendOptions
  isOpen: boolean
  end(response: object): void
}

export class ScriptedBrokers extends VirtualWorld {
  /** Debug messages are left out of `lines`. */
  override readonly logger = {
    log: (level: LogLevel, _logger: string, message: string, error?: unknown): void => {
      if (level !== 'DEBUG') this.lines.push({ level, message, error })
    },
    isEnabled: (): boolean => true
  }
  readonly world: World
  readonly topics: Record<
    string,
    { topicId?: string; leaders: number[]; epoch?: number; errorCode?: number; isInternal?: boolean }
  > = { a: { topicId: TOPIC_ID, leaders: [1, 1], epoch: 1 } }
  nodeIds = [1, 2]
  /** Immediate responses, by the name of the API. An Error is a failure of the connection. */
  readonly handlers: Record<string, ((body: never, nodeId: number) => object | undefined) | undefined> = {
    Metadata: (body) => this.metadata(body),
    FindCoordinator: ({ coordinatorKeys }: FindCoordinatorRequest) => ({
      coordinators: coordinatorKeys.map((key) => ({ key, nodeId: 1, host: 'b1', port: 9092 }))
    })
  }
  /** The highest versions of older brokers; -1 for a missing API. */
  readonly versions: Record<string, number> = {}
  readonly features = new Map<string, number>()
  readonly connectErrors: Record<number, Error> = {}
  readonly connects: ClientConnectionOptions[] = []
  readonly connections = new Set<{ host: string; hangUp(): void }>()
  readonly #requests: Request[] = []
  #hasDeferred = false

  constructor(t: TestContext) {
    super()
    const { clock, timers, random, logger } = this
    const defer = (callback: () => void) => {
      this.#hasDeferred = true
      timers.defer(callback)
    }
    this.world = partial<World>({ clock, timers: { ...timers, defer }, random, logger })
    t.mock.method(ClientConnection, 'connect', async (options: ClientConnectionOptions) => this.connect(options))
  }

  cluster(options: Partial<ClusterOptions> = {}): Cluster {
    return new Cluster({ world: this.world, brokers: 'b1:9092', ...options })
  }

  kafka(): Kafka {
    return new Kafka({ world: this.world, brokers: 'b1:9092', enableMetricsPush: false })
  }

  requests(api: string): Request[] {
    return this.#requests.filter((request) => request.api === api)
  }

  count(api: string): number {
    return this.requests(api).length
  }

  last<T = Record<string, unknown>>(api: string): T {
    return this.requests(api).at(-1)?.body as T
  }

  /** The APIs of the requests without a response. */
  get waiting(): string {
    return this.#requests.flatMap(({ api, isOpen }) => (isOpen ? api : [])).join(' ')
  }

  /** Responds to the oldest request that waits. */
  async respond(api: string, response: object = {}): Promise<void> {
    await this.advance(0)
    const request = this.requests(api).find(({ isOpen }) => isOpen) ?? assert.fail(`no ${api} among "${this.waiting}"`)
    request.end(response)
    await this.advance(0)
  }

  /** Asserts that the next request comes after the first back-off, and not at once. */
  async expectRetry(api: string): Promise<void> {
    assert.ok(!this.waiting.split(' ').includes(api), `${api} has no back-off`)
    await this.advance(BACKOFF_MS)
    assert.ok(this.waiting.split(' ').includes(api), `${api} is not retried`)
  }

  /** The chains of promises in a client are longer than those that the base class waits for. */
  override async settle(): Promise<void> {
    do {
      this.#hasDeferred = false
      await super.settle()
      await setImmediate()
    } while (this.#hasDeferred)
  }

  metadata({ topics }: Pick<MetadataRequest, 'topics'>): object {
    const all = Object.keys(this.topics)
    const names = topics?.flatMap(
      ({ name, topicId }) => name ?? all.filter((name) => this.topics[name].topicId === topicId)
    )
    return {
      clusterId: 'c',
      controllerId: 1,
      brokers: this.nodeIds.map((nodeId) => ({ nodeId, host: `b${nodeId}`, port: 9092 })),
      topics: (names ?? all).map((name) => {
        if (!(name in this.topics)) return { name, ...refusal('UNKNOWN_TOPIC_OR_PARTITION') }
        const { leaders, epoch: leaderEpoch, ...topic } = this.topics[name]
        return {
          name,
          ...topic,
          partitions: leaders.map((leaderId, partitionIndex) => ({ partitionIndex, leaderId, leaderEpoch }))
        }
      })
    }
  }

  connect(options: ClientConnectionOptions): ClientConnection | Promise<ClientConnection> {
    const { host, port } = options
    const nodeId = Number(host.slice(1))
    this.connects.push(options)
    if (nodeId in this.connectErrors) throw this.connectErrors[nodeId]
    const closing = new AbortController()
    const end = (isClosedByUs: boolean) => () => {
      connection.isClosedByUs = isClosedByUs
      this.connections.delete(handle)
      closing.abort(LOST)
    }
    const connection = {
      host,
      port,
      inFlight: 0,
      isClosedByUs: false as boolean,
      features: this.features,
      apiVersions: { ranges: new Map(), supports: () => true, hasExtension: () => false },
      close: end(true),
      destroy: end(true),
      onClose: (listener: () => void) => closing.signal.addEventListener('abort', listener),
      versionFor: (
        { name, maxVersion }: MessageCodec<unknown>,
        { min = 0, max = maxVersion }: { min?: number; max?: number } = {}
      ): number => {
        const version = Math.min(max, this.versions[name.replace('Request', '')] ?? maxVersion)
        if (version < min) throw failure('UNSUPPORTED_VERSION')
        return version
      },
      send: async (
        codec: MessageCodec<unknown>,
        responseCodec: MessageCodec<unknown>,
        body: never,
        options: SendOptions = {}
      ): Promise<unknown> => {
        options.signal?.throwIfAborted()
        const version =
          options.version ?? connection.versionFor(codec, { min: options.minVersion, max: options.maxVersion })
        const { promise, resolve } = Promise.withResolvers<object>()
        const request = {
          api: codec.name.replace('Request', ''),
          nodeId,
          version,
          body,
          options,
          isOpen: true,
          end: resolve
        }
        assert.ok(this.#requests.push(request) < 2000, 'requests without a pause')
        const immediate = this.handlers[request.api]?.(body, nodeId)
        if (immediate !== undefined) resolve(immediate)
        connection.inFlight++
        const response = await unlessAborted(unlessAborted(promise, closing.signal), options.signal).finally(() => {
          connection.inFlight--
          request.isOpen = false
        })
        if (response instanceof Error) throw response
        // A response to a commit that states nothing accepts every partition.
        return responseCodec.create(request.api === 'OffsetCommit' ? Object.assign({}, body, response) : response)
      }
    } satisfies Some<ClientConnection>
    const handle = { host, hangUp: end(false) }
    this.connections.add(handle)
    return partial<ClientConnection>(connection)
  }
}
