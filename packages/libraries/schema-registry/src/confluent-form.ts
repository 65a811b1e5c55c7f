// What the printers of Confluent's stored texts share. Its registry finds a schema by that text, and derives the GUID
// from it.
import { doubleToString } from '@odradek/java'

/**
 * How many of Confluent's losses a text reproduces. `lossless` has only its layout. `stored` also omits the options
 * that it drops from a descriptor. `exact` also has the losses that change how records are read, so it is only compared.
 */
export type Fidelity = 'lossless' | 'stored' | 'exact'

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*|\s+/g

/** Valid JSON without whitespace, and with Java's escapes. `spell` gets each number with a fraction or an exponent. */
function respellJson(json: string, spell: (digits: string) => string): string {
  return json.replace(TOKEN, (token) => {
    if (token.startsWith('"')) {
      const text = JSON.stringify(JSON.parse(token))
      return text.replace(/\\(?:u(\w{4})|.)/g, (escaped, hex) => (hex ? `\\u${hex.toUpperCase()}` : escaped))
    }
    if (token.trim() === '') return ''
    return /[.e]/i.test(token) ? spell(token) : token.replace(/^-0$/, '0')
  })
}

export const withJavaDoubles = (json: string): string =>
  respellJson(json, (digits) => (Number.isFinite(Number(digits)) ? doubleToString(Number(digits)) : digits))

/** A decimal keeps its trailing zeros, and has an exponent only if it needs one or is very small. */
export const withJavaDecimals = (json: string): string =>
  respellJson(json, (text) => {
    const [, minus, whole, fraction = '', exponent = '0'] =
      /^(-?)(\d+)(?:\.(\d+))?(?:e([+-]?\d{1,9}))?$/i.exec(text) ?? []
    if (whole === undefined) return text
    const digits = (whole + fraction).replace(/^0+(?=\d)/, '')
    const sign = digits === '0' ? '' : minus
    const scale = fraction.length - Number(exponent)
    const magnitude = digits.length - 1 - scale
    const withPoint = (all: string, at: number) =>
      sign + all.slice(0, at) + (at < all.length ? '.' : '') + all.slice(at)
    if (scale < 0 || magnitude < -6) return `${withPoint(digits, 1)}E${magnitude < 0 ? '' : '+'}${magnitude}`
    const padded = digits.padStart(scale + 1, '0')
    return withPoint(padded, padded.length - scale)
  })
