// The service that a limited queue calls. It records each call, and shares no code with the product.
import type { SimulatedKafka } from 'odradek'

interface Call {
  readonly value: number
  readonly worker: unknown
  readonly startMs: number
  endMs: number
}

export class Service {
  readonly calls: Call[] = []
  readonly #cluster: SimulatedKafka

  constructor(cluster: SimulatedKafka) {
    this.#cluster = cluster
  }

  /** A call ends early if the signal aborts. */
  async call(job: { value: number; jobMs: number; worker?: unknown; signal?: AbortSignal }): Promise<void> {
    const startMs = this.#cluster.now()
    const call = { value: job.value, worker: job.worker, startMs, endMs: startMs + job.jobMs }
    this.calls.push(call)
    job.signal?.addEventListener('abort', () => this.#end(call))
    await this.#cluster.sleep(job.jobMs)
  }

  onKilled(worker: unknown): void {
    for (const call of this.calls.filter((each) => each.worker === worker)) this.#end(call)
  }

  #end(call: Call): void {
    call.endMs = Math.min(call.endMs, this.#cluster.now())
  }

  get runningMax(): number {
    const runningAt = (ms: number) => this.calls.filter(({ startMs, endMs }) => startMs <= ms && ms < endMs).length
    return Math.max(0, ...this.calls.map(({ startMs }) => runningAt(startMs)))
  }

  /** How long a place stays unused between two jobs. The slowest tenth is left out, because simulated disks stall. */
  measureHandoverMs(places: number): number {
    const ends = this.calls.map(({ endMs }) => endMs).sort((a, b) => a - b)
    const gaps = this.calls.slice(places).map(({ startMs }, index) => startMs - ends[index])
    return gaps.sort((a, b) => a - b)[Math.floor(0.9 * gaps.length) - 1]
  }

  /** From the first start to the last end. */
  get spanMs(): number {
    return Math.max(...this.calls.map(({ endMs }) => endMs)) - this.calls[0].startMs
  }
}

/** The most calls that have started in any window of this length. */
export function countInWindow(calls: readonly Call[], windowMs: number): number {
  const countFrom = (ms: number) => calls.filter(({ startMs }) => startMs >= ms && startMs < ms + windowMs).length
  return Math.max(0, ...calls.map(({ startMs }) => countFrom(startMs)))
}
