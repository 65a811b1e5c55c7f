// Matches each cursor to one of the log's current files, and classifies the remaining files. Cursors are not modified,
// because the result is discarded if a rotation moves files during the scan.
import { isAscii } from 'node:buffer'
import { COMPRESSION_SUFFIX } from './content.ts'
import {
  type Cursor,
  createCursor,
  hasSameInode,
  hasSample,
  hasSamples,
  isBlank,
  isRead,
  isSameFile,
  isUnchanged,
  readSample,
  SAMPLE_BYTES
} from './cursor.ts'
import { isLineEnd } from './lines.ts'
import type { ListedFile } from './listed-file.ts'

/** A copy is assumed to finish within this time after a write that it missed. */
const COPY_END_MS = 5000
const SCANNED_BYTES_MAX = 32 << 20

export interface ScanState {
  /** The previous scan was only a few seconds ago. */
  readonly isWatched: boolean
  /** The log has no history, so its rotated files are older than the connector. */
  readonly isFirstScan: boolean
  /** The position from an offset that has no file fingerprints, or 0. */
  readonly barePosition: number
  /** The first bytes of the files that this process has seen. */
  headBytes(cursor: Cursor): Buffer | undefined
  /** True if the source has the cursor's file open, and that file is the live file. */
  holdsLive(cursor: Cursor): boolean
}

export class Matching {
  /** The matching file of each cursor, if any. */
  readonly found = new Map<Cursor, ListedFile>()
  /** Maps a cursor to a cursor in a copy of its file, if the copy is missing bytes that the source has already seen. */
  readonly shortCopies = new Map<Cursor, Cursor>()
  /** Cursors for the files that had none, oldest first. */
  readonly added: Cursor[] = []
  /** Files that are named like rotated files, but appeared without a rotation. */
  readonly unexpected: ListedFile[] = []
  readonly unreadable: ListedFile[] = []
  /** Whether `barePosition` falls inside a line. */
  isInsideLine = false
  readonly #cursors: readonly Cursor[]
  readonly #free: Set<ListedFile>
  readonly #live: ListedFile | undefined
  readonly #liveCursor: Cursor | undefined
  readonly #scan: ScanState

  private constructor(cursors: readonly Cursor[], files: readonly ListedFile[], scan: ScanState) {
    this.#cursors = cursors
    this.#free = new Set(files)
    this.#live = files.find(({ isLive }) => isLive)
    this.#liveCursor = cursors.find(({ kind }) => kind === 'live')
    this.#scan = scan
  }

  static async find(cursors: readonly Cursor[], files: readonly ListedFile[], given: ScanState): Promise<Matching> {
    const matching = new Matching(cursors, files, given)
    await matching.#matchCursors()
    await matching.#addCursors()
    return matching
  }

  /** True if the live file is the same file as at the last scan, even if it was truncated. */
  get hasSameLive(): boolean {
    const [cursor, live] = [this.#liveCursor, this.#live]
    if (cursor === undefined || live === undefined) return false
    return this.#scan.holdsLive(cursor) || isSameFile(cursor.state, live.stat)
  }

  async #matchCursors(): Promise<void> {
    const unmatched = () => this.#cursors.filter((cursor) => !this.found.has(cursor))
    for (const cursor of this.#cursors) {
      if (cursor.kind === 'rotated' || cursor.kind === 'skipped') this.#claim(cursor, this.#findUnchanged(cursor))
    }
    this.#dropUnfinishedArchives()

    // Files may have the same prefix, so match the cursor with the longest fingerprint first.
    const knownBytes = ({ head, tail }: Cursor): number => Math.max(head.end, tail.end)
    for (const cursor of unmatched().sort((a, b) => knownBytes(b) - knownBytes(a))) {
      if (cursor.kind !== 'copy') this.#claim(cursor, await this.#findByContent(cursor))
    }
    for (const cursor of unmatched().filter(isRead)) await this.#findShortCopy(cursor)
    for (const cursor of unmatched()) {
      if (cursor.kind === 'copy') this.#claim(cursor, this.#findUnchanged(cursor))
    }
  }

