// Writes the appended bytes of one log to its file. Everything appended in one turn of the event loop, or while another
// write is running, becomes one vectored positional write. Each log has one write in flight, so that the file is always
// a prefix of the appended data. A failed write is never retried: the owner decides which records are lost.

import { atEndOfTurn, type Timers, WRITTEN } from '@odradek/world'
import type { Segment } from '../segment/segment.ts'
import type { RecordsLoan } from './records-loan.ts'
import { addBuffer } from './tail-cache.ts'

interface Chunk {
  segment: Segment
  position: number
  buffers: Buffer[]
  loans: RecordsLoan[]
  bytes: number
  endOffset: number
}

export interface WriterOwner {
  /** Called before the write that creates the segment's file; the write waits for the promise. */
  beforeFirstWrite(segment: Segment): Promise<void> | undefined
  /** All appended bytes below `endOffset` are in the file. */
  onChunkWritten(endOffset: number): void
  onWriteFailed(error: unknown): void
}

export class LogWriter {
  readonly #timers: Timers
  /** Changes when a log takes over the files of another one. */
  owner: WriterOwner
  #queue: Chunk[] = []
  #isScheduled = false
  #isPaused = false
  #inFlight: Promise<void> | undefined
  #isStopped = false
  #stopError: unknown
  #waiters: { offset: number; resolve: () => void; reject: (error: unknown) => void }[] = []
  #writtenOffset: number

  constructor(timers: Timers, owner: WriterOwner, writtenOffset: number) {
    this.#timers = timers
    this.owner = owner
    this.#writtenOffset = writtenOffset
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /** `loan` is held until `buffer` is written. */
  enqueue(segment: Segment, position: number, buffer: Buffer, endOffset: number, loan?: RecordsLoan): void {
    loan?.hold()
    const last = this.#queue.length === 0 ? undefined : this.#queue[this.#queue.length - 1]
    if (last !== undefined && last.segment === segment) {
      addBuffer(last.buffers, buffer)
      last.bytes += buffer.length
      last.endOffset = endOffset
      if (loan !== undefined) last.loans.push(loan)
    } else {
      const loans = loan === undefined ? [] : [loan]
      this.#queue.push({ segment, position, buffers: [buffer], loans, bytes: buffer.length, endOffset })
    }
    if (this.#inFlight === undefined && !this.#isScheduled) {
      this.#isScheduled = true
      atEndOfTurn(this.#timers, this.#onTurn)
    }
  }

  /** Resolves when everything below `offset` is in the file; rejects when it will not be. */
  whenWritten(offset: number): Promise<void> {
    if (offset <= this.#writtenOffset) return Promise.resolve()
    if (this.#isStopped) return Promise.reject(this.#stopError)
    return new Promise((resolve, reject) => this.#waiters.push({ offset, resolve, reject }))
  }

  /** Runs `work` between two writes; new appends wait for it. */
  async between(work: () => Promise<void>): Promise<void> {
    this.#isPaused = true
    try {
      await this.#inFlight?.catch(() => undefined)
      await work()
    } finally {
      this.#isPaused = false
      if (!this.#isScheduled) this.#writeNext()
    }
  }

  /** Drops queued data after the write in flight has ended. */
  async stop(error: unknown): Promise<void> {
    this.#isStopped = true
    this.#stopError = error
    this.#queue = []
    await this.#inFlight?.catch(() => undefined)
    const waiters = this.#waiters
    this.#waiters = []
    for (const waiter of waiters) waiter.reject(error)
  }

  /** Continues after `stop`, from `writtenOffset`. */
  restart(writtenOffset: number): void {
    this.#isStopped = false
    this.#writtenOffset = writtenOffset
  }

  readonly #onTurn = (): void => this.#writeNext({ mayReportNow: true })

  /** Only a step of its own may report to the owner synchronously. Otherwise reports would nest, and change their order. */
  #writeNext({ mayReportNow = false } = {}): void {
    this.#isScheduled = false
    if (this.#isPaused || this.#isStopped || this.#inFlight !== undefined) return
    const chunk = this.#queue.shift()
    if (chunk === undefined) return

    const { segment, position, buffers } = chunk
    const ready = segment.file.isCreated ? undefined : this.owner.beforeFirstWrite(segment)
    const written = ready?.then(() => segment.file.write(position, buffers)) ?? segment.file.write(position, buffers)
    if (written === WRITTEN && mayReportNow) {
      this.#onWritten(chunk)
      return
    }
    this.#inFlight = written.then(
      () => this.#onWritten(chunk),
      (error: unknown) => {
        this.#inFlight = undefined
        this.owner.onWriteFailed(error)
      }
    )
  }

  #onWritten(chunk: Chunk): void {
    this.#inFlight = undefined
    chunk.segment.writtenSize = chunk.position + chunk.bytes
    this.#writtenOffset = chunk.endOffset
    for (const loan of chunk.loans) loan.release()

    if (this.#queue.length > 0 && !this.#isStopped) this.#writeNext()
    this.owner.onChunkWritten(chunk.endOffset)
    this.#wake()
  }

  #wake(): void {
    if (this.#waiters.length === 0) return
    const ready = this.#waiters.filter((waiter) => waiter.offset <= this.#writtenOffset)
    this.#waiters = this.#waiters.filter((waiter) => waiter.offset > this.#writtenOffset)
    for (const waiter of ready) waiter.resolve()
  }
}
