// Combinators with which a handler declares the permissions that its request needs. The declaration is checked before
// the handler runs. Denied resources are removed from the request, and the handler's `failure` function builds their
// error responses. The handler sees only the authorized resources.

import type { MetadataImage } from '@odradek/metadata'
import { AclOperation, ConfigResourceType, ErrorCode, ResourceType } from '@odradek/protocol'
import { CLUSTER_NAME } from '@odradek/security'
import { CLOSE_CONNECTION, type Handler, NO_RESPONSE, type RequestContext } from '../request/handler.ts'
import type { Access, AccessContext, Gate, Verdict } from '../request/verdict.ts'
import type { Auditing } from './admin-actions.ts'
import { handleAudited } from './admin-actions.ts'
import type { Authorizing } from './gate.ts'
import { AuthorizerGate } from './gate.ts'

export type { Access, AccessContext, Gate, Verdict }

export const {
  READ,
  WRITE,
  CREATE,
  DELETE,
  ALTER,
  DESCRIBE,
  CLUSTER_ACTION,
  DESCRIBE_CONFIGS,
  ALTER_CONFIGS,
  IDEMPOTENT_WRITE,
  TWO_PHASE_COMMIT
} = AclOperation
export const { TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID } = ResourceType

/** No permission is needed. */
export const anyone = (): undefined => undefined
/** The handler checks permissions itself, for resources that it only finds while it runs. */
export const byHandler = anyone

/** Rejects the entire request with the returned error code. NONE accepts the request. */
export function whole<B, Q, R>(errorCodeFor: (request: Q, asked: AccessContext<B>) => number): Access<B, Q, R> {
  return (request, asked) => {
    const errorCode = errorCodeFor(request, asked)
    return errorCode === ErrorCode.NONE ? undefined : { rest: undefined, refused: [{ request, errorCode }] }
  }
}

/** Requires the operation on the resource that the request names, if any. */
export function needs<B, Q, R>(
  operation: number,
  type: number,
  nameOf: (request: Q) => string | null | undefined
): Access<B, Q, R> {
  return whole((request, { gate }) => gate.codeFor(operation, type, nameOf(request)))
}

export function needsCluster<B, Q, R>(operation: number): Access<B, Q, R> {
  return needs(operation, CLUSTER, () => CLUSTER_NAME)
}

/** A client with this permission for the whole cluster needs no other. */
export function unlessCluster<B, Q, R>(operation: number, access: Access<B, Q, R>): Access<B, Q, R> {
  return (request, asked) => (asked.gate.shows(operation, CLUSTER, CLUSTER_NAME) ? undefined : access(request, asked))
}

type ListKey<Q> = { [K in keyof Q]-?: NonNullable<Q[K]> extends readonly unknown[] ? K : never }[keyof Q]
type ItemOf<L> = NonNullable<L> extends readonly (infer Item)[] ? Item : never

/**
 * Authorizes each item of a list in the request separately. `respond` builds the response for the denied items if
 * `failure` can only fail the entire request.
 */
export function forEachItem<B, Q, R, K extends ListKey<Q>>(
  key: K,
  errorCodeFor: (item: ItemOf<Q[K]>, asked: AccessContext<B>) => number,
  respond?: (refused: Q, errorCode: number) => NoInfer<R>
): Access<B, Q, R> {
  return (request, asked) => {
    const items = (request[key] ?? []) as readonly ItemOf<Q[K]>[]
    let codes: number[] | undefined
    for (const [index, item] of items.entries()) {
      const errorCode = errorCodeFor(item, asked)
      if (errorCode === ErrorCode.NONE) continue
      codes ??= items.map(() => ErrorCode.NONE as number)
      codes[index] = errorCode
    }
    if (codes === undefined) return undefined
    const all = codes
    const withOnly = (errorCode: number): Q => ({
      ...request,
      [key]: items.filter((_, index) => all[index] === errorCode)
    })
    const refused = [...new Set(all)].filter((errorCode) => errorCode !== ErrorCode.NONE)
    return {
      rest: all.includes(ErrorCode.NONE) ? withOnly(ErrorCode.NONE) : undefined,
      refused: refused.map((errorCode) => {
        const part = withOnly(errorCode)
        return { request: part, errorCode, ...(respond === undefined ? {} : { response: respond(part, errorCode) }) }
      })
    }
  }
}

/** Removes the items of a list in the response that the client may not see. */
export function filterAuthorized<B, Q, R, K extends ListKey<R>>(
  key: K,
  isShown: (item: ItemOf<R[K]>, gate: Gate) => boolean
): Access<B, Q, R> {
  return (request, { gate }) => ({
    rest: request,
    refused: [],
    filter: (response) => ({
      ...response,
      [key]: ((response[key] ?? []) as ItemOf<R[K]>[]).filter((item) => isShown(item, gate))
    })
  })
}

/** Applies the checks in order. Each check receives the part of the request that the previous check authorized. */
export function inOrder<B, Q, R>(...accesses: readonly Access<B, Q, R>[]): Access<B, Q, R> {
  return (request, asked) => {
    let verdict: Verdict<Q, R> | undefined
    for (const access of accesses) {
      const next = access(verdict?.rest ?? request, asked)
      if (next !== undefined) verdict = verdict === undefined ? next : joined(verdict, next)
      if (verdict !== undefined && verdict.rest === undefined) break
    }
    return verdict
  }
}

