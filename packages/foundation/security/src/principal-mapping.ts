// ssl.principal.mapping.rules (KIP-371): the first `RULE:pattern/replacement/[LU]` whose pattern matches the whole name
// of a certificate determines the principal; `DEFAULT` uses the name unchanged.

import { OdradekError } from '@odradek/base'
import { Pattern, type Replacer } from '@odradek/java'

interface Rule {
  readonly whole: RegExp
  readonly replacer: Replacer
  readonly to: string
}

const RULE = /\s*(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?))\s*(?:,|$)\s*/y

/** Throws PRINCIPAL_RULES_INVALID. The returned function returns undefined when no rule matches. */
export function principalMapper(text: string): (distinguishedName: string) => string | undefined {
  const rules: (Rule | 'DEFAULT')[] = []
  const all = text.trim()
  for (RULE.lastIndex = 0; RULE.lastIndex < all.length;) {
    const at = RULE.lastIndex
    const match = RULE.exec(all)
    if (match === null) throw invalid(`"${all.slice(at)}" is neither DEFAULT nor RULE:pattern/replacement/[LU]`)
    const [, isDefault, pattern, replacement, to] = match
    rules.push(isDefault === undefined ? compileRule(pattern, { replacement, to }) : 'DEFAULT')
  }
  return (name) => {
    for (const rule of rules) {
      const mapped = rule === 'DEFAULT' ? name : apply(rule, name)
      if (mapped !== undefined) return mapped
    }
    return undefined
  }
}

function compileRule(text: string, { replacement, to }: { replacement: string; to: string }): Rule {
  try {
    const pattern = new Pattern(text)
    return { whole: pattern.whole, replacer: pattern.replacer(replacement, { keepsUnknownGroups: true }), to }
  } catch (error) {
    throw invalid(`${text}/${replacement}/ cannot be used: ${(error as Error).message}`, error)
  }
}

function apply({ whole, replacer, to }: Rule, name: string): string | undefined {
  if (!whole.test(name)) return undefined
  // Kafka searches again and replaces every match, so an unanchored pattern can match a substring, or match twice.
  // Existing ACLs depend on those results.
  const mapped = replacer.all(name)
  return to === 'L' ? mapped.toLowerCase() : to === 'U' ? mapped.toUpperCase() : mapped
}

function invalid(what: string, cause?: unknown): OdradekError {
  return new OdradekError('PRINCIPAL_RULES_INVALID', `ssl.principal.mapping.rules: ${what}`, { cause })
}
