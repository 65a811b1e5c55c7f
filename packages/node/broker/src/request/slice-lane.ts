// Runs the steps of many requests within one time slice for each turn of the event loop.
//
// One request at a time holds the slice, so a turn exceeds it by at most one step. A request that ends passes the rest
// of the slice on, so short requests share a turn. One that waits for something else keeps it until the turn ends.
// Owners are served round-robin. So are the requests of one owner, but a request goes to the back only after a whole
// slice: one that got the end of a slice continues first, so that its partial response does not stay in the heap.
import { LOOP } from '@odradek/base'
import type { Pause, World } from '@odradek/world'

export interface LaneOptions {
  readonly name: string
  /** After a long step, the lane leaves the event loop to other work for a while. */
  readonly rests: boolean
  /** Above `LOOP.turnMs`, the slice grows with the time that other work has taken since the previous slice. */
  readonly sliceMsMax: number
}

/** A request in a lane. It calls `pause` before each step, including its first, and `leave` after its last. */
export interface LaneMember {
  readonly pause: Pause
  leave(): void
}

export class SliceLane {
  readonly #world: Pick<World, 'clock' | 'scheduler'>
  readonly #options: LaneOptions
  /** By owner, in the order in which the owners are served. */
  readonly #waiting = new Map<string, (() => void)[]>()
  #holder: LaneMember | undefined
  /** False if the holder has got the rest of another request's slice. */
  #hasWholeSlice = false
  #sliceEndMs = 0
  /** When other work took over from the requests that wait now. */
  #yieldedMs = 0
  #isAwaitingTurn = false

  constructor(world: Pick<World, 'clock' | 'scheduler'>, options: LaneOptions) {
    this.#world = world
    this.#options = options
  }

  join(owner: string): LaneMember {
    const { clock } = this.#world
    const mayContinue = () => this.#holder === member && clock.monotonicMs() < this.#sliceEndMs
    const member: LaneMember = {
      pause: () => (mayContinue() ? undefined : this.#wait(owner, member)),
      leave: () => {
        const hasTimeLeft = mayContinue()
        this.#yield(member)
        if (hasTimeLeft) this.#wakeNext({ isWholeSlice: false })
      }
    }
    return member
  }

  #yield(member: LaneMember): void {
    if (this.#holder !== member) return
    this.#holder = undefined
    this.#yieldedMs = this.#world.clock.monotonicMs()
  }

  #wait(owner: string, member: LaneMember): Promise<void> {
    const continuesFirst = this.#holder === member && !this.#hasWholeSlice
    this.#yield(member)
    const { promise, resolve } = Promise.withResolvers<void>()
    const wake = (): void => {
      this.#holder = member
      resolve()
    }
    const queue = this.#waiting.get(owner) ?? []
    this.#waiting.set(owner, queue)
    if (continuesFirst) queue.unshift(wake)
    else queue.push(wake)
    this.#awaitTurn()
    return promise
  }

  #awaitTurn(): void {
    if (this.#isAwaitingTurn) return
    const { clock, scheduler } = this.#world
    const { name, rests, sliceMsMax } = this.#options
    this.#isAwaitingTurn = true
    this.#yieldedMs = clock.monotonicMs()
    void scheduler.turn(name, { rests }).then(() => {
      const nowMs = clock.monotonicMs()
      const earnedMs = LOOP.responseWeight * (nowMs - this.#yieldedMs)
      this.#sliceEndMs = nowMs + Math.min(Math.max(earnedMs, LOOP.turnMs), sliceMsMax)
      this.#isAwaitingTurn = false
      this.#wakeNext({ isWholeSlice: true })
      if (this.#waiting.size > 0) this.#awaitTurn()
    })
  }

  #wakeNext({ isWholeSlice }: { isWholeSlice: boolean }): void {
    this.#hasWholeSlice = isWholeSlice
    const [first] = this.#waiting
    if (first === undefined) return
    const [owner, queue] = first
    queue.shift()?.()
    this.#waiting.delete(owner)
    if (queue.length > 0) this.#waiting.set(owner, queue)
  }
}
