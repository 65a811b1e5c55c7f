// Debezium's lists of patterns, which match whole names in any case.

import { wholePattern } from '@odradek/connect'

export interface NamePattern {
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
      .map((text) => {
        const pattern = wholePattern({ [setting]: `(?i)${text}` }, setting)
        return { setting, text, matches: (name) => pattern.test(name) }
      })
  )
}
