// The position of one store of a task in its changelog, while the task is restored or is a standby.
import type { TopicPartition } from '@odradek/client'
import type { GuardedReader } from '@odradek/client/internal'
import type { CheckpointDetails, ReuseEvidence } from '../state/checkpoint.ts'
import type { StateStore } from '../state/state-store.ts'
import { StoreBase } from '../state/store-base.ts'
import type { TaskStorage } from '../state/task-storage.ts'
import type { RestoreWriter } from './restore-writer.ts'

/** Offsets that the brokers deleted before a store had read them, and that may have held unexpired entries. */
interface ChangelogGap {
  readonly from: number
  /** Exclusive. */
  readonly to: number
  /** The key of the first entry after the gap, once it has been read. */
  nextKey?: string
}

/** The state that all changelogs of a task share. */
export interface RestoredTask {
  readonly state: 'standby' | 'restoring' | 'running'
  readonly storage: TaskStorage
  readonly writer: RestoreWriter
  /** The changelog offset up to which queries see each store. Running tasks update it with each commit. */
  readonly positions: Map<string, number>
  /** The offset that has been read for each store whose latest records are staged. */
  readonly stagedPositions: Map<string, number>
  /** By store. */
  readonly gaps: Map<string, ChangelogGap>
  /** The stores whose local state may have entries that their changelogs have lost, with the log start offsets. */
  readonly onlyCopies: Map<string, number>
}

interface ChangelogOptions extends TopicPartition {
  readonly store: StateStore
  readonly isSource: boolean
  readonly isTransactional: boolean
  readonly isRenamed: boolean
  readonly expires: boolean
  readonly upTo: number
  readonly onRecords: (count: number) => void
}

/** The next offset to read for each store. */
export function readPositions({ positions, stagedPositions }: RestoredTask): Map<string, number> {
  return new Map([...positions, ...stagedPositions])
}

export class TaskChangelog implements TopicPartition {
  readonly task: RestoredTask
  readonly topic: string
  readonly partition: number
  readonly store: StateStore
  /**
   * True if a source topic serves as the changelog. Its records after the committed offset still have to be processed.
   */
  readonly isSource: boolean
  /** The application writes the changelog in transactions. */
  readonly isTransactional: boolean
  /** The changelog has the store's previous name. */
  readonly isRenamed: boolean
  /** The store has a retention. */
  readonly expires: boolean
  readonly details: CheckpointDetails
  /** The offset to stop at. */
  upTo: number
  readonly #onRecords: (count: number) => void

  constructor(task: RestoredTask, options: ChangelogOptions) {
    this.task = task
    this.topic = options.topic
    this.partition = options.partition
    this.store = options.store
    this.isSource = options.isSource
    this.isTransactional = options.isTransactional
    this.isRenamed = options.isRenamed
    this.expires = options.expires
    this.details = task.storage.details(options.store.name)
    this.upTo = options.upTo
    this.#onRecords = options.onRecords
  }

  /** The next offset to read. */
  get position(): number {
    const { name } = this.store
    return this.task.stagedPositions.get(name) ?? this.task.positions.get(name) ?? 0
  }

  /** The leader epoch of `position`; -1 if it is unknown. */
  get leaderEpoch(): number {
    return this.details.leaderEpochs[0] ?? -1
  }

  seek(reader: GuardedReader): void {
    reader.seek(this, { offset: this.position, leaderEpoch: this.leaderEpoch }, this.details.freshness(0))
  }

  findLocalEntries(): ReuseEvidence['localEntries'] {
    const { details, store, task } = this
    // A custom StateStore may keep entries that it never logs.
    const mustBeEmpty = details.isUnlogged || (this.position === 0 && store instanceof StoreBase)
    if (details.isFollowed || !mustBeEmpty || !task.storage.hasDurableEntries?.(store.name)) return undefined
    return details.isUnlogged ? 'unlogged' : 'at-offset-zero'
  }

  /** The changelog may have lost unexpired entries below `startOffset`. Call it before the store moves there. */
  onIncomplete(startOffset: number): void {
    const { position, store, task } = this
    if (position > 0) task.onlyCopies.set(store.name, startOffset)
    const markerCount = this.isTransactional && position > 0 ? 1 : 0
    if (position + markerCount < startOffset) task.gaps.set(store.name, { from: position, to: startOffset })
  }

  clear(): void {
    this.task.storage.clear(this.store.name)
    this.store.onCleared?.()
    this.advance(0)
  }

  /** The store has received `recordCount` more records, and is now at `position`. */
  advance(position: number, recordCount = 0): void {
    const { storage, positions, stagedPositions } = this.task
    const { name } = this.store
    if (storage.isStaged?.(name)) stagedPositions.set(name, position)
    else {
      stagedPositions.delete(name)
      positions.set(name, position)
    }
    this.details.onPosition([position])
    if (recordCount > 0) this.#onRecords(recordCount)
  }
}
