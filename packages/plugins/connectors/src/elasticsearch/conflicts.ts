// Tracks a partition's records that hit a version conflict: their document already has the same or a higher version.
//
// That version is usually the offset of a later record with the same key, which the task is about to reread. But it can
// also come from a deleted topic with the same name or from another partition, and then no such record follows. The
// record is therefore held, with its offset uncommitted, until a later record with its key replaces it. If the task
// passes the offset of that version without seeing one, the held record is force-written.

import type { Operation } from './operations.ts'

/**
 * Above this size, the oldest held records are written immediately. Their documents are then stale until the later
 * records are read.
 */
const HELD_LENGTH_MAX = 8_000_000
const ENTRY_LENGTH = 256

interface Held {
  readonly operation: Operation
  readonly version: number
  /** The offset by which a later record with the same key is expected. */
  readonly dueOffset: number
}

const documentKey = ({ index, id }: Operation): string => `${index}/${id}`
const heldLength = ({ document }: Operation): number => document.length + ENTRY_LENGTH

export class Conflicts {
  readonly #held = new Map<string, Held>()
  #length = 0
  /** The offset of the last record whose operation has completed. */
  lastOffset = -1

  get heldFrom(): number | undefined {
    let first: number | undefined
    for (const { operation } of this.#held.values()) first = Math.min(first ?? Infinity, operation.record.offset)
    return first
  }

  /** `endOffset` was read after the conflict, so a version that belongs to a record of this partition is below it. */
  hold(operation: Operation, { version, endOffset }: { version: number; endOffset: number }): void {
    this.settle(operation)
    this.#held.set(documentKey(operation), { operation, version, dueOffset: version < endOffset ? version : -1 })
    this.#length += heldLength(operation)
  }

  /** Drops the held operation for the same document, because this operation supersedes it. */
  settle(operation: Operation): void {
    const held = this.#held.size === 0 ? undefined : this.#held.get(documentKey(operation))
    if (held === undefined) return
    this.#held.delete(documentKey(operation))
    this.#length -= heldLength(held.operation)
  }

  /**
   * Returns the operations to force-write now, with their documents' versions. They stay held until they are settled.
   */
  due({ partitions }: { partitions: number }): Operation[] {
    let excess = this.#length - HELD_LENGTH_MAX / partitions
    const due: Operation[] = []
    for (const { operation, version, dueOffset } of this.#held.values()) {
      // Offsets restart if the topic is recreated, and the later record then no longer exists.
      const isExpected = operation.record.offset <= this.lastOffset && this.lastOffset < dueOffset
      if (isExpected && excess <= 0) continue
      excess -= heldLength(operation)
      due.push({ ...operation, version, isForced: true })
    }
    return due
  }
}
