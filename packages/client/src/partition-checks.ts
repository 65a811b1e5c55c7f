// Checks partitions and offsets in the arguments of a call. A broker would treat an offset of -1 as none, and wait for
// a partition that cannot exist.
import { invalidConfig, quoted } from './options.ts'
import type { TopicPartition } from './types.ts'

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
