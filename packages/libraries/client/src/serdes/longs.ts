// Finds the bigints in parsed JSON, so that a schema can be offered them in another type.
import { type Fields, isFields } from './json-values.ts'

export interface Long {
  readonly parent: Fields
  readonly path: readonly string[]
  /** The path without the positions in arrays. */
  readonly field: string
  readonly long: bigint
}

/** Each field costs a run of the schema. */
const FIELDS_MAX = 32

/** True if JavaScript writes some number with these digits. Any other integer was not sent as a number. */
export const hasDigitsOfNumber = (long: bigint): boolean => String(Number(long)) === String(long)

/** The bigints of `root` that `output` does not have at the same path, as a bigint or a string. */
export function findLongs(root: Fields, output?: unknown): Long[] {
  const longs: Long[] = []
  const search = (parent: Fields, output: unknown, path: string[], outer: string): void => {
    for (const key in parent) {
      const part = parent[key]
      if (typeof part !== 'bigint' && !Array.isArray(part) && !isFields(part)) continue

      const read = (output as Fields | undefined)?.[key]
      if (read === part) continue

      const field = Array.isArray(parent) ? outer : `${outer}.${key}`
      if (typeof part !== 'bigint') search(part as Fields, read, [...path, key], field)
      else if (read !== String(part)) longs.push({ parent, path: [...path, key], field, long: part })
    }
  }
  search(root, output, [], '')
  return longs
}

/** Returns no groups if there are too many to try. */
export function groupByField(longs: readonly Long[]): Long[][] {
  const groups = Map.groupBy(longs, ({ field }) => field)
  return groups.size > FIELDS_MAX ? [] : [...groups.values()]
}

export function setLongs(longs: readonly Long[], convert: (long: bigint) => unknown): void {
  for (const { parent, path, long } of longs) Reflect.set(parent, path[path.length - 1], convert(long))
}
