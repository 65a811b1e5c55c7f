// The regular expressions of clients. RE2 needs a time in proportion to the length of the text and to the size of the
// compiled expression. A short expression can compile to millions of instructions, or take seconds to compile, so both
// have limits, and callers match in slices. The engine is loaded on first use, because most nodes never need its
// Unicode tables.

import { createRequire } from 'node:module'
import { errorText } from '@odradek/base'
import type { RE2JS } from 're2js'

/** Many times the length of a topic name. */
const LENGTH_MAX = 4_096
/** The limit of the length with all repetitions written out. */
const EXPANDED_LENGTH_MAX = 5_000
/** Without regard to case, the compiler folds each character of a range by itself. */
const FOLDED_CHARACTERS_MAX = 70_000
/** A class such as `\pL` has hundreds of ranges, which the compiler sorts. */
const UNICODE_CLASSES_MAX = 16
/**
 * The instructions times characters in one turn of the event loop: some thousand ordinary names, or 12 ms for the worst
 * expressions.
 */
export const SLICE_STEPS = 500_000

/**
 * An escape, a class of characters, a counted repetition, or one character. An open class takes the rest, so that the
 * time is linear.
 */
const TOKEN =
  /\\Q.*?(?:\\E|$)|\\[pPx]\{[^}]*\}|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]\\])*(?:\]|\\?$)|\{(\d+)(?:,(\d*))?\}|./gs

/**
 * An alternative that matches nothing. With it the engine builds no tables for an expression that begins with `^`,
 * which take the time of its instructions times the ranges of their classes.
 */
const NEVER = '\\b\\B|'

/** Undefined: the expression is valid. */
export function regexProblem(regex: string): string | undefined {
  if (regex.length > LENGTH_MAX) return `it is longer than ${LENGTH_MAX} characters`
  if (expandedLength(regex) > EXPANDED_LENGTH_MAX)
    return `with its repetitions written out it is longer than ${EXPANDED_LENGTH_MAX} characters`
  if ((regex.match(/\\p/gi)?.length ?? 0) > UNICODE_CLASSES_MAX)
    return `it has more than ${UNICODE_CLASSES_MAX} Unicode classes`
  if (foldedCharacters(regex) > FOLDED_CHARACTERS_MAX)
    return `its ranges have more than ${FOLDED_CHARACTERS_MAX} characters, which is too many for the flag i`
  try {
    compileRe2(regex)
    return undefined
  } catch (error) {
    // Foreign text: the regular expression parser quotes the pattern.
    return errorText(error).replace(NEVER, '')
  }
}

/** Throws for an invalid expression. */
export function compileRe2(regex: string): RE2JS {
  const engine: { RE2JS: typeof RE2JS } = createRequire(import.meta.url)('re2js')
  return engine.RE2JS.compile(NEVER + regex)
}

/** `matches` of the expression itself would build an automaton, whose cost `matchCost` does not bound. */
export function matchesWhole(expression: RE2JS, text: string): boolean {
  return expression.matcher(text).matches()
}

/** The most steps of one match. */
export function matchCost(expression: RE2JS, text: string): number {
  return expression.programSize() * (text.length + 1)
}

/** A class or an escape counts as one character. The length is known before the compilation, which can take seconds. */
function expandedLength(regex: string): number {
  const groupStarts: number[] = []
  let length = 0
  /** The start of the part that a repetition applies to. */
  let last = 0
  for (const [token, min, max] of regex.matchAll(TOKEN)) {
    if (min !== undefined) {
      length += (length - last) * Math.max(0, Math.min(Number(max || min), EXPANDED_LENGTH_MAX) - 1)
      if (length > EXPANDED_LENGTH_MAX) break
      continue
    }
    if (token === '(') groupStarts.push(length)
    last = token === ')' ? (groupStarts.pop() ?? 0) : length
    length += token.startsWith('\\Q') ? token.length : 1
  }
  return length
}

const RANGE_END = /-(?=(\\x\{[^}]*|.))/gsu
/** The largest value of an escape without braces: octal 777. */
const ESCAPED_CHARACTER_MAX = 511

/** An upper bound: every range counts from the first character, wherever the expression sets the flag i. */
function foldedCharacters(regex: string): number {
  if (!/\(\?[a-zA-Z]*i/.test(regex)) return 0
  let count = 0
  for (const [, end] of regex.matchAll(RANGE_END)) {
    if (end.startsWith('\\x{')) count += Number.parseInt(end.slice(3), 16) || 0
    else count += end === '\\' ? ESCAPED_CHARACTER_MAX : (end.codePointAt(0) ?? 0)
  }
  return count
}
