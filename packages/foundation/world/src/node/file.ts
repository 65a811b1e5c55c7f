// An open file, based on node:fs. Operations are positional, so they can run on the libuv thread pool in any order. The
// descriptor is closed only after the last in-flight operation: its number can be reused immediately, and a late write
// would then go to another file.

import * as fs from 'node:fs'
import { dirname } from 'node:path'
import { createDiskError, systemErrorCode } from '../disk-error.ts'
import type { BlockingDisk, DiskError, DiskFile, FileStat, PageCache } from '../ports.ts'
import { WRITTEN } from '../written.ts'
import { nodeScheduler } from './clock.ts'
import type { LinuxCalls } from './linux-calls.ts'
import type { LoopWatch } from './loop-watch.ts'
import { NodePageCache } from './page-cache.ts'
import { realImmediate } from './real-time.ts'
import { type DiskUse, handlesFilesInLoop, LOOP_BYTES_MAX, readsInLoop, writesInLoop } from './write-placement.ts'

type Callback<T> = (error: NodeJS.ErrnoException | null, value?: T) => void

/** The largest number of buffers in one system call (IOV_MAX). */
const BUFFERS_MAX = 1024
const BEYOND_ANY_END = 2 ** 40
/** Node accepts only an int32 as length. */
const LENGTH_MAX = 1 << 30

export interface NodeFileOptions extends DiskUse {
  readonly watch?: LoopWatch
  /** Called with the duration of each write that ran on the event loop. */
  readonly onBlocked?: (path: string, durationMs: number) => void
  /** If this is absent or returns undefined, the file has no `pageCache`. */
  readonly linuxCalls?: () => LinuxCalls | undefined
  /** For a file that may not block: true while its log directory has no operation in progress. */
  readonly isDirectoryIdle?: () => boolean
}

export class NodeFile implements DiskFile {
  readonly path: string
  readonly #fd: number
  readonly #options: NodeFileOptions
  #pageCache: NodePageCache | undefined
  #inFlight = 0
  /** The end of the last byte that was read or written. */
  #usedBytes = 0
  #closing: Promise<void> | undefined
  #onIdle: (() => void) | undefined

  constructor(path: string, fd: number, options: NodeFileOptions = {}) {
    this.#options = options
    this.path = path
    this.#fd = fd
  }

  read(position: number, target: Buffer, offset: number, length: number): Promise<number> {
    this.#usedBytes = Math.max(this.#usedBytes, position + length)
    return this.#run((done) => {
      // Still complete in a later event loop iteration, so that a loop of reads cannot starve other work.
      if (this.#readCached(position, target.subarray(offset, offset + length))) realImmediate(() => done(null, length))
      else readFully(this.#fd, { position, target, offset, length }, 0, done)
    })
  }

