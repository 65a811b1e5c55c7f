// Files of tables on a disk. A lock that ends with its process makes `create` atomic among the tasks of a machine.

import { posix } from 'node:path'
import { RetriableError } from '@odradek/connect'
import { sleep, systemErrorCode, type World } from '@odradek/world'
import { type ByteRange, type Files, isOnDisk, MissingFileError } from './files.ts'

const LOCK_ATTEMPTS = 500
const LOCK_WAIT_MS = 20

/** Iceberg's locations are not percent-encoded. */
export function diskPath(location: string): string {
  if (!isOnDisk(location)) throw new Error(`${location} is not on the disk that stores its table`)
  return location.replace(/^file:(\/\/(localhost)?(?=\/))?(\/(?=[a-z]:))?/i, '')
}

function ignoreAbsence(error: unknown): undefined {
  if (systemErrorCode(error) !== 'ENOENT') throw error
}

export class DiskFiles implements Files {
  readonly #world: World

  constructor(world: World) {
    this.#world = world
  }

  async read(location: string, range?: ByteRange): Promise<Buffer> {
    const path = diskPath(location)
    const bytes = await (range ? this.#readRange(path, range) : this.#world.disk.readFile(path)).catch(ignoreAbsence)
    if (bytes === undefined) throw new MissingFileError(location)
    return bytes
  }

  async write(location: string, bytes: Buffer): Promise<void> {
    await this.makeFolder(posix.dirname(diskPath(location)))
    await this.#world.disk.writeFileAtomic(diskPath(location), bytes)
  }

  create(location: string, bytes: Buffer): Promise<boolean> {
    return this.#locked(location, async (path) => {
      if (await this.#world.disk.exists(path)) return false
      await this.#world.disk.writeFileAtomic(path, bytes)
      return true
    })
  }

  replace(location: string, bytes: Buffer): Promise<void> {
    return this.#locked(location, async (path) => {
      // Hadoop refuses a file that differs from the checksum which it has put beside it.
      await this.remove(`${posix.dirname(path)}/.${posix.basename(path)}.crc`)
      await this.#world.disk.writeFileAtomic(path, bytes)
    })
  }

  async remove(location: string): Promise<void> {
    await this.#world.disk.unlink(diskPath(location)).catch(ignoreAbsence)
  }

  async list(prefix: string): Promise<string[]> {
    const { dir, base } = posix.parse(diskPath(prefix))
    const names = await this.#world.disk.readdir(dir).catch(ignoreAbsence)
    return (names ?? []).filter((name) => name.startsWith(base))
  }

  async makeFolder(path: string): Promise<void> {
    const { disk } = this.#world
    const parent = posix.dirname(path)
    if (parent === path || (await disk.exists(path))) return
    await this.makeFolder(parent)
    await disk.mkdir(path)
    await disk.syncDir(parent)
  }

  async #readRange(path: string, { start, end }: ByteRange): Promise<Buffer> {
    const file = await this.#world.disk.open(path, 'read')
    const bytes = Buffer.allocUnsafeSlow(end - start)
    return bytes.subarray(0, await file.read(start, bytes, 0, bytes.length).finally(() => file.close()))
  }

  async #locked<T>(location: string, use: (path: string) => Promise<T>): Promise<T> {
    const folder = posix.dirname(diskPath(location))
    await this.makeFolder(folder)
    for (let attempt = 0; attempt < LOCK_ATTEMPTS; attempt++) {
      const lock = await this.#world.disk.lock(`${folder}/.lock`).catch((error) => {
        if (systemErrorCode(error) !== 'EBUSY') throw error
      })
      if (lock) return await use(diskPath(location)).finally(() => lock.release())
      await sleep(this.#world, 1 + this.#world.random.below(2 * LOCK_WAIT_MS))
    }
    throw new RetriableError(`another process keeps ${folder} locked`)
  }
}
