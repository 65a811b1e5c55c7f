// Grouped fdatasync for logs that acknowledge records only after a sync. All logs of a directory with new data are
// synced together; data written during a round waits for the next one. A round starts at once when none is running, so
// a single write does not wait and many writes share a round. If several logs have few new bytes, they share one sync of
// the journal. Every other log syncs its own files.
import { atMost } from '@odradek/base'

import type { World } from '@odradek/world'
import type { Journal, UnsyncedRecords } from './journal.ts'

/** Logs of one directory synced at a time: each holds a file open, and a node has more logs than it may have files. */
const SYNCS_MAX = 64

export interface Syncable {
  /** Syncs everything written so far. Does not reject: the log itself reports a failure. */
  syncWritten(): Promise<void>
  /** Returns the records that wait for a sync, if a copy of at most `bytesMax` bytes can make them durable. */
  copyUnsynced(bytesMax: number): UnsyncedRecords | undefined
}

export class SyncGroup {
  readonly #world: World
  readonly #journal: Journal
  #waiting = new Set<Syncable>()
  #isRunning = false

  constructor(world: World, journal: Journal) {
    this.#world = world
    this.#journal = journal
  }

  request(log: Syncable): void {
    this.#waiting.add(log)
    if (this.#isRunning) return
    this.#isRunning = true
    this.#world.timers.defer(() => void this.#run())
  }

  async #run(): Promise<void> {
    while (this.#waiting.size > 0) {
      const logs = [...this.#waiting]
      this.#waiting.clear()
      const copies = this.#copyUnsynced(logs)
      const others = logs.filter((log) => !copies.has(log))
      await Promise.all([
        copies.size > 0 && this.#journal.append([...copies.values()]),
        atMost(SYNCS_MAX, others, (log) => log.syncWritten())
      ])
    }
    this.#isRunning = false
  }

  /** The journal saves no sync for a single log. */
  #copyUnsynced(logs: readonly Syncable[]): Map<Syncable, UnsyncedRecords> {
    const copies = new Map<Syncable, UnsyncedRecords>()
    let roomBytes = logs.length > 1 ? this.#journal.roomBytes : 0
    for (const log of logs) {
      const copy = roomBytes > 0 ? log.copyUnsynced(roomBytes) : undefined
      if (copy === undefined) continue
      copies.set(log, copy)
      roomBytes -= copy.records.length
    }
    if (copies.size === 1) copies.clear()
    return copies
  }
}
