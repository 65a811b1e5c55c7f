// Keeps the heap of a running server small, and its collections out of the way. V8 refuses cached code once one of
// these flags is set, so launch.mjs loads this file after the start. Flags on Node's command line would need a second
// start of Node, a quarter of a broker's start.
import { CHECK_MS, releaseMemoryWhenIdle } from './idle-memory.mjs'

const { PerformanceObserver, performance } = process.getBuiltinModule('node:perf_hooks')
const v8 = process.getBuiltinModule('node:v8')

/** A semi-space of 8 MB has at least this room. In a smaller one, the requests in flight survive collections. */
const SEMI_SPACE_BYTES = 7.5 * 1024 * 1024
/**
 * A node with a larger old generation has many partitions, and so large requests. Its semi-space may grow to half of
 * the excess.
 */
const SMALL_OLD_BYTES_MAX = 72 * 1024 * 1024
/**
 * V8 collects short-lived buffers in the young generation when they reach 32 MB. With less room, they cause full
 * collections instead.
 */
const OLD_ROOM_BYTES_MIN = 40 * 1024 * 1024
const GROWTH_STEP_PERCENT = 50
/** The full collections of a node with many partitions took half of its CPU time when its heap could grow only by half. */
const LARGE_GROWTH_PERCENT = 150
/**
 * V8 shrinks the heap 8 s after its last full collection, which discards most optimised code. With this delay, each
 * collection of idle-memory.mjs postpones that, so it happens only after the pools have dropped their buffers.
 */
const SHRINK_DELAY_MS = 2 * CHECK_MS
const IDLE_MS = 2000
const IDLE_UTILIZATION_MAX = 0.1
/** A full collection of a larger heap would be a noticeable pause. */
const COLLECTED_BYTES_MAX = 48 * 1024 * 1024
/** At this distance from the event loop, V8's four threads together weigh as much as one other thread. */
const NICER = 6
const NICEST = 19

export function keepHeapSmall() {
  const isYoungChosen = /--max.semi.space.size/.test([process.env.NODE_OPTIONS, ...process.execArgv].join(' '))
  const adjust = () => {
    const spaces = v8.getHeapSpaceStatistics()
    setFlag('heap-growing-percent', oldGrowthPercent(spaces))
    if (!isYoungChosen) setFlag('semi-space-growth-factor', youngGrowthFactor(spaces))
  }
  adjust()
  // After one burst V8 would allocate a request's objects in the old generation, where they keep young ones alive.
  v8.setFlagsFromString('--no-allocation-site-pretenuring')
  setFlag('memory-reducer-delay-ms', SHRINK_DELAY_MS)
  new PerformanceObserver(adjust).observe({ entryTypes: ['gc'] })
  releaseMemoryWhenIdle()
  const began = performance.eventLoopUtilization()
  setTimeout(() => {
    const isIdle = performance.eventLoopUtilization(began).utilization < IDLE_UTILIZATION_MAX
    // V8 would return the garbage of the start only after minutes.
    if (isIdle && v8.getHeapStatistics().used_heap_size < COLLECTED_BYTES_MAX) shrinkHeap()
  }, IDLE_MS).unref()
}

/** The flavor `last-resort` also releases the empty pages of the heap. */
function shrinkHeap() {
  v8.setFlagsFromString('--expose-gc')
  const gc = process.getBuiltinModule('node:vm').runInNewContext('globalThis.gc')
  v8.setFlagsFromString('--no-expose-gc')
  gc?.({ type: 'major', execution: 'sync', flavor: 'last-resort' })
}

/**
 * V8 marks the heap on four threads, whatever the number of cores. On a busy machine they kept the event loop from
 * running for 30 to 50 ms in each full collection. Only Linux has a priority for each thread.
 */
export function putEventLoopFirst() {
  if (process.platform !== 'linux') return
  const { readdirSync, readFileSync } = process.getBuiltinModule('node:fs')
  const { getPriority, setPriority } = process.getBuiltinModule('node:os')
  try {
    const priority = Math.min(getPriority() + NICER, NICEST)
    for (const thread of readdirSync('/proc/self/task')) {
      if (readFileSync(`/proc/self/task/${thread}/comm`, 'latin1').includes('V8Worker'))
        setPriority(Number(thread), priority)
    }
  } catch {
    // A sandbox may hide /proc or refuse the call, which only makes the collections more noticeable.
  }
}

const flags = new Map()

function setFlag(name, value) {
  if (flags.get(name) !== value) v8.setFlagsFromString(`--${name}=${value}`)
  flags.set(name, value)
}

/**
 * Between collections, a small old generation grows by half or by OLD_ROOM_BYTES_MIN, and a large one by
 * LARGE_GROWTH_PERCENT. V8 alone would let it grow up to fourfold.
 */
function oldGrowthPercent(spaces) {
  const bytes = oldBytes(spaces)
  if (bytes > SMALL_OLD_BYTES_MAX) return LARGE_GROWTH_PERCENT
  return GROWTH_STEP_PERCENT * Math.ceil((100 * OLD_ROOM_BYTES_MIN) / bytes / GROWTH_STEP_PERCENT)
}

function oldBytes(spaces) {
  return spaces.reduce((sum, space) => sum + (space.space_name.startsWith('new_') ? 0 : space.space_used_size), 0)
}

/**
 * V8 reads its maximum only before any script runs, but the factor of growth each time. Growth cannot stay off, because
 * V8 shrinks the young generation of an idle process. A single long task can pass the limit; V8 takes that memory back
 * when the load ends.
 */
function youngGrowthFactor(spaces) {
  const young = spaces.find(({ space_name }) => space_name === 'new_space')
  const wantedBytes = Math.max(SEMI_SPACE_BYTES, (oldBytes(spaces) - SMALL_OLD_BYTES_MAX) / 2)
  return young?.space_used_size + young?.space_available_size >= wantedBytes ? 1 : 2
}
