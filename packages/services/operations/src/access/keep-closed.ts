// With allow.everyone.if.no.acl.found, a resource without ACLs is open to everyone. A placeholder entry keeps the
// resources of a removed user closed.
import type { AclBinding, Admin } from '@odradek/client'
import { aclKey } from '@odradek/client/internal'

const OPEN = 'allow.everyone.if.no.acl.found'
/** Not the removed user, because a DENY would override the permissions of a new user with that name. */
const PLACEHOLDER = 'User:odradek-removed-user'

/** A broker lists the setting if its file has it, but hides the value. An unreadable broker may have it too. */
async function mayBeOpen(admin: Admin): Promise<boolean> {
  const { nodes } = await admin.describeCluster()
  const brokers = nodes.map(({ id }) => ({ type: 'BROKER', name: String(id) }) as const)
  const { values, errors } = await admin.describeConfigs(brokers, { names: [OPEN] }).outcomes()
  return errors.size > 0 || values.values().some(({ entries }) => entries.has(OPEN))
}

/**
 * Call this before deleting `acls`. It does not rely on the entries of other users, which a concurrent removal may
 * delete.
 */
export async function keepClosed(admin: Admin, acls: readonly Required<AclBinding>[]): Promise<void> {
  const guarded = acls.filter(({ principal }) => principal !== PLACEHOLDER)
  if (guarded.length === 0 || !(await mayBeOpen(admin))) return

  const denial = { principal: PLACEHOLDER, host: '*', operation: 'ALL', permission: 'DENY' } as const
  const placeholders = guarded.map((acl) => ({ ...acl, ...denial }))
  await admin.createAcls([...new Map(placeholders.map((acl) => [aclKey(acl), acl])).values()])
}
