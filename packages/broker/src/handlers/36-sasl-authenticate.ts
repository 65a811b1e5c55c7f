// SaslAuthenticate: one message of the mechanism. A failed client gets its response after a delay, and the connection is closed.

import { ErrorCode, type Input, SaslAuthenticateRequest, SaslAuthenticateResponse } from '@odradek/protocol'
import { sleep } from '@odradek/world'
import { anyone } from '../access/access.ts'
import type { NodeContext } from '../node/node-context.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'

export const saslAuthenticateHandler = defineHandler<NodeContext, SaslAuthenticateRequest, SaslAuthenticateResponse>(
  SaslAuthenticateRequest,
  SaslAuthenticateResponse,
  handleSaslAuthenticate,
  { access: anyone }
)

function handleSaslAuthenticate(
  node: NodeContext,
  { authBytes }: SaslAuthenticateRequest,
  context: RequestContext
): Input<SaslAuthenticateResponse> | Promise<Input<SaslAuthenticateResponse>> {
  const { session, clientAddress } = context
  const alreadyDone = 'SaslAuthenticate request received after successful authentication'
  if (session === undefined || session.isSettled)
    return { errorCode: ErrorCode.ILLEGAL_SASL_STATE, errorMessage: alreadyDone }
  const outcome = session.authenticate(authBytes)
  if (outcome.errorCode !== ErrorCode.NONE)
    return respondWithFailure(node, context, outcome.errorMessage ?? '', outcome)
  if (outcome.isComplete) node.authentication.onSuccess(clientAddress)
  return outcome
}

export async function respondWithFailure<R>(
  node: NodeContext,
  context: RequestContext,
  reason: string,
  response: R
): Promise<R> {
  const { clientAddress: host, connectionId, listenerName } = context
  const delayMs = node.authentication.onFailure({ host, connectionId, listenerName }, reason)
  context.closeAfterResponse()
  if (delayMs > 0) await sleep(node.world, delayMs)
  return response
}
