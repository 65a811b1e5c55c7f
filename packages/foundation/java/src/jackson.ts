// The JSON that Java's Jackson library writes as UTF-8, after it has read a document with its default settings.
import { doubleToString } from './numbers.ts'

/** An integer keeps its digits. Any other number becomes a double, or a string if it is too large for one. */
export function jacksonNumber(json: string): string {
  if (!/[.eE]/.test(json)) return json === '-0' ? '0' : json
  const number = Number(json)
  return Number.isFinite(number) ? doubleToString(number) : `"${number}"`
}

/** Changes the output of `JSON.stringify`: every surrogate is escaped, and hexadecimal digits are uppercase. */
export function withJacksonEscapes(json: string): string {
  return json.replace(/\\(?:u(....)|\\)|[\ud800-\udfff]/g, (found, digits?: string) =>
    found === '\\\\' ? found : `\\u${(digits ?? found.charCodeAt(0).toString(16)).toUpperCase()}`
  )
}
