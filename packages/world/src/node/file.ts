// An open file over node:fs. Operations run on libuv's threads, positional, so that they need no order among themselves.
// The descriptor is closed only after the last operation in flight: its number may be reused for another file at once,
// and a late write would go there.

import * as fs from 'node:fs'
import { createDiskError } from '../disk-error.ts'
import type { DiskError, DiskFile, FileStat, PageCache } from '../ports.ts'
import type { LinuxCalls } from './linux-calls.ts'
import type { LoopWatch } from './loop-watch.ts'
import { type LoopWrites, loopWrites as sharedLoopWrites } from './loop-writes.ts'
import { NodePageCache } from './page-cache.ts'

type Callback<T> = (error: NodeJS.ErrnoException | null, value?: T) => void

/** The largest number of buffers in one system call (IOV_MAX). */
const BUFFERS_MAX = 1024
/** Writes up to this size are synchronous, larger ones when {@link LoopWrites} allows it. */
export const SMALL_BYTES_MAX = 64 * 1024
const BEYOND_ANY_END = 2 ** 40
const WRITTEN = Promise.resolve()
/** Node accepts only an int32 as length. */
const LENGTH_MAX = 1 << 30

export interface NodeFileOptions {
  /** False keeps small writes out of the event loop. */
  readonly mayBlock?: boolean
  /** Keeps small writes out of the event loop while the node is quiet. */
  readonly watch?: LoopWatch
  /** Gets the duration of each write in the event loop. */
  readonly onBlocked?: (path: string, durationMs: number) => void
  readonly loopWrites?: LoopWrites
  /** Without it, or when it returns nothing, the file has no `pageCache`. */
  readonly linuxCalls?: () => LinuxCalls | undefined
}

export class NodeFile implements DiskFile {
  readonly path: string
  readonly #fd: number
  readonly #mayBlock: boolean
  readonly #watch: LoopWatch | undefined
  readonly #onBlocked: NodeFileOptions['onBlocked']
  readonly #linuxCalls: NodeFileOptions['linuxCalls']
  readonly #loopWrites: LoopWrites
  #pageCache: NodePageCache | undefined
  #inFlight = 0
  #closing: Promise<void> | undefined
  #onIdle: (() => void) | undefined

  constructor(
    path: string,
    fd: number,
    { mayBlock = true, watch, onBlocked, linuxCalls, loopWrites }: NodeFileOptions = {}
  ) {
    this.#loopWrites = loopWrites ?? sharedLoopWrites
    this.#linuxCalls = linuxCalls
    this.#mayBlock = mayBlock
    this.#watch = watch
    this.#onBlocked = onBlocked
    this.path = path
    this.#fd = fd
  }

  read(position: number, target: Buffer, offset: number, length: number): Promise<number> {
    return this.#run((done) => readFully(this.#fd, { position, target, offset, length }, 0, done))
  }

  /**
   * A write is a copy into the page cache. In the event loop it takes microseconds and avoids two thread switches. Bytes that the
   * kernel does not accept at once are written on libuv's threads.
   */
  write(position: number, buffers: readonly Buffer[]): Promise<void> {
    let left = buffers
    let done = 0
    const beganMs = performance.now()
    if (this.#writesInLoop(buffers, beganMs)) {
      try {
        const write = (): number =>
          buffers.length === 1
            ? fs.writeSync(this.#fd, buffers[0], 0, buffers[0].length, position)
            : fs.writevSync(this.#fd, buffers, position)
        done = this.#watch === undefined ? write() : this.#watch.run(write)
      } catch (error) {
        return Promise.reject(withPath(error as NodeJS.ErrnoException, this.path))
      }
      const nowMs = performance.now()
      this.#loopWrites.onWritten('loop', nowMs - beganMs, nowMs)
      this.#onBlocked?.(this.path, nowMs - beganMs)
      left = dropBytes(buffers, done)
      if (left.length === 0) return WRITTEN
    }
    return this.#run((whenDone) =>
      writeFully(this.#fd, left, position + done, (error) => {
        const nowMs = performance.now()
        this.#loopWrites.onWritten('thread', nowMs - beganMs, nowMs)
        whenDone(error)
      })
    )
  }

  #writesInLoop(buffers: readonly Buffer[], nowMs: number): boolean {
    if (!this.#mayBlock || this.#closing !== undefined || buffers.length > BUFFERS_MAX) return false
    if (this.#watch?.isBusy === false) return false
    let bytes = 0
    for (const buffer of buffers) bytes += buffer.length
    return bytes <= SMALL_BYTES_MAX || this.#loopWrites.allows(bytes, nowMs)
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
    const calls = this.#closing === undefined ? this.#linuxCalls?.() : undefined
    if (calls === undefined) return undefined
    // Network file systems cannot read without waiting, and may ask their server even for cached pages.
    if (
      this.#pageCache === undefined &&
      !this.#mayBlock &&
      calls.readAtOnce(this.#fd, BEYOND_ANY_END, Buffer.alloc(1)) < 0
    )
      return undefined
    this.#pageCache ??= new NodePageCache(calls, this.#fd, this.#mayBlock)
    return this.#pageCache
  }

  close(): Promise<void> {
    this.#closing ??= new Promise((resolve, reject) => {
      const close = (): void => {
        if (this.#pageCache?.keepsDescriptor() === true) resolve()
        else fs.close(this.#fd, (error) => (error ? reject(withPath(error, this.path)) : resolve()))
      }
      if (this.#inFlight === 0) close()
      else this.#onIdle = close
    })
    return this.#closing
  }

  #run<T>(start: (done: Callback<T>) => void): Promise<T> {
    if (this.#closing !== undefined) return Promise.reject(createDiskError('EBADF', 'the file is closed', this.path))
    return new Promise((resolve, reject) => {
      this.#inFlight++
      start((error, value) => {
        this.#inFlight--
        this.#watch?.onCompleted()
        if (error) reject(withPath(error, this.path))
        else resolve(value as T)
        if (this.#inFlight === 0) this.#onIdle?.()
      })
    })
  }
}

export function toFileStat(stats: fs.Stats): FileStat {
  return { size: stats.size, isDirectory: stats.isDirectory(), mtimeMs: stats.mtimeMs }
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
