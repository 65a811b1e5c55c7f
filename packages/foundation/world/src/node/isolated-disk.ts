// A disk for a node with several directories, any of which may hang. No operation runs on the event loop, and the
// operations under one directory never occupy all libuv threads, so that the other directories keep working.
import { Semaphore } from '@odradek/base'
import type { Disk, DiskFile, OpenMode } from '../ports.ts'

const POOL_THREADS_DEFAULT = 4

interface DiskOnThreads extends Omit<Disk, 'open'> {
  /** `isDirectoryIdle` returns true if no operation under the file's directory is in progress. */
  open(path: string, mode: OpenMode, isDirectoryIdle: () => boolean): Promise<DiskFile>
}

/** Each operation of `disk` must use one thread at a time, and never the event loop. */
export function isolateDirectories(disk: DiskOnThreads, directories: readonly string[]): Disk {
  const threads = Number.parseInt(process.env.UV_THREADPOOL_SIZE ?? '', 10) || POOL_THREADS_DEFAULT
  const width = Math.max(1, threads - 1)
  // The longest path comes first, because one directory may be mounted inside another.
  const lanes = directories
    .toSorted((a, b) => b.length - a.length)
    .map((path) => ({ path, lane: new Semaphore(() => width) }))
  const elsewhere = new Semaphore(() => width)
  const laneFor = (path: string): Semaphore =>
    lanes.find((entry) => path === entry.path || path.startsWith(`${entry.path}/`))?.lane ?? elsewhere
  const inLane =
    <A extends unknown[], T>(operation: (path: string, ...rest: A) => Promise<T>) =>
    (path: string, ...rest: A): Promise<T> =>
      laneFor(path).run(() => operation(path, ...rest))
  return {
    async open(path, mode) {
      const lane = laneFor(path)
      return fileInLane(await lane.run(() => disk.open(path, mode, () => lane.isIdle)), lane)
    },
    readFile: inLane(disk.readFile),
    writeFileAtomic: inLane(disk.writeFileAtomic),
    mkdir: inLane(disk.mkdir),
    readdir: inLane(disk.readdir),
    stat: inLane(disk.stat),
    exists: inLane(disk.exists),
    rename: inLane(disk.rename),
    unlink: inLane(disk.unlink),
    removeTree: inLane(disk.removeTree),
    syncDir: inLane(disk.syncDir),
    space: inLane(disk.space),
    makePrivate: disk.makePrivate && inLane(disk.makePrivate),
    lock: disk.lock
  }
}

function fileInLane(file: DiskFile, lane: Semaphore): DiskFile {
  return {
    path: file.path,
    read: (position, target, offset, length) => lane.run(() => file.read(position, target, offset, length)),
    write: (position, buffers) => lane.run(() => file.write(position, buffers)),
    sync: () => lane.run(() => file.sync()),
    truncate: (size) => lane.run(() => file.truncate(size)),
    stat: () => lane.run(() => file.stat()),
    close: () => lane.run(() => file.close()),
    pageCache: () => file.pageCache?.()
  }
}
