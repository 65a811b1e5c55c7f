// Counters of a node's metadata for /metrics. Times are measured only for a recorder that has been set.

interface Recorder {
  record(value: number, nowMs: number): void
}

export class MetadataStats {
  /** The number of quorum leaders that this node has seen, counting one per epoch. */
  newLeaders = 0
  /** The time for which this node knew no leader before the current one; undefined until it has seen one. */
  electionMs: number | undefined
  /** The number of snapshots loaded, at startup and from a leader. */
  snapshotLoads = 0
  /** Calls and periodic tasks of the active controller. */
  operations = 0
  timedOutOperations = 0
  timedOutHeartbeats = 0
  /** The work of the controller for each operation, ms. */
  operationTimes: Recorder | undefined
  /** The work for each advance of the high watermark, ms, and the number of its records. */
  publishTimes: Recorder | undefined
  publishedRecords: Recorder | undefined
  #leaderlessSinceMs: number | undefined
  #leaderEpoch = -1

  constructor(nowMs: number) {
    this.#leaderlessSinceMs = nowMs
  }

  onLeaderChanged({ id, epoch }: { readonly id: number; readonly epoch: number }, nowMs: number): void {
    if (id < 0) {
      this.#leaderlessSinceMs ??= nowMs
      return
    }
    // A node that was cut off finds the same leader again.
    if (epoch > this.#leaderEpoch) {
      this.newLeaders++
      this.electionMs = nowMs - (this.#leaderlessSinceMs ?? nowMs)
    }
    this.#leaderEpoch = epoch
    this.#leaderlessSinceMs = undefined
  }
}
