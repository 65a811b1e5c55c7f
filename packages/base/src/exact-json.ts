// JSON that preserves the digits of numbers, because a double would round an int64 or a decimal. The console's script
// also uses this file. Old browsers without `JSON.rawJSON` round the numbers.

export type JsonObject = Record<string, unknown>

/** TypeScript has no types for these yet. */
const exact = JSON as unknown as { rawJSON(text: string): unknown; isRawJSON?(value: unknown): boolean }

/** A value that `JSON.stringify` writes as this text. */
export const rawJson = (text: string): unknown => exact.rawJSON(text)

/** Whether this is a number that is kept as its text. */
export const isExactNumber = (value: unknown): boolean => exact.isRawJSON?.(value) === true

const keepDigits = (digits: string, value: number): unknown => (digits === String(value) ? value : rawJson(digits))

/** `readNumber` converts each number. By default, numbers round-trip through `JSON.stringify` unchanged. */
export function parseExactJson(text: string, readNumber = keepDigits): unknown {
  return JSON.parse(text, (_, value: unknown, context?: { source: string }) =>
    typeof value === 'number' && context !== undefined ? readNumber(context.source, value) : value
  )
}

/** Keeps every number as raw JSON, even if a double could represent it. */
export const parseExactly = (text: string): unknown => parseExactJson(text, rawJson)

/** The digits of a number of `parseExactJson`; undefined for other values. */
export const numberDigits = (value: unknown): string | undefined =>
  typeof value === 'number' || isExactNumber(value) ? JSON.stringify(value) : undefined

export const isJsonObject = (value: unknown): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !isExactNumber(value)
