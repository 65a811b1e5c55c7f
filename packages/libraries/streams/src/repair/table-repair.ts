// Compares one task's table with its topic, and queues a delete for each row whose key is gone. The deletes are
// processed and committed like input records, but move no offset. An interrupted repair therefore starts over, and finds
// only the rows that are left. If a key can be missing for another reason than a tombstone, its row stays.
import type { Semaphore } from '@odradek/base'
import type { TopicPartition } from '@odradek/client'
import { readTopicCleanup } from '@odradek/client/internal'
import { sleep } from '@odradek/world'
import { noHeaders } from '../processor/record.ts'
import { lateTombstoneKey } from '../processor/table.ts'
import type { StreamTask } from '../processor/task.ts'
import { fromLatin1 } from '../state/bytes.ts'
import { KeyValueBase } from '../state/key-value-store.ts'
import type { StoredKeys } from '../state/store-base.ts'
import { VersionedKeyValueStore } from '../state/versioned-store.ts'
import type { TasksHost } from '../thread/thread-tasks.ts'
import { CHECK_INTERVAL_MS, type TimeSlices } from '../thread/time-slices.ts'
import type { ComparedTable } from './compared-tables.ts'
import { type MissingRow, TableComparison } from './table-comparison.ts'
import type { TableNotes } from './table-notes.ts'

export interface RepairOptions extends TopicPartition {
  readonly host: TasksHost
  readonly table: ComparedTable
  readonly task: StreamTask
  readonly notes: TableNotes
  readonly readers: Semaphore
  readonly slices: TimeSlices
  readonly signal: AbortSignal
}

export interface RepairResult extends Pick<TableComparison, 'endOffset' | 'awaitedOffset'> {
  readonly deletedCount: number
  /** If rows are missing from the topic and were kept: the other reason that they could have. */
  readonly doubt?: string | undefined
}

const QUEUED_DELETES_MAX = 4000

export function listStoredKeys(task: StreamTask, { stores }: ComparedTable): StoredKeys[] {
  return stores
    .map((name) => task.store(name))
    .filter((store) => store instanceof KeyValueBase || store instanceof VersionedKeyValueStore)
    .map((store) => store.storedKeys())
}

export class TableRepair {
  readonly #options: RepairOptions
  readonly #offset: number
  readonly #topicId: string | undefined
  readonly #comparison: TableComparison

  /** The task must get no record of the partition from `offset` on, until the repair has ended. */
  constructor(options: RepairOptions, { offset, topicId }: { offset: number; topicId: string | undefined }) {
    const { kafka, options: given } = options.host
    this.#options = options
    this.#offset = offset
    this.#topicId = topicId
    const { isolationLevel } = given.consumers.main
    this.#comparison = new TableComparison({
      ...options,
      offset,
      keySerde: options.task.queues.findSource(options.topic).key,
      createConsumer: () => kafka.consumer({ ...given.consumers.restore, isolationLevel, autoOffsetReset: 'earliest' })
    })
  }

  /** Deletes nothing. */
  async hasMissingRows(): Promise<boolean> {
    for await (const rows of this.#passes()) {
      if (!(await rows.next()).done) return true
    }
    return false
  }

  /** Resolves when the task has processed all deletes. Without `needsProof`, a doubt ends the repair before it reads. */
  async run({ needsProof }: { readonly needsProof: boolean }): Promise<RepairResult> {
    const comparison = this.#comparison
    let deletedCount = 0
    let doubt = needsProof ? undefined : await this.#findDoubt()
    passes: for await (const rows of doubt === undefined ? this.#passes() : []) {
      // The topic may have lost records while it was read.
      const topicDoubt = await this.#findDoubt()
      for await (const row of rows) {
        doubt = topicDoubt ?? (row.key === undefined ? 'its key serde does not restore the stored keys' : undefined)
        if (doubt !== undefined) break passes
        await this.#delete(row)
        deletedCount++
      }
    }
    await this.#untilDrained()
    return { deletedCount, doubt, endOffset: comparison.endOffset, awaitedOffset: comparison.awaitedOffset }
  }

  async *#passes(): AsyncGenerator<AsyncGenerator<MissingRow>> {
    const { task, table, signal } = this.#options
    signal.throwIfAborted()
    for (const store of listStoredKeys(task, table)) {
      // The store must have the earlier records, and the deletes that another store of the table has caused.
      await this.#untilDrained()
      yield* this.#comparison.passes(store)
    }
  }

  async #findDoubt(): Promise<string | undefined> {
    const { task, table, notes } = this.#options
    if (this.#comparison.hasUnreadableKeys) return 'the topic has keys that cannot be read'
    if (table.stores.some((store) => task.metadata.has(lateTombstoneKey(store))))
      return 'it has kept a row that was newer than its tombstone'
    const isOwn = notes.get('hasOwnRows') === 1 && notes.get('hasForeignRows') !== 1
    return (await this.findSetupDoubt()) ?? (isOwn ? undefined : 'it may have rows of a former input')
  }

  /** Returns a reason in the topology or the topic why a key can be missing without a tombstone. */
  async findSetupDoubt(): Promise<string | undefined> {
    const { host, table, topic, partition, signal } = this.#options
    if (table.isShared) return 'a processor can write to its store'

    const { configs } = await readTopicCleanup(host.admin, topic, { signal })
    const policy = configs?.['cleanup.policy']
    if (policy?.includes('delete')) return `the topic has cleanup.policy=${policy}`
    // Compaction does not move the log start, so this also decides without the permission to read the policy.
    const [start] = (await host.admin.listOffsets([{ topic, partition, spec: 'earliest' }], { signal })).values()
    if (start.offset > 0) return `the records before offset ${start.offset} were deleted`
    const topicId = (await host.admin.describeTopics([topic], { signal })).get(topic)?.topicId
    return topicId === (this.#topicId ?? topicId) ? undefined : 'the topic was recreated'
  }

  /** The delete has the partition's time, so it advances no stream time, and is the latest version of its row. */
  async #delete({ key, timestamp: rowTime }: MissingRow): Promise<void> {
    const { task, topic, partition } = this.#options
    await this.#until(() => this.#queueSize < QUEUED_DELETES_MAX)
    task.queues.add({
      topic,
      partition,
      offset: this.#offset,
      timestamp: Math.max(0, rowTime, task.queues.front({ topic, partition }).time),
      key: fromLatin1(key?.text ?? ''),
      value: null,
      headers: noHeaders,
      deletedKey: key?.value
    })
  }

  get #queueSize(): number {
    const { task, topic, partition } = this.#options
    return task.queues.queueSize(topic, partition)
  }

  #untilDrained(): Promise<void> {
    return this.#until(() => this.#queueSize === 0 && !this.#options.task.isBusy)
  }

  async #until(isDone: () => boolean): Promise<void> {
    const { host, signal } = this.#options
    signal.throwIfAborted()
    while (!isDone()) await sleep(host.world, CHECK_INTERVAL_MS, signal)
  }
}
