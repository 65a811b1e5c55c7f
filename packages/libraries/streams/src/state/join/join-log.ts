// The entries of one side of a stream-stream join, as append-only files for each time segment. A join adds entries and
// reads them by record key, so it needs no sorted map. A key is the record key, the time and a sequence number. Only a
// restoration replaces or deletes an entry: it appends another one, and the latest entry of a key counts.
import { assert, compareText } from '@odradek/base'
import { intIn, longIn } from '../bytes.ts'
import { hashKey, keySeed } from '../key-table.ts'
import { JoinFile, type LogEntry, type ReadFile, type SavedFile } from './join-file.ts'
import type { Query, Row } from './join-index.ts'

/** The format of a store that has a join log. It is a window store in every other respect. */
export const JOIN_FORMAT = 'join'

/** The length of the time and the sequence number. */
const SUFFIX = 12
/** Bounds the memory of an open index, and the time that sealing takes. */
const FILE_ROWS_MAX = 131_072
/** Positions have 32 bits. */
const FILE_BYTES_MAX = 2 ** 30
/** A file with this share of the maximum rows is worth ending early. */
const EARLY_END_SHARE = 1 / 16
/** So is a file of this size, if that lets all older files go. Late records then cannot cause many small files. */
const EARLY_END_BYTES = 65_536

type Entry = [key: string, value: Buffer]

/** The part of a checkpoint that describes a join log. */
export interface SavedLog {
  readonly seed: number
  /** The files of each segment are listed oldest first. */
  readonly files: readonly SavedFile[]
}

export interface LogFiles {
  readonly read: ReadFile
  nextId(): number
  /** For tests. */
  readonly rowsMax?: number | undefined
}

/** Both times are included. */
interface LogRange {
  readonly fromTime: number
  readonly toTime: number
  readonly reverse?: boolean
}

export interface RecordKeyRange<V> extends LogRange {
  readonly recordKey: string
  readonly decode: (value: Buffer) => V
}

interface Segment {
  /** Oldest first. Only the last one takes entries. */
  readonly files: JoinFile[]
  /** No entry has a higher sequence number, so a new entry usually needs no search for its key. */
  sequenceMax: number
}

interface Match {
  readonly file: JoinFile
  readonly row: Row
}

const NO_FILES: LogFiles = { read: () => assert(false, 'a log in memory reads no file'), nextId: () => 0 }

export class JoinLog {
  readonly #files: LogFiles
  readonly #rowsMax: number
  readonly #seed: number
  readonly #segments = new Map<number, Segment>()
  #lastWritten: JoinFile | undefined
  /** For the storage to reset. */
  isChanged = false

  constructor(files = NO_FILES, saved: SavedLog = { seed: keySeed(), files: [] }) {
    this.#files = files
    this.#rowsMax = files.rowsMax ?? FILE_ROWS_MAX
    this.#seed = saved.seed
    for (const file of saved.files) {
      const segment = this.open(file.segment)
      segment.files.push(JoinFile.load(file, files.read))
      segment.sequenceMax = Number.POSITIVE_INFINITY
    }
  }

  get unwrittenBytes(): number {
    let bytes = 0
    for (const { files } of this.#segments.values()) {
      for (const file of files) bytes += file.unwrittenBytes
    }
    return bytes
  }

  get segmentCount(): number {
    return this.#segments.size
  }

