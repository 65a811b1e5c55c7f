/**
 * Adds `item` and returns the list, which may be a new one. For lists on hot paths that usually have one item: V8's first
 * `push` to an empty array allocates room for seventeen.
 */
export function pushed<T>(list: T[], item: T): T[] {
  if (list.length === 0) return [item]
  list.push(item)
  return list
}
