// JSON whose numbers keep their digits, because a default of a long may be beyond 2^53.

export type JsonObject = Record<string, unknown>

const DEPTH_MAX = 200
const exact = JSON as unknown as { rawJSON(text: string): unknown; isRawJSON(value: unknown): boolean }

export const isObject = (value: unknown): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !exact.isRawJSON(value)

/** The digits of a number of `parseExact`; undefined for other values. */
export function digits(value: unknown): string | undefined {
  return typeof value === 'number' || exact.isRawJSON(value) ? JSON.stringify(value) : undefined
}

export function parseExact(text: string): unknown {
  const keepDigits = (_: string, value: unknown, context?: { source: string }): unknown =>
    typeof value === 'number' && context !== undefined && context.source !== String(value)
      ? exact.rawJSON(context.source)
      : value
  checkDepth(JSON.parse(text))
  return JSON.parse(text, keepDigits)
}

export function checkDepth(value: unknown, depth = 0): void {
  if (typeof value !== 'object' || value === null) return
  if (depth >= DEPTH_MAX) throw new Error(`it is nested deeper than ${DEPTH_MAX} levels`)
  for (const child of Object.values(value)) checkDepth(child, depth + 1)
}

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
