// The parts of a Java pattern that match one character: literals, escapes and classes. Letters are folded here, because
// Java's `(?i)` covers only ASCII and only a part of the pattern.
import { JavaError, unsupported } from './errors.ts'

/** The items of a JavaScript class, or an expression for one character where a class cannot say it. */
export type CharacterSet = { readonly items: string } | { readonly source: string }

const HORIZONTAL = ' \\t\\xa0\\u1680\\u180e\\u2000-\\u200a\\u202f\\u205f\\u3000'
const VERTICAL = '\\n-\\r\\x85\\u2028\\u2029'
const PREDEFINED: Readonly<Record<string, string>> = { d: '\\d', w: '\\w', s: ' \\t-\\r', h: HORIZONTAL, v: VERTICAL }
const CONTROLS: Readonly<Record<string, number>> = { t: 9, n: 10, r: 13, f: 12, a: 7, e: 27 }
const POSIX: Readonly<Record<string, string>> = {
  Lower: 'a-z',
  Upper: 'A-Z',
  ASCII: '\\x00-\\x7f',
  Alpha: 'a-zA-Z',
  Digit: '0-9',
  Alnum: 'a-zA-Z0-9',
  Punct: '!-\\/:-@\\[-`\\{-~',
  Graph: '!-~',
  Print: ' -~',
  Blank: ' \\t',
  Cntrl: '\\x00-\\x1f\\x7f',
  XDigit: '0-9a-fA-F',
  Space: ' \\t-\\r'
}
const CATEGORY = /^(?:Is|gc=|general_category=)?(L[ultmoC]?|M[nce]?|N[dlo]?|P[cdseifo]?|S[mcko]?|Z[slp]?|C[cfosn]?)$/
const SCRIPT = /^(?:Is|sc=|script=)(Latin|Greek|Cyrillic|Arabic|Hebrew|Han|Hiragana|Katakana|Hangul|Thai|Devanagari)$/
const NUMERIC = /0([0-3][0-7]{2}|[0-7]{1,2})|x(\p{AHex}{2})|x\{(\p{AHex}+)\}|u(\p{AHex}{4})/uy
const LOW_SURROGATE = /\\u([dD][c-fC-F]\p{AHex}{2})/uy
const CODE_POINT_MAX = 0x10ffff
const DEPTH_MAX = 100

/** A position in the text of a pattern. */
export class Cursor {
  readonly text: string
  at = 0
  #depth = 0

  constructor(text: string) {
    this.text = text
  }

  peek(ahead = 0): string | undefined {
    return this.text[this.at + ahead]
  }

  take(wanted: string): boolean {
    if (!this.text.startsWith(wanted, this.at)) return false
    this.at += wanted.length
    return true
  }

  /** `sticky` must have the flag y. */
  match(sticky: RegExp): RegExpExecArray | null {
    sticky.lastIndex = this.at
    const found = sticky.exec(this.text)
    if (found !== null) this.at += found[0].length
    return found
  }

  codePoint(): number {
    const code = this.text.codePointAt(this.at)
    if (code === undefined) throw new JavaError('Unexpected end of the pattern')
    this.at += code > 0xffff ? 2 : 1
    return code
  }

