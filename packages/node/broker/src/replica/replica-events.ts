// The log lines about single replicas. One event can affect thousands of partitions, so only the first lines of a kind
// are written, and one more line counts the others.
import type { LogLevel, TimerHandle, World } from '@odradek/world'

const KINDS = {
  isrShrunk: ['INFO', 'kafka.cluster.Partition', 'lost in-sync replicas'],
  isrExpanded: ['INFO', 'kafka.cluster.Partition', 'gained in-sync replicas'],
  isrRefused: ['INFO', 'kafka.server.AlterPartitionManager', 'had a change of in-sync replicas refused'],
  truncated: ['INFO', 'kafka.cluster.Partition', 'were truncated without a loss of committed records'],
  committedLost: ['WARN', 'kafka.cluster.Partition', 'were truncated and LOST COMMITTED RECORDS'],
  keptAsStray: ['WARN', 'kafka.cluster.Partition', 'have kept the records that their leaders lack in stray folders'],
  rebuilt: ['WARN', 'kafka.cluster.Partition', 'are copied again from the start'],
  copied: ['INFO', 'kafka.cluster.Partition', 'have completed their second copies'],
  copyDiscarded: ['INFO', 'kafka.cluster.Partition', 'have discarded their second copies'],
  keysLost: ['WARN', 'kafka.cluster.Partition', 'lead with an unfinished copy and MAY HAVE LOST KEYS'],
  leaderUnknown: ['WARN', 'kafka.server.ReplicaFetcherManager', 'have a leader without a known address'],
  failing: ['ERROR', 'kafka.server.ReplicaFetcherThread', 'cannot be replicated'],
  recovered: ['INFO', 'kafka.server.ReplicaFetcherThread', 'are replicated again']
} as const satisfies Record<string, readonly [level: LogLevel, logger: string, summary: string]>

export type ReplicaEvent = keyof typeof KINDS

const LINES_MAX = 10
/** An operator needs the offsets of each loss. */
const LOSSES_MAX = 1000
const WINDOW_MS = 5_000

interface Window {
  readonly endMs: number
  count: number
  timer?: TimerHandle
}

export class ReplicaEvents {
  readonly #world: World
  readonly #windows = new Map<ReplicaEvent, Window>()

  constructor(world: World) {
    this.#world = world
  }

  write(kind: ReplicaEvent, message: string): void {
    const { clock, logger, timers } = this.#world
    const nowMs = clock.monotonicMs()
    let window = this.#windows.get(kind)
    if (window === undefined || (window.timer === undefined && nowMs >= window.endMs)) {
      window = { endMs: nowMs + WINDOW_MS, count: 0 }
      this.#windows.set(kind, window)
    }
    const [level, name] = KINDS[kind]
    if (++window.count <= linesMax(kind)) logger.log(level, name, message)
    else window.timer ??= timers.schedule(window.endMs - nowMs, () => this.#summarize(kind))
  }

  close(): void {
    for (const kind of [...this.#windows.keys()]) this.#summarize(kind)
  }

  #summarize(kind: ReplicaEvent): void {
    const window = this.#windows.get(kind)
    this.#windows.delete(kind)
    if (window?.timer === undefined) return
    window.timer.cancel()
    const [level, name, summary] = KINDS[kind]
    this.#world.logger.log(level, name, `${window.count - linesMax(kind)} more partitions ${summary}`)
  }
}

function linesMax(kind: ReplicaEvent): number {
  return kind === 'committedLost' ? LOSSES_MAX : LINES_MAX
}
