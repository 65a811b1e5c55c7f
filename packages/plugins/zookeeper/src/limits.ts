// Limits that Apache ZooKeeper does not have, set far above what Kafka and Curator need. docs/operate/monitor/limits.md lists
// what happens when each is exceeded.
import { DecodeError } from '@odradek/base'

export const ACL_ENTRIES_MAX = 256
export const IDENTITY_LENGTH_MAX = 1_024
export const IDENTITIES_MAX = 32
export const PATH_LENGTH_MAX = 4_096
export const PATH_DEPTH_MAX = 128
/**
 * The limit on a multiRead response, as a multiple of jute.maxbuffer. Java's client rejects any response above
 * jute.maxbuffer.
 */
export const MULTI_READ_FACTOR = 8
export const SESSIONS_PER_ADDRESS_MAX = 10_000
/** Limits on unread responses and events, per client and in total. */
export const UNREAD_BYTES_MAX = 64 * 1024 * 1024
export const ALL_UNREAD_BYTES_MAX = 256 * 1024 * 1024
const MULTI_STEPS_MAX = 100_000
const PART_STEPS = 4

/**
 * Counts the parts of one multi and the ACL entries that they check or create. Throws a DecodeError beyond the limit.
 */
export class MultiSteps {
  #steps = 0

  addPart(): void {
    this.add(PART_STEPS)
  }

  add(steps: number): void {
    this.#steps += steps
    if (this.#steps > MULTI_STEPS_MAX) throw new DecodeError('a multi has too many parts')
  }
}

const EVENT_STEPS_MAX = 50_000
const ADDRESS_EVENT_STEPS_MAX = 25_000
/** A watcher with at most this many events in a transaction, such as a Kafka broker, is never disconnected. */
const FEW_EVENTS = 4
const ACL_CHECKS_PER_STEP = 8

interface Watcher {
  readonly address: string
  readonly identities: readonly unknown[]
}

/**
 * Bounds the watch events of one transaction, which can reach its changes times their watchers. Beyond the limit the
 * watcher is disconnected, because rejecting the change would let watchers block writers. The client then reconnects,
 * resets its watches, and is notified of what it missed, as after any connection loss.
 */
export class EventSteps {
  readonly #byAddress = new Map<string, number>()
  readonly #events = new Map<Watcher, number>()
  #steps = 0

  /** Returns whether the watcher may get one more event. */
  add(watcher: Watcher, aclEntries: number): boolean {
    const events = (this.#events.get(watcher) ?? 0) + 1
    const addressSteps = this.#byAddress.get(watcher.address) ?? 0
    if (events > FEW_EVENTS && (addressSteps >= ADDRESS_EVENT_STEPS_MAX || this.#steps >= EVENT_STEPS_MAX)) return false
    const steps = Math.ceil((aclEntries * watcher.identities.length) / ACL_CHECKS_PER_STEP) || 1
    this.#events.set(watcher, events)
    this.#byAddress.set(watcher.address, addressSteps + steps)
    this.#steps += steps
    return true
  }
}

export function heapBytes(): number {
  return process.getBuiltinModule('node:v8').getHeapStatistics().heap_size_limit
}
