// The objects of one location: a folder, or a prefix of a bucket.
import { isRemoteNotFound } from '@odradek/remote'
import { FolderStore, S3Store } from '@odradek/remote/stores'
import { type Disk, systemErrorCode, type World } from '@odradek/world'

export type Allocate = (length: number) => Buffer

const S3_PART_BYTES = 16 * 1024 * 1024
const S3_ATTEMPT_MS = 120_000
const GROUP_READ = 0o040
const OTHERS_READ = 0o004

/** Whether a write to a folder has failed for lack of space. */
export function isDiskFull(error: unknown): boolean {
  return error instanceof Error && ['ENOSPC', 'EDQUOT'].includes(systemErrorCode(error.cause) ?? '')
}

export function openObjects(world: World, location: string, signal: AbortSignal): Objects {
  const [, bucket, path] = /^s3:\/\/([^/]+)\/*(.*?)\/*$/.exec(location) ?? []
  if (bucket === undefined) {
    const folder = new FolderStore(world.disk, {
      type: 'folder',
      root: location,
      createsRoot: true,
      isPrivate: true,
      isSharedWithGroup: (disk) => isSharedWithGroup(disk, location)
    })
    return new Objects(folder, '', signal)
  }

  const store = new S3Store(world, {
    type: 's3',
    bucket,
    region: undefined,
    endpoint: undefined,
    usesPathStyle: undefined,
    keys: undefined,
    credentialsFile: undefined,
    checksCertificate: true,
    partBytes: S3_PART_BYTES,
    storageClass: undefined,
    attemptTimeoutMs: S3_ATTEMPT_MS,
    callTimeoutMs: undefined
  })
  return new Objects(store, path === '' ? '' : `${path}/`, signal)
}

/**
 * Whether files should be group-readable. An existing location follows the mode of its manifests. A new location is
 * shared if its folder grants access to the group but not to others; the default mode 755 does not show that intent.
 */
async function isSharedWithGroup(disk: Disk, location: string): Promise<boolean> {
  if (disk.makePrivate === undefined) return false
  const readMode = async (path: string) => (await disk.stat(path).catch(() => undefined))?.mode

  const ofManifests = await readMode(`${location}/backups`)
  if (ofManifests !== undefined) return (ofManifests & GROUP_READ) !== 0
  return (((await readMode(location)) ?? 0) & (GROUP_READ | OTHERS_READ)) === GROUP_READ
}

export class Objects {
  readonly location: string
  readonly signal: AbortSignal
  readonly #store: FolderStore | S3Store
  readonly #prefix: string

  constructor(store: FolderStore | S3Store, prefix: string, signal: AbortSignal) {
    this.location = `${store.location}/${prefix}`.slice(0, -1)
    this.signal = signal
    this.#store = store
    this.#prefix = prefix
  }

  withSignal(signal: AbortSignal): Objects {
    return new Objects(this.#store, this.#prefix, signal)
  }

  async put(key: string, bytes: Buffer = Buffer.alloc(0)): Promise<void> {
    await this.#store.put(this.#prefix + key, bytes, this.signal)
  }

  /** Undefined when the object does not exist. */
  async get(key: string, allocate?: Allocate): Promise<Buffer | undefined> {
    try {
      return await this.#store.get(this.#prefix + key, this.signal, allocate)
    } catch (error) {
      if (!isRemoteNotFound(error)) throw error
      return undefined
    }
  }

  delete(key: string): Promise<void> {
    return this.#store.delete(this.#prefix + key, this.signal)
  }

  /** The sorted names of the objects in a folder. */
  async list(folder: string): Promise<string[]> {
    return (await this.#store.list(this.#prefix + folder, this.signal)).sort()
  }

  /** The keys of the subfolders whose names match `pattern`. */
  async listFolders(folder: string, pattern: RegExp): Promise<string[]> {
    const store = this.#store
    const listing = store instanceof S3Store ? store.listFolders(this.#prefix + folder, this.signal) : this.list(folder)
    return (await listing).filter((name) => pattern.test(name)).map((name) => `${folder}/${name}`)
  }

  /** A bucket has no empty folders. */
  async removeIfEmpty(folder: string): Promise<void> {
    if (this.#store instanceof FolderStore) await this.#store.removeIfEmpty(folder, this.signal)
  }
}