  readCached(position: number, target: Buffer): boolean {
    if (this.#closing !== undefined || !this.#readCached(position, target)) return false
    this.#usedBytes = Math.max(this.#usedBytes, position + target.length)
    this.#options.watch?.onCompleted()
    return true
  }

  /** Fills `target` from the page cache without a thread, if that is possible without waiting. */
  #readCached(position: number, target: Buffer): boolean {
    if (!readsInLoop(target.length, this.#options)) return false
    return this.#options.linuxCalls?.()?.readAtOnce(this.#fd, position, target) === target.length
  }

  /** Bytes that the kernel does not accept at once in the event loop are written on libuv's threads. */
  write(position: number, buffers: readonly Buffer[]): Promise<void> {
    let bytes = 0
    for (const buffer of buffers) bytes += buffer.length
    this.#usedBytes = Math.max(this.#usedBytes, position + bytes)
    let written = 0
    if (this.#closing === undefined && buffers.length <= BUFFERS_MAX && writesInLoop(bytes, this.#options)) {
      try {
        written = runInLoop(this.path, this.#options, () =>
          buffers.length === 1
            ? fs.writeSync(this.#fd, buffers[0], 0, bytes, position)
            : fs.writevSync(this.#fd, buffers, position)
        )
      } catch (error) {
        return Promise.reject(withPath(error as NodeJS.ErrnoException, this.path))
      }
      if (written === bytes) return WRITTEN
    }
    return this.#run((done) => writeFully(this.#fd, dropBytes(buffers, written), position + written, done))
  }

  sync(): Promise<void> {
    return this.#run((done) => fs.fdatasync(this.#fd, done))
  }

  truncate(size: number): Promise<void> {
    return this.#run((done) => fs.ftruncate(this.#fd, size, done))
  }

  stat(): Promise<FileStat> {
    return this.#run((done) => fs.fstat(this.#fd, (error, stats) => done(error, error ? undefined : toFileStat(stats))))
  }

  pageCache(): PageCache | undefined {
    const { linuxCalls, mayBlock = true } = this.#options
    const calls = this.#closing === undefined ? linuxCalls?.() : undefined
    if (calls === undefined) return undefined
    // Network file systems have no non-blocking reads, and may contact their server even for cached pages.
    if (this.#pageCache === undefined && !mayBlock && calls.readAtOnce(this.#fd, BEYOND_ANY_END, Buffer.alloc(1)) < 0)
      return undefined
    this.#pageCache ??= new NodePageCache(calls, this.#fd, mayBlock, this.#options.isDirectoryIdle)
    return this.#pageCache
  }

  close(): Promise<void> {
    this.#closing ??= new Promise((resolve, reject) => {
      const onClosed: Callback<void> = (error) => (error ? reject(withPath(error, this.path)) : resolve())
      const close = (): void => {
        if (this.#pageCache?.keepsDescriptor() === true) resolve()
        else this.#closeDescriptor(onClosed)
      }
      if (this.#inFlight === 0) close()
      else this.#onIdle = close
    })
    return this.#closing
  }

  /** Closing a large file can be slow: it frees the blocks of a deleted file, and flushes writes to a network disk. */
  #closeDescriptor(done: Callback<void>): void {
    if (this.#usedBytes > LOOP_BYTES_MAX || !handlesFilesInLoop(this.#options)) {
      fs.close(this.#fd, done)
      return
    }
    runInLane(this.path, this.#options, () => fs.closeSync(this.#fd)).then(() => done(null), done)
  }

  #run<T>(start: (done: Callback<T>) => void): Promise<T> {
    if (this.#closing !== undefined) return Promise.reject(createDiskError('EBADF', 'the file is closed', this.path))
    return new Promise((resolve, reject) => {
      this.#inFlight++
      start((error, value) => {
        this.#inFlight--
        this.#options.watch?.onCompleted()
        if (error) reject(withPath(error, this.path))
        else resolve(value as T)
        if (this.#inFlight === 0) this.#onIdle?.()
      })
    })
  }
}

/** Runs a synchronous operation on `path` and reports its duration, so that a blocking disk is logged. */
function runInLoop<T>(path: string, { watch, onBlocked }: NodeFileOptions, operation: () => T): T {
  const beganMs = performance.now()
  const result = watch === undefined ? operation() : watch.run(operation)
  onBlocked?.(path, performance.now() - beganMs)
  return result
}

/** Like `runInLoop`, but scheduled fairly with the event loop's other work. */
export function runInLane<T>(path: string, options: NodeFileOptions, operation: () => T): Promise<T> {
  return nodeScheduler.run('disk', () => runInLoop(path, options, operation))
}

export function toFileStat(stats: fs.Stats): FileStat {
  const { size, mtimeMs, ino: inode, mode, birthtimeMs } = stats
  const isDirectory = stats.isDirectory()
  return { size, isDirectory, mtimeMs, inode, mode, birthtimeMs, isSpecial: !isDirectory && !stats.isFile() }
}

/** Adds the path to errors of a descriptor, which do not contain it. */
function withPath(error: NodeJS.ErrnoException, path: string): DiskError {
  if (error.path === undefined) {
    error.path = path
    error.message += ` '${path}'`
  }
  error.code ??= 'EIO'
  return error as DiskError
}

interface ReadRange {
  position: number
  target: Buffer
  offset: number
  length: number
}

function readFully(fd: number, range: ReadRange, doneBefore: number, done: Callback<number>): void {
  const length = Math.min(range.length - doneBefore, LENGTH_MAX)
  if (length === 0) {
    done(null, doneBefore)
    return
  }
  fs.read(fd, range.target, range.offset + doneBefore, length, range.position + doneBefore, (error, bytes) => {
    if (error) done(error, 0)
    else if (bytes === 0 || doneBefore + bytes === range.length) done(null, doneBefore + bytes)
    else readFully(fd, range, doneBefore + bytes, done)
  })
}

function writeFully(fd: number, buffers: readonly Buffer[], position: number, done: Callback<void>): void {
  const rest = buffers.length > BUFFERS_MAX ? buffers.slice(0, BUFFERS_MAX) : buffers
  const onWritten = (error: NodeJS.ErrnoException | null, bytes: number): void => {
    if (error) {
      done(error)
      return
    }
    const left = dropBytes(buffers, bytes)
    if (left.length === 0) done(null)
    else if (bytes === 0) done(createDiskError('EIO', 'the kernel wrote nothing'))
    else writeFully(fd, left, position + bytes, done)
  }
  if (rest.length === 0) done(null)
  else if (rest.length === 1) fs.write(fd, rest[0], 0, Math.min(rest[0].length, LENGTH_MAX), position, onWritten)
  else fs.writev(fd, rest as Buffer[], position, onWritten)
}

/** The rest of `buffers` after the first `bytes` bytes, without empty buffers at the front. */
function dropBytes(buffers: readonly Buffer[], bytes: number): readonly Buffer[] {
  let first = 0
  let skip = bytes
  while (first < buffers.length && skip >= buffers[first].length) skip -= buffers[first++].length
  if (first === 0 && skip === 0) return buffers
  const left = buffers.slice(first)
  if (skip > 0) left[0] = left[0].subarray(skip)
  return left
}

export const blockingDisk: BlockingDisk = {
  open(path) {
    const fd = fs.openSync(path, 'r')
    return {
      read(position, target) {
        let done = 0
        for (let bytes = -1; bytes !== 0 && done < target.length; done += bytes)
          bytes = fs.readSync(fd, target, done, target.length - done, position + done)
        return done
      },
      close: () => fs.closeSync(fd)
    }
  },

  writeDurably(path, position, buffers) {
    withDescriptor(path, fs.constants.O_RDWR | fs.constants.O_CREAT, (fd) => {
      let start = position
      for (const buffer of buffers) {
        for (let done = 0; done < buffer.length;) {
          const bytes = fs.writeSync(fd, buffer, done, buffer.length - done, start + done)
          if (bytes === 0) throw createDiskError('EIO', 'the kernel wrote nothing', path)
          done += bytes
        }
        start += buffer.length
      }
      fs.fdatasyncSync(fd)
    })
    // On Windows, the sync of the file has also flushed the journal of its folder.
    if (position === 0 && process.platform !== 'win32') withDescriptor(dirname(path), 'r', syncDirectory)
  }
}

/** Some file systems, such as shared folders, cannot sync a directory. Any other failure is rethrown. */
export function ignoreUnsupportedSync(error: unknown): void {
  if (!['EINVAL', 'EBADF', 'ENOTSUP'].includes(systemErrorCode(error) ?? '')) throw error
}

function syncDirectory(fd: number): void {
  try {
    fs.fsyncSync(fd)
  } catch (error) {
    ignoreUnsupportedSync(error)
  }
}

function withDescriptor(path: string, flags: fs.OpenMode, use: (fd: number) => void): void {
  const fd = fs.openSync(path, flags, 0o644)
  try {
    use(fd)
  } finally {
    fs.closeSync(fd)
  }
}
