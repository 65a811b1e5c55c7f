// Writes buffers and file regions to one socket, in order. A region is sent with sendfile(2) while node:net has nothing
// queued. Node cannot report when a full socket becomes writable, so the sender then issues a small ordinary write and
// resumes in its callback.

import type * as net from 'node:net'
import type { FileRegion } from '../ports.ts'
import { NodeFileRegion } from './page-cache.ts'
import { type Sender, sendBuffers } from './tuning/send-buffers.ts'

/** A write of this size rarely fits into a socket that has just been full. */
const PROBE_BYTES = 16 * 1024
/** The size of a read for bytes that cannot go by sendfile. */
const COPIED_BYTES = 256 * 1024
/** Keeps one call short, and the check of the page cache close to the use. */
const SEND_BYTES_MAX = 4 * 1024 * 1024

export function isRegion(chunk: Buffer | FileRegion): chunk is NodeFileRegion {
  return chunk instanceof NodeFileRegion
}

interface Owner extends Sender {
  readonly isTuned: boolean
}

/** Runs until the kernel has accepted all chunks, and then calls `onDone` in a later tick. */
export class RegionSender {
  /** The bytes that were not given to node:net or the kernel yet. */
  queuedBytes = 0
  readonly #socket: net.Socket
  readonly #owner: Owner
  readonly #onDone: () => void
  #chunks: (Buffer | FileRegion)[] = []
  #next = 0
  /** The number of bytes of the current chunk that have been sent. */
  #sent = 0
  #copy: Buffer | undefined
  #state: 'sending' | 'reading' | 'done' = 'sending'

  constructor(socket: net.Socket, owner: Owner, onDone: () => void) {
    this.#socket = socket
    this.#owner = owner
    this.#onDone = onDone
    // Earlier writes have no callback.
    if (socket.writableLength > 0) socket.write(Buffer.alloc(0), this.#continue)
  }

  write(chunks: readonly (Buffer | FileRegion)[]): void {
    this.#chunks.splice(0, this.#next)
    this.#next = 0
    for (const chunk of chunks) {
      this.#chunks.push(chunk)
      this.queuedBytes += chunk.length
    }
    this.#send()
    process.nextTick(this.#continue)
  }

  /** Discards unsent chunks after the socket has closed. */
  abandon(): void {
    for (const chunk of this.#chunks) {
      if (isRegion(chunk)) chunk.release()
    }
    this.#chunks = []
    this.queuedBytes = 0
    this.#state = 'done'
  }

  readonly #continue = (): void => {
    this.#send()
    if (this.#state !== 'sending' || this.#next < this.#chunks.length || this.#socket.writableLength > 0) return
    this.#state = 'done'
    this.#onDone()
  }

  #send(): void {
    const socket = this.#socket
    while (this.#state === 'sending' && this.#next < this.#chunks.length && socket.writable) {
      const chunk = this.#chunks[this.#next]
      if (!isRegion(chunk)) this.#writeBuffers()
      else if (socket.writableLength > 0) return
      else this.#sendPart(chunk)
    }
  }

  #writeBuffers(): void {
    this.#socket.cork()
    while (this.#next < this.#chunks.length && !isRegion(this.#chunks[this.#next])) {
      const buffer = this.#chunks[this.#next++] as Buffer
      this.queuedBytes -= buffer.length
      const sent = this.#sendAsHead(buffer)
      if (sent === 0 || sent < buffer.length) this.#socket.write(buffer.subarray(sent), this.#continue)
    }
    this.#socket.uncork()
  }

  /** Lets the bytes before a region share its first packet. Returns the number of bytes that the kernel accepted. */
  #sendAsHead(buffer: Buffer): number {
    const following = this.#chunks.at(this.#next)
    if (following === undefined || !isRegion(following) || following.length === 0) return 0
    return this.#socket.writableLength > 0 ? 0 : following.file.calls.sendMore(this.#owner.descriptor, buffer)
  }

  #sendPart(region: NodeFileRegion): void {
    const { file } = region
    const { descriptor } = this.#owner
    if (!region.isReadable || descriptor < 0) {
      this.#fail()
      return
    }
    const position = region.position + this.#sent
    const length = Math.min(region.length - this.#sent, SEND_BYTES_MAX)
    if (!file.maySendfile) {
      // The socket has nothing queued, so it is done with the last copy.
      this.#copy ??= Buffer.allocUnsafeSlow(COPIED_BYTES)
      this.#copyPart(region, this.#copy.subarray(0, length))
      return
    }
    if (!file.has(position, length)) {
      this.#readPart(region, Math.min(length, COPIED_BYTES))
      return
    }
    const sent = file.calls.sendfile(descriptor, file.fd, position, length)
    this.#advance(region, sent)
    if (sent === length || (this.#owner.isTuned && sendBuffers.enlarge(this.#owner, file.calls))) return
    this.#copyPart(region, Buffer.allocUnsafeSlow(Math.min(length - sent, PROBE_BYTES)))
  }

  #copyPart(region: NodeFileRegion, part: Buffer): void {
    if (region.file.peek(region.position + this.#sent, part)) this.#writePart(region, part)
    else this.#readPart(region, part.length)
  }

  #readPart(region: NodeFileRegion, length: number): void {
    const part = Buffer.allocUnsafeSlow(length)
    this.#state = 'reading'
    region.file.read(region.position + this.#sent, part, (isFilled) => {
      if (this.#state !== 'reading') return
      this.#state = 'sending'
      if (isFilled && this.#socket.writable) this.#writePart(region, part)
      else this.#fail()
    })
  }

  #writePart(region: NodeFileRegion, part: Buffer): void {
    this.#advance(region, part.length)
    this.#socket.write(part, this.#continue)
  }

  #advance(region: NodeFileRegion, bytes: number): void {
    this.queuedBytes -= bytes
    this.#sent += bytes
    if (this.#sent < region.length) return
    region.release()
    this.#sent = 0
    this.#next++
  }

  /** The response's size has already been sent, so closing the connection is the only way to signal the failure. */
  #fail(): void {
    this.abandon()
    this.#socket.destroy(new Error('a file could not be read while it was sent'))
  }
}
