const WITHOUT_FIELDS = [Map, Set, Date, Promise, Array, Uint8Array]

/**
 * True for an object whose content is its properties. Any other value would be written as an empty record, message or
 * map.
 */
export function isFields(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false
  return Object.getPrototypeOf(value) === Object.prototype || !WITHOUT_FIELDS.some((kind) => value instanceof kind)
}
