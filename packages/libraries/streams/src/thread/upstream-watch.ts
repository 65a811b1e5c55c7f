// A topic between two subtopologies is also empty while the upstream one is stalled, here or on another instance. This
// class records the end offsets of the upstream inputs, and waits until the group has committed them. Everything that
// existed at that time has then been forwarded, so downstream tasks may advance their idle time up to it.
import type { CallOptions, TopicPartition } from '@odradek/client'
import { partitionKey } from '@odradek/client/internal'
import { upstreamTopics } from '../assignment/topics-plan.ts'
import type { TasksEvents, TasksHost } from './thread-tasks.ts'

const INTERVAL_MS = 1000
/** The number of observations to keep. They must cover the age of the last fetch, which request.timeout.ms limits. */
const OBSERVATIONS_MAX = 120

interface EndOffsets {
  readonly atMs: number
  readonly offsets: readonly (TopicPartition & { readonly offset: number })[]
}

export class UpstreamWatch {
  readonly #host: TasksHost
  readonly #committed: TasksEvents['committed']
  readonly #closing = new AbortController()
  /** For each topic between subtopologies, the input topics of the upstream subtopologies. */
  #upstream: ReadonlyMap<string, readonly string[]>
  readonly #awaited = new Map<string, EndOffsets>()
  /** For each input, the time up to which the application's source records have passed through it. */
  readonly #passedMs = new Map<string, number>()
  #observations: readonly { readonly knownMs: number; readonly arrivedMs: ReadonlyMap<string, number> }[] = []
  #nextMs = Number.NEGATIVE_INFINITY

  constructor(host: TasksHost, committed: TasksEvents['committed']) {
    this.#host = host
    this.#committed = committed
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
    for (const topic of new Set([...this.#upstream.values()].flat())) {
      const ends = this.#awaited.get(topic) ?? {
        atMs: this.#arrivedMs(topic, nowMs),
        offsets: await this.#ends(topic, { signal })
      }
      // After a failure the end offsets are read again, because the topic may have been deleted.
      this.#awaited.delete(topic)
      if (await this.#isCommitted(ends, signal)) this.#passedMs.set(topic, ends.atMs)
      else this.#awaited.set(topic, ends)
    }
    const arrivedMs = new Map([...this.#upstream.keys()].map((topic) => [topic, this.#arrivedMs(topic, nowMs)]))
    this.#observations = [...this.#observations, { knownMs: world.clock.monotonicMs(), arrivedMs }].slice(
      -OBSERVATIONS_MAX
    )
  }

  async #ends(topic: string, options: CallOptions): Promise<EndOffsets['offsets']> {
    const { partitions = [] } = (await this.#host.admin.describeTopics([topic], options)).get(topic) ?? {}
    return this.#offsets(
      partitions.map(({ partition }) => ({ topic, partition })),
      'latest',
      options
    )
  }

  async #isCommitted({ offsets }: EndOffsets, signal: AbortSignal): Promise<boolean> {
    const committed = await this.#committed(offsets, signal)
    const behind = offsets.filter(
      ({ topic, partition, offset }) => (committed.get(partitionKey(topic, partition))?.offset ?? 0) < offset
    )
    // Records that retention has deleted are never committed.
    return (await this.#offsets(behind, 'earliest', { signal })).every(({ offset }, at) => offset >= behind[at].offset)
  }

  async #offsets(
    partitions: readonly TopicPartition[],
    spec: 'earliest' | 'latest',
    options: CallOptions
  ): Promise<EndOffsets['offsets']> {
    const wanted = partitions.map(({ topic, partition }) => ({ topic, partition, spec }))
    const found = await this.#host.admin.listOffsets(wanted, options)
    return wanted.map(({ topic, partition }) => ({
      topic,
      partition,
      offset: found.get(partitionKey(topic, partition))?.offset ?? 0
    }))
  }
}
