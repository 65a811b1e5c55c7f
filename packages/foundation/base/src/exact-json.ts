// JSON that preserves the digits of numbers, because a double would round an int64 or a decimal. The console's script
// also uses this file. Old browsers without `JSON.rawJSON` round the numbers.
//
// A reviver makes `JSON.parse` several times slower, so none is used. A short integer can be printed again from its
// value. Every other number is replaced in the text with a placeholder, which is its index in a list plus one half.
// After parsing, each number is therefore an integer or a placeholder.

export type JsonObject = Record<string, unknown>

/** TypeScript has no types for these yet. */
const exact = JSON as unknown as { rawJSON?(text: string): unknown; isRawJSON?(value: unknown): boolean }

/** A value that `JSON.stringify` writes as this text. */
export const rawJson = (text: string): unknown => exact.rawJSON?.(text) ?? JSON.parse(text)

/** Whether this is a number that is kept as its text. */
export const isExactNumber = (value: unknown): boolean => exact.isRawJSON?.(value) === true

const keepDigits = (digits: string, value: number): unknown => (digits === String(value) ? value : rawJson(digits))

const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/
const SHORT_INTEGER_DIGITS = 15
const [QUOTE, BACKSLASH, MINUS, PLUS, POINT, ZERO, NINE, LOWER_E, UPPER_E] = new TextEncoder().encode('"\\-+.09eE')

/**
 * `readNumber` converts each number. By default, numbers round-trip through `JSON.stringify` unchanged. With
 * `keepsShortIntegers`, which is faster, an integer of up to 15 characters stays a number and is not passed to it.
 */
export function parseExactJson(text: string, readNumber = keepDigits, { keepsShortIntegers = false } = {}): unknown {
  const numbers: string[] = []
  let parsed: unknown
  try {
    parsed = JSON.parse(withPlaceholders(text, numbers))
  } catch (error) {
    // The original text is malformed too, and its error has the right position.
    JSON.parse(text)
    throw error
  }

  return restoreNumbers(parsed, (number) => {
    if (Number.isInteger(number)) return keepsShortIntegers ? number : readNumber(String(number), number)
    const digits = numbers[number - 0.5]
    return readNumber(digits, Number(digits))
  })
}

/** Keeps every number as raw JSON, even if a double could represent it. */
export const parseExactly = (text: string): unknown => parseExactJson(text, rawJson)

/** The digits of a number of `parseExactJson`; undefined for other values. */
export const numberDigits = (value: unknown): string | undefined =>
  typeof value === 'number' || isExactNumber(value) ? JSON.stringify(value) : undefined

export const isJsonObject = (value: unknown): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !isExactNumber(value)

const isDigit = (code: number): boolean => code >= ZERO && code <= NINE

const isNumberPart = (code: number): boolean =>
  isDigit(code) || code === POINT || code === LOWER_E || code === UPPER_E || code === MINUS || code === PLUS

/** Adds the replaced numbers to `numbers`. A malformed number stays in the text. */
function withPlaceholders(text: string, numbers: string[]): string {
  let result = ''
  let copiedUntil = 0
  let at = 0
  while (at < text.length) {
    const start = at
    const code = text.charCodeAt(at++)
    if (code === QUOTE) at = findStringEnd(text, at)
    if (code !== MINUS && !isDigit(code)) continue

    while (at < text.length && isDigit(text.charCodeAt(at))) at++
    const integerEnd = at
    while (at < text.length && isNumberPart(text.charCodeAt(at))) at++
    const isNegativeZero = code === MINUS && text.charCodeAt(start + 1) === ZERO
    if (at === integerEnd && at - start <= SHORT_INTEGER_DIGITS && !isNegativeZero) continue

    const digits = text.slice(start, at)
    if (!NUMBER.test(digits)) continue
    result += `${text.slice(copiedUntil, start)}${numbers.length}.5`
    numbers.push(digits)
    copiedUntil = at
  }
  return result + text.slice(copiedUntil)
}

/** Returns the index after the closing quote. */
function findStringEnd(text: string, start: number): number {
  for (let quote = text.indexOf('"', start); quote >= 0; quote = text.indexOf('"', quote + 1)) {
    let backslashes = 0
    while (text.charCodeAt(quote - backslashes - 1) === BACKSLASH) backslashes++
    if (backslashes % 2 === 0) return quote + 1
  }
  return text.length
}

function restoreNumbers(json: unknown, restore: (number: number) => unknown): unknown {
  if (typeof json === 'number') return restore(json)
  if (typeof json !== 'object' || json === null) return json

  if (Array.isArray(json)) {
    for (let i = 0; i < json.length; i++) json[i] = restoreNumbers(json[i], restore)
    return json
  }

  const container = json as Record<string, unknown>
  for (const key in container) {
    const item = container[key]
    if ((typeof item !== 'number' && typeof item !== 'object') || !Object.hasOwn(container, key)) continue
    const restored = restoreNumbers(item, restore)
    if (restored !== item) container[key] = restored
  }
  return json
}
