// Compiles a record search: plain text, or conditions such as `key = o-1 and value.total > 3 or header.source = web`. A
// quoted search is always plain text.
import { isExactNumber, parseExactly } from '@odradek/base'
import type { ConsumerRecord } from '@odradek/client'
import { fieldsAt, parsePath } from '../json-paths.ts'
import { Refusal } from '../refusal.ts'
import { normalizeNumber, parseTime } from '../typed-values.ts'
import { createFieldPrecheck } from './field-precheck.ts'
import { CONDITION, parseAlternatives, WRONG_OPERATOR } from './search-syntax.ts'

interface Found {
  /** The field's JSON value. */
  readonly shown: unknown
  /** The remaining path segments, to be resolved within `shown`. */
  readonly rest?: readonly string[]
  /** The number that a string represents, such as the number of an enum value. */
  readonly number?: string
  /** The field is a 32-bit float. */
  readonly isFloat?: boolean
}
export type FindFields = (path: readonly string[]) => readonly Found[]

type AnyRecord = Pick<
  ConsumerRecord<unknown, unknown>,
  'partition' | 'offset' | 'timestamp' | 'rawKey' | 'rawValue' | 'headers'
> & { readonly find?: Readonly<Record<'key' | 'value', FindFields | undefined>> }
type Test = (record: AnyRecord) => boolean
/** Parses a key or value as JSON. All conditions of a search share the result. */
type Parse = (bytes: Uint8Array) => unknown
export type Part = 'key' | 'value'
/** Returns the reason why a path cannot be read. The path is empty for the whole key or value. */
type ExplainUnread = (part: Part, path: readonly string[]) => string | undefined

/** Resembles a number: `10 €`, `$10`, `5kg` or `1,2,3`. Dates, times and versions do not. */
const AMOUNT = /^[-+]?(\p{Sc} ?-?\d[\d.,' ]*|\d[\d.,'\s]*(\p{Sc}|[%°\p{L}/]+)|\d[\d.]*[,'\s][\d.,'\s]*)$/u
/** A double keeps 15 digits. */
const LONG_NUMBER = /\d[\d.]{15}/
const BACKSLASH = 92
const SEARCH_LENGTH_MAX = 4096
/** With more conditions, one parse is cheaper than a precheck for each. */
const PRECHECKS_MAX = 8

/**
 * An empty search matches every record. A search that does not begin with a condition matches as text in the key, the
 * value or a header. With `isWholeId`, the text must not continue with a letter or digit, so o-17 does not match o-170.
 */
export function compileFilter(typed: string | undefined, { isWholeId = false } = {}): Test {
  const search = typed?.trim() ?? ''
  if (search === '') return () => true
  if (search.length > SEARCH_LENGTH_MAX)
    throw new Refusal('USAGE', `A search can have at most ${SEARCH_LENGTH_MAX} characters`)
  const [, quoted] = /^"(.*)"$/.exec(search) ?? []
  if (quoted !== undefined) return textFilter(quoted, isWholeId)
  if (!CONDITION.test(search)) return textFilter(search, isWholeId)
  const parse = parserOfLast()
  const alternatives = parseAlternatives(search)
  const hasPrecheck = alternatives.flat().length <= PRECHECKS_MAX
  const choices = alternatives.map((texts) => texts.map((text) => compileCondition(text, parse, hasPrecheck)))
  return (record) => choices.some((tests) => tests.every((test) => test(record)))
}

/** Creates a function that returns a reason if the result of the search depends on something that cannot be read. */
export function compileUndecidedTest(
  search = '',
  options: { isWholeId?: boolean } = {}
): (record: AnyRecord, explain: ExplainUnread) => string | undefined {
  if (!CONDITION.test(search.trim())) {
    const isFound = compileFilter(search, options)
    return (record, explain) => {
      const reason = explain('value', []) ?? explain('key', [])
      return reason === undefined || isFound(record) ? undefined : reason
    }
  }

  const parse = parserOfLast()
  const choices = parseAlternatives(search).map((texts) =>
    texts.map((text) => ({ test: compileCondition(text, parse), ...parseField(CONDITION.exec(text)?.[1] ?? '') }))
  )
  return (record, explain) => {
    const reasons = choices.map((conditions) => conditions.map(({ part, path }) => part && explain(part, path)))
    if (reasons.every((own) => own.every((reason) => reason === undefined))) return undefined

    // An alternative is decided if one of its readable conditions fails, or if all of them are readable.
    const possible = reasons
      .filter((own, at) => choices[at].every(({ test }, index) => own[index] !== undefined || test(record)))
      .map((own) => own.find((reason) => reason !== undefined))
    return possible.includes(undefined) ? undefined : possible[0]
  }
}

/** Headers, offsets and the like belong to no part. */
function parseField(field: string): { readonly part: Part | undefined; readonly path: readonly string[] } {
  const [kind, ...path] = parsePath(field)
  return { part: kind === 'key' ? 'key' : kind === 'value' || kind === '$' ? 'value' : undefined, path }
}

