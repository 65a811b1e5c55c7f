// SaslHandshake: a client selects its mechanism, at the beginning or to authenticate again.
import { ErrorCode, type Input, SaslHandshakeRequest, SaslHandshakeResponse } from '@odradek/protocol'
import { anyone } from '../access/access.ts'
import type { NodeContext } from '../context/node-context.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'
import { respondWithFailure } from './36-sasl-authenticate.ts'

export const saslHandshakeHandler = defineHandler<NodeContext, SaslHandshakeRequest, SaslHandshakeResponse>(
  SaslHandshakeRequest,
  SaslHandshakeResponse,
  handleSaslHandshake,
  { access: anyone }
)

function handleSaslHandshake(
  node: NodeContext,
  { mechanism }: SaslHandshakeRequest,
  context: RequestContext
): Input<SaslHandshakeResponse> | Promise<Input<SaslHandshakeResponse>> {
  const { session } = context
  if (session === undefined) return { errorCode: ErrorCode.ILLEGAL_SASL_STATE }
  const response = session.handshake(mechanism, context.apiVersion)
  if (response.errorCode !== ErrorCode.UNSUPPORTED_SASL_MECHANISM) return response
  return respondWithFailure(node, context, `Unsupported SASL mechanism ${mechanism}`, response)
}
