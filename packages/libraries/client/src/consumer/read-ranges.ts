// Reads partitions up to given offsets, without a consumer group.
//
// A read has no total time limit. It fails with REQUEST_TIMED_OUT once no position has moved for its timeout. Positions
// also pass transaction markers and aborted records, so a read can progress without returning records. Only the time
// spent in polls counts, and not that of a slow caller or a suspended process.

import { assert } from '@odradek/base'
import { timedOut } from '../errors.ts'
import { readDuration } from '../options.ts'
import { type CallOptions, partitionKey, type TopicPartition } from '../types.ts'
import type { Consumer } from './consumer.ts'
import type { ConsumerRecord } from './record.ts'
import { INSPECT } from './resume/inspection.ts'

export interface ReadRange extends TopicPartition {
  /** Default: the consumer's position. */
  readonly start?: number
  /** Exclusive. The caller may lower it while reading. */
  end: number
}

/** `timeoutMs` is the longest time without progress. */
export interface ReadRangesOptions extends CallOptions {
  /**
   * Also yields the records that arrive from beyond the end. Use it for the contents of a compacted topic, where such a
   * record may have replaced one in the range, and if the consumer is polled afterwards.
   */
  readonly includesLater?: boolean
}

/** Short, because a poll that skips only transaction markers waits for its full timeout. */
const POLL_MS_MIN = 5
const POLL_MS_MAX = 200

/**
 * Yields the records of each poll, even if there are none. The ranges are of different partitions of one topic.
 * Replaces the consumer's assignment, and pauses each partition that has reached its end.
 */
export async function* readRanges(
  consumer: Consumer,
  ranges: readonly ReadRange[],
  { signal, timeoutMs = consumer[INSPECT].cluster.apiTimeoutMs, includesLater = false }: ReadRangesOptions = {}
): AsyncGenerator<ConsumerRecord[]> {
  const wanted = ranges.filter(({ start, end }) => start === undefined || start < end)
  const assigned = wanted.map(({ topic, partition }) => ({ topic, partition }))
  consumer.assign(assigned)
  consumer.resume(assigned)
  for (const range of wanted) {
    if (range.start !== undefined) consumer.seek(range, range.start)
  }

  const open = new Map(wanted.map((range) => [range.partition, range]))
  assert(open.size === wanted.length, 'each range has its own partition number')
  const isInRange = ({ partition, offset }: ConsumerRecord): boolean => offset < (open.get(partition)?.end ?? 0)
  const deadline = new ReadDeadline(readDuration('timeoutMs', timeoutMs))
  for (;;) {
    const unread: UnreadRange[] = []
    for (const { topic, partition, end } of open.values()) {
      const start = await consumer.position({ topic, partition }, { signal, timeoutMs })
      if (start < end) unread.push({ topic, partition, start, end })
      else {
        open.delete(partition)
        consumer.pause([{ topic, partition }])
      }
    }
    if (unread.length === 0) return

    const records = [...(await consumer.poll({ timeoutMs: deadline.nextPollMs(unread), signal }))]
    yield includesLater ? records : records.filter(isInRange)
  }
}

type UnreadRange = Required<ReadRange>

/** The time limit of one read. A loop that polls a `GuardedReader` uses it directly. */
export class ReadDeadline {
  readonly #timeoutMs: number
  #stalledMs = 0
  #positionSum: number | undefined

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs
  }

  /** Returns the timeout of the next poll, or throws if the read has stalled. Each range starts at its position. */
  nextPollMs(unread: readonly UnreadRange[]): number {
    const positionSum = unread.reduce((sum, { start }) => sum + start, 0)
    if (positionSum !== this.#positionSum) this.#stalledMs = 0
    this.#positionSum = positionSum

    if (this.#stalledMs > this.#timeoutMs) {
      const [{ topic, partition, start, end }] = unread
      throw timedOut(`Reading ${partitionKey(topic, partition)} from offset ${start} to ${end}`, this.#timeoutMs)
    }
    const pollMs = Math.min(POLL_MS_MIN + Math.floor(this.#stalledMs / 4), POLL_MS_MAX)
    this.#stalledMs += pollMs
    return pollMs
  }
}
