// Translates the syntax of java.util.regex into the source of a RegExp with the flag u, and no other. Whether a text
// matches is always Java's result. The engines differ in the captures of loops and lookarounds, and in loops over an
// empty text, so these are reported.
import { JavaError, unsupported } from './errors.ts'
import { Cursor, literalSource, readClass, readEscape, setSource } from './pattern-characters.ts'

export interface Group {
  readonly name: string | undefined
  /** The number in the RegExp, which has more groups than the pattern. */
  readonly index: number
  /** False when the engines may capture different texts. */
  isExact: boolean
}

export interface Translation {
  readonly source: string
  /** Group 1 comes first. */
  readonly groups: readonly Group[]
  /** True when the engines may prefer different matches. */
  readonly hasEmptyLoop: boolean
}

interface Piece {
  readonly source: string
  readonly canBeEmpty: boolean
}

const QUANTIFIER = /(?:([*+?])|\{(\d+)(?:(,)(\d*))?\})([?+]?)/y
const QUOTATION = /\\Q(.*?)(?:\\E|$)|\\./gs
const TERMINATOR = '\\n\\r\\x85\\u2028\\u2029'
const OUTSIDE_CRLF = '(?!(?<=\\r)\\n)'
const LENGTH_MAX = 32_768
const REPEAT_MAX = 2 ** 31 - 1
/**
 * Marks a group and a reference to it, until all groups are known: a possessive quantifier inserts one before those
 * that it covers.
 */