  #claim(cursor: Cursor, file: ListedFile | undefined): void {
    if (file === undefined) return
    this.found.set(cursor, file)
    this.#free.delete(file)
  }

  get #freeRotated(): ListedFile[] {
    return [...this.#free].filter(({ isLive }) => !isLive)
  }

  #findUnchanged({ state }: Cursor): ListedFile | undefined {
    return this.#free.values().find(({ isLive, stat }) => !isLive && isUnchanged(state, stat))
  }

  /** An archive is still being written as long as its uncompressed original exists. */
  #dropUnfinishedArchives(): void {
    const paths = new Set([...this.found.values(), ...this.#freeRotated].map(({ path }) => path))
    for (const file of this.#freeRotated) {
      if (file.isCompressed && paths.has(file.path.replace(COMPRESSION_SUFFIX, ''))) this.#free.delete(file)
    }
  }

  async #findByContent(cursor: Cursor): Promise<ListedFile | undefined> {
    const live = this.#live !== undefined && this.#free.has(this.#live) ? this.#live : undefined
    const isOwn = ({ stat }: ListedFile): boolean => isSameFile(cursor.state, stat)
    if (isBlank(cursor)) return cursor === this.#liveCursor && this.hasSameLive ? live : this.#free.values().find(isOwn)

    const mayBeLive = live !== undefined && (cursor.kind === 'live' || isOwn(live))
    const fitsLive = mayBeLive && (await hasSamples(live, cursor))
    for (const file of this.#freeRotated.sort((a, b) => Number(isOwn(b)) - Number(isOwn(a)))) {
      // A skipped archive has only its first bytes as a sample.
      const isOtherArchive = cursor.kind === 'skipped' && cursor.tail.end === 0 && file.stat.size !== cursor.state.size
      if (isOtherArchive || !(await hasSamples(file, cursor))) continue
      if (!fitsLive) return file

      const isSecondName = hasSameInode(file.stat, live.stat) && isOwn(live)
      if (!isSecondName && (isOwn(file) || !(await this.#isCopy(file)))) return file
    }
    return fitsLive ? live : undefined
  }

  /** An application can write between the copy and the truncation, and the source may have read those bytes. */
  async #findShortCopy(cursor: Cursor): Promise<void> {
    if (isBlank(cursor)) return
    for (const file of this.#freeRotated.reverse()) {
      const head = await file.head()
      const seen = this.#scan.headBytes(cursor)?.subarray(0, head.length)
      const beginsAlike = head.length > 0 && (seen?.equals(head) || (await hasSample(file, cursor.head)))
      const isInTime = file.stat.mtimeMs <= cursor.state.mtimeMs + COPY_END_MS
      if (!this.#isKnownCopy(file) && !(beginsAlike && isInTime)) continue
      const length = await file.length()
      if (length >= Math.max(cursor.head.end, cursor.tail.end)) continue

      const position = Math.min(cursor.position, length)
      const inCopy = { ...createCursor('rotated', file.stat, head), position, tail: await readSample(file, position) }
      this.shortCopies.set(cursor, inCopy)
      this.#claim(inCopy, file)
      return
    }
  }

  #isKnownCopy({ stat }: ListedFile): boolean {
    return this.#cursors.some(({ kind, state }) => kind === 'copy' && isSameFile(state, stat))
  }

  async #repeatsLive(file: ListedFile): Promise<boolean> {
    if (this.#live === undefined) return false
    const head = await file.head()
    if (!head.equals(await this.#live.read(0, head.length))) return false
    return hasSample(this.#live, await readSample(file, await file.length()))
  }

  /**
   * A file that equals a prefix of the live file is a copy, or an earlier file with the same lines. If that is
   * ambiguous, the file is read.
   */
  async #isCopy(file: ListedFile): Promise<boolean> {
    if (this.#live === undefined || !(await this.#repeatsLive(file))) return false
    const isNewer = file.stat.mtimeMs > this.#live.stat.mtimeMs
    const isLong = (await file.head()).length === SAMPLE_BYTES
    if (isNewer || this.#isKnownCopy(file) || isSameFile(file.stat, this.#live.stat)) return true

    const isLikely = this.hasSameLive && (isLong || this.#scan.isWatched)
    return isLikely && !(await this.#mayHideTruncation(file, this.#live))
  }

  /**
   * Whether the live file may have been truncated since it was copied, and then refilled with the same content. A large
   * copy takes time, so its truncation may still be pending.
   */
  async #mayHideTruncation(copy: ListedFile, live: ListedFile): Promise<boolean> {
    const head = await copy.head()
    const isShort = head.length < SAMPLE_BYTES
    if (await this.#wasTruncatedBefore(live)) return isShort || live.stat.mtimeMs > copy.stat.mtimeMs + COPY_END_MS

    // Many programs start each file with the same line.
    return isShort && head.subarray(head.findIndex(isLineEnd)).every(isLineEnd)
  }

  /** A rotated file is not evidence of a truncation if the live file still has its content. */
  async #wasTruncatedBefore(live: ListedFile): Promise<boolean> {
    for (const cursor of this.#cursors) {
      if (cursor.isContinued && !(await hasSamples(live, cursor))) return true
    }
    return false
  }

  async #addCursors(): Promise<void> {
    const { isFirstScan, barePosition } = this.#scan
    if (barePosition > 0) await this.#placeBarePosition(barePosition)

    const isUndisturbed = await this.#isUndisturbed()
    const bare = this.added.splice(0)
    for (const file of this.#freeRotated) {
      const head = await file.head()
      if (head.length === 0 && file.damage === undefined) {
        if (this.#isEmptyPredecessor(file)) this.#add(createCursor('rotated', file.stat, head), file)
        continue
      }
      const isOld = isFirstScan && !file.isWanted
      const isUnexpected = isUndisturbed && !file.isWanted

      let kind: Cursor['kind'] = 'skipped'
      if (head.length === 0) {
        if (!isOld) this.unreadable.push(file)
      } else if (await (isOld || isUndisturbed ? this.#repeatsLive(file) : this.#isCopy(file))) kind = 'copy'
      else if (isUnexpected) this.unexpected.push(file)
      else if (!isOld) kind = 'rotated'

      const cursor = createCursor(kind, file.stat, head)
      if (kind === 'skipped' && !file.isCompressed) cursor.tail = await readSample(file, file.stat.size)
      this.#add(cursor, file)
    }
    this.added.push(...bare)
    const live = this.#live
    if (live !== undefined && this.#free.has(live)) this.#add(createCursor('live', live.stat, await live.head()), live)
  }

  /**
   * A program may still write to an empty file that was renamed. In contrast, an empty copy is newer than the live
   * file.
   */
  #isEmptyPredecessor({ stat, isCompressed }: ListedFile): boolean {
    const isOlder = (stat.birthtimeMs ?? 0) <= (this.#live?.stat.birthtimeMs ?? Infinity)
    return isOlder && !isCompressed && !this.hasSameLive && !this.#scan.isFirstScan
  }

  #add(cursor: Cursor, file: ListedFile): void {
    this.added.push(cursor)
    this.#claim(cursor, file)
  }

  /**
   * True if there was certainly no rotation: the live file is the same, and no new file shares its first line and then
   * diverges.
   */
  async #isUndisturbed(): Promise<boolean> {
    const [cursor, live] = [this.#liveCursor, this.#live]
    if (cursor === undefined || live === undefined || isBlank(cursor) || this.found.get(cursor) !== live) return false
    if (!this.hasSameLive || this.#cursors.some((other) => other.kind !== 'copy' && !this.found.has(other)))
      return false
    const head = await live.head()
    const firstLine = head.subarray(0, head.findIndex(isLineEnd) + 1 || head.length)
    for (const file of this.#freeRotated) {
      if (firstLine.equals(await file.read(0, firstLine.length)) && !(await this.#repeatsLive(file))) return false
    }
    return true
  }

  /**
   * Finds the file for a position without fingerprints. That is the live file, unless only a rotated file has a line
   * ending there. All later files are unread. Java's connector counts characters, so with non-ASCII text its position
   * may fall inside a line.
   */
  async #placeBarePosition(position: number): Promise<void> {
    const files = [...this.#free]
    const longLive = files.find(({ isLive, stat }) => isLive && stat.size >= position)
    const mayBeInLine =
      longLive !== undefined && (position > SCANNED_BYTES_MAX || !isAscii(await longLive.read(0, position)))
    let chosen = longLive
    let isAtLineEnd = false
    for (const file of files.toReversed().slice(0, mayBeInLine ? 2 : undefined)) {
      isAtLineEnd = isLineEnd((await file.read(position - 1, position))[0])
      if (!isAtLineEnd) continue
      chosen = file
      break
    }
    if (chosen === undefined) return

    this.isInsideLine = !isAtLineEnd
    const cursor = createCursor(chosen.isLive ? 'live' : 'rotated', chosen.stat, await chosen.head())
    this.#add({ ...cursor, position, tail: await readSample(chosen, position) }, chosen)
    for (const file of files.slice(files.indexOf(chosen) + 1, this.#live === undefined ? undefined : -1)) {
      this.#add(createCursor('rotated', file.stat, await file.head()), file)
    }
  }
}
