// Formats the ACLs of declared users, adds validation that Kafka does not do, and orders the writes.
import type { AclBinding } from '@odradek/client'
import { aclKey } from '@odradek/client/internal'
import { CLUSTER_NAME, javaAddress, parseSubnet } from '@odradek/security'
import type { DeclaredUser } from '../declarations.ts'
import { findTopicNameProblem } from '../read/values.ts'
import { ACL_OPERATIONS, ACL_RESOURCES, strimziName } from '../user-names.ts'
import { type Draft, inBatches } from './draft.ts'

export type Acl = Required<AclBinding>

export interface AclChange {
  readonly user: DeclaredUser
  readonly added: readonly Acl[]
  readonly removed: readonly Acl[]
}

/** The level of metadata.version 4.4-IV1. */
const SUBNETS_LEVEL = 32

export function isExpressible({ resourceType, resourceName, patternType, operation }: Acl): boolean {
  const isOfOtherCluster = resourceType === 'CLUSTER' && (resourceName !== CLUSTER_NAME || patternType !== 'LITERAL')
  const names = [strimziName(ACL_RESOURCES, resourceType), strimziName(ACL_OPERATIONS, operation)]
  return !isOfOtherCluster && !names.includes(undefined)
}

export function formatAcl({ permission, operation, resourceType, patternType, resourceName, host }: Acl): string {
  const type = strimziName(ACL_RESOURCES, resourceType) ?? resourceType
  const resource = resourceType === 'CLUSTER' ? 'the cluster' : `${type} ${resourceName}`
  const rule = `${permission.toLowerCase()} ${strimziName(ACL_OPERATIONS, operation) ?? operation}`
  return `${rule} on ${resource}${patternType === 'PREFIXED' ? ' (prefix)' : ''}${host === '*' ? '' : ` from ${host}`}`
}

/** Explains why an ACL can never match a request. Kafka would store such an ACL without an error. */
export function explainIneffectiveAcl({ resourceType, resourceName, patternType, host }: Acl): string | undefined {
  const hostProblem = host === '*' || host.includes('/') ? undefined : explainInvalidHost(host)
  if (hostProblem !== undefined) return hostProblem

  const isPrefix = patternType === 'PREFIXED'
  if (resourceName === '*' && !isPrefix) return undefined
  if (resourceName.includes('*') && (isPrefix || resourceType === 'TOPIC')) {
    return '* is a wildcard only as a whole literal name, so write the prefix with patternType: prefix'
  }

  // `.` is not a valid topic name, but is a valid prefix.
  const isOfNoTopic = resourceType === 'TOPIC' && !(isPrefix && /^\.\.?$/.test(resourceName))
  return isOfNoTopic ? findTopicNameProblem(resourceName) : undefined
}

/** A broker compares the host string with the client's address as Java formats it. */
function explainInvalidHost(host: string): string | undefined {
  const [address] = host.split('%')
  if (parseSubnet(`${address}/0`) === undefined) return 'a host must be an IP address, without a port'

  const ipv4 = /^(?:::ffff:)?([\d.]+)$/i.exec(address)?.[1]
  const printed = ipv4?.split('.').map(Number).join('.') ?? javaAddress(address)
  if (printed === address) return undefined

  // Odradek's brokers also match the short forms of IPv6.
  return `${ipv4 === undefined ? 'on Apache Kafka, ' : ''}a broker knows this address as ${printed}`
}

export async function validateSubnets(draft: Draft, changes: readonly AclChange[]): Promise<void> {
  const subnets = changes.flatMap(({ user, added }) =>
    added.filter(({ host }) => host.includes('/')).map((acl) => ({ user, acl }))
  )
  if (subnets.length === 0) return

  const { finalizedFeatures } = await draft.clients.admin.describeFeatures()
  const hasSubnets = (finalizedFeatures.get('metadata.version')?.maxVersionLevel ?? 0) >= SUBNETS_LEVEL
  for (const { user, acl } of subnets) {
    const refuse = (cause: string) => draft.refuse(user, `cannot add "${formatAcl(acl)}": ${cause}`, 'authorization')
    if (parseSubnet(acl.host) === undefined) refuse('a subnet is written as 10.0.0.0/8')
    else if (!hasSubnets) refuse('a subnet needs metadata.version 4.4-IV1 or later')
  }
}

/** Creates DENY entries before the ALLOW entries that they may limit. */
export function addGrants(draft: Draft, changes: readonly AclChange[]): void {
  const { admin, caller } = draft.clients

  // The first cluster ACL may deny everyone else by default, so the caller's ACLs go in the same request.
  const isOnCluster = ({ resourceType }: Acl) => resourceType === 'CLUSTER'
  const mayClose = changes.some(({ added }) => added.some((acl) => isOnCluster(acl) && acl.permission === 'DENY'))
  const mayBeOwn = ({ principal }: Acl) => caller === undefined || [caller, 'User:*'].includes(principal)
  const isEarly = (acl: Acl) => acl.permission === 'DENY' || (mayClose && isOnCluster(acl) && mayBeOwn(acl))

  for (const early of [true, false]) {
    const select = ({ added }: AclChange) => added.filter((acl) => isEarly(acl) === early)

    draft.step('grants', async (report) => {
      const { errors } = await inBatches(changes.flatMap(select), (acls) => admin.createAcls(acls))
      for (const change of changes) {
        for (const acl of select(change)) {
          report.add(change.user, `add "${formatAcl(acl)}" for ${change.user.name}`, errors.get(aclKey(acl)))
        }
      }
    })
  }
}

/** Removes ALLOW entries before the DENY entries that may limit them. */
export function addRevocations(draft: Draft, changes: readonly AclChange[]): void {
  const { admin } = draft.clients

  for (const permission of ['ALLOW', 'DENY']) {
    const select = ({ removed }: AclChange) => removed.filter((acl) => acl.permission === permission)

    draft.step('revocations', async (report) => {
      const { errors } = await inBatches(changes.flatMap(select), (acls) => admin.deleteAcls(acls))
      for (const change of changes) {
        for (const acl of select(change)) {
          report.add(change.user, `remove "${formatAcl(acl)}" of ${change.user.name}`, errors.get(aclKey(acl)))
        }
      }
    })
  }
}