  segmentNumbers(): number[] {
    return [...this.#segments.keys()]
  }

  files(): JoinFile[] {
    return [...this.#segments.values()].flatMap(({ files }) => files)
  }

  has(segment: number): boolean {
    return this.#segments.has(segment)
  }

  open(number: number): Segment {
    const segment = this.#segments.get(number) ?? { files: [], sequenceMax: -1 }
    this.#segments.set(number, segment)
    return segment
  }

  drop(segment: number): void {
    for (const file of this.#segments.get(segment)?.files ?? []) file.isDropped = true
    if (this.#segments.delete(segment)) this.isChanged = true
  }

  clear(): void {
    for (const segment of this.#segments.keys()) this.drop(segment)
    this.#lastWritten = undefined
  }

  get(segment: number, key: string): Buffer | undefined {
    return this.#latest(segment, key)?.value ?? undefined
  }

  /** null deletes the entry. Entries before `expiredBefore` may be dropped, although their segment still exists. */
  set(number: number, entry: LogEntry, expiredBefore: number): void {
    // A changelog that is rewritten repeats all its entries.
    const before = this.get(number, entry.key)
    if (entry.value === null ? before === undefined : before?.equals(entry.value)) return

    const segment = this.open(number)
    const query = this.#queryForKey(entry.key)
    this.#lastWritten = this.#fileWithRoom(number, segment, expiredBefore)
    this.#lastWritten.append(entry, query)
    segment.sequenceMax = Math.max(segment.sequenceMax, query.sequence)
    this.isChanged = true
  }

  #fileWithRoom(segment: number, { files }: Segment, expiredBefore: number): JoinFile {
    const last = files.at(-1)
    if (last !== undefined && !last.isSealed && last.rowCount < this.#rowsMax && last.size < FILE_BYTES_MAX) {
      // A segment can be much longer than the retention, and would then consist mostly of expired entries.
      if (last.timeMin >= expiredBefore) return last
      const isLarge =
        last.size >= EARLY_END_BYTES && files.every((each) => each === last || each.timeMax < expiredBefore)
      if (!isLarge && !this.#canEndEarly(last)) return last
    }

    // Only the oldest file is dropped, so that no entry outlives its deletion.
    while (files.length > 0 && files[0].timeMax < expiredBefore) (files.shift() as JoinFile).isDropped = true
    const file = new JoinFile({ id: this.#files.nextId(), segment }, this.#files.read)
    files.push(file)
    return file
  }

  #canEndEarly(file: JoinFile): boolean {
    return file.rowCount >= this.#rowsMax * EARLY_END_SHARE
  }

  /** Seals the files that are complete, and those that only late records still reach. */
  checkpoint(): SavedLog {
    for (const { files } of this.#segments.values()) {
      for (const file of files) {
        const isIdle = this.#lastWritten !== undefined && file !== this.#lastWritten && this.#canEndEarly(file)
        if (file !== files.at(-1) || isIdle) file.seal()
      }
    }
    return { seed: this.#seed, files: this.files().map((file) => file.checkpoint()) }
  }

  /** The times and values of one record key in these segments, by time and sequence number. */
  *ofRecordKey<V>(segments: readonly number[], range: RecordKeyRange<V>): Generator<[time: number, value: V]> {
    const { recordKey, fromTime, toTime, reverse, decode } = range
    const matches = this.#find(segments, {
      hash: hashKey(recordKey, this.#seed),
      fromTime,
      toTime,
      sequence: undefined
    })
    if (matches.length > 1) {
      const direction = reverse ? -1 : 1
      matches.sort((a, b) => direction * (a.row.time - b.row.time || a.row.sequence - b.row.sequence))
    }

    let previousKey = ''
    for (const { file, row } of matches) {
      const entry = file.entry(row)
      if (entry === undefined || entry.key === previousKey || entry.key.slice(0, -SUFFIX) !== recordKey) continue
      previousKey = entry.key
      if (entry.value !== null) yield [row.time, decode(entry.value)]
    }
  }

  /** Reads one entry at a time. */
  *inAnyOrder(segment: number): Generator<Entry> {
    for (const file of [...(this.#segments.get(segment)?.files ?? [])]) {
      for (const row of file.rows()) {
        const key = file.entry(row)?.key
        const latest = key === undefined ? undefined : this.#latest(segment, key)
        if (latest?.file === file && latest.row.position === row.position && latest.value !== null)
          yield [latest.key, latest.value]
      }
    }
  }

  /** Sorts the keys of each file before the first result, and then merges the files. */
  *inKeyOrder(segment: number, range: LogRange & { readonly from?: string }): Generator<Entry> {
    const direction = range.reverse ? -1 : 1
    const cursors = (this.#segments.get(segment)?.files ?? []).map((file) => {
      const keys = readKeys(file, sortLocations(file, range))
      return { keys, key: keys.next().value }
    })

    for (;;) {
      let next: string | undefined
      for (const { key } of cursors) {
        if (key !== undefined && (next === undefined || direction * compareText(key, next) < 0)) next = key
      }
      if (next === undefined) return
      const value = this.get(segment, next)
      if (value !== undefined) yield [next, value]
      for (const cursor of cursors) {
        while (cursor.key === next) cursor.key = cursor.keys.next().value
      }
    }
  }

  #latest(segment: number, key: string): (Match & LogEntry) | undefined {
    if (intIn(key, key.length - 4) > (this.#segments.get(segment)?.sequenceMax ?? -1)) return undefined
    for (const match of this.#find([segment], this.#queryForKey(key))) {
      const entry = match.file.entry(match.row)
      if (entry?.key === key) return { ...match, ...entry }
    }
    return undefined
  }

  /** Of the matches with the same time and sequence number, the latest comes first. */
  #find(segments: readonly number[], query: Query): Match[] {
    const matches: Match[] = []
    for (const segment of segments) {
      for (const file of this.#segments.get(segment)?.files ?? []) {
        const rows = file.find(query)
        if (rows === undefined) continue
        for (const row of rows) matches.push({ file, row })
      }
    }
    return matches.length > 1 ? matches.reverse() : matches
  }

  #queryForKey(key: string): Query & { readonly sequence: number } {
    const time = longIn(key, key.length - SUFFIX)
    const hash = hashKey(key.slice(0, -SUFFIX), this.#seed)
    return { hash, fromTime: time, toTime: time, sequence: intIn(key, key.length - 4) }
  }
}

/** Returns the position and the length of each entry in key order, which needs far less memory than the keys. */
function sortLocations(file: JoinFile, range: LogRange & { readonly from?: string }): Uint32Array {
  const { fromTime, toTime, from = '', reverse } = range
  const found: { readonly key: string; readonly row: Row }[] = []
  for (const row of toTime < file.timeMin || fromTime > file.timeMax ? [] : file.rows()) {
    const key = row.time >= fromTime && row.time <= toTime ? file.entry(row)?.key : undefined
    if (key !== undefined && key >= from) found.push({ key, row })
  }
  found.sort((a, b) => (reverse ? compareText(b.key, a.key) : compareText(a.key, b.key)))
  return Uint32Array.from(found.flatMap(({ row }) => [row.position, row.length]))
}

function* readKeys(file: JoinFile, locations: Uint32Array): Generator<string | undefined, undefined> {
  for (let at = 0; at < locations.length; at += 2)
    yield file.entry({ position: locations[at], length: locations[at + 1] })?.key
}
