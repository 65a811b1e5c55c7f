// java.text.SimpleDateFormat, lenient and in English. Throws a JavaError for an invalid pattern, and for a time that
// could give another result than in Java.
import { CalendarDay, type CalendarField, DAY_MS, type Fields, modulo, resolveFields } from './calendar.ts'
import { findLetter, type Letter, type LocalTime, ZONE_NAMES } from './date-letters.ts'
import { JavaError, unsupported } from './errors.ts'

interface Placeholder {
  readonly character: string
  readonly count: number
  /** Undefined for a time zone. */
  readonly letter: Letter | undefined
}

/** A value and the position after its text. */
type Parsed = readonly [value: number, end: number]

const HOUR_MS = 3_600_000
const TOKEN = /''|'((?:[^']|'')*)'(?!')|([A-Za-z])\2*|[^A-Za-z']+|'/g
const INT_MAX = 2 ** 31 - 1
/** Two digits mean a year of the century that begins this many years ago. */
const CENTURY_START_YEARS = 80
/** By the number of letters X; 0 stands for Z and z. */
const OFFSETS = [/([+-])(\d\d)(\d\d)/y, /([+-])(\d\d)/y, /([+-])(\d\d)(\d\d)/y, /([+-])(\d\d):(\d\d)/y]
const GMT_OFFSET = /([+-])(\d\d?):(\d\d)/y
const NUMBER = /^-?(?:\d+(?!\d|\p{Nd}|E-?\d)|(\p{Nd}|∞|NaN))/u

export class SimpleDateFormat {
  readonly #parts: readonly (string | Placeholder)[]

  constructor(pattern: string) {
    this.#parts = Array.from(pattern.matchAll(TOKEN), ([token, quoted, character]) => {
      if (token === "'") throw new JavaError('Unterminated quote')
      if (character === undefined) return token === "''" ? "'" : (quoted?.replaceAll("''", "'") ?? token)
      const count = token.length
      const letter = findLetter(character, count)
      if (letter === undefined && !'zZX'.includes(character))
        throw new JavaError(`Illegal pattern character '${character}'`)
      if (character === 'X' && count > 3) throw new JavaError(`invalid ISO 8601 format: length=${count}`)
      return { character, count, letter }
    })
  }

  /** `offsetMs` is the distance of the time zone from UTC at this time. */
  format(epochMs: number, offsetMs = 0): string {
    if (!Number.isFinite(epochMs)) throw new JavaError('The time is not a number')
    const ms = modulo(epochMs + offsetMs, DAY_MS)
    const time = { date: new CalendarDay((epochMs + offsetMs - ms) / DAY_MS), hour: Math.floor(ms / HOUR_MS), ms }
    let text = ''
    for (const part of this.#parts) {
      if (typeof part === 'string') text += part
      else text += part.letter === undefined ? formatZone(part, offsetMs) : formatField(part, part.letter, time)
    }
    return text
  }

  /**
   * Reads the start of the text, in UTC unless it names a zone; undefined when it does not match. `nowMs` selects the
   * century of a year with two digits.
   */
  parse(text: string, nowMs: number): number | undefined {
    const fields: Fields = new Map()
    let shortYear: CalendarField | undefined
    let years = 0
    let hasZoneName = false
    let at = 0
    for (const [index, part] of this.#parts.entries()) {
      if (typeof part === 'string') {
        if (!text.startsWith(part, at)) return undefined
        at += part.length
        continue
      }
      let start = at
      while (text[start] === ' ' || text[start] === '\t') start++
      const { letter, count } = part
      // Numbers without a separator between them are split by the counts of their letters.
      const limit = isNumber(this.#parts[index + 1]) ? at + count : text.length
      let parsed: Parsed | undefined
      if (letter === undefined) parsed = parseZone(part, text, start)
      else if (letter.names !== undefined) parsed = parseName(letter.names, text, at)
      else if (limit <= text.length) parsed = parseNumber(text.slice(start, limit), start)
      if (parsed === undefined) return undefined
      const [value, end] = parsed
      const field = letter?.field ?? 'offsetMs'
      if (fields.delete(field) && (field === 'offsetMs' || field === 'weekYear'))
        throw unsupported('A second time zone or week year')
      fields.set(field, letter?.stored?.(value) ?? value)
      if (field === 'year' || field === 'weekYear') {
        years++
        if (count <= 2 && end - start === 2 && text[start] !== '-') shortYear = field
      }
      hasZoneName ||= letter === undefined && /^(?!GMT|UTC|Z)[a-z]/i.test(text.slice(start, end))
      at = end
    }
    if (at === 0) return undefined
    if (shortYear !== undefined && years > 1) throw unsupported('A second year together with one with two digits')
    const ms = shortYear === undefined ? resolveFields(fields) : resolveInCentury(fields, shortYear, nowMs)
    if (hasZoneName && ms < -DAY_MS) throw unsupported('The name of a time zone in a time before 1970')
    return ms
  }
}

