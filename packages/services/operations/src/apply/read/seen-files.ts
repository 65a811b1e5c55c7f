// Tracks the files that a run has read. After waiting for confirmation or reassignments, the run must not undo the
// changes of a newer run.
import { propertiesText } from '@odradek/base'
import { createNodeProviderSources, nodeDisk } from '@odradek/world/node'

export class SeenFiles {
  readonly #texts = new Map<string, string>()

  /** Ignores pipes and /dev/stdin, which can be read only once. */
  add(path: string, text: string): void {
    const isDescriptor = /^\/dev\/(stdin|fd\/)/.test(path)
    if (!isDescriptor && createNodeProviderSources().kindOf(path) === 'file') this.#texts.set(path, text)
  }

  /** A deleted file counts as changed. */
  async findChanged(): Promise<string | undefined> {
    for (const [path, before] of this.#texts) {
      // Every file that `fileText` accepts has the same text here.
      const reading = nodeDisk.readFile(path).then((bytes) => propertiesText(bytes, path))
      if ((await reading.catch(() => undefined)) !== before) return path
    }
    return undefined
  }
}
