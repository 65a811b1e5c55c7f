// Loads the metadata of a producer's topics, and has missing topics created. A topic that was declared with a `config`
// is created with that config, and never by the broker's auto-creation, whose defaults could delete its records.
import { ErrorCode } from '@odradek/protocol'
import { declarationsOf } from '../declarations/declarations.ts'
import { ensureTopics, toDeclaration } from '../declarations/ensure-topics.ts'
import { missingTopicError } from '../denials.ts'
import type { Cluster } from '../network/cluster.ts'
import type { TopicCreation } from '../topic.ts'
import type { Sharing } from './sharing.ts'

interface LoadOptions {
  readonly refresh?: boolean
  readonly signal?: AbortSignal
}

/** How long the first records wait for a changed declaration. They need no controller, which may be down. */
const DECLARATION_WAIT_MS = 2000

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
    if (config === undefined || config === this.#declared.get(name) || Reflect.ownKeys(config).length === 0) return

    this.#declared.set(name, config)
    void this.#apply(name, { timeoutMs: 0 })
  }

  forget(name: string): void {
    this.#declared.delete(name)
    declarationsOf(this.#cluster).withdraw(name)
  }

  /** Rejects if a topic is missing, and the cluster refuses its declaration or this user may not create it. */
  async load(names: readonly string[], options: LoadOptions = {}): Promise<void> {
    const plain = names.filter((name) => !this.#declared.has(name))
    const declared = names.filter((name) => this.#declared.has(name))
    await Promise.all([
      plain.length > 0 && this.#loadPlain(plain, options),
      declared.length > 0 && this.#loadDeclared(declared, options)
    ])
  }

  async #loadPlain(names: readonly string[], options: LoadOptions): Promise<void> {
    const allowAutoTopicCreation = this.#sharing.createsTopics
    await this.#cluster.metadata(names, { ...options, allowAutoTopicCreation })
    const denied = this.#select(names, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    if (denied.length === 0 || !allowAutoTopicCreation) return

    // The broker has the same response for a hidden topic and for a denied creation, unless no creation is requested.
    await this.#cluster.metadata(denied, { ...options, refresh: true })
    const [missing] = this.#select(denied, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    if (missing !== undefined) throw missingTopicError(missing)
  }

  async #loadDeclared(names: readonly string[], { refresh, signal }: LoadOptions): Promise<void> {
    await this.#cluster.metadata(names, { refresh, signal })
    const timeoutMs = Math.min(DECLARATION_WAIT_MS, this.#cluster.apiTimeoutMs / 4)
    await Promise.all(names.map((name) => this.#apply(name, { timeoutMs, signal })))

    const missing = this.#select(names, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION).filter((name) => this.#declared.has(name))
    if (missing.length === 0) return

    const wanted = missing.map((name) => ({ ...this.#declared.get(name), name }))
    const { errors } = await ensureTopics(this.#cluster, wanted, { signal, ifNotExists: true }).outcomes()
    for (const [name, error] of errors) {
      // On a service without CreateTopics, dead letters still have its auto-creation.
      const hasConfig = Object.keys(this.#declared.get(name) ?? {}).length > 0
      if (hasConfig || error.errorCode !== ErrorCode.UNSUPPORTED_VERSION) throw missingTopicError(name, error)
      await this.#loadPlain([name], { refresh: true, signal })
    }
    await this.#cluster.metadata(missing, { refresh: true, signal })
  }

  /** Applies the declaration of a topic that is known to exist. */
  async #apply(name: string, options: { timeoutMs: number; signal?: AbortSignal | undefined }): Promise<void> {
    const declaration = toDeclaration(this.#declared.get(name) ?? {})
    const partitionCount = this.#cluster.current.topics.get(name)?.partitions.length ?? 0
    if (declaration === undefined || partitionCount === 0) return
    await declarationsOf(this.#cluster).declare(name, declaration, { ...options, partitionCount, isOfRecord: true })
  }

  #select(names: readonly string[], errorCode: number): string[] {
    return names.filter((name) => this.#cluster.current.topics.get(name)?.errorCode === errorCode)
  }
}
