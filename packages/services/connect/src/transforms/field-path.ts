// Parses nested field paths (`field.syntax.version` V2). Names are separated by dots, and a name that contains dots is
// quoted with backticks.

import { ConfigError } from '../settings.ts'

export function fieldPath(text: string, syntax: 'V1' | 'V2'): string[] {
  if (syntax === 'V1') return [text]
  const steps: string[] = []
  let at = 0
  while (at <= text.length) {
    const isQuoted = text[at] === '`'
    const end = isQuoted ? endOfQuoted(text, at + 1) : (text.indexOf('.', at) + text.length + 1) % (text.length + 1)
    steps.push(isQuoted ? text.slice(at + 1, end).replaceAll('\\`', '`') : text.slice(at, end))
    at = (isQuoted ? end + 1 : end) + 1
  }
  return steps
}

/** A backtick closes a name only before a dot or at the end of the path. */
function endOfQuoted(text: string, from: number): number {
  for (let at = text.indexOf('`', from); at >= 0; at = text.indexOf('`', at + 1)) {
    if (text[at - 1] !== '\\' && (at + 1 === text.length || text[at + 1] === '.')) return at
  }
  throw new ConfigError(
    `Incomplete backtick pair in path: [${text}], consider adding a backslash before backtick at position ${from - 1} to escape it`
  )
}
