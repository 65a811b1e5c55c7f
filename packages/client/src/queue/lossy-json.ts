// Detects job values that plain JSON cannot store. A program may not need the lost part, so these are only warnings.
import { builtInKind, isFields } from '../serdes/json-values.ts'

type HasLossyPart<V, Depth extends unknown[] = []> = unknown extends V
  ? never
  : Depth['length'] extends 5
    ? never
    : V extends Date | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | Uint8Array | bigint
      ? true
      : V extends readonly (infer Item)[]
        ? HasLossyPart<Item, [...Depth, 0]>
        : V extends object
          ? { [K in keyof V]-?: HasLossyPart<V[K], [...Depth, 0]> }[keyof V]
          : never

/** `Then` if a `V` does not survive JSON, and otherwise `never`. */
export type IfNotJson<V, Then> = true extends HasLossyPart<V> ? Then : never

const DEPTH_MAX = 20

/** The path of a non-empty Map or Set, which JSON writes as `{}`. */
export function findLostCollection(value: unknown, path = 'value', depth = 0): string | undefined {
  if (typeof value !== 'object' || value === null || 'toJSON' in value || depth > DEPTH_MAX) return undefined
  if (/^(Map|Set)$/.test(builtInKind(value))) return 'size' in value && value.size !== 0 ? path : undefined
  if (!isFields(value) && !Array.isArray(value)) return undefined

  for (const [name, field] of Object.entries(value)) {
    const found = findLostCollection(field, `${path}.${name}`, depth + 1)
    if (found !== undefined) return found
  }
  return undefined
}
