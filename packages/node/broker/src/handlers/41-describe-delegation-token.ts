// DescribeDelegationToken also returns the secrets: to owners, requesters and renewers, and to clients that may
// describe the token or its owner's tokens.
import { type DelegationToken, tokenSecret } from '@odradek/metadata'
import {
  AclOperation,
  DescribeDelegationTokenRequest,
  DescribeDelegationTokenResponse,
  ErrorCode,
  type Input,
  ResourceType
} from '@odradek/protocol'
import { parsePrincipal, principalName } from '@odradek/security'
import { byHandler, DESCRIBE } from '../access/access.ts'
import { createGate } from '../access/gate.ts'
import { tokensCode } from '../authentication/delegation-tokens.ts'
import type { NodeContext } from '../context/node-context.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'

const REQUESTER_VERSION = 3

export const describeDelegationTokenHandler = defineHandler<
  NodeContext,
  DescribeDelegationTokenRequest,
  DescribeDelegationTokenResponse
>(DescribeDelegationTokenRequest, DescribeDelegationTokenResponse, describeTokens, { access: byHandler })

function describeTokens(
  node: NodeContext,
  { owners }: DescribeDelegationTokenRequest,
  context: RequestContext
): Input<DescribeDelegationTokenResponse> {
  const errorCode = tokensCode(context)
  if (errorCode !== ErrorCode.NONE) return { errorCode, tokens: [] }
  const secretKey = node.config.get('delegation.token.secret.key')
  if (!secretKey) return { errorCode: ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED, tokens: [] }
  const wanted =
    owners && new Set(owners.map(({ principalType: type, principalName: name }) => principalName({ type, name })))
  const gate = createGate(node, context)
  const isShown = ({ owner, requester, renewers, tokenId }: DelegationToken): boolean => {
    const parties = [owner, requester, ...renewers]
    if (wanted !== null && !parties.some((name) => wanted.has(name))) return false
    if (gate === undefined || parties.includes(context.identity.name)) return true
    return (
      gate.shows(DESCRIBE, ResourceType.DELEGATION_TOKEN, tokenId) ||
      gate.shows(AclOperation.DESCRIBE_TOKENS, ResourceType.USER, owner)
    )
  }
  const tokens = [...node.image.delegationTokens.values()].filter(isShown)
  return { errorCode, tokens: tokens.map((token) => described(token, secretKey, context)) }
}

function described(token: DelegationToken, secretKey: string, { apiVersion }: RequestContext) {
  const { tokenId, issueTimestamp, maxTimestamp, expirationTimestamp: expiryTimestamp } = token
  const requester = splitPrincipal(token.requester)
  return {
    ...splitPrincipal(token.owner),
    ...(apiVersion < REQUESTER_VERSION
      ? {}
      : { tokenRequesterPrincipalType: requester.principalType, tokenRequesterPrincipalName: requester.principalName }),
    issueTimestamp,
    expiryTimestamp,
    maxTimestamp,
    tokenId,
    hmac: tokenSecret(secretKey, tokenId),
    renewers: token.renewers.map(splitPrincipal)
  }
}

function splitPrincipal(text: string): { readonly principalType: string; readonly principalName: string } {
  const { type, name } = parsePrincipal(text)
  return { principalType: type, principalName: name }
}
