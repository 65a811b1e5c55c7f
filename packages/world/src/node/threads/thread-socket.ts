// A socket of a network thread, as the event loop sees it. Its owner notices no difference: data waits here while it is paused, and
// `bufferedBytes` includes all that the thread has not reported as taken. Until that report, or that of the close, this object keeps the
// lent memory alive and the lent files open.
import { assert } from '@odradek/base'
import type { FileRegion, Inspection, Socket, SocketHandlers } from '../../ports.ts'
import type { NodeFileRegion } from '../page-cache.ts'
import { isRegion } from '../region-sender.ts'
import { type Addresses, HIGH_WATER_MARK } from '../socket.ts'
import { countedBytes, type DataEvent, type ThreadEvent, type WritePart } from './messages.ts'
import type { NetworkThread } from './network-thread.ts'

/** Smaller buffers are joined, because each part costs the thread a microsecond. */
const ALONE_BYTES_MIN = 16 * 1024
/** The thread stops inspecting when the owner has not asked about this many frames. */
const UNASKED_FRAMES_MAX = 8

/** A frame that the owner of a socket has received and not recycled yet. */
export interface KeptFrame extends Inspection {
  readonly socket: ThreadSocket
}

interface Loan {
  /** The value of `#writtenBytes` after this write. */
  endBytes: number
  readonly buffers: Buffer[]
  readonly releases: (() => void)[]
}

export class ThreadSocket implements Socket {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly localAddress: string
  readonly localPort: number
  peerCertificate?: Buffer
  readonly id: number
  readonly thread: NetworkThread
  /** Called when the handshake of a socket with TLS has succeeded. */
  onSecured: (() => void) | undefined
  onRefused: ((address: string, reason: string) => void) | undefined
  /** Set for a socket that can return to the event loop. After the call, this object is out of use. */
  onLeft: (() => void) | undefined
  /** The last time at which its traffic was worth a thread. */
  heavyAtMs = performance.now()
  #handlers: SocketHandlers | undefined
  readonly #inbox: ThreadEvent[] = []
  readonly #loans: Loan[] = []
  #writtenBytes = 0
  #takenBytes = 0
  #needsDrain = false
  #isPaused = false
  #isThreadWaiting = false
  #unaskedFrames = UNASKED_FRAMES_MAX + 1
  /** `leaving`: the thread was told to stop reading. `stopped`: the owner has all that it has read. `ending`: one side has ended. */
  #state: 'open' | 'leaving' | 'stopped' | 'ending' | 'closed' = 'open'
  #isWritable = true
  /** Set when the thread has closed the socket, while the owner still gets the data from before. */
  #closed: { readonly error: Error | undefined } | undefined

  constructor(thread: NetworkThread, id: number, addresses: Addresses) {
    this.thread = thread
    this.id = id
    this.remoteAddress = addresses.remoteAddress
    this.remotePort = addresses.remotePort
    this.localAddress = addresses.localAddress
    this.localPort = addresses.localPort
  }

  get bufferedBytes(): number {
    return this.#writtenBytes - this.#takenBytes
  }

