// A socket as its network thread sees it. It reads ahead of the event loop by a window, like a larger buffer of the kernel, and writes
// what the event loop lends it.
import { assert, THREAD_READS } from '@odradek/base'
import type { FileRegion, Socket } from '../../ports.ts'
import type { LinuxCalls } from '../linux-calls.ts'
import { NodePageCache } from '../page-cache.ts'
import { FrameAssembler, type ReadMemory } from './frame-assembler.ts'
import {
  type Command,
  countedBytes,
  type FrameKind,
  type FrameStream,
  type Outbox,
  type ThreadEvent,
  type WritePart
} from './messages.ts'

const NO_FINDINGS: readonly number[] = []

/** Looks at a frame without its size, and never changes it. The findings reach the event loop with the frame. */
export type Inspector = (frame: Buffer, kind: FrameKind) => readonly number[]

export interface ThreadContext {
  readonly outbox: Outbox<ThreadEvent>
  readonly memory: ReadMemory
  readonly calls: LinuxCalls
  readonly inspect: Inspector
  onClosed(id: number, error: Error | undefined): void
}

export class ServedSocket {
  readonly #id: number
  readonly #socket: Socket
  readonly #thread: ThreadContext
  readonly #kind: FrameKind
  readonly #assembler: FrameAssembler
  #unconsumedBytes = 0
  #writtenBytes = 0
  #reportedBytes = 0
  #reading: 'on' | 'full' | 'stopped' | 'closed' = 'on'
  #inspects = false

  constructor(id: number, socket: Socket, thread: ThreadContext, frames: FrameStream) {
    this.#kind = frames.kind
    this.#id = id
    this.#socket = socket
    this.#thread = thread
    this.#assembler = new FrameAssembler(thread.memory, frames, (bytes, isFrame) => this.#send(bytes, isFrame))
    socket.setHandlers({
      target: () => this.#assembler.target(),
      onData: (chunk) => this.#onData(chunk),
      onDrain: () => this.#report(true),
      onEnd: () => {
        // With TLS, the last bytes may be reported at the end of this turn.
        setImmediate(() => {
          this.#assembler.flush()
          thread.outbox.send(['end', id])
        })
        return true
      },
      onClose: (error) => {
        this.#assembler.flush()
        this.#reading = 'closed'
        thread.memory.heldBytes -= this.#unconsumedBytes
        thread.onClosed(id, error)
      }
    })
  }

  onCommand(command: Command): void {
    switch (command[0]) {
      case 'write':
        this.#write(command[2], command[3])
        return
      case 'consumed':
        this.#onConsumed(command[2])
        return
      case 'inspect':
        this.#inspects = command[2]
        return
      case 'stop':
        this.#socket.pause()
        this.#assembler.flush()
        this.#reading = 'stopped'
        this.#report(true)
        this.#thread.outbox.send(['stopped', this.#id])
        return
      case 'end':
        this.#socket.end()
        return
      case 'destroy':
        this.#socket.destroy()
    }
  }

  onTick(): void {
    this.#assembler.age()
    this.#report(true)
  }

  #onData(chunk: Buffer): void {
    if (this.#reading === 'closed') return
    assert(this.#reading !== 'stopped', 'a socket that returns to the event loop reads no more')
    this.#assembler.push(chunk)
    if (this.#reading === 'full' || this.#mayRead) return
    this.#reading = 'full'
    this.#socket.pause()
    this.#thread.outbox.send(['full', this.#id])
  }

  /** A socket whose owner has all its bytes may always read, so that it never waits for another one. */
  get #mayRead(): boolean {
    return (
      this.#unconsumedBytes === 0 ||
      (this.#unconsumedBytes < THREAD_READS.socketBytesMax && this.#thread.memory.hasRoomFor(0))
    )
  }

  #send(bytes: Buffer<ArrayBuffer>, isFrame: boolean): void {
    const { outbox, memory, inspect } = this.#thread
    const { buffer, length } = bytes
    assert(bytes.byteOffset === 0, 'transferred bytes begin at the start of their memory')
    this.#unconsumedBytes += countedBytes(length)
    memory.heldBytes += countedBytes(length)
    if (!isFrame) {
      outbox.send(['bytes', this.#id, buffer, length], buffer)
      return
    }
    const beganMs = performance.now()
    const findings = this.#inspects ? inspect(bytes.subarray(4), this.#kind) : NO_FINDINGS
    outbox.send(['frame', this.#id, buffer, length, findings, performance.now() - beganMs], buffer)
  }

  #onConsumed(bytes: number): void {
    assert(bytes <= this.#unconsumedBytes, 'the owner receives only bytes that the thread has read')
    this.#unconsumedBytes -= bytes
    this.#thread.memory.heldBytes -= bytes
    if (this.#reading !== 'full' || !this.#mayRead) return
    this.#reading = 'on'
    this.#socket.resume()
  }

  #write(parts: readonly WritePart[], isAwaited: boolean): void {
    const { calls } = this.#thread
    // The descriptor of a file belongs to the event loop: this view of it is never closed.
    const chunks = parts.map((part): Buffer | FileRegion =>
      part.length === 2 ? calls.bytesAt(part[0], part[1]) : new NodePageCache(calls, part[0]).region(part[1], part[2])
    )
    for (const chunk of chunks) this.#writtenBytes += chunk.length
    if (this.#socket.write(chunks)) this.#report(isAwaited || this.#reading === 'stopped')
  }

  #report(isUrgent: boolean): void {
    const { outbox } = this.#thread
    const takenBytes = this.#writtenBytes - this.#socket.bufferedBytes
    if (takenBytes <= this.#reportedBytes) return
    this.#reportedBytes = takenBytes
    outbox.sendLater(['taken', this.#id, takenBytes])
    if (isUrgent) outbox.hurry()
  }
}
