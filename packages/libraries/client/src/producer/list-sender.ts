// Implements `sendBatch`. A list's records are forwarded only while buffer.memory has space, so that max.block.ms does
// not limit a long list. Later calls must not overtake the remaining records, so lists are queued, and `drain` forwards
// the remainder immediately.
import { unlessAborted, type World } from '@odradek/world'
import { isNotDone, writeError } from '../errors.ts'
import { observe, settleAll } from './delivery.ts'
import type { PendingSends } from './pending-sends.ts'
import type { RecordMetadata } from './types.ts'

interface List {
  readonly topic: string
  readonly length: number
  readonly deliveries: Promise<RecordMetadata>[]
  readonly send: (index: number) => Promise<RecordMetadata>
  readonly onPassed: () => void
  isPassing?: boolean
}

export class ListSender {
  readonly #world: World
  readonly #room: PendingSends
  /** The lists with records that have not been forwarded yet, in call order. */
  readonly #lists = new Set<List>()
  #isWaiting = false

  constructor(world: World, room: PendingSends) {
    this.#world = world
    this.#room = room
  }

  get isWaiting(): boolean {
    return this.#isWaiting
  }

  async send(
    {
      topic,
      length,
      send,
      deliveries = []
    }: Pick<List, 'topic' | 'length' | 'send'> & Partial<Pick<List, 'deliveries'>>,
    signal: AbortSignal | undefined
  ): Promise<RecordMetadata[]> {
    const { promise: passed, resolve: onPassed } = Promise.withResolvers<void>()
    const list: List = { topic, length, send, deliveries, onPassed }
    this.#lists.add(list)
    if (!this.#isWaiting) this.#pump()
    if (this.#lists.has(list)) {
      const count = length - deliveries.length
      this.#room.countListed(count)
      await unlessAborted(passed, signal).finally(() => {
        this.#lists.delete(list)
        this.#room.countListed(-count)
      })
    }
    try {
      return await unlessAborted(settleAll(deliveries), signal)
    } catch (error) {
      const isTrueOfAll = length === 1 || !isNotDone(error) || (await this.#isNoneDone(deliveries))
      throw isTrueOfAll ? error : writeError(error, 'unknown', signal)
    }
  }

  /** True if every record has failed as not done. It does not wait for records that are still being sent. */
  #isNoneDone(deliveries: List['deliveries']): Promise<boolean> {
    return new Promise((resolve) => {
      this.#world.timers.defer(() => resolve(false))
      Promise.any(deliveries).then(
        () => resolve(false),
        ({ errors }: AggregateError) => resolve(errors.every(isNotDone))
      )
    })
  }

  /** Forwards the remaining records of one topic, or of all topics, even if the buffer is full. */
  drain(topic?: string): void {
    for (const list of this.#lists) {
      if (topic === undefined || list.topic === topic) this.#pass(list, () => true)
    }
  }

  #pump(): void {
    this.#isWaiting = false
    for (const list of this.#lists) {
      if (this.#pass(list, () => !this.#room.isFull)) continue
      this.#isWaiting = true
      void this.#room.ready().then(() => this.#pump())
      return
    }
  }

  /** Returns false if some records remain. */
  #pass(list: List, hasRoom: () => boolean): boolean {
    const { deliveries, length } = list
    // An interceptor may itself send records, which must not forward this list a second time.
    if (list.isPassing) return true
    list.isPassing = true
    while (deliveries.length < length && hasRoom()) {
      const delivery = list.send(deliveries.length)
      // The caller receives the failure once the entire list has been forwarded.
      observe(delivery)
      deliveries.push(delivery)
    }
    list.isPassing = false
    if (deliveries.length < length) return false
    this.#lists.delete(list)
    list.onPassed()
    return true
  }
}
