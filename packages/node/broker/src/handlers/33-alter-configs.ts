// AlterConfigs, the old API: settings that the request does not contain are deleted.

import { AlterConfigsRequest, AlterConfigsResponse, type Input } from '@odradek/protocol'
import { ALTER_CONFIGS, configsCode, forEachItem } from '../access/access.ts'
import { refuseAlteration, screenResources, whenAltered } from '../cluster/config-admin.ts'
import type { NodeContext } from '../context/node-context.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'

export const alterConfigsHandler = defineHandler<NodeContext, AlterConfigsRequest, AlterConfigsResponse>(
  AlterConfigsRequest,
  AlterConfigsResponse,
  handleAlterConfigs,
  {
    access: forEachItem('resources', configsCode(ALTER_CONFIGS)),
    failure: (request, errorCode) => ({
      responses: request.resources.map(({ resourceType, resourceName }) => ({ errorCode, resourceType, resourceName }))
    })
  }
)

async function handleAlterConfigs(
  node: NodeContext,
  request: AlterConfigsRequest,
  context: RequestContext
): Promise<Input<AlterConfigsResponse>> {
  const { forwarded, responses } = await screenResources(request.resources, (resource) =>
    refuseAlteration(
      node,
      resource,
      {
        ops: resource.configs.map(({ name, value }) => ({ name, op: 'SET', value })),
        deletesOthers: true
      },
      context
    )
  )
  if (forwarded.length === 0) return { responses }
  const response = await node.callController('alterConfigs', { ...request, resources: forwarded }, context)
  if (!request.validateOnly) await whenAltered(node, forwarded)
  return { responses: [...responses, ...response.responses] }
}
