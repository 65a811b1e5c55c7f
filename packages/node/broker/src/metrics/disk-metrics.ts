// The free space and the state of each directory that is not offline, including a separate metadata directory.
import type { LogDirectory, LogManager } from '@odradek/storage'
import type { World } from '@odradek/world'
import type { Family } from '../instruments/prometheus-text.ts'
import { DiskRead } from './disk-read.ts'

type Space = Awaited<ReturnType<LogManager['space']>>

const NAMES = ['free_bytes', 'size_bytes', 'space_age_seconds', 'full', 'stalled'] as const

export class DiskMetrics {
  readonly #world: World
  readonly #logs: LogManager
  readonly #spaces = new Map<string, DiskRead<Space>>()

  constructor({ world, logs }: { readonly world: World; readonly logs: LogManager }) {
    this.#world = world
    this.#logs = logs
  }

  async collect(): Promise<Family[]> {
    const { liveDirectories, metadataDirectory } = this.#logs
    const directories = [...liveDirectories, ...(metadataDirectory ? [metadataDirectory] : [])]
    const rows = await Promise.all(directories.map((directory) => this.#measure(directory)))
    return NAMES.map((name) => ({
      name: `odradek_log_directory_${name}`,
      type: 'gauge',
      samples: rows.flatMap(({ logDirectory, [name]: value }) =>
        value === undefined ? [] : [{ labels: { logDirectory }, value }]
      )
    }))
  }

  async #measure(directory: LogDirectory) {
    const { path } = directory
    const read = this.#spaces.getOrInsertComputed(path, () => new DiskRead(this.#world, () => this.#logs.space(path)))
    const space = await read.get()
    return {
      logDirectory: path,
      free_bytes: space?.freeBytes,
      size_bytes: space?.totalBytes,
      space_age_seconds: read.ageMs / 1000,
      full: Number(directory.state === 'readOnly'),
      stalled: Number(directory.isStalled)
    }
  }
}
