// What a value means, apart from how a source or a target stores it, and when two values mean the same.
//
// A scalar is its kind and its text: `number 2.5`, `text 01067`, `boolean true`, `bytes 00ff`, `json {"a":1}`,
// `date DAYS`, `time MICROSECONDS` and `timestamp MICROSECONDS`. The last three count from midnight and from 1970, or
// are `infinity`.
import { isDeepStrictEqual } from 'node:util'

export type Value = null | string | Value[] | Row
export interface Row {
  [column: string]: Value
}

const DAY_US = 86_400_000_000n
/**
 * The last day of the year 9999 and the first of the year 1. A target without infinity has these or more distant ones.
 */
const LAST_DAY = 2_932_896n
const FIRST_DAY = -719_162n

export const isRow = (value: Value): value is Row =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

function split(scalar: string): [kind: string, text: string] {
  const at = scalar.indexOf(' ')
  return [scalar.slice(0, at), scalar.slice(at + 1)]
}

/** One spelling for each number: no exponent, and no zeros at either end. */
function plainNumber(text: string): string {
  const match = /^(-?)(\d+)(?:\.(\d*))?(?:e([+-]?\d+))?$/i.exec(text)
  if (match === null) return text

  const [, sign, whole, fraction = '', exponent = '0'] = match
  const point = whole.length + Number(exponent)
  const digits = '0'.repeat(Math.max(0, -point)) + (whole + fraction).padEnd(point, '0')
  const before = digits.slice(0, Math.max(0, point)).replace(/^0+/, '') || '0'
  const after = digits.slice(Math.max(0, point)).replace(/0+$/, '')
  const number = after === '' ? before : `${before}.${after}`
  return number === '0' ? number : sign + number
}

/** A float has two spellings: its exact value, and the shortest text that gives it. */
function isSameNumber(expected: string, found: string): boolean {
  const isShortFloat = /^-?\d\.\d{1,7}$/.test(found) && Math.fround(Number(found)) === Number(expected)
  const isShortDouble = /e\+/.test(found) && plainNumber(expected) === String(BigInt(Number(found)))
  return isShortFloat || isShortDouble || plainNumber(expected) === plainNumber(found)
}

function fromJson(text: string): Value {
  return JSON.parse(text, (_, value, context?: { source?: string }) => {
    if (typeof value === 'number') return `number ${plainNumber(context?.source ?? '')}`
    if (typeof value === 'string') return `text ${value}`
    return typeof value === 'boolean' ? `boolean ${value}` : value
  })
}

/** Undefined unless the value is JSON, or text that is JSON. */
export function parsedJson(value: Value): Value | undefined {
  if (typeof value !== 'string' || !/^(json|text) /.test(value)) return undefined
  try {
    return fromJson(split(value)[1])
  } catch {
    return undefined
  }
}

function isSameInstant(expected: string, foundUs: bigint): boolean {
  if (expected === 'infinity') return foundUs >= LAST_DAY * DAY_US
  return expected === '-infinity' ? foundUs <= FIRST_DAY * DAY_US : BigInt(expected) === foundUs
}

/** The microseconds of a date, a time or a timestamp in the text of ISO 8601 or of PostgreSQL. */
function parseMicroseconds(text: string): bigint | undefined {
  const match = /^(?:(\d{4}-\d\d-\d\d)[T ]?)?(?:(\d\d:\d\d(?::\d\d)?)(?:\.(\d{1,6}))?)?(?:Z|\+00)?$/.exec(text)
  if (match === null || text === '') return undefined
  const [, day = '1970-01-01', time = '00:00', fraction = ''] = match
  return BigInt(Date.parse(`${day}T${time}Z`)) * 1000n + BigInt(fraction.padEnd(6, '0'))
}

function isSameTime([kind, text]: [string, string], [foundKind, foundText]: [string, string]): boolean {
  const inMicroseconds = (of: string, count: string): string =>
    of === 'date' && !count.endsWith('infinity') ? String(BigInt(count) * DAY_US) : count
  const expected = inMicroseconds(kind, text)
  if (foundKind === 'text')
    return foundText === text ? text.endsWith('infinity') : String(parseMicroseconds(foundText)) === expected

  const isComparable = kind === 'time' ? foundKind === 'time' : foundKind === 'date' || foundKind === 'timestamp'
  if (!isComparable) return false
  const found = inMicroseconds(foundKind, foundText)
  return found.endsWith('infinity') ? found === expected : isSameInstant(expected, BigInt(found))
}

