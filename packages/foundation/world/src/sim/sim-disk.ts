// The disk interface of one simulated process. After the death of the process its operations have no effect and never
// settle.

import { dirname } from 'node:path/posix'
import type { Prng } from '@odradek/base'
import { createDiskError } from '../disk-error.ts'
import type { Disk, DiskFile, FileStat, OpenMode, PageCache } from '../ports.ts'
import { WRITTEN } from '../written.ts'
import { type Entry, type FileOperation, type Inode, isLocked, type Opener } from './disk-image.ts'
import type { SimProcess } from './process.ts'
import { simPageCache } from './sim-region.ts'
import type { DiskOperation, SimStorage } from './storage.ts'

interface Parts {
  applyPart?(random: Prng): void
  onSyncError?(): void
}

export class SimDisk implements Disk {
  readonly #storage: SimStorage
  readonly #process: SimProcess

  constructor(storage: SimStorage, process: SimProcess) {
    this.#storage = storage
    this.#process = process
  }

  get regionBytesMin(): number | undefined {
    return this.#storage.conditions.regionBytesMin
  }

  open(path: string, mode: OpenMode): Promise<DiskFile> {
    return this.submit('open', path, () => {
      if (mode !== 'read' && this.#storage.isReadOnly) throw createDiskError('EROFS', 'read-only file system', path)
      return new SimFile(this.#storage, this, this.#storage.image.open(path, mode), {
        path,
        process: this.#process,
        mode
      })
    })
  }

  async readFile(path: string): Promise<Buffer> {
    const file = await this.open(path, 'read')
    try {
      const { size } = await file.stat()
      const bytes = Buffer.allocUnsafeSlow(size)
      return bytes.subarray(0, await file.read(0, bytes, 0, size))
    } finally {
      await file.close()
    }
  }

