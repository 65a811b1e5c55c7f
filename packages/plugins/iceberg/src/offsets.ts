// The next offsets of a connector, in a property of each table. They change in the same commit as the rows, and unlike
// the summary of a snapshot they survive when this sink or another program expires snapshots or compacts the table.
//
//   odradek.offsets.BRANCH.CONNECTOR = {"version":1,"commits":7,"topics":[{"name":"t","id":"…","offsets":{"0":42}}]}

import { topicPartitionKey } from '@odradek/base'
import type { Checkpoint, CopyState, Settings, SinkPartition } from '@odradek/connect'
import type { IcebergSettings } from './settings.ts'
import { branchHead } from './table/metadata.ts'
import { encodeBranch } from './table/staging-names.ts'
import { ConflictError, type Table } from './table/table.ts'

const VERSION = 1

/** A topic that is created again has another id, and starts without offsets. Brokers before Kafka 3.1 give no id. */
export interface Source extends SinkPartition {
  readonly topicId?: string | undefined
}

export interface Range {
  /** The offset that the table had when the task began to collect. */
  readonly stored: number
  next: number
  /** The largest timestamp of the records. */
  latestMs?: number
  checkpoint?: Checkpoint | undefined
}

/** The table's position in a partition of an earlier topic with the same name. */
export interface EarlierEnd {
  readonly next: number
  readonly latestMs: number
}

interface Stored {
  readonly version: number
  readonly commits: number
  readonly topics: {
    readonly name: string
    readonly id?: string | undefined
    readonly offsets: Record<number, number>
    latestMs?: Record<number, number>
    /** Only the command stores them. */
    checkpoints?: Record<number, Checkpoint>
  }[]
}

const findTopic = ({ topics }: Stored, { topic, topicId }: Source) =>
  topics.find(({ name, id }) => name === topic && id === topicId)

export class TableOffsets {
  readonly property: string
  readonly #prefix: string
  readonly #table: Table
  readonly #settings: IcebergSettings

  constructor(table: Table, settings: IcebergSettings) {
    this.#prefix = `odradek.offsets.${encodeBranch(settings.forTable(table.name).branch)}.`
    this.property = this.#prefix + settings.connector
    this.#table = table
    this.#settings = settings
  }

  read(): Stored {
    const text = this.#table.metadata.properties[this.property]
    const stored: Stored = text === undefined ? { version: VERSION, commits: 0, topics: [] } : JSON.parse(text)
    if (stored.version !== VERSION)
      throw new Error(`${this.property} of ${this.#table.name} has version ${stored.version}: upgrade Odradek`)
    return stored
  }

  /** The topics from which any connector has written to the branch, each with its largest timestamp. */
  listTopics(): Map<string, number> {
    const found = new Map<string, number>()
    for (const [property, text] of Object.entries(this.#table.metadata.properties)) {
      const { topics = [] }: Partial<Stored> = property.startsWith(this.#prefix) ? JSON.parse(text) : {}
      for (const { name, offsets, latestMs = {} } of topics) {
        if (Object.keys(offsets).length > 0) found.set(name, Math.max(found.get(name) ?? 0, ...Object.values(latestMs)))
      }
    }
    return found
  }

  next(source: Source): number {
    return findTopic(this.read(), source)?.offsets[source.partition] ?? 0
  }

  /** The table's checkpoint for a partition. Undefined if the table has never read it. */
  checkpoint(source: Source): Checkpoint | undefined {
    const { offsets, latestMs, checkpoints } = findTopic(this.read(), source) ?? {}
    const [next, stored] = [offsets?.[source.partition], checkpoints?.[source.partition]]
    if (next === undefined) return stored

    const safeMs = Math.max(stored?.safeMs ?? 0, latestMs?.[source.partition] ?? 0) || undefined
    return {
      offset: Math.max(next, stored?.offset ?? 0),
      safeMs,
      isTransactional: stored?.isTransactional,
      hasMovedKeys: stored?.hasMovedKeys,
      skips: stored?.skips
    }
  }

  /** The property with these checkpoints. Undefined if they add no information. */
  withCheckpoints(checkpoints: ReadonlyMap<Source, Checkpoint>): Settings | undefined {
    const stored = this.read()
    let isChanged = false

    for (const [source, checkpoint] of checkpoints) {
      const known = this.checkpoint(source)
      const isKnown = known?.offset === checkpoint.offset && known.isTransactional === checkpoint.isTransactional
      if (isKnown && checkpoint.safeMs === undefined) continue

      const topic = findTopic(stored, source) ?? { name: source.topic, id: source.topicId, offsets: {} }
      if (!stored.topics.includes(topic)) stored.topics.push(topic)
      topic.checkpoints = { ...topic.checkpoints, [source.partition]: checkpoint }
      isChanged = true
    }
    return isChanged ? { [this.property]: JSON.stringify(stored) } : undefined
  }

  /** Setting `iceberg.restored.records` applies to every recreated topic. */
  copyState(source: Source): CopyState {
    const { name, metadata } = this.#table
    const hasChosen = this.#settings['iceberg.restored.records'] !== 'fail'
    return {
      table: name,
      hasRows: branchHead(metadata, this.#settings.forTable(name).branch) !== undefined,
      commits: this.read().commits,
      isRouted: this.#settings['iceberg.tables.route-field'] !== undefined,
      hasEarlierTopic: !hasChosen && this.#hasOnlyEarlierTopic(source)
    }
  }

  /** Whether the table has records of an earlier topic with this name, and none of the current one. */
  #hasOnlyEarlierTopic(source: Source): boolean {
    const stored = this.read()
    if (source.topicId === undefined || findTopic(stored, source) !== undefined) return false
    return stored.topics.some(
      ({ name, id, offsets }) => name === source.topic && id !== undefined && Object.keys(offsets).length > 0
    )
  }

  earlierEnds({ topic, topicId, partition }: Source): EarlierEnd[] {
    return this.read().topics.flatMap(({ name, id, offsets, latestMs }) =>
      name === topic && id !== topicId && latestMs?.[partition]
        ? [{ next: offsets[partition], latestMs: latestMs[partition] }]
        : []
    )
  }

  /** The largest timestamp that the table has from the other partitions of a topic. */
  latestMsBeside({ topic, topicId, partition }: Source): number {
    const times = Object.entries(findTopic(this.read(), { topic, topicId, partition })?.latestMs ?? {})
    return times.reduce((latest, [other, ms]) => (Number(other) === partition ? latest : Math.max(latest, ms)), 0)
  }

  /**
   * The property after a commit of these ranges. Fences a task whose partitions another task has committed meanwhile.
   */
  advance(ranges: ReadonlyMap<Source, Range>): Settings {
    const stored = this.read()
    for (const [source, range] of ranges) {
      if (range.next === range.stored) continue
      const topic = findTopic(stored, source) ?? { name: source.topic, id: source.topicId, offsets: {} }
      if ((topic.offsets[source.partition] ?? 0) !== range.stored)
        throw new ConflictError(`another writer has committed ${topicPartitionKey(source)} to ${this.#table.name}`)
      if (!stored.topics.includes(topic)) stored.topics.push(topic)
      topic.offsets[source.partition] = range.next
      if (range.checkpoint) topic.checkpoints = { ...topic.checkpoints, [source.partition]: range.checkpoint }
      if (!range.latestMs) continue
      topic.latestMs ??= {}
      topic.latestMs[source.partition] = Math.max(range.latestMs, topic.latestMs[source.partition] ?? 0)
    }
    return { [this.property]: JSON.stringify({ ...stored, commits: stored.commits + 1 }) }
  }
}
