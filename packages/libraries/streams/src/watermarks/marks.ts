// Derives from snapshots of a pipeline's offsets up to which time its topics are complete. It does no I/O.
// docs/internals/streams.md has the model and its invariants.
import type { TopicPartition } from '@odradek/client'
import { partitionKey } from '@odradek/client/internal'
import type { Group } from '../assignment/topics-plan.ts'
import type { Pipeline } from './pipelines.ts'

/** The committed progress in a partition, and an end offset that was read after it. */
export interface Progress {
  readonly offset: number
  readonly end: number
  /** The highest timestamp before `offset`; -1 if it is unknown. */
  readonly time: number
  /** The lowest sort time of the records before `offset` that the task still holds. */
  readonly heldTime?: number | undefined
  /** The time that the task needs the pipeline to pass, or it will pause; -1 if there is none. */
  readonly awaitedTime: number
}

/** By topic and partition. */
export type Snapshot = ReadonlyMap<string, readonly Progress[]>

/** A time up to which records are complete, and the partition that keeps it from being later. */
export interface Bound {
  readonly time: number
  readonly holder?: TopicPartition
}

/** The records from the offsets `ends` on are at most the grace older than `time`. */
interface Mark {
  readonly time: number
  readonly ends: readonly number[]
}

const MARKS_MAX = 1000

export function lowest(bounds: readonly Bound[]): Bound {
  return bounds.reduce((a, b) => (b.time < a.time ? b : a), { time: Number.POSITIVE_INFINITY })
}

export class Marks {
  pipeline: Pipeline
  /** The time up to which the readers of all links have committed. */
  passed: Bound = { time: -1 }
  /** For each link, oldest first. */
  readonly #marks = new Map<string, Mark[]>()
  /** For each link, the partition that limits its last mark. */
  readonly #holders = new Map<string, TopicPartition | undefined>()
  /** For each external partition, the newest timestamp of the pipeline when that partition last had no lag. */
  readonly #caughtUpTimes = new Map<string, number>()
  #snapshot: Snapshot = new Map()
  #newest = -1

  constructor(pipeline: Pipeline) {
    this.pipeline = pipeline
  }

  /** True if a task of any instance is about to pause until the others commit. */
  get isAwaited(): boolean {
    return this.#inputs().some(({ awaitedTime }) => !this.hasPassed(awaitedTime))
  }

  /** The slowest task has always passed, although the bound of a partition with lag is 1 ms before its time. */
  hasPassed(time: number): boolean {
    return time <= this.passed.time + 1
  }

  /** `seenTime` is a timestamp that a task had read before the snapshot was taken. */
  update(snapshot: Snapshot, seenTime: number): void {
    this.#snapshot = snapshot
    this.#newest = this.#inputs().reduce((newest, { time }) => Math.max(newest, time), seenTime)

    const { groups, links } = this.pipeline
    for (const topic of links) {
      const writers = groups.filter(({ sinks }) => sinks.has(topic))
      const { time, holder } = lowest([{ time: this.#newest }, ...writers.map((group) => this.#forwarded(group))])
      const partitions = snapshot.get(topic) ?? []
      const marks = this.#marks.get(topic) ?? []
      if (time > (marks.at(-1)?.time ?? -1)) marks.push({ time, ends: partitions.map(({ end }) => end) })

      const passed = marks.findLastIndex(({ ends }) => ends.every((end, at) => end <= (partitions[at]?.offset ?? end)))
      marks.splice(0, Math.max(0, passed))
      if (marks.length > MARKS_MAX) marks.splice(-2, 1)
      this.#marks.set(topic, marks)
      this.#holders.set(topic, holder)
    }
    this.passed = lowest(links.map((topic) => this.#committed(topic)))
  }

  /** The bound for a reader of a link whose next record is at `offset`. */
  inLink({ topic, partition }: TopicPartition, offset: number): Bound {
    const marks = this.#marks.get(topic) ?? []
    const mark = marks.findLast(({ ends }) => (ends[partition] ?? 0) <= offset)
    return { time: mark?.time ?? -1, holder: mark === marks.at(-1) ? this.#holders.get(topic) : { topic, partition } }
  }

  /** The bound for a reader of an external topic that has reached `offset` and `time`. */
  inExternal({ topic, partition }: TopicPartition, { offset, time }: Pick<Progress, 'offset' | 'time'>): Bound {
    if (offset >= (this.#snapshot.get(topic)?.[partition]?.end ?? 0)) return { time: this.#newest }
    // The next record may have the same timestamp.
    const caughtUpTime = this.#caughtUpTimes.get(partitionKey(topic, partition)) ?? -1
    return { time: Math.max(time - 1, caughtUpTime), holder: { topic, partition } }
  }

  #inputs(): Progress[] {
    return this.pipeline.groups.flatMap(({ sources }) =>
      [...sources].flatMap((topic) => this.#snapshot.get(topic) ?? [])
    )
  }

  #committed(link: string): Bound {
    const partitions = this.#snapshot.get(link) ?? []
    return lowest(
      partitions.flatMap(({ offset, heldTime = Number.POSITIVE_INFINITY }, partition) => {
        const holder = { topic: link, partition }
        return [this.inLink(holder, offset), { time: heldTime - 1, holder }]
      })
    )
  }

  /** The time up to which all tasks of a subtopology have committed their output. */
  #forwarded({ sources }: Group): Bound {
    const { links } = this.pipeline
    const bounds = links.filter((topic) => sources.has(topic)).map((topic) => this.#committed(topic))

    const external = [...sources].filter((topic) => !links.includes(topic))
    for (const topic of external) {
      for (const [partition, { offset, end }] of (this.#snapshot.get(topic) ?? []).entries()) {
        if (offset >= end) this.#caughtUpTimes.set(partitionKey(topic, partition), this.#newest)
        // A task merges its inputs by timestamp, so the time of one applies to the others.
        const time = Math.max(...external.map((each) => this.#snapshot.get(each)?.[partition]?.time ?? -1))
        bounds.push(this.inExternal({ topic, partition }, { offset, time }))
      }
    }
    return lowest(bounds)
  }
}
