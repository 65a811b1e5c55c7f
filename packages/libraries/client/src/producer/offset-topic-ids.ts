// Caches the ids of the topics whose offsets a producer commits (TxnOffsetCommit version 6 and later). This cache is
// separate from the producer's metadata, whose requests auto-create topics and would recreate a deleted input topic.
import { type Uuid, ZERO_UUID } from '@odradek/base'
import { ErrorCode, MetadataRequest, MetadataResponse } from '@odradek/protocol'
import type { Cluster, Target } from '../network/cluster.ts'

const TOPICS_MAX = 10_000

export class OffsetTopicIds {
  readonly #cluster: Cluster
  #ids = new Map<string, Uuid>()

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /**
   * Returns undefined if `coordinator` does not know one of the topics, or denies access to it. A cached id that
   * differs from the `expected` one is requested again.
   */
  async find(
    names: readonly string[],
    coordinator: Target,
    { signal, expected }: { signal: AbortSignal; expected: ReadonlyMap<string, Uuid> }
  ): Promise<ReadonlyMap<string, Uuid> | undefined> {
    const isFull = this.#ids.size > TOPICS_MAX && !names.every((name) => this.#ids.has(name))
    const hasOtherId = [...expected].some(([name, id]) => (this.#ids.get(name) ?? id) !== id)
    if (isFull || hasOtherId) this.forget()

    const ids = this.#ids
    const topics = names.filter((name) => !ids.has(name)).map((name) => ({ name }))
    if (topics.length === 0) return ids
    const body = { topics, allowAutoTopicCreation: false }
    const response = await this.#cluster.attempt(coordinator, MetadataRequest, MetadataResponse, body, { signal })
    for (const { name, topicId, errorCode } of response.topics) {
      if (name !== null && errorCode === ErrorCode.NONE && topicId !== ZERO_UUID) ids.set(name, topicId)
    }
    return names.every((name) => ids.has(name)) ? ids : undefined
  }

  /** Clears the cache. Commits in progress keep their ids. */
  forget(): void {
    this.#ids = new Map()
  }
}
