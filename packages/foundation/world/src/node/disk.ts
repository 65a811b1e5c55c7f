import * as fs from 'node:fs'
import * as fsp from 'node:fs/promises'
import { dirname } from 'node:path'
import { promisify } from 'node:util'
import { systemErrorCode } from '../disk-error.ts'
import { FILE_IN_USE, patientDisk } from '../patient-disk.ts'
import type { Disk, DiskFile, Logger, OpenMode } from '../ports.ts'
import { nodeClock, nodeTimers } from './clock.ts'
import { DurableFile, durableFlags } from './durable-file.ts'
import { blockingDisk, ignoreUnsupportedSync, NodeFile, type NodeFileOptions, runInLane, toFileStat } from './file.ts'
import { isolateDirectories } from './isolated-disk.ts'
import { type LinuxCalls, loadLinuxCalls } from './linux-calls.ts'
import type { LoopWatch } from './loop-watch.ts'
import { handlesFilesInLoop, writesInLoop } from './write-placement.ts'

const { O_CREAT, O_EXCL, O_RDONLY, O_RDWR } = fs.constants
const FLAGS: Record<OpenMode, number> = {
  read: O_RDONLY,
  write: O_RDWR,
  create: O_RDWR | O_CREAT,
  exclusive: O_RDWR | O_CREAT | O_EXCL,
  durable: O_RDWR | O_CREAT
}

/** A write that blocks the event loop for longer than this is logged. */
const BLOCKED_MS_MAX = 3_000

/** Loads the system calls lazily on the first large read, so that they do not slow down startup. */
function linuxCallsOnDemand(logger: Logger | undefined): () => LinuxCalls | undefined {
  let calls: LinuxCalls | string | undefined
  return () => {
    if (calls === undefined) {
      calls = loadLinuxCalls()
      const message =
        typeof calls === 'string'
          ? `Fetches copy records from files, because zero copy is not possible: ${calls}`
          : 'Fetches without TLS send cached records with zero copy (sendfile)'
      logger?.log('INFO', 'kafka.network.SocketServer', message)
    }
    return typeof calls === 'string' ? undefined : calls
  }
}

interface NodeDiskOptions {
  readonly zeroCopy?: boolean
  /** Without a watch, small operations always run on the event loop. */
  readonly watch?: LoopWatch
}

export function createNodeDisk(logger?: Logger, { zeroCopy = false, watch }: NodeDiskOptions = {}): Disk {
  const linuxCalls = zeroCopy ? linuxCallsOnDemand(logger) : undefined
  const onBlocked = (path: string, durationMs: number): void => {
    if (durationMs <= BLOCKED_MS_MAX) return
    const cause = `The disk has held up this node for ${Math.round(durationMs)} ms with a write to ${path}`
    logger?.log('ERROR', 'kafka.log.LogManager', `${cause}, and writes again; check the disk`)
  }
  const disk: Disk = {
    ...stateless,
    blocking: blockingDisk,
    open(path, mode) {
      const options = { watch, onBlocked, linuxCalls }
      // New files are created in recently used directories. Looking up an existing file may need disk I/O.
      if (mode !== 'create' || !handlesFilesInLoop(options)) return openFile(path, mode, options)
      return runInLane(path, options, () => new NodeFile(path, fs.openSync(path, FLAGS[mode], 0o644), options))
    },
    mkdir: (path) =>
      writesInLoop(0, { watch })
        ? runInLane(path, { watch, onBlocked }, () => makeFolder(path))
        : makeFolderOnThreads(path).finally(() => watch?.onCompleted()),
    writeFileAtomic: (path, data, options) => writeFileAtomic(path, data, { ...options, watch, onBlocked }),
    isolate: (directories) =>
      isolateDirectories(
        {
          ...stateless,
          open: (path, mode, isDirectoryIdle) => openIsolated(path, mode, { linuxCalls, isDirectoryIdle }),
          mkdir: makeFolderOnThreads,
          writeFileAtomic: (path, data, options) => writeFileAtomic(path, data, { ...options, mayBlock: false })
        },
        directories
      )
  }
  return patientDisk(disk, { clock: nodeClock, timers: nodeTimers, logger }, FILE_IN_USE)
}

const stateless: Omit<Disk, 'open' | 'mkdir' | 'writeFileAtomic'> = {
  readFile: (path) => fsp.readFile(path),

  async readdir(path) {
    return (await fsp.readdir(path)).sort()
  },

  async stat(path) {
    return toFileStat(await fsp.stat(path))
  },

  async exists(path) {
    try {
      await fsp.stat(path)
      return true
    } catch (error) {
      const code = systemErrorCode(error)
      if (code === 'ENOENT' || code === 'ENOTDIR') return false
      throw error
    }
  },

  rename: (from, to) => fsp.rename(from, to),
  unlink: (path) => fsp.unlink(path),
  removeTree,
  syncDir,

  async makePrivate(path, options) {
    const removed = options?.keepsGroup ? 0o007 : 0o077
    try {
      const { mode } = await fsp.stat(path)
      if ((mode & removed) !== 0) await fsp.chmod(path, mode & 0o7777 & ~removed)
    } catch (error) {
      // The file belongs to another user, or its file system has no permissions.
      if (!['EPERM', 'EACCES', 'ENOTSUP', 'ENOSYS', 'EROFS'].includes(systemErrorCode(error) ?? '')) throw error
    }
  },

  async space(path) {
    const stats = await fsp.statfs(path)
    // Blocks are counted in fragments. `bsize` is the preferred size of a transfer, which can be far larger.
    const blockBytes = stats.frsize || stats.bsize
    return { freeBytes: stats.bavail * blockBytes, totalBytes: stats.blocks * blockBytes }
  },

  async lock(path) {
    // Loaded lazily, to keep SQLite off the initial startup path.
    const { lockFile } = await import('./lock.ts')
    return lockFile(path)
  }
}