function joined<Q, R>(first: Verdict<Q, R>, second: Verdict<Q, R>): Verdict<Q, R> {
  const filters = [first.filter, second.filter].filter((filter) => filter !== undefined)
  return {
    rest: second.rest,
    refused: [...first.refused, ...second.refused],
    filter: filters.length === 0 ? undefined : (response) => filters.reduce((left, filter) => filter(left), response)
  }
}

/** Calls the handler if the client has the permissions for the request. */
export function handleAdmitted<B extends Authorizing & Auditing>(
  handler: Handler<B>,
  node: B,
  request: unknown,
  context: RequestContext
): unknown {
  const { authorizer } = node
  if (authorizer === undefined) return handleAudited(handler, node, request, context)
  const verdict = handler.access(request, { gate: new AuthorizerGate(authorizer, context), node, context })
  if (verdict === undefined) return handleAudited(handler, node, request, context)
  const { rest, refused, filter } = verdict
  const complete = (response: unknown): unknown => {
    const isSilent = response === NO_RESPONSE || response === CLOSE_CONNECTION
    const shown = isSilent || response === undefined || filter === undefined ? response : filter(response)
    return refused.reduce<unknown>(
      (whole, part) => withRefused(whole, part.response ?? handler.failure(part.request, part.errorCode, context)),
      shown
    )
  }
  if (rest === undefined) return complete(undefined)
  const response = handleAudited(handler, node, rest, context)
  return response instanceof Promise ? response.then(complete) : complete(response)
}

/**
 * Merges the errors for denied resources into a response. If no response can carry the errors, the connection is closed
 * so that the client notices the denial.
 */
export function withRefused(response: unknown, refusal: unknown): unknown {
  if (refusal === undefined || response === NO_RESPONSE || response === CLOSE_CONNECTION) return CLOSE_CONNECTION
  if (response === undefined) return refusal
  const lists = Object.entries(refusal as object).filter(([, value]) => Array.isArray(value))
  const whole = response as Record<string, unknown[] | undefined>
  return {
    ...whole,
    ...Object.fromEntries(lists.map(([key, list]) => [key, [...(whole[key] ?? []), ...(list as unknown[])]]))
  }
}

// ---- helpers of several handlers

/**
 * Checks a topic that a request identifies by name, or by id from `idsVersion` on. An unknown id passes, so that the
 * handler reports it.
 */
export function topicCode(operation: number, idsVersion: number) {
  return (
    { name, topicId }: { readonly name: string; readonly topicId: string },
    { gate, node, context }: AccessContext<{ readonly image: MetadataImage }>
  ): number =>
    gate.codeFor(operation, TOPIC, context.apiVersion >= idsVersion ? node.image.topicById(topicId)?.name : name)
}

/** A member may subscribe to topics that it may describe. */
export function describesTopics<B, Q, R>(namesOf: (request: Q) => readonly string[] | null): Access<B, Q, R> {
  return whole((request, { gate }) => {
    const codes = (namesOf(request) ?? []).map((name) => gate.codeFor(DESCRIBE, TOPIC, name))
    return codes.find((errorCode) => errorCode !== ErrorCode.NONE) ?? ErrorCode.NONE
  })
}

/**
 * Topic and group configs need a permission on that topic or group. All other configs need a permission on the cluster.
 */
export function configsCode(operation: number) {
  return (
    { resourceType, resourceName }: { resourceType: number; resourceName: string },
    { gate }: { readonly gate: Gate }
  ): number => {
    if (resourceType === ConfigResourceType.TOPIC) return gate.codeFor(operation, TOPIC, resourceName)
    if (resourceType === ConfigResourceType.GROUP) return gate.codeFor(operation, GROUP, resourceName)
    return gate.codeFor(operation, CLUSTER, CLUSTER_NAME)
  }
}

interface DescribedGroup {
  readonly groupId?: string
  readonly members?: readonly { readonly assignment?: Assignment; readonly targetAssignment?: Assignment }[]
}

interface Assignment {
  readonly topicPartitions?: readonly { readonly topicName?: string }[]
}

/** The topics in the members' current and target assignments. */
function assignedTopics({ members = [] }: DescribedGroup): (string | undefined)[] {
  const assignments = members.flatMap(({ assignment, targetAssignment }) => [assignment, targetAssignment])
  return assignments.flatMap((assignment) => (assignment?.topicPartitions ?? []).map(({ topicName }) => topicName))
}

type GroupOf<R extends { groups?: readonly unknown[] }> = NonNullable<R['groups']>[number]

/** A group with topics that the client may not describe is not described. */
export function filterAuthorizedGroups<B, Q, R extends { groups?: readonly { readonly groupId?: string }[] }>(
  topicsOf: (group: GroupOf<R>) => readonly (string | undefined)[]
): Access<B, Q, R> {
  return (request, { gate }) => ({
    rest: request,
    refused: [],
    filter: (response) => ({
      ...response,
      groups: (response.groups ?? []).map((group) => {
        if ([...new Set(topicsOf(group))].every((name) => gate.shows(DESCRIBE, TOPIC, name))) return group
        const errorMessage = 'The group has described topic(s) that the client is not authorized to describe.'
        return { groupId: group.groupId, errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, errorMessage, members: [] }
      })
    })
  })
}

/** Authorizes the topics in the members' current and target assignments. */
export function filterGroupsByAssignedTopics<B, Q, R extends { groups?: readonly DescribedGroup[] }>(): Access<
  B,
  Q,
  R
> {
  return filterAuthorizedGroups<B, Q, R>(assignedTopics)
}
