// JSON whose numbers keep their digits, because a double would round an int64 or a decimal.
// The console's script uses this file too. An old browser lacks raw JSON, and rounds them.

export type JsonObject = Record<string, unknown>

/** TypeScript has no types for these yet. */
const exact = JSON as unknown as { rawJSON(text: string): unknown; isRawJSON?(value: unknown): boolean }

/** A value that `JSON.stringify` writes as this text. */
export const rawJson = (text: string): unknown => exact.rawJSON(text)

/** Whether this is a number that is kept as its text. */
export const isExactNumber = (value: unknown): boolean => exact.isRawJSON?.(value) === true

const keepDigits = (digits: string, value: number): unknown => (digits === String(value) ? value : rawJson(digits))

/** `readNumber` makes the value of each number. By default `JSON.stringify` writes each as it is in the text. */
export function parseExactJson(text: string, readNumber = keepDigits): unknown {
  return JSON.parse(text, (_, value: unknown, context?: { source: string }) =>
    typeof value === 'number' && context !== undefined ? readNumber(context.source, value) : value
  )
}

/** Keeps every number as its text, also those that a double holds. */
export const parseExactly = (text: string): unknown => parseExactJson(text, rawJson)

/** The digits of a number of `parseExactJson`; undefined for other values. */
export const numberDigits = (value: unknown): string | undefined =>
  typeof value === 'number' || isExactNumber(value) ? JSON.stringify(value) : undefined

export const isJsonObject = (value: unknown): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !isExactNumber(value)
