// CreateDelegationToken: a client can create a token for itself, and for another user if it has CREATE_TOKENS on that
// user.
import { type Signed, tokenOwner } from '@odradek/metadata'
import {
  AclOperation,
  CreateDelegationTokenRequest,
  CreateDelegationTokenResponse,
  ErrorCode,
  type Input,
  ResourceType
} from '@odradek/protocol'
import { principalName } from '@odradek/security'
import { byHandler } from '../access/access.ts'
import { createGate } from '../access/gate.ts'
import { tokenRequester, tokensCode } from '../authentication/delegation-tokens.ts'
import type { NodeContext } from '../context/node-context.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'

const REQUESTER_VERSION = 3

export const createDelegationTokenHandler = defineHandler<
  NodeContext,
  CreateDelegationTokenRequest,
  CreateDelegationTokenResponse
>(
  CreateDelegationTokenRequest,
  CreateDelegationTokenResponse,
  async (node, request, context) => {
    const signed = { ...request, requester: tokenRequester(context) }
    const errorCode = checkTokenRequest(node, signed, context)
    if (errorCode !== ErrorCode.NONE) return refused(signed, errorCode, context)
    const response = await node.callController('createDelegationToken', signed, context)
    await node.whenMetadataApplied()
    if (response.errorCode !== ErrorCode.NONE) return forVersion(response, context)

    // The controller may have deleted the requester just before it created the token. A node that has the token has
    // also seen that deletion.
    const wasRevoked = node.authentication.wasRevoked(context.identity)
    if (!wasRevoked && node.image.delegationTokens.has(response.tokenId)) return forVersion(response, context)

    // If this fails, the token stays until it expires, but the requester has not received its secret.
    const expiry = { hmac: response.hmac, expiryTimePeriodMs: -1, requester: signed.requester }
    await node.callController('expireDelegationToken', expiry, {
      identity: context.identity,
      clientId: context.clientId
    })
    const refusal = wasRevoked ? ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED : ErrorCode.REQUEST_TIMED_OUT
    return refused(signed, refusal, context)
  },
  {
    access: byHandler,
    failure: (request, errorCode, context) =>
      refused({ ...request, requester: tokenRequester(context) }, errorCode, context)
  }
)

function checkTokenRequest(
  node: NodeContext,
  request: Signed<CreateDelegationTokenRequest>,
  context: RequestContext
): number {
  const errorCode = tokensCode(context)
  if (errorCode !== ErrorCode.NONE) return errorCode
  const owner = principalName(tokenOwner(request))
  if (owner === context.identity.name) return ErrorCode.NONE
  return createGate(node, context)?.codeFor(AclOperation.CREATE_TOKENS, ResourceType.USER, owner) ?? ErrorCode.NONE
}

function refused(request: Signed<CreateDelegationTokenRequest>, errorCode: number, context: RequestContext) {
  const { type, name } = tokenOwner(request)
  const { principal } = request.requester
  const parties = { principalType: type, principalName: name, ...asRequester(principal) }
  return forVersion({ errorCode, ...parties, issueTimestampMs: -1, expiryTimestampMs: -1, maxTimestampMs: -1 }, context)
}

function asRequester({ type, name }: { readonly type: string; readonly name: string }) {
  return { tokenRequesterPrincipalType: type, tokenRequesterPrincipalName: name }
}

function forVersion(
  response: Input<CreateDelegationTokenResponse>,
  { apiVersion }: RequestContext
): Input<CreateDelegationTokenResponse> {
  return apiVersion >= REQUESTER_VERSION ? response : { ...response, ...asRequester({ type: '', name: '' }) }
}
