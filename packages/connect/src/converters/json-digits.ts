// A faster `parseExactJson`, with the same results and errors. A reviver makes `JSON.parse` several times slower.
//
// A short integer can be printed again from its value. Every other number is replaced in the text with a placeholder,
// which is its index in a list plus one half. After parsing, each number is therefore an integer or a placeholder.

import { parseExactJson } from '@odradek/base'

const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/
const SHORT_INTEGER_DIGITS = 15
/** Deeper documents are left to the reviver, whose stack overflow is reported as malformed JSON. */
const DEPTH_MAX = 200
const [QUOTE, BACKSLASH, MINUS, PLUS, POINT, ZERO, NINE, LOWER_E, UPPER_E] = Buffer.from('"\\-+.09eE')

type ReadNumber = (digits: string) => unknown

/** With `keepsIntegers`, a short integer may stay a number instead of being passed to `readNumber`. */
export function parseWithDigits(text: string, readNumber: ReadNumber, keepsIntegers = false): unknown {
  try {
    const numbers: string[] = []
    const parsed: unknown = JSON.parse(withPlaceholders(text, numbers))
    const restore = (number: number): unknown => {
      if (!Number.isInteger(number)) return readNumber(numbers[number - 0.5])
      return keepsIntegers ? number : readNumber(String(number))
    }
    return restoreNumbers(parsed, restore, 0)
  } catch {
    // The error must describe the original text.
    return parseExactJson(text, readNumber)
  }
}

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

function restoreNumbers(json: unknown, restore: (number: number) => unknown, depth: number): unknown {
  if (typeof json === 'number') return restore(json)
  if (typeof json !== 'object' || json === null) return json
  if (depth > DEPTH_MAX) throw new RangeError('The JSON is nested too deeply')

  if (Array.isArray(json)) {
    for (let i = 0; i < json.length; i++) json[i] = restoreNumbers(json[i], restore, depth + 1)
    return json
  }

  const container = json as Record<string, unknown>
  for (const key in container) {
    const item = container[key]
    if ((typeof item !== 'number' && typeof item !== 'object') || !Object.hasOwn(container, key)) continue
    const restored = restoreNumbers(item, restore, depth + 1)
    if (restored !== item) container[key] = restored
  }
  return json
}
