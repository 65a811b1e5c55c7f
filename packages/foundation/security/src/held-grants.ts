// Finds the roles that a user's ACLs add up to. A cluster does not record which roles were granted, so each result is
// only a role that the user may be using. Callers show it, and let the administrator decide.
import { isReplayProgressGroup, setAsideTopic } from '@odradek/base'
import { queueNames } from '@odradek/protocol'
import {
  type AclFields,
  allowsPattern,
  expandPermission,
  type Grant,
  listGrantAcls,
  listRetiredAcls,
  listRoleParameters,
  type Names,
  ROLE_NAMES,
  type RoleAcl,
  roleAclKey,
  toFlag
} from './grants.ts'
import { ROLES, type Role, type RoleName, type RoleParameter, type RolePermission } from './roles.ts'

interface Name {
  readonly parameter: RoleParameter
  readonly text: string
  readonly isPrefix: boolean
}

/** Another role that needs some of the ACLs of a revoked one. */
export interface Overlap {
  readonly grant: Grant
  readonly shared: readonly RoleAcl[]
  /** It has no other ACLs, so the revoked role alone explains why the user holds it. */
  readonly isIncluded: boolean
}

/** The arguments of `odradek acl grant` after the user. */
export function formatGrant({ role, names, prefixes, isPrefix }: Grant): string {
  const flags = listRoleParameters(role).flatMap((parameter) => [
    ...(names[parameter] ?? []).map((name) => `--${toFlag(parameter)} ${name}`),
    ...(prefixes?.[parameter] ?? []).map((name) => `--${toFlag(parameter)}-prefix ${name}`)
  ])
  return [role, ...flags, ...(isPrefix ? ['--prefix'] : [])].join(' ')
}

/**
 * The roles that explain `acls`. The ACLs of several roles often add up to further roles and names, which nobody has
 * granted. So a role or a name is omitted if the rest of the result accounts for all its ACLs.
 */
export function findHeldGrants(acls: readonly AclFields[]): Grant[] {
  const keys = new Set(acls.map(roleAclKey))
  const listHeld = (some: readonly RoleAcl[]) => [...new Set(some.map(roleAclKey)).intersection(keys)]
  const candidates = ROLE_NAMES.flatMap((role) => {
    const names = findNames(role, acls, keys)
    return names === undefined ? [] : { role, names, held: listHeld(listGrantAcls(toGrant(role, names))) }
  })

  // The number of roles that account for each ACL.
  const counts = new Map<string, number>()
  const count = ({ held }: Holding, change: number) => {
    for (const key of held) counts.set(key, (counts.get(key) ?? 0) + change)
  }
  const isRedundant = ({ held }: Holding) => held.every((key) => (counts.get(key) ?? 0) > 1)
  for (const candidate of candidates) count(candidate, 1)

  const roles = new Set(candidates)
  for (const candidate of candidates.toSorted(byAclCount)) {
    if (!isRedundant(candidate)) continue
    roles.delete(candidate)
    count(candidate, -1)
  }

  const parameters = [...roles].flatMap(({ role, names }) =>
    listRoleParameters(role).map((parameter) => {
      const { required }: Role = ROLES[role]
      const others = names.filter((name) => name.parameter !== parameter)
      const ofOthers = new Set(others.flatMap((other) => listNameAcls(role, other)).map(roleAclKey))
      const uses = names
        .filter((name) => name.parameter === parameter)
        .map((name) => ({ name, held: listHeld(listNameAcls(role, name, others)).filter((key) => !ofOthers.has(key)) }))
      return { uses, isRequired: required.includes(parameter), held: uses[0]?.held ?? [] }
    })
  )

  // A required parameter loses names only once one of them is certain. Each omission can make another name certain.
  const omitted = new Set<Name>()
  const pending = new Set(parameters.toSorted(byAclCount))
  for (let round = 0; round < parameters.length; round++) {
    const next = [...pending].find(({ uses, isRequired }) => !isRequired || !uses.every(isRedundant))
    if (next === undefined) break

    pending.delete(next)
    for (const use of next.uses.filter(isRedundant)) {
      omitted.add(use.name)
      count(use, -1)
    }
  }
  return Array.from(roles, ({ role, names }) =>
    toGrant(
      role,
      names.filter((name) => !omitted.has(name))
    )
  )
}

/** A role or a name, with the keys of the ACLs that it accounts for. */
interface Holding {
  readonly held: readonly string[]
}

const byAclCount = (a: Holding, b: Holding): number => a.held.length - b.held.length

/** The other roles that `acls` add up to, and that would lose an ACL with `revoked`. */
export function findOverlaps(revoked: Grant, acls: readonly AclFields[]): Overlap[] {
  const keys = new Set(acls.map(roleAclKey))
  const revokedKeys = new Set([...listGrantAcls(revoked), ...listRetiredAcls(revoked.role)].map(roleAclKey))
  const isRevoked = (acl: RoleAcl) => revokedKeys.has(roleAclKey(acl))

  return ROLE_NAMES.flatMap((role) => {
    const names = findNames(role, acls, keys)
    if (names === undefined) return []

    // Names that lose an ACL are separate from those that do not, so that an administrator can keep either.
    const { required }: Role = ROLES[role]
    let combinations: Name[][] = [[]]
    for (const parameter of listRoleParameters(role)) {
      const own = names.filter((name) => name.parameter === parameter)
      const parts = Map.groupBy(own, (name) => listNameAcls(role, name).some(isRevoked))
      const choices = [...parts.values(), ...(required.includes(parameter) || parts.has(false) ? [] : [[]])]
      combinations = combinations.flatMap((chosen) => choices.map((choice) => [...chosen, ...choice]))
    }

    return combinations.flatMap((chosen) => {
      const grant = toGrant(role, chosen)
      const needed = listGrantAcls(grant).filter((acl) => keys.has(roleAclKey(acl)))
      const shared = needed.filter(isRevoked)
      const isIncluded = shared.length === needed.length
      return shared.length === 0 || (isIncluded && role === revoked.role) ? [] : { grant, shared, isIncluded }
    })
  })
}