function isNumber(part: string | Placeholder | undefined): boolean {
  return typeof part === 'object' && part.letter !== undefined && part.letter.names === undefined
}

function formatField({ count }: Placeholder, letter: Letter, time: LocalTime): string {
  const value = letter.value(time)
  if (letter.names !== undefined) return count < 4 ? letter.names[value].slice(0, 3) : letter.names[value]
  const isShortYear = count === 2 && (letter.field === 'year' || letter.field === 'weekYear')
  return String(isShortYear ? value % 100 : value).padStart(count, '0')
}

function formatZone({ character, count }: Placeholder, offsetMs: number): string {
  if (character === 'z') {
    if (offsetMs !== 0) throw unsupported('The name of a time zone other than UTC (pattern letter z)')
    return ZONE_NAMES[0][count < 4 ? 0 : 1]
  }
  if (character === 'X' && offsetMs === 0) return 'Z'
  const minutes = Math.trunc(Math.abs(offsetMs) / 60_000)
  const two = (value: number): string => String(Math.floor(value)).padStart(2, '0')
  const hours = `${offsetMs < 0 ? '-' : '+'}${two(minutes / 60)}`
  if (character === 'X' && count === 1) return hours
  return `${hours}${character === 'X' && count === 3 ? ':' : ''}${two(minutes % 60)}`
}

const startsWith = (text: string, at: number, name: string): boolean =>
  text.slice(at, at + name.length).toLowerCase() === name.toLowerCase()

function parseName(names: readonly string[], text: string, at: number): Parsed | undefined {
  const index = names.findIndex((name) => startsWith(text, at, name.slice(0, 3)))
  if (index < 0) return undefined
  return [index, at + (startsWith(text, at, names[index]) ? names[index].length : 3)]
}

function parseNumber(text: string, start: number): Parsed | undefined {
  const found = NUMBER.exec(text)
  if (found === null) return undefined
  const value = Number(found[0])
  if (found[1] !== undefined || Math.abs(value) > INT_MAX)
    throw unsupported('A number with an exponent, with other digits than 0 to 9, or beyond 32 bits')
  return [value + 0, start + found[0].length]
}

function parseZone({ character, count }: Placeholder, text: string, at: number): Parsed | undefined {
  if (character === 'X') return text[at] === 'Z' ? [0, at + 1] : parseOffset(OFFSETS[count], text, at)
  if (startsWith(text, at, 'GMT'))
    return /[+-]/.test(text[at + 3] ?? '') ? parseOffset(GMT_OFFSET, text, at + 3) : [0, at + 3]
  if (!/[a-z]/i.test(text[at] ?? '')) return parseOffset(OFFSETS[0], text, at)
  for (const [short, long, hours] of ZONE_NAMES) {
    const name = [long, short].find((one) => startsWith(text, at, one))
    if (name !== undefined) return [hours * HOUR_MS, at + name.length]
  }
  throw unsupported(`The time zone ${/^[a-z]{1,20}/i.exec(text.slice(at))?.[0]}`)
}

function parseOffset(form: RegExp, text: string, at: number): Parsed | undefined {
  form.lastIndex = at
  const [found, sign, hours, minutes = '0'] = form.exec(text) ?? []
  if (found === undefined || Number(hours) > 23 || Number(minutes) > 59) return undefined
  return [(sign === '-' ? -60_000 : 60_000) * (Number(hours) * 60 + Number(minutes)), at + found.length]
}

function resolveInCentury(fields: Fields, field: CalendarField, nowMs: number): number {
  const start = new Date(nowMs)
  const startYear = start.getUTCFullYear() - CENTURY_START_YEARS
  start.setUTCFullYear(startYear)
  const year = startYear + modulo((fields.get(field) ?? 0) - startYear, 100)
  const ms = resolveFields(fields.set(field, year))
  return year === startYear && ms < start.getTime() ? resolveFields(fields.set(field, year + 100)) : ms
}
