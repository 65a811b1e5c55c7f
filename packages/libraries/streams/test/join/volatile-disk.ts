// Real files that can lose power: writes reach a file only with its sync, and a new file needs the sync of its folder.
import { appendFileSync, existsSync, rmSync } from 'node:fs'
import { partial } from '@odradek/testkit/partial'
import type { Disk, DiskFile } from '@odradek/world'

export class VolatileDisk {
  readonly disk: Disk
  readonly #unnamed = new Set<string>()
  /** The number of operations after which the next one fails. */
  operationsLeft = Number.POSITIVE_INFINITY
  /** The number of blocking reads and their bytes. */
  readonly reads = { count: 0, bytes: 0 }

  constructor(real: Disk) {
    const { blocking } = real as Required<Disk>
    const open = async (path: string): Promise<DiskFile> => {
      this.#step()
      if (!existsSync(path)) this.#unnamed.add(path)
      const file = await real.open(path, 'create')
      const unsynced: [number, readonly Buffer[]][] = []
      return partial<DiskFile>({
        write: async (position, buffers) => void unsynced.push([position, buffers]),
        sync: async () => {
          // A sync that fails may have written anything behind the end of the file.
          if (this.operationsLeft === 0) appendFileSync(path, 'torn')
          this.#step()
          for (const [position, buffers] of unsynced.splice(0)) await file.write(position, buffers)
        },
        close: () => file.close()
      })
    }

    this.disk = {
      ...real,
      open: (path, mode) => (path.includes('.mdb-join-') ? open(path) : real.open(path, mode)),
      syncDir: async () => {
        this.#step()
        this.#unnamed.clear()
      },
      blocking: blocking && {
        open: (path) => {
          const file = blocking.open(path)
          const read = (position: number, target: Buffer): number => {
            this.reads.count++
            this.reads.bytes += target.length
            return file.read(position, target)
          }
          return { read, close: file.close }
        },
        writeDurably: (...args) => {
          this.#step()
          blocking.writeDurably(...args)
        }
      }
    }
  }

  cutPower(): void {
    for (const path of this.#unnamed) rmSync(path, { force: true })
    this.#unnamed.clear()
    this.operationsLeft = Number.POSITIVE_INFINITY
  }

  #step(): void {
    if (this.operationsLeft-- <= 0) throw new Error('the power is off')
  }
}
