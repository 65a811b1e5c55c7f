// Snapshots of timeline collections. Creating a snapshot copies nothing. Each collection that changes afterwards stores
// its previous content in the newest snapshot once (a delta). The state at epoch E is the current state with the deltas
// applied from the newest snapshot back to E; reverting to E applies them in that order. Without a snapshot a change
// costs one comparison more than in a plain collection. One replicated state machine owns the registry, and all its
// collections share it. Epochs are usually log offsets.

import { assert } from '../assert.ts'
import { countWhile } from '../ordering.ts'

/** The data that undoes all changes of a collection since a snapshot. */
export interface Delta {
  undo(): void
}

export class Snapshot {
  readonly epoch: number
  readonly deltas = new Map<object, Delta>()
  /** The next newer snapshot. */
  next: Snapshot | undefined

  constructor(epoch: number) {
    this.epoch = epoch
  }
}

export class SnapshotRegistry {
  // oldest first
  readonly #snapshots: Snapshot[] = []
  #newest: Snapshot | undefined

  /**
   * Makes the current state readable and revertible as `epoch`. Epochs only grow; a repeated call with the newest one
   * does nothing.
   */
  getOrCreateSnapshot(epoch: number): void {
    assert(Number.isSafeInteger(epoch), `epoch ${epoch}`)
    const newest = this.#newest
    if (newest !== undefined) {
      if (newest.epoch === epoch) return
      assert(newest.epoch < epoch, `snapshot ${epoch} is older than the newest one, ${newest.epoch}`)
    }
    const snapshot = new Snapshot(epoch)
    if (newest !== undefined) newest.next = snapshot
    this.#snapshots.push(snapshot)
    this.#newest = snapshot
  }

  hasSnapshot(epoch: number): boolean {
    return this.#find(epoch) !== undefined
  }

  /** Epochs of all snapshots, oldest first. */
  epochs(): number[] {
    return this.#snapshots.map((snapshot) => snapshot.epoch)
  }

  /** Returns every collection to its state at `epoch`. That snapshot remains; newer ones are removed. */
  revertToSnapshot(epoch: number): void {
    const target = this.snapshotAt(epoch)
    for (;;) {
      const snapshot = this.#snapshots[this.#snapshots.length - 1]
      for (const delta of snapshot.deltas.values()) delta.undo()
      if (snapshot === target) break
      this.#snapshots.pop()
    }
    target.deltas.clear()
    target.next = undefined
    this.#newest = target
  }

  /** Deletes the snapshots older than `epoch`; the others stay. */
  deleteSnapshotsUpTo(epoch: number): void {
    let count = 0
    while (count < this.#snapshots.length && this.#snapshots[count].epoch < epoch) count++
    for (const snapshot of this.#snapshots.splice(0, count)) {
      // A dead snapshot in V8's old generation would keep every later one alive until the next full collection.
      snapshot.next = undefined
      snapshot.deltas.clear()
    }
    this.#newest = this.#snapshots.at(-1)
  }

  /** For collections: the snapshot that currently receives their deltas. */
  get newest(): Snapshot | undefined {
    return this.#newest
  }

  /** For collections. Naming an epoch without a snapshot is a bug. */
  snapshotAt(epoch: number): Snapshot {
    const snapshot = this.#find(epoch)
    assert(snapshot !== undefined, `no snapshot of epoch ${epoch}: there are ${this.epochs().join(', ') || 'none'}`)
    return snapshot
  }

  #find(epoch: number): Snapshot | undefined {
    const snapshots = this.#snapshots
    const found = snapshots.at(countWhile(snapshots.length, (at) => snapshots[at].epoch < epoch))
    return found?.epoch === epoch ? found : undefined
  }
}
