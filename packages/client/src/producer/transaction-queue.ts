// Serializes concurrent calls of `transaction(body)` on one producer, in call order. The async context identifies the
// calls that come from the running transaction's body.

import { AsyncLocalStorage } from 'node:async_hooks'
import { ErrorCode } from '@odradek/protocol'
import { KafkaError } from '../errors.ts'
import type { Cluster } from '../network/cluster.ts'
import { unlessAborted } from '../network/retry.ts'
import type { CallOptions } from '../types.ts'
import { stateError } from './transactions.ts'

/** A method of producers that is not part of their public type. */
export const UNTIL_IDLE = Symbol('untilIdle')

export function foreignCallError(): KafkaError {
  return new KafkaError(ErrorCode.INVALID_TXN_STATE, {
    message:
      'Another caller is inside transaction(), or this call comes from a callback of an emitter or a pool. Use tx for records that belong to that transaction. For other records, use a separate transaction() or a producer without transactional.id',
    reason: 'CALL_OUTSIDE_TRANSACTION',
    details: {}
  })
}

export class TransactionQueue {
  readonly #cluster: Cluster
  readonly #caller = new AsyncLocalStorage<symbol>()
  /** The function that wakes each queued transaction. */
  readonly #waiting = new Map<symbol, () => void>()
  #current: symbol | undefined

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** True if a transaction is running and the caller is outside its body. */
  get isForeignCall(): boolean {
    return this.#current !== undefined && this.#caller.getStore() !== this.#current
  }

  /** Runs `work` when earlier transactions have ended. The options limit the wait. */
  async take<T>(work: () => Promise<T>, options: CallOptions): Promise<T> {
    if (this.#current !== undefined && !this.isForeignCall) {
      throw stateError(
        'transaction() inside a transaction of the same producer would wait for itself: use the outer tx instead'
      )
    }

    const turn = Symbol('turn')
    try {
      if (this.#current === undefined) this.#current = turn
      else await this.#wait(turn, options)
      return await this.#caller.run(turn, work)
    } finally {
      this.#waiting.delete(turn)
      if (this.#current === turn) this.#passOn()
    }
  }

  #wait(turn: symbol, options: CallOptions): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#waiting.set(turn, resolve)
    return this.#cluster.within('Waiting for earlier transactions', options, (signal) => unlessAborted(promise, signal))
  }

  #passOn(): void {
    const [turn, wake] = this.#waiting.entries().next().value ?? []
    this.#current = turn
    wake?.()
    // Tracking ends with the last transaction, because before Node 24 it slows down every promise of the process.
    if (turn === undefined) this.#caller.disable()
  }
}
