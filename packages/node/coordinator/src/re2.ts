// Regular expressions from clients. RE2's matching time is proportional to the length of the text times the size of the
// compiled expression. A short expression can compile to millions of instructions, or take seconds to compile, so both
// are limited, and callers match in slices. The engine is loaded lazily, because most nodes never need its Unicode
// tables.

import { createRequire } from 'node:module'
import { errorText } from '@odradek/base'
import type { RE2JS } from 're2js'

/** The maximum length of an expression, many times the maximum length of a topic name. */
const LENGTH_MAX = 4_096
/** The maximum length of an expression with all its repetitions expanded. */
const EXPANDED_LENGTH_MAX = 5_000
/** In case-insensitive mode, the compiler folds each character of a range individually. */
const FOLDED_CHARACTERS_MAX = 70_000
/** A class such as `\pL` has hundreds of ranges, which the compiler sorts. */
const UNICODE_CLASSES_MAX = 16
/**
 * The budget of one event loop iteration, in instructions times characters: a few thousand ordinary names, or 12 ms for
 * the worst expressions.
 */
export const SLICE_STEPS = 500_000

/**
 * Matches an escape, a character class, a counted repetition, or one character. An unclosed class consumes the rest of
 * the input, so that tokenizing takes linear time.
 */
const TOKEN =
  /\\Q.*?(?:\\E|$)|\\[pPx]\{[^}]*\}|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]\\])*(?:\]|\\?$)|\{(\d+)(?:,(\d*))?\}|./gs

/**
 * An alternative that never matches. It keeps the engine from building tables for an expression that starts with `^`,
 * which would take time proportional to its instructions times the ranges of their classes.
 */
const NEVER = '\\b\\B|'

/** Returns why the expression is rejected, or undefined if it is valid. */
export function regexProblem(regex: string): string | undefined {
  if (regex.length > LENGTH_MAX) return `it is longer than ${LENGTH_MAX} characters`
  if (expandedLength(regex) > EXPANDED_LENGTH_MAX)
    return `with its repetitions expanded it is longer than ${EXPANDED_LENGTH_MAX} characters`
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

/**
 * Uses a matcher, because the expression's own `matches` would build an automaton whose cost `matchCost` does not
 * bound.
 */
export function matchesWhole(expression: RE2JS, text: string): boolean {
  return expression.matcher(text).matches()
}

/** An upper bound for the steps of one match. */
export function matchCost(expression: RE2JS, text: string): number {
  return expression.programSize() * (text.length + 1)
}

/**
 * Estimates the length with all repetitions expanded, without compiling, which can take seconds. A class or an escape
 * counts as one character.
 */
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

/** An upper bound: if the expression sets the flag i anywhere, every range is counted from code point 0. */
function foldedCharacters(regex: string): number {
  if (!/\(\?[a-zA-Z]*i/.test(regex)) return 0
  let count = 0
  for (const [, end] of regex.matchAll(RANGE_END)) {
    if (end.startsWith('\\x{')) count += Number.parseInt(end.slice(3), 16) || 0
    else count += end === '\\' ? ESCAPED_CHARACTER_MAX : (end.codePointAt(0) ?? 0)
  }
  return count
}
