// Checks partitions and offsets in the arguments of a call. A broker would treat an offset of -1 as none, and wait for
// a partition that cannot exist. It also checks that a response covers the partitions of its request.
import { ErrorCode } from '@odradek/protocol'
import { KafkaError } from './errors.ts'
import { invalidConfig, quoted } from './options.ts'
import { partitionKey, type TopicPartition } from './types.ts'

export function requirePartitions(partitions: readonly TopicPartition[]): void {
  for (const { topic, partition } of partitions) {
    if (typeof topic !== 'string' || topic.trim() === '') throw invalidConfig('A partition needs the name of its topic')
    if (!Number.isInteger(partition) || partition < 0)
      throw invalidConfig(`A partition must be a whole number from 0 on, not ${quoted(partition)}`)
  }
}

/** Validates offsets that refer to the next record to read. */
export function requireOffsets(offsets: readonly (TopicPartition & { readonly offset: number })[]): void {
  requirePartitions(offsets)
  for (const { offset } of offsets) requireOffset(offset)
}

export function requireOffset(offset: number): void {
  if (!Number.isSafeInteger(offset) || offset < 0)
    throw invalidConfig(`An offset must be a whole number of at least 0, not ${quoted(offset)}`)
}

/** Returns a retriable error if a response lacks one of the requested partitions. `answered` has their keys. */
export function findOmitted(
  requested: readonly TopicPartition[],
  answered: { has(key: string): boolean }
): KafkaError | undefined {
  const key = requested
    .map(({ topic, partition }) => partitionKey(topic, partition))
    .find((each) => !answered.has(each))
  if (key === undefined) return undefined
  const message = `${key}: the coordinator returned no result`
  return new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, { code: 'PROTOCOL_VIOLATION', message, retriable: true })
}
