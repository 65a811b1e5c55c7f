// Finds the users who can read the password hashes of `odradek apply --last-applied` through an ACL for many topics.
// Brokers cannot refuse those reads, because the user who runs `apply` may rely on the same kind of ACL.
import { LAST_APPLIED_TOPIC } from '@odradek/base'
import type { AclBinding } from '@odradek/client'
import { createAclRules, type Right } from '../cluster/acl-rules.ts'
import type { Clients } from '../cluster/clients.ts'
import { EXAMPLES_MAX, type Notice } from './finding.ts'

const READ: Right = { resourceType: 'TOPIC', resourceName: LAST_APPLIED_TOPIC, operation: 'READ' }
const SET_PASSWORDS: Right = { resourceType: 'CLUSTER', resourceName: 'kafka-cluster', operation: 'ALTER' }

export async function passwordHashNotices({ admin }: Clients, topics: readonly string[]): Promise<Notice[]> {
  if (!topics.includes(LAST_APPLIED_TOPIC)) return []

  // The cluster may have no authorizer, or this user may not list its ACLs.
  const readers = findReaders(await admin.describeAcls().catch(() => []))
  if (readers.length === 0) return []

  const users = await admin.describeUserScramCredentials().catch(() => undefined)
  if (users?.size === 0) return []
  return [
    {
      check: 'password-hashes-readable',
      what: `${readers.join(', ')} can read ${LAST_APPLIED_TOPIC}, which has salted hashes of the declared passwords`,
      advice: `Deny the access with kafka-acls --add --deny-principal PRINCIPAL --operation Read --topic ${LAST_APPLIED_TOPIC}, or narrow the ACL for User:*, since denying that blocks everyone. If a user runs odradek apply, allow it to read this topic by name instead.`,
      examples: readers.slice(0, EXAMPLES_MAX)
    }
  ]
}

/** Omits users whose ACL names the topic, and those who can set any password anyway. */
function findReaders(acls: readonly Required<AclBinding>[]): string[] {
  const decide = createAclRules(acls)
  const isGranted = (client: Required<AclBinding>, right: Right): boolean => {
    const { isAllowed, rule } = decide(client, right)
    return isAllowed && rule !== 'default'
  }
  const allowing = acls.filter(
    ({ resourceType, operation, permission }) =>
      resourceType === 'TOPIC' && permission === 'ALLOW' && (operation === 'READ' || operation === 'ALL')
  )
  const intended = allowing.filter(({ resourceName }) => resourceName === LAST_APPLIED_TOPIC)
  const readers = allowing
    .filter(({ patternType, resourceName }) =>
      patternType === 'PREFIXED' ? LAST_APPLIED_TOPIC.startsWith(resourceName) : resourceName === '*'
    )
    .filter((acl) => isGranted(acl, READ) && !isGranted(acl, SET_PASSWORDS))
    .filter((acl) => intended.every(({ principal }) => principal !== acl.principal))
  return [...new Set(readers.map(({ principal }) => principal))].sort()
}
