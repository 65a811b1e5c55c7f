import { ErrorCode, ExpireDelegationTokenRequest, ExpireDelegationTokenResponse } from '@odradek/protocol'
import { byHandler } from '../access/access.ts'
import { tokenRequester, tokensCode } from '../authentication/delegation-tokens.ts'
import type { NodeContext } from '../context/node-context.ts'
import { defineHandler } from '../request/handler.ts'

/** The controller checks the owner of the token. */
export const expireDelegationTokenHandler = defineHandler<
  NodeContext,
  ExpireDelegationTokenRequest,
  ExpireDelegationTokenResponse
>(
  ExpireDelegationTokenRequest,
  ExpireDelegationTokenResponse,
  async (node, request, context) => {
    const errorCode = tokensCode(context)
    if (errorCode !== ErrorCode.NONE) return { errorCode, expiryTimestampMs: -1 }
    const response = await node.callController(
      'expireDelegationToken',
      { ...request, requester: tokenRequester(context) },
      context
    )
    await node.whenMetadataApplied()
    return response
  },
  { access: byHandler, failure: (_, errorCode) => ({ errorCode, expiryTimestampMs: -1 }) }
)
