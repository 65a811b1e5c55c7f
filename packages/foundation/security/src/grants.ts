// Turns a role and its names into ACLs. The ACLs never cover more than the role's table says for those names.
import { OdradekError } from '@odradek/base'
import { WILDCARD } from './acls.ts'
import { ROLE_PARAMETERS, ROLES, type Role, type RoleName, type RoleParameter, type RolePermission } from './roles.ts'

export type Names = Readonly<Partial<Record<RoleParameter, readonly string[]>>>
export type AclFields = Readonly<Record<keyof RoleAcl, string>>

export interface Grant {
  readonly role: RoleName
  readonly names: Names
  /** Further names, which are prefixes even without `isPrefix`. */
  readonly prefixes?: Names
  /** Each name stands for all names that start with it. */
  readonly isPrefix?: boolean
}

export interface RoleAcl {
  readonly resourceType: RolePermission['resourceType']
  readonly resourceName: string
  readonly patternType: 'LITERAL' | 'PREFIXED'
  readonly operation: RolePermission['operations'][number]
}

const PLACEHOLDER = /\{(\w+)\}/g
const TOPIC_NAME = /^[\w.-]{1,249}$/
/** A template with two names has an ACL for each pair of them. */
const NAMES_MAX = 100

const keysOf = <T extends object>(table: T) => Object.keys(table) as (keyof T & string)[]

export const ROLE_NAMES = keysOf(ROLES)
export const ROLE_PARAMETER_NAMES = keysOf(ROLE_PARAMETERS)

export function listRoleParameters(name: RoleName): RoleParameter[] {
  const { required, optional = [] }: Role = ROLES[name]
  return [...required, ...optional]
}

/** `deadLetterTopic` is DEAD_LETTER_TOPIC in the manual and in forms. */
export function formatPlaceholder(parameter: string): string {
  return parameter.replace(/[A-Z]/g, '_$&').toUpperCase()
}

/** False if the role derives other names from this one. No ACL matches "any name, followed by `.jobs`". */
export function allowsPattern(role: RoleName, parameter: RoleParameter): boolean {
  const placeholder = `{${parameter}}`
  return ROLES[role].permissions.every(
    ({ template, isPrefix }) => !template.includes(placeholder) || (template === placeholder && !isPrefix)
  )
}

/** The parameters that some role accepts as a prefix. */
export const PREFIX_PARAMETER_NAMES = ROLE_PARAMETER_NAMES.filter((parameter) =>
  ROLE_NAMES.some((role) => listRoleParameters(role).includes(parameter) && allowsPattern(role, parameter))
)

/** `deadLetterTopic` is --dead-letter-topic on the command line. */
export const toFlag = (parameter: string): string => formatPlaceholder(parameter).toLowerCase().replaceAll('_', '-')

export const roleAclKey = ({ resourceType, patternType, operation, resourceName }: AclFields): string =>
  `${resourceType} ${patternType} ${operation} ${resourceName}`

/** Throws USAGE for a missing, superfluous or invalid name. `spell` gives the caller's name for a parameter. */
export function expandGrant(grant: Grant, spell: (parameter: RoleParameter) => string = String): RoleAcl[] {
  const [problem] = ROLE_PARAMETER_NAMES.flatMap((parameter) => findProblem(grant, parameter, spell) ?? [])
  if (problem !== undefined) throw new OdradekError('USAGE', `The role ${grant.role} ${problem}`)
  return listGrantAcls(grant)
}

/** Does not validate the names. */
export function listGrantAcls(grant: Grant): RoleAcl[] {
  const acls = ROLES[grant.role].permissions.flatMap((permission) => expandPermission(permission, grant))
  return [...new Map(acls.map((acl) => [roleAclKey(acl), acl])).values()]
}

export function listRetiredAcls(role: RoleName): RoleAcl[] {
  const { retired }: Role = ROLES[role]
  return retired === undefined ? [] : expandPermission(retired, { names: {} })
}

export function expandPermission(permission: RolePermission, grant: Omit<Grant, 'role'>): RoleAcl[] {
  const { resourceType, template, isPrefix, operations } = permission
  const expand = (resourceName: string, isPrefixed: boolean): RoleAcl[] =>
    operations.map((operation) => ({
      resourceType,
      resourceName,
      patternType: isPrefixed ? 'PREFIXED' : 'LITERAL',
      operation
    }))

  // As a prefix, * would match only names that begin with a literal *.
  const isNamePrefix = (name: string) => grant.isPrefix === true && template.includes('{') && name !== WILDCARD
  const prefixes = template.includes('{') ? fillTemplate(template, grant.prefixes ?? {}) : []
  return [
    ...fillTemplate(template, grant.names).flatMap((name) => expand(name, isPrefix || isNamePrefix(name))),
    ...prefixes.flatMap((name) => expand(name, true))
  ]
}

export interface Risk {
  /** A sentence without its full stop. */
  readonly text: string
  /** The ACLs that cause the risk. */
  readonly acls: readonly RoleAcl[]
}

/** What a grant allows beyond its job. */
export function listRisks(grant: Grant): Risk[] {
  return ROLES[grant.role].permissions.flatMap((permission) => {
    if (permission.risk === undefined) return []
    const text = `With ${grant.role}, the user can also ${permission.risk}`
    return { text, acls: expandPermission(permission, grant) }
  })
}

function findProblem(grant: Grant, parameter: RoleParameter, spell: (parameter: RoleParameter) => string) {
  const { required }: Role = ROLES[grant.role]
  const known = listRoleParameters(grant.role)
  const prefixes = grant.prefixes?.[parameter] ?? []
  const names = [...(grant.names[parameter] ?? []), ...prefixes]
  const spelled = spell(parameter)

  if (names.length === 0) return required.includes(parameter) ? `needs ${spelled}` : undefined
  if (!known.includes(parameter)) return `takes no ${spelled}: it takes ${known.map(spell).join(', ') || 'no names'}`
  if (names.length > NAMES_MAX) return `takes at most ${NAMES_MAX} names for ${spelled}`
  if (names.includes('')) return `cannot have an empty ${spelled}`

  const isPattern = grant.isPrefix === true || prefixes.length > 0 || names.includes(WILDCARD)
  if (isPattern && !allowsPattern(grant.role, parameter)) {
    return `derives other names from ${spelled}, which therefore cannot be * or a prefix`
  }
  if (prefixes.includes(WILDCARD)) return `cannot have * as a prefix: to match everything, give * as ${spelled}`

  const invalid = names.find((name) => name !== WILDCARD && !TOPIC_NAME.test(name))
  if (invalid === undefined || !ROLE_PARAMETERS[parameter].isTopicLike) return undefined
  return `cannot have ${JSON.stringify(invalid)} as ${spelled}: use up to 249 of the characters a-z, A-Z, 0-9, '.', '_' and '-'`
}

/** Returns a name for each combination of names. Braces in a given name are not placeholders. */
function fillTemplate(template: string, names: Readonly<Record<string, readonly string[] | undefined>>): string[] {
  let filled = ['']
  for (const [at, part] of template.split(PLACEHOLDER).entries()) {
    const endings = at % 2 === 0 ? [part] : (names[part] ?? [])
    filled = filled.flatMap((start) => endings.map((ending) => start + ending))
  }
  return filled
}
