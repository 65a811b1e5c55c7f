// Finds the possible values of a JSON field without parsing the document, so that a search can reject most records
// cheaply.
//
// Invariant: if the document is valid JSON, the result includes the value of every property with that name, at any
// depth. It may include other values, so only a parse can confirm a match.
import { rawJson } from '@odradek/base'

/** An array index, an array's length and `*` select values that have no name in the document. */
const UNNAMED = /^(\d+|length|\*)$/
/** JSON can spell these characters with short escapes, and invalid bytes are read as the last one. */
const AMBIGUOUS = /["\\/\p{Cc}\ufffd]/u
const COLON = /[ \t\n\r]*:[ \t\n\r]*/y
const SCALAR = /"[^"\\]*"|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][-+]?\d+)?|true|false|null/y
const LITERALS: Readonly<Record<string, unknown>> = { true: true, false: false, null: null }

/**
 * Creates a test that returns false only if `accepts` rejects every value of the properties with this name. Returns
 * undefined for a name that cannot be found in the text.
 */
export function createFieldPrecheck(
  name: string,
  accepts: (value: unknown) => boolean
): ((text: string) => boolean) | undefined {
  if (UNNAMED.test(name) || AMBIGUOUS.test(name)) return undefined

  // Without the opening quote, because a search for a frequent first character is slow.
  const ending = `${name}"`
  const codes = name.split('').map((unit) => unit.charCodeAt(0).toString(16).padStart(4, '0'))
  const escapeInName = new RegExp(String.raw`\\u(?:${codes.join('|')})`, 'i')

  return (text) => {
    for (let at = text.indexOf(ending); at >= 0; at = text.indexOf(ending, at + 1)) {
      COLON.lastIndex = at + ending.length
      if (text[at - 1] !== '"' || !COLON.test(text)) continue

      // Objects, arrays and strings with escapes are left to the parser.
      SCALAR.lastIndex = COLON.lastIndex
      if (!SCALAR.test(text) || acceptsToken(text.slice(COLON.lastIndex, SCALAR.lastIndex), accepts)) return true
    }
    return text.includes('\\') && escapeInName.test(text)
  }
}

function acceptsToken(token: string, accepts: (value: unknown) => boolean): boolean {
  if (token.startsWith('"')) return accepts(token.slice(1, -1))
  const number = Number(token)
  if (Number.isNaN(number)) return accepts(LITERALS[token])

  // A number keeps its digits only if the document has a long number somewhere, so both forms are possible.
  return accepts(number) || (String(number) !== token && accepts(rawJson(token)))
}
