// A TRUNCATE and the rest of its transaction. Batches commit them to a draft of the table, and one commit publishes the
// draft's rows, schema and offsets. The catalog has nothing until then, so after a crash the records are read again.
//
// A table's topic does not mark the end of a transaction. It has ended once the topic has later transactions, or once
// the task has read the whole topic after a quiet period.

import { isDeepStrictEqual } from 'node:util'
import { assert, errorText } from '@odradek/base'
import type { SinkRecord, TopicEnds } from '@odradek/connect'
import { findTransactionId } from './changes.ts'
import { FileContent } from './data/types.ts'
import { COLUMNS_PROPERTY } from './generations/staging.ts'
import { type Source, TableOffsets } from './offsets.ts'
import type { SinkEnvironment } from './sink-environment.ts'
import { readFiles, readManifest, readManifestList } from './table/manifests.ts'
import { branchHead, type TableMetadata } from './table/metadata.ts'
import { commitSnapshot } from './table/snapshots.ts'
import { GENERATIONS_PREFIX } from './table/staging-names.ts'
import { ConflictError, type Table } from './table/table.ts'

const QUIET_MS = 3000

export class Reload {
  readonly draft: Table
  readonly source: Source
  readonly transactionId: string | undefined
  /** The barrier of a swap that became due during this reload, and follows its publication. */
  dueSwap: TopicEnds | undefined
  readonly #environment: SinkEnvironment
  readonly #stored: Table
  readonly #base: TableMetadata
  /** When the last record of the transaction arrived, and its timestamp. */
  #last = { arrivalMs: 0, timestamp: 0 }
  /** How far the timestamps of later transactions are ahead of that record. */
  #leadMs = 0
  #ends: TopicEnds | undefined

  /** Turns `table` into the draft. */
  constructor(environment: SinkEnvironment, table: Table, source: Source, truncate: SinkRecord) {
    this.#environment = environment
    this.#base = table.metadata
    this.#stored = table.beginDraft()
    this.draft = table
    this.source = source
    this.transactionId = findTransactionId(truncate)
    this.observe(source, truncate)
  }

  get hasLaterTransaction(): boolean {
    return this.#leadMs > 0
  }

  /** Another topic may start writing to the table during the reload. */
  hasTopic(topic: string): boolean {
    return new TableOffsets(this.draft, this.#environment.settings).listTopics().has(topic)
  }

  /** The published table has the partition's records before this offset. */
  publishedOffset(source: Source): number {
    return new TableOffsets(this.#stored, this.#environment.settings).next(source)
  }

  /** Call for the records of all topics, since the transaction may load other tables first. */
  observe({ topic }: Source, record: SinkRecord): void {
    const [id, timestamp] = [findTransactionId(record), record.timestamp ?? 0]
    if (id === this.transactionId) {
      this.#last = { arrivalMs: this.#environment.world.clock.monotonicMs(), timestamp }
      this.#leadMs = 0
      this.#ends = undefined
    } else if (id !== undefined && topic === this.source.topic) {
      this.#leadMs = timestamp - this.#last.timestamp
    }
  }

  /** Call between writes. */
  async hasEnded(): Promise<boolean> {
    const { world, context } = this.#environment
    // The next transaction can reach one partition before this one's last records reach another.
    if (this.#leadMs >= QUIET_MS || context.progress === undefined) return true
    if (world.clock.monotonicMs() < this.#last.arrivalMs + QUIET_MS) return false

    this.#ends ??= await context.progress.ends(this.source.topic)
    const positions = await context.progress.positions(this.source.topic)
    return this.#ends.offsets.every((end, partition) => (positions[partition] ?? 0) >= end)
  }

  /** After a failure the commit may still be applied, so do not call `discard`. */
  async publish(): Promise<void> {
    const { settings, context } = this.#environment
    const [draft, table] = [this.draft, this.#stored]
    const { branch } = settings.forTable(table.name)
    const updates = draft.draftUpdates.filter(
      ({ action }) => action === 'add-schema' || action === 'set-current-schema'
    )
    const changed = Object.entries(draft.metadata.properties).filter(
      ([key, text]) => text !== this.#base.properties[key]
    )

    // The changed properties include the offsets, so this fences a stale task. Table maintenance does not conflict.
    const fenced = [...changed.map(([key]) => key), COLUMNS_PROPERTY, GENERATIONS_PREFIX + branch]
    const describe = (metadata: TableMetadata) => [
      metadata['current-schema-id'],
      metadata['last-column-id'],
      fenced.map((key) => metadata.properties[key])
    ]
    const check = () => {
      if (!isDeepStrictEqual(describe(table.metadata), describe(this.#base)))
        throw new ConflictError(`another writer has changed ${table.name}`)
      return Object.fromEntries(changed)
    }

    const added = await Array.fromAsync(readFiles(draft, branchHead(draft.metadata, branch)))
    assert(
      added.every((file) => file.content !== FileContent.EQUALITY_DELETES),
      'the files can share a sequence number'
    )
    await table.refresh()
    await commitSnapshot(table, { branch, added, truncates: true, updates, check })
    await context.copyWatch?.note(this.source, new TableOffsets(table, settings).copyState(this.source))
    await this.#removeFiles(new Set(added.map((file) => file.file_path)))
  }

  discard(): Promise<void> {
    return this.#removeFiles(new Set())
  }

  /** A draft starts with a truncate, so it shares no file with earlier snapshots. A failure only wastes space. */
  async #removeFiles(published: ReadonlySet<string>): Promise<void> {
    const { draft } = this
    const paths = new Set<string>()
    try {
      for (const snapshot of draft.metadata.snapshots.slice(this.#base.snapshots.length)) {
        paths.add(snapshot['manifest-list'])
        for (const manifest of await readManifestList(draft, snapshot)) {
          if (manifest.added_snapshot_id !== snapshot['snapshot-id']) continue
          paths.add(manifest.manifest_path)
          for (const { data_file } of await readManifest(draft, manifest)) paths.add(data_file.file_path)
        }
      }
    } catch (error) {
      this.#environment.context.log(`Could not list the unused files of ${draft.name}: ${errorText(error)}`)
    }
    await draft.discard([...paths.difference(published)])
  }
}