  nested<T>(read: () => T): T {
    if (++this.#depth > DEPTH_MAX) throw unsupported(`Nesting of more than ${DEPTH_MAX} levels`)
    const found = read()
    this.#depth--
    return found
  }
}

export const setSource = (set: CharacterSet): string => ('items' in set ? `[${set.items}]` : set.source)

const negated = (set: CharacterSet): CharacterSet => ({
  source: 'items' in set ? `[^${set.items}]` : `(?:(?!${set.source})[^])`
})

function union(sets: readonly CharacterSet[]): CharacterSet {
  if (sets.length === 1) return sets[0]
  if (sets.every((set) => 'items' in set)) return { items: sets.map(({ items }) => items).join('') }
  // A lookahead is not entered again, so that sets that overlap cause no backtracking.
  return { source: `(?:(?=${sets.map(setSource).join('|')})[^])` }
}

function escaped(code: number): string {
  const character = String.fromCodePoint(code)
  return /\w/.test(character) ? character : `\\u{${code.toString(16)}}`
}

function range(first: number, last: number, isCaseless: boolean): CharacterSet {
  const between = (from: number, to: number): string =>
    from > to ? '' : from === to ? escaped(from) : `${escaped(from)}-${escaped(to)}`
  const shifted = (a: number, by: number): string => between(Math.max(first, a) + by, Math.min(last, a + 25) + by)
  return { items: between(first, last) + (isCaseless ? shifted(0x41, 32) + shifted(0x61, -32) : '') }
}

export function literalSource(code: number, isCaseless: boolean): string {
  return isCaseless && /[a-zA-Z]/.test(String.fromCodePoint(code)) ? setSource(range(code, code, true)) : escaped(code)
}

/** Reads an escape after its backslash: a code point, or a set. */
export function readEscape(cursor: Cursor, isCaseless: boolean): number | CharacterSet {
  const numeric = cursor.match(NUMERIC)
  if (numeric !== null) {
    const [, octal, two, braced, four] = numeric
    const code = octal === undefined ? Number.parseInt(two ?? braced ?? four, 16) : Number.parseInt(octal, 8)
    if (code > CODE_POINT_MAX) throw new JavaError('Hexadecimal codepoint is too big')
    const low = four !== undefined && code >> 10 === 0x36 ? cursor.match(LOW_SURROGATE) : null
    return low === null ? code : 0x10000 + ((code & 0x3ff) << 10) + (Number.parseInt(low[1], 16) & 0x3ff)
  }
  const code = cursor.codePoint()
  const letter = String.fromCodePoint(code)
  if (!/[a-zA-Z0-9]/.test(letter)) return code
  if (letter in CONTROLS) return CONTROLS[letter]
  if (letter === 'c') return cursor.codePoint() ^ 64
  const lower = letter.toLowerCase()
  const items = lower === 'p' ? readProperty(cursor, isCaseless) : PREDEFINED[lower]
  if (items !== undefined) return letter === lower ? { items } : negated({ items })
  if ('GNRX'.includes(letter)) throw unsupported(`\\${letter}`)
  throw new JavaError(`Illegal escape sequence \\${letter}`)
}

function readProperty(cursor: Cursor, isCaseless: boolean): string {
  const found = cursor.match(/\{([^}]*)\}|([^{])/y)
  if (found === null) throw new JavaError('Unclosed character family')
  const name = found[1] ?? found[2]
  if (isCaseless && (name === 'Lower' || name === 'Upper')) return POSIX.Alpha
  if (Object.hasOwn(POSIX, name)) return POSIX[name]
  const category = CATEGORY.exec(name)?.[1]
  if (category !== undefined) return isCaseless && /^L[ult]$/.test(category) ? '\\p{LC}' : `\\p{${category}}`
  const script = SCRIPT.exec(name)?.[1]
  if (script !== undefined) return `\\p{Script=${script}}`
  if (name === 'IsAlphabetic') return '\\p{Alphabetic}'
  if (name === 'IsLetter') return '\\p{L}'
  throw unsupported(`The character property ${name}`)
}

/** Reads a class after its `[`. */
export function readClass(cursor: Cursor, isCaseless: boolean): CharacterSet {
  const isNegated = cursor.take('^')
  const operands: CharacterSet[] = []
  do {
    const start = cursor.at
    const items: CharacterSet[] = []
    let classes = 0
    // A bracket at the very start is a literal.
    while (cursor.peek() !== ']' || items.length + operands.length === 0) {
      if (cursor.peek() === undefined) throw new JavaError('Unclosed character class')
      if (cursor.peek() === '&' && cursor.peek(1) === '&') break
      if (cursor.take('[')) {
        classes++
        items.push(cursor.nested(() => readClass(cursor, isCaseless)))
      } else items.push(readRange(cursor, isCaseless))
    }
    // Releases of Java disagree about these forms.
    const isMixed = cursor.text.slice(start, cursor.at).includes('&') || (classes > 0 && classes < items.length)
    if (items.length === 0 || (operands.length > 0 && isMixed)) throw unsupported('An empty or mixed operand of &&')
    operands.push(union(items))
  } while (cursor.take('&&'))
  cursor.take(']')
  const all = operands.map((set) => `(?=${setSource(set)})`).join('')
  const set = operands.length === 1 ? operands[0] : { source: `(?:${all}[^])` }
  return isNegated ? negated(set) : set
}

function readRange(cursor: Cursor, isCaseless: boolean): CharacterSet {
  const read = (): number | CharacterSet => {
    // Next to a dash, \v is the vertical tab of Java 7.
    if (cursor.text.startsWith('\\v-', cursor.at) || cursor.text.startsWith('-\\v', cursor.at - 1))
      throw unsupported('\\v in a range')
    return cursor.take('\\') ? readEscape(cursor, isCaseless) : cursor.codePoint()
  }
  const first = read()
  if (typeof first !== 'number') return first
  if (cursor.peek() !== '-' || cursor.peek(1) === ']' || cursor.peek(1) === '[') return range(first, first, isCaseless)
  cursor.at++
  const last = read()
  if (typeof last !== 'number' || last < first) throw new JavaError('Illegal character range')
  return range(first, last, isCaseless)
}
