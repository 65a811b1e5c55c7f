// A topic that is deleted and recreated has the same name but new offsets, so every stored offset carries its topic id:
// as an additional field of a source offset, and as a header of offset syncs and checkpoints. Java's MirrorMaker
// ignores both. The id is unknown in records written by Java or by earlier releases, and in clusters before Kafka 2.8.
// An unknown id matches every topic.

import { isUuid, type Uuid, ZERO_UUID } from '@odradek/base'
import type { ConsumerRecord } from '@odradek/client'

const HEADER = 'odradek.topic.id'

export interface WithTopicId {
  /** The id of the topic in the source cluster. */
  readonly topicId?: Uuid | undefined
}

/** Brokers without topic ids return zeros. */
export function parseTopicId(value: unknown): Uuid | undefined {
  return typeof value === 'string' && isUuid(value) && value !== ZERO_UUID ? value : undefined
}

export function isOtherTopic(a: Uuid | undefined, b: Uuid | undefined): boolean {
  return a !== b && a !== undefined && b !== undefined
}

export function topicIdHeaders({ topicId }: WithTopicId): Record<string, Buffer> {
  return topicId === undefined ? {} : { [HEADER]: Buffer.from(topicId) }
}

export function topicIdFromHeaders(record: ConsumerRecord): Uuid | undefined {
  return parseTopicId(record.header(HEADER)?.toString())
}
