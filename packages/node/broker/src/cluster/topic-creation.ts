// Creates topics on demand: for `auto.create.topics.enable`, and internal topics on first use. A request for a topic
// that is being created either waits for that creation or is retried by the client. A topic that was declared at
// startup is created with its declared partitions, replicas and configs, or not at all.
import { REMOTE_LOG_METADATA_TOPIC } from '@odradek/base'
import { type BrokerConfig, remoteLogMetadataSettings } from '@odradek/config'
import type { ForwardedClient } from '@odradek/metadata'
import {
  CommandSetting,
  type CreateTopicsRequest,
  type CreateTopicsResponse,
  ErrorCode,
  errorByCode,
  growthField,
  type Input
} from '@odradek/protocol'
import { RateLimitedLog } from '@odradek/transport'
import type { World } from '@odradek/world'
import { GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC } from './internal-topics.ts'

type NewTopic = NonNullable<Input<CreateTopicsRequest>['topics']>[number]

const LOGGER = 'kafka.server.DefaultAutoTopicCreationManager'
const CONTROLLER_DEFAULT = -1
const TIMEOUT_MS = 30_000
/** The maximum number of concurrent background creations. Clients retry their requests for any further topics. */
const BACKGROUND_CREATIONS_MAX = 1_000
const JOINING_MAX = 1_000

/** Omitted fields use the defaults for auto-created topics. */
export interface DeclaredTopic {
  readonly name: string
  readonly partitions?: number | undefined
  readonly replicas?: number | undefined
  /** The declared number, if `replicas` had to be lower. */
  readonly uncappedReplicas?: number | undefined
  readonly configs: readonly { readonly name: string; readonly value: string }[]
}

export interface DeclaredTopics {
  /** Topics that a Metadata request must not auto-create. */
  readonly heldBack: ReadonlySet<string>
  topic(name: string): DeclaredTopic | undefined
}

export interface TopicCreationOptions {
  readonly declared?: DeclaredTopics | undefined
  readonly config: BrokerConfig
  readonly createTopics: (
    request: Input<CreateTopicsRequest>,
    client?: ForwardedClient
  ) => Promise<CreateTopicsResponse>
  readonly world: World
}

export class TopicCreation {
  readonly #options: TopicCreationOptions
  readonly #log: RateLimitedLog
  readonly #inFlight = new Map<string, Promise<number>>()
  /** The connections between their JoinGroup and their SyncGroup, oldest first. */
  readonly #joining = new Set<string>()

  constructor(options: TopicCreationOptions) {
    this.#options = options
    this.#log = new RateLimitedLog(options.world, LOGGER)
  }

