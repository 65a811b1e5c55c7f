import { pushed } from '@odradek/base'
import type { AckWait, ReplicaManager } from '../replica/replica-manager.ts'

/** Waits for the acknowledgements of one Produce request, whose appends may take several turns of the event loop. */
export class ProduceAcks {
  waits: AckWait[] = []
  readonly #replicas: ReplicaManager
  readonly #timeoutMs: number | undefined
  #watchedCount = 0
  /** The number of wait groups without a result, plus one until the last append is done. */
  #missing = 1
  #onDone: (() => void) | undefined

  constructor(replicas: ReplicaManager, timeoutMs: number | undefined) {
    this.#replicas = replicas
    this.#timeoutMs = timeoutMs
  }

  add(wait: AckWait): void {
    this.waits = pushed(this.waits, wait)
  }

  /** Call this in the turn of the appends: later, a partition may have changed its leader and have other records. */
  watch(): void {
    if (this.#watchedCount === this.waits.length) return

    const added = this.waits.slice(this.#watchedCount)
    this.#watchedCount = this.waits.length
    this.#missing++
    this.#replicas.awaitAcks(added, this.#timeoutMs, () => this.#countDown())
  }

  /** Call this after the last append. */
  whenDone(onDone: () => void): void {
    if (this.#watchedCount === 0 && this.waits.length > 0) {
      this.#replicas.awaitAcks(this.waits, this.#timeoutMs, onDone)
      return
    }
    this.#onDone = onDone
    this.watch()
    this.#countDown()
  }

  /** Resolves when the local logs have written all batches. */
  whenWritten(): Promise<void> {
    let unwritten = this.waits.length
    return new Promise((resolve) => {
      for (const { partition, offset } of this.waits) {
        partition.whenWritten(offset, () => {
          unwritten--
          if (unwritten === 0) resolve()
        })
      }
    })
  }

  #countDown(): void {
    if (--this.#missing === 0) this.#onDone?.()
  }
}
