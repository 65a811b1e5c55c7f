// sasl.kerberos.principal.to.local.rules. In Apache Kafka: KerberosShortNamer.
// `DEFAULT` takes the first part of a principal of the default realm. `RULE:[parts:format](filter)s/from/to/g/L` builds
// a string from the realm ($0) and the parts ($1, $2), and edits it if the filter matches.
import { errorText, OdradekError } from '@odradek/base'
import { Pattern } from '@odradek/java'
import { authenticationFailed } from './sasl/mechanism.ts'

/** `parts` begins with the realm. */
type Rule = (parts: readonly string[], defaultRealm: string) => string | undefined

const SETTING = 'sasl.kerberos.principal.to.local.rules'
const RULE = /^RULE:\[(\d+):([^\]]*)\](?:\(([^)]*)\))?(?:s\/([^/]*)\/([^/]*)\/(g?))?\/?([LU]?)$/
const PRINCIPAL = /^([^/@]*)(?:\/([^/@]*))?@([^/@]*)$/
/** With an escaped separator or invalid UTF-8, two principals could map to the same name. */
const AMBIGUOUS = /[\\\ufffd]/

/**
 * Throws PRINCIPAL_RULES_INVALID. The returned function throws SASL_AUTHENTICATION_FAILED for a principal without a
 * name.
 */
export function kerberosNamer(
  texts: readonly string[]
): (ticket: { principal: string; defaultRealm: string }) => string {
  const rules = texts.map((text) => {
    try {
      return compileRule(text)
    } catch (cause) {
      throw new OdradekError('PRINCIPAL_RULES_INVALID', `${SETTING}: ${text} is invalid: ${errorText(cause)}`, {
        cause
      })
    }
  })
  return ({ principal, defaultRealm }) => {
    const [, first, host, realm] = PRINCIPAL.exec(principal) ?? []
    if (realm === undefined || AMBIGUOUS.test(principal))
      throw authenticationFailed(`The principal ${principal} is neither NAME@REALM nor NAME/HOST@REALM`)
    for (const rule of rules) {
      const name = rule(host === undefined ? [realm, first] : [realm, first, host], defaultRealm)
      if (name === undefined) continue
      if (/[/@]/.test(name)) throw authenticationFailed(`${SETTING} leaves / or @ in the name ${name} of ${principal}`)
      return name
    }
    throw authenticationFailed(
      `No rule of ${SETTING} applies to ${principal}; the default realm is ${defaultRealm || 'not set'}`
    )
  }
}

function compileRule(text: string): Rule {
  if (text === 'DEFAULT') return ([realm, first], defaultRealm) => (realm === defaultRealm ? first : undefined)
  const match = RULE.exec(text)
  if (match === null) throw new Error('write DEFAULT or RULE:[parts:format](filter)s/from/to/')
  const [, count, format, filter, from, to, isGlobal, letters] = match
  const wanted = filter === undefined ? undefined : new Pattern(filter).whole
  const edited = from === undefined ? undefined : new Pattern(from)
  return (parts) => {
    if (parts.length !== Number(count) + 1) return undefined
    const built = format.replace(/\$(\d*)/g, (reference, index: string) => {
      if (index !== '' && Number(index) < parts.length) return parts[Number(index)]
      throw authenticationFailed(`${SETTING}: ${text} has no part ${reference}`)
    })
    if (wanted?.test(built) === false) return undefined
    // As in Java, an invalid replacement fails only for the principals that it is applied to.
    const isEdited = edited !== undefined && built.search(edited.anywhere) >= 0
    const name = isEdited ? edited.replacer(to)[isGlobal ? 'all' : 'first'](built) : built
    return letters === 'L' ? name.toLowerCase() : letters === 'U' ? name.toUpperCase() : name
  }
}
