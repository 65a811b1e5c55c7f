// Checks grants of roles, and plans their revocation. A cluster stores ACLs and no roles, so if another role of the user
// may need an ACL, the administrator must state which roles the user keeps.
import { type AclBinding, type Admin, KafkaError } from '@odradek/client'
import { ErrorCode, findQueueCandidate } from '@odradek/protocol'
import {
  type AclFields,
  expandGrant,
  findOverlaps,
  formatGrant,
  type Grant,
  hasNarrowForm,
  type Overlap,
  type RoleAcl,
  roleAclKey
} from '@odradek/security'
import { Refusal } from '../refusal.ts'
import { createCoverFinder } from './decisions.ts'

type Acl = Required<AclBinding>

export interface UserGrant {
  readonly principal: string
  readonly grant: Grant
}

const formatAcl = ({ operation, resourceType, patternType, resourceName }: RoleAcl) =>
  `${operation} on ${resourceType} ${patternType} ${resourceName}`

function isAmong(acls: readonly AclFields[]): (acl: AclFields) => boolean {
  const keys = new Set(acls.map(roleAclKey))
  return (acl) => keys.has(roleAclKey(acl))
}

/** The ACLs that a role could have added. */
export const listGranted = (acls: readonly Acl[], principal: string): Acl[] =>
  acls.filter((acl) => acl.principal === principal && acl.host === '*' && acl.permission === 'ALLOW')

/** Valid names that are probably mistakes. `topics` are the existing topics, as far as they are known. */
export function listDoubts(
  { principal, grant }: UserGrant,
  topics: { has(name: string): boolean } = new Set()
): string[] {
  const doubts = (grant.names.queue ?? []).flatMap((queue) => {
    const meant = findQueueCandidate(queue)?.name
    if (meant === undefined || topics.has(`${queue}.jobs`)) return []
    return `${queue} looks like a topic of the queue ${meant}. A queue named ${queue} has the topic ${queue}.jobs`
  })

  const [, type, name] = /^(user):(.*)/is.exec(principal) ?? []
  if (type !== undefined && type !== 'User')
    doubts.push(`Principals are case-sensitive, so ${principal} is not User:${name}`)
  return doubts
}

/** Where the cluster's other ACLs make a grant allow less, or its narrow form allow more, than the role says. */
export function listGrantConflicts({ principal, grant }: UserGrant, acls: readonly Acl[]): string[] {
  const granted = expandGrant(grant)
  const findDenial = createCoverFinder(acls, { principal, permission: 'DENY' })
  const denied = granted.flatMap((acl) => {
    const rule = findDenial(acl)
    return rule === undefined ? [] : `${formatAcl(acl)} is overridden by ${rule}`
  })

  const isGranted = isAmong(granted)
  const omitted = expandGrant({ ...grant, isNarrow: false }).filter((acl) => !isGranted(acl))
  return [...denied, ...listStillAllowed(omitted, acls, principal)]
}

function listStillAllowed(unwanted: readonly RoleAcl[], acls: readonly Acl[], principal: string): string[] {
  const findRule = createCoverFinder(acls, { principal, permission: 'ALLOW' })
  return unwanted.flatMap((acl) => {
    const rule = findRule(acl)
    return rule === undefined ? [] : `${formatAcl(acl)} is still allowed by ${rule}`
  })
}

export interface OtherRole extends Overlap {
  /** Identifies the role and its names in `keep`. */
  readonly label: string
  /** It loses an ACL. */
  readonly isBroken: boolean
}

export interface Revocation {
  readonly removed: readonly RoleAcl[]
  readonly kept: readonly RoleAcl[]
  readonly others: readonly OtherRole[]
  /** Why the administrator must state the roles to keep, before anything is removed. */
  readonly question: string | undefined
  /** The removed permissions that other ACLs allow too. */
  readonly remarks: readonly string[]
}

const IMPLYING_DESCRIBE = ['READ', 'WRITE', 'DELETE', 'ALTER'] as const

