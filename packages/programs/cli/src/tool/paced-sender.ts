// Sends records to one topic with backpressure, for commands whose input does not fit in memory.
import type { Producer, ProducerRecord, SendCallback } from '@odradek/client'
import { isHopeless } from './clients.ts'
import { OpenRecords } from './open-records.ts'

export class PacedSender {
  readonly #producer: Producer
  readonly #topic: string
  readonly #signal: AbortSignal | undefined
  readonly #open = new OpenRecords()
  #isKnown = false

  /** `signal` aborts when the user interrupts the command. It cancels waits for a missing topic or buffer space. */
  constructor(producer: Producer, topic: string, signal?: AbortSignal) {
    this.#producer = producer
    this.#topic = topic
    this.#signal = signal
  }

  /**
   * Returns a promise when the next record has to wait. While the topic is unknown each record waits for it
   * (max.block.ms), as in Java.
   */
  send(
    record: ProducerRecord<string | Uint8Array, string | Uint8Array>,
    done: SendCallback
  ): Promise<void> | undefined {
    if (!this.#isKnown) return this.#findTopic(record, done)
    this.#producer.send(this.#topic, record, this.#open.add(done))
    return this.#open.pause(this.#producer, this.#signal)
  }

  /**
   * Waits for all results, as Java's `close` does. Our producer's `close` gives up after 9 s without a result, and a
   * quota can delay a record for longer.
   */
  flush(): Promise<void> {
    return this.#producer.flush({ signal: this.#signal })
  }

  async #findTopic(
    record: ProducerRecord<string | Uint8Array, string | Uint8Array>,
    done: SendCallback
  ): Promise<void> {
    try {
      await this.#producer.partitionsFor(this.#topic, { signal: this.#signal })
    } catch (error) {
      if (isHopeless(error) || this.#signal?.aborted) throw error
      done(error as Error, null)
      return
    }
    this.#isKnown = true
    await this.send(record, done)
  }
}
