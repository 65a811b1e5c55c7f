// A bounded pool of open files, because a node has many more segments than available descriptors. A LogFile is opened
// on demand. Above the limit, the pool closes the oldest file that has not been used again (second-chance eviction).
// Files in use are never evicted, so in-flight operations can exceed the limit.

import {
  type Disk,
  type DiskFile,
  type DiskObstacle,
  type FileRegion,
  type PageCache,
  systemErrorCode,
  WRITTEN
} from '@odradek/world'
import { PREFIX_COPY_SUFFIX } from '../directory/own-files.ts'

export const OPEN_FILES_MAX = 512
const COPY_BYTES = 1024 * 1024

/** Running out of descriptors is transient, and not a disk fault. `release` closes the unused descriptors. */
export function descriptorShortage(release: () => void): DiskObstacle {
  return {
    matches: (error) => ['EMFILE', 'ENFILE'].includes(systemErrorCode(error) ?? ''),
    warning: 'No file descriptor is available and the logs wait for one; raise ulimit -n or lower max.connections',
    beforeRetry: release
  }
}

interface Rename {
  isHinderedBy(file: LogFile): boolean
  /** The files that stay closed until `ended`. */
  readonly files: Set<LogFile>
  readonly ended: Promise<void>
}

const folderOf = (path: string): string => path.slice(0, path.lastIndexOf('/'))

export class FilePool {
  readonly disk: Disk
  readonly #limit: number
  /** Oldest first, each with the folder in which it was opened. */
  readonly #open = new Map<LogFile, string>()
  /** The same files by folder, so that a rename need not look at all of them. */
  readonly #openByFolder = new Map<string, Set<LogFile>>()
  /** The open files that were used since they were last inserted into `#open`. */
  readonly #used = new Set<LogFile>()
  readonly #opening = new Set<LogFile>()
  readonly #renames = new Set<Rename>()

  constructor(disk: Disk, limit = OPEN_FILES_MAX) {
    this.disk = disk
    this.#limit = limit
  }

  get openCount(): number {
    return this.#open.size
  }

