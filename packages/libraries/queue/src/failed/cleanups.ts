// Schedules the cleanups of failed-jobs topics for all queues of a `Kafka` object. A cleanup reads the whole topic, and
// may copy most of it, so it runs once for many calls: after a delay, or when a queue that has requested it is closed.
// Calls and cleanups of one queue take turns, because a loop of removals would otherwise fence its own cleanup forever.
import { errorText } from '@odradek/base'
import { closedError, endsWithin, toKafkaError, unlessAborted } from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { CommandOrder } from '../commands.ts'
import { hasErrorCode, type QueueContext, warn } from '../context.ts'
import { eraseResolvedJobs, trimResolvedJobs } from './erasure.ts'

/** Only an erasure copies jobs. It includes a trim. */
type CleanupKind = 'trim' | 'erase'

interface Cleanup {
  /** Undefined once it has run. */
  kind: CleanupKind | undefined
  /** The queues that have requested it. Each of them waits for it before it disconnects. */
  readonly requesters: Set<QueueContext>
  readonly hurry: PromiseWithResolvers<void>
  readonly stop: AbortController
  readonly ended: PromiseWithResolvers<void>
}

const DELAY_MS = 30_000
const ATTEMPTS_MAX = 20

export class FailedJobCleanups {
  readonly #world: World
  readonly #turns = new CommandOrder()
  readonly #byQueue = new Map<string, Cleanup>()

  constructor(world: World) {
    this.#world = world
  }

  async inTurn<T>(context: QueueContext, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    const turn = this.#turns.takeTurn(context.layout.name)
    try {
      if (turn.previous !== undefined) await unlessAborted(turn.previous, signal)
      return await work()
    } finally {
      turn.pass()
    }
  }

  /** Call it in a turn, and before the first write, so that the cleanup also follows an interrupted call. */
  request(context: QueueContext, kind: CleanupKind): void {
    const known = this.#byQueue.get(context.layout.name)
    if (known !== undefined) {
      known.requesters.add(context)
      if (known.kind !== 'erase') known.kind = kind
      return
    }

    const [hurry, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const cleanup = { kind, requesters: new Set([context]), hurry, ended, stop: new AbortController() }
    this.#byQueue.set(context.layout.name, cleanup)
    void this.#run(context, cleanup).finally(ended.resolve)
  }

  /** Runs the queue's cleanup now, in the caller's turn. If that fails, it stays scheduled. */
  async runNow(context: QueueContext, signal: AbortSignal): Promise<void> {
    const cleanup = this.#byQueue.get(context.layout.name)
    if (cleanup !== undefined) await this.#attempt(context, cleanup, { signal, isLast: false })
  }

  /** Runs the cleanups that this queue has requested, or all. One that takes longer ends with a warning. */
  async finish(timeoutMs: number, requester?: QueueContext): Promise<void> {
    const own = [...this.#byQueue.values()].filter(({ requesters }) => !requester || requesters.has(requester))
    const finishing = own.map(async ({ hurry, ended, stop }) => {
      hurry.resolve()
      if (!(await endsWithin(this.#world, ended.promise, timeoutMs))) stop.abort(closedError())
    })
    await Promise.all(finishing)
  }

  async #run(context: QueueContext, cleanup: Cleanup): Promise<void> {
    const { signal } = cleanup.stop
    for (let attempt = 1; cleanup.kind !== undefined; attempt++) {
      await endsWithin(this.#world, cleanup.hurry.promise, DELAY_MS)
      if (cleanup.kind === undefined) return

      const run = () => this.#attempt(context, cleanup, { signal, isLast: attempt === ATTEMPTS_MAX })
      await this.inTurn(context, signal, run).catch((error) => this.#end(context, cleanup, error))
    }
  }

  async #attempt(context: QueueContext, cleanup: Cleanup, call: { signal: AbortSignal; isLast: boolean }) {
    if (cleanup.kind === undefined) return
    try {
      const cleaning = (cleanup.kind === 'erase' ? eraseResolvedJobs : trimResolvedJobs)(context, call.signal)
      await unlessAborted(cleaning, call.signal)
      this.#end(context, cleanup)
    } catch (error) {
      if (hasErrorCode(error, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) return this.#end(context, cleanup)

      // `kafka.close()` closes the consumer of a running cleanup before it waits for the cleanup.
      const { retriable, code } = toKafkaError(error)
      const canSucceed = retriable || code === 'CLIENT_CLOSED' || call.signal.aborted
      if (call.isLast || !canSucceed || cleanup.stop.signal.aborted) this.#end(context, cleanup, error)
    }
  }

  #end(context: QueueContext, cleanup: Cleanup, error?: unknown): void {
    if (cleanup.kind === undefined) return

    const next = cleanup.kind === 'erase' ? 'removeFailed()' : 'retryFailed() or removeFailed()'
    cleanup.kind = undefined
    cleanup.hurry.resolve()
    this.#byQueue.delete(context.layout.name)
    if (error === undefined) return
    warn(
      context,
      `Resolved jobs stay on the disk in ${context.layout.failedTopic} until the next ${next}: ${errorText(error)}`
    )
  }
}
