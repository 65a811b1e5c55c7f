// Objects as files below a folder. A file is written under its final name, so that a crash leaves nothing that `delete`
// does not find. Empty folders stay, because another broker may be about to write into them.
import { posix } from 'node:path'
import type { FolderSettings } from '@odradek/config'
import {
  createDiskError,
  type Disk,
  type DiskFile,
  isPortableName,
  NamedFolders,
  systemErrorCode,
  unlessAborted
} from '@odradek/world'
import { type ByteRange, remoteCorrupt, remoteNotFound, remoteUnavailable } from '../remote-storage.ts'
import { type ObjectContent, type ObjectStore, objectName, WHOLE_BYTES_MAX } from './object-store.ts'

/** Sync after this many bytes, because one sync of a whole segment would stall the disk's other writers. */
const UNSYNCED_BYTES_MAX = 32 * 1024 * 1024
const SYNCED_FOLDERS_MAX = 1000

/** Directory names end with a topic id, so only their start can be a Windows device name, as in `aux.events`. */
const isDeviceName = (name: string): boolean => !isPortableName(name) && isPortableName(`+${name}`)

interface Privacy {
  /** Only the owner can open what is written. A root that exists keeps its permissions. */
  readonly isPrivate?: boolean
  /** Whether the group keeps its permissions in a private store. Asked once, before the first write. */
  readonly isSharedWithGroup?: (disk: Disk) => Promise<boolean>
}

export class FolderStore implements ObjectStore {
  readonly location: string
  readonly #createsRoot: boolean
  readonly #isPrivate: boolean
  readonly #isSharedWithGroup: Privacy['isSharedWithGroup']
  #keepsGroup: Promise<boolean> | undefined
  readonly #disk: Disk
  /** Whether this process has synced a directory's entry and its ancestors. False after a failed attempt. */
  readonly #syncedFolders = new Map<string, boolean>()

  constructor(disk: Disk, { root, createsRoot, isPrivate = false, isSharedWithGroup }: FolderSettings & Privacy) {
    this.location = root.replace(/(?<=.)\/+$/, '')
    this.#createsRoot = createsRoot
    this.#isPrivate = isPrivate
    this.#isSharedWithGroup = isSharedWithGroup
    // The folder is often a network file system, which may hang.
    this.#disk = disk.isolate?.([this.location]) ?? disk
  }

