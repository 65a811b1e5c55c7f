// Detects log directories whose disk neither completes nor fails its writes. Producers wait meanwhile, and no other
// broker can lead while this one reports that it is healthy. Checked with each heartbeat, and while one is late.
import type { BrokerConfig } from '@odradek/config'
import { storageDirectories } from '@odradek/metadata'
import type { LogDirectory } from '@odradek/storage'
import type { World } from '@odradek/world'

type WatchedDirectory = Pick<LogDirectory, 'state' | 'logs' | 'logsInMaking' | 'setStalled'>

interface Waiting {
  /** A number that changes when the disk completes the awaited work. */
  readonly progress: number
  readonly sinceMs: number
}

export interface DiskWatchdogOptions {
  readonly world: Pick<World, 'clock'>
  readonly directories: () => readonly WatchedDirectory[]
  /** odradek.disk.stall.ms; 0 disables the check. */
  readonly stallMs: () => number
}

/**
 * Undefined when small writes of a busy node may run in the event loop, where they cost least. A broker whose only log
 * directory hangs has nothing left to serve, and its missing heartbeats move the leaders sooner than the watchdog
 * would.
 */
export function directoriesToIsolate(config: BrokerConfig): string[] | undefined {
  const hasOthers = config.logDirs.length > 1 && config.get('odradek.disk.stall.ms') > 0
  return hasOthers || config.get('odradek.disk.isolation.enable') ? storageDirectories(config) : undefined
}

export class DiskWatchdog {
  readonly #options: DiskWatchdogOptions
  /** Logs that wait for a write or a truncation, and directories that wait for new logs. */
  #waiting = new Map<object, Waiting>()

  constructor(options: DiskWatchdogOptions) {
    this.#options = options
  }

  /** Marks a directory as stalled while some of its work has made no progress for the whole stall time. */
  check(): void {
    const { world, directories, stallMs } = this.#options
    const nowMs = world.clock.monotonicMs()
    const before = this.#waiting
    this.#waiting = new Map()
    const waitedMs = (waiter: object, progress: number): number => {
      const known = before.get(waiter)
      const waiting = known?.progress === progress ? known : { progress, sinceMs: nowMs }
      this.#waiting.set(waiter, waiting)
      return nowMs - waiting.sinceMs
    }
    for (const directory of directories()) {
      let longestMs = 0
      // A full disk is not stalled: it completes operations with an error.
      if (directory.state === 'online') {
        if (directory.logsInMaking > 0) longestMs = waitedMs(directory, directory.logs.size)
        for (const log of directory.logs) {
          if (log.ackOffset < log.logEndOffset || log.status === 'truncating') {
            longestMs = Math.max(longestMs, waitedMs(log, log.ackOffset))
          }
        }
      }
      directory.setStalled(stallMs() > 0 && longestMs >= stallMs())
    }
  }
}
