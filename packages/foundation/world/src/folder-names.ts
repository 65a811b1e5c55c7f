// Directories with user-chosen names. macOS and Windows file systems are case-insensitive (`Orders` and `orders`
// collide), and Windows rejects some names. A directory that cannot use its plain name gets a reversible substitute
// such as `+orders+1`. The code probes the file system instead of checking the platform, because a Linux container may
// mount a directory from its host.

import { SerialQueue } from '@odradek/base'
import { createDiskError, systemErrorCode } from './disk-error.ts'
import type { Disk } from './ports.ts'

const NAME_BYTES_MAX = 255
const SUBSTITUTES_MAX = 9999

/** False for Windows device names (with or without an extension), and for other names that Windows cannot open. */
export function isPortableName(name: string): boolean {
  return !/^(con|prn|aux|nul|com[1-9]|lpt[1-9])(\.|$)|[<>:"\\|?*\p{Cc}]|[. ]$/iu.test(name)
}

const SYSTEM_ENTRIES = new Set([
  'lost+found',
  '.snapshot',
  '.zfs',
  '.ds_store',
  '.fseventsd',
  '.spotlight-v100',
  '.trashes',
  '$recycle.bin',
  'desktop.ini',
  'system volume information',
  'thumbs.db'
])

/** True for entries that a file system or file browser creates in an otherwise empty directory. */
export const isSystemEntry = (name: string): boolean => SYSTEM_ENTRIES.has(name.toLowerCase())

/** Returns the original name of a directory, which may have a substitute name. */
export function parseFolderName(folder: string): string {
  return /^\+(.+)\+\d+$/.exec(folder)?.[1] ?? folder
}

/** The folders in one parent. Methods reject with ENAMETOOLONG when no substitute fits. */
export class NamedFolders {
  readonly #disk: Disk
  readonly #parent: string
  /** Serializes claims. Otherwise a rename could replace an empty directory just created for a colliding name. */
  readonly #claims = new SerialQueue()

  constructor(disk: Disk, parent: string) {
    this.#disk = disk
    this.#parent = parent
  }

  /** Returns the path of the directory for exactly this name, if it exists. */
  async find(name: string): Promise<string | undefined> {
    const folders = (await this.#disk.exists(this.#parent)) ? await this.#disk.readdir(this.#parent) : []
    const folder = folders.includes(name) ? name : folders.find((each) => parseFolderName(each) === name)
    return folder === undefined ? undefined : `${this.#parent}/${folder}`
  }

  async create(name: string): Promise<{ path: string; isNew: boolean }> {
    let isNew = false
    const path = await this.#claim(name, async (folder) => {
      isNew = await this.#disk.mkdir(`${this.#parent}/${folder}`)
      return isNew || (await this.#disk.readdir(this.#parent)).includes(folder)
    })
    return { path, isNew }
  }

  /** Calls `rename` with a free path for the name, and returns that path. */
  moveIn(name: string, rename: (path: string) => Promise<void>): Promise<string> {
    return this.#claim(name, async (folder) => {
      const path = `${this.#parent}/${folder}`
      // A folder of the very same name is a conflict, which the rename reports.
      if ((await this.#disk.exists(path)) && !(await this.#disk.readdir(this.#parent)).includes(folder)) return false
      await rename(path)
      return true
    })
  }

  async #claim(name: string, take: (folder: string) => Promise<boolean>): Promise<string> {
    let folder = name
    const unlessRefused = (error: unknown): boolean => {
      if (isPortableName(folder) || !['EINVAL', 'ENOENT'].includes(systemErrorCode(error) ?? '')) throw error
      return false
    }
    await this.#claims.run(async () => {
      for (let number = 1; !(await take(folder).catch(unlessRefused)); number++) {
        folder = `+${name}+${number}`
        if (folder.length > NAME_BYTES_MAX || number > SUBSTITUTES_MAX)
          throw createDiskError('ENAMETOOLONG', 'this disk needs a substitute for the name, and none fits', name)
      }
    }, name.toLowerCase())
    return `${this.#parent}/${folder}`
  }
}
