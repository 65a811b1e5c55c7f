// Finds names for new columns that every reader can tell apart. DuckDB and Spark ignore the case of a name, and Java
// cannot load a table with both a column "a.b" and a column "b" in "a", or with a column that has the name of another
// column's partition field.

import { children } from '../data/schema.ts'
import type { NestedField, Type } from '../data/types.ts'
import { childPath } from './options.ts'

export class ColumnPaths {
  readonly #paths = new Set<string>()
  readonly #partitionNames: ReadonlyMap<string, number>

  constructor(table: Type | undefined, partitionNames: ReadonlyMap<string, number> = new Map()) {
    this.#partitionNames = partitionNames
    for (const column of table === undefined ? [] : children(table)) this.add('', column)
  }

  copy(): ColumnPaths {
    const copy = new ColumnPaths(undefined, this.#partitionNames)
    for (const path of this.#paths) copy.#paths.add(path)
    return copy
  }

  get size(): number {
    return this.#paths.size
  }

  /** Takes the name, or else the first free one of `NAME_2`, `NAME_3` and so on. `id` is that of a renamed column. */
  take(parent: string, wanted: string, id?: number): string {
    let name = wanted || '_'
    for (let number = 2; this.#has(parent, name, id); number++) name = `${wanted}_${number}`
    this.#paths.add(childPath(parent, name).toLowerCase())
    return name
  }

  /** The first free one of `NAME_v1`, `NAME_v2` and so on. */
  retiredName(parent: string, name: string): string {
    let version = 1
    while (this.#has(parent, `${name}_v${version}`)) version++
    return `${name}_v${version}`
  }

  add(parent: string, column: NestedField): void {
    for (const path of pathsOf(parent, column)) this.#paths.add(path)
  }

  delete(parent: string, column: Pick<NestedField, 'name' | 'type'>): void {
    for (const path of pathsOf(parent, column)) this.#paths.delete(path)
  }

  #has(parent: string, name: string, id?: number): boolean {
    const path = childPath(parent, name)
    const isPartitionOfOther = (this.#partitionNames.get(path) ?? id) !== id
    return isPartitionOfOther || this.#paths.has(path.toLowerCase())
  }
}

function pathsOf(parent: string, { name, type }: Pick<NestedField, 'name' | 'type'>): string[] {
  const path = childPath(parent, name)
  return [path.toLowerCase(), ...children(type).flatMap((child) => pathsOf(path, child))]
}
