// Lets the kernel collect part of a large frame before it wakes the event loop (SO_RCVLOWAT). librdkafka sends each TLS
// record of one or two kilobytes by itself, so a node that keeps up would wake for every few of them.
import type { Clock, Timers } from '../../ports.ts'
import { nodeClock, realTimers } from '../clock.ts'
import { type LinuxCalls, loadLinuxCalls } from '../linux-calls.ts'

/** Only a smaller read starts a mark. A peer that sends large pieces would gain nothing, and lose some throughput. */
const SMALL_READ_BYTES = 8 * 1024
/** Half of the initial receive window. A mark close to the window can slow down a distant peer. */
const MARK_BYTES_MAX = 32 * 1024
/** Fewer bytes are not worth two system calls. */
const MARK_BYTES_MIN = 16 * 1024
/** Node may hold one incomplete TLS record, whose bytes are missing from the frame but have left the kernel. */
const TLS_RECORD_BYTES_MAX = 20 * 1024
/** No mark lasts longer, so a frame completes even if the kernel waits for more bytes than can arrive. */
export const MARK_MS_MAX = 50
const NO_MARK = 1

export interface MarkedSocket {
  readonly isTls: boolean
  /** Returns false if the mark cannot be set. */
  setMark(bytes: number): boolean
  /** Makes the event loop check the socket again, because not every kernel reports it when its mark is lowered. */
  poll(): void
}

/** The mark never exceeds the bytes that the peer must still send to complete its frame, so no request is delayed. */
function markFor(missingBytes: number, isTls: boolean): number {
  const bytes = Math.min(missingBytes - (isTls ? TLS_RECORD_BYTES_MAX : 0), MARK_BYTES_MAX)
  return bytes < MARK_BYTES_MIN ? NO_MARK : bytes
}

export class LowWaterMarks {
  /** How long the sockets have had a mark, in total. */
  waitedMs = 0
  readonly #clock: Pick<Clock, 'monotonicMs'>
  readonly #timers: Pick<Timers, 'schedule'>
  readonly #marks = new Map<MarkedSocket, number>()
  #countedUntilMs = 0
  #isExpiryDue = false

  constructor(clock: Pick<Clock, 'monotonicMs'>, timers: Pick<Timers, 'schedule'>) {
    this.#clock = clock
    this.#timers = timers
  }

  onRead(socket: MarkedSocket, bytes: number, missingBytes: number): void {
    const earlierMark = this.#marks.get(socket) ?? NO_MARK
    if (earlierMark === NO_MARK && bytes >= SMALL_READ_BYTES) return
    const mark = markFor(missingBytes, socket.isTls)
    if (mark === earlierMark || !socket.setMark(mark)) return
    this.#countWaits()
    if (mark === NO_MARK) this.#marks.delete(socket)
    else this.#marks.set(socket, mark)

    if (this.#isExpiryDue) return
    this.#isExpiryDue = true
    this.#timers.schedule(MARK_MS_MAX, () => this.#expire()).unref?.()
  }

  #expire(): void {
    this.#isExpiryDue = false
    for (const socket of this.#marks.keys()) {
      socket.setMark(NO_MARK)
      socket.poll()
    }
    this.#countWaits()
    this.#marks.clear()
  }

  /** Called before the number of marks changes. */
  #countWaits(): void {
    const nowMs = this.#clock.monotonicMs()
    this.waitedMs += this.#marks.size * (nowMs - this.#countedUntilMs)
    this.#countedUntilMs = nowMs
  }
}

/** Shared by all nodes of the process. */
export const lowWaterMarks = new LowWaterMarks(nodeClock, realTimers)
let calls: LinuxCalls | string | undefined

export function setLowWater(descriptor: number, bytes: number): boolean {
  calls ??= loadLinuxCalls()
  return typeof calls !== 'string' && calls.setSocketOption(descriptor, 'lowWater', bytes)
}
