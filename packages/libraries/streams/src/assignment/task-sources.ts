// Maps source topics to tasks. Versions of an application can disagree on this mapping during a rolling deployment.
//
// Invariant: a task runs only with all its source partitions. The leader assigns tasks only to members that have the
// same mapping. Leaders in Java and in releases up to 0.5 do not check this, so each member also checks the assignment
// that it receives.
import { topicPartitionKey } from '@odradek/base'
import type { TopicPartition } from '@odradek/client'
import { qualifiedTopicName } from '../processor/task.ts'
import type { TaskId } from '../processor/task-id.ts'
import { matches, type TopologyBuilder } from '../topology/topology-builder.ts'
import { fingerprint } from '../upgrade/description.ts'
import { findLinks, readSubtopologies } from '../watermarks/pipelines.ts'
import { formatTaskId } from './subscription-info.ts'
import type { TopicsPlan } from './topics-plan.ts'

/**
 * The client tag that carries `TaskSources.fingerprint`. Other assignors ignore tags that they are not configured for.
 */
export const SOURCES_TAG = 'odradek.sources'

export class TaskSources {
  readonly fingerprint: string
  /** True if a subtopology reads what another one writes. */
  readonly hasLinks: boolean
  readonly #groups: readonly { id: number; topics: string[]; patterns: RegExp[] }[]
  readonly #named: ReadonlySet<string>

  constructor(topology: TopologyBuilder, applicationId: string) {
    const groups = topology.groups().filter(({ isGlobal }) => !isGlobal)
    this.#groups = groups.map(({ id, nodes }) => {
      const sources = nodes.filter((node) => node.kind === 'source')
      const topics = sources
        .flatMap((source) => source.topics)
        .map((name) => qualifiedTopicName(topology, applicationId, name))
      return { id, topics: topics.sort(), patterns: sources.flatMap(({ pattern }) => pattern ?? []) }
    })
    this.hasLinks = findLinks(readSubtopologies(topology, applicationId)).length > 0
    this.#named = new Set(this.#groups.flatMap(({ topics }) => topics))
    this.fingerprint = fingerprint(this.#groups.map(({ id, topics, patterns }) => [id, topics, patterns.map(String)]))
  }

  /** Undefined for a topic that this version does not read. */
  taskFor({ topic, partition }: TopicPartition): TaskId | undefined {
    const group = this.#groups.find(
      ({ topics, patterns }) => topics.includes(topic) || patterns.some((each) => matches(each, topic))
    )
    return group && formatTaskId(group.id, partition)
  }

  /** A member without the tag is compared by the topics that it subscribes to. */
  agreesWith(tag: string | undefined, topics: readonly string[]): boolean {
    if (tag !== undefined) return tag === this.fingerprint
    const readsOnlyOurs = topics.every((topic) => this.taskFor({ topic, partition: 0 }) !== undefined)
    return readsOnlyOurs && this.#named.isSubsetOf(new Set(topics))
  }

  /**
   * Returns the assigned partitions that belong to no task, or to a task that is missing a partition of a source topic
   * that the topology lists by name.
   */
  findUnusable(assigned: readonly TopicPartition[], tasks: TopicsPlan['tasks']): TopicPartition[] {
    const keys = new Set(assigned.map(topicPartitionKey))
    const isMissing = (source: TopicPartition): boolean =>
      this.#named.has(source.topic) && !keys.has(topicPartitionKey(source))
    return assigned.filter((partition) => {
      const task = this.taskFor(partition)
      return task === undefined || tasks.get(task)?.some(isMissing)
    })
  }
}
