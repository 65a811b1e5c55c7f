// Loads the metadata of a producer's topics, and has missing topics created. A topic that was declared with a `config`
// is created with that config, and never by the broker's auto-creation, whose defaults could delete its records.
import { ErrorCode } from '@odradek/protocol'
import { createTopics } from '../admin/topics.ts'
import { KafkaError } from '../errors.ts'
import type { Cluster } from '../network/cluster.ts'
import type { TopicCreation } from '../topic.ts'
import type { Sharing } from './sharing.ts'

interface LoadOptions {
  readonly refresh?: boolean
  readonly signal?: AbortSignal
}

export class TopicLoader {
  readonly #cluster: Cluster
  readonly #sharing: Sharing
  readonly #declared = new Map<string, TopicCreation>()

  constructor(cluster: Cluster, sharing: Sharing) {
    this.#cluster = cluster
    this.#sharing = sharing
  }

  /** `config` is that of a `topic()`, where an empty one declares nothing. */
  declare(name: string, config: TopicCreation | undefined): void {
    if (config !== undefined && Object.keys(config).length > 0) this.#declared.set(name, config)
  }

  isDeclared(name: string): boolean {
    return this.#declared.has(name)
  }

  forget(name: string): void {
    this.#declared.delete(name)
  }

  /** Rejects if the cluster refuses a declaration. Without the Create permission, the topic just stays missing. */
  async load(names: readonly string[], options: LoadOptions = {}): Promise<void> {
    const plain = names.filter((name) => !this.isDeclared(name))
    const declared = names.filter((name) => this.isDeclared(name))
    const allowAutoTopicCreation = this.#sharing.createsTopics
    await Promise.all([
      plain.length > 0 && this.#cluster.metadata(plain, { ...options, allowAutoTopicCreation }),
      declared.length > 0 && this.#loadDeclared(declared, options)
    ])
  }

  async #loadDeclared(names: readonly string[], { refresh, signal }: LoadOptions): Promise<void> {
    const { topics } = await this.#cluster.metadata(names, { refresh, signal })
    const missing = names.filter((name) => topics.get(name)?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    const wanted = missing
      .filter((name) => this.isDeclared(name))
      .map((name) => ({ ...this.#declared.get(name), name }))
    if (wanted.length === 0) return

    const { errors } = await createTopics(this.#cluster, wanted, { signal, ifNotExists: true }).outcomes()
    for (const [name, error] of errors) {
      if (error.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) continue
      const message = `Topic ${name} is missing, and cannot be created with the config of its topic(): ${error.message}`
      throw new KafkaError(error.errorCode, { message, cause: error })
    }
    await this.#cluster.metadata(missing, { refresh: true, signal })
  }
}
