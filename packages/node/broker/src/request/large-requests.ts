// Admission control for large requests. A request is large if it has many elements, or if its response will have.
//
// A request needs a permit, which bounds the heap, and then runs in the time slices of a lane, which bound the turn.
// Reads have their own permits, so they never wait for another request's controller. A queued request with many
// elements is still undecoded, and counts towards the request memory budget. A connection has at most one queued
// request. See docs/internals/performance.md.
import { LARGE_REQUESTS, LOOP, Semaphore } from '@odradek/base'
import { ApiKey } from '@odradek/protocol'
import type { MemoryBudget } from '@odradek/transport'
import type { Pause, World } from '@odradek/world'
import { SliceLane } from './slice-lane.ts'

/**
 * These requests wait for other requests, or other requests wait for them. They therefore never queue behind a request
 * in progress, and do not count as one.
 */
const WAITING_APIS: readonly number[] = [
  ApiKey.PRODUCE,
  ApiKey.FETCH,
  ApiKey.SHARE_FETCH,
  ApiKey.JOIN_GROUP,
  ApiKey.SYNC_GROUP
]

/** Reads of this node's memory. They share their permits, so a handler that waits must use `withoutPermit`. */
const MEMORY_READS: readonly number[] = [
  ApiKey.METADATA,
  ApiKey.FIND_COORDINATOR,
  ApiKey.DESCRIBE_GROUPS,
  ApiKey.LIST_GROUPS,
  ApiKey.OFFSET_FOR_LEADER_EPOCH,
  ApiKey.DESCRIBE_ACLS,
  ApiKey.DESCRIBE_CONFIGS,
  ApiKey.DESCRIBE_DELEGATION_TOKEN,
  ApiKey.DESCRIBE_CLIENT_QUOTAS,
  ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS,
  ApiKey.DESCRIBE_PRODUCERS,
  ApiKey.DESCRIBE_TRANSACTIONS,
  ApiKey.LIST_TRANSACTIONS,
  ApiKey.CONSUMER_GROUP_DESCRIBE,
  ApiKey.LIST_CONFIG_RESOURCES,
  ApiKey.DESCRIBE_TOPIC_PARTITIONS,
  ApiKey.SHARE_GROUP_DESCRIBE,
  ApiKey.STREAMS_GROUP_DESCRIBE
]

/** Reads that may wait for a disk or another broker with a partial response in the heap. Each has its own permits. */
const WAITING_READS: readonly number[] = [
  ApiKey.LIST_OFFSETS,
  ApiKey.OFFSET_FETCH,
  ApiKey.DESCRIBE_LOG_DIRS,
  ApiKey.READ_SHARE_GROUP_STATE,
  ApiKey.READ_SHARE_GROUP_STATE_SUMMARY,
  ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS
]

/** A response with more elements takes longer than a turn of the event loop should. */
export const LARGE_RESPONSE_ELEMENTS = 5_000

export function isCountedRequest(apiKey: number): boolean {
  return !WAITING_APIS.includes(apiKey)
}

export interface LargeRequest {
  readonly owner: string
  readonly apiKey: number
  /** True if the request itself is small, and only its response is large. */
  readonly isDecoded: boolean
}

/** How a large request continues after its first step. */
export interface Slicing {
  readonly pause: Pause
  /** Lets another request have the permit until the promise has resolved. */
  withoutPermit(wait: Promise<unknown>): Promise<void>
}

interface Node {
  /** Undefined on a controller listener. */
  readonly responseMemory?: MemoryBudget
}

export class LargeRequests {
  readonly #node: Node
  readonly #requestLane: SliceLane
  readonly #responseLane: SliceLane
  readonly #permitsByRead = new Map<number, Permits>()
  readonly #otherPermits = new Permits()

  constructor(world: Pick<World, 'clock' | 'scheduler'>, node: Node) {
    this.#node = node
    this.#requestLane = new SliceLane(world, { name: 'large requests', rests: true, sliceMsMax: LOOP.turnMs })
    this.#responseLane = new SliceLane(world, { name: 'large responses', rests: false, sliceMsMax: LOOP.responseMsMax })
    const shared = new Permits()
    for (const apiKey of MEMORY_READS) this.#permitsByRead.set(apiKey, shared)
    for (const apiKey of WAITING_READS) this.#permitsByRead.set(apiKey, new Permits())
  }

  /** Calls `handle` in a time slice. With `slicing`, it may take further ones. */
  async run<T>(request: LargeRequest, handle: (slicing?: Slicing) => T | Promise<T>): Promise<T> {
    const { pause, leave } = (request.isDecoded ? this.#responseLane : this.#requestLane).join(request.owner)
    let release: (() => void) | undefined
    const withoutPermit = async (wait: Promise<unknown>): Promise<void> => {
      release?.()
      await wait
      release = await this.#admit(request)
      await pause()
    }

    try {
      if (isCountedRequest(request.apiKey)) release = await this.#admit(request)
      await pause()
      return await handle(release && { pause, withoutPermit })
    } finally {
      leave()
      release?.()
    }
  }

  /** Resolves to the function that returns the permit. */
  async #admit({ owner, apiKey }: LargeRequest): Promise<() => void> {
    const readPermits = this.#permitsByRead.get(apiKey)
    if (readPermits === undefined) return this.#otherPermits.take(owner)

    // The connection checked the memory for responses before all the reads in front of this one had used any.
    // Slow consumers keep that memory nearly full, so a read waits only while it is full.
    const release = await readPermits.take(owner)
    const memory = () => this.#node.responseMemory?.seenBy(owner)
    if (memory()?.isFull !== true) return release
    await new Promise<void>((resolve) => {
      const holder = { onBudget: () => (memory()?.requestReserve(holder) === false ? undefined : resolve()) }
      holder.onBudget()
    })
    return release
  }
}

/** Limits the requests in progress, for each owner and in total. */
class Permits {
  readonly #all = new Semaphore(() => LARGE_REQUESTS.runningMax)
  readonly #byOwner = new Map<string, Semaphore>()

  /** Resolves to the function that returns the permit, which can be called twice. */
  take(owner: string): Promise<() => void> {
    const own = this.#byOwner.getOrInsertComputed(owner, () => new Semaphore(() => LARGE_REQUESTS.runningPerOwnerMax))
    return new Promise((grant) => {
      const hold = () => new Promise<void>((release) => grant(release))
      void own
        .run(() => this.#all.run(hold))
        .then(() => {
          if (this.#byOwner.get(owner)?.isIdle) this.#byOwner.delete(owner)
        })
    })
  }
}
