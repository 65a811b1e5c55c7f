// Paths into the JSON of records, for filters and for the console's columns.
import { isExactNumber } from '@odradek/base/exact-json'

/** `value.lines[0]["unit price"]` has the steps value, lines, 0 and unit price. */
export const parsePath = (field: string): string[] =>
  Array.from(field.matchAll(/\[(["']?)(.*?)\1\]|[^.[]+/g), ([whole, , inner]) => inner ?? whole)

/** The parts of JSON at a path such as `items.0.name` or `items.*.name`. */
export function fieldsAt(json: unknown, path: readonly string[]): unknown[] {
  let parts = [json]
  for (const step of path)
    parts = parts.flatMap((part) => {
      if (typeof part !== 'object' || part === null || isExactNumber(part)) return []
      if (Object.hasOwn(part, step)) return [(part as Record<string, unknown>)[step]]
      return step === '*' ? Object.values(part) : []
    })
  return parts
}
