// Debezium's lists of patterns, which match whole names in any case.

import { wholePattern } from '@odradek/connect'

export interface NamePattern {
  /** The setting's name for messages, which omits the salt of a hash. */
  readonly setting: string
  readonly text: string
  readonly matches: (name: string) => boolean
}

export function namePatterns(setting: string, texts: string): NamePattern[] {
  return (
    texts
      // A comma in braces, or after a backslash, belongs to its pattern.
      .split(/(?<!\\),(?!\d*\})/)
      .map((text) => text.trim())
      .filter((text) => text !== '')
      .map((text) => namePattern(setting.replace(/(?<=\.salt\.).*/, 'SALT'), text))
  )
}

function namePattern(setting: string, text: string): NamePattern {
  const pattern = wholePattern({ [setting]: `(?i)${text}` }, setting)
  return { setting, text, matches: (name) => pattern.test(name) }
}

/** A quotation, an escape, a character class, the start of a group, or one character. */
const TOKEN = /\\Q.*?(?:\\E|$)|\\.|\[(?:\\.|[^\]])*\]|\((?:\?(?:<\w+>|<?[=!]|[a-z-]*:|>))?|./gs

/** A wildcard repeats more than one literal character. So `.*` and `\d+` are wildcards, but the end of `pass*` is not. */
const hasWildcard = (tokens: readonly string[]): boolean =>
  tokens.some((token, i) => /^[*+]$/.test(token) && /^(?:[.)}]|\[.*|\\[dswDSW])$/s.test(tokens[i - 1] ?? ''))

/** For each alternative without a wildcard, the pattern that matches only through that alternative. */
export function listExactPatterns(pattern: Pick<NamePattern, 'setting' | 'text'>): NamePattern[] {
  return splitAlternatives(pattern.text.match(TOKEN) ?? [])
    .filter((tokens) => !hasWildcard(tokens))
    .map((tokens) => namePattern(pattern.setting, tokens.join('')))
}

/** Narrows one group at a time, so `(a|b)\.(c|d)` does not demand all four combinations. */
function splitAlternatives(tokens: readonly string[]): (readonly string[])[] {
  const narrowed: string[][] = []
  let [depth, start] = [0, 0]
  for (const [i, token] of tokens.entries()) {
    if (token === '|' && depth === 0) return [tokens.slice(0, i), tokens.slice(i + 1)].flatMap(splitAlternatives)
    if (token.startsWith('(') && depth++ === 0) start = i + 1
    if (token !== ')' || --depth > 0) continue

    const inner = splitAlternatives(tokens.slice(start, i))
    if (inner.length > 1) narrowed.push(...inner.map((one) => [...tokens.slice(0, start), ...one, ...tokens.slice(i)]))
  }
  return narrowed.length > 0 ? narrowed : [tokens]
}
