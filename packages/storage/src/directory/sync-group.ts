// Grouped fdatasync for logs that acknowledge records only after a sync. All logs of a directory with new data are
// synced together; data written during a round waits for the next one. A round starts at once when none is running, so
// a single write does not wait and many writes share a round.
import { atMost } from '@odradek/base'

import type { World } from '@odradek/world'

/** Logs of one directory synced at a time: each holds a file open, and a node has more logs than it may have files. */
const SYNCS_MAX = 64

export interface Syncable {
  /** Syncs everything written so far. Does not reject: the log itself reports a failure. */
  syncWritten(): Promise<void>
}

export class SyncGroup {
  readonly #world: World
  #waiting = new Set<Syncable>()
  #isRunning = false

  constructor(world: World) {
    this.#world = world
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
      await atMost(SYNCS_MAX, logs, (log) => log.syncWritten())
    }
    this.#isRunning = false
  }
}
