// The JSON in which Avro schemas and JSON Schemas are written.
import { isJsonObject, numberDigits, parseExactJson, rawJson } from '@odradek/base'

const DEPTH_MAX = 200

export function parseSchemaJson(text: string): unknown {
  checkDepth(JSON.parse(text), 0)
  return parseExactJson(text)
}

function checkDepth(value: unknown, depth: number): void {
  if (typeof value !== 'object' || value === null) return
  if (depth >= DEPTH_MAX) throw new Error(`it is nested deeper than ${DEPTH_MAX} levels`)
  for (const child of Object.values(value)) checkDepth(child, depth + 1)
}

/** Normalizes a decimal number: `1000`, `1e3` and `1000.00` all give `1e3`. Undefined for any other string. */
export function canonicalNumber(text: string): string | undefined {
  const [, sign, whole, fraction = '', exponent = '0'] =
    /^([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([+-]?\d{1,15}))?$/i.exec(text) ?? []
  if (whole === undefined) return undefined
  const all = whole + fraction
  let end = all.length
  while (all[end - 1] === '0') end--
  const digits = all.slice(0, end).replace(/^0+/, '')
  return digits === '' ? '0' : `${sign === '-' ? sign : ''}${digits}e${Number(exponent) + whole.length - end}`
}

/** JSON in which equal numbers have equal texts. `round` gives the digits that count. */
export function withCanonicalNumbers(json: unknown, round = (digits: string) => digits): unknown {
  const digits = numberDigits(json)
  if (digits !== undefined) return rawJson(canonicalNumber(round(digits)) ?? digits)
  if (Array.isArray(json)) return json.map((item) => withCanonicalNumbers(item, round))
  if (!isJsonObject(json)) return json
  return Object.fromEntries(Object.entries(json).map(([key, value]) => [key, withCanonicalNumbers(value, round)]))
}
