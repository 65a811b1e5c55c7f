// The names of replicated topics, and of MirrorMaker's internal topics.

export interface ReplicationPolicy {
  /** The target topic's name for a topic from the cluster `source`. */
  remoteTopic(source: string, topic: string): string
  /** The original cluster of a copied topic; undefined for a local topic. */
  topicSource(topic: string): string | undefined
  /** The topic's name in that cluster. */
  upstreamTopic(topic: string): string | undefined
  /** The topic's name in its original cluster. */
  originalTopic(topic: string): string
  isHeartbeats(topic: string): boolean
  isCheckpoints(topic: string): boolean
  /** Returns whether the topic belongs to MirrorMaker. */
  isOwn(topic: string): boolean
  /** Returns whether the topic must not be copied. */
  isInternal(topic: string): boolean
  offsetSyncsTopic(target: string): string
  checkpointsTopic(source: string): string
}

export const HEARTBEATS = 'heartbeats'

/** Names target topics `source.topic`. */
export class DefaultPolicy implements ReplicationPolicy {
  readonly #separator: string
  /** The separator in the names of MirrorMaker's internal topics. */
  readonly #inner: string

  constructor(separator = '.', isForInternal = true) {
    this.#separator = separator
    this.#inner = isForInternal ? separator : '.'
  }

  remoteTopic(source: string, topic: string): string {
    return source + this.#separator + topic
  }

  topicSource(topic: string): string | undefined {
    const at = topic.indexOf(this.#separator)
    // An empty separator with empty aliases is the legacy way to keep topic names unchanged.
    return at < 0 || this.#separator === '' ? undefined : topic.slice(0, at)
  }

  upstreamTopic(topic: string): string | undefined {
    const source = this.topicSource(topic)
    return source === undefined ? undefined : topic.slice(source.length + this.#separator.length)
  }

  originalTopic(topic: string): string {
    for (let name = topic; ;) {
      const upstream = this.upstreamTopic(name)
      if (upstream === undefined || upstream === name) return name
      name = upstream
    }
  }

  isHeartbeats(topic: string): boolean {
    return this.originalTopic(topic) === HEARTBEATS
  }

  isCheckpoints(topic: string): boolean {
    return topic.endsWith(`${this.#inner}checkpoints${this.#inner}internal`)
  }

  isOwn(topic: string): boolean {
    return (topic.startsWith('mm2') && topic.endsWith(`${this.#inner}internal`)) || this.isCheckpoints(topic)
  }

  isInternal(topic: string): boolean {
    return topic.startsWith('__') || topic.startsWith('.') || this.isOwn(topic)
  }

  offsetSyncsTopic(target: string): string {
    return `mm2-offset-syncs${this.#inner}${target}${this.#inner}internal`
  }

  checkpointsTopic(source: string): string {
    return `${source}${this.#inner}checkpoints${this.#inner}internal`
  }
}

/**
 * Keeps names unchanged, except for heartbeats. When two clusters copy each other, the selected topics must differ to
 * avoid a loop.
 */
export class IdentityPolicy extends DefaultPolicy {
  readonly #source: string | undefined

  constructor(source?: string) {
    super()
    this.#source = source
  }

  override remoteTopic(source: string, topic: string): string {
    return this.#isHeartbeats(topic) ? super.remoteTopic(source, topic) : topic
  }

  override topicSource(topic: string): string | undefined {
    return this.#isHeartbeats(topic) ? super.topicSource(topic) : this.#source
  }

  override upstreamTopic(topic: string): string | undefined {
    return this.#isHeartbeats(topic) ? super.upstreamTopic(topic) : topic
  }

  #isHeartbeats(topic: string): boolean {
    return topic === HEARTBEATS || topic.endsWith(`.${HEARTBEATS}`)
  }
}
