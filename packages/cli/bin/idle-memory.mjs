// Returns the memory of a load to the system when the server has been idle for a while. The pools have dropped their
// buffers by then, but an idle process has no full collection that would free them, and glibc keeps freed memory that
// lies below a block in use.
const { performance } = process.getBuiltinModule('node:perf_hooks')
const v8 = process.getBuiltinModule('node:v8')

const CHECK_MS = 5000
/** The last pool drops its buffers 45 s after a load. */
const IDLE_CHECKS = 10
/** Pools that a light load still uses are looked at again after five minutes. */
const LIGHT_LOAD_CHECKS = 60
const IDLE_UTILIZATION_MAX = 0.05
/** Less memory is not worth a pause of the event loop. */
const GAIN_BYTES_MIN = 16 * 1024 * 1024
/** A full collection takes about a ms for each MB of the heap. */
const COLLECTED_BYTES_MAX = 128 * 1024 * 1024
/** V8 frees the collected buffers on another thread. */
const SWEEP_MS = 500

/** Returns a function to call on any sign of work. It starts checks, which end when there is no memory to return. */
export function watchLoads(server = thisServer()) {
  let settledBytes = server.residentBytes()
  let holdsBuffers = false
  let isWatching = false
  let idleChecks = 0
  const check = () => {
    idleChecks = server.utilization() < IDLE_UTILIZATION_MAX ? idleChecks + 1 : 0
    const hasGrown = server.residentBytes() > settledBytes + GAIN_BYTES_MIN
    if (!hasGrown && !holdsBuffers) isWatching = false
    else if (idleChecks < (hasGrown ? IDLE_CHECKS : LIGHT_LOAD_CHECKS)) setTimeout(check, CHECK_MS).unref()
    else server.release(onReleased)
  }
  const onReleased = () => {
    settledBytes = server.residentBytes()
    holdsBuffers = server.bufferBytes() > GAIN_BYTES_MIN
    start()
  }
  const start = () => {
    isWatching = true
    idleChecks = 0
    server.utilization()
    setTimeout(check, CHECK_MS).unref()
  }
  return () => {
    if (!isWatching) start()
  }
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
    release(onDone) {
      if (v8.getHeapStatistics().used_heap_size < COLLECTED_BYTES_MAX) collectGarbage('regular')
      setTimeout(() => {
        trimAllocator()
        onDone()
      }, SWEEP_MS).unref()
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

/** The flavor `last-resort` also releases the empty pages of the heap, but takes three times as long. */
export function collectGarbage(flavor) {
  v8.setFlagsFromString('--expose-gc')
  const gc = process.getBuiltinModule('node:vm').runInNewContext('globalThis.gc')
  v8.setFlagsFromString('--no-expose-gc')
  gc?.({ type: 'major', execution: 'sync', flavor })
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
