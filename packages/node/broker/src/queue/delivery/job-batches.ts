// Keeps the last jobs of a batch waiting while its other jobs are held or running (docs/internals/queue.md). All of it
// follows from the names in the table, so nothing is stored.
import { findBatchKey, parseEntryName } from '@odradek/protocol'
import type { JobEntry } from './held-group.ts'

interface Batch {
  readonly entries: Set<JobEntry>
  readonly lastJobs: Set<JobEntry>
  /** The held and the running jobs, without the last ones. */
  partCount: number
}

const NONE: readonly JobEntry[] = []

export class JobBatches {
  readonly #batches = new Map<string, Batch>()

  listHeld(key: string): Iterable<JobEntry> {
    return this.#batches.get(key)?.entries ?? NONE
  }

  /** True for a last job whose batch has unfinished parts. */
  isWaiting(entry: JobEntry): boolean {
    const batch = this.#batches.size === 0 ? undefined : this.#batches.get(findBatchKey(entry.id))
    return batch !== undefined && batch.partCount > 0 && batch.lastJobs.has(entry)
  }

  /** `entry` is absent for a running job. */
  add(name: string, entry?: JobEntry): void {
    const key = findBatchKey(name)
    if (key === '') return

    const batch = this.#batches.getOrInsertComputed(key, () => ({
      entries: new Set(),
      lastJobs: new Set(),
      partCount: 0
    }))
    if (entry !== undefined) batch.entries.add(entry)
    if (!parseEntryName(name).isLast) batch.partCount++
    else if (entry !== undefined) batch.lastJobs.add(entry)
  }

  /** Returns the last jobs that this has unblocked. */
  remove(name: string, entry?: JobEntry): Iterable<JobEntry> {
    const key = findBatchKey(name)
    const batch = this.#batches.get(key)
    if (batch === undefined) return NONE

    const isPart = !parseEntryName(name).isLast
    if (isPart) batch.partCount--
    if (entry !== undefined) {
      batch.entries.delete(entry)
      batch.lastJobs.delete(entry)
    }
    if (batch.partCount + batch.entries.size === 0) this.#batches.delete(key)
    return isPart && batch.partCount === 0 ? batch.lastJobs : NONE
  }
}