  /** The request for one topic. `configs` replace the usual overrides, and declared ones take precedence over both. */
  newTopic(name: string, configs?: NewTopic['configs']): NewTopic {
    const usual = usualTopic(name, this.#options.config)
    const declared = this.#options.declared?.topic(name)
    const all = [...(configs ?? usual.configs ?? []), ...(declared?.configs ?? [])]
    return {
      ...usual,
      numPartitions: declared?.partitions ?? usual.numPartitions,
      replicationFactor: declared?.replicas ?? usual.replicationFactor,
      ...(declared?.uncappedReplicas && {
        unknownTaggedFields: [growthField({ declared: declared.uncappedReplicas })]
      }),
      configs: [...new Map(all.map((config) => [config.name, config])).values()]
    }
  }

  /**
   * Resolves when the topics are usable, with an error code for each that is not. `configs` replace the usual
   * overrides.
   */
  async create(names: readonly string[], configs?: NewTopic['configs']): Promise<Map<string, number>> {
    this.#start(
      names.filter((name) => !this.#inFlight.has(name)),
      { configs }
    )
    // Await all creations in the same tick, because a creation is removed from `#inFlight` as soon as it completes.
    const outcomes = await Promise.all(names.map((name) => this.#inFlight.get(name) ?? ErrorCode.NONE))
    const errors = new Map<string, number>()
    for (const [index, name] of names.entries()) {
      const errorCode = outcomes[index]
      if (errorCode !== ErrorCode.NONE) errors.set(name, errorCode)
    }
    return errors
  }

  onJoinGroup(connectionId: string): void {
    this.#joining.add(connectionId)
    if (this.#joining.size > JOINING_MAX) this.#joining.delete(this.#joining.values().next().value as string)
  }

  onSyncGroup(connectionId: string): void {
    this.#joining.delete(connectionId)
  }

  /**
   * Returns the creations that a Metadata request must wait for if its connection is joining a group. A group leader
   * assigns the partitions that its Metadata request finds, and kafka-go watches for new partitions only after the
   * topic has appeared.
   */
  awaitedBy(connectionId: string, names: readonly string[]): Promise<unknown> | undefined {
    if (names.length === 0 || !this.#joining.has(connectionId)) return undefined
    return Promise.all(names.map((name) => this.#inFlight.get(name)))
  }

  /** Starts creating the topics without waiting for them. */
  begin(names: readonly string[], client?: ForwardedClient): void {
    const fresh = names.filter((name) => !this.#inFlight.has(name) && !this.#options.declared?.heldBack.has(name))
    this.#start(fresh.slice(0, Math.max(0, BACKGROUND_CREATIONS_MAX - this.#inFlight.size)), { client })
  }

  #start(
    names: readonly string[],
    { client, configs }: { client?: ForwardedClient; configs?: NewTopic['configs'] }
  ): void {
    if (names.length === 0) return
    const created = this.#options.createTopics(
      {
        topics: names.map((name) => this.newTopic(name, configs)),
        timeoutMs: TIMEOUT_MS,
        validateOnly: false
      },
      client
    )
    const byName = created.then(({ topics }) => new Map(topics.map((topic) => [topic.name, topic])))
    for (const name of names) {
      const outcome = byName.then(
        (results) => this.#creationResult(results.get(name), name),
        () => ErrorCode.UNKNOWN_TOPIC_OR_PARTITION as number
      )
      this.#inFlight.set(name, outcome)
      void outcome.then(() => this.#inFlight.delete(name))
    }
  }

  #creationResult(made: CreateTopicsResponse['topics'][number] | undefined, name: string): number {
    const errorCode = made?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
    // another request was faster: the topic exists
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) return ErrorCode.NONE
    // With an invalid setting, clients would retry forever, so log the cause.
    const error = errorByCode(errorCode).name
    const reason = made?.errorMessage == null ? '' : `: ${made.errorMessage}`
    this.#log.log('WARN', error, `Auto topic creation failed for ${name} with error '${error}'${reason}`)
    return errorCode
  }
}

/**
 * A cluster that has grown from one node still has replication factors of 1 in its static settings, so the cluster-wide
 * default factor overrides them.
 */
function usualTopic(name: string, config: BrokerConfig): NewTopic {
  const topic = configuredTopic(name, config)
  const replicationFactor = config.get(CommandSetting.DEFAULT_FACTOR)
  if (replicationFactor === 0) return topic
  const value = replicationFactor < 3 ? '1' : '2'
  const configs = topic.configs?.map((one) => (one.name === 'min.insync.replicas' ? { ...one, value } : one))
  return { ...topic, replicationFactor, configs }
}

function configuredTopic(name: string, config: BrokerConfig): NewTopic {
  switch (name) {
    case GROUP_METADATA_TOPIC:
      return internalTopic(name, {
        numPartitions: config.get('offsets.topic.num.partitions'),
        replicationFactor: config.get('offsets.topic.replication.factor'),
        configs: {
          'cleanup.policy': 'compact',
          'compression.type': 'producer',
          'segment.bytes': String(config.get('offsets.topic.segment.bytes'))
        }
      })
    case TRANSACTION_STATE_TOPIC:
      return internalTopic(name, {
        numPartitions: config.get('transaction.state.log.num.partitions'),
        replicationFactor: config.get('transaction.state.log.replication.factor'),
        configs: {
          'cleanup.policy': 'compact',
          'compression.type': 'uncompressed',
          'unclean.leader.election.enable': 'false',
          'min.insync.replicas': String(config.get('transaction.state.log.min.isr')),
          'segment.bytes': String(config.get('transaction.state.log.segment.bytes'))
        }
      })
    case SHARE_STATE_TOPIC:
      return internalTopic(name, {
        numPartitions: config.get('share.coordinator.state.topic.num.partitions'),
        replicationFactor: config.get('share.coordinator.state.topic.replication.factor'),
        configs: {
          'cleanup.policy': 'delete',
          'compression.type': 'producer',
          'min.insync.replicas': String(config.get('share.coordinator.state.topic.min.isr')),
          'segment.bytes': String(config.get('share.coordinator.state.topic.segment.bytes')),
          'retention.ms': '-1'
        }
      })
    case REMOTE_LOG_METADATA_TOPIC:
      return remoteLogMetadataTopic(config)
    default:
      return {
        name,
        numPartitions: ownOrDefault(config, 'num.partitions'),
        replicationFactor: ownOrDefault(config, 'default.replication.factor'),
        assignments: [],
        configs: []
      }
  }
}

/** A value that is set on this broker takes precedence over the controller's default. */
function ownOrDefault(config: BrokerConfig, name: 'num.partitions' | 'default.replication.factor'): number {
  return config.isSet(name) ? config.get(name) : CONTROLLER_DEFAULT
}

function remoteLogMetadataTopic(config: BrokerConfig): NewTopic {
  const { partitions, replicationFactor, minInSyncReplicas } = remoteLogMetadataSettings(config)
  return internalTopic(REMOTE_LOG_METADATA_TOPIC, {
    numPartitions: partitions,
    replicationFactor,
    configs: {
      'cleanup.policy': 'delete',
      'min.insync.replicas': String(minInSyncReplicas),
      'remote.storage.enable': 'false',
      'retention.ms': '-1'
    }
  })
}

function internalTopic(
  name: string,
  options: { numPartitions: number; replicationFactor: number; configs: Record<string, string> }
): NewTopic {
  const configs = Object.entries(options.configs).map(([key, value]) => ({ name: key, value }))
  return {
    name,
    numPartitions: options.numPartitions,
    replicationFactor: options.replicationFactor,
    assignments: [],
    configs
  }
}