/** `keep` has the labels or role names of all the other roles that the user needs, or is undefined if nobody has said. */
export function planRevocation(
  { principal, grant }: UserGrant,
  acls: readonly Acl[],
  keep?: readonly string[]
): Revocation {
  const granted = listGranted(acls, principal)
  const isHeld = isAmong(granted)
  const present = expandGrant(grant).filter(isHeld)
  if (present.length === 0) throw new Refusal('NOT_FOUND', `${principal} has none of the ACLs of ${formatGrant(grant)}`)

  // A shared Describe that a remaining ACL implies needs no decision: keeping it allows nothing more.
  const isPresent = isAmong(present)
  const isRemaining = (acl: RoleAcl) => isHeld(acl) && !isPresent(acl)
  const isImplied = (acl: RoleAcl) =>
    acl.operation === 'DESCRIBE' && IMPLYING_DESCRIBE.some((operation) => isRemaining({ ...acl, operation }))
  const narrowForm = listNarrowForm(grant, present)
  // All grants of a role share the permission that its narrow form omits, so keeping that form narrows them all.
  const isNarrowing = narrowForm.length > 0 && keep?.includes(grant.role)
  const narrow = (other: Overlap): Overlap => {
    if (!isNarrowing || other.grant.role !== grant.role || keep?.includes(formatGrant(other.grant))) return other
    const shared = other.shared.filter(isAmong(narrowForm[0].shared))
    return { ...other, grant: { ...other.grant, isNarrow: true }, shared }
  }
  const overlaps = [...findOverlaps(grant, granted).map(narrow), ...narrowForm]
  const others = overlaps
    .filter(({ shared }) => !shared.every(isImplied))
    .map((other) => ({ ...other, label: formatGrant(other.grant) }))

  const chosen = (keep ?? []).flatMap((text) => {
    const matches = others.filter((other) => text === other.label || text === other.grant.role)
    if (matches.length > 0) return matches
    const known = others.map(({ label }) => label).join('; ') || 'none'
    throw new Refusal('CONFLICT', `Cannot keep ${text}. The roles of ${principal} that need these ACLs are: ${known}`)
  })
  const isKept = isAmong([
    ...chosen.flatMap(({ shared }) => shared),
    ...overlaps.flatMap(({ shared }) => shared.filter(isImplied))
  ])
  const removed = present.filter((acl) => !isKept(acl))
  const isRemoved = isAmong(removed)
  const gone = new Set(granted.filter(isRemoved))

  const isShared = others.some(({ isIncluded }) => !isIncluded)
  const isPartial = expandGrant({ ...grant, isNarrow: true }).some((acl) => acl.operation !== 'CREATE' && !isHeld(acl))
  const question = isShared
    ? `${principal} may use some of these ACLs in another role`
    : `${principal} has only some of the role's ACLs, and may have them for another purpose`
  return {
    removed,
    kept: present.filter(isKept),
    others: others.map((other) => ({ ...other, isBroken: other.shared.some(isRemoved) })),
    question: keep === undefined && (isShared || isPartial) ? question : undefined,
    remarks: listStillAllowed(
      removed,
      acls.filter((acl) => !gone.has(acl)),
      principal
    )
  }
}

/** Keeping the narrow form removes only the permissions that it omits. */
function listNarrowForm(grant: Grant, present: readonly RoleAcl[]): Overlap[] {
  if (grant.isNarrow || !hasNarrowForm(grant.role)) return []

  const narrow = { ...grant, isNarrow: true }
  const shared = present.filter(isAmong(expandGrant(narrow)))
  return shared.length === present.length ? [] : [{ grant: narrow, shared, isIncluded: true }]
}

export async function requireAclPermission(admin: Admin): Promise<void> {
  const { authorizedOperations } = await admin.describeCluster({ includeAuthorizedOperations: true })
  if (authorizedOperations?.includes('ALTER') !== false) return
  throw new KafkaError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, {
    message: 'Nothing was changed: the user needs the Alter permission on the cluster to change ACLs'
  })
}

export async function removeRoleAcls(admin: Admin, principal: string, acls: readonly RoleAcl[]): Promise<void> {
  if (acls.length === 0) return

  const filters = acls.map((acl) => ({ ...acl, principal, host: '*', permission: 'ALLOW' as const }))
  for (const { failed } of (await admin.deleteAcls(filters)).values()) {
    for (const error of failed.values()) throw error
  }
}
