// Gives a limited number of sockets a send buffer that holds a whole zero-copy response.
//
// The kernel sizes the buffer by the peer's window, which is small with Java's client, and each refill wakes the event
// loop. Regions are not copied into the buffer, but their pages count towards the system's limit for TCP memory.
import type { LinuxCalls } from '../linux-calls.ts'

/** Enough for the default fetch size of six partitions. */
const LARGE_BYTES = 8 * 1024 * 1024
/** Stalled consumers therefore hold at most 256 MiB in large buffers. */
export const LARGE_BUFFERS_MAX = 32

type Calls = Pick<LinuxCalls, 'sendBuffer' | 'setSocketOption'>

export interface Sender {
  /** -1 after the close. */
  readonly descriptor: number
}

export class SendBuffers {
  /** The earlier size of each large buffer, in the order in which they are checked for reuse. */
  readonly #holders = new Map<Sender, number>()
  #isAllowed = true

  /** Called when a region has filled the buffer. Returns true if the buffer has grown. */
  enlarge(sender: Sender, calls: Calls): boolean {
    if (!this.#isAllowed || this.#holders.has(sender)) return false
    const { descriptor } = sender
    const earlierBytes = calls.sendBuffer(descriptor)?.sizeBytes
    if (earlierBytes === undefined || earlierBytes >= LARGE_BYTES) return false
    // Before Linux 5.15, a size stays locked, and the kernel could not adapt it to a distant consumer any more.
    this.#isAllowed = calls.setSocketOption(descriptor, 'bufferLock', 0)
    if (!this.#isAllowed || (this.#holders.size >= LARGE_BUFFERS_MAX && !this.#reclaim(calls))) return false

    resize(descriptor, LARGE_BYTES, calls)
    this.#holders.set(sender, earlierBytes)
    // The kernel silently limits the size to twice net.core.wmem_max.
    this.#isAllowed = calls.sendBuffer(descriptor)?.sizeBytes === LARGE_BYTES
    return this.#isAllowed
  }

  release(sender: Sender): void {
    this.#holders.delete(sender)
  }

  /** Takes the large buffer from the first holder, if it is empty. Otherwise the next call checks another holder. */
  #reclaim(calls: Calls): boolean {
    const [[holder, earlierBytes]] = this.#holders
    const isEmpty = calls.sendBuffer(holder.descriptor)?.queuedBytes === 0
    this.#holders.delete(holder)
    if (isEmpty) resize(holder.descriptor, earlierBytes, calls)
    else this.#holders.set(holder, earlierBytes)
    return isEmpty
  }
}

/** Setting a size locks it. Unlocked, the kernel can still grow the buffer, or shrink it when memory is scarce. */
function resize(descriptor: number, bytes: number, calls: Calls): void {
  // The kernel doubles the value.
  calls.setSocketOption(descriptor, 'sendBuffer', bytes / 2)
  calls.setSocketOption(descriptor, 'bufferLock', 0)
}

/** Shared by all nodes of the process. */
export const sendBuffers = new SendBuffers()
