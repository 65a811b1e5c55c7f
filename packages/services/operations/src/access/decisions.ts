// Explains which rule allows or denies an operation, for `odradek acl why` and the console.
import type { AclBinding } from '@odradek/client'
import { AclOperation, AclPermissionType, PatternType, ResourceType } from '@odradek/protocol'
import type { AuthorizerSettings, Decision } from '@odradek/security'
import { createAclRules, type Right } from '../cluster/acl-rules.ts'
import { explainIneffectiveAcl } from './ineffective-acls.ts'

export const EVERYONE = 'User:*'

/** A name without a principal type is a user's. */
export const toPrincipal = (user: string): string => (user.includes(':') ? user : `User:${user}`)

interface Question extends Right {
  readonly principal: string
  readonly host: string
}

interface Explanation {
  readonly isAllowed: boolean
  readonly reason: string
  /** The broker settings that would reverse a denial, if they are unknown. */
  readonly caveat: string | undefined
}

export function explainAccess(
  acls: readonly AclBinding[],
  question: Question,
  ofBroker?: AuthorizerSettings
): Explanation {
  // If the broker's settings are unknown, the `default` rule still shows whether the resource has any ACL.
  const decision = createAclRules(acls, ofBroker)(question, question)
  const isOpen = ofBroker === undefined && decision.isAllowed && decision.rule === 'default'
  const isAllowed = decision.isAllowed && !isOpen
  const caveat = `The answer is yes if the user is one of super.users${isOpen ? ', or if allow.everyone.if.no.acl.found is true' : ''}`
  return {
    isAllowed,
    reason: isOpen ? 'no ACL allows it' : describeDecision(decision),
    caveat: ofBroker === undefined && !isAllowed ? caveat : undefined
  }
}

export function describeDecision({ isAllowed, rule }: Decision): string {
  if (rule === 'super user') return 'it is one of super.users'
  if (rule === 'default')
    return isAllowed ? 'the resource has no ACL, and allow.everyone.if.no.acl.found is true' : 'no ACL allows it'
  const resource = `${nameIn(ResourceType, rule.resourceType)} ${nameIn(PatternType, rule.patternType)} ${rule.resourceName}`
  return `${nameIn(AclPermissionType, rule.permissionType)} ${nameIn(AclOperation, rule.operation)} for ${rule.principal} from ${rule.host}, on ${resource}`
}

function nameIn(table: Readonly<Record<string, number>>, value: number): string {
  return Object.keys(table).find((name) => table[name] === value) ?? String(value)
}

/**
 * Returns a function that describes the entry of `acls` with this permission that covers everything that an ACL covers.
 * An entry for one host counts too, and its description says so.
 */
export function createCoverFinder(
  acls: readonly Required<AclBinding>[],
  { principal, permission }: { readonly principal: string; readonly permission: 'ALLOW' | 'DENY' }
): (acl: Right & Pick<AclBinding, 'patternType'>) => string | undefined {
  const own = acls
    .filter((acl) => acl.permission === permission && [principal, EVERYONE].includes(acl.principal))
    .filter((acl) => explainIneffectiveAcl(acl) === undefined)
  const rules = createAclRules(own)
  const hosts = new Set(['', ...own.map(({ host }) => host.split('/')[0])])

  return (acl) => {
    // No literal ACL covers a prefix, even if it has the same name.
    const resourceName = acl.patternType === 'PREFIXED' ? `${acl.resourceName}\0` : acl.resourceName
    for (const host of hosts) {
      const decision = rules({ principal, host }, { ...acl, resourceName })
      if (decision.rule !== 'default') return describeDecision(decision)
    }
    return undefined
  }
}
