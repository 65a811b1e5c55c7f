// Creates the internal topics of an application.
import type { Admin } from '@odradek/client'
import { type InternalTopicPlan, planTopics, type TopicsPlan } from '../assignment/topics-plan.ts'
import { STREAM_TIME_CONFIGS } from '../retention/changelog-policy.ts'
import type { TopologyBuilder } from '../topology/topology-builder.ts'
import { toProblem, topologyIncompatible } from '../upgrade/problems.ts'
import type { ReadOptions } from './options.ts'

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
    if (wanted.length === 0) return plan

    const replicationFactor = settings['replication.factor'] > 0 ? settings['replication.factor'] : undefined
    const topics = wanted.map(([name, { partitions, configs, followsStreamTime }]) => ({
      name,
      numPartitions: partitions,
      replicationFactor,
      configs: followsStreamTime ? { ...configs, ...STREAM_TIME_CONFIGS } : configs
    }))

    const created = await this.#admin.createTopics(topics, { ifNotExists: true })
    for (const { name, numPartitions } of topics) {
      const found = created.get(name)?.numPartitions ?? numPartitions
      if (found !== numPartitions && found !== -1) {
        const id = settings['application.id']
        const topic = name.slice(id.length + 1)
        throw topologyIncompatible(id, [
          toProblem({ kind: 'partitions-changed', topic, from: found, to: numPartitions })
        ])
      }
      this.#existing.set(name, numPartitions)
    }
    return plan
  }
}
