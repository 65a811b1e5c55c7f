// A disk wrapper that retries operations during a transient condition that is not a disk fault. After one minute, the
// operation fails normally. Operations on open files and failed syncs are never retried.

import { SerialQueue } from '@odradek/base'
import { systemErrorCode } from './disk-error.ts'
import type { Disk, Logger, World } from './ports.ts'
import { sleep } from './waiting.ts'

const RETRY_MS = 50
const QUIET_MS = 1000
const PATIENCE_MS = 60_000

export interface DiskObstacle {
  matches(error: unknown): boolean
  /** Logged once when operations have waited for a second. */
  readonly warning: string
  beforeRetry?(): void
}

/**
 * True for the errors that Windows (or a Windows disk mounted elsewhere) returns for a file that another program has
 * open. Other system calls use the same codes for missing permissions, which is not transient.
 */
export function isFileInUse(error: unknown): boolean {
  const code = systemErrorCode(error)
  const syscall = (error as { syscall?: string } | undefined)?.syscall
  // A removed file may keep its name until its last reader has closed it.
  if (code === 'ENOTEMPTY') return syscall === 'rmdir'
  if (code !== 'EBUSY' && code !== 'EPERM' && code !== 'EACCES') return false
  if (syscall === 'rename') return true
  if (syscall === 'unlink' || syscall === 'rmdir') return code !== 'EACCES'
  return code === 'EBUSY' && (syscall === 'open' || syscall === 'stat' || syscall === 'lstat')
}

/** The transient condition that every world's disk retries on. */
export const FILE_IN_USE: DiskObstacle = {
  matches: isFileInUse,
  warning: 'Waiting for a file that seems to be open in another program, such as a virus scanner or a backup'
}

type Surroundings = Pick<World, 'clock' | 'timers'> & { readonly logger?: Logger }

export function patientDisk(disk: Disk, world: Surroundings, obstacle: DiskObstacle): Disk {
  const retry = createRetry(world, obstacle)
  // A retried atomic write must not overwrite a later one.
  const replacements = new SerialQueue()
  const wrap = (inner: Disk): Disk => ({
    open: (path, mode) => retry(() => inner.open(path, mode)),
    readFile: (path) => retry(() => inner.readFile(path)),
    writeFileAtomic: (path, data, options) =>
      replacements.run(() => retry(() => inner.writeFileAtomic(path, data, options)), path),
    mkdir: (path) => retry(() => inner.mkdir(path)),
    readdir: (path) => retry(() => inner.readdir(path)),
    stat: (path) => retry(() => inner.stat(path)),
    exists: (path) => retry(() => inner.exists(path)),
    rename: (from, to) => retry(() => inner.rename(from, to)),
    unlink: (path) => retry(() => inner.unlink(path)),
    removeTree: (path) => retry(() => inner.removeTree(path)),
    syncDir: (path) => retry(() => inner.syncDir(path)),
    space: (path) => inner.space(path),
    lock: (path) => inner.lock(path),
    blocking: inner.blocking,
    makePrivate: inner.makePrivate?.bind(inner),
    isolate: inner.isolate && ((directories) => wrap(inner.isolate?.(directories) ?? inner)),
    get regionBytesMin() {
      return inner.regionBytesMin
    }
  })
  return wrap(disk)
}

function createRetry(world: Surroundings, obstacle: DiskObstacle): <T>(operation: () => Promise<T>) => Promise<T> {
  let isReported = false
  return async (operation) => {
    for (let sinceMs: number | undefined; ; await sleep(world, RETRY_MS)) {
      try {
        const result = await operation()
        if (sinceMs !== undefined) isReported = false
        return result
      } catch (error) {
        if (!obstacle.matches(error)) throw error
        sinceMs ??= world.clock.monotonicMs()
        const waitedMs = world.clock.monotonicMs() - sinceMs
        if (waitedMs >= PATIENCE_MS) throw error
        if (waitedMs >= QUIET_MS && !isReported) {
          isReported = true
          world.logger?.log('WARN', 'kafka.log.LogManager', `${obstacle.warning} (${(error as Error).message})`)
        }
        obstacle.beforeRetry?.()
      }
    }
  }
}