const MARK = /@([(\\])(\d+);/g

export function translate(pattern: string): Translation {
  if (pattern.length > LENGTH_MAX) throw unsupported(`A pattern of more than ${LENGTH_MAX} characters`)
  const unquoted = pattern.replace(QUOTATION, (whole, quoted?: string) =>
    quoted === undefined ? whole : Array.from(quoted, (one) => `\\x{${one.codePointAt(0)?.toString(16)}}`).join('')
  )
  return new Translator(unquoted).translate()
}

class Translator {
  readonly #cursor: Cursor
  readonly #groups: { readonly id: number; readonly name: string | undefined; isExact: boolean }[] = []
  /** The numbers of the groups that have certainly captured a text when the match reaches this point. */
  #captured = new Set<number>()
  #flags = ''
  #ids = 0
  #emptyLoops = 0
  #hasReference = false
  #isBehind = false

  constructor(text: string) {
    this.#cursor = new Cursor(text)
  }

  translate(): Translation {
    const { source: marked } = this.#alternatives()
    if (this.#cursor.take(')')) throw new JavaError("Unmatched closing ')'")
    const hasEmptyLoop = this.#emptyLoops > 0
    if (hasEmptyLoop && this.#hasReference)
      throw unsupported('A back reference together with a loop over an empty string')
    const indexes = new Map<number, number>()
    const source = marked.replace(MARK, (_, kind: string, id: string) => {
      if (kind === '\\') return `(?:\\${indexes.get(Number(id))})`
      indexes.set(Number(id), indexes.size + 1)
      return '('
    })
    const groups = this.#groups.map(({ id, name, isExact }) => ({ name, isExact, index: indexes.get(id) as number }))
    return { source, groups, hasEmptyLoop }
  }

  #alternatives(): Piece {
    const before = this.#captured
    const branches: Piece[] = []
    do {
      this.#captured = branches.length === 0 ? before : new Set()
      const pieces: Piece[] = []
      while (!'|)'.includes(this.#cursor.peek() ?? '|')) pieces.push(this.#quantified())
      branches.push({
        source: pieces.map(({ source }) => source).join(''),
        canBeEmpty: pieces.every(({ canBeEmpty }) => canBeEmpty)
      })
    } while (this.#cursor.take('|'))
    if (branches.length > 1) this.#captured = new Set()
    return {
      source: branches.map(({ source }) => source).join('|'),
      canBeEmpty: branches.some(({ canBeEmpty }) => canBeEmpty)
    }
  }

  #quantified(): Piece {
    const cursor = this.#cursor
    const flags = cursor.match(/\(\?([a-zA-Z]*)(?:-([a-zA-Z]*))?\)/y)
    if (flags !== null) {
      this.#setFlags(flags[1], flags[2])
      return { source: '', canBeEmpty: true }
    }
    const firstGroup = this.#groups.length
    const emptyLoops = this.#emptyLoops
    const isGroup = cursor.peek() === '('
    const atom = this.#atom()
    const found = cursor.match(QUANTIFIER)
    if (found === null) return atom
    const [, sign, from, comma, to, mode] = found
    const min = sign === undefined ? Number(from) : Number(sign === '+')
    const max = sign === '?' ? 1 : sign !== undefined || to === '' ? Infinity : Number(comma ? to : from)
    if (max < min || min > REPEAT_MAX || (max > REPEAT_MAX && max !== Infinity))
      throw new JavaError('Illegal repetition range')
    if (this.#isBehind && (isGroup || max === Infinity)) throw unsupported('This repetition in a lookbehind')
    if (min > 1 && atom.canBeEmpty) throw unsupported('A counted repetition of an empty text')
    const isOptional = min === 0 && max === 1
    if (!isOptional) {
      const isOwn = atom.source.startsWith(`@(${this.#groups[firstGroup]?.id};`)
      this.#distrust(isOwn ? firstGroup + 1 : firstGroup)
      if (atom.canBeEmpty) this.#emptyLoops++
    }
    for (let number = firstGroup + 1; number <= this.#groups.length; number++) this.#captured.delete(number)
    const lazy = mode === '?' ? '?' : ''
    // Java commits to each round of a possessive loop.
    const body = mode === '+' && isGroup ? this.#atomic(atom.source) : atom.source
    // JavaScript would skip an optional part that matches an empty text.
    const either = lazy ? `(?:|${body})` : `(?:${body}|)`
    const source = isOptional && atom.canBeEmpty ? either : `(?:${body}){${min},${max === Infinity ? '' : max}}${lazy}`
    const piece = { source, canBeEmpty: min === 0 || atom.canBeEmpty }
    return mode === '+' ? this.#committed(piece, { firstGroup, emptyLoops }) : piece
  }

  #atomic(source: string): string {
    const id = this.#ids++
    return `(?:(?=@(${id};${source}))@\\${id};)`
  }

  /** The piece keeps its first match. `since` has the counts from before it. */
  #committed({ source, canBeEmpty }: Piece, since: { firstGroup: number; emptyLoops: number }): Piece {
    if (this.#isBehind) throw unsupported('A possessive or atomic part of a lookbehind')
    if (this.#emptyLoops > since.emptyLoops) throw unsupported('A possessive or atomic loop over an empty text')
    this.#distrust(since.firstGroup)
    return { source: this.#atomic(source), canBeEmpty }
  }

  /** Java keeps the captures of earlier rounds and of abandoned attempts. */
  #distrust(firstGroup: number): void {
    for (let at = firstGroup; at < this.#groups.length; at++) this.#groups[at].isExact = false
  }

  #atom(): Piece {
    const cursor = this.#cursor
    const isCaseless = this.#flags.includes('i')
    const character = (source: string): Piece => ({ source, canBeEmpty: false })
    if (cursor.take('(')) return cursor.nested(() => this.#group())
    if (cursor.take('[')) return character(setSource(readClass(cursor, isCaseless)))
    if (cursor.take('.'))
      return character(this.#flags.includes('s') ? '[^]' : this.#flags.includes('d') ? '[^\\n]' : `[^${TERMINATOR}]`)
    if (cursor.take('\\b{g}')) throw unsupported('\\b{g}')
    const anchor = cursor.match(/[$^]|\\[AZzbB]/y)
    if (anchor !== null) return { source: this.#anchor(anchor[0]), canBeEmpty: true }
    if (cursor.match(/\{\d/y) !== null) throw unsupported('A count that follows no character or group')
    const dangling = cursor.match(/[*+?{]/y)?.[0]
    if (dangling !== undefined)
      throw new JavaError(dangling === '{' ? 'Illegal repetition' : `Dangling meta character '${dangling}'`)
    const reference = cursor.match(/\\(?:([1-9])|k<(\w+)>)/y)
    if (reference !== null) return this.#reference(reference[1], reference[2])
    const found = cursor.take('\\') ? readEscape(cursor, isCaseless) : cursor.codePoint()
    return character(typeof found === 'number' ? literalSource(found, isCaseless) : setSource(found))
  }

  #anchor(anchor: string): string {
    const isUnix = this.#flags.includes('d')
    const ends = isUnix ? '[\\n]' : `[${TERMINATOR}]`
    const outside = isUnix ? '' : OUTSIDE_CRLF
    if (this.#flags.includes('m') && anchor === '^') return `(?:^|(?<=${ends})${outside})(?!$)`
    if (this.#flags.includes('m') && anchor === '$') return `(?=${ends}|$)${outside}`
    if (anchor === '$' || anchor === '\\Z') return `(?=(?:${isUnix ? '' : '\\r\\n|'}${ends})?$)${outside}`
    return anchor === '\\A' ? '^' : anchor === '\\z' ? '$' : anchor
  }

  #reference(digit: string | undefined, name: string | undefined): Piece {
    const cursor = this.#cursor
    let number = name === undefined ? Number(digit) : this.#groups.findIndex((group) => group.name === name) + 1
    if (number === 0) throw new JavaError(`named capturing group <${name}> does not exist`)
    while (name === undefined && number * 10 + Number.parseInt(cursor.peek() ?? '', 10) <= this.#groups.length)
      number = number * 10 + Number(String.fromCodePoint(cursor.codePoint()))
    // In JavaScript a reference to a group without a text matches; in Java it fails.
    if (!this.#captured.has(number) || !this.#groups[number - 1].isExact || this.#isBehind)
      throw unsupported('A back reference to a group that may have no text')
    if (this.#flags.includes('i')) throw unsupported('A back reference with (?i)')
    this.#hasReference = true
    return { source: `@\\${this.#groups[number - 1].id};`, canBeEmpty: true }
  }

  #group(): Piece {
    const cursor = this.#cursor
    const flagsBefore = this.#flags
    const wasBehind = this.#isBehind
    const since = { firstGroup: this.#groups.length, emptyLoops: this.#emptyLoops }
    const head = cursor.match(/\?(?:(<?[=!]|>)|<([a-zA-Z][a-zA-Z0-9]*)>|([a-zA-Z]*)(?:-([a-zA-Z]*))?:)/y)
    if (head === null && cursor.peek() === '?') throw new JavaError('Unknown group type')
    const [, kind, name, on, off] = head ?? []
    if (on !== undefined) this.#setFlags(on, off)
    if (name !== undefined && this.#groups.some((group) => group.name === name))
      throw new JavaError(`Named capturing group <${name}> is already defined`)
    const id = head === null || name !== undefined ? this.#ids++ : undefined
    if (id !== undefined) this.#groups.push({ id, name, isExact: true })
    this.#isBehind ||= kind?.startsWith('<') === true
    const { source, canBeEmpty } = this.#alternatives()
    if (!cursor.take(')')) throw new JavaError('Unclosed group')
    this.#flags = flagsBefore
    this.#isBehind = wasBehind
    if (id !== undefined) {
      this.#captured.add(since.firstGroup + 1)
      return { source: `@(${id};${source})`, canBeEmpty }
    }
    if (kind === undefined) return { source: `(?:${source})`, canBeEmpty }
    if (kind === '>') return this.#committed({ source, canBeEmpty }, since)
    this.#distrust(since.firstGroup)
    return { source: `(?${kind}${source})`, canBeEmpty: true }
  }

  #setFlags(on: string, off = ''): void {
    if (/[^idmsuxUc]/.test(on + off)) throw new JavaError('Unknown inline modifier')
    const flags = [...new Set(this.#flags + on)].filter((flag) => !off.includes(flag)).join('')
    const other = /[xUc]/.exec(flags)?.[0] ?? (flags.includes('i') && flags.includes('u') ? 'iu' : undefined)
    if (other !== undefined) throw unsupported(`The flag (?${other})`)
    this.#flags = flags
  }
}
