// SaslAuthenticate: one message of the mechanism. A failed client gets its response after a delay, and the connection
// is closed.

import { ErrorCode, SaslAuthenticateRequest, SaslAuthenticateResponse } from '@odradek/protocol'
import { sleep } from '@odradek/world'
import { anyone } from '../access/access.ts'
import type { NodeContext } from '../context/node-context.ts'
import { CLOSE_CONNECTION, defineHandler, type HandlerResponse, type RequestContext } from '../request/handler.ts'
import type { SaslOutcome } from '../request/sasl-session.ts'

type Response = HandlerResponse<SaslAuthenticateResponse>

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
): Response | Promise<Response> {
  const { session, clientAddress } = context
  const alreadyDone = 'SaslAuthenticate request received after successful authentication'
  if (session === undefined || session.isSettled)
    return { errorCode: ErrorCode.ILLEGAL_SASL_STATE, errorMessage: alreadyDone }
  const respond = (outcome: SaslOutcome): Response | Promise<Response> => {
    if (outcome.errorCode !== ErrorCode.NONE)
      return respondWithFailure(
        node,
        context,
        outcome.cause ?? outcome.errorMessage ?? '',
        outcome.isUndecided ? CLOSE_CONNECTION : outcome
      )
    if (outcome.isComplete) node.authentication.onSuccess(clientAddress)
    return outcome
  }
  const outcome = session.authenticate(authBytes)
  return outcome instanceof Promise ? outcome.then(respond) : respond(outcome)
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
