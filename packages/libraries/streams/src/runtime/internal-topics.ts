// Creates the internal topics of an application. A topic that exists needs no permission to create it.

import { assert, counted, errorText } from '@odradek/base'
import { type Admin, type CreateTopicsOptions, KafkaError } from '@odradek/client'
import { ACCEPT_EXISTING, TRAITS } from '@odradek/client/internal'
import {
  type InternalTopicPlan,
  planTopics,
  REPARTITION_SEGMENT_BYTES,
  type TopicsPlan
} from '../assignment/topics-plan.ts'
import { qualifiedTopicName } from '../processor/task.ts'
import {
  firstAccepted,
  formatSettings,
  protectiveChanges,
  refusesSettings,
  type TopicConfigs
} from '../retention/changelog-policy.ts'
import { removeNeedlessMergeTopics } from '../topology/merge-topics.ts'
import type { TopologyBuilder } from '../topology/topology-builder.ts'
import { toProblem, topologyIncompatible } from '../upgrade/problems.ts'
import type { ReadOptions } from './options.ts'

const SEGMENT_BYTES = 'segment.bytes'

export class InternalTopics {
  readonly #admin: Admin
  readonly #topology: TopologyBuilder
  readonly #options: ReadOptions
  /** Existing topics with their number of partitions. */
  readonly #existing = new Map<string, number>()

  constructor(admin: Admin, topology: TopologyBuilder, options: ReadOptions) {
    this.#admin = admin
    this.#topology = topology
    this.#options = options
  }

  /** `counts` has the partition count of each existing topic. */
  plan(counts: ReadonlyMap<string, number>): TopicsPlan {
    const { settings, topicConfigs } = this.#options
    return planTopics(this.#topology, {
      counts,
      // The coordinator of a streams group derives all partition counts from the input topics.
      existing: settings['group.protocol'] === 'streams' ? undefined : new Map([...counts, ...this.#existing]),
      topicConfigs,
      applicationId: settings['application.id'],
      additionalRetentionMs: settings['windowstore.changelog.additional.retention.ms']
    })
  }

  /** Changes the topology, so it must be called before anything is derived from it. */
  removeNeedless(counts: ReadonlyMap<string, number>): void {
    const fullName = (topic: string): string =>
      qualifiedTopicName(this.#topology, this.#options.settings['application.id'], topic)
    removeNeedlessMergeTopics(this.#topology, {
      exists: (topic) => counts.has(fullName(topic)),
      count: (topic) => this.plan(counts).internal.get(fullName(topic))?.partitions ?? counts.get(fullName(topic))
    })
  }

  async prepare(counts: ReadonlyMap<string, number>): Promise<TopicsPlan> {
    const { settings } = this.#options
    const plan = this.plan(counts)

    // The coordinator of a streams group creates the missing topics from the members' topology. That must equal the
    // topology of Java and of earlier releases, so topics with another configuration are created here first.
    const isCreatedHere = (name: string, { followsStreamTime }: InternalTopicPlan): boolean =>
      settings['group.protocol'] !== 'streams' || (followsStreamTime === true && !counts.has(name))
    const wanted = [...plan.internal].filter(
      ([name, topic]) => isCreatedHere(name, topic) && this.#existing.get(name) !== topic.partitions
    )

    // Each topic has its own request, because the cluster may accept different settings for each.
    const results = await Promise.allSettled(wanted.map(([name, topic]) => this.#ensure(name, topic)))
    for (const result of results) {
      if (result.status === 'rejected') throw result.reason
    }
    return plan
  }

  /** Resolves with the settings that the cluster would accept for an internal topic, without creating it. */
  async validateCreation(name: string, counts: ReadonlyMap<string, number>): Promise<TopicConfigs> {
    const topic = this.plan(counts).internal.get(name)
    assert(topic !== undefined, 'only internal topics are created')
    return (await this.#create(name, topic, { validateOnly: true })).choice
  }

  async #ensure(name: string, topic: InternalTopicPlan): Promise<void> {
    const { partitions } = topic
    const found = await this.#create(name, topic, ACCEPT_EXISTING).then(
      ({ result }) => result.get(name)?.numPartitions ?? partitions,
      (error) => this.#countDespite(error, name, topic)
    )
    if (found !== partitions && found !== -1) {
      const id = this.#options.settings['application.id']
      const problem = { topic: name.slice(id.length + 1), from: found, to: partitions }
      throw topologyIncompatible(id, [toProblem({ kind: 'partitions-changed', ...problem })])
    }
    this.#existing.set(name, partitions)
  }

  #create(name: string, { partitions, configs, followsStreamTime }: InternalTopicPlan, options: CreateTopicsOptions) {
    const factor = this.#options.settings['replication.factor']
    const topic = { name, numPartitions: partitions, replicationFactor: factor > 0 ? factor : undefined }
    const changes = followsStreamTime ? protectiveChanges(configs) : []
    const choices = [...changes.map((change) => ({ ...configs, ...change })), configs]
    return firstAccepted(choices, (choice) => {
      // Small segments only let the brokers purge a repartition topic sooner, and some services do not allow them.
      const { [SEGMENT_BYTES]: bytes, ...others } = choice
      const isOptional =
        bytes === REPARTITION_SEGMENT_BYTES && this.#options.topicConfigs?.[SEGMENT_BYTES] === undefined
      const settings = isOptional
        ? { configs: others, [TRAITS]: { optionalConfigs: { [SEGMENT_BYTES]: bytes } } }
        : { configs: choice }
      return this.#admin.createTopics([{ ...topic, ...settings }], options)
    })
  }

  /** Returns the partition count of a topic whose creation was refused. Brokers check permissions before existence. */
  async #countDespite(error: unknown, name: string, { partitions, configs }: InternalTopicPlan): Promise<number> {
    if (!(error instanceof KafkaError)) throw error
    const isDenied = error.code.endsWith('AUTHORIZATION_FAILED')
    if (!isDenied && !refusesSettings(error)) throw error

    const existing = (await this.#admin.describeTopics([name]).outcomes()).values.get(name)
    if (existing !== undefined) return existing.partitions.length
    const remedy = isDenied
      ? 'Grant the application Create, Read and Write on that topic'
      : "Set values that the cluster accepts in topicConfigs or the store's logging"
    const shape = `${counted(partitions, 'partition')} and the closest allowed settings to ${formatSettings(configs)}`
    const message = `The internal topic ${name} could not be created (${errorText(error)}). ${remedy}, or have an administrator create it with ${shape}`
    throw new KafkaError(error.errorCode, { message, cause: error })
  }
}
