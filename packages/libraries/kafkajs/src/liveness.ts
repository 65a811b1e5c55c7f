// Decides when a kafkajs consumer would have stopped its heartbeats, lost its session or crashed.
// It is sampled once per heartbeat interval, so a message costs neither a timer nor a clock read.
//
// kafkajs has one fetcher per broker, which waits until a shared pool of workers has processed all batches of its fetch,
// even the empty ones. It sends heartbeats after each message, each batch and each fetch without batches. Heartbeats
// therefore stop only when every fetcher is waiting for a handler that makes no progress.
import type { PartitionWork } from './partition-work.ts'

export interface Layout {
  readonly brokerIds: readonly number[]
  readonly findLeader: (work: PartitionWork) => number | undefined
  readonly isPaused: (work: PartitionWork) => boolean
  /** partitionsConsumedConcurrently */
  readonly concurrency: number
}

export interface Silence {
  /** The handler that has gone longest without returning or calling `heartbeat()`. */
  readonly work: PartitionWork
  /** The time since kafkajs would have sent its last heartbeat. */
  readonly silentMs: number
}

interface Sample {
  readonly progress: number
  readonly sinceMs: number
  readonly isHandling: boolean
  /** The first unresolved offset. */
  readonly offset: number
}

interface Stall {
  readonly work: PartitionWork
  readonly sinceMs: number
  /** The partitions' high watermarks when the handler began. kafkajs may have fetched the earlier messages with it. */
  readonly backlogEnds: ReadonlyMap<PartitionWork, number>
  heartbeatMs: number
}

/** True if none of kafkajs's fetchers could send a heartbeat while these handlers are silent. */
export function blocksAllFetchers(
  silent: readonly PartitionWork[],
  assigned: readonly PartitionWork[],
  { brokerIds, findLeader, isPaused, concurrency }: Layout
): boolean {
  // A rebalance stops all fetchers.
  if (silent.some(({ isLeaving }) => isLeaving)) return true
  const queued = silent.length >= concurrency ? assigned.filter((work) => !isPaused(work)) : []
  const blocked = new Set([...silent, ...queued].map(findLeader))
  return brokerIds.every((id) => blocked.has(id))
}

export class Liveness {
  #samples = new Map<PartitionWork, Sample>()
  #stall: Stall | undefined
  #unreachableSinceMs: number | undefined

  /** Returns undefined if kafkajs would have sent a heartbeat since the last sample. */
  findSilence(works: readonly PartitionWork[], layout: Layout, nowMs: number): Silence | undefined {
    const before = this.#samples
    this.#samples = new Map(works.map((work) => [work, sample(work, before.get(work), nowMs)]))

    const running = [...this.#samples].filter(([, { isHandling }]) => isHandling)
    const [oldest] = running.sort(([, a], [, b]) => a.sinceMs - b.sinceMs)
    if (oldest === undefined) return undefined
    const [work, { sinceMs }] = oldest
    if (this.#stall?.work !== work || this.#stall.sinceMs !== sinceMs) {
      const backlogEnds = new Map(works.map((each) => [each, each.highWatermark]))
      this.#stall = { work, sinceMs, backlogEnds, heartbeatMs: nowMs }
    }
    const stall = this.#stall

    // This consumer keeps fetching from the silent handler's broker. kafkajs does not, so newer messages do not count.
    const hasProgress = [...before].some(
      ([other, { progress, isHandling, offset }]) =>
        (other.progress !== progress || (isHandling && other.handling === undefined)) &&
        (layout.findLeader(other) !== layout.findLeader(work) || offset < (stall.backlogEnds.get(other) ?? 0))
    )
    const silent = running.filter(([, each]) => each.sinceMs < nowMs).map(([each]) => each)
    if (hasProgress || !blocksAllFetchers(silent, works, layout)) stall.heartbeatMs = nowMs
    return stall.heartbeatMs < nowMs ? { work, silentMs: nowMs - stall.heartbeatMs } : undefined
  }

  /** Returns for how long every sample has found the cluster unreachable. */
  measureOutageMs(isUnreachable: boolean, nowMs: number): number {
    this.#unreachableSinceMs = isUnreachable ? (this.#unreachableSinceMs ?? nowMs) : undefined
    return nowMs - (this.#unreachableSinceMs ?? nowMs)
  }
}

function sample(work: PartitionWork, previous: Sample | undefined, nowMs: number): Sample {
  const { progress, handling } = work
  const sinceMs = previous?.progress === progress ? previous.sinceMs : nowMs
  return { progress, sinceMs, isHandling: handling !== undefined, offset: work.next ?? work.position ?? 0 }
}
