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
