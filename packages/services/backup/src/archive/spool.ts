// A local cache of downloaded chunks. A restore verifies all chunks before it writes, and would otherwise download each
// chunk twice.
//
// The cache is one private file that is unlinked immediately, so nothing is left behind if the process is killed. The
// spool is only an optimization: if it is full or its disk fails, chunks are downloaded again.
import type { DiskFile, World } from '@odradek/world'
import type { Allocate } from './objects.ts'

const BYTES_MAX = 4 * 1024 ** 3
const FREE_SPACE_SHARE = 0.25

export class Spool {
  readonly #file: DiskFile
  readonly #ranges = new Map<string, { position: number; length: number }>()
  #bytesMax: number
  #size = 0

  /** Undefined when the folder cannot be used. */
  static async open({ disk, random }: World, parent: string): Promise<Spool | undefined> {
    const folder = `${parent}/odradek-restore-${random.bytes(8).toString('hex')}`
    let file: DiskFile | undefined
    try {
      await disk.mkdir(folder)
      await disk.makePrivate?.(folder)
      const { freeBytes } = await disk.space(folder)
      file = await disk.open(`${folder}/chunks`, 'create')
      await disk.removeTree(folder)
      return new Spool(file, Math.min(BYTES_MAX, freeBytes * FREE_SPACE_SHARE))
    } catch {
      await file?.close().catch(() => undefined)
      await disk.removeTree(folder).catch(() => undefined)
      return undefined
    }
  }

  private constructor(file: DiskFile, bytesMax: number) {
    this.#file = file
    this.#bytesMax = bytesMax
  }

  async add(key: string, bytes: Buffer): Promise<void> {
    if (this.#size + bytes.length > this.#bytesMax) return

    const range = { position: this.#size, length: bytes.length }
    this.#size += bytes.length
    try {
      await this.#file.write(range.position, [bytes])
      this.#ranges.set(key, range)
    } catch {
      this.#bytesMax = 0
    }
  }

  /** The caller checks the bytes against their checksum. */
  async get(key: string, allocate: Allocate = Buffer.allocUnsafe): Promise<Buffer | undefined> {
    const range = this.#ranges.get(key)
    if (range === undefined) return undefined

    const bytes = allocate(range.length)
    const length = await this.#file.read(range.position, bytes, 0, range.length).catch(() => 0)
    return length === range.length ? bytes : undefined
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#ranges.clear()
    this.#bytesMax = 0
    await this.#file.close().catch(() => undefined)
  }
}
