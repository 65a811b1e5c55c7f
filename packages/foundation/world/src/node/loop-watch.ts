// Determines whether a node is busy enough to run file operations on its event loop (see write-placement.ts). A busy
// node has a watchdog thread that logs when such an operation hangs.
import type { Worker } from 'node:worker_threads'
import { UNUSED_MEMORY_MS } from '@odradek/base'
import type { Logger } from '../ports.ts'

/** A node becomes busy at this many file operations per second. */
export const BUSY_OPERATIONS = 256
/** A busy node is quiet again after a period with fewer operations. */
export const QUIET = { periodMs: 10_000, operations: 4 * BUSY_OPERATIONS }
const LOGGER = 'kafka.log.LogManager'
const MESSAGE =
  'A write to the disk has not returned for 5 s. This node responds to nothing until it does, and other in-sync replicas take over its partitions; check the disk'

/**
 * The thread imports no module, so it starts even if the program is on the hung disk. It counts its sleeps instead of
 * reading a clock, so that a suspended process is not mistaken for a hung disk.
 */
const THREAD = `
const { sequence, pauseMs, descriptor, text } = process.getBuiltinModule('node:worker_threads').workerData
for (let last = 0, pauses = 0; ; ) {
  Atomics.wait(sequence, 1, 0, pauseMs)
  const current = Atomics.load(sequence, 0)
  pauses = current === last && (current & 1) === 1 ? pauses + 1 : 0
  last = current
  if (pauses !== 5) continue
  const now = new Date()
  const time = new Date(now - now.getTimezoneOffset() * 60000).toISOString().slice(0, -1).replace('T', ' ').replace('.', ',')
  try {
    process.getBuiltinModule('node:fs').writeSync(descriptor, '[' + time + '] ' + text)
  } catch {}
}`

export interface LoopWatchOptions {
  readonly logger: Logger
  /** The thread writes its line here, because the logger needs the event loop. Default: standard output. */
  readonly descriptor?: number
  /** The thread's polling interval. It logs a hang after five intervals. */
  readonly pauseMs?: number
}

export class LoopWatch {
  readonly #options: LoopWatchOptions
  /** The first number is odd while an operation runs in the event loop. */
  readonly #sequence = new Int32Array(new SharedArrayBuffer(8))
  #isBusy = false
  #operations = 0
  #secondBeganMs = -Infinity
  #thread: Worker | undefined
  #hasThreadFailed = false
  /** Runs while the thread is kept for the next load. */
  #keepTimer: NodeJS.Timeout | undefined

  constructor(options: LoopWatchOptions) {
    this.#options = options
  }

  /** True while small operations may run in the event loop. */
  get isBusy(): boolean {
    return this.#isBusy
  }

  /** Only completed operations count, so that a hanging disk does not make a node busy. */
  onCompleted(): void {
    this.#operations++
    if (this.#isBusy) return
    const nowMs = performance.now()
    if (nowMs - this.#secondBeganMs > 1000) {
      this.#secondBeganMs = nowMs
      this.#operations = 1
    } else if (this.#operations >= BUSY_OPERATIONS) this.#stayBusy()
  }

  /** Runs a synchronous file operation of a busy node. */
  run<T>(operation: () => T): T {
    if (this.#thread === undefined && this.#isBusy && !this.#hasThreadFailed) this.#startThread()
    Atomics.add(this.#sequence, 0, 1)
    try {
      return operation()
    } finally {
      Atomics.add(this.#sequence, 0, 1)
      this.onCompleted()
    }
  }

  #stayBusy(): void {
    this.#isBusy = true
    this.#operations = 0
    const review = (): void => {
      if (this.#operations >= QUIET.operations) {
        this.#keepThread()
        this.#stayBusy()
      } else this.#becomeQuiet()
    }
    setTimeout(review, QUIET.periodMs).unref()
  }

  #becomeQuiet(): void {
    this.#isBusy = false
    this.#operations = 0
    this.#endUnusedThread()
  }

  /**
   * Starting the thread costs as much as thousands of requests, so it outlives a load as the buffer pools do. It does
   * not outlive a short spell of work, such as the creation of a topic.
   */
  #keepThread(): void {
    clearTimeout(this.#keepTimer)
    this.#keepTimer = setTimeout(() => {
      this.#keepTimer = undefined
      this.#endUnusedThread()
    }, UNUSED_MEMORY_MS).unref()
  }

  #endUnusedThread(): void {
    if (this.#isBusy || this.#keepTimer !== undefined) return
    void this.#thread?.terminate()
    this.#thread = undefined
  }

  #startThread(): void {
    const { logger, descriptor = 1, pauseMs = 1000 } = this.#options
    if (!logger.isEnabled('ERROR', LOGGER)) return
    const onError = (error: unknown): void => {
      this.#hasThreadFailed = true
      logger.log('WARN', LOGGER, 'A hanging disk will not be logged, because its thread did not start', error)
    }
    const workerData = { sequence: this.#sequence, pauseMs, descriptor, text: `ERROR ${MESSAGE} (${LOGGER})\n` }
    try {
      const { Worker } = process.getBuiltinModule('node:worker_threads')
      // Without the flags and variables of the process it preloads no modules.
      this.#thread = new Worker(THREAD, { eval: true, name: 'disk watch', workerData, execArgv: [], env: {} })
      this.#thread.on('error', onError).unref()
    } catch (error) {
      onError(error)
    }
  }
}
