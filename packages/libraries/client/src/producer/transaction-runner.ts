// The owner of `transaction(body)`: runs the calls of one producer in call order, each through the states of
// call-state.ts, and decides which writes belong to the running call.
//
// A function has no time limit. It loses its turn only when its transaction can no longer commit, and is then
// abandoned: it may continue, but its writes are rejected. The async context identifies the function that makes a call.

import { AsyncLocalStorage } from 'node:async_hooks'
import { ErrorCode } from '@odradek/protocol'
import { onAbort, type TimerHandle, unlessAborted } from '@odradek/world'
import { closedError, KafkaError, withOutcome, writeError } from '../errors.ts'
import type { Cluster } from '../network/cluster.ts'
import { endsWithin } from '../network/retry.ts'
import { SHUTDOWN_TIMEOUT_MS, workBudgetMs } from '../network/shutdown-deadline.ts'
import { readTimeout } from '../options.ts'
import type { CallOptions } from '../types.ts'
import { acceptsWrites, type CallEvent, type CallState, nextCallState } from './call-state.ts'
import type { TransactionControl } from './transaction-control.ts'
import { stateError } from './transactions.ts'

/** A method of producers that is not part of their public type. */
export const UNTIL_IDLE = Symbol('untilIdle')

/** A cancelled function gets as long to finish as a handler does at shutdown. */
const GRACE_MS = workBudgetMs(SHUTDOWN_TIMEOUT_MS)
/** How often the coordinator is asked about a transaction whose function has exceeded transaction.timeout.ms. */
const CHECK_INTERVAL_MS = 5_000
const OLD_IDENTITY: readonly number[] = [ErrorCode.INVALID_PRODUCER_EPOCH, ErrorCode.INVALID_PRODUCER_ID_MAPPING]

interface Call {
  state: CallState
  /** The reason why the transaction was cancelled. */
  cancellation?: unknown
  /** Abandons the function. Set once its grace period is over. */
  giveUp?: () => void
}

/** Makes a write part of one transaction, regardless of the async context. `callback` also gets a rejection. */
export type TransactionScope = <R>(write: () => Promise<R>, callback?: unknown) => Promise<R>

export class TransactionRunner {
  readonly #cluster: Cluster
  readonly #control: TransactionControl
  readonly #begin: () => void
  readonly #caller = new AsyncLocalStorage<Call>()
  /** The function that wakes each queued call. */
  readonly #waiting = new Map<Call, () => void>()
  /** The calls whose function was abandoned and is still running. */
  readonly #abandoned = new WeakSet<Call>()
  #abandonedCount = 0
  #current: Call | undefined
  /** True during a write through a `TransactionScope`. */
  #isInScope = false

  constructor(cluster: Cluster, control: TransactionControl, begin: () => void) {
    this.#cluster = cluster
    this.#control = control
    this.#begin = begin
  }

  async run<T>(body: (scope: TransactionScope) => Promise<T>, { signal, timeoutMs }: CallOptions): Promise<T> {
    const call: Call = { state: 'waiting' }
    // Each step listens to this signal, so that queued calls add only one listener to a signal that they share.
    const own = signal && new AbortController()
    const unlisten = onAbort(signal, () => own?.abort(signal?.reason))
    const options = { signal: own?.signal, timeoutMs }
    try {
      return await this.#inTurn(call, options, () => this.#transact(call, body, options))
    } catch (error) {
      if (call.state !== 'waiting') throw error
      advance(call, 'failed')
      throw writeError(error, 'not-done', signal)
    } finally {
      unlisten()
    }
  }

  /** Waits for all earlier calls, unless the caller is inside one. */
  async untilIdle(timeoutMs: number): Promise<void> {
    await this.#inTurn({ state: 'waiting' }, { timeoutMs }, async () => {}).catch(() => {})
  }

  // ---- whose call is it?

  /** Returns a scope whose writes are rejected once `state` no longer accepts them. */
  scope(state: () => CallState): TransactionScope {
    return (write, callback) => {
      if (!acceptsWrites(state())) return rejectLateWrite(state(), callback)
      this.#isInScope = true
      try {
        return write()
      } finally {
        this.#isInScope = false
      }
    }
  }

