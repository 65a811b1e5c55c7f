// Common types of the client.
import type { DurationInput } from '@odradek/base'

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

/** The result of `topic()`, or any other object with the name of a topic. */
export interface NamedTopic {
  readonly name: string
}

/** A topic as a call argument: its name, or the result of `topic()`. */
export type TopicName = string | NamedTopic

/** A partition or offset as an argument: its topic is a name or the result of `topic()`. */
export type Named<P extends TopicPartition> = Omit<P, 'topic'> & { readonly topic: TopicName }

export function toTopicName(topic: TopicName): string {
  return typeof topic === 'object' && topic !== null ? topic.name : topic
}

export function withNames<P extends TopicPartition>(given: readonly Named<P>[]): readonly P[] {
  return given.map(
    (each) => (typeof each.topic === 'string' ? each : { ...each, topic: toTopicName(each.topic) }) as unknown as P
  )
}

export { partitionKey } from '@odradek/base'

/** Common options of all calls. */
export interface CallOptions {
  /**
   * Aborting this signal rejects the call with the signal's reason. A request that the broker has already received, or
   * a record that is already in a batch, may still take effect.
   */
  readonly signal?: AbortSignal
  /**
   * The timeout of the whole call including retries, in ms. Numeric strings are accepted. Default:
   * `default.api.timeout.ms`.
   */
  readonly timeoutMs?: DurationInput
}
