// Makes the new records of all logs of a directory durable with one write, which appends copies of them to a journal
// file. The logs write their segments meanwhile. After a power loss, manager/journal-replay.ts writes the copies back.
//
// Such a *round* waits only for its own write. On a slow disk two rounds overlap, and are acknowledged in order. Before
// a log changes its segments other than by appending, it syncs them and adds a *fence*, which cancels its entries. A
// *drain* syncs the segments that a file covers, beside the rounds, and then removes the file or renames it for reuse.
// docs/internals/storage.md has the invariants.

import { assert, atMost, type Semaphore } from '@odradek/base'
import { atEndOfTurn } from '@odradek/world'
import { isDiskFull } from './disk-full.ts'
import { type JournalDirectory, JournalFile } from './journal-file.ts'
import { createFence, entrySize, type JournalEntry } from './journal-format.ts'
import { SharedRun } from './shared-run.ts'

/** One file gets the frames while the other is drained. */
const FILES_MAX = 2
/** The limits for rounds and drains leave some of libuv's four threads to each other, and to the logs. */
const ROUNDS_MAX = 2
const DRAINED_AT_ONCE = 2
/** Rounds overlap after this many in a row were slow while other writes waited. Faster rounds gain more by sharing. */
const SLOW_ROUNDS_MIN = 3
const SLOW_ROUND_MS = 0.5

/** All records of a log that are not durable yet, including those in a round that is still running. */
export interface UnsyncedRecords extends JournalEntry {
  /** The records are durable in the journal. */
  readonly onJournaled: () => void
  /** Makes the records durable in their segment. It must not wait for a task of the log, which may wait for it. */
  readonly syncSegment: () => Promise<void>
}

export interface JournaledLog {
  /** Returns at most `bytesMax` bytes whose copy makes the log durable. Otherwise, the log syncs its own files. */
  joinRound(journal: Journal, bytesMax: number): UnsyncedRecords | undefined
}

interface Directory extends JournalDirectory {
  readonly isOffline: boolean
  readonly backgroundRoomBytes: number
  readonly maintenance: Semaphore
}

/** The latest entry of a log, without its records. */
interface LatestEntry extends Pick<UnsyncedRecords, 'topicId' | 'folder' | 'syncSegment'> {
  readonly file: JournalFile
  /** A drain and a fence share one sync, so that neither touches the segment once the log's task has begun. */
  synced?: Promise<void>
  fenced?: Promise<void>
}

interface WaitingFence {
  readonly entry: JournalEntry
  readonly onDurable: () => void
}

export class Journal {
  readonly #directory: Directory
  /** The files that are not durably removed, by ascending salt. The first open one gets the frames. */
  #files: JournalFile[] = []
  #salt: number | undefined
  /** The logs with entries that a replay would write. */
  readonly #latest = new Map<object, LatestEntry>()
  #waitingLogs = new Set<JournaledLog>()
  #waitingFences: WaitingFence[] = []
  #isScheduled = false
  #runningCount = 0
  #slowCount = 0
  /** The file of the latest round, and the end of that round. */
  #lastFile: JournalFile | undefined
  #lastRound = Promise.resolve()
  readonly #drains = new SharedRun(() => this.#drainFiles())
  /** The next drain removes all files. Otherwise, it takes only a full file, and keeps it for reuse. */
  #mustRemove = false

  constructor(directory: Directory) {
    this.#directory = directory
  }

  /** Adds the log to the next round. Call it before queueing the write to the segment, so that the round starts first. */
  request(log: JournaledLog): void {
    this.#waitingLogs.add(log)
    this.#scheduleRound()
  }

  /** True if a replay could write an entry of the log. */
  hasEntries(log: JournaledLog): boolean {
    return this.#latest.has(log)
  }

