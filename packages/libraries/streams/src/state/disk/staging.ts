// Stages the changes of stores that are far behind their changelogs. LMDB copies every page that a transaction touches,
// so each batch of random keys would rewrite most of the tree. Staged changes are kept in sorted runs instead,
// invisible to reads, and are written to the tree once, in key order.
import type { World } from '@odradek/world'
import type { TimeSlices } from '../../thread/time-slices.ts'
import type { DiskBytes } from './disk-bytes.ts'
import { SortedRuns, sortChanges } from './sorted-runs.ts'

const STAGING_FOLDER = 'stores.mdb-staging'
/** Runs are merged early unless this multiple of their size is free, because the merge and other tasks need space. */
const FREE_SPACE_FACTOR = 4

export class Staging {
  readonly #disk: World['disk']
  readonly #folder: string
  readonly #slices: TimeSlices
  readonly #stores = new Map<string, Map<DiskBytes, SortedRuns>>()
  /** Runs whose files have yet to be deleted. */
  readonly #dropped: SortedRuns[] = []
  #fileCount = 0

  constructor(disk: World['disk'], taskFolder: string, slices: TimeSlices) {
    this.#slices = slices
    this.#disk = disk
    this.#folder = `${taskFolder}/${STAGING_FOLDER}`
  }

  has(store: string): boolean {
    return this.#stores.has(store)
  }

  /** Takes the pending changes of the store immediately, and returns the function that writes them as runs. */
  take(store: string, maps: readonly DiskBytes[]): () => Promise<void> {
    const byMap = this.#stores.get(store) ?? new Map(maps.map((map) => [map, this.#createRuns()]))
    this.#stores.set(store, byMap)
    for (const map of maps) map.isStaged = true
    const taken = [...byMap].map(([map, runs]) => ({ runs, changes: map.takeChanges() }))

    return async () => {
      await this.#disk.mkdir(this.#folder)
      for (const { runs, changes } of taken.splice(0)) await runs.add(await this.#slices.run(sortChanges(changes)))
    }
  }

  async isShortOfSpace(): Promise<boolean> {
    const all = [...this.#stores.values()].flatMap((byMap) => [...byMap.values()])
    const { freeBytes } = await this.#disk.space(this.#folder)
    return freeBytes < FREE_SPACE_FACTOR * all.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** Yields the writes that apply the runs of the store. Each must be committed before the next is requested. */
  async *merge(store: string, signal: AbortSignal): AsyncGenerator<() => void> {
    for (const [map, runs] of this.#stores.get(store) ?? []) {
      for await (const batch of runs.merge(signal)) yield () => map.writeMerged(batch)
    }
  }

  drop(store: string): void {
    for (const [map, runs] of this.#stores.get(store) ?? []) {
      map.isStaged = false
      this.#dropped.push(runs)
    }
    this.#stores.delete(store)
  }

  async deleteDropped(): Promise<void> {
    for (const runs of this.#dropped.splice(0)) await runs.delete()
  }

  /** Also deletes the files that a crashed process has left. */
  async deleteAll(): Promise<void> {
    for (const store of this.#stores.keys()) this.drop(store)
    await this.deleteDropped()
    await this.#disk.removeTree(this.#folder)
  }

  #createRuns(): SortedRuns {
    return new SortedRuns(this.#disk, `${this.#folder}/${this.#fileCount++}`)
  }
}
