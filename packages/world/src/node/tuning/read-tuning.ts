// Applies the low-water marks and the read turns to one accepted socket.
import { nodeClock, realTimers } from '../clock.ts'
import { type LinuxCalls, loadLinuxCalls } from '../linux-calls.ts'
import { LowWaterMarks, type MarkedSocket } from './low-water.ts'
import { Reader, ReadTurns } from './read-turns.ts'

// Shared by all nodes of the process, because it has one event loop.
const marks = new LowWaterMarks(realTimers)
const turns = new ReadTurns(nodeClock, realTimers)
let calls: LinuxCalls | string | undefined

export interface TunedSocket {
  readonly isTls: boolean
  /** -1 after the close. */
  readonly descriptor: number
  /** Stops reading, and starts again unless the socket is paused or waits for its turn. */
  restartReading(): void
}

export class ReadTuning implements MarkedSocket {
  readonly isTls: boolean
  readonly #socket: TunedSocket
  readonly #reader: Reader

  constructor(socket: TunedSocket) {
    this.isTls = socket.isTls
    this.#socket = socket
    this.#reader = new Reader(socket.isTls, () => socket.restartReading())
  }

  get isWaiting(): boolean {
    return this.#reader.isWaiting
  }

  onRead(bytes: number, missingBytes: number): void {
    marks.onRead(this, bytes, missingBytes)
    turns.onRead(this.#reader, bytes)
  }

  setMark(bytes: number): boolean {
    calls ??= loadLinuxCalls()
    return typeof calls !== 'string' && calls.setSocketOption(this.#socket.descriptor, 'lowWater', bytes)
  }

  poll(): void {
    this.#socket.restartReading()
  }
}
