// Access to the cached bytes of one open file, and the regions of it that sockets send. A region keeps the descriptor
// open, because its number could otherwise be given to another file.

import * as fs from 'node:fs'
import { assert } from '@odradek/base'
import type { FileRegion, PageCache } from '../ports.ts'
import type { LinuxCalls } from './linux-calls.ts'

/**
 * How long regions can keep a closed file's descriptor open. Clients time out a request by then, and a deleted file
 * must release its disk space.
 */
export const REGION_GRACE_MS = 30_000
/** How long a page cache hit is remembered, so that one fetch queries the kernel only once. */
const CACHED_MS = 5

export class NodePageCache implements PageCache {
  readonly calls: LinuxCalls
  readonly fd: number
  /** False when the event loop must not even wait for a lock of the file, which a hanging write may hold. */
  readonly #mayBlock: boolean
  readonly #isDirectoryIdle: () => boolean
  #users = 0
  #isClosed = false
  #grace: NodeJS.Timeout | undefined
  /** The number of in-flight reads that use the descriptor on another thread. */
  #reads = 0
  readonly #cached = { start: 0, end: 0, untilMs: 0 }

  constructor(calls: LinuxCalls, fd: number, mayBlock = true, isDirectoryIdle = () => false) {
    this.#mayBlock = mayBlock
    this.#isDirectoryIdle = isDirectoryIdle
    this.calls = calls
    this.fd = fd
  }

  /** False once the descriptor must not be used. */
  get isOpen(): boolean {
    return !this.#isClosed
  }

  /** sendfile takes a lock of the file, which only an operation in progress can hold. */
  get maySendfile(): boolean {
    return this.#mayBlock || this.#isDirectoryIdle()
  }

  has(position: number, length: number): boolean {
    if (this.#isClosed) return false
    const cached = this.#cached
    const nowMs = performance.now()
    if (nowMs < cached.untilMs && position >= cached.start && position + length <= cached.end) return true
    if (!this.calls.isCached(this.fd, position, length)) return false
    cached.start = position
    cached.end = position + length
    cached.untilMs = nowMs + CACHED_MS
    return true
  }

  peek(position: number, target: Buffer): boolean {
    if (!this.has(position, target.length)) return false
    if (!this.#mayBlock) return this.calls.readAtOnce(this.fd, position, target) === target.length
    try {
      return fs.readSync(this.fd, target, 0, target.length, position) === target.length
    } catch {
      // The ordinary read that follows reports the error.
      return false
    }
  }

  lend(position: number, length: number): FileRegion | undefined {
    if (!this.has(position, length)) return undefined
    this.#users++
    return new NodeFileRegion(this, position, length)
  }

  spare(position: number, length: number): (() => void) | undefined {
    if (this.#isClosed || length === 0 || this.calls.isCached(this.fd, position, length)) return undefined
    // Disable read-ahead: prefetched pages would look like pages that a consumer is using.
    this.calls.advise(this.fd, 0, 0, 'random')
    return () => {
      if (!this.#isClosed) this.calls.advise(this.fd, position, length, 'dontNeed')
    }
  }

  /** Reads on the libuv thread pool. Calls `done` with whether `target` was filled. */
  read(position: number, target: Buffer, done: (isFilled: boolean) => void): void {
    this.#beginRead()
    fs.read(this.fd, target, 0, target.length, position, (error, bytes) => {
      this.#endRead()
      done(error === null && bytes === target.length)
    })
  }

  #beginRead(): void {
    assert(this.isOpen, 'no thread gets a descriptor that may belong to another file')
    this.#reads++
  }

  #endRead(): void {
    if (--this.#reads === 0 && this.#isClosed) fs.close(this.fd, () => {})
  }

  giveBack(): void {
    assert(this.#users > 0, 'only a region that was lent is given back')
    if (--this.#users === 0 && this.#grace !== undefined) this.#closeDescriptor()
  }

  /** Called when the file closes. Returns true if regions still need the descriptor; this class then closes it. */
  keepsDescriptor(): boolean {
    assert(this.isOpen && this.#grace === undefined, 'a file is closed once')
    if (this.#users === 0 && this.#reads === 0) {
      this.#isClosed = true
      return false
    }
    this.#grace = setTimeout(() => this.#closeDescriptor(), REGION_GRACE_MS).unref()
    if (this.#users === 0) this.#closeDescriptor()
    return true
  }

  #closeDescriptor(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    clearTimeout(this.#grace)
    if (this.#reads === 0) fs.close(this.fd, () => {})
  }
}

export class NodeFileRegion implements FileRegion {
  readonly file: NodePageCache
  readonly position: number
  readonly length: number
  #isReleased = false

  constructor(file: NodePageCache, position: number, length: number) {
    this.file = file
    this.position = position
    this.length = length
  }

  get isReadable(): boolean {
    return !this.#isReleased && this.file.isOpen
  }

  release(): void {
    if (this.#isReleased) return
    this.#isReleased = true
    this.file.giveBack()
  }
}
