// Returns the memory of a load to the system while the server is idle. The pools drop their unused buffers, but an idle
// process has no full collection that would free them, and glibc keeps freed memory that lies below a block in use.
const { performance } = process.getBuiltinModule('node:perf_hooks')

export const CHECK_MS = 180_000
/** By the last of these releases, the pools have dropped the buffers of the load (UNUSED_MEMORY_MS). */
const RELEASES_AFTER_GROWTH = 3
const IDLE_UTILIZATION_MAX = 0.05
/** Less memory is not worth a collection. */
const GAIN_BYTES_MIN = 16 * 1024 * 1024
/** V8 frees the collected buffers on another thread. */
const SWEEP_MS = 500

export function releaseMemoryWhenIdle(server = thisServer()) {
  let settledBytes = server.residentBytes()
  let holdsBuffers = false
  let releasesDue = 0
  setInterval(async () => {
    if (server.residentBytes() > settledBytes + GAIN_BYTES_MIN) releasesDue = RELEASES_AFTER_GROWTH
    const isIdle = server.utilization() < IDLE_UTILIZATION_MAX
    if (!isIdle || (releasesDue === 0 && !holdsBuffers)) return

    releasesDue = Math.max(0, releasesDue - 1)
    await server.release()
    settledBytes = server.residentBytes()
    holdsBuffers = server.bufferBytes() > GAIN_BYTES_MIN
  }, CHECK_MS).unref()
}

export function thisServer() {
  let since = performance.eventLoopUtilization()
  return {
    residentBytes: () => memoryUsage().rss,
    bufferBytes: () => memoryUsage().arrayBuffers,
    /** The busy share of the event loop since the last call. */
    utilization() {
      const before = since
      since = performance.eventLoopUtilization()
      return performance.eventLoopUtilization(since, before).utilization
    },
    async release() {
      await collectIncrementally()
      await new Promise((resolve) => setTimeout(resolve, SWEEP_MS).unref())
      trimAllocator()
    }
  }
}

/** Node reads /proc for this, which a sandbox may hide. The server then keeps its memory. */
function memoryUsage() {
  try {
    return process.memoryUsage()
  } catch {
    return { rss: 0, arrayBuffers: 0 }
  }
}

/**
 * A measurement is the only way to request an incremental collection, which V8 starts within 20 s. Unlike `gc()`, it
 * keeps the hidden classes that have no instance, and therefore the optimised code that refers to them.
 */
async function collectIncrementally() {
  try {
    await process.getBuiltinModule('node:vm').measureMemory()
  } catch {
    // Bun and Deno lack this function, and collect on their own schedule.
  }
}

function trimAllocator() {
  if (process.platform !== 'linux') return
  try {
    const signatures = /** @type {const} */ ({ malloc_trim: { arguments: ['u64'], return: 'i32' } })
    const { lib, functions } = process.getBuiltinModule('node:ffi').dlopen('libc.so.6', signatures)
    functions.malloc_trim(0n)
    lib.close()
  } catch {
    // Older releases of Node have no node:ffi, and musl has no such function. The next load reuses the freed memory.
  }
}
