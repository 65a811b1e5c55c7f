// Decides what a loss that the reader has found means for the table. The reader's checkpoints are stored beside the
// table's offsets.
//
// An upsert table stops at a loss. An append-only table continues, since waiting would lose more records, and the
// command fails at the end.

import { OdradekError, topicPartitionKey } from '@odradek/base'
import type { Admin, Consumer, TopicPartitionOffset } from '@odradek/client'
import {
  type CopyState,
  type Loss,
  recreatedTopicLoss,
  type SinkPartition,
  type TableReader,
  type TopicIdentity
} from '@odradek/connect'
import type { TableRecord } from '../changes.ts'
import { newTableReason } from '../columns/rules.ts'
import { openStaging } from '../generations/staging.ts'
import { type Source, TableOffsets } from '../offsets.ts'
import { loadTable, type SinkEnvironment } from '../sink-environment.ts'
import { countOrphanRows } from './orphan-rows.ts'
import type { TopicRecord } from './topic-consumer.ts'
import { findUnknownRow } from './unknown-rows.ts'

/** One comparison of the table with its topic covers the gaps found within this time. */
const COMPARED_MS = 600_000
const REMEDIES = {
  changes:
    'To recover, take a new snapshot at the source, and write a new table with --name NEW_TABLE --accept-loss. ' +
    'To continue in this table without those records, add --accept-loss',
  tombstones: 'To recover, write a new table with --name NEW_TABLE. To keep such rows, add --accept-loss',
  snapshot: 'To recover, take a new snapshot at the source, and add --accept-loss',
  moved: 'To recover, have the source send a snapshot to a new topic. If no row was deleted since, add --accept-loss',
  recreated:
    'To recover, take a new snapshot at the source, and write a new table with --name NEW_TABLE. ' +
    'To keep the rows, add --accept-loss. ' +
    'If the topic was restored from a backup, add --sink iceberg.restored.records=skip'
}

export class LostRecordsError extends OdradekError {
  /** The message without its advice, which is for topics without generations. */
  readonly problem: string

  constructor(kind: keyof typeof REMEDIES, problem: string) {
    const needsNewTable = kind !== 'snapshot' && kind !== 'moved'
    super('CONNECTOR_FAILED', `${problem}. ${REMEDIES[kind]}`, needsNewTable ? newTableReason() : {})
    this.problem = problem
  }
}

export interface LossOptions {
  readonly admin: Pick<Admin, 'describeTopics' | 'describeConfigs'>
  readonly isAccepted: boolean
  /** The positions that the consumer has not found in their logs since the last call. */
  takeResets(): readonly TopicPartitionOffset[]
  /** Creates a separate consumer, which the caller closes. */
  createConsumer(): Consumer
}

interface Options extends LossOptions {
  readonly topic: string
  readonly reader: TableReader<TopicRecord>
  decode(record: TopicRecord): Promise<TableRecord>
}

export class TableLosses {
  /** Whether an append-only table has passed a loss without `--accept-loss`. */
  hasPassedLoss = false
  readonly #environment: SinkEnvironment
  readonly #table: string
  readonly #options: Options
  readonly #sources = new Map<number, Source>()
  /** A loss of tombstones that the table must still be searched for. */
  #suspected: Loss | undefined
  #comparedUntilMs = Number.NEGATIVE_INFINITY

  constructor(environment: SinkEnvironment, table: string, options: Options) {
    this.#environment = environment
    this.#table = table
    this.#options = options
  }

  /** Begins before the first record, since a partition may have lost all of them. */
  async begin(partitions: readonly SinkPartition[]): Promise<void> {
    const { reader, topic } = this.#options
    const { topicId } = await reader.describe(topic)
    const sources = partitions.map((partition) => ({ ...partition, topicId }))

    // The new topic may have no record that would show it.
    const offsets = await this.#begin(sources)
    if (offsets !== undefined && sources.length > 0) this.checkTopic(sources[0], offsets.copyState(sources[0]))
  }

  /** The reader skips to a newer generation, which replaces all rows. */
  onResumed(): void {
    this.#suspected = undefined
    this.#options.takeResets()
  }

  /** The offset at which this run has resumed the partition after a failure. */
  findResumed({ topicId, partition }: Source): number | undefined {
    const resumed = this.#environment.context.resumedAt?.entries()
    return resumed?.find(([each]) => each.topicId === topicId && each.partition === partition)?.[1]
  }

