// Reads the declarations for startup and applies them to the cluster. Startup only creates missing resources and logs
// all other differences, so that a node with an outdated file cannot revert a change.
//
// The brokers create the topics before they serve clients (topic-creator.ts). This module then creates users, queues
// and schemas with the planner of `odradek apply`, in one process for all brokers that a command runs.
import { closest, errorText, holdsBrokerState, OdradekError } from '@odradek/base'
import { type BrokerConfig, topicConfigDefinitions, validateTopicConfig } from '@odradek/config'
import { isSingleNode, topicNameProblem } from '@odradek/metadata'
import {
  completeNewTopics,
  type Declarations,
  type DeclaredTopic,
  type DeclaredUser,
  declaredTopicNames,
  declareTopics,
  fieldPlace,
  formatPlace,
  formatProblem,
  formatProblems,
  mergeDeclarations,
  NOTHING,
  type Problem,
  queueTopics,
  readDeclarations
} from '@odradek/operations/apply'
import { exactBackoffMs, type Logger, sleep, unlessAborted } from '@odradek/world'
import type { ConsolePlan, NodeConsole } from '../console/node-console.ts'
import { createMissing, isCreatedAtStart } from './create-missing.ts'
import { KnownUsers } from './known-users.ts'
import { type NodeClients, openNodeClients } from './node-clients.ts'
import { APPLY_LOGGER, type StartTopic, type StartTopics, TopicCreator } from './topic-creator.ts'
import { parseTopicList } from './topic-list.ts'

export interface DeclaredOptions {
  /** File paths and `topic()` objects, in addition to the declarations in the settings. */
  readonly given?: readonly (string | Parameters<typeof declareTopics>[0][number])[] | undefined
  /** The number of nodes that the command starts. Default 1. */
  readonly nodes?: number
  /** True if these nodes are the whole cluster. Provides the default for odradek.apply.fewer.replicas.enable. */
  readonly isDevelopment?: boolean
  /** True if the node's data outlives it. It then remembers the declared users, and recreates none that was deleted. */
  readonly isPersistent?: boolean
  /** Returns the users to create in place of the declared ones. */
  readonly adaptUsers?: ((users: readonly DeclaredUser[]) => readonly DeclaredUser[]) | undefined
}

interface Serving {
  readonly plan: ConsolePlan
  readonly registry: NodeConsole | undefined
  readonly logger: Logger
  /** Resolves when the node receives a stop request. */
  readonly stopped?: Promise<unknown>
}

const FEWER_REPLICAS = 'odradek.apply.fewer.replicas.enable'
const RETRY_BACKOFF = { initialMs: 1_000, maxMs: 60_000 }

export class Declared {
  readonly forBrokers: StartTopics
  readonly #declarations: Declarations
  readonly #config: BrokerConfig
  readonly #isDevelopment: boolean
  readonly #isPersistent: boolean
  readonly #closed = new AbortController()
  #clients: Promise<NodeClients> | undefined

  static async read(config: BrokerConfig, options: DeclaredOptions): Promise<Declared> {
    const { given = [] } = options
    const paths = [...config.get('odradek.apply.files'), ...given.filter((one) => typeof one === 'string')]
    const objects = given.filter((one) => typeof one !== 'string')

    try {
      const declarations = mergeDeclarations([
        paths.length === 0
          ? NOTHING
          : await readDeclarations(paths, { cwd: process.cwd(), env: process.env, defersPasswords: true }),
        declareTopics(objects, { file: 'apply of startKafka' }),
        { ...NOTHING, topics: parseTopicList(config.get('odradek.apply.topics') ?? '') }
      ])
      const problems = [
        ...declarations.topics.flatMap(topicProblems),
        ...listNewTopics(declarations).flatMap((each) => each.problems)
      ]
      if (problems.length > 0) throw new OdradekError('CONFIG_INVALID', formatProblems(problems))
      const users = options.adaptUsers?.(declarations.users) ?? declarations.users
      return new Declared({ ...declarations, users }, config, options)
    } catch (error) {
      // A USAGE error would print the help text, which hides the cause.
      if (!(error instanceof OdradekError) || error.code !== 'USAGE') throw error
      throw new OdradekError('CONFIG_INVALID', error.message)
    }
  }

  private constructor(declarations: Declarations, config: BrokerConfig, options: DeclaredOptions) {
    const { nodes = 1, isDevelopment = false, isPersistent = false } = options
    this.#declarations = declarations
    this.#config = config
    this.#isDevelopment = isDevelopment
    this.#isPersistent = isPersistent
    this.forBrokers = {
      topics: listNewTopics(declarations).map(({ topic }) => startTopic(topic)),
      heldBack: declarations.queues.filter(({ isDeleted }) => !isDeleted).flatMap(queueTopics),
      allowsFewerReplicas: config.isSet(FEWER_REPLICAS)
        ? config.get('odradek.apply.fewer.replicas.enable')
        : isDevelopment,
      nodes
    }
  }

  /** For a broker in this process. */
  createTopicCreator(): TopicCreator {
    return new TopicCreator(this.forBrokers)
  }