/** A value may be stored as another kind only in the one spelling from which it can be had back. */
function isSameScalar(expected: string, found: string): boolean {
  const [kind, text] = split(expected)
  const [foundKind, foundText] = split(found)
  if (foundKind === 'bytes' && kind !== 'bytes') return isSameScalar(expected, `text ${Buffer.from(foundText, 'hex')}`)
  if (kind === 'date' || kind === 'time' || kind === 'timestamp')
    return isSameTime([kind, text], [foundKind, foundText])

  switch (`${kind} as ${foundKind}`) {
    case 'number as number':
      return isSameNumber(text, foundText)
    case 'number as text':
      // A boolean column has taken 0 or 1, and has become text since.
      if (foundText === 'true' || foundText === 'false') return isSameScalar(expected, `boolean ${foundText}`)
      return text === foundText || (!/^-?0\d|E/.test(foundText) && isSameNumber(text, foundText))
    case 'text as number':
      return text === plainNumber(foundText)
    case 'boolean as text':
    case 'text as boolean':
      return text === foundText
    case 'number as boolean':
      return text === String(Number(foundText === 'true'))
    case 'boolean as number':
      return foundText === String(Number(text === 'true'))
    case 'bytes as text':
      return Buffer.from(foundText).toString('hex') === text
    case 'text as date':
    case 'text as timestamp':
      return isSameTime([foundKind, foundText], [kind, text])
    case 'text as json':
      if (text === 'null') return foundText === 'null'
      return /^[[{"]/.test(text) && isDeepStrictEqual(parsedJson(expected), parsedJson(found))
    case 'json as json':
    case 'json as text':
      return isDeepStrictEqual(parsedJson(expected), parsedJson(found))
    default:
      return expected === found
  }
}

/** PostgreSQL spells the bytes of a column that has become jsonb in hexadecimal. */
export function isSameAsHex(expected: Value, inJson: Value | undefined): boolean {
  const hex = typeof inJson === 'string' ? /^text \\x([\da-f]*)$/.exec(inJson)?.[1] : undefined
  return hex !== undefined && typeof expected === 'string' && isSameScalar(expected, `bytes ${hex}`)
}

/** For scalars and lists of them. */
export function isSame(expected: Value, found: Value): boolean {
  if (expected === null || found === null) return expected === found
  if (Array.isArray(expected)) {
    const items = parsedJson(found) ?? found
    return (
      Array.isArray(items) && items.length === expected.length && expected.every((item, i) => isSame(item, items[i]))
    )
  }

  if (typeof expected !== 'string' || typeof found !== 'string') return false
  const inJson = found.startsWith('json ') ? parsedJson(found) : undefined
  const isBase64 =
    expected.startsWith('bytes ') && inJson === `text ${Buffer.from(split(expected)[1], 'hex').toString('base64')}`
  if (isSameAsHex(expected, inJson)) return true
  return isBase64 || isSameScalar(expected, found) || (typeof inJson === 'string' && isSameScalar(expected, inJson))
}

/** The columns for a name, the newest first. `--retype` leaves the older ones as NAME_v1, NAME_v2 and so on. */
export function columnsFor(row: Row, name: string): string[] {
  const version = (column: string): number =>
    column === name ? Number.MAX_SAFE_INTEGER : Number(new RegExp(`^${name}_v(\\d+)$`).exec(column)?.[1] ?? 0)
  return Object.keys(row)
    .filter((column) => version(column) > 0)
    .sort((a, b) => version(b) - version(a))
}

export const newestValue = (row: Row, name: string): Value =>
  columnsFor(row, name)
    .map((column) => row[column])
    .find((value) => value !== null) ?? null

export const show = (value: unknown): string => JSON.stringify(value)?.replace(/"([^"]{60})[^"]+"/g, '"$1…"')