  put(key: string, content: ObjectContent, signal: AbortSignal): Promise<number> {
    return unlessAborted(this.#write(key, content, signal), signal)
  }

  getRange(key: string, range: ByteRange, signal: AbortSignal): Promise<Buffer> {
    return unlessAborted(this.#read(key, range), signal)
  }

  get(key: string, signal: AbortSignal, allocate?: ByteRange['allocate']): Promise<Buffer> {
    return unlessAborted(this.#read(key, undefined, allocate), signal)
  }

  delete(key: string, signal: AbortSignal): Promise<void> {
    return unlessAborted(this.#unlink(key), signal)
  }

  list(folder: string, signal: AbortSignal): Promise<string[]> {
    return unlessAborted(this.#list(folder), signal)
  }

  /** Only for a caller that knows that nobody else writes to the folder. */
  async removeIfEmpty(folder: string, signal: AbortSignal): Promise<void> {
    if ((await this.list(folder, signal)).length > 0) return
    const path = await this.#findPath(`${folder}/`)
    await unlessAborted(this.#onDisk(folder, this.#disk.removeTree(path)), signal)
  }

  async #list(folder: string): Promise<string[]> {
    try {
      return await this.#disk.readdir(await this.#findPath(`${folder}/`))
    } catch (error) {
      if (systemErrorCode(error) !== 'ENOENT') throw this.#unavailable(folder, error)
      if (!this.#createsRoot) await this.#checkRoot(folder)
      return []
    }
  }

  async #write(key: string, content: ObjectContent, signal: AbortSignal): Promise<number> {
    const onDisk = <T>(operation: Promise<T>): Promise<T> => this.#onDisk(key, operation)
    if (!this.#createsRoot) await this.#checkRoot(key)
    // Check first, so that a directory that this write creates cannot affect the result.
    this.#keepsGroup ??= this.#isSharedWithGroup?.(this.#disk)
    if (this.#keepsGroup !== undefined) await this.#keepsGroup
    const path = await onDisk(this.#findPath(key, { creates: true }))
    await onDisk(this.#makeFolder(posix.dirname(path)))
    signal.throwIfAborted()
    const file = await onDisk(this.#disk.open(path, 'create'))
    let size = 0
    let syncedSize = 0
    try {
      if (this.#isPrivate) await onDisk(this.#makePrivate(path))
      for await (const piece of Buffer.isBuffer(content) ? [content] : content) {
        signal.throwIfAborted()
        await onDisk(file.write(size, [piece]))
        size += piece.length
        if (size - syncedSize < UNSYNCED_BYTES_MAX) continue
        await onDisk(file.sync())
        syncedSize = size
      }
      await onDisk(file.truncate(size))
      await onDisk(file.sync())
    } finally {
      await onDisk(file.close())
    }
    await onDisk(this.#disk.syncDir(posix.dirname(path)))
    return size
  }

  /** The path of a key, using substitute names for directories whose names the file system rejects. */
  async #findPath(key: string, { creates = false } = {}): Promise<string> {
    let path = this.location
    for (const name of key.split('/').slice(0, -1))
      path = isDeviceName(name) ? await this.#findFolder(path, { name, creates }) : `${path}/${name}`
    return key.endsWith('/') ? path : `${path}/${objectName(key)}`
  }

  async #findFolder(parent: string, { name, creates }: { name: string; creates: boolean }): Promise<string> {
    const folders = new NamedFolders(this.#disk, parent)
    const found = await folders.find(name)
    if (found !== undefined) return found
    if (!creates) throw createDiskError('ENOENT', 'no such folder', name)
    await this.#makeFolder(parent)
    return (await folders.create(name)).path
  }

  /**
   * Directories inside the store are synced even if they exist, because the process that created them may have exited
   * before syncing.
   */
  async #makeFolder(path: string): Promise<void> {
    const isInside = path.startsWith(`${this.location}/`)
    if ((this.#syncedFolders.get(path) ?? !isInside) && (await this.#disk.exists(path))) return
    this.#syncedFolders.delete(path)
    await this.#makeFolder(posix.dirname(path))
    await this.#disk.mkdir(path)
    if (this.#isPrivate) await this.#makePrivate(path)
    if (this.#syncedFolders.size >= SYNCED_FOLDERS_MAX) this.#syncedFolders.clear()
    this.#syncedFolders.set(path, false)
    await this.#disk.syncDir(posix.dirname(path))
    this.#syncedFolders.set(path, true)
  }

  async #makePrivate(path: string): Promise<void> {
    await this.#disk.makePrivate?.(path, { keepsGroup: (await this.#keepsGroup) ?? false })
  }

  async #read(key: string, range: ByteRange | undefined, allocate = range?.allocate): Promise<Buffer> {
    let file: DiskFile
    try {
      file = await this.#disk.open(await this.#findPath(key), 'read')
    } catch (error) {
      if (systemErrorCode(error) !== 'ENOENT') throw this.#unavailable(key, error)
      await this.#checkRoot(key)
      throw remoteNotFound(`${objectName(key)} in ${this.location}`)
    }
    try {
      const { position, length } = range ?? { position: 0, length: (await this.#onDisk(key, file.stat())).size }
      if (range === undefined && length > WHOLE_BYTES_MAX) throw remoteCorrupt(`${objectName(key)} has ${length} bytes`)
      const bytes = allocate?.(length) ?? Buffer.allocUnsafe(length)
      if ((await this.#onDisk(key, file.read(position, bytes, 0, length))) < length)
        throw remoteCorrupt(`${objectName(key)} in ${this.location} ends before byte ${position + length}`)
      return bytes
    } finally {
      await this.#onDisk(key, file.close())
    }
  }

  async #unlink(key: string): Promise<void> {
    try {
      const path = await this.#findPath(key)
      await this.#disk.unlink(path)
      await this.#disk.syncDir(posix.dirname(path))
    } catch (error) {
      if (systemErrorCode(error) !== 'ENOENT') throw this.#unavailable(key, error)
      if (!this.#createsRoot) await this.#checkRoot(key)
    }
  }

  async #checkRoot(key: string): Promise<void> {
    if (!(await this.#onDisk(key, this.#disk.exists(this.location))))
      throw remoteUnavailable(`The folder ${this.location} of the remote store does not exist; mount or create it`)
  }

  #onDisk<T>(key: string, operation: Promise<T>): Promise<T> {
    return operation.catch((error) => Promise.reject(this.#unavailable(key, error)))
  }

  #unavailable(key: string, error: unknown): Error {
    const code = systemErrorCode(error)
    const reason = code === 'ENOSPC' || code === 'EDQUOT' ? `is full (${code})` : `fails with ${code ?? error}`
    return remoteUnavailable(`The folder ${this.location} ${reason} at ${objectName(key)}`, error)
  }
}