  /** Resolves when a replay would write no entry of the log, or the directory is offline. The log must add none. */
  release(log: JournaledLog): Promise<void> | undefined {
    const latest = this.#latest.get(log)
    if (latest !== undefined) latest.fenced ??= this.#fence(latest).then(() => void this.#latest.delete(log))
    return latest?.fenced
  }

  /** Removes the files that may have bytes of the log, in the background. */
  erase(log: JournaledLog): void {
    if (this.#files.some(({ everyLog }) => everyLog.has(log))) void this.drain()
  }

  /** Resolves when the files that exist now are removed, or the directory is offline. */
  drain(): Promise<void> {
    this.#mustRemove = true
    return this.#drains.run()
  }

  // ---- rounds

  get #hasWaiting(): boolean {
    return this.#waitingLogs.size > 0 || this.#waitingFences.length > 0
  }

  get #mayStartRound(): boolean {
    if (this.#runningCount === 0) return true
    return this.#runningCount < ROUNDS_MAX && this.#lastFile?.state === 'open' && this.#lastFile.allowsOverlap
  }

  #scheduleRound(): void {
    if (this.#isScheduled || !this.#hasWaiting || !this.#mayStartRound) return
    this.#isScheduled = true
    atEndOfTurn(this.#directory.node.world.timers, this.#startRound)
  }

  readonly #startRound = (): void => {
    this.#isScheduled = false
    if (!this.#mayStartRound) return
    const logs = this.#waitingLogs
    const fences = this.#waitingFences
    this.#waitingLogs = new Set()
    this.#waitingFences = []

    // A disk that is almost full keeps its space for the logs.
    const { backgroundRoomBytes, node } = this.#directory
    const file = this.#findOpenFile()
    let roomBytes = file === undefined || backgroundRoomBytes < FILES_MAX * node.journalFileBytes ? 0 : file.roomBytes

    const entries = fences.map(({ entry }) => entry)
    const callbacks: (() => void)[] = []
    for (const log of logs) {
      const copy = log.joinRound(this, roomBytes)
      if (copy === undefined) continue
      assert(file !== undefined, 'a log has joined a round that has no room')
      roomBytes -= entrySize(copy)
      entries.push(copy)
      callbacks.push(copy.onJournaled)
      file.logs.add(log)
      file.everyLog.add(log)
      this.#latest.set(log, { topicId: copy.topicId, folder: copy.folder, syncSegment: copy.syncSegment, file })
    }

    if (entries.length === 0) return
    if (file === undefined) this.#drainInstead(fences)
    else this.#lastRound = this.#runRound(file, this.#append(file, entries), { callbacks, fences })
  }

  /** There is none while the drains lag behind. A new file is created by its first frame. */
  #findOpenFile(): JournalFile | undefined {
    if (this.#directory.isOffline) return undefined
    const open = this.#files.find(({ state }) => state === 'open')
    if (open !== undefined || this.#files.length >= FILES_MAX) return open

    const file = this.#createFile()
    this.#files.push(file)
    return file
  }

  #createFile(old?: JournalFile): JournalFile {
    this.#salt = 1 + (this.#salt ?? this.#directory.node.world.random.below(2 ** 31))
    return new JournalFile(this.#directory, this.#salt, old)
  }

  /** Does not reject: a failure breaks the file. */
  #append(file: JournalFile, entries: readonly JournalEntry[]): Promise<void> {
    return file.append(entries, this.#slowCount >= SLOW_ROUNDS_MIN).catch((error: unknown) => {
      file.state = 'broken'
      if (!isDiskFull(error)) this.#directory.fail(error, `write to ${file.path}`)
    })
  }