  async writeFileAtomic(path: string, data: Buffer, { sync = true } = {}): Promise<void> {
    const temporary = `${path}.tmp`
    const file = await this.open(temporary, 'create')
    try {
      await file.truncate(0)
      await file.write(0, [data])
      if (sync) await file.sync()
    } finally {
      await file.close()
    }
    await this.rename(temporary, path)
    if (!sync) return
    if (!this.#storage.image.rules.hasOneJournal) return this.syncDir(dirname(path))
    const renamed = await this.open(path, 'write')
    await renamed.sync().finally(() => renamed.close())
  }

  mkdir(path: string): Promise<boolean> {
    return this.submit('mkdir', path, () => this.#storage.image.mkdir(path))
  }

  readdir(path: string): Promise<string[]> {
    return this.submit('readdir', path, () => this.#storage.image.names(path))
  }

  stat(path: string): Promise<FileStat> {
    return this.submit('stat', path, () => this.#toStat(this.#storage.image.get(path)))
  }

  exists(path: string): Promise<boolean> {
    return this.submit('stat', path, () => this.#storage.image.find(path) !== undefined)
  }

  rename(from: string, to: string): Promise<void> {
    return this.submit('rename', to, () => this.#storage.image.rename(from, to))
  }

  unlink(path: string): Promise<void> {
    return this.submit('unlink', path, () => this.#storage.image.unlink(path))
  }

  removeTree(path: string): Promise<void> {
    const { image } = this.#storage
    return this.submit<void>('removeTree', path, () => void image.removeTree(path), {
      applyPart: (random) => void image.removeTree(path, { limit: random.below(20), random })
    })
  }

  syncDir(path: string): Promise<void> {
    const { image } = this.#storage
    const mark = image.nameMark()
    return this.submit('syncDir', path, () => {
      if (!this.#storage.liesAtSync()) image.syncFolder(path, mark)
    })
  }

  space(path: string): Promise<{ freeBytes: number; totalBytes: number }> {
    return this.submit('stat', path, () => {
      this.#storage.image.get(path)
      const totalBytes = Math.min(this.#storage.conditions.capacityBytes, 2 ** 40)
      if (this.#storage.filledFolders.has(path)) return { freeBytes: 0, totalBytes }
      return { freeBytes: Math.max(0, totalBytes - this.#storage.image.usedBytes()), totalBytes }
    })
  }

  lock(path: string): Promise<{ release(): Promise<void> }> {
    return this.submit('lock', path, () => {
      const inode = this.#storage.image.open(path, 'create')
      if (isLocked(inode)) throw createDiskError('EBUSY', 'another live node holds the lock', path)
      // A separate owner, so that a process cannot lock twice and releases only its own lock.
      const process = this.#process
      const owner = {
        isHeld: true,
        get isAlive() {
          return this.isHeld && process.isAlive
        }
      }
      inode.lockOwner = owner
      return {
        async release() {
          owner.isHeld = false
        }
      }
    })
  }

  /** Open files submit their operations here too. */
  submit<T>(operation: DiskOperation, path: string, apply: () => T, parts: Parts = {}): Promise<T> {
    const { applyPart, onSyncError } = parts
    return new Promise((resolve, reject) => {
      const process = this.#process
      if (process.effect())
        this.#storage.submit({ operation, path, process, apply, applyPart, onSyncError, resolve, reject })
    })
  }

  #toStat(entry: Entry): FileStat {
    const isFile = 'current' in entry
    return {
      size: isFile ? entry.current.size : 0,
      isDirectory: !isFile,
      mtimeMs: this.#storage.simulation.startMs + (isFile ? entry.mtimeMs : 0)
    }
  }
}

class SimFile implements DiskFile {
  readonly path: string
  readonly #storage: SimStorage
  readonly #disk: SimDisk
  readonly #inode: Inode
  readonly #mode: OpenMode
  readonly #opener: Opener
  #isClosed = false
  /** The failed syncs of the file that this descriptor has reported, or that preceded it. */
  #reportedFailures: number

  constructor(storage: SimStorage, disk: SimDisk, inode: Inode, options: Opener & { path: string; mode: OpenMode }) {
    this.#opener = options
    inode.openers.add(options)
    this.path = options.path
    this.#storage = storage
    this.#disk = disk
    this.#inode = inode
    this.#mode = options.mode
    this.#reportedFailures = inode.failedSyncCount
  }

  read(position: number, target: Buffer, offset: number, length: number): Promise<number> {
    return this.#submit('read', false, () => {
      const bytes = this.#inode.current.read(position, target, offset, length)
      this.#storage.disturb(target, offset, bytes)
      return bytes
    })
  }

  write(position: number, buffers: readonly Buffer[]): Promise<void> {
    const { image, simulation, name } = this.#storage
    let operation: FileOperation | undefined
    const written = this.#submit(
      'write',
      true,
      () => {
        // Copied only now, so that bytes that change during the write are detected, as on a real disk.
        const data = Buffer.concat(buffers)
        simulation.trace.add(simulation.nowMs, name, 'disk.bytes', position, data)
        operation = image.write(this.#inode, position, data)
      },
      {
        applyPart: (random) => {
          const data = Buffer.concat(buffers)
          try {
            image.write(this.#inode, position, data.subarray(0, random.below(data.length + 1)))
          } catch {
            // The disk has no room for a partial write either.
          }
        }
      }
    )
    if (this.#mode === 'durable') return written.then(() => this.#syncWrite(operation as FileOperation))
    return operation === undefined ? written : WRITTEN
  }

  sync(): Promise<void> {
    // Data written while the sync runs is not included.
    const { operations } = this.#inode
    return this.#sync((nameMark) => this.#storage.image.sync(this.#inode, operations, nameMark))
  }

  /** A failure also drops the other running writes. Like Linux, this reports it once to each descriptor. */
  #syncWrite(write: FileOperation): Promise<void> {
    return this.#sync((nameMark) => {
      const hasFailed = this.#reportedFailures < this.#inode.failedSyncCount
      this.#reportedFailures = this.#inode.failedSyncCount
      if (hasFailed) throw createDiskError('EIO', 'sync failed', this.path)
      this.#storage.image.syncWrite(this.#inode, write, nameMark)
    })
  }

  #sync(makeDurable: (nameMark: number) => void): Promise<void> {
    const { image } = this.#storage
    const nameMark = image.nameMark()
    const onSyncError = (): void => {
      image.forgetUnsynced(this.#inode)
      this.#reportedFailures = this.#inode.failedSyncCount
    }
    return this.#submit(
      'sync',
      false,
      () => {
        try {
          this.#storage.checkRoomAtSync()
        } catch (error) {
          onSyncError()
          throw error
        }
        if (!this.#storage.liesAtSync()) makeDurable(nameMark)
      },
      { onSyncError }
    )
  }

  truncate(size: number): Promise<void> {
    return this.#submit('truncate', true, () => this.#storage.image.truncate(this.#inode, size))
  }

  stat(): Promise<FileStat> {
    const inode = this.#inode
    const { startMs } = this.#storage.simulation
    return this.#submit('stat', false, () => ({
      size: inode.current.size,
      isDirectory: false,
      mtimeMs: startMs + inode.mtimeMs
    }))
  }

  pageCache(): PageCache | undefined {
    return this.#isClosed || this.#storage.conditions.cachedChance === 0
      ? undefined
      : simPageCache(this.#storage, this.#inode)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#inode.openers.delete(this.#opener)
  }

  #submit<T>(operation: DiskOperation, changes: boolean, apply: () => T, parts?: Parts): Promise<T> {
    if (this.#isClosed) return Promise.reject(createDiskError('EBADF', 'the file is closed', this.path))
    if (changes && this.#mode === 'read')
      return Promise.reject(createDiskError('EBADF', 'the file is open for reading only', this.path))
    return this.#disk.submit(operation, this.path, apply, parts)
  }
}
