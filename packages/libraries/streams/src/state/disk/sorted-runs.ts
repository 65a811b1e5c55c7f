// An external merge sort for the changes of one map. Each batch of changes becomes a sorted run in a temporary file,
// and the merge returns the last change of each key in key order. The file is never synced or reopened.
// Runs and batches have the entry format of change-list.ts.
import { assert, Heap } from '@odradek/base'
import type { World } from '@odradek/world'
import { ENTRY_HEADER_BYTES, entryEnd, entryKey } from '../change-list.ts'

type File = Awaited<ReturnType<World['disk']['open']>>

interface Run {
  readonly start: number
  readonly end: number
}

/** A merge needs `mergeWidth * readBytes + batchBytes` of memory. `batchEntries` limits how long it blocks. */
const LIMITS = { mergeWidth: 1024, readBytes: 32_768, batchBytes: 2_000_000, batchEntries: 16_384 }

export class SortedRuns {
  readonly #disk: World['disk']
  readonly #path: string
  readonly #limits: typeof LIMITS
  /** The oldest first. */
  readonly #runs: Run[] = []
  #file: File | undefined
  /** The size of the file. */
  bytes = 0

  constructor(disk: World['disk'], path: string, limits = LIMITS) {
    this.#disk = disk
    this.#path = path
    this.#limits = limits
  }

  /** `changes` is a result of `sortChanges`. */
  async add(changes: Buffer): Promise<void> {
    if (changes.length === 0) return
    const start = this.bytes
    await this.#append(changes)
    this.#runs.push({ start, end: this.bytes })
  }

  /** A batch is valid until the next one is requested. */
  async *merge(signal: AbortSignal): AsyncGenerator<Buffer> {
    const runs = this.#runs
    const { mergeWidth } = this.#limits

    // Combine just enough neighbouring runs for the final pass to read all of them at once.
    for (let at = 0; runs.length > mergeWidth; at = (at + 1) % (runs.length - 1)) {
      const group = runs.slice(at, at + Math.min(mergeWidth, runs.length - mergeWidth + 1))
      const start = this.bytes
      for await (const batch of this.#mergeRuns(group, signal)) await this.#append(batch)
      runs.splice(at, group.length, { start, end: this.bytes })
    }
    yield* this.#mergeRuns(runs, signal)
  }

  async delete(): Promise<void> {
    const file = this.#file
    if (file === undefined) return
    this.#file = undefined
    await file.close()
    await this.#disk.removeTree(this.#path)
  }

  async #append(bytes: Buffer): Promise<void> {
    this.#file ??= await this.#disk.open(this.#path, 'create')
    await this.#file.write(this.bytes, [bytes])
    this.bytes += bytes.length
  }

  async *#mergeRuns(runs: readonly Run[], signal: AbortSignal): AsyncGenerator<Buffer> {
    const { readBytes, batchBytes, batchEntries } = this.#limits
    // Among equal keys the newest run comes first.
    const heap = new Heap<RunReader>((a, b) => (a.key < b.key ? -1 : a.key === b.key ? b.index - a.index : 1))
    for (const [index, run] of runs.entries()) {
      const reader = new RunReader(this.#file as File, run, { index, readBytes })
      if (await reader.fill()) heap.add(reader)
    }

    let batch = Buffer.allocUnsafeSlow(batchBytes)
    let [length, count] = [0, 0]
    let lastKey: string | undefined
    for (let reader = heap.take(); reader !== undefined; reader = heap.take()) {
      if (reader.key !== lastKey) {
        if (length + reader.entryBytes > batch.length || count === batchEntries) {
          signal.throwIfAborted()
          yield batch.subarray(0, length)
          if (reader.entryBytes > batch.length) batch = Buffer.allocUnsafeSlow(reader.entryBytes)
          length = 0
          count = 0
        }
        if (!reader.copyEntry(batch, length)) await reader.readEntry(batch, length)
        length += reader.entryBytes
        count++
        lastKey = reader.key
      }
      if (reader.next() || (await reader.fill())) heap.add(reader)
    }
    if (length > 0) yield batch.subarray(0, length)
  }
}

/**
 * A cursor over one run. Only the current entry's key has to be buffered, so large values do not increase the memory
 * per run.
 */
class RunReader {
  readonly index: number
  key = ''
  entryBytes = 0
  readonly #file: File
  readonly #runEnd: number
  #buffer: Buffer
  /** The file position of the buffer. */
  #position: number
  #length = 0
  /** The offset of the current entry from the start of the buffer. */
  #at = 0

  constructor(file: File, run: Run, { index, readBytes }: { readonly index: number; readonly readBytes: number }) {
    this.index = index
    this.#file = file
    this.#position = run.start
    this.#runEnd = run.end
    this.#buffer = Buffer.allocUnsafeSlow(readBytes)
  }

  /** Moves to the next entry. Returns false if `fill` has to read it. */
  next(): boolean {
    this.#at += this.entryBytes
    return this.#parse()
  }

  /** Returns false at the end of the run. */
  async fill(): Promise<boolean> {
    this.#position += this.#at
    this.#at = 0
    if (this.#position === this.#runEnd) return false

    for (;;) {
      this.#length = Math.min(this.#buffer.length, this.#runEnd - this.#position)
      await this.#read(this.#buffer.subarray(0, this.#length))
      if (this.#parse()) return true
      assert(this.#length === this.#buffer.length, 'a run ends with a complete entry')
      this.#buffer = Buffer.allocUnsafeSlow(2 * this.#length)
    }
  }

  /** Returns false if the value is not buffered completely, so that `readEntry` is needed. */
  copyEntry(target: Buffer, offset: number): boolean {
    const end = this.#at + this.entryBytes
    if (end > this.#length) return false
    this.#buffer.copy(target, offset, this.#at, end)
    return true
  }

  async readEntry(target: Buffer, offset: number): Promise<void> {
    if (this.entryBytes > this.#buffer.length) return this.#read(target.subarray(offset, offset + this.entryBytes))
    await this.fill()
    this.copyEntry(target, offset)
  }

  async #read(target: Buffer): Promise<void> {
    const length = await this.#file.read(this.#position + this.#at, target, 0, target.length)
    assert(length === target.length, 'the temporary file has all its runs')
  }

  #parse(): boolean {
    const keyStart = this.#at + ENTRY_HEADER_BYTES
    if (keyStart > this.#length || keyStart + this.#buffer.readInt32LE(this.#at) > this.#length) return false
    this.key = entryKey(this.#buffer, this.#at)
    this.entryBytes = entryEnd(this.#buffer, this.#at) - this.#at
    return true
  }
}

/** Returns the last change of each key, in key order. Yields after each change. */
export function* sortChanges(changes: Buffer): Generator<unknown, Buffer> {
  const starts = new Map<string, number>()
  for (let at = 0; at < changes.length; at = entryEnd(changes, at)) yield starts.set(entryKey(changes, at), at)

  const sorted = Buffer.allocUnsafeSlow(changes.length)
  let length = 0
  for (const key of [...starts.keys()].sort()) {
    const start = starts.get(key) as number
    length += changes.copy(sorted, length, start, entryEnd(changes, start))
    yield
  }
  return sorted.subarray(0, length)
}