/**
 * Creates a directory and its parents. Returns false if it already existed. This avoids Node's `recursive` option,
 * which never returns for directories that reject new entries with ENOENT, such as those in /proc.
 */
export function makeFolder(path: string, mode?: number): boolean {
  if (isFolder(path)) return false
  const parent = dirname(path)
  if (parent !== path) makeFolder(parent, mode)
  try {
    fs.mkdirSync(path, { mode })
    return true
  } catch (error) {
    // A concurrent call may have created the directory.
    if (isFolder(path)) return false
    throw error
  }
}

function isFolder(path: string): boolean {
  return fs.statSync(path, { throwIfNoEntry: false })?.isDirectory() ?? false
}

async function makeFolderOnThreads(path: string): Promise<boolean> {
  const exists = async (): Promise<boolean> => (await fsp.stat(path).catch(() => undefined))?.isDirectory() ?? false
  if (await exists()) return false
  if (dirname(path) !== path) await makeFolderOnThreads(dirname(path))
  try {
    await fsp.mkdir(path)
    return true
  } catch (error) {
    if (await exists()) return false
    throw error
  }
}

/**
 * Removes one file at a time. Node's `recursive` option would occupy every thread on a hung disk, and makes twice as
 * many system calls. It is only the fallback for failures, such as a file that is gone or is read-only on Windows.
 */
async function removeTree(path: string): Promise<void> {
  try {
    if ((await fsp.lstat(path)).isDirectory()) return await removeFolder(path)
    await fsp.unlink(path)
  } catch {
    await fsp.rm(path, { recursive: true, force: true })
  }
}

async function removeFolder(path: string): Promise<void> {
  for (const entry of await fsp.readdir(path, { withFileTypes: true })) {
    const inner = `${path}/${entry.name}`
    await (entry.isDirectory() ? removeFolder(inner) : fsp.unlink(inner))
  }
  await fsp.rmdir(path)
}

/**
 * Zero copy needs O_NOATIME here, because updating the access time waits for the file system journal. Only the owner of
 * a file may use that flag.
 */
async function openIsolated(
  path: string,
  mode: OpenMode,
  options: Pick<NodeFileOptions, 'linuxCalls' | 'isDirectoryIdle'>
): Promise<DiskFile> {
  try {
    return await openFile(path, mode, { ...options, mayBlock: false }, options.linuxCalls && fs.constants.O_NOATIME)
  } catch (error) {
    if (systemErrorCode(error) !== 'EPERM') throw error
    return await openFile(path, mode, { mayBlock: false })
  }
}

function openFile(path: string, mode: OpenMode, options: NodeFileOptions, flags = 0): Promise<DiskFile> {
  const [File, syncFlags] = mode === 'durable' ? [DurableFile, durableFlags()] : [NodeFile, 0]
  return new Promise((resolve, reject) => {
    fs.open(path, FLAGS[mode] | syncFlags | flags, 0o644, (error, fd) =>
      error ? reject(error) : resolve(new File(path, fd, options))
    )
  })
}

async function writeFileAtomic(
  path: string,
  data: Buffer,
  options: NodeFileOptions & { sync?: boolean; isPrivate?: boolean }
): Promise<void> {
  const sync = options.sync ?? true
  const temporary = `${path}.tmp`
  if (options.isPrivate) {
    await fsp.rm(temporary, { force: true })
    await promisify(fs.writeFile)(temporary, '', { mode: 0o600 })
  }
  if (!sync && writesInLoop(data.length, options)) {
    await runInLane(path, options, () => {
      fs.writeFileSync(temporary, data, { mode: 0o644 })
      fs.renameSync(temporary, path)
    })
    return
  }
  await replaceOnThreads(path, data, sync)
  options.watch?.onCompleted()
}

async function replaceOnThreads(path: string, data: Buffer, sync: boolean): Promise<void> {
  const temporary = `${path}.tmp`
  await withDescriptor(temporary, 'w', async (fd) => {
    await promisify(fs.writeFile)(fd, data)
    if (sync) await promisify(fs.fsync)(fd)
  })
  await fsp.rename(temporary, path)
  if (!sync) return
  if (process.platform === 'win32') await withDescriptor(path, 'r+', promisify(fs.fsync))
  else await syncDir(dirname(path))
}

async function syncDir(path: string): Promise<void> {
  if (process.platform !== 'win32')
    return withDescriptor(path, 'r', (fd) => promisify(fs.fsync)(fd).catch(ignoreUnsupportedSync))
  // Windows does not guarantee a directory sync. Its journal orders directory changes, and the next file sync flushes
  // the journal.
  await withDescriptor(path, 'r+', promisify(fs.fsync)).catch(() => undefined)
}

/** A FileHandle is not used, because Yarn's Plug'n'Play replaces it by one that cannot sync. */
async function withDescriptor(
  path: string,
  flags: 'r' | 'r+' | 'w',
  use: (fd: number) => Promise<void>
): Promise<void> {
  const fd = await promisify(fs.open)(path, flags, 0o644)
  try {
    await use(fd)
  } finally {
    await promisify(fs.close)(fd)
  }
}
