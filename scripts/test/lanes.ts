// Decides when each test file starts. Tests with real sockets and other programs spend half of their time waiting, but in between they need whole
// cores, so two of them run at a time. Two more lanes fill the pauses: they start a file only while a core is idle. They take the files that
// compute; after those, one of them takes the others too.
// A slow machine has fewer pauses, so it is given no more load than a fast one.
import { availableParallelism, cpus } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'

const WAITING_LANES = 2
const SAMPLE_MS = 250
/** The part of a core that must have been idle in the last sample. */
const IDLE_CORES_MIN = 0.4

export type Job = () => Promise<void>

export interface Work {
  /** Checks and files that keep one core busy, in the order of their start. */
  readonly computing: readonly Job[]
  /** Files with other processes. */
  readonly waiting: readonly Job[]
  /** No file of `waiting` starts before this. */
  readonly prepared: Promise<void>
}

export async function runInLanes(work: Work): Promise<void> {
  const computing = [...work.computing]
  const waiting = [...work.waiting]
  const cores = availableParallelism()
  using load = watchLoad(cores)
  let isPrepared = false
  const nextWaiting = () => (isPrepared ? waiting.shift() : undefined)
  const lane = async (next: () => Job | undefined): Promise<void> => {
    while (computing.length + waiting.length > 0) {
      await (next()?.() ?? sleep(SAMPLE_MS))
    }
  }
  await Promise.all([
    work.prepared.then(() => (isPrepared = true)),
    ...Array.from({ length: cores }, (_, index) =>
      lane(() => (index < WAITING_LANES ? nextWaiting() : undefined) ?? computing.shift())
    ),
    lane(() => (load.takeIdleCore() ? (computing.shift() ?? nextWaiting()) : undefined)),
    lane(() => (computing.length > 0 && load.takeIdleCore() ? computing.shift() : undefined))
  ])
}

/** `takeIdleCore` is true once for each core that all processes of the machine left idle in the last sample. */
function watchLoad(cores: number): Disposable & { takeIdleCore(): boolean } {
  const sample = () => ({
    atMs: performance.now(),
    busyMs: cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0)
  })
  let last = sample()
  let idleCores = 0
  const timer = setInterval(() => {
    const now = sample()
    idleCores = cores - (now.busyMs - last.busyMs) / (now.atMs - last.atMs)
    last = now
  }, SAMPLE_MS)
  return { takeIdleCore: () => idleCores-- >= IDLE_CORES_MIN, [Symbol.dispose]: () => clearInterval(timer) }
}
