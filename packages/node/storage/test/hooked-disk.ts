// A disk that lets a test act between two of its operations: to close a log during a read, or to hold a write up.

import type { Disk, DiskFile } from '@odradek/world'

type Operation = 'open' | 'read' | 'write' | 'sync' | 'truncate' | 'mkdir' | 'rename' | 'unlink' | 'syncDir'

export interface DiskCall {
  readonly operation: Operation
  /** Default: any path. */
  readonly path?: RegExp
  /** The number of such calls that pass first. */
  readonly skip?: number
}

export class DiskHooks {
  readonly #waiting = new Set<{ call: DiskCall; step: () => unknown; skip: number }>()

  /** The calls that have not come yet. */
  get unreached(): DiskCall[] {
    return Array.from(this.#waiting, ({ call }) => call)
  }

  /** Runs `step` once, before the next such call. The call waits for it, and fails with its error. */
  before(call: DiskCall, step: () => unknown): void {
    this.#waiting.add({ call, step, skip: call.skip ?? 0 })
  }

  wrap(disk: Disk): Disk {
    return {
      open: async (path, mode) => this.#wrapFile(await this.#call('open', path, () => disk.open(path, mode))),
      writeFileAtomic: (path, data, options) =>
        this.#call('write', path, () => disk.writeFileAtomic(path, data, options)),
      mkdir: (path) => this.#call('mkdir', path, () => disk.mkdir(path)),
      rename: (from, to) => this.#call('rename', from, () => disk.rename(from, to)),
      unlink: (path) => this.#call('unlink', path, () => disk.unlink(path)),
      syncDir: (path) => this.#call('syncDir', path, () => disk.syncDir(path)),
      readFile: (path) => disk.readFile(path),
      readdir: (path) => disk.readdir(path),
      stat: (path) => disk.stat(path),
      exists: (path) => disk.exists(path),
      removeTree: (path) => disk.removeTree(path),
      space: (path) => disk.space(path),
      lock: (path) => disk.lock(path)
    }
  }

  #wrapFile(file: DiskFile): DiskFile {
    const { path } = file
    return {
      path,
      read: (...range) => this.#call('read', path, () => file.read(...range)),
      write: (position, buffers) => this.#call('write', path, () => file.write(position, buffers)),
      sync: () => this.#call('sync', path, () => file.sync()),
      truncate: (size) => this.#call('truncate', path, () => file.truncate(size)),
      stat: () => file.stat(),
      close: () => file.close(),
      pageCache: () => file.pageCache?.()
    }
  }

  async #call<T>(operation: Operation, path: string, run: () => Promise<T>): Promise<T> {
    const matching = [...this.#waiting].filter(
      ({ call }) => call.operation === operation && (call.path?.test(path) ?? true)
    )
    for (const hook of matching) {
      hook.skip--
      if (hook.skip >= 0) continue
      this.#waiting.delete(hook)
      await hook.step()
    }
    return run()
  }
}
