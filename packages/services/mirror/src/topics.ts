// Keeps the partition counts and settings of target topics in sync with their source topics.

import { readTopicDurationMs } from '@odradek/base'
import type { Admin, KafkaError, NewTopic } from '@odradek/client'
import { DELETE_RETENTION_MS, explainError, QUEUE_SETTINGS } from '@odradek/client/internal'
import type { SourceContext } from '@odradek/connect'
import { type Configs, chooseReplicationFactor, findUnsafeSettings, isLeftToTarget } from './copy-safety.ts'
import type { Replication } from './pair.ts'
import { type ClusterPair, patternMatcher, unmatchedPatterns } from './pair.ts'
import { mirrorSettings } from './settings.ts'
import { readBrokerDefaults, readReplicationDefaults, toConfigs } from './topic-facts.ts'
import { parseTopicId } from './topic-ids.ts'

/** The errors with which a broker rejects all settings of a topic because one of them is invalid. */
const SETTING_ERRORS: ReadonlySet<string> = new Set(['INVALID_CONFIG', 'INVALID_REQUEST', 'POLICY_VIOLATION'])
/** A broker may set this for new topics, and rejects requests to remove it. */
const TIERED = 'remote.storage.enable'
const AGE_LIMIT = 'message.timestamp.before.max.ms'
const UNLIMITED = '9223372036854775807'

type Config = [name: string, value: string | null]

interface TopicConfigs {
  readonly configs: ReadonlyMap<string, readonly Config[]>
  /** The effective values in the source. */
  readonly effective: ReadonlyMap<string, Configs>
  readonly errors: ReadonlyMap<string, KafkaError>
}

export class Topics {
  /** The ids of the topics in the source, as of the last refresh that found them. */
  readonly ids = new Map<string, string | undefined>()
  /** The patterns in `topics` that matched nothing at the last refresh. */
  unmatched: readonly string[] = []
  /** A topic was skipped because of a retriable error. The caller resets this flag and retries soon. */
  isIncomplete = false
  readonly #pair: ClusterPair
  #partitionCounts = new Map<string, number>()
  readonly #replicationFactors = new Map<string, number>()
  readonly #tombstoneRetentionsMs = new Map<string, number>()
  #cyclic: ReadonlySet<string> = new Set()
  readonly #source: Admin
  readonly #target: Admin
  readonly #isWanted: (topic: string) => boolean
  readonly #log: SourceContext['log']

  constructor(pair: ClusterPair, log: SourceContext['log']) {
    this.#log = log
    this.#pair = pair
    this.#source = pair.admin(pair.sourceKafka)
    this.#target = pair.admin(pair.targetKafka)
    this.#isWanted = pair.topicFilter()
  }