/** A search that resembles a condition but is not one would silently find nothing. */
export function searchHint(search: string | undefined): string | undefined {
  const text = search?.trim() ?? ''
  const [, open, typed, rest] = /^(\(*)([^=<>~!(){}:,/?&]+)((?:[=<>~]|!=).*)$/s.exec(text) ?? []
  if (typed === undefined || CONDITION.test(text) || /^".*"$/.test(text)) return undefined
  const field = typed.trim()
  const lower = field.replace(/^\w+/, (word) => word.toLowerCase())
  const [kind, ...steps] = parsePath(/^(key|value|\$)[.[]/.test(lower) ? lower : `value.${field}`)
  const names = steps.map((step) => step.replace(/^(["'])(.*)\1$/, '$2'))
  const path = kind + names.map((name) => (/\s/.test(name) ? `["${name}"]` : `.${name}`)).join('')
  const meant = `${CONDITION.test(`${lower} ${rest}`) ? lower : path} ${open === '' ? rest : rest.replace(/\)+$/, '')}`
  return `This was searched as text${open === '' ? '' : ', because conditions have no parentheses'}. As a condition it is: ${meant}`
}

/**
 * Explains why conditions of a search cannot match, because a mistyped field or a field of another type otherwise looks
 * like a search without matches. `sample` returns a field's values in some records, as the pages show them.
 */
export function explainMisses(search: string, sample: (field: string) => readonly string[]): string[] {
  const conditions = CONDITION.test(search.trim()) ? parseAlternatives(search).flat() : []
  return conditions.flatMap((condition) => {
    const [, field = '', operator, given] = CONDITION.exec(condition) ?? []
    if (parseField(field).path.length === 0 || parseField(field).part === undefined) return []
    const values = sample(field)
    if (values.length === 0) return [`None of the newest records has a value in ${field}.`]

    const isNumber = (text: string): boolean => normalizeNumber(text) !== undefined
    const wanted = unquote(given)
    if (!/^[<>]/.test(operator) || values.some((value) => isNumber(value) === isNumber(wanted))) return []
    return [
      `${field} has values such as ${values[0].slice(0, 40)}, and ${isNumber(wanted) ? 'they are not numbers' : `${wanted} is not a number`}.`
    ]
  })
}

const unquote = (text: string): string => /^(["'])(.*)\1$/s.exec(text)?.[2] ?? text

function parserOfLast(): Parse {
  let last: { readonly bytes: Uint8Array; readonly json: unknown }[] = []
  return (bytes) => {
    const known = last.find((one) => one.bytes === bytes)
    if (known !== undefined) return known.json
    const text = toBuffer(bytes).toString()
    let json: unknown
    try {
      if (/^\s*[[{]/.test(text)) json = LONG_NUMBER.test(text) ? parseExactly(text) : JSON.parse(text)
    } catch {
      // A value that is not JSON has no fields.
    }
    last = [{ bytes, json }, ...last.slice(0, 1)]
    return json
  }
}

const toBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)

/** A page displays JSON strings unescaped, so a search must match that form. */
const unescaped = (bytes: Buffer): string =>
  bytes
    .toString()
    .replace(/\\(u[\da-f]{4}|["\\/bfnrt])/gi, (escaped) =>
      /^\\[A-Z]/.test(escaped) ? escaped : JSON.parse(`"${escaped}"`)
    )

function textFilter(search: string, isWholeId: boolean): Test {
  const wanted = Buffer.from(search)
  const whole = new RegExp(
    `${/^[a-z\d]/i.test(search) ? '(?<![a-zA-Z\\d])' : ''}${RegExp.escape(search)}${/[a-z\d]$/i.test(search) ? '(?![a-zA-Z\\d])' : ''}`
  )
  const isIn = (text: string): boolean => (isWholeId ? whole.test(text) : text.includes(search))
  const has = (bytes: Uint8Array | null): boolean => {
    if (bytes === null || bytes.length < wanted.length) return false
    const buffer = toBuffer(bytes)
    if (buffer.includes(wanted) && (!isWholeId || isIn(buffer.toString()))) return true
    return buffer.includes(BACKSLASH) && isIn(unescaped(buffer))
  }
  return ({ rawKey, rawValue, headers }) =>
    has(rawValue) || has(rawKey) || headers.some(({ key, value }) => isIn(key) || has(value))
}

function compileCondition(text: string, parse: Parse, hasPrecheck = false): Test {
  const [, field, operator, given] = CONDITION.exec(text) ?? []
  if (field === undefined)
    throw new Refusal(
      'USAGE',
      `"${text}" is not a condition such as value.total > 3. Put a value that contains "and" or "or" in quotes`
    )
  const wrong = WRONG_OPERATOR.exec(text)?.[3]
  if (wrong !== undefined)
    throw new Refusal('USAGE', `${wrong} is not a comparison: use =, !=, <, <=, >, >=, ~ (contains) or !~`)
  const wanted = wantedValue({ field, operator, given })
  const read = fieldReader(field, parse)
  // A missing field therefore differs from every value.
  const isNegated = operator.startsWith('!')
  const matches = createComparison(operator.slice(Number(isNegated)), wanted)
  const test: Test = (record) => read(record).some(matches) !== isNegated

  const { part, path } = parseField(field)
  const name = hasPrecheck && part !== undefined ? path.at(-1) : undefined
  const mayMatch = name === undefined ? undefined : createFieldPrecheck(name, (shown) => matches({ shown }))
  if (part === undefined || mayMatch === undefined) return test
  return (record) => {
    const bytes = part === 'key' ? record.rawKey : record.rawValue
    const isJsonText = bytes !== null && record.find?.[part] === undefined
    return isJsonText && !mayMatch(toBuffer(bytes).toString()) ? isNegated : test(record)
  }
}

/** Refuses a value that is meant as a number and would be compared as text. */
function wantedValue({ field, operator, given }: Record<'field' | 'operator' | 'given', string>): string {
  const text = unquote(given)
  if (normalizeNumber(text) !== undefined) return text
  if (field === 'timestamp') return String(parseTime(text, 'timestamp'))

  const isOrdering = /^[<>]/.test(operator)
  if (isOrdering && given === '') throw new Refusal('USAGE', `${field} ${operator} needs a value to compare with`)
  if ((field === 'offset' || field === 'partition') && !operator.endsWith('~'))
    throw new Refusal('USAGE', `${field} must be compared with a number, not ${given || 'nothing'}`)
  if (isOrdering && AMOUNT.test(given))
    throw new Refusal(
      'USAGE',
      `${given} is not a number. Write a number without a unit, such as 1234.5, or put it in quotes to compare text`
    )
  return text
}

function createComparison(operator: string, wanted: string): (found: Found) => boolean {
  const wantedDigits = normalizeNumber(wanted)
  const number = wantedDigits === undefined ? undefined : parseNumber(wantedDigits)
  const isEquality = operator.startsWith('=')
  const accepts = (order: number): boolean =>
    order === 0 ? operator.endsWith('=') : !isEquality && order < 0 === operator.startsWith('<')
  return ({ shown, number: digits, isFloat }) => {
    const isSmallNumber = typeof shown === 'number' && Math.abs(shown) < 1e15 && digits === undefined && !isFloat
    if (isSmallNumber && number !== undefined && operator !== '~') return accepts(compareValues(shown, number))

    const text = typeof shown === 'object' ? JSON.stringify(shown) : String(shown)
    if (operator === '~') return text.includes(wanted)
    const isJsonNumber = typeof shown === 'number' || isExactNumber(shown)
    if (number === undefined)
      return isEquality ? text === wanted : shown !== null && !isJsonNumber && accepts(compareValues(text, wanted))

    // Null and non-numeric strings are not ordered relative to a number, and a string equals only the identical digits.
    if (isEquality && digits === undefined && !isJsonNumber) return text === wanted
    const found = normalizeNumber(digits ?? text)
    if (found === undefined) return false
    if (isFloat) return accepts(compareValues(Math.fround(Number(text)), Math.fround(Number(number))))
    return accepts(compareValues(parseNumber(found), number))
  }
}

/** Integers are compared exactly. */
const parseNumber = (text: string): bigint | number => (/^-?\d{16,100}$/.test(text) ? BigInt(text) : Number(text))
const compareValues = <T extends string | number | bigint>(a: T, b: T): number => Number(a > b) - Number(a < b)

/** A field has several values when a header is repeated or a path has a `*`. */
function fieldReader(field: string, parse: Parse): (record: AnyRecord) => readonly Found[] {
  if (field === 'partition' || field === 'offset' || field === 'timestamp')
    return (record) => [{ shown: record[field] }]
  const asText = (bytes: Uint8Array | null): Found => ({ shown: bytes === null ? null : toBuffer(bytes).toString() })
  const [, name] = /^headers?\.(.*)/.exec(field) ?? []
  if (name !== undefined)
    return ({ headers }) => headers.filter(({ key }) => key === name).map(({ value }) => asText(value))

  const [kind, ...path] = parsePath(field)
  const partsAt = (json: unknown, steps: readonly string[]) => fieldsAt(json, steps).map((shown) => ({ shown }))
  return (record) => {
    const find = record.find?.[kind === 'key' ? 'key' : 'value']
    if (find !== undefined)
      return find(path).flatMap((found) => (found.rest?.length ? partsAt(found.shown, found.rest) : found))
    const bytes = kind === 'key' ? record.rawKey : record.rawValue
    if (path.length === 0) return [asText(bytes)]
    return bytes === null ? [] : partsAt(parse(bytes), path)
  }
}