  async #runRound(
    file: JournalFile,
    written: Promise<void>,
    { callbacks, fences }: { callbacks: readonly (() => void)[]; fences: readonly WaitingFence[] }
  ): Promise<void> {
    const { clock } = this.#directory.node.world
    const startMs = clock.monotonicMs()
    const earlierRound = this.#lastRound
    const { size } = file
    this.#lastFile = file
    this.#runningCount++

    await written
    await earlierRound

    this.#runningCount--
    const isContended = this.#runningCount > 0 || this.#hasWaiting
    this.#slowCount = isContended && clock.monotonicMs() - startMs >= SLOW_ROUND_MS ? this.#slowCount + 1 : 0

    if (file.state === 'broken') {
      this.#drainInstead(fences)
    } else {
      file.acknowledgedSize = size
      for (const onJournaled of callbacks) onJournaled()
      for (const { onDurable } of fences) onDurable()
    }
    if (file.state === 'open' && file.isFull) {
      file.state = 'closed'
      void this.#drains.run()
    }
    this.#scheduleRound()
  }

  /** Without a frame, a drain makes the records durable, and removes the entries that the fences would cancel. */
  #drainInstead(fences: readonly WaitingFence[]): void {
    const drained = this.drain()
    for (const { onDurable } of fences) void drained.then(onDurable)
  }

  // ---- fences

  async #fence(latest: LatestEntry): Promise<void> {
    await this.#directory.maintenance.run(() => this.#syncSegment(latest))

    // The fence is in two frames, so that one damaged frame cannot revive the entries.
    const entry = createFence(latest.topicId, latest.folder)
    for (let count = 0; count < 2 && this.#files.includes(latest.file); count++) {
      await new Promise<void>((onDurable) => {
        this.#waitingFences.push({ entry, onDurable })
        this.#scheduleRound()
      })
    }
  }

  /** Does not reject: a failure takes the directory offline. */
  async #syncSegment(latest: LatestEntry | undefined): Promise<void> {
    const directory = this.#directory
    if (latest === undefined || directory.isOffline) return
    latest.synced ??= latest
      .syncSegment()
      .catch((error: unknown) => directory.fail(error, `sync of ${directory.path}/${latest.folder}`))
    await latest.synced
  }

  // ---- drains

  /** A fence must outlast the entries that it cancels, so files with frames go in the order of their salts. */
  async #drainFiles(): Promise<void> {
    const mustRemove = this.#mustRemove
    this.#mustRemove = false
    const due = this.#files.filter(({ state }) => mustRemove || state !== 'open')
    const unused = due.filter(({ size }) => size === 0)

    for (const file of new Set([...unused, ...due])) {
      const next = await this.#drainFile(file, !mustRemove).catch((error: unknown) =>
        this.#directory.fail(error, `draining ${file.path}`)
      )
      this.#files = this.#files.filter((other) => other !== file).concat(next ?? [])
      for (const log of file.logs) {
        if (this.#latest.get(log)?.file === file) this.#latest.delete(log)
      }
    }
  }

  /** Returns the next use of the file. An offline directory keeps it, because its segments may lack the records. */
  async #drainFile(file: JournalFile, mayReuse: boolean): Promise<JournalFile | undefined> {
    const directory = this.#directory
    if (file.state === 'open') file.state = 'closed'
    await this.#lastRound
    await file.closeHandles()
    await atMost(DRAINED_AT_ONCE, [...file.logs], (log) => this.#syncSegment(this.#latest.get(log)))
    if (directory.isOffline || !file.exists) return undefined

    // While there are two files, no round adds a third, whose salt would be higher.
    const isReused = mayReuse && file.state === 'closed' && this.#files.length === FILES_MAX
    const next = isReused ? await this.#rename(file) : undefined
    if (next === undefined) await directory.node.world.disk.unlink(file.path)
    await directory.syncNames()
    return next
  }

  /** Returns undefined if the disk has no room for the new name. */
  async #rename(file: JournalFile): Promise<JournalFile | undefined> {
    const next = this.#createFile(file)
    try {
      await this.#directory.node.world.disk.rename(file.path, next.path)
      return next
    } catch (error) {
      if (isDiskFull(error)) return undefined
      throw error
    }
  }
}
