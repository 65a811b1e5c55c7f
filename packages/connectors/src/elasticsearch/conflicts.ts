// The records of a partition that met a document with the same or a higher version.
//
// That version is usually the offset of a later record with the same key, which the task is about to read again. But it
// can also come from a deleted topic of the same name or from another partition, and then nothing follows. So the
// record is held, and its offset is not committed, until a later record of its key replaces it. If the task passes that
// version without one, the record is written after all.

import type { Operation } from './operations.ts'

/**
 * Beyond this the oldest records are written at once. Their documents are then older until the later records are read.
 */
const HELD_LENGTH_MAX = 8_000_000
const ENTRY_LENGTH = 256

interface Held {
  readonly operation: Operation
  readonly version: number
  /** The offset up to which a later record of the key is expected. */
  readonly dueOffset: number
}

const documentKey = ({ index, id }: Operation): string => `${index}/${id}`
const heldLength = ({ document }: Operation): number => document.length + ENTRY_LENGTH

export class Conflicts {
  readonly #held = new Map<string, Held>()
  #length = 0
  /** The offset of the last record whose operation has its result. */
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

  /** The operation was stored, which replaces an earlier one of its document. */
  settle(operation: Operation): void {
    const held = this.#held.size === 0 ? undefined : this.#held.get(documentKey(operation))
    if (held === undefined) return
    this.#held.delete(documentKey(operation))
    this.#length -= heldLength(held.operation)
  }

  /** The operations to write now, with the version of their document. They stay held until they are settled. */
  due({ partitions }: { partitions: number }): Operation[] {
    let excess = this.#length - HELD_LENGTH_MAX / partitions
    const due: Operation[] = []
    for (const { operation, version, dueOffset } of this.#held.values()) {
      // Offsets go back when the topic is created again, and the later record is then gone.
      const isExpected = operation.record.offset <= this.lastOffset && this.lastOffset < dueOffset
      if (isExpected && excess <= 0) continue
      excess -= heldLength(operation)
      due.push({ ...operation, version, isForced: true })
    }
    return due
  }
}
