// The steps that `transaction()` and the explicit API share: initialize, commit and abort, each in order with the
// producer's buffered records. transactions.ts sends the requests.
//
// `settle` is the only way back from a failure. It repeats a commit that may have taken effect, and aborts any other
// transaction that was left behind. It runs once at a time and without a caller's signal, so that one cancelled call
// cannot fail another.

import { ErrorCode } from '@odradek/protocol'
import { KafkaError, toKafkaError, writeError } from '../errors.ts'
import type { Cluster } from '../network/cluster.ts'
import { unlessAborted } from '../network/retry.ts'
import { readTimeout } from '../options.ts'
import type { CallOptions } from '../types.ts'
import { stateError, type TransactionManager } from './transactions.ts'

export interface BufferedRecords {
  /** Forwards the remaining records of `sendBatch` calls. */
  drainLists(): void
  flush(): Promise<void>
  failUnsent(error: KafkaError): void
}

export class TransactionControl {
  readonly manager: TransactionManager
  readonly #cluster: Cluster
  readonly #records: BufferedRecords
  /** The unfinished work that has joined the open transaction. An abort replaces the set. */
  #joined = new Set<Promise<unknown>>()
  /** The last commit. Never rejects. */
  #committing: Promise<void> | undefined
  /** True if no caller is going to end the current transaction. */
  #isOrphaned = false
  #settling: { readonly ended: Promise<void>; readonly stop: AbortController } | undefined

  constructor(cluster: Cluster, manager: TransactionManager, records: BufferedRecords) {
    this.manager = manager
    this.#cluster = cluster
    this.#records = records
  }

  /** False if `prepare` has work to do. */
  get isPrepared(): boolean {
    const { isUninitialized, fatalError } = this.manager
    return !isUninitialized && fatalError === undefined && !this.#isOrphaned && this.#settling === undefined
  }

  /** Initializes the producer, and settles the previous transaction. */
  prepare(options: CallOptions): Promise<void> {
    const what = this.#isOrphaned ? 'Ending the previous transaction' : 'Initializing transactions'
    return this.#cluster.within(what, options, async (signal) => {
      while (this.#settling !== undefined) await unlessAborted(this.#settling.ended, signal)
      await unlessAborted(this.#startSettling(readTimeout(options)), signal)
    })
  }

  /** Starts to recover from a denial, for a caller that cannot wait. */
  recoverInBackground(): void {
    if (this.manager.isResumable && this.#settling === undefined) void this.#startSettling(undefined)
  }

  /** Ends the transaction of a failed call. Never rejects: after a failure, the next `prepare` tries again. */
  async orphan(timeoutMs: number | undefined): Promise<void> {
    if (!this.manager.isInTransaction) return
    this.#isOrphaned = true
    if (this.#settling === undefined) void this.#startSettling(timeoutMs)
    await this.#settling?.ended
  }

  /** Starts work that the commit waits for, and that fails the transaction if it fails. */
  join(work: (hasEnded: () => boolean) => Promise<void>): Promise<void> {
    const joined = this.#joined
    const hasEnded = () => joined !== this.#joined
    const working = work(hasEnded)
    if (!this.manager.reportsFailures) return working

    const settled = working
      .catch((error) => hasEnded() || this.manager.workFailed(toKafkaError(error)))
      .finally(() => joined.delete(settled))
    joined.add(settled)
    return working
  }

  async commit(options: CallOptions): Promise<void> {
    try {
      if (this.#isOrphaned) await this.#stopSettling()
      await this.#commit(options)
    } catch (error) {
      // Without an open transaction, the caller may mean one that has already committed.
      const { mayHaveCommitted, isReady } = this.manager
      throw writeError(error, mayHaveCommitted || isReady ? 'unknown' : 'not-done', options.signal)
    }
  }

  async abort(options: CallOptions): Promise<void> {
    if (this.#isOrphaned) await this.#stopSettling()
    await this.#abort(options)
  }

  /** As in Java, an open transaction is ended instead of being left to the coordinator's timeout. */
  async close(): Promise<void> {
    if (this.manager.isInTransaction) await this.orphan(undefined)
    else await (this.#isOrphaned ? this.#settling?.ended : this.#committing)
  }

  #startSettling(timeoutMs: number | undefined): Promise<void> {
    const stop = new AbortController()
    const settling = this.#settle({ timeoutMs, signal: stop.signal }).finally(() => {
      this.#settling = undefined
    })
    this.#settling = { ended: settling.catch(() => {}), stop }
    return settling
  }

  async #stopSettling(): Promise<void> {
    this.#settling?.stop.abort(stateError('Another call is ending the transaction'))
    await this.#settling?.ended
  }

  async #settle(options: CallOptions): Promise<void> {
    const { manager } = this
    if (manager.isExpired) {
      // The failed transaction has ended without an abort. Its unfinished work must not join the next one.
      this.#isOrphaned = false
      this.#joined = new Set()
      return manager.renew(options)
    }

    if (manager.isResumable) {
      manager.resume()
      this.#isOrphaned = manager.isInTransaction
    }
    if (!this.#isOrphaned) return manager.init(options)

    if (manager.mustRepeatCommit) {
      try {
        return await this.#commit(options)
      } catch (error) {
        if (!manager.isAbortable) throw error
      }
    }
    await this.#abort(options)
  }

  async #commit(options: CallOptions): Promise<void> {
    const joined = this.#joined
    while (joined.size > 0) {
      await this.#cluster.within('Committing the transaction', options, (own) =>
        unlessAborted(Promise.all(joined), own)
      )
      if (joined !== this.#joined) throw stateError('The transaction was aborted before its commit')
    }

    this.#records.drainLists()
    this.manager.beginCommit()
    const committing = this.#flushAndCommit(options)
    this.#committing = committing.catch(() => {})
    await committing
    this.#isOrphaned = false
  }

  async #flushAndCommit(options: CallOptions): Promise<void> {
    let isFlushed = false
    try {
      await this.#cluster.within('Committing the transaction', options, async (signal) => {
        await unlessAborted(this.#records.flush(), signal)
        isFlushed = true
        await this.manager.commit({ signal, timeoutMs: Infinity })
      })
    } catch (error) {
      // No request was sent, so the transaction continues.
      if (!isFlushed) this.manager.cancelCommit()
      throw error
    }
  }

  async #abort(options: CallOptions): Promise<void> {
    const records = this.#records
    records.drainLists()
    this.manager.beginAbort()
    this.#joined = new Set()

    const message = 'The transaction was aborted before this record was sent'
    records.failUnsent(
      new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, { code: 'TRANSACTION_ABORTED', message, retriable: false })
    )

    // Without a timeout the call waits until all records in flight have succeeded or failed.
    if (options.timeoutMs === undefined) await unlessAborted(records.flush(), options.signal)
    await this.#cluster.within('Aborting the transaction', options, async (signal) => {
      await unlessAborted(records.flush(), signal)
      await this.manager.abort({ signal, timeoutMs: Infinity })
    })
    this.#isOrphaned = false
  }
}
