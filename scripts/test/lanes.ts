// Decides when each test file starts. Tests with real sockets and other programs spend half of their time waiting, but
// in between they need whole cores, so two of them run at a time. Three more lanes start a file only while a core is
// idle, so a slow machine is given no more load than a fast one. Simulations have no real deadlines. They run at a low
// priority, where they fill every pause and delay no other test.
import { availableParallelism, cpus, getPriority } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'

const WAITING_LANES = 2
const SAMPLE_MS = 250
/** The third lane starts a file in a short pause, and the later ones only when the others keep waiting. */
const SHORT_PAUSE: Pause = { samples: 1, idleCores: 0.4 }
const MEDIUM_PAUSE: Pause = { samples: 4, idleCores: 0.6 }
const LONG_PAUSE: Pause = { samples: 12, idleCores: 0.8 }

interface Pause {
  readonly samples: number
  readonly idleCores: number
}

export type Job = () => Promise<void>

export interface Work {
  /** Checks and files that keep one core busy, in the order of their start. */
  readonly computing: readonly Job[]
  /** Files with other processes. */
  readonly waiting: readonly Job[]
  /** Files that lower their own priority. */
  readonly background: readonly Job[]
  /** No file of `waiting` starts before this. */
  readonly prepared: Promise<void>
}

export async function runInLanes(work: Work): Promise<void> {
  const computing = [...work.computing]
  const waiting = [...work.waiting]
  const background = [...work.background]
  const cores = availableParallelism()
  using load = watchLoad(cores)
  let isPrepared = false
  const nextWaiting = () => (isPrepared ? waiting.shift() : undefined)
  const nextIn = (pause: Pause): Job | undefined => {
    if (computing.length > 0) return load.take(SHORT_PAUSE) ? computing.shift() : undefined
    return load.take(pause) ? nextWaiting() : undefined
  }
  const lane = async (next: () => Job | undefined): Promise<void> => {
    while (computing.length + waiting.length + background.length > 0) {
      await (next()?.() ?? sleep(SAMPLE_MS))
    }
  }
  await Promise.all([
    work.prepared.then(() => (isPrepared = true)),
    ...Array.from({ length: cores }, (_, index) =>
      lane(() => (index < WAITING_LANES ? nextWaiting() : undefined) ?? computing.shift())
    ),
    ...[SHORT_PAUSE, MEDIUM_PAUSE, LONG_PAUSE].map((pause) => lane(() => nextIn(pause))),
    ...Array.from({ length: cores }, () => lane(() => background.shift()))
  ])
}

/** `take` is true once for each pause of all processes of the machine, apart from those in the background. */
function watchLoad(cores: number): Disposable & { take(pause: Pause): boolean } {
  // Under `nice`, the system counts all tests as background.
  const isNice = getPriority() > 0
  const sample = () => ({
    atMs: performance.now(),
    busyMs: cpus().reduce((sum, { times }) => sum + times.user + times.sys + times.irq + (isNice ? times.nice : 0), 0)
  })
  let newestFirst = [sample()]
  const timer = setInterval(() => (newestFirst = [sample(), ...newestFirst.slice(0, LONG_PAUSE.samples)]), SAMPLE_MS)
  const take = ({ samples, idleCores }: Pause): boolean => {
    const [end, start] = [newestFirst[0], newestFirst.at(samples)]
    if (start === undefined || cores - (end.busyMs - start.busyMs) / (end.atMs - start.atMs) < idleCores) return false
    newestFirst = [end]
    return true
  }
  return { take, [Symbol.dispose]: () => clearInterval(timer) }
}
