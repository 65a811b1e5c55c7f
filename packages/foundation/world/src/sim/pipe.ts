// One direction of a connection. Data waits in the sender's queue (without a copy, as in the real world, so that a
// later write to the buffer is detected), then in the network as segments that arrive in order, then at the receiver
// until it is read. Network and receiver together hold at most the window; further data remains in the sender's queue,
// and the sender sees backpressure.

import type { Link, SimNetwork } from './network.ts'
import { SimRegion } from './sim-region.ts'
import type { SimSocket } from './socket.ts'

interface Segment {
  /** Undefined for the end of the stream. */
  data: Buffer | undefined
  dueMs: number
  /** Callbacks that fill in the file regions within `data` when the segment arrives. */
  readonly regionReads: (() => void)[]
}

export class Pipe {
  readonly from: SimSocket
  readonly to: SimSocket
  readonly #network: SimNetwork
  readonly #link: Link
  readonly #portLink: Link
  /** Data that the owner has written and the kernel has not accepted yet. */
  readonly #queue: (Buffer | SimRegion)[] = []
  /** The part of the queue's first buffer that the kernel has accepted. */
  #takenBytes = 0
  #queuedBytes = 0
  #segments: Segment[] = []
  #inFlightBytes = 0
  #isScheduled = false
  #stalledSinceMs: number | undefined
  #endWanted = false
  #endSent = false
  /** True when the pipe accepts bytes and delivers none. */
  isDead = false
  /** Nothing arrives before this time. */
  heldUntilMs = 0
  readonly #onDue = (): void => this.#arrive()

  constructor(network: SimNetwork, from: SimSocket, to: SimSocket, portLink: Link) {
    this.from = from
    this.to = to
    this.#network = network
    this.#link = network.link(from.host.name, to.host.name)
    this.#portLink = portLink
  }

  get isBlocked(): boolean {
    return this.#link.isBlocked || this.#portLink.isBlocked
  }

  get queuedBytes(): number {
    return this.#queuedBytes
  }

  get isEndSent(): boolean {
    return this.#endSent
  }

  write(buffers: readonly (Buffer | SimRegion)[]): void {
    for (const buffer of buffers) {
      if (buffer.length === 0) continue
      this.#queue.push(buffer)
      this.#queuedBytes += buffer.length
    }
    this.flush()
  }

  /** Ends the stream after the queued data. */
  end(): void {
    this.#endWanted = true
    this.flush()
  }

  /** Moves data from the sender's queue into the network, as far as the window allows. */
  flush(): void {
    const { windowBytes } = this.#network.conditions
    while (this.#queuedBytes > 0) {
      const room = windowBytes - this.#inFlightBytes - this.to.unreadBytes
      // Filling every small gap would split a long stream into ever smaller segments (TCP's silly window syndrome).
      const awaitsMoreRoom = this.#inFlightBytes > 0 && room < Math.min(this.#queuedBytes, windowBytes / 4)
      if (room <= 0 || awaitsMoreRoom) break

      const regionReads: (() => void)[] = []
      this.#send(this.#take(Math.min(room, Math.max(1, this.#network.drawSegmentBytes())), regionReads), regionReads)
    }
    if (this.#endWanted && !this.#endSent && this.#queuedBytes === 0) {
      this.#endSent = true
      this.#send(undefined)
    }
    this.schedule()
  }

  /** Queued data and data in the network are lost. */
  clear(): void {
    this.dropQueue()
    this.#segments = []
    this.#inFlightBytes = 0
  }

  /** Drops the owner's queue; data that its kernel has accepted still arrives. */
  dropQueue(): void {
    // The files may change after a crash, when no kernel refers to them any more.
    for (const { regionReads } of this.#segments) {
      for (const read of regionReads.splice(0)) read()
    }
    this.#queue.length = 0
    this.#takenBytes = 0
    this.#queuedBytes = 0
  }

  /** Schedules the arrival of the first segment. */
  schedule(): void {
    if (this.#isScheduled || this.#segments.length === 0) return
    this.#isScheduled = true
    const { simulation } = this.#network
    simulation.schedule(this.#segments[0].dueMs - simulation.nowMs, 'net.segment', this.#onDue)
  }

  #send(data: Buffer | undefined, regionReads: Segment['regionReads'] = []): void {
    // A segment that is due before the previous one waits for it: only the first one is scheduled.
    this.#segments.push({ data, regionReads, dueMs: this.#network.simulation.nowMs + this.#network.drawDelayMs() })
    this.#inFlightBytes += data?.length ?? 0
  }

  /** Copies the next `bytes` of the queue, or all when it has fewer. */
  #take(bytes: number, regionReads: Segment['regionReads']): Buffer {
    const target = Buffer.allocUnsafe(Math.min(bytes, this.#queuedBytes))
    let filled = 0
    while (filled < target.length) {
      const first = this.#queue[0]
      const copied = Math.min(first.length - this.#takenBytes, target.length - filled)
      if (first instanceof SimRegion)
        regionReads.push(first.send(this.#takenBytes, target.subarray(filled, filled + copied)))
      else first.copy(target, filled, this.#takenBytes)
      filled += copied
      this.#takenBytes += copied
      if (this.#takenBytes < first.length) break
      this.#queue.shift()
      this.#takenBytes = 0
    }
    this.#queuedBytes -= target.length
    return target
  }

  #arrive(): void {
    this.#isScheduled = false
    const { simulation } = this.#network
    if (this.isBlocked || !this.to.host.isUp || this.isDead) {
      this.#stall()
      return
    }
    const heldUntilMs = Math.max(this.heldUntilMs, this.#link.clogUntilMs)
    if (simulation.nowMs < heldUntilMs && this.#segments.length > 0) {
      this.#segments[0].dueMs = heldUntilMs + this.#network.drawDelayMs()
      this.schedule()
      return
    }
    this.#stalledSinceMs = undefined
    const segment = this.#segments.shift()
    if (segment === undefined) return
    const { data } = segment
    for (const read of segment.regionReads) read()
    if (data === undefined) {
      this.to.onFin()
    } else {
      this.#inFlightBytes -= data.length
      simulation.trace.add(simulation.nowMs, this.to.host.name, 'net.bytes', this.from.localPort, data)
      if (this.#network.drawsReset()) {
        this.from.reset('ECONNRESET')
        this.to.reset('ECONNRESET')
        return
      }
      if (this.#network.drawsSilentDrop()) {
        this.isDead = true
        this.to.outgoing.isDead = true
      } else {
        this.to.onSegment(data)
      }
    }
    if (this.#queuedBytes > 0) this.from.flushSoon()
    this.schedule()
  }

  /** The link is broken: TCP repeats the data until the link works or the connection times out. */
  #stall(): void {
    const { simulation, conditions } = this.#network
    if (!this.isDead) (this.#portLink.isBlocked ? this.#portLink : this.#link).stalled.add(this)
    if (this.#stalledSinceMs !== undefined) return
    const since = simulation.nowMs
    this.#stalledSinceMs = since
    simulation.schedule(conditions.giveUpMs, 'net.give-up', () => {
      if (this.#stalledSinceMs === since) this.from.reset('ETIMEDOUT')
    })
  }
}
