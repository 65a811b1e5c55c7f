// Implements `sendBatch`. A list is passed on only as far as buffer.memory has room, so that a long one is not limited
// by max.block.ms. Later calls must not overtake the rest of a list: lists are queued, and `drain` passes the rest on
// at once.
import { unlessAborted } from '../network/retry.ts'
import { observe, settleAll } from './delivery.ts'
import type { RecordMetadata } from './types.ts'
import type { WaitingRoom } from './waiting-room.ts'

interface List {
  readonly topic: string
  readonly length: number
  readonly deliveries: Promise<RecordMetadata>[]
  readonly send: (index: number) => Promise<RecordMetadata>
  readonly onPassed: () => void
  isPassing?: boolean
}

export class ListSender {
  readonly #room: WaitingRoom
  /** Lists with records that are not passed on yet, in the order of the calls. */
  readonly #lists = new Set<List>()
  #isWaiting = false

  constructor(room: WaitingRoom) {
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
    if (this.#lists.has(list)) await unlessAborted(passed, signal).finally(() => this.#lists.delete(list))
    return unlessAborted(settleAll(list.deliveries), signal)
  }

  /** Passes on the waiting records of one topic or of all, whether there is room or not. */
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

  /** Returns false when records are left. */
  #pass(list: List, hasRoom: () => boolean): boolean {
    const { deliveries, length } = list
    // An interceptor may send records itself, which must not pass this list on a second time.
    if (list.isPassing) return true
    list.isPassing = true
    while (deliveries.length < length && hasRoom()) {
      const delivery = list.send(deliveries.length)
      // The caller gets the failure when the whole list is passed on.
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