const toGrant = (role: RoleName, names: readonly Name[]): Grant => ({ role, ...groupNames(names) })

function groupNames(names: readonly Name[]): { names: Names; prefixes: Names } {
  const select = (isPrefix: boolean) => {
    const groups = Map.groupBy(
      names.filter((name) => name.isPrefix === isPrefix),
      ({ parameter }) => parameter
    )
    return Object.fromEntries(
      Array.from(groups, ([parameter, same]) => [parameter, same.map(({ text }) => text).sort()])
    )
  }
  return { names: select(false), prefixes: select(true) }
}

const mentions = ({ template }: RolePermission, parameter: RoleParameter) => template.includes(`{${parameter}}`)

/** `others` are the names of other parameters, for the templates that have two. */
function listNameAcls(role: RoleName, name: Name, others: readonly Name[] = []): RoleAcl[] {
  const rows = ROLES[role].permissions.filter((row) => mentions(row, name.parameter))
  const names = groupNames([name, ...others])
  return rows.flatMap((row) => expandPermission(row, names))
}

/** Undefined if the user does not hold the role for any names. */
function findNames(role: RoleName, acls: readonly AclFields[], keys: ReadonlySet<string>): Name[] | undefined {
  // Every administrator has the ACL of this role.
  if (role === 'mirror-acls' && findNames('mirror-target', acls, keys) === undefined) return undefined

  const { required, permissions: rows }: Role = ROLES[role]
  // Administrators omit Create for topics that exist.
  const isHeld = (acl: RoleAcl) => acl.operation === 'CREATE' || keys.has(roleAclKey(acl))
  if (!rows.flatMap((row) => expandPermission(row, { names: {} })).every(isHeld)) return undefined

  const isReserved = findReservedNames(role, acls, keys)
  const candidates = listRoleParameters(role)
    .flatMap((parameter) => listCandidates(role, parameter, acls))
    .filter((name) => listNameAcls(role, name).every(isHeld) && !isReserved(name))
  const hasRequired = (names: readonly Name[]) =>
    required.every((parameter) => names.some((name) => name.parameter === parameter))
  if (!hasRequired(candidates)) return undefined

  // The role's own topics and groups, such as a changelog, also look like names that were given to it.
  const derivedRows = rows.filter(({ template, isPrefix }) => isPrefix || !/^\{\w+\}$/.test(template))
  const derived = new Set(derivedRows.flatMap((row) => expandPermission(row, groupNames(candidates))).map(roleAclKey))
  const given = candidates.filter((name) => {
    const plainRows = rows.filter((row) => mentions(row, name.parameter) && !derivedRows.includes(row))
    const own = plainRows.flatMap((row) => expandPermission(row, groupNames([name])))
    return own.length === 0 || !own.every((acl) => derived.has(roleAclKey(acl)))
  })
  return hasRequired(given) ? given : undefined
}

/** Reads the names out of the ACLs that match the parameter's first row. */
function listCandidates(role: RoleName, parameter: RoleParameter, acls: readonly AclFields[]): Name[] {
  const [{ template, resourceType, operations }] = ROLES[role].permissions.filter((row) => mentions(row, parameter))
  const [start, end] = template.split(`{${parameter}}`)

  return acls.flatMap(({ resourceName, ...acl }) => {
    const text = resourceName.slice(start.length, resourceName.length - end.length)
    const isPrefix = acl.patternType === 'PREFIXED'
    const isMatch = acl.resourceType === resourceType && acl.operation === operations[0]
    const isValid = text !== '' && resourceName === start + text + end && (!isPrefix || allowsPattern(role, parameter))
    return isMatch && isValid ? { parameter, text, isPrefix } : []
  })
}

/** Names that only look as if they had been given to the role, because they belong to a queue or a replay. */
function findReservedNames(
  role: RoleName,
  acls: readonly AclFields[],
  keys: ReadonlySet<string>
): (name: Name) => boolean {
  const listQueues = (holder: RoleName) => (findNames(holder, acls, keys) ?? []).map(({ text }) => queueNames(text))

  if (role === 'http-service') {
    // A worker's and an operator's ACLs on these topics add up to this role.
    const operated = new Set(listQueues('queue-operator').map(({ name }) => name))
    const topics = new Set(
      listQueues('queue-worker').flatMap(({ name, topic, failedTopic }) => [
        setAsideTopic(topic),
        ...(operated.has(name) ? [failedTopic] : [])
      ])
    )
    // So do an application's ACLs on its internal topics.
    const prefixes = new Set(listCandidates('streams-application', 'applicationId', acls).map(({ text }) => `${text}-`))
    return ({ text, isPrefix }) => (isPrefix ? prefixes : topics).has(text)
  }
  if (!listRoleParameters(role).includes('group')) return () => false

  // No consumer can join the share group of a queue, or the group that stores the progress of a replay.
  const groups = new Set(listQueues('queue-worker').map(({ groupId }) => groupId))
  return ({ parameter, text, isPrefix }) =>
    parameter === 'group' && !isPrefix && (groups.has(text) || isReplayProgressGroup(text))
}
