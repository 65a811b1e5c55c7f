import { countAclCandidates, findAcls } from '@odradek/metadata'
import { AclOperation, DescribeAclsRequest, DescribeAclsResponse, ErrorCode, type Input } from '@odradek/protocol'
import type { AclEntry } from '@odradek/security'
import type { Steps } from '@odradek/world'
import { DESCRIBE, needsCluster } from '../access/access.ts'
import type { NodeContext } from '../context/node-context.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'
import { buildResponse, SLICE_ITEMS } from '../request/sliced-requests.ts'

type Response = Input<DescribeAclsResponse>

export const describeAclsHandler = defineHandler<NodeContext, DescribeAclsRequest, DescribeAclsResponse>(
  DescribeAclsRequest,
  DescribeAclsResponse,
  describeAcls,
  { access: needsCluster(DESCRIBE), responseElements: ({ image }, filter) => countAclCandidates(image, filter) }
)

function describeAcls(
  { authorizer, image, world }: NodeContext,
  filter: DescribeAclsRequest,
  context: RequestContext
): Response | Promise<Response> {
  if (authorizer === undefined)
    return { errorCode: ErrorCode.SECURITY_DISABLED, errorMessage: 'No Authorizer is configured on the broker' }
  if (filter.resourceTypeFilter === 0 || filter.patternTypeFilter === 0 || filter.operation === AclOperation.UNKNOWN)
    return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: 'The filter has unknown elements.' }
  return buildResponse(world, context, describeResources(findAcls(image, filter)))
}

function* describeResources(entries: readonly AclEntry[]): Steps<Response> {
  const resources = new Map<string, DescribeAclsResponse['resources'][number]>()
  for (const [index, entry] of entries.entries()) {
    const { resourceType, resourceName, patternType, principal, host, operation, permissionType } = entry
    const key = `${resourceType} ${patternType} ${resourceName}`
    const resource = resources.getOrInsertComputed(key, () => ({ resourceType, resourceName, patternType, acls: [] }))
    resource.acls.push({ principal, host, operation, permissionType })
    if (index % SLICE_ITEMS === 0) yield
  }
  return { errorCode: ErrorCode.NONE, errorMessage: null, resources: [...resources.values()] }
}
