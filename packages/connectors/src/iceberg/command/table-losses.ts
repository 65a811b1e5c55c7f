// Watches the topic of a table of upserts for lost records. The checkpoints are stored beside the table's offsets.

import type { Admin, TopicPartitionOffset } from '@odradek/client'
import { type Loss, LossWatch, readTombstoneMs, type SinkPartition } from '@odradek/connect'
import { type Lake, loadTable } from '../lake.ts'
import { type Source, TableOffsets } from '../offsets.ts'
import type { TopicConsumer, TopicRecord } from './topic-consumer.ts'

const WAYS_ON = {
  changes:
    'For a true copy, have the source send all rows again, and write a new table with --name NEW_TABLE --accept-loss. ' +
    'To go on in this table without those records, add --accept-loss',
  tombstones: 'For a true copy, write a new table with --name NEW_TABLE. If no row was deleted, add --accept-loss',
  snapshot: 'For a true copy, have the source send all rows again, and add --accept-loss'
}

export interface LossOptions {
  readonly admin: Admin
  readonly isAccepted: boolean
  /** The positions that the consumer has not found in their logs since the last call. */
  takeResets(): readonly TopicPartitionOffset[]
}

interface Options extends LossOptions {
  readonly topic: string
  readonly consumer: TopicConsumer
}

export class TableLosses {
  readonly watch: LossWatch
  readonly #lake: Lake
  readonly #table: string
  readonly #options: Options
  readonly #sources = new Map<number, Source>()
  readonly #warnings = new Set<string>()

  constructor(lake: Lake, table: string, options: Options) {
    const { admin, consumer } = options
    const warn = (message: string): void => this.#warnOnce(message)
    this.#lake = lake
    this.#table = table
    this.#options = options
    this.watch = new LossWatch({
      clock: lake.world.clock,
      consumer,
      beginningOffsets: (partitions) => consumer.beginningOffsets(partitions),
      readTombstoneMs: (topic) => readTombstoneMs(admin, topic, { warn }),
      onLoss: (loss) => this.#onLoss(loss),
      warn
    })
  }

  /** Begins before the first record, since a partition may have lost all of them. */
  async begin(partitions: readonly SinkPartition[]): Promise<void> {
    const { admin, topic } = this.#options
    const topicId = (await admin.describeTopics([topic])).get(topic)?.topicId
    await this.#begin(partitions.map((partition) => ({ ...partition, topicId })))
  }

  /** Begins again if a record is of another topic with the same name. */
  async place(source: Source): Promise<void> {
    if (this.#sources.get(source.partition)?.topicId !== source.topicId) await this.#begin([source])
  }

  check(records: readonly TopicRecord[]): Promise<void> {
    for (const position of this.#options.takeResets()) this.watch.onReset(position)
    return this.watch.check(records)
  }

  /** After a commit. A partition whose records still wait keeps its checkpoint. */
  async store(isWaiting: (partition: SinkPartition) => boolean): Promise<void> {
    const settled = [...this.#sources.values()].flatMap((source) => {
      const checkpoint = isWaiting(source) ? undefined : this.watch.checkpoint(source)
      return checkpoint === undefined ? [] : [[source, checkpoint] as const]
    })

    const table = await loadTable(this.#lake, this.#table)
    await table?.update(() => {
      const updates = new TableOffsets(table, this.#lake.settings).withCheckpoints(new Map(settled))
      return updates === undefined ? [] : [{ action: 'set-properties', updates }]
    })
  }

  async #begin(sources: readonly Source[]): Promise<void> {
    const table = await loadTable(this.#lake, this.#table)
    const offsets = table && new TableOffsets(table, this.#lake.settings)
    await this.watch.begin(sources.map((source) => ({ ...source, stored: offsets?.checkpoint(source) })))
    for (const source of sources) this.#sources.set(source.partition, source)
  }

  #onLoss({ kind, cause }: Loss): void {
    if (!this.#options.isAccepted) throw new Error(`${cause}. ${WAYS_ON[kind]}`)
    this.#warnOnce(cause)
  }

  #warnOnce(message: string): void {
    if (!this.#warnings.has(message)) this.#lake.context.log(message, 'WARN')
    this.#warnings.add(message)
  }
}
