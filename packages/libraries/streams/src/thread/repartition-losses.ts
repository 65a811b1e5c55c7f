// A repartition topic has no retention by default, but a cluster's policy can require one. The brokers can then delete
// records that no task has processed, during a stop or a backfill.
import type { Consumer, TopicPartition } from '@odradek/client'
import { partitionKey } from '@odradek/client/internal'
import type { ChangelogHost } from '../restore/restorer.ts'
import { requireAcceptedLosses } from '../upgrade/problems.ts'

type Position = TopicPartition & { readonly offset: number }

export class RepartitionLosses {
  readonly #host: ChangelogHost
  readonly #consumer: Consumer
  readonly #isInternal: (topic: string) => boolean
  /** The first position of each partition that was out of range since the last check. */
  readonly #unchecked = new Map<string, Position>()

  /** `consumer` has the group's id. */
  constructor(host: ChangelogHost, consumer: Consumer, isInternal: (topic: string) => boolean) {
    this.#host = host
    this.#consumer = consumer
    this.#isInternal = isInternal
  }

  /** Returns false for an input topic, of whose deleted records the consumer warns. */
  onOutOfRange(position: Position): boolean {
    if (!this.#isInternal(position.topic)) return false

    const key = partitionKey(position.topic, position.partition)
    if (!this.#unchecked.has(key)) this.#unchecked.set(key, position)
    return true
  }

  /** Rejects for a loss that is not accepted. Call it before records or positions after a reset are used. */
  async check(): Promise<void> {
    for (const [key, position] of this.#unchecked) {
      const message = await describeLoss(this.#consumer, position)
      if (message !== undefined) requireAcceptedLosses(this.#host, [{ topic: position.topic, message }])
      this.#unchecked.delete(key)
    }
  }
}

/** Undefined unless records after the position were deleted. */
async function describeLoss(consumer: Consumer, { offset, ...topicPartition }: Position): Promise<string | undefined> {
  const key = partitionKey(topicPartition.topic, topicPartition.partition)
  const logStart = (await consumer.beginningOffsets([topicPartition])).get(key) ?? offset

  // A newer owner of the task may have processed and purged the records. It has committed before it purged.
  const committed = (await consumer.committed([topicPartition])).get(key)?.offset ?? offset
  const first = Math.max(offset, committed)
  if (first >= logStart) return undefined

  return `Results can be incomplete: the brokers deleted offsets ${first} to ${logStart - 1} of ${key} before they were processed. To recompute the results from the retained input, run kafka-streams-application-reset. To prevent further losses, give the topic a retention.ms that exceeds the age of the oldest input record, even after a stop`
}
