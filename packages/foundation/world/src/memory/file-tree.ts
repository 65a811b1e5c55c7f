// An in-memory directory tree. It implements only naming rules; the type parameter F is the content of a file.

import { createDiskError } from '../disk-error.ts'

export class Folder<F extends object> {
  readonly children = new Map<string, F | Folder<F>>()
}

export interface Location<F extends object> {
  parent: Folder<F>
  name: string
}

/** How a file system's naming rules differ from POSIX. */
export interface NameRules {
  /** Names that fold to the same string are equal. An entry keeps the spelling with which it was created. */
  fold?(name: string): string
  allows?(name: string): boolean
}

/** On Windows, paths that node:path has joined have backslashes. */
export function pathParts(path: string): string[] {
  const text = path.includes('\\') ? path.replaceAll('\\', '/') : path
  const parts: string[] = []
  for (let start = 0, end = 0; end >= 0; start = end + 1) {
    end = text.indexOf('/', start)
    const part = text.slice(start, end < 0 ? text.length : end)
    if (part !== '' && part !== '.') parts.push(part)
  }
  return parts
}

export class FileTree<F extends object> {
  readonly root: Folder<F>
  readonly #rules: NameRules

  constructor(root: Folder<F> = new Folder<F>(), rules: NameRules = {}) {
    this.root = root
    this.#rules = rules
  }

  #storedName({ children }: Folder<F>, name: string): string {
    const { fold } = this.#rules
    if (fold === undefined || children.has(name)) return name
    const folded = fold(name)
    return children.keys().find((stored) => fold(stored) === folded) ?? name
  }

  find(path: string): F | Folder<F> | undefined {
    let node: F | Folder<F> | undefined = this.root
    for (const part of pathParts(path)) {
      if (node === undefined) return undefined
      if (!(node instanceof Folder)) return undefined
      node = node.children.get(this.#storedName(node, part))
    }
    return node
  }

  get(path: string): F | Folder<F> {
    const node = this.find(path)
    if (node === undefined) throw createDiskError('ENOENT', 'no such file or directory', path)
    return node
  }

  file(path: string): F {
    const node = this.get(path)
    if (node instanceof Folder) throw createDiskError('EISDIR', 'it is a folder', path)
    return node
  }

  folder(path: string): Folder<F> {
    const node = this.get(path)
    if (!(node instanceof Folder)) throw createDiskError('ENOTDIR', 'not a folder', path)
    return node
  }

  /** Resolves `path` to its parent directory and name. Only the parent has to exist. */
  locate(path: string): Location<F> {
    const parts = pathParts(path)
    const name = parts.pop()
    if (name === undefined) throw createDiskError('EINVAL', 'the root has no name', path)
    const parent = this.folder(parts.join('/'))
    const stored = this.#storedName(parent, name)
    if (this.#rules.allows?.(stored) === false) throw createDiskError('EINVAL', 'the name is not allowed', path)
    return { parent, name: stored }
  }

  /** The missing folders on `path`, outermost first. */
  missingFolders(path: string): string[] {
    const missing: string[] = []
    let prefix = ''
    for (const part of pathParts(path)) {
      prefix = prefix === '' ? part : `${prefix}/${part}`
      const node = this.find(prefix)
      if (node === undefined) missing.push(prefix)
      else if (!(node instanceof Folder)) throw createDiskError('EEXIST', 'a file is in the way', path)
    }
    return missing
  }

  /** Checks a rename by the rules of POSIX. Returns the moved entry and the one that it replaces. */
  checkRename(from: string, to: string): { moved: F | Folder<F>; replaced: F | Folder<F> | undefined } {
    const moved = this.get(from)
    const target = this.locate(to)
    const replaced = target.parent.children.get(target.name)
    if (moved instanceof Folder) {
      const source = pathParts(from)
      if (source.every((part, index) => pathParts(to)[index] === part) && replaced !== moved) {
        throw createDiskError('EINVAL', `cannot be moved into itself from '${from}'`, to)
      }
      if (replaced instanceof Folder && replaced !== moved && replaced.children.size > 0)
        throw createDiskError('ENOTEMPTY', 'directory not empty', to)
      if (replaced !== undefined && !(replaced instanceof Folder)) throw createDiskError('ENOTDIR', 'not a folder', to)
    } else if (replaced instanceof Folder) {
      throw createDiskError('EISDIR', 'it is a folder', to)
    }
    return { moved, replaced: replaced === moved ? undefined : replaced }
  }
}

/** All files in and below `node`. */
export function* filesBelow<F extends object>(node: F | Folder<F>): Generator<F> {
  if (!(node instanceof Folder)) {
    yield node
    return
  }
  for (const child of node.children.values()) yield* filesBelow(child)
}
