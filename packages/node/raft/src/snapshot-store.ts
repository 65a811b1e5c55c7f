// The snapshots in the folder of the metadata log. A snapshot is written to a `.part` file, synced and then renamed, so
// that a file under the final name is always complete.
import type { Disk, DiskFile, FileStat } from '@odradek/world'
import { parseSnapshotFileName, type SnapshotId, snapshotFileName } from './snapshot-file.ts'

const PART_SUFFIX = '.part'
const DELETED_SUFFIX = '.deleted'

export class SnapshotStore {
  readonly #disk: Disk
  readonly #directory: string
  #ids: readonly SnapshotId[]

  private constructor(disk: Disk, directory: string, ids: readonly SnapshotId[]) {
    this.#disk = disk
    this.#directory = directory
    this.#ids = ids
  }

  /** Removes files that were not completely written or deleted. */
  static async open(disk: Disk, directory: string): Promise<SnapshotStore> {
    const ids: SnapshotId[] = []
    for (const name of await disk.readdir(directory)) {
      const id = parseSnapshotFileName(name)
      if (id !== undefined) ids.push(id)
      else if (name.endsWith(`.checkpoint${PART_SUFFIX}`) || name.endsWith(`.checkpoint${DELETED_SUFFIX}`))
        await disk.unlink(`${directory}/${name}`)
    }
    return new SnapshotStore(disk, directory, ids.sort(compareIds))
  }

  /** Ascending. */
  get ids(): readonly SnapshotId[] {
    return this.#ids
  }

  get latest(): SnapshotId | undefined {
    return this.#ids.at(-1)
  }

  path(id: SnapshotId): string {
    return `${this.#directory}/${snapshotFileName(id)}`
  }

  read(id: SnapshotId): Promise<Buffer> {
    return this.#disk.readFile(this.path(id))
  }

  /** Reads at most `length` bytes from `position` on. */
  async readPart(id: SnapshotId, position: number, length: number): Promise<Buffer> {
    const file = await this.#disk.open(this.path(id), 'read')
    try {
      const { size } = await file.stat()
      const bytes = Buffer.alloc(Math.min(length, size - position))
      return bytes.subarray(0, await file.read(position, bytes, 0, bytes.length))
    } finally {
      await file.close()
    }
  }

  stat(id: SnapshotId): Promise<FileStat> {
    return this.#disk.stat(this.path(id))
  }

  async create(id: SnapshotId): Promise<SnapshotWriter> {
    const path = this.path(id)
    await this.#disk.removeTree(`${path}${PART_SUFFIX}`)
    const file = await this.#disk.open(`${path}${PART_SUFFIX}`, 'exclusive')
    const publish = async (): Promise<void> => {
      await this.#disk.rename(`${path}${PART_SUFFIX}`, path)
      await this.#disk.syncDir(this.#directory)
      this.#ids = [...this.#ids.filter((other) => compareIds(other, id) !== 0), id].sort(compareIds)
    }
    return new SnapshotWriter(file, { publish, discard: () => this.#disk.removeTree(`${path}${PART_SUFFIX}`) })
  }

  async delete(id: SnapshotId): Promise<void> {
    this.#ids = this.#ids.filter((other) => compareIds(other, id) !== 0)
    await this.#disk.unlink(this.path(id))
  }
}

export class SnapshotWriter {
  readonly #file: DiskFile
  readonly #publish: () => Promise<void>
  readonly #discard: () => Promise<void>
  #position = 0

  constructor(file: DiskFile, { publish, discard }: Record<'publish' | 'discard', () => Promise<void>>) {
    this.#discard = discard
    this.#file = file
    this.#publish = publish
  }

  async append(batch: Buffer): Promise<void> {
    await this.#file.write(this.#position, [batch])
    this.#position += batch.length
  }

  /** Resolves when the snapshot is on disk under its final name. */
  async finish(): Promise<void> {
    try {
      await this.#file.sync()
      await this.#publish()
      // Windows may be unable to sync the folder, and makes the new name durable with the file.
      await this.#file.sync()
    } catch (error) {
      await this.abandon()
      throw error
    }
    await this.#file.close()
  }

  /** Never rejects. The next startup removes a `.part` file that a failing disk has kept. */
  async abandon(): Promise<void> {
    await this.#file.close().catch(() => undefined)
    await this.#discard().catch(() => undefined)
  }
}

function compareIds(a: SnapshotId, b: SnapshotId): number {
  return a.offset - b.offset || a.epoch - b.epoch
}
