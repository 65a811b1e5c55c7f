// The parts that the responses about groups of all types share.

import { ErrorCode } from '@odradek/protocol'
import { GROUP } from '../access/access.ts'
import type { Authorizing } from '../access/gate.ts'
import { authorizedOperations, OPERATIONS_NOT_ASKED } from '../access/gate.ts'
import type { RequestContext } from '../request/handler.ts'

interface DescribedGroup {
  readonly groupId: string
  readonly errorCode: number
  authorizedOperations: number
}

/** The response with the operations that the client may do on each group, if the request asks for them. */
export function withOperations<Group extends DescribedGroup>(
  broker: Authorizing,
  { includeAuthorizedOperations }: { readonly includeAuthorizedOperations: boolean },
  context: RequestContext,
  groups: Group[]
): { groups: Group[] } {
  for (const group of groups) {
    const isAsked = includeAuthorizedOperations && group.errorCode === ErrorCode.NONE
    group.authorizedOperations = isAsked
      ? authorizedOperations(broker, context, GROUP, group.groupId)
      : OPERATIONS_NOT_ASKED
  }
  return { groups }
}

export function refusedGroups({ groupIds }: { readonly groupIds: readonly string[] }, errorCode: number) {
  return { groups: groupIds.map((groupId) => ({ groupId, errorCode })) }
}