  setHandlers(handlers: SocketHandlers): void {
    this.#handlers = handlers
    process.nextTick(this.#deliver)
  }

  write(chunks: readonly (Buffer | FileRegion)[]): boolean {
    if (this.#closed !== undefined) this.destroy(this.#closed.error)
    else if (chunks.some((chunk) => isRegion(chunk) && !chunk.isReadable)) this.#onFileClosed()
    if (!this.#isWritable) return false
    const loan: Loan = { endBytes: 0, buffers: [], releases: [] }
    const parts = joinSmall(chunks).map((chunk) => this.#lend(chunk, loan))
    loan.endBytes = this.#writtenBytes
    this.#loans.push(loan)
    const hasRoom = this.bufferedBytes < HIGH_WATER_MARK
    this.#needsDrain ||= !hasRoom
    this.thread.outbox.send(['write', this.id, parts, this.#needsDrain])
    return hasRoom
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    if (this.#inbox.length > 0) process.nextTick(this.#deliver)
  }

  end(): void {
    if (this.#closed !== undefined) this.destroy(this.#closed.error)
    if (!this.#isWritable) return
    this.#isWritable = false
    // A thread that has stopped reading would never see the end of the peer; the owner's timer closes the socket then.
    this.#state = 'ending'
    this.thread.outbox.send(['end', this.id])
  }

  destroy(error?: Error): void {
    if (this.#state === 'closed') return
    this.#giveUp()
    setImmediate(() => this.#handlers?.onClose(error))
  }

  recycle(frame: Buffer): boolean {
    return this.thread.threads.recycle(frame)
  }

  /** Begins the return to the event loop, if that is possible now. */
  leave(): void {
    if (this.onLeft === undefined || this.#state !== 'open' || this.bufferedBytes > 0) return
    this.#state = 'leaving'
    this.thread.outbox.send(['stop', this.id])
  }

  /** The owner has a use for inspections. */
  onAsked(): void {
    if (this.#unaskedFrames > UNASKED_FRAMES_MAX) this.thread.outbox.sendLater(['inspect', this.id, true])
    this.#unaskedFrames = 0
  }

  onEvent(event: ThreadEvent): void {
    if (event[0] === 'taken') this.#onTaken(event[2])
    else if (event[0] === 'closed') this.#onClosed(event)
    else if (event[0] === 'refused') this.onRefused?.(event[2], event[3])
    else if (this.#state === 'closed') return
    else if (event[0] === 'secured') {
      this.peerCertificate = event[2] && Buffer.from(event[2])
      this.onSecured?.()
    } else if (event[0] === 'full') {
      this.#isThreadWaiting = this.#inbox.length > 0
      this.thread.outbox.hurry()
    } else {
      this.#inbox.push(event)
      this.#deliver()
    }
  }

  #lend(chunk: Buffer | NodeFileRegion, loan: Loan): WritePart {
    assert(this.#closed === undefined, 'nothing is lent after the last report of the thread')
    this.#writtenBytes += chunk.length
    if (!isRegion(chunk)) {
      loan.buffers.push(chunk)
      return [this.thread.calls.addressOf(chunk), chunk.length]
    }
    loan.releases.push(
      chunk.file.pin(() => this.#onFileClosed()),
      () => chunk.release()
    )
    return [chunk.file.fd, chunk.position, chunk.length]
  }

  #onFileClosed(): void {
    this.destroy(new Error('a file could not be read while it was sent'))
  }

  #endLoans(takenBytes: number): void {
    while (this.#loans.length > 0 && this.#loans[0].endBytes <= takenBytes)
      for (const release of (this.#loans.shift() as Loan).releases) release()
  }

  #onTaken(takenBytes: number): void {
    assert(takenBytes > this.#takenBytes && takenBytes <= this.#writtenBytes, 'a thread takes each lent byte once')
    this.#takenBytes = takenBytes
    this.#endLoans(takenBytes)
    if (this.#needsDrain && this.bufferedBytes < HIGH_WATER_MARK && this.#state !== 'closed') {
      this.#needsDrain = false
      this.#handlers?.onDrain()
    }
    this.#leaveIfDone()
  }

  /** As with a socket of the event loop, received data comes first, unless a write has failed. */
  #onClosed(event: ThreadEvent & { 0: 'closed' }): void {
    this.#endLoans(Number.POSITIVE_INFINITY)
    if (this.#state === 'closed') return
    const error = event[2] && Object.assign(new Error(event[2].message), { code: event[2].code })
    this.#closed = { error }
    if (this.#inbox.length === 0 || this.bufferedBytes > 0) this.destroy(error)
    else this.#inbox.push(event)
  }

  readonly #deliver = (): void => {
    while (!this.#isPaused && this.#handlers !== undefined && this.#inbox.length > 0) {
      const event = this.#inbox.shift() as ThreadEvent
      if (event[0] === 'bytes' || event[0] === 'frame') this.#deliverData(event, this.#handlers)
      else if (event[0] === 'closed') this.destroy(this.#closed?.error)
      else if (event[0] === 'end') {
        this.#state = 'ending'
        if (this.#handlers.onEnd() !== true) this.end()
      } else if (this.#state === 'leaving') {
        this.#state = 'stopped'
        this.#leaveIfDone()
      }
    }
  }

  #deliverData(event: DataEvent, handlers: SocketHandlers): void {
    const { outbox, threads } = this.thread
    const bytes = Buffer.from(event[2], 0, event[3])
    outbox.sendLater(['consumed', this.id, countedBytes(bytes.length)])
    if (this.#isThreadWaiting) outbox.hurry()
    this.#isThreadWaiting &&= this.#inbox.length > 0
    if (event[0] === 'bytes' || handlers.onFrame === undefined) {
      handlers.onData(bytes)
      if (handlers.target !== undefined) this.thread.giveBack(event[2])
      return
    }
    if (this.#unaskedFrames++ === UNASKED_FRAMES_MAX) outbox.sendLater(['inspect', this.id, false])
    threads.keptFrames.set(event[2], { socket: this, findings: event[4], durationMs: event[5] })
    handlers.onFrame(bytes)
  }

  #leaveIfDone(): void {
    if (this.#state !== 'stopped' || this.bufferedBytes > 0) return
    assert(
      this.#loans.every(({ buffers }) => buffers.length === 0),
      'a socket returns with no memory on loan'
    )
    this.#giveUp()
    this.onLeft?.()
  }

  #giveUp(): void {
    this.#state = 'closed'
    this.#isWritable = false
    this.#inbox.length = 0
    this.thread.outbox.send(['destroy', this.id])
  }
}

function joinSmall(chunks: readonly (Buffer | FileRegion)[]): (Buffer | NodeFileRegion)[] {
  const joined: (Buffer | NodeFileRegion)[] = []
  const small: Buffer[] = []
  for (const chunk of chunks as readonly (Buffer | NodeFileRegion)[]) {
    if (isRegion(chunk) || chunk.length >= ALONE_BYTES_MIN) {
      if (small.length > 0) joined.push(Buffer.concat(small.splice(0)))
      joined.push(chunk)
    } else if (chunk.length > 0) small.push(chunk)
  }
  if (small.length > 0) joined.push(Buffer.concat(small))
  return joined
}
