// V8 rewrites a short array or object as compact JSON several times faster than parse.ts. The result is the same if no
// number changes its digits. Everything else is left to parse.ts, including all errors.

/** V8 cannot be interrupted, and needs well under a millisecond for this length. */
export const SHORT_VALUE_CHARS = 16 * 1024
const DEPTH_MAX = 64
/** parse.ts copies the numbers of an array without converting them, which is faster. */
const NUMBERS_WITHOUT_NAME_MAX = 16

const [QUOTE, BACKSLASH, COLON, MINUS, ZERO, NINE] = new TextEncoder().encode('"\\:-09')
const [OPEN_ARRAY, OPEN_OBJECT, CLOSE_ARRAY, CLOSE_OBJECT, COMMA, SPACE] = new TextEncoder().encode('[{]}, ')
/** An integer of this many digits is exact as a number. */
const EXACT_DIGITS = 15

const isDigit = (code: number): boolean => code >= ZERO && code <= NINE
const endsNumber = (code: number): boolean =>
  code === COMMA || code === CLOSE_OBJECT || code === CLOSE_ARRAY || code <= SPACE

/** Rewrites the array or object that opens at `start`, inside `depth` others. */
export function rewriteShort(text: string, start: number, depth: number): { json: string; end: number } | undefined {
  const end = findEnd(text, start, DEPTH_MAX - depth)
  if (end === undefined) return undefined
  try {
    return { json: JSON.stringify(JSON.parse(text.slice(start, end))), end }
  } catch {
    return undefined
  }
}

/** Undefined if the value is long, deep or mostly numbers, or has a number that JavaScript prints differently. */
function findEnd(text: string, start: number, depthMax: number): number | undefined {
  const limit = Math.min(text.length, start + SHORT_VALUE_CHARS)
  let depth = 0
  let spareNumbers = NUMBERS_WITHOUT_NAME_MAX
  for (let at = start; at < limit;) {
    const first = at++
    const code = text.charCodeAt(first)
    if (code === QUOTE) {
      at = skipString(text, at, limit)
    } else if (code === COLON) {
      spareNumbers++
    } else if (code === OPEN_ARRAY || code === OPEN_OBJECT) {
      if (++depth > depthMax) return undefined
    } else if (code === CLOSE_ARRAY || code === CLOSE_OBJECT) {
      if (--depth === 0) return at
    } else if (code === MINUS || isDigit(code)) {
      if (--spareNumbers < 0) return undefined
      let isNatural = code !== MINUS
      for (; at < limit && !endsNumber(text.charCodeAt(at)); at++) isNatural &&= isDigit(text.charCodeAt(at))
      if (!(isNatural && at - first <= EXACT_DIGITS) && !keepsDigits(text.slice(first, at))) return undefined
    }
  }
  return undefined
}

/** Returns the position after the closing quote, or at least `limit`. */
function skipString(text: string, start: number, limit: number): number {
  for (let quote = text.indexOf('"', start); quote >= 0 && quote < limit; quote = text.indexOf('"', quote + 1)) {
    let backslashes = 0
    while (text.charCodeAt(quote - backslashes - 1) === BACKSLASH) backslashes++
    if (backslashes % 2 === 0) return quote + 1
  }
  return limit
}

const keepsDigits = (number: string): boolean => String(Number(number)) === number
