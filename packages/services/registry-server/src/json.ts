// Comparisons of JSON values.
import { isJsonObject as isObject, type JsonObject } from '@odradek/base'

export { isObject, type JsonObject }

export const compareTexts = (a: string, b: string): number => (a < b ? -1 : Number(a > b))

export function sortKeys<T>(value: T): T {
  if (Array.isArray(value)) return value.map(sortKeys) as T
  if (!isObject(value)) return value
  const entries = Object.entries(value).sort(([a], [b]) => compareTexts(a, b))
  return Object.fromEntries(entries.map(([key, child]) => [key, sortKeys(child)])) as T
}

export const isSameJson = (a: unknown, b: unknown): boolean =>
  JSON.stringify(sortKeys(a)) === JSON.stringify(sortKeys(b))

export const withoutNulls = <T extends object>(value: T): T =>
  Object.fromEntries(Object.entries(value).filter(([, child]) => child !== null && child !== undefined)) as T
