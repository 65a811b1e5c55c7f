// The first offset of a partition whose source has its own reset policy. Other partitions follow `auto.offset.reset` of
// the consumer.
import { readDuration } from '@odradek/base'
import { type Consumer, KafkaError, type TopicPartition } from '@odradek/client'
import { partitionKey, START_OFFSETS, WATCH_RESET } from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'
import type { OffsetReset, SourceNode } from '../topology/topology-builder.ts'

export interface StartOptions {
  readonly policy: OffsetReset
  readonly committed: number | undefined
  readonly nowMs: number
  /** Called if the record at the committed offset was deleted. */
  readonly onDeleted?: (committed: number) => void
}

/** As in a consumer, a policy skips only records from before the application's first start. */
export async function seekToStart(
  consumer: Consumer,
  topicPartition: TopicPartition,
  { policy, committed, nowMs, onDeleted }: StartOptions
): Promise<void> {
  const key = partitionKey(topicPartition.topic, topicPartition.partition)
  if (committed !== undefined && committed >= ((await consumer.beginningOffsets([topicPartition])).get(key) ?? 0))
    return
  if (committed !== undefined) onDeleted?.(committed)
  if (policy === 'none') {
    const message = `${key} has no valid committed offset, and the offsetReset of its source is none: set an offset (kafka-streams-application-reset) or another offsetReset`
    throw new KafkaError(ErrorCode.OFFSET_OUT_OF_RANGE, { message, retriable: false })
  }

  if (policy === 'earliest' || committed !== undefined) return consumer.seekToBeginning([topicPartition])

  const starts = consumer[START_OFFSETS]
  await starts.fetchNotes([topicPartition])
  if (starts.hasAppeared(topicPartition)) return consumer.seekToBeginning([topicPartition])

  const report = consumer[WATCH_RESET](topicPartition, policy === 'latest' ? policy : 'by_duration')
  const end = (await consumer.endOffsets([topicPartition])).get(key) ?? 0
  const times =
    policy === 'latest'
      ? undefined
      : await consumer.offsetsForTimes([
          { ...topicPartition, timestamp: Math.max(0, nowMs - readDuration('byDurationMs', policy.byDurationMs)) }
        ])
  const offset = times?.get(key)?.offset ?? end
  consumer.seek(topicPartition, offset)
  report?.(offset)
}

/** True if a partition without a committed offset can start after some of its records. */
export function maySkipRecords(sources: readonly SourceNode[], defaultPolicy: unknown): boolean {
  return sources.some(({ offsetReset = defaultPolicy }) => offsetReset !== 'earliest' && offsetReset !== 'none')
}
