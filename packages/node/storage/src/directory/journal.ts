// Makes the new records of many logs durable with one sync, by appending copies of them to a file in the log directory.
// After a power loss, manager/journal-replay.ts writes the copies back to their segments.
//
// A journal file is drained by syncing the segments that it covers and then removing it, while later rounds use a new
// file. A log drains the journal before it does anything to its segments other than append. Every entry on the disk is
// therefore a true copy of bytes that its segment still has, and replaying it cannot restore a removed record.

import { atMost } from '@odradek/base'
import type { DiskFile } from '@odradek/world'
import { isDiskFull } from './disk-full.ts'
import { encodeFrame, type JournalEntry } from './journal-format.ts'
import { journalName } from './own-files.ts'
import type { StorageNode } from './storage-node.ts'

/** A file of this size is drained. */
export const JOURNAL_FILE_BYTES = 32 * 1024 * 1024
/** The limit for all files of a directory, including those that are being drained. */
const JOURNAL_BYTES_MAX = 2 * JOURNAL_FILE_BYTES
/** A file grows by these zeros at a time, because a sync that changes its size takes twice as long. */
const PADDING = Buffer.alloc(256 * 1024)
/** A drain leaves threads for the rounds that continue beside it. */
const DRAINED_AT_ONCE = 2

/** Records that a log has written to its active segment, but not synced. */
export interface UnsyncedRecords extends JournalEntry {
  readonly log: object
  /** The records are durable in the journal. */
  onJournaled(): void
  /** Makes the records durable in their segment. It must not wait for a task of the log, which may wait for the drain. */
  syncSegment(): Promise<void>
}

interface JournalDirectory {
  readonly path: string
  readonly node: StorageNode
  readonly isOffline: boolean
  readonly backgroundRoomBytes: number
  syncNames(): Promise<void>
  fail(error: unknown, what: string): void
}

interface JournalFile {
  readonly path: string
  readonly salt: number
  /** For each log with entries in this file, the function that syncs the latest of them. */
  readonly logs: Map<object, () => Promise<void>>
  /** The end of the frames, and that of the zeros after them. */
  size: number
  paddedSize: number
  handle?: DiskFile
  /** The latest append. It does not reject. */
  appended?: Promise<void>
}

export class Journal {
  readonly #directory: JournalDirectory
  /** The files that are not removed yet, including the current one. */
  readonly #files = new Set<JournalFile>()
  #current: JournalFile | undefined
  /** The end of the latest drain. Drains run one after the other. */
  #drained = Promise.resolve()

  constructor(directory: JournalDirectory) {
    this.#directory = directory
  }

  /** The bytes that the next append may have. A disk that is almost full keeps its space for the logs. */
  get roomBytes(): number {
    if (this.#directory.backgroundRoomBytes < JOURNAL_BYTES_MAX) return 0
    return this.#files.values().reduce((room, { paddedSize }) => room - paddedSize, JOURNAL_BYTES_MAX - PADDING.length)
  }

  /** Calls must not overlap. Does not reject: a failure takes the directory offline. */
  async append(unsynced: readonly UnsyncedRecords[]): Promise<void> {
    const file = this.#current ?? this.#startFile()
    for (const { log, syncSegment } of unsynced) file.logs.set(log, syncSegment)

    let isFull = false
    file.appended = this.#write(file, encodeFrame(unsynced, file.salt)).then(
      () => {
        for (const records of unsynced) records.onJournaled()
      },
      (error: unknown) => {
        isFull = isDiskFull(error)
        if (!isFull) this.#directory.fail(error, `write to ${file.path}`)
      }
    )
    await file.appended

    // Without space for the copies, the drain makes the records durable.
    if (isFull) await this.drain()
    else if (file.size >= JOURNAL_FILE_BYTES) void this.drain()
  }

  /** Resolves when no journal file has an entry of the log, or the directory is offline. */
  release(log: object): Promise<void> | undefined {
    if (this.#current?.logs.has(log)) return this.drain()
    return this.hasEntries(log) ? this.#drained : undefined
  }

  /** Includes the files that are being drained. */
  hasEntries(log: object): boolean {
    return this.#files.values().some(({ logs }) => logs.has(log))
  }

  /** Resolves when the files that exist now are removed, or the directory is offline. */
  drain(): Promise<void> {
    const file = this.#current
    this.#current = undefined
    if (file !== undefined) this.#drained = this.#drained.then(() => this.#remove(file))
    return this.#drained
  }

  #startFile(): JournalFile {
    const salt = this.#directory.node.world.random.bytes(4).readUInt32BE()
    this.#current = {
      path: `${this.#directory.path}/${journalName(salt)}`,
      salt,
      logs: new Map(),
      size: 0,
      paddedSize: 0
    }
    this.#files.add(this.#current)
    return this.#current
  }

  async #write(file: JournalFile, frame: Buffer): Promise<void> {
    const position = file.size
    file.size += frame.length
    const isGrowing = file.size > file.paddedSize
    if (isGrowing) file.paddedSize = file.size + PADDING.length

    file.handle ??= await this.#directory.node.world.disk.open(file.path, 'exclusive')
    await file.handle.write(position, isGrowing ? [frame, PADDING] : [frame])

    try {
      await Promise.all([file.handle.sync(), position === 0 && this.#directory.syncNames()])
    } catch (error) {
      this.#directory.fail(error, `sync of ${file.path}`)
      throw error
    }
  }

  /** An offline directory keeps the file, because its segments may lack the records. */
  async #remove(file: JournalFile): Promise<void> {
    const directory = this.#directory
    try {
      await file.appended
      await file.handle?.close()
      if (!directory.isOffline) await atMost(DRAINED_AT_ONCE, [...file.logs.values()], (syncSegment) => syncSegment())
      if (directory.isOffline || file.handle === undefined) return

      await directory.node.world.disk.unlink(file.path)
      await directory.syncNames()
    } catch (error) {
      directory.fail(error, `draining ${file.path}`)
    } finally {
      this.#files.delete(file)
    }
  }
}
