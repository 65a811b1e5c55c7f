// The groups of a client, which ACLs name as `Group:NAME`. Only a claim of an OAuth token puts a client into groups.
// docs/internals/security.md has the model.
import { isJsonObject, shorten } from '@odradek/base'
import { authenticationFailed } from './sasl/mechanism.ts'

/** Names without `Group:`. `unknown` is not the same as none: such a client may be a member of any group. */
export type Groups = readonly string[] | 'unknown'

type Claims = Readonly<Record<string, unknown>>

export const GROUP_PREFIX = 'Group:'
/** A node with a claim lists this feature in its registration, and every node of its cluster lists it in ApiVersions. */
export const GROUP_CLAIM_FEATURE = 'odradek.group.claim'
const GROUPS_MAX = 1000
const GROUP_NAME_LENGTH_MAX = 1024
/** Standard claims whose lists describe the token, and not its user. */
const TOKEN_LISTS: readonly string[] = ['amr', 'aud', 'scope', 'scp']

export function isGroupPrincipal(principal: string): boolean {
  return principal.startsWith(GROUP_PREFIX)
}

/**
 * Reads the groups from the claims of a verified token, sorted and without duplicates. The claim is a list of names, or
 * one name. A token without the claim has no groups, unless it says that it omits the claim.
 *
 * Throws SASL_AUTHENTICATION_FAILED if the claim has another form or exceeds a limit.
 */
export function readGroups(claims: Claims, claimName: string): Groups {
  if (isOmitted(claims, claimName)) return 'unknown'
  const refused = (why: string) => authenticationFailed(`The token is refused: its claim ${claimName} ${why}`)

  const names = new Set<string>()
  for (const name of [findClaim(claims, claimName) ?? []].flat()) {
    if (typeof name !== 'string') throw refused('is neither the name of a group nor a list of names')
    if (name.length > GROUP_NAME_LENGTH_MAX)
      throw refused(`has a group of more than ${GROUP_NAME_LENGTH_MAX} characters: ${shorten(name)}`)
    if (name !== '') names.add(name)
  }
  if (names.size > GROUPS_MAX) throw refused(`has ${names.size} groups, and the limit is ${GROUPS_MAX}`)
  return [...names].sort()
}

/**
 * Throws SASL_AUTHENTICATION_FAILED if the token lacks the claim, but another claim lists one of `deniedGroups`. A wrong
 * name of the claim would otherwise disable every DENY. The lack alone proves nothing, because providers omit the claim
 * for service accounts and for users without groups.
 */
export function checkUnreadDenials(claims: Claims, claimName: string, deniedGroups: ReadonlySet<string>): void {
  if (findClaim(claims, claimName) !== undefined || isOmitted(claims, claimName)) return

  // The loop appends the nested claims, and visits them too.
  const others = Object.entries(claims).filter(([name]) => !TOKEN_LISTS.includes(name))
  for (const [path, value] of others) {
    if (isJsonObject(value)) {
      for (const [name, inner] of Object.entries(value)) others.push([`${path}.${name}`, inner])
    }
    const group = Array.isArray(value) ? value.find((name) => deniedGroups.has(name)) : undefined
    if (group === undefined) continue
    throw authenticationFailed(
      `The token is refused: it lacks the claim ${claimName}, but its claim ${shorten(path)} lists ${shorten(group)}, ` +
        `a group with a DENY ACL. Correct odradek.oauthbearer.groups.claim.name, or let the provider add ${claimName} to the token`
    )
  }
}

/**
 * `_claim_names` lists the claims that are stored elsewhere (OpenID Connect Core, section 5.6.2). Entra ID sends it, or
 * `hasgroups`, in place of `groups` for a user with too many groups.
 */
function isOmitted({ _claim_names: elsewhere, hasgroups }: Claims, claimName: string): boolean {
  if (claimName === 'groups' && (hasgroups === true || hasgroups === 'true')) return true
  return isJsonObject(elsewhere) && Object.keys(elsewhere).some((name) => `${claimName}.`.startsWith(`${name}.`))
}

/**
 * A dot separates the levels of `realm_access.roles`, but belongs to the name in `https://example.com/groups`. At each
 * level, the longest name that leads to a value wins.
 */
function findClaim(claims: unknown, path: string): unknown {
  if (!isJsonObject(claims)) return undefined
  if (Object.hasOwn(claims, path)) return claims[path]
  for (let dot = path.lastIndexOf('.'); dot > 0; dot = path.lastIndexOf('.', dot - 1)) {
    const name = path.slice(0, dot)
    const found = Object.hasOwn(claims, name) ? findClaim(claims[name], path.slice(dot + 1)) : undefined
    if (found !== undefined) return found
  }
  return undefined
}
