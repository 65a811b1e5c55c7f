// A topic between two subtopologies is also empty while the upstream one is stalled, here or on another instance. This
// class records the end offsets of the upstream inputs, and waits until the group has committed them. Everything that
// existed at that time has then been forwarded, so downstream tasks may advance their idle time up to it.
import { upstreamTopics } from '../assignment/topics-plan.ts'
import { SnapshotReader } from '../watermarks/snapshots.ts'
import type { TasksHost } from './thread-tasks.ts'

const INTERVAL_MS = 1000
/** The number of observations to keep. They must cover the age of the last fetch, which request.timeout.ms limits. */
const OBSERVATIONS_MAX = 120

interface EndOffsets {
  readonly atMs: number
  /** By partition. */
  readonly offsets: readonly number[]
}

export class UpstreamWatch {
  readonly #host: TasksHost
  readonly #reader: SnapshotReader
  readonly #closing = new AbortController()
  /** For each topic between subtopologies, the input topics of the upstream subtopologies. */
  #upstream: ReadonlyMap<string, readonly string[]>
  #awaited = new Map<string, EndOffsets>()
  /** For each input, the time up to which the application's source records have passed through it. */
  readonly #passedMs = new Map<string, number>()
  #observations: readonly { readonly knownMs: number; readonly arrivedMs: ReadonlyMap<string, number> }[] = []
  #nextMs = Number.NEGATIVE_INFINITY

  constructor(host: TasksHost) {
    this.#host = host
    this.#reader = new SnapshotReader(host)
    this.#upstream = this.#findUpstream([])
  }

  /**
   * How long ago it was last confirmed that no records are in transit to the topic. Returns Infinity if that was never
   * confirmed, and 0 if no subtopology writes to the topic.
   */
  caughtUpAgoMs(topic: string, fetchedAgoMs: number): number {
    if (!this.#upstream.has(topic)) return 0
    const { clock, logger } = this.#host.world
    const nowMs = clock.monotonicMs()

    if (nowMs >= this.#nextMs) {
      this.#nextMs = Number.POSITIVE_INFINITY
      const { signal } = this.#closing
      this.#refresh(nowMs, signal)
        .catch(
          (error) =>
            signal.aborted ||
            logger.log(
              'WARN',
              'odradek.streams',
              'The idle clock cannot advance until the offsets of upstream subtopologies can be read',
              error
            )
        )
        .finally(() => {
          this.#nextMs = clock.monotonicMs() + INTERVAL_MS
        })
    }

    // Only a fetch that follows the upstream commit proves that the task has received the forwarded records.
    const observation = this.#observations.findLast(({ knownMs }) => knownMs <= nowMs - fetchedAgoMs)
    return nowMs - (observation?.arrivedMs.get(topic) ?? Number.NEGATIVE_INFINITY)
  }

  close(): void {
    this.#closing.abort()
  }

  #findUpstream(existing: readonly string[]): Map<string, string[]> {
    return upstreamTopics(this.#host.topology, this.#host.options.settings['application.id'], existing)
  }

  #arrivedMs(topic: string, nowMs: number): number {
    const inputs = this.#upstream.get(topic) ?? []
    return Math.min(nowMs, ...inputs.map((input) => this.#passedMs.get(input) ?? Number.NEGATIVE_INFINITY))
  }

  async #refresh(nowMs: number, signal: AbortSignal): Promise<void> {
    const { admin, topology, world } = this.#host
    if ([...topology.nodes.values()].some((node) => node.kind === 'source' && node.pattern !== undefined))
      this.#upstream = this.#findUpstream([...(await admin.listTopics({ signal })).keys()])

    // After a failure the end offsets are read again, because a topic may have been deleted.
    const awaited = this.#awaited
    this.#awaited = new Map()
    const inputs = [...new Set([...this.#upstream.values()].flat())]
    const snapshot = await this.#reader.complete(await this.#reader.committed({ signal }), inputs, { signal })
    for (const topic of inputs) {
      const partitions = snapshot.get(topic)
      if (partitions === undefined) continue

      const ends = awaited.get(topic) ?? {
        atMs: this.#arrivedMs(topic, nowMs),
        offsets: partitions.map(({ end }) => end)
      }
      const isCommitted = partitions.every(({ offset }, partition) => offset >= (ends.offsets[partition] ?? 0))
      if (isCommitted) this.#passedMs.set(topic, ends.atMs)
      else this.#awaited.set(topic, ends)
    }

    const arrivedMs = new Map([...this.#upstream.keys()].map((topic) => [topic, this.#arrivedMs(topic, nowMs)]))
    this.#observations = [...this.#observations, { knownMs: world.clock.monotonicMs(), arrivedMs }].slice(
      -OBSERVATIONS_MAX
    )
  }
}