  /** The topics to copy, with their number of partitions. */
  async find(): Promise<Map<string, number>> {
    const all = [...(await this.#source.listTopics()).keys()]
    this.unmatched = unmatchedPatterns(this.#pair.settings, 'topics', all)
    const names = all.filter(this.#isWanted)
    this.#reportCycles(all)
    if (names.length === 0) return new Map()
    const { values, errors } = await this.#source.describeTopics(names).outcomes()
    this.report('cannot be described', errors)
    for (const [name, { topicId }] of values) this.ids.set(name, parseTopicId(topicId))
    // Replication of a topic continues through a retriable error.
    const kept = [...this.#partitionCounts].filter(([name]) => errors.get(name)?.retriable)
    this.#partitionCounts = new Map(kept)
    for (const [name, { partitions }] of values) {
      this.#partitionCounts.set(name, partitions.length)
      this.#replicationFactors.set(name, Math.min(...partitions.map(({ replicas }) => replicas.length)))
    }
    return this.#partitionCounts
  }

  #reportCycles(topics: readonly string[]): void {
    const { settings, source, target, task } = this.#pair
    if (task !== 0 || 'odradek.cycles.skip' in settings) return
    const isSelected = this.#pair.topicFilter({ withCycles: true })
    const cyclic = new Set(topics.filter((topic) => !this.#isWanted(topic) && isSelected(topic)))
    for (const topic of cyclic.difference(this.#cyclic)) {
      this.#log(
        `${topic} is skipped, because it looks like a copy that has returned to ${source} twice. Use the same alias for ` +
          `a cluster in all flows. If this is an ordinary topic, set ${source}->${target}.odradek.cycles.skip=false`,
        'WARN'
      )
    }
    this.#cyclic = cyclic
  }

  /**
   * Lifts the copy's limit on the age of records until the next sync, if the limit was copied from the source and is
   * below `ageMs`. The source accepted those records when they were younger. Returns whether the limit is lifted.
   */
  async liftAgeLimit(topic: string, ageMs: number): Promise<boolean> {
    const limit = new Map((await this.#readConfigs([topic])).configs.get(topic)).get(AGE_LIMIT)
    if (!limit || ageMs <= Number(limit)) return false

    const copy = this.#pair.copyName(topic)
    const [described] = (await this.#target.describeConfigs([{ type: 'TOPIC', name: copy }]).outcomes()).values.values()
    const current = described?.entries.get(AGE_LIMIT)
    if (current?.source !== 'DYNAMIC_TOPIC_CONFIG' || current.value !== limit) return current?.value === UNLIMITED

    const errors = await this.#alter([[copy, [[AGE_LIMIT, UNLIMITED]]]])
    this.report(`keeps ${AGE_LIMIT}=${limit}, which rejects older records`, errors)
    if (errors.size === 0)
      this.#log(`${copy} has no ${AGE_LIMIT} until its settings are synced, to accept older records`)
    return errors.size === 0
  }

  /** Logs errors instead of throwing, because one topic's error must not block the other topics. */
  report(problem: string, errors: ReadonlyMap<string, KafkaError>): void {
    for (const [name, error] of errors) {
      if (error.retriable) this.isIncomplete = true
      this.#log(`${name} ${problem}${error.retriable ? ' for now' : ''}: ${explainError(error)}`, 'WARN')
    }
  }

  /**
   * Returns the topics that have a target topic, with the number of partitions that can be replicated. `gone` are the
   * topics that no longer exist in the source.
   */
  async createRemoteTopics(
    topics: ReadonlyMap<string, number>,
    gone: ReadonlySet<string> = new Set()
  ): Promise<Map<string, number>> {
    const { policy, source } = this.#pair
    const existing = await this.#target.listTopics()
    const all = [...topics].map(([topic, partitions]) => ({
      topic,
      name: policy.remoteTopic(source, topic),
      partitions
    }))
    const refused = await this.#create(
      all.filter(({ name }) => !existing.has(name)),
      gone
    )
    const copies = all.filter(({ topic }) => !refused.has(topic))
    const ready = new Map(copies.map(({ topic, partitions }) => [topic, partitions]))
    if (copies.length === 0) return ready
    // New topics are checked too, because a waiting consumer may have auto-created the target topic with a different
    // partition count.
    const described = await this.#target.describeTopics(copies.map(({ name }) => name)).outcomes()
    // The broker may not know a new topic yet.
    if (described.errors.values().some(({ retriable }) => retriable)) this.isIncomplete = true
    const count = (name: string): number | undefined => described.values.get(name)?.partitions.length
    const short = copies.filter(({ name, partitions }) => (count(name) ?? partitions) < partitions)
    if (short.length === 0) return ready
    const { errors } = await this.#target
      .createPartitions(Object.fromEntries(short.map(({ name, partitions }) => [name, partitions])))
      .outcomes()
    // Another task may have created the same partitions first.
    const failures = new Map([...errors].filter(([, { code }]) => code !== 'INVALID_PARTITIONS'))
    this.report('cannot get more partitions', failures)
    for (const { topic, name } of short) {
      if (failures.has(name)) ready.set(topic, count(name) ?? 0)
    }
    return ready
  }

  /** Returns the topics whose target topic was not created. */
  async #create(
    missing: readonly { topic: string; name: string; partitions: number }[],
    gone: ReadonlySet<string>
  ): Promise<Set<string>> {
    if (missing.length === 0) return new Set()
    const factors = await this.#chooseReplicationFactors(missing)
    // A deleted topic has no settings to wait for.
    const originals = missing.map(({ topic }) => topic).filter((topic) => !gone.has(topic))
    const { configs, errors: unread } = await this.#readConfigs(originals)
    // A target topic with the default retention could lose records before it receives its source's settings.
    const isPostponed = (topic: string): boolean => unread.get(topic)?.retriable === true
    const wanted = missing
      .filter(({ topic }) => !isPostponed(topic))
      .map(({ topic, name, partitions }) => ({
        name,
        numPartitions: partitions,
        ...factors.get(topic),
        configs: Object.fromEntries(
          (configs.get(topic) ?? []).flatMap(([setting, value]) => (value === null ? [] : [[setting, value]]))
        )
      }))
    const errors = new Map(wanted.length === 0 ? [] : (await this.#target.createTopics(wanted).outcomes()).errors)
    for (const topic of wanted) {
      if (SETTING_ERRORS.has(errors.get(topic.name)?.code ?? '') && (await this.#createWithAccepted(topic))) {
        errors.delete(topic.name)
      }
    }
    const failures = new Map([...errors].filter(([, { code }]) => code !== 'TOPIC_ALREADY_EXISTS'))
    this.report('cannot be created, and is not copied', failures)
    return new Set(
      missing.filter(({ topic, name }) => isPostponed(topic) || failures.has(name)).map(({ topic }) => topic)
    )
  }

  async #chooseReplicationFactors(missing: readonly { topic: string; name: string }[]) {
    const factors = new Map<string, Replication>()
    let defaults: Awaited<ReturnType<typeof readReplicationDefaults>> | undefined
    for (const { topic } of missing) {
      const choose = async (): Promise<number> => {
        defaults ??= await readReplicationDefaults(
          this.#target,
          missing.map(({ name }) => name)
        )
        return chooseReplicationFactor(this.#replicationFactors.get(topic) ?? 1, defaults)
      }
      factors.set(topic, await this.#pair.chooseReplication('replication.factor', choose))
    }
    return factors
  }

  /** Creates the topic with only the settings that the target accepts. Returns false if that fails too. */
  async #createWithAccepted(topic: NewTopic): Promise<boolean> {
    const create = async (configs: readonly Config[], validateOnly: boolean) => {
      const wanted = { ...topic, configs: Object.fromEntries(configs) as NewTopic['configs'] }
      return (await this.#target.createTopics([wanted], { validateOnly }).outcomes()).errors.get(topic.name)
    }
    const all = Object.entries(topic.configs ?? {}) as Config[]
    if (all.length === 0) return false
    const accepted = await this.#findAccepted(topic.name, all, (configs) => create(configs, true))
    if (accepted === undefined) return false
    const error = await create(accepted, false)
    if (error?.retriable) this.isIncomplete = true
    return error === undefined || error.code === 'TOPIC_ALREADY_EXISTS'
  }

  /**
   * Adds the settings one by one, and warns about each setting that `attempt` rejects. Returns undefined after any
   * other kind of error.
   */
  async #findAccepted(
    copy: string,
    configs: readonly Config[],
    attempt: (configs: readonly Config[]) => Promise<KafkaError | undefined>
  ): Promise<Config[] | undefined> {
    const accepted: Config[] = []
    const refused = new Map<Config, KafkaError>()
    // A setting may be valid only together with a later one, so each gets a second try.
    for (const config of [...configs, ...configs]) {
      if (accepted.includes(config)) continue
      const error = await attempt([...accepted, config])
      if (error === undefined) {
        accepted.push(config)
        refused.delete(config)
      } else if (SETTING_ERRORS.has(error.code)) refused.set(config, error)
      else {
        this.isIncomplete = true
        return undefined
      }
    }
    for (const [[name, value], { message }] of refused)
      this.#log(
        `${copy} does not get ${name}=${value ?? 'its default'} (config.properties.exclude silences this warning): ${message}`,
        'WARN'
      )
    return accepted
  }

  /** Returns the `delete.retention.ms` of the compacted topics. A topic that cannot be described keeps its last value. */
  async readTombstoneRetentions(topics: Iterable<string>): Promise<ReadonlyMap<string, number>> {
    const names = ['cleanup.policy', 'delete.retention.ms']
    const resources = Array.from(topics, (name) => ({ type: 'TOPIC' as const, name }))
    if (resources.length === 0) return this.#tombstoneRetentionsMs

    const { values } = await this.#source.describeConfigs(resources, { names }).outcomes()
    for (const { name: topic, entries } of values.values()) {
      const [policy, retentionMs] = names.map((name) => entries.get(name)?.value)
      if (policy?.includes('compact'))
        this.#tombstoneRetentionsMs.set(topic, readTopicDurationMs(retentionMs, DELETE_RETENTION_MS))
      else this.#tombstoneRetentionsMs.delete(topic)
    }
    return this.#tombstoneRetentionsMs
  }

  async syncConfigs(topics: Iterable<string>): Promise<void> {
    // A topic may have been deleted since the last refresh.
    const existing = await this.#source.listTopics()
    const names = [...topics].filter((topic) => existing.has(topic))
    const changes = await this.#withoutUnsafeResets(await this.#readConfigs(names))
    this.report('keeps its settings', await this.alterCopies(changes))
  }

  /**
   * Returns the changes by target topic. The sync removes an override that the source does not have. If the target's
   * default is less durable than the source's value, the override is set to the source's value instead.
   */
  async #withoutUnsafeResets({ configs, effective }: TopicConfigs): Promise<Map<string, Config[]>> {
    const changes = new Map<string, Config[]>()
    if (configs.size === 0) return changes
    const resources = [...configs.keys()].map((topic) => ({ type: 'TOPIC' as const, name: this.#pair.copyName(topic) }))
    const { values: copies } = await this.#target.describeConfigs(resources).outcomes()
    let defaults: Configs[] | 'unknown' | undefined

    for (const [topic, wanted] of configs) {
      const copy = this.#pair.copyName(topic)
      const durable = findUnsafeSettings(effective.get(topic) ?? {}, 'unknown')
      const safe: Config[] = []
      for (const [name, value] of wanted) {
        const isRiskyReset = value === null && name in durable && !isLeftToTarget(this.#pair.settings, name)
        if (!isRiskyReset) safe.push([name, value])
        // No reset is sent for an override that is not visible: the broker may not know of a new one yet.
        if (!isRiskyReset || copies.get(`TOPIC:${copy}`)?.entries.get(name)?.source !== 'DYNAMIC_TOPIC_CONFIG') continue

        defaults ??= await readBrokerDefaults(this.#target)
        safe.push([name, findUnsafeSettings(durable, defaults)[name] ?? null])
      }
      if (safe.length > 0) changes.set(copy, safe)
    }
    return changes
  }

  /**
   * Applies the changes that the target accepts, and warns about the others. Returns the remaining errors by target
   * topic.
   */
  async alterCopies(changes: ReadonlyMap<string, readonly Config[]>): Promise<Map<string, KafkaError>> {
    if (changes.size === 0) return new Map()
    const errors = await this.#alter(changes)
    for (const [copy, { code }] of errors) {
      if (SETTING_ERRORS.has(code) && (await this.#alterAccepted(copy, changes.get(copy) ?? []))) errors.delete(copy)
    }
    return errors
  }

  async #alter(changes: Iterable<[copy: string, readonly Config[]]>): Promise<Map<string, KafkaError>> {
    const resources = Array.from(changes, ([copy, configs]) => ({
      type: 'TOPIC' as const,
      name: copy,
      ops: configs.map(([name, value]) => ({ name, value }))
    }))
    return byTopic((await this.#target.incrementalAlterConfigs(resources).outcomes()).errors)
  }

  /** Only the settings that differ are tried, because a topic has dozens. */
  async #alterAccepted(copy: string, configs: readonly Config[]): Promise<boolean> {
    const [described] = (await this.#target.describeConfigs([{ type: 'TOPIC', name: copy }]).outcomes()).values.values()
    const differing = configs.filter(([name, value]) => {
      const entry = described?.entries.get(name)
      return entry?.source === 'DYNAMIC_TOPIC_CONFIG' ? entry.value !== value : value !== null
    })
    const alter = async (some: readonly Config[]) => (await this.#alter([[copy, some]])).get(copy)
    return (await this.#findAccepted(copy, differing, alter)) !== undefined
  }

  /** The settings of each topic, except for cluster-specific settings. Null selects the target's default. */
  async #readConfigs(topics: readonly string[]): Promise<TopicConfigs> {
    if (topics.length === 0) return { configs: new Map(), effective: new Map(), errors: new Map() }
    const isExcluded = patternMatcher(this.#pair.settings, 'config.properties.exclude')
    const withDefaults = mirrorSettings.get(this.#pair.settings, 'use.defaults.from') === 'source'
    const described = await this.#source
      .describeConfigs(topics.map((name) => ({ type: 'TOPIC' as const, name })))
      .outcomes()
    const errors = byTopic(described.errors)
    this.report('is copied without its settings', errors)
    const configs = [...described.values.values()].map(({ name: topic, entries }): [string, Config[]] => [
      topic,
      [...entries.values()]
        // A queue's pause and limits govern the workers of its own cluster.
        .filter(({ name }) => !QUEUE_SETTINGS.includes(name))
        .filter(({ name, source }) => !isExcluded(name) && source !== 'STATIC_BROKER_CONFIG')
        .map(({ name, value, source }): Config => [name, source === 'DEFAULT_CONFIG' && !withDefaults ? null : value])
        .filter(([name, value]) => name !== TIERED || value !== null)
    ])
    const effective = new Map(
      described.values.values().map(({ name, entries }) => [name, toConfigs([...entries.values()])])
    )
    return { configs: new Map(configs), effective, errors }
  }
}

function byTopic(errors: ReadonlyMap<string, KafkaError>): Map<string, KafkaError> {
  return new Map([...errors].map(([key, error]) => [key.replace(/^TOPIC:/, ''), error]))
}