  /** Returns a rejection if the caller may not write now, and otherwise undefined. */
  refuseWrite(callback?: unknown): Promise<never> | undefined {
    if (this.#isInScope) return undefined
    if (this.#isAbandonedCaller) return rejectLateWrite('aborted', callback)
    if (!this.#isForeignCaller) return undefined

    // A callback that the running function has passed to an emitter or a pool runs in another async context. The
    // rejected write may therefore belong to the transaction, which must not commit without it.
    const error = foreignCallError()
    const { manager } = this.#control
    if (manager.reportsFailures) manager.workFailed(error)
    return rejectWrite(error, callback)
  }

  throwIfForeign(): void {
    this.throwIfAbandoned()
    if (this.#isForeignCaller) throw foreignCallError()
  }

  throwIfAbandoned(): void {
    if (this.#isAbandonedCaller) throw lateCallError()
  }

  get #isForeignCaller(): boolean {
    return this.#current !== undefined && this.#caller.getStore() !== this.#current
  }

  get #isAbandonedCaller(): boolean {
    const call = this.#abandonedCount > 0 ? this.#caller.getStore() : undefined
    return call !== undefined && this.#abandoned.has(call)
  }

  // ---- the queue

  /** Runs `work` when earlier calls have ended. The options limit the wait. */
  async #inTurn<T>(call: Call, options: CallOptions, work: () => Promise<T>): Promise<T> {
    if (this.#current !== undefined && !this.#isForeignCaller) {
      throw stateError(
        'transaction() inside a transaction of the same producer would wait for itself: use the outer tx instead'
      )
    }

    try {
      if (this.#current === undefined) this.#current = call
      else {
        const turn = new Promise<void>((resolve) => this.#waiting.set(call, resolve))
        this.#current.giveUp?.()
        await this.#cluster.awaitApplication('Waiting for earlier transactions', options, turn)
      }
      return await this.#caller.run(call, work)
    } finally {
      this.#waiting.delete(call)
      if (this.#current === call) this.#passOn()
    }
  }

  #passOn(): void {
    const [call, wake] = this.#waiting.entries().next().value ?? []
    this.#current = call
    wake?.()
  }

  // ---- one call

  async #transact<T>(call: Call, body: (scope: TransactionScope) => Promise<T>, options: CallOptions): Promise<T> {
    const control = this.#control
    if (!control.isPrepared) await control.prepare(options)
    options.signal?.throwIfAborted()
    this.#begin()
    advance(call, 'succeeded')

    try {
      const result = await this.#runFunction(call, async () => body(this.scope(() => call.state)), options.signal)
      if (advance(call, 'succeeded') !== 'committing') throw call.cancellation
      await control.commit(options)
      advance(call, 'succeeded')
      return result
    } catch (error) {
      if (control.manager.mayHaveCommitted && advance(call, 'unanswered') === 'undecided') {
        // After transaction.timeout.ms, the coordinator has decided by itself.
        void control.orphan(control.manager.timeoutMs)
        const isOurs = error instanceof KafkaError && error !== options.signal?.reason
        throw isOurs ? withOutcome(error, 'unknown', false) : error
      }

      advance(call, 'failed')
      const hasFailedWrite = control.manager.isAbortable || control.manager.fatalError !== undefined
      // The signal does not cancel the abort, but limits how long the caller waits for it.
      const aborting = control.orphan(readTimeout(options))
      await unlessAborted(aborting, options.signal).catch(() => endsWithin(this.#cluster.world, aborting, GRACE_MS))
      advance(call, 'released')
      if (error === options.signal?.reason) throw error

      // A send of this transaction may be in the log, but it is never committed.
      const explained = this.#explain(call, error)
      const isSendInDoubt = hasFailedWrite && explained instanceof KafkaError && explained.outcome === 'unknown'
      throw isSendInDoubt ? withOutcome(explained, 'not-done') : explained
    }
  }

  /** Settles as the function does, or rejects when the function is abandoned. */
  async #runFunction<T>(call: Call, start: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    const { manager } = this.#control
    const { world, closing, work } = this.#cluster
    const abandoned = Promise.withResolvers<never>()
    const untrack = work.begin({ kind: 'transaction function' })
    const running = start()
    let timer: TimerHandle

    const abandon = (reason: unknown): void => {
      if (call.state !== 'running' && call.state !== 'cancelled') return
      this.#abandon(call, running)
      abandoned.reject(reason)
    }
    const cancel = (reason: unknown): void => {
      if (call.state !== 'running') return
      advance(call, 'cancel')
      call.cancellation = reason
      timer.cancel()
      timer = world.timers.schedule(GRACE_MS, () => {
        // While nobody needs the turn and the caller is still waiting, the function may as well finish.
        call.giveUp = () => abandon(reason)
        if (signal?.aborted || this.#waiting.size > 0) call.giveUp()
      })
    }
    const check = async (): Promise<void> => {
      const failure = await manager.findFailure()
      if (failure !== undefined) cancel(withOutcome(failure, 'not-done'))
      else if (call.state === 'running') timer = world.timers.schedule(CHECK_INTERVAL_MS, () => void check())
    }

    timer = world.timers.schedule(manager.timeoutMs, () => void check())
    const unlistenSignal = onAbort(signal, () => (call.giveUp ? abandon : cancel)(signal?.reason))
    const unlistenClosing = onAbort(closing, () => abandon(call.cancellation ?? withOutcome(closedError(), 'not-done')))
    try {
      return await Promise.race([running, abandoned.promise])
    } finally {
      timer.cancel()
      untrack()
      unlistenSignal()
      unlistenClosing()
    }
  }

  #abandon(call: Call, running: Promise<unknown>): void {
    advance(call, 'abandon')
    this.#abandoned.add(call)
    this.#abandonedCount++
    const forget = (): void => {
      this.#abandoned.delete(call)
      this.#abandonedCount--
    }
    running.then(forget, forget)

    const when = this.#cluster.isClosed
      ? 'when its producer closed'
      : `${GRACE_MS} ms after it was cancelled or timed out`
    const message = `Abandoned a transaction function of "${this.#control.manager.transactionalId}", which was still running ${when}. Its transaction is not committed, and its later writes are rejected`
    this.#cluster.world.logger.log('WARN', 'odradek.client.Producer', message)
  }

  /** A leader reports only an old id or epoch. The abort reveals whether the id has expired or was taken over. */
  #explain(call: Call, error: unknown): unknown {
    if (!(error instanceof KafkaError)) return error
    const { fatalError, timeoutMs } = this.#control.manager
    const hasOldIdentity = OLD_IDENTITY.includes(error.errorCode) || error === call.cancellation
    if (hasOldIdentity && fatalError !== undefined) return withOutcome(fatalError, 'not-done')
    if (error.errorCode !== ErrorCode.INVALID_PRODUCER_EPOCH) return error

    const message = `${error.message} The broker aborts a transaction after transaction.timeout.ms (${timeoutMs} ms): increase it, or do less in one transaction, for example with a lower max.poll.records`
    return withOutcome(new KafkaError(error.errorCode, { message, cause: error }), 'not-done')
  }
}

function advance(call: Call, event: CallEvent): CallState {
  call.state = nextCallState(call.state, event)
  return call.state
}

/** The failure of an aborted transaction is already reported. A write that has missed a commit must not go unnoticed. */
function rejectLateWrite(state: CallState, callback: unknown): Promise<never> {
  const refused = rejectWrite(lateCallError(), callback)
  if (state === 'aborting' || state === 'aborted') refused.catch(() => {})
  return refused
}

function rejectWrite(refusal: KafkaError, callback: unknown): Promise<never> {
  const refused = Promise.reject(withOutcome(refusal, 'not-done'))
  if (typeof callback === 'function') refused.catch((error) => callback(error, null))
  return refused
}

function lateCallError(): KafkaError {
  return stateError('This transaction has ended: await all its work before its function returns or throws')
}

function foreignCallError(): KafkaError {
  return new KafkaError(ErrorCode.INVALID_TXN_STATE, {
    message:
      'Another caller is inside transaction(), or this call comes from a callback of an emitter or a pool. Use tx for records that belong to that transaction. For other records, use a separate transaction() or a producer without transactional.id',
    reason: 'CALL_OUTSIDE_TRANSACTION',
    details: {}
  })
}
