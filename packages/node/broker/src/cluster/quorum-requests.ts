// Handlers for requests about the metadata quorum. On a controller listener, the local quorum member responds. A broker
// forwards the requests that only the quorum leader can serve.
import type { MetadataNode } from '@odradek/metadata'
import type { Input, MessageCodec } from '@odradek/protocol'
import type { Access } from '../access/access.ts'
import { defineHandler, type Handler } from '../request/handler.ts'

export interface QuorumNode {
  readonly metadata: MetadataNode
}

export function defineQuorumHandler<Q, R>(
  request: MessageCodec<Q>,
  response: MessageCodec<R>,
  access: Access<QuorumNode, Q, Input<R>>
): Handler<QuorumNode> {
  return defineHandler<QuorumNode, Q, R>(
    request,
    response,
    async (node, body, context) => (await node.metadata.handleQuorumRequest(context.apiKey, body, context)) as Input<R>,
    { access }
  )
}

export function defineQuorumLeaderHandler<Q, R extends object>(
  request: MessageCodec<Q>,
  response: MessageCodec<R>,
  access: Access<QuorumNode, Q, Input<R>>
): Handler<QuorumNode> {
  return defineHandler<QuorumNode, Q, R>(
    request,
    response,
    async (broker, body, context) =>
      (await broker.metadata.askQuorumLeader({ request, response }, body, context, context)) as Input<R>,
    { access }
  )
}
