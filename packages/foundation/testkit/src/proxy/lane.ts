// One direction of a proxied connection. Data waits here while the lane is stalled or late, and is sent in order, in
// small pieces when requested. Above WAITING_BYTES_MAX waiting bytes the source is paused.
import type { Socket, TimerHandle, World } from '@odradek/world'

const WAITING_BYTES_MAX = 1 << 20

export interface LaneConditions {
  /** Bytes wait while it is true. */
  isStalled: boolean
  /** The delay of each byte in ms. */
  lateMs: number
  /** The largest size of a piece, each in a turn of its own; 0 forwards the bytes as received. */
  pieceBytes: number
}

export class Lane {
  readonly #world: World
  readonly #conditions: LaneConditions
  readonly #source: Socket
  readonly #target: Socket
  #waiting: { bytes: Buffer; atMs: number }[] = []
  #waitingBytes = 0
  #timer: TimerHandle | undefined
  #isDraining = false
  #isSourcePaused = false
  #onEmpty: (() => void) | undefined

  constructor(world: World, conditions: LaneConditions, source: Socket, target: Socket) {
    this.#world = world
    this.#conditions = conditions
    this.#source = source
    this.#target = target
  }

  push(buffers: readonly Buffer[], extraMs = 0): void {
    const { lateMs, pieceBytes } = this.#conditions
    const atMs = this.#world.clock.monotonicMs() + lateMs + extraMs
    for (const buffer of buffers) {
      const size = pieceBytes > 0 ? pieceBytes : buffer.length
      for (let at = 0; at < buffer.length; at += size)
        this.#waiting.push({ bytes: buffer.subarray(at, at + size), atMs })
      this.#waitingBytes += buffer.length
    }
    this.pump()
  }

  /** Runs when all waiting bytes were sent. */
  whenEmpty(run: () => void): void {
    this.#onEmpty = run
    this.pump()
  }

  drained(): void {
    this.#isDraining = false
    this.pump()
  }

  pump(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    while (this.#waiting.length > 0 && !this.#conditions.isStalled && !this.#isDraining) {
      const waitMs = this.#waiting[0].atMs - this.#world.clock.monotonicMs()
      if (waitMs > 0) {
        this.#timer = this.#world.timers.schedule(waitMs, () => this.pump())
        break
      }
      const { bytes } = this.#waiting.shift() as { bytes: Buffer }
      this.#waitingBytes -= bytes.length
      this.#isDraining = !this.#target.write([bytes])
      if (this.#conditions.pieceBytes > 0 && this.#waiting.length > 0) {
        this.#timer = this.#world.timers.schedule(0, () => this.pump())
        break
      }
    }
    const isFull = this.#waitingBytes > WAITING_BYTES_MAX
    if (isFull !== this.#isSourcePaused) {
      this.#isSourcePaused = isFull
      if (isFull) this.#source.pause()
      else this.#source.resume()
    }
    if (this.#waiting.length === 0) {
      const onEmpty = this.#onEmpty
      this.#onEmpty = undefined
      onEmpty?.()
    }
  }

  close(): void {
    this.#timer?.cancel()
    this.#waiting = []
    this.#waitingBytes = 0
  }
}
