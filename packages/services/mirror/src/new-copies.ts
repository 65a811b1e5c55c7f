// Adds the topic-level overrides that make a new target topic as durable as its source, before the task writes to it. A
// target topic is new if it has never held a record, or if it replaces a topic that this task knew. It does not matter
// who created it: a waiting consumer often makes the broker auto-create it. Target topics that are already in use keep
// their settings. A topic waits while an unreadable end offset leaves open which of the two it is.

import { topicPartitionKey } from '@odradek/base'
import type { Admin, KafkaError } from '@odradek/client'
import { planOverrides } from './copy-safety.ts'
import { listPartitions } from './log-reader.ts'
import type { ClusterPair } from './pair.ts'
import { readTopicFacts } from './topic-facts.ts'
import type { Topics } from './topics.ts'

/** The longest time for which a partition without a leader delays the other topics. */
const END_OFFSETS_MS = 5000

export class NewCopies {
  readonly #pair: ClusterPair
  readonly #topics: Topics
  readonly #source: Admin
  readonly #target: Admin
  /** By source topic, the id of the target topic that has been handled. */
  readonly #handledIds = new Map<string, string | undefined>()

  constructor(pair: ClusterPair, topics: Topics) {
    this.#pair = pair
    this.#topics = topics
    this.#source = pair.admin(pair.sourceKafka)
    this.#target = pair.admin(pair.targetKafka)
  }

  copyId(topic: string): string | undefined {
    return this.#handledIds.get(topic)
  }

  /** Takes partition counts by source topic, and returns them without the topics that have to wait for a retry. */
  async protect(topics: ReadonlyMap<string, number>): Promise<Map<string, number>> {
    const existing = await this.#target.listTopics()
    const copyId = (topic: string) => existing.get(this.#pair.copyName(topic))?.topicId
    const unknown = [...topics].filter(([topic]) => !this.#handledIds.has(topic))
    const replaced = [...this.#handledIds].filter(([topic, id]) => topics.has(topic) && id !== copyId(topic))

    const { empty, unread } = await this.#findEmpty(unknown)
    const unfinished = [...unread, ...(await this.#addOverrides([...empty, ...new Map(replaced).keys()]))]
    for (const topic of topics.keys()) {
      if (!unfinished.includes(topic)) this.#handledIds.set(topic, copyId(topic))
    }
    return new Map([...topics].filter(([topic]) => this.#handledIds.has(topic)))
  }

  /** `unread` are the topics that have records in no readable partition, but have an unreadable partition. */
  async #findEmpty(
    topics: readonly [topic: string, partitionCount: number][]
  ): Promise<{ empty: string[]; unread: string[] }> {
    if (topics.length === 0) return { empty: [], unread: [] }
    const queries = topics
      .flatMap(([topic, count]) => listPartitions(this.#pair.copyName(topic), count))
      .map((partition) => ({ ...partition, spec: 'latest' as const }))
    const { values, errors } = await this.#target.listOffsets(queries, { timeoutMs: END_OFFSETS_MS }).outcomes()
    const used = new Set([...values.values()].filter(({ offset }) => offset > 0).map(({ topic }) => topic))

    const failures = new Map<string, KafkaError>()
    for (const query of queries) {
      const error = errors.get(topicPartitionKey(query))
      if (error !== undefined && !used.has(query.topic)) failures.set(query.topic, error)
    }
    this.#report('cannot be checked for records', failures)

    const unused = topics.map(([topic]) => topic).filter((topic) => !used.has(this.#pair.copyName(topic)))
    const isUnread = (topic: string) => failures.has(this.#pair.copyName(topic))
    return { empty: unused.filter((topic) => !isUnread(topic)), unread: unused.filter(isUnread) }
  }

  /** Returns the topics that had a retriable error. */
  async #addOverrides(topics: readonly string[]): Promise<string[]> {
    const copyName = (topic: string) => this.#pair.copyName(topic)
    const sources = await readTopicFacts(this.#source, topics)
    const copies = await readTopicFacts(this.#target, topics.map(copyName))

    const changes = new Map<string, [string, string][]>()
    for (const [topic, source] of sources.values) {
      const copy = copies.values.get(copyName(topic))
      const overrides = copy === undefined ? [] : planOverrides({ source, copy }, this.#pair.settings)
      if (overrides.length > 0) changes.set(copyName(topic), overrides)
    }

    const errors = new Map([...copies.errors, ...(await this.#topics.alterCopies(changes))])
    for (const [topic, error] of sources.errors) errors.set(copyName(topic), error)
    this.#report("cannot be given its source's durability settings", errors)
    return topics.filter((topic) => errors.get(copyName(topic))?.retriable)
  }

  #report(problem: string, errors: ReadonlyMap<string, KafkaError>): void {
    if (errors.values().some(({ retriable }) => retriable)) this.#topics.isIncomplete = true

    // It is normal that a broker does not know a new topic yet.
    const failures = [...errors].filter(([, { code }]) => code !== 'UNKNOWN_TOPIC_OR_PARTITION')
    this.#topics.report(problem, new Map(failures))
  }
}
