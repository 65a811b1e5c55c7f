// Applies the low-water marks to one accepted socket.
import { realTimers } from '../clock.ts'
import { type LinuxCalls, loadLinuxCalls } from '../linux-calls.ts'
import { LowWaterMarks, type MarkedSocket } from './low-water.ts'

// Shared by all nodes of the process, because it has one event loop.
const marks = new LowWaterMarks(realTimers)
let calls: LinuxCalls | string | undefined

export interface TunedSocket {
  readonly isTls: boolean
  /** -1 after the close. */
  readonly descriptor: number
  /** Stops reading, and starts again unless the socket is paused. */
  restartReading(): void
}

export class ReadTuning implements MarkedSocket {
  readonly isTls: boolean
  readonly #socket: TunedSocket

  constructor(socket: TunedSocket) {
    this.isTls = socket.isTls
    this.#socket = socket
  }

  onRead(bytes: number, missingBytes: number): void {
    marks.onRead(this, bytes, missingBytes)
  }

  setMark(bytes: number): boolean {
    calls ??= loadLinuxCalls()
    return typeof calls !== 'string' && calls.setSocketOption(this.#socket.descriptor, 'lowWater', bytes)
  }

  poll(): void {
    this.#socket.restartReading()
  }
}
