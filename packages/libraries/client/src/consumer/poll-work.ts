// Reports the records of the last `poll` as work in progress, so that a program that stops polling is noticed.
import type { Work, WorkTracker } from '../health/work-tracker.ts'
import { type ConsumerRecords, listWhileIterated } from './consumer-records.ts'
import type { TopicPartitionOffset } from './types.ts'

export class PollWork {
  readonly #tracker: WorkTracker
  /** Lists the work of the last poll, until the next poll. */
  #list: (() => Work[]) | undefined
  #pollCount = 0
  #unwatch: (() => void) | undefined

  constructor(tracker: WorkTracker) {
    this.#tracker = tracker
  }

  /**
   * A group member must poll again. With `assign`, a program may stop polling, so only its loop over the records is
   * work. Streams and Connect report their own callbacks, which are more specific.
   */
  begin<K, V>(first: TopicPartitionOffset, result: ConsumerRecords<K, V>, isMember: boolean): void {
    const { topic, partition, offset } = first
    const work = { kind: 'poll loop', topic, partition, offset, attempt: ++this.#pollCount }
    this.#list = isMember ? () => [work] : listWhileIterated(result, work)
    this.#unwatch ??= this.#tracker.watch(() => this.#list?.() ?? [], { isFallback: true })
  }

  end(): void {
    this.#list = undefined
  }

  /** Reports nothing until the next `begin`. */
  unwatch(): void {
    this.#unwatch?.()
    this.#unwatch = undefined
  }
}
