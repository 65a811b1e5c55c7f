// Tracks the files that a run has read. After waiting for confirmation or reassignments, the run must not undo the
// changes of a newer run.
import { fileText } from '@odradek/base'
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
      const bytes = await nodeDisk.readFile(path).catch(() => undefined)
      if (bytes === undefined || (fileText(bytes) ?? bytes.toString('latin1')) !== before) return path
    }
    return undefined
  }
}
