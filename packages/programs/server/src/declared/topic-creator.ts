// Creates the declared topics that are missing at startup. Runs in the broker's process and uses the broker's
// connection to the controller.
//
// The first attempt finishes before the broker reads any request. A topic that needs more brokers is created later,
// while the node is serving. Several nodes can do this concurrently, because the controller creates each topic only
// once.
import { errorText, OdradekError } from '@odradek/base'
import type { BrokerServer, BrokerServerOptions, DeclaredTopic } from '@odradek/broker'
import { isActive } from '@odradek/metadata'
import { countMachines } from '@odradek/placement'
import { CreateTopicsRequest, ErrorCode, errorByCode } from '@odradek/protocol'
import { exactBackoffMs, type LogLevel, sleep, unlessAborted } from '@odradek/world'

export const APPLY_LOGGER = 'kafka.server.Apply'

export interface StartTopic extends DeclaredTopic {
  /** The file and line of the declaration. */
  readonly origin: string
}

/** Plain data, because it is sent to the broker processes of `--brokers` and `--cores`. */
export interface StartTopics {
  readonly topics: readonly StartTopic[]
  /** The topics of queues. They are never created automatically, because their queue sets them up. */
  readonly heldBack: readonly string[]
  readonly allowsFewerReplicas: boolean
  /** The number of nodes that start together. */
  readonly nodes: number
  /** The broker is an additional core. It starts serving before the node's first broker, which creates the topics. */
  readonly isAdditionalCore?: boolean
}

interface Failure {
  readonly topic: StartTopic
  readonly errorCode: number
  readonly cause: string
}

/** How long a node waits for its peers to start, so that it is not assigned all partitions. */
const PEERS_WAIT_MS = 10_000
const PEERS_POLL_MS = 20
const TIMEOUT_MS = 15_000
const RETRY_BACKOFF = { initialMs: 100, maxMs: 1_000 }
const REPORT_MS = 60_000
/** The controller accepts at most 10,000 metadata records per request. Each topic, partition and setting needs one. */
const BATCH_RECORDS_MAX = 2_000
const NAMES_SHOWN_MAX = 10

/** Retrying does not fix these errors. */
const FATAL_ERRORS: readonly number[] = [
  ErrorCode.INVALID_CONFIG,
  ErrorCode.INVALID_PARTITIONS,
  ErrorCode.INVALID_REQUEST,
  ErrorCode.INVALID_TOPIC_EXCEPTION,
  ErrorCode.POLICY_VIOLATION,
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED
]

export class TopicCreator implements NonNullable<BrokerServerOptions['declared']> {
  readonly heldBack: ReadonlySet<string>
  readonly #given: StartTopics
  readonly #topics: ReadonlyMap<string, StartTopic>
  #replicasMax = Number.POSITIVE_INFINITY

  constructor(given: StartTopics) {
    this.heldBack = new Set(given.heldBack)
    this.#given = given
    this.#topics = new Map(given.topics.map((topic) => [topic.name, topic]))
  }

