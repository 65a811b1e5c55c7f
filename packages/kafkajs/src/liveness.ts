// Decides, for `exactFailures`, when a kafkajs consumer would have stopped its heartbeats, lost its session or crashed.
// It is sampled once per heartbeat interval, so a message costs neither a timer nor a clock read.
import type { PartitionWork } from './partition-work.ts'

export class Liveness {
  #handlers = new Map<PartitionWork, { readonly progress: number; readonly sinceMs: number }>()
  #unreachableSinceMs: number | undefined

  /** Returns the running handler that has gone longest without returning or calling `heartbeat()`. */
  findSilent(works: Iterable<PartitionWork>, nowMs: number): { work: PartitionWork; silentMs: number } | undefined {
    const before = this.#handlers
    this.#handlers = new Map()
    let longest: ReturnType<Liveness['findSilent']>
    for (const work of works) {
      if (work.handling === undefined) continue
      const known = before.get(work)
      const sinceMs = known?.progress === work.progress ? known.sinceMs : nowMs
      this.#handlers.set(work, { progress: work.progress, sinceMs })
      if (nowMs - sinceMs > (longest?.silentMs ?? 0)) longest = { work, silentMs: nowMs - sinceMs }
    }
    return longest
  }

  /** Returns for how long every sample has found the cluster unreachable. */
  measureOutageMs(isUnreachable: boolean, nowMs: number): number {
    this.#unreachableSinceMs = isUnreachable ? (this.#unreachableSinceMs ?? nowMs) : undefined
    return nowMs - (this.#unreachableSinceMs ?? nowMs)
  }
}