  checkTopic(source: TopicIdentity, { table, hasRows, hasEarlierTopic }: CopyState): void {
    const isResumed = this.findResumed({ ...source, partition: 0 }) !== undefined
    if (hasRows && hasEarlierTopic && !isResumed) this.onLoss(recreatedTopicLoss(source.topic, table))
  }

  /**
   * Warns before a new table gets these records. No loss is proven, since every row may have changed. After a gap,
   * compaction may have removed the insert of a row.
   */
  checkFirstRecords(records: readonly TableRecord[]): void {
    const change =
      this.#environment.settings.upserts && !this.#options.reader.losses.hasGaps ? findUnknownRow(records) : undefined
    if (change === undefined) return

    this.#options.reader.warnOnce(
      `${topicPartitionKey(change)} has no snapshot, and changes a row at offset ${change.offset} that it has not inserted. The table lacks any rows that have not changed since the topic began; to get them, have the source send all rows`
    )
  }

  /** Begins again if a record is of another topic with the same name. */
  async place(source: Source): Promise<void> {
    if (this.#sources.get(source.partition)?.topicId !== source.topicId) await this.#begin([source])
  }

  async check(records: readonly TopicRecord[]): Promise<void> {
    for (const position of this.#options.takeResets()) this.#options.reader.losses.onReset(position)
    await this.#options.reader.losses.check(records)
    if (this.#suspected !== undefined) await this.#compare(this.#suspected)
  }

  /** After a commit. A partition whose records still wait keeps its checkpoint. */
  async store(): Promise<void> {
    const settled = [...this.#sources.values()].flatMap((source) => {
      const checkpoint = this.#options.reader.settledCheckpoint(source)
      return checkpoint === undefined ? [] : [[source, checkpoint] as const]
    })

    const table = await loadTable(this.#environment, this.#table)
    await table?.update(() => {
      const offsets = new TableOffsets(table, this.#environment.settings)
      for (const [source] of settled) this.checkTopic(source, offsets.copyState(source))
      const updates = offsets.withCheckpoints(new Map(settled))
      return updates === undefined ? [] : [{ action: 'set-properties', updates }]
    })
  }

  async #begin(sources: readonly Source[]): Promise<TableOffsets | undefined> {
    const table = await loadTable(this.#environment, this.#table)
    const offsets = table && new TableOffsets(table, this.#environment.settings)
    const findCheckpoint = (source: Source) => {
      const [stored, offset] = [offsets?.checkpoint(source), this.findResumed(source)]
      return offset === undefined || offset < (stored?.offset ?? 0) ? stored : { offset }
    }
    await this.#options.reader.losses.begin(sources.map((source) => ({ ...source, stored: findCheckpoint(source) })))
    for (const source of sources) this.#sources.set(source.partition, source)
    return offsets
  }

  onLoss(loss: Loss): void {
    const { kind, cause } = loss
    const { settings, world } = this.#environment
    // A table has its own offsets, so an emptied one begins again.
    if (kind === 'emptied' || (!settings.upserts && kind !== 'changes')) return

    if (this.#options.isAccepted) {
      this.#options.reader.warnOnce(cause)
    } else if (!settings.upserts) {
      this.#options.reader.warnOnce(cause)
      this.hasPassedLoss = true
    } else if (kind !== 'tombstones') {
      throw new LostRecordsError(kind, cause)
    } else if (world.clock.monotonicMs() > this.#comparedUntilMs) {
      this.#suspected ??= loss
    }
  }

  async #compare({ cause }: Loss): Promise<void> {
    const { createConsumer, decode, reader, topic } = this.#options
    const partitions = reader.assigned(topic)
    await using consumer = createConsumer()
    const visible = await loadTable(this.#environment, this.#table)
    const table = visible && (openStaging(visible, this.#environment.settings.forTable(this.#table).branch) ?? visible)
    const count =
      table === undefined ? 0 : await countOrphanRows(this.#environment, table, { consumer, partitions, decode })

    const evidence = count === undefined ? '' : `: the topic has no record for ${count} of its keys`
    if (count !== 0) throw new LostRecordsError('tombstones', cause + evidence)
    this.#suspected = undefined
    this.#comparedUntilMs = this.#environment.world.clock.monotonicMs() + COMPARED_MS
  }
}
