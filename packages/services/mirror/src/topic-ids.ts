// A topic that is deleted and recreated has the same name but new offsets, so every stored offset carries its topic id:
// as an additional field of a source offset, and as a header of offset syncs and checkpoints. Java's MirrorMaker
// ignores both. The id is unknown in records written by Java or by earlier releases, and in clusters before Kafka 2.8.
// An unknown id matches every topic. Offset syncs and checkpoints have offsets in two topics, so they also carry the
// id of the copy.

import { isUuid, type Uuid, ZERO_UUID } from '@odradek/base'
import type { ConsumerRecord } from '@odradek/client'

const HEADER = 'odradek.topic.id'
const COPY_HEADER = 'odradek.copy.topic.id'

export interface WithTopicId {
  /** The id of the topic in the source cluster. */
  readonly topicId?: Uuid | undefined
}

export interface WithTopicIds extends WithTopicId {
  /** The id of the topic in the target cluster. */
  readonly copyId?: Uuid | undefined
}

/** Brokers without topic ids return zeros. */
export function parseTopicId(value: unknown): Uuid | undefined {
  return typeof value === 'string' && isUuid(value) && value !== ZERO_UUID ? value : undefined
}

export function isOtherTopic(a: Uuid | undefined, b: Uuid | undefined): boolean {
  return a !== b && a !== undefined && b !== undefined
}

export function topicIdHeaders({ topicId, copyId }: WithTopicIds): Record<string, Buffer> {
  return {
    ...(topicId && { [HEADER]: Buffer.from(topicId) }),
    ...(copyId && { [COPY_HEADER]: Buffer.from(copyId) })
  }
}

export function topicIdsFromHeaders(record: ConsumerRecord): WithTopicIds {
  const copyId = parseTopicId(record.header(COPY_HEADER)?.toString())
  return { topicId: parseTopicId(record.header(HEADER)?.toString()), ...(copyId && { copyId }) }
}
