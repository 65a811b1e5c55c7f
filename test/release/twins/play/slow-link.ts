// One direction of a machine's link. While it is slow, the machine's connections share its bandwidth.
import type { Simulation } from '@odradek/world/sim'

/** A large response arrives in pieces, so that its receiver sees progress. */
const PIECE_BYTES = 4096

export interface LinkSpeed {
  readonly delayMs: number
  readonly bytesPerSecond: number
}

/** The methods with which the simulated network delivers to a socket. */
export interface Receiver {
  onSegment(data: Buffer): void
  onFin(): void
}

interface Piece {
  readonly sentAtMs: number
  readonly bytes: number
  deliver(): void
}

export class SlowLink {
  readonly #sim: Simulation
  readonly #getSpeed: () => LinkSpeed | undefined
  #freeAtMs = 0

  constructor(sim: Simulation, getSpeed: () => LinkSpeed | undefined) {
    this.#sim = sim
    this.#getSpeed = getSpeed
  }

  /** Routes what the socket receives through this link, in order. */
  carry(socket: Receiver): void {
    const [onSegment, onFin] = [socket.onSegment.bind(socket), socket.onFin.bind(socket)]
    const queue: Piece[] = []
    const isDirect = () => queue.length === 0 && this.#getSpeed() === undefined
    const enqueue = (bytes: number, deliver: () => void) => {
      if (queue.push({ sentAtMs: this.#sim.nowMs, bytes, deliver }) === 1) this.#transmitFirst(queue)
    }

    socket.onFin = () => (isDirect() ? onFin() : enqueue(0, onFin))
    socket.onSegment = (data) => {
      if (isDirect()) return onSegment(data)
      for (let start = 0; start < data.length; start += PIECE_BYTES) {
        const piece = data.subarray(start, start + PIECE_BYTES)
        enqueue(piece.length, () => onSegment(piece))
      }
    }
  }

  #transmitFirst(queue: Piece[]): void {
    const { nowMs } = this.#sim
    const { delayMs = 0, bytesPerSecond = Infinity } = this.#getSpeed() ?? {}
    const [{ sentAtMs, bytes, deliver }] = queue
    this.#freeAtMs = Math.max(this.#freeAtMs, nowMs) + (1000 * bytes) / bytesPerSecond
    this.#sim.at(Math.max(this.#freeAtMs, sentAtMs + delayMs) - nowMs, 'slow link', () => {
      queue.shift()
      if (queue.length > 0) this.#transmitFirst(queue)
      deliver()
    })
  }
}
