// `offset.storage.file.filename` of a standalone worker.

import { SerialQueue } from '@odradek/base'
import type { Disk } from '@odradek/world'
import { ConfigError } from '../settings.ts'
import { formatJavaMap, parseJavaMap } from './java-map.ts'
import type { OffsetBacking } from './offset-store.ts'

export class FileBacking implements OffsetBacking {
  readonly #disk: Disk
  readonly #path: string
  readonly #writes = new SerialQueue()
  #entries = new Map<string, Buffer>()

  constructor(disk: Disk, path: string) {
    this.#disk = disk
    this.#path = path
  }

  async load(): Promise<Map<string, Buffer>> {
    if (!(await this.#disk.exists(this.#path))) return new Map()
    const bytes = await this.#disk.readFile(this.#path)
    try {
      this.#entries = bytes.length === 0 ? new Map() : parseJavaMap(bytes)
    } catch (error) {
      throw new ConfigError(
        `offset.storage.file.filename: ${this.#path} is not an offset file of Connect: ${(error as Error).message}`
      )
    }
    return new Map(this.#entries)
  }

  write(changes: ReadonlyMap<string, Buffer | null>): Promise<void> {
    return this.#writes.run(async () => {
      // Work on a copy, so that a failed change is not written by the next write.
      const entries = new Map(this.#entries)
      for (const [key, value] of changes) {
        if (value === null) entries.delete(key)
        else entries.set(key, value)
      }
      await this.#disk.writeFileAtomic(this.#path, formatJavaMap(entries))
      this.#entries = entries
    })
  }
}
