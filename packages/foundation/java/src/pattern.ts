// java.util.regex.Pattern on JavaScript's engine. Throws a JavaError for an invalid pattern, and for one that could
// give another result.
import { JavaError, unsupported } from './errors.ts'
import { type Translation, translate } from './pattern-translation.ts'

export interface Replacer {
  first(text: string): string
  all(text: string): string
}

const REPLACEMENT = /\\(.)|\$(\d+)|\$\{([a-zA-Z][a-zA-Z0-9]*)\}|([\\$])|[^\\$]+/gs

export class Pattern {
  /** Tests whole texts, like Matcher.matches. Its groups do not have Java's numbers. */
  readonly whole: RegExp
  readonly #translation: Translation

  constructor(pattern: string) {
    this.#translation = translate(pattern)
    this.whole = new RegExp(`^(?:${this.#translation.source})$`, 'u')
  }

  /** Tests parts of texts, like Matcher.find. */
  get anywhere(): RegExp {
    return new RegExp(this.#translation.source, 'u')
  }

  /** String.split with the limit -1, which keeps empty parts at the end. */
  split(text: string): string[] {
    const parts: string[] = []
    let start = 0
    for (const { 0: found, index } of text.matchAll(this.#search())) {
      if (index === 0 && found === '') continue
      parts.push(text.slice(start, index))
      start = index + found.length
    }
    return [...parts, text.slice(start)]
  }

  /**
   * Matcher.replaceFirst and replaceAll. With `keepsUnknownGroups`, `$7` stays in the text when the pattern has fewer
   * groups.
   */
  replacer(replacement: string, { keepsUnknownGroups = false } = {}): Replacer {
    const search = this.#search()
    const single = new RegExp(search, 'u')
    const { groups } = this.#translation
    const group = (number: number): number => {
      if (number === 0) return 0
      if (groups[number - 1].isExact) return groups[number - 1].index
      throw unsupported(`A replacement with group ${number}, which is inside a loop, a lookaround or an atomic group,`)
    }
    const parts = [...replacement.matchAll(REPLACEMENT)].flatMap(([whole, escaped, digits, name, alone]) => {
      if (alone !== undefined) throw new JavaError(`The replacement has a ${alone} without a character or a group`)
      if (name !== undefined) {
        const number = groups.findIndex((one) => one.name === name) + 1
        if (number === 0) throw new JavaError(`No group with name {${name}}`)
        return [group(number)]
      }
      if (digits === undefined) return [escaped ?? whole]
      let length = 0
      while (length < digits.length && Number(digits.slice(0, length + 1)) <= groups.length) length++
      if (length > 0) return [group(Number(digits.slice(0, length))), digits.slice(length)]
      if (keepsUnknownGroups) return [whole]
      throw new JavaError(`No group ${digits[0]}`)
    })
    const expand = (...found: (string | undefined)[]): string =>
      parts.map((part) => (typeof part === 'string' ? part : (found[part] ?? ''))).join('')
    return { first: (text) => text.replace(single, expand), all: (text) => text.replace(search, expand) }
  }

  #search(): RegExp {
    if (this.#translation.hasEmptyLoop) throw unsupported('A search with a loop over an empty text, as in (a*)*,')
    return new RegExp(this.#translation.source, 'gu')
  }
}