  /**
   * Call once the brokers are serving. Resolves after the first attempt, to false if the node was stopped meanwhile.
   * Anything still missing is retried in the background until `close`, unless the failure is fatal (see `#attempt`).
   */
  async complete({ plan, registry, logger, stopped }: Serving): Promise<boolean> {
    const { signal } = this.#closed
    const { client, matchConfluent } = plan.registry
    if (client === undefined) return true
    const abort = (): void => this.#closed.abort()
    stopped?.then(abort, abort)

    const declarations = this.#selectSupported(registry?.url !== undefined, logger)
    const listenerName = this.#config.interBrokerListenerName
    const advertised = this.#config.advertisedListeners.find((endpoint) => endpoint.listenerName === listenerName)
    this.#clients = openNodeClients({
      client,
      advertised,
      needsRegistry: declarations.subjects.length > 0,
      matchConfluent
    })
    const clients = await this.#clients

    const attempt = (isFirst: boolean) => this.#attempt({ clients, declarations, logger, isFirst })
    const retry = async (): Promise<void> => {
      let failures = 0
      do await sleep(clients.world, exactBackoffMs(RETRY_BACKOFF, failures++), signal)
      while (!(await attempt(false)))
    }

    try {
      if (await attempt(true)) await clients.close()
      // A retry rejects only when the node shuts down.
      else
        retry().then(
          () => clients.close(),
          () => {}
        )
      return true
    } catch (error) {
      if (signal.aborted) return false
      throw error
    }
  }

  async close(): Promise<void> {
    this.#closed.abort()
    await (await this.#clients)?.close()
  }

  /**
   * Resolves to true when everything exists. A node that others may depend on keeps serving after a failure. Startup
   * fails only on a development cluster, or on a single node with invalid input.
   */
  async #attempt(run: { clients: NodeClients; declarations: Declarations; logger: Logger; isFirst: boolean }) {
    const { clients, declarations, logger, isFirst } = run
    const { signal } = this.#closed
    const { allowsFewerReplicas } = this.forBrokers
    const create = async () => {
      const remembersUsers = this.#isPersistent && declarations.users.length > 0
      const knownUsers = remembersUsers ? await KnownUsers.read(this.#config, clients.admin) : undefined
      return await createMissing(clients, declarations, { allowsFewerReplicas, knownUsers, logger, signal })
    }

    const { failures, differences, waitingCount } = await unlessAborted(create(), signal).catch((error) => {
      signal.throwIfAborted()
      return { failures: [{ text: errorText(error), isInvalidInput: false }], differences: [], waitingCount: 0 }
    })

    const isInvalidOnSingleNode = isSingleNode(this.#config) && failures.some(({ isInvalidInput }) => isInvalidInput)
    if (isFirst && failures.length > 0 && (this.#isDevelopment || isInvalidOnSingleNode)) {
      const causes = failures.map(({ text }) => text).join('\n')
      throw new OdradekError('CONFIG_INVALID', `The declarations cannot be applied:\n${causes}`)
    }

    const isDone = failures.length === 0 && waitingCount === 0
    for (const text of isFirst || isDone ? differences : []) {
      logger.log(
        'WARN',
        APPLY_LOGGER,
        `The cluster differs from the declarations; run odradek apply to change it: ${text}`
      )
    }
    for (const { text } of failures)
      logger.log('ERROR', APPLY_LOGGER, `A declaration could not be applied and will be retried: ${text}`)
    if (isDone) logger.log('INFO', APPLY_LOGGER, 'All declared resources exist')
    return isDone
  }

  /** Filters out the declarations that a node cannot apply, and logs a warning for them. */
  #selectSupported(hasRegistry: boolean, logger: Logger): Declarations {
    const { topics, connectors, subjects, skipped } = this.#declarations
    const warn = (kind: string, left: readonly { name: string }[], why: string): void => {
      const names = left.map(({ name }) => name).join(', ')
      if (left.length > 0) logger.log('WARN', APPLY_LOGGER, `The ${kind} ${names} are not created, because ${why}`)
    }

    for (const problem of skipped) logger.log('WARN', APPLY_LOGGER, formatProblem(problem))
    for (const { topic, warnings } of listNewTopics(this.#declarations)) {
      for (const doubt of warnings) logger.log('WARN', APPLY_LOGGER, `${formatPlace(topic.place)}: ${doubt}`)
    }

    const internal = topics.filter(({ name, isDeleted }) => holdsBrokerState(name) && !isDeleted)
    warn('topics', internal, 'the brokers create them from their own settings, such as offsets.topic.num.partitions')
    warn('connectors', connectors, 'a node has no connection to Kafka Connect: run odradek apply')
    warn('subjects', hasRegistry ? [] : subjects, 'this node serves no schema registry')
    return { ...this.#declarations, connectors: [], subjects: hasRegistry ? subjects : [], skipped: [] }
  }
}

function listNewTopics(declarations: Declarations) {
  return completeNewTopics(declarations.topics.filter(isCreatedAtStart), declaredTopicNames(declarations))
}

function startTopic({ name, partitions, replicas, configs, place }: DeclaredTopic): StartTopic {
  const given = Object.entries(configs).flatMap(([name, value]) => (value === null ? [] : { name, value }))
  return { name, partitions, replicas, configs: given, origin: formatPlace(place) }
}

/** Validates a topic's name and settings locally, without contacting the cluster. */
function topicProblems(topic: DeclaredTopic): Problem[] {
  const nameProblem = topicNameProblem(topic.name)
  const problems = nameProblem === undefined ? [] : [{ place: topic.place, text: nameProblem }]

  for (const [name, value] of Object.entries(topic.configs)) {
    const text = settingProblem(name, value)
    if (text !== undefined) problems.push({ place: fieldPlace(topic, name), text: `topic ${topic.name}: ${text}` })
  }
  return problems
}

function settingProblem(name: string, value: string | null): string | undefined {
  if (topicConfigDefinitions.has(name)) return value === null ? undefined : validateTopicConfig(name, value)
  const meant = closest(name, [...topicConfigDefinitions.keys()])
  return `there is no setting ${name}${meant === undefined ? '' : `: did you mean ${meant}?`}`
}