  /**
   * Renames a file or folder of a log. Windows neither replaces an open file nor moves a folder with one, so these are
   * closed first. Their users wait, and continue in the renamed folder.
   */
  async rename(from: string, to: string): Promise<void> {
    const folder = `${from}/`
    const isHinderedBy = ({ path }: LogFile): boolean => path === to || path.startsWith(folder)
    const near = [from, folderOf(from), folderOf(to)].flatMap((each) => [...(this.#openByFolder.get(each) ?? [])])
    const files = new Set([...near, ...this.#opening].filter(isHinderedBy))

    const { promise: ended, resolve } = Promise.withResolvers<void>()
    const rename = { isHinderedBy, files, ended }
    this.#renames.add(rename)
    try {
      if (files.size > 0) await Promise.all(Array.from(files, (file) => file.close()))
      await this.disk.rename(from, to)
      for (const file of files) {
        if (file.path.startsWith(folder)) file.path = to + file.path.slice(from.length)
      }
    } finally {
      this.#renames.delete(rename)
      resolve()
    }
  }

  /** Returns a promise for the end of any rename during which the file must stay closed. */
  whenRenamed(file: LogFile): Promise<void> | undefined {
    const rename = this.#renames.values().find((each) => each.isHinderedBy(file))
    rename?.files.add(file)
    return rename?.ended
  }

  /** A rename waits for the files that are being opened, and closes them. */
  trackOpening(file: LogFile, opening: Promise<unknown>): void {
    const done = (): boolean => this.#opening.delete(file)
    this.#opening.add(file)
    opening.then(done, done)
  }

  onOpened(file: LogFile): void {
    const folder = folderOf(file.path)
    this.#open.set(file, folder)
    this.#openByFolder.getOrInsert(folder, new Set()).add(file)
    if (this.#open.size > this.#limit) this.#closeOldest()
  }

  /** Does not reorder `#open`: repeatedly moving a few keys to the end of a large Map gets slower as the Map grows. */
  onUsed(file: LogFile): void {
    this.#used.add(file)
    if (this.#open.size > this.#limit) this.#closeOldest()
  }

  onClosed(file: LogFile): void {
    const folder = this.#open.get(file)
    if (folder === undefined) return

    this.#open.delete(file)
    this.#used.delete(file)
    const neighbours = this.#openByFolder.get(folder)
    neighbours?.delete(file)
    if (neighbours?.size === 0) this.#openByFolder.delete(folder)
  }

  /** Closes unused descriptors, because other files wait for one. */
  closeIdle(): void {
    for (const file of this.#open.keys()) {
      if (!file.isBusy) file.close().catch(() => undefined)
    }
  }

  /** A recently used file gets a second chance: it moves to the end, where the loop visits it again. */
  #closeOldest(): void {
    for (const [file, folder] of this.#open) {
      if (this.#open.size <= this.#limit) return
      if (file.isBusy) continue

      if (this.#used.delete(file)) {
        this.#open.delete(file)
        this.#open.set(file, folder)
      } else {
        file.close().catch(() => undefined)
      }
    }
  }
}

export class LogFile {
  path: string
  /** False until the first write has created the file: opening may create it. */
  isCreated: boolean
  readonly #pool: FilePool
  #handle: DiskFile | undefined
  #opening: Promise<DiskFile> | undefined
  #users = 0
  #isRemoved = false
  /** The end of the last region that was lent. The bytes before it must not change. */
  #lentBytes = 0

  constructor(pool: FilePool, path: string, isCreated: boolean) {
    this.#pool = pool
    this.path = path
    this.isCreated = isCreated
  }

  get isBusy(): boolean {
    return this.#users > 0
  }

  read(position: number, target: Buffer, offset: number, length: number): Promise<number> {
    return this.#withHandle((file) => file.read(position, target, offset, length), 'write')
  }

  /** False unless the file is open, and fills `target` without a wait. */
  readCached(position: number, target: Buffer): boolean {
    return this.#handle !== undefined && this.#ready(this.#handle).readCached?.(position, target) === true
  }

  write(position: number, buffers: readonly Buffer[]): Promise<void> {
    return this.#withHandle((file) => file.write(position, buffers))
  }

  /** Creates the file if it does not exist. */
  create(): Promise<void> {
    return this.#withHandle(async () => undefined)
  }

  sync(): Promise<void> {
    return this.#withHandle((file) => file.sync())
  }

  /** Undefined unless the file is open and the disk has zero copy. */
  get pageCache(): PageCache | undefined {
    return this.#handle && this.#ready(this.#handle).pageCache?.()
  }

  lend(position: number, length: number): FileRegion | undefined {
    const region = this.pageCache?.lend(position, length)
    if (region !== undefined) this.#lentBytes = Math.max(this.#lentBytes, position + length)
    return region
  }

  /** The caller syncs the file and its folder afterwards. */
  truncate(size: number): Promise<void> {
    return size < this.#lentBytes ? this.#replaceWithPrefix(size) : this.#withHandle((file) => file.truncate(size))
  }

  /**
   * Sockets refer to the pages of lent regions until their peers have them, and a truncation would overwrite those.
   * Only bytes below the high watermark are lent, so this copy is needed only after an unclean election.
   */
  async #replaceWithPrefix(size: number): Promise<void> {
    const { disk } = this.#pool
    const path = this.path + PREFIX_COPY_SUFFIX
    const copy = await disk.open(path, 'create')
    try {
      await copy.truncate(0)
      const buffer = Buffer.allocUnsafeSlow(COPY_BYTES)
      for (let position = 0; position < size; position += COPY_BYTES) {
        const read = await this.read(position, buffer, 0, Math.min(COPY_BYTES, size - position))
        await copy.write(position, [buffer.subarray(0, read)])
      }
      await copy.sync()
      await copy.close()
      await this.#pool.rename(path, this.path)
    } catch (error) {
      await copy.close()
      await disk.unlink(path).catch(() => undefined)
      throw error
    }
    this.#lentBytes = size
  }

  size(): Promise<number> {
    return this.#withHandle(async (file) => (await file.stat()).size, 'write')
  }

  /** Reads the whole file. */
  async readAll(): Promise<Buffer> {
    const size = await this.size()
    const data = Buffer.allocUnsafe(size)
    return data.subarray(0, size === 0 ? 0 : await this.read(0, data, 0, size))
  }

  /** Moves the file. Its users wait for that. */
  async rename(path: string): Promise<void> {
    const from = this.path
    this.path = path
    if (!this.isCreated || from === path) return
    await this.#pool.rename(from, path).catch((error: unknown) => {
      this.path = from
      throw error
    })
  }

  /** Removes the file, if it exists; it is never opened again. */
  async remove(): Promise<void> {
    this.#isRemoved = true
    await this.close()
    if (this.isCreated)
      await this.#pool.disk.unlink(this.path).catch((error: unknown) => {
        if (systemErrorCode(error) !== 'ENOENT') throw error
      })
  }

  /** Closes the descriptor; the next use opens it again. */
  async close(): Promise<void> {
    this.#pool.onClosed(this)
    const handle = this.#handle ?? this.#opening?.catch(() => undefined)
    this.#handle = undefined
    this.#opening = undefined
    await (await handle)?.close()
  }

  readonly #done = (): void => {
    this.#users--
  }

  #ready(handle: DiskFile): DiskFile {
    this.#pool.onUsed(this)
    return handle
  }

  /**
   * `operation` must make a single call on the file, synchronously, because a rename closes files that are in use. A
   * write recreates a file that was deleted externally: the missing records then count as damage to one log, not as a
   * disk failure.
   */
  #withHandle<T>(operation: (file: DiskFile) => Promise<T>, mode: 'write' | 'create' = 'create'): Promise<T> {
    const handle = this.#handle
    const renamed = handle ? undefined : this.#pool.whenRenamed(this)
    if (renamed) return renamed.then(() => this.#withHandle(operation, mode))
    this.#users++
    const result = handle ? operation(this.#ready(handle)) : this.#opened(mode).then(operation)
    if (result !== WRITTEN) return result.finally(this.#done)
    this.#done()
    return result
  }

  #opened(mode: 'write' | 'create'): Promise<DiskFile> {
    if (this.#isRemoved)
      return Promise.reject(Object.assign(new Error(`${this.path} was removed`), { code: 'ENOENT', path: this.path }))
    if (this.#opening) return this.#opening
    const opening = this.#pool.disk.open(this.path, this.isCreated ? mode : 'create').then(
      (handle) => {
        this.isCreated = true
        if (this.#opening === opening) {
          this.#handle = handle
          this.#opening = undefined
          this.#pool.onOpened(this)
        }
        return handle
      },
      (error: unknown) => {
        if (this.#opening === opening) this.#opening = undefined
        throw error
      }
    )
    this.#opening = opening
    this.#pool.trackOpening(this, opening)
    return opening
  }
}