  topic(name: string): DeclaredTopic | undefined {
    const topic = this.#topics.get(name)
    if (topic?.replicas === undefined || topic.replicas <= this.#replicasMax) return topic
    return { ...topic, replicas: this.#replicasMax, uncappedReplicas: topic.replicas }
  }

  /** Rejects if the controller returns a non-retriable error for a topic. Having too few brokers is retriable. */
  async beforeServing(server: BrokerServer, stopped: AbortSignal): Promise<void> {
    if (this.#given.allowsFewerReplicas) {
      this.#replicasMax = Math.max(this.#given.nodes, countMachines([...server.image.brokers.values()]))
    }
    const missing = missingTopics(server, this.#given.topics)
    if (missing.length === 0 || this.#given.isAdditionalCore) return

    await this.#awaitPeers(server, stopped)
    const refusal = (await this.#request(server, missing, { stopped, validateOnly: true })).find(isFatal)
    if (refusal !== undefined) throw new OdradekError('TOPIC_NOT_CREATED', describe(refusal))

    const failures = await this.#request(server, missing, { stopped, validateOnly: false })
    this.#retry(server, failures, stopped).catch((error) => {
      if (!stopped.aborted) log(server, 'ERROR', `Declared topics are not created: ${errorText(error)}`)
    })
  }

  /** If this node has both roles, the other voters are usually brokers too, so wait for that many brokers. */
  async #awaitPeers(server: BrokerServer, stopped: AbortSignal): Promise<void> {
    const { world, config, metadata } = server
    const expected = Math.max(this.#given.nodes, config.isController ? metadata.membership.voters.length : 1)
    const active = (): number => countMachines([...server.image.brokers.values()].filter(isActive))

    const deadlineMs = world.clock.monotonicMs() + PEERS_WAIT_MS
    while (active() < expected && world.clock.monotonicMs() < deadlineMs) await sleep(world, PEERS_POLL_MS, stopped)
  }

  /** Retries until the topics exist or the node stops. */
  async #retry(server: BrokerServer, first: readonly Failure[], stopped: AbortSignal): Promise<void> {
    const { world } = server
    let reportedMs = Number.NEGATIVE_INFINITY
    let failures = first

    for (let attempt = 0; failures.length > 0; attempt++) {
      if (world.clock.monotonicMs() - reportedMs >= REPORT_MS) {
        reportedMs = world.clock.monotonicMs()
        const waiting = `Not created yet, and not created with defaults either: ${names(failures.map(({ topic }) => topic))}`
        log(server, 'WARN', `${waiting}. The node will retry. ${describe(failures[0])}`)
      }

      await sleep(world, exactBackoffMs(RETRY_BACKOFF, attempt), stopped)
      const topics = failures.map(({ topic }) => topic)
      failures = await this.#request(server, missingTopics(server, topics), { stopped, validateOnly: false })
    }
  }

  /** Resolves to the failures. A topic that already exists is not a failure. */
  async #request(
    server: BrokerServer,
    topics: readonly StartTopic[],
    { stopped, validateOnly }: { stopped: AbortSignal; validateOnly: boolean }
  ): Promise<Failure[]> {
    const failures: Failure[] = []
    const created: StartTopic[] = []

    for (const batch of batches(topics, server.config.get('num.partitions'))) {
      const wanted = batch.map(({ name }) => server.topicCreation.newTopic(name))
      const request = CreateTopicsRequest.create({ topics: wanted, timeoutMs: TIMEOUT_MS, validateOnly })
      const response = await unlessAborted(server.metadata.call('createTopics', request), stopped)
      const results = new Map(response.topics.map((result) => [result.name, result]))

      for (const topic of batch) {
        const { errorCode = ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage } = results.get(topic.name) ?? {}
        if (errorCode === ErrorCode.NONE) created.push(topic)
        else if (errorCode !== ErrorCode.TOPIC_ALREADY_EXISTS) {
          failures.push({ topic, errorCode, cause: errorMessage ?? errorByCode(errorCode).name })
        }
      }
    }
    if (validateOnly) return failures

    // Topics that another node has just created must be visible too.
    if (failures.length < topics.length) await unlessAborted(server.whenMetadataApplied(), stopped)
    for (const topic of created) log(server, 'INFO', describeCreation(`topic ${topic.name}`, topic))
    return failures
  }
}

/** Startup cannot distinguish new topics from deleted ones, so it logs each creation with its source. */
export function describeCreation(what: string, { origin }: { readonly origin: string }): string {
  return `Created the ${what}, which was missing and is declared in ${origin}`
}

const missingTopics = (server: BrokerServer, topics: readonly StartTopic[]): StartTopic[] =>
  topics.filter(({ name }) => server.image.topic(name) === undefined)

const isFatal = ({ errorCode }: Failure): boolean => FATAL_ERRORS.includes(errorCode)

const describe = ({ topic, cause }: Failure): string =>
  `${topic.origin}: topic ${topic.name} cannot be created: ${cause}`

function names(topics: readonly StartTopic[]): string {
  const shown = topics.slice(0, NAMES_SHOWN_MAX).map(({ name }) => name)
  return shown.join(', ') + (topics.length > shown.length ? ` and ${topics.length - shown.length} more` : '')
}

function log({ world }: BrokerServer, level: LogLevel, message: string): void {
  world.logger.log(level, APPLY_LOGGER, message)
}

function* batches(topics: readonly StartTopic[], defaultPartitions: number): Generator<StartTopic[]> {
  let batch: StartTopic[] = []
  let records = 0

  for (const topic of topics) {
    const own = 1 + (topic.partitions ?? defaultPartitions) + topic.configs.length
    if (batch.length > 0 && records + own > BATCH_RECORDS_MAX) {
      yield batch
      batch = []
      records = 0
    }
    batch.push(topic)
    records += own
  }
  if (batch.length > 0) yield batch
}
