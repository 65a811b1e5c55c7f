// One use of a journal file, under one salt. Each frame is one durable write to blocks that exist: a new file grows
// by zeros ahead of its frames, and a reused file is overwritten. The journal (journal.ts) decides when a frame may be
// written, and when the file is closed.

import type { DiskFile } from '@odradek/world'
import { encodeFrame, type JournalEntry } from './journal-format.ts'
import { journalName } from './own-files.ts'
import type { StorageNode } from './storage-node.ts'

/** A file grows by these zeros at a time, because a sync that changes its size takes twice as long. */
const GROWTH = Buffer.alloc(256 * 1024)
/** Overlapping frames have their own blocks, because the kernel would write a shared block twice in a row. */
const BLOCK_BYTES = 4096
/** The share of a file at its end that is left unused, so that the last round has as much room as a large one needs. */
const SLACK_SHARE = 1 / 32

export interface JournalDirectory {
  readonly path: string
  readonly node: StorageNode
  syncNames(): Promise<void>
  fail(error: unknown, what: string): void
}

export class JournalFile {
  readonly salt: number
  readonly path: string
  /** The logs with entries under this salt. */
  readonly logs = new Set<object>()
  /** The logs whose bytes may be in the file, including those of its earlier uses. */
  readonly everyLog: WeakSet<object>
  /** The end of the frames, and that of the acknowledged ones. */
  size = 0
  acknowledgedSize = 0
  /** Only an `open` file gets frames. After a failed write, no frame of a `broken` file is acknowledged any more. */
  state: 'open' | 'closed' | 'broken' = 'open'
  /** True if the next frame may be written while the latest one is. */
  allowsOverlap = false
  exists: boolean
  readonly #directory: JournalDirectory
  readonly #isReused: boolean
  #allocatedSize: number
  /** Each running write has its own descriptor, because the kernel reports a failure only once to each. */
  readonly #idleHandles: DiskFile[] = []

  /** `old` is the earlier use of a file that is renamed to `path`. */
  constructor(directory: JournalDirectory, salt: number, old?: JournalFile) {
    this.#directory = directory
    this.salt = salt
    this.path = `${directory.path}/${journalName(salt)}`
    this.everyLog = old?.everyLog ?? new WeakSet()
    this.#allocatedSize = old === undefined ? 0 : old.#allocatedSize
    this.#isReused = old !== undefined
    this.exists = this.#isReused
  }

  /** The bytes that the entries of the next frame may have. */
  get roomBytes(): number {
    return this.#directory.node.journalFileBytes - this.size - 2 * BLOCK_BYTES
  }

  get isFull(): boolean {
    return this.roomBytes < this.#directory.node.journalFileBytes * SLACK_SHARE
  }

  /** Resolves when the frame is durable. `isAligned` pads it, so that the next frame can overlap it. */
  async append(entries: readonly JournalEntry[], isAligned: boolean): Promise<void> {
    const { salt, size: position, acknowledgedSize } = this
    const { world, journalFileBytes } = this.#directory.node
    const frame = encodeFrame(entries, { salt, position, acknowledgedSize, blockBytes: isAligned ? BLOCK_BYTES : 1 })
    this.size += frame.length

    const buffers = [frame]
    const isGrowing = this.size > this.#allocatedSize
    if (isGrowing) {
      const zeros = GROWTH.subarray(0, Math.max(0, journalFileBytes - this.size))
      this.#allocatedSize = this.size + zeros.length
      buffers.push(zeros)
    }
    // The zeros of this write could replace the next frame.
    this.allowsOverlap = isAligned && !isGrowing && position > 0

    const handle = this.#idleHandles.pop() ?? (await world.disk.open(this.path, 'durable'))
    this.exists = true
    try {
      if (position === 0) await this.#syncName(handle)
      await handle.write(position, buffers)
    } finally {
      this.#idleHandles.push(handle)
    }
  }

  /** No write may be running. */
  async closeHandles(): Promise<void> {
    for (const handle of this.#idleHandles.splice(0)) await handle.close()
  }

  /**
   * A reused file must not be overwritten while a power loss can restore its old name. The journal has synced the
   * folder after the rename, but on Windows only the sync of a file has that effect.
   */
  async #syncName(handle: DiskFile): Promise<void> {
    try {
      await (this.#isReused ? handle.sync() : this.#directory.syncNames())
    } catch (error) {
      this.#directory.fail(error, `sync of ${this.path}`)
      throw error
    }
  }
}
