// What remains of a cancelled group or batch after its held jobs are gone (docs/internals/queue.md): its running jobs,
// and the calls that may still be adding to it. The log has both, as a label of the command's HELD and of each OPEN.

export interface Cancelled {
  /** The offsets of the running jobs. */
  readonly running: readonly number[]
  readonly callIds: readonly string[]
}

/** A call ends within seconds, so only the latest ones matter. */
export const CANCELLED_CALLS_MAX = 1000

export class Cancellations {
  /** For the offset of each cancelled running job, an offset in the log that is committed once its cancellation is. */
  readonly running = new Map<number, number>()
  /** The latest calls that have added to a batch, each with the name of a job. Only this leader knows them. */
  readonly recentCalls = new Map<string, string>()
  readonly #callIds = new Set<string>()

  onAdded(callId: string, name: string): void {
    this.recentCalls.delete(callId)
    this.recentCalls.set(callId, name)
    dropOldest(this.recentCalls)
  }

  hasCall(callId: string): boolean {
    return this.#callIds.has(callId)
  }

  add({ running, callIds }: Cancelled, atOffset: number): void {
    for (const offset of running) this.running.getOrInsert(offset, atOffset)
    for (const callId of callIds) this.#callIds.add(callId)
    dropOldest(this.#callIds)
  }

  /** Forgets the other jobs, whose ids have been released again. */
  keepRunning(offsets: ReadonlySet<number>): void {
    for (const offset of this.running.keys()) {
      if (!offsets.has(offset)) this.running.delete(offset)
    }
  }

  /** Undefined if there is nothing to store. */
  summarize(): Cancelled | undefined {
    if (this.running.size + this.#callIds.size === 0) return undefined
    return { running: [...this.running.keys()], callIds: [...this.#callIds] }
  }
}

function dropOldest(calls: Set<string> | Map<string, string>): void {
  for (const callId of calls.keys()) {
    if (calls.size <= CANCELLED_CALLS_MAX) return
    calls.delete(callId)
  }
}
