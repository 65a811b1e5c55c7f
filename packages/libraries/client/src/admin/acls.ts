import {
  CreateAclsRequest,
  CreateAclsResponse,
  DeleteAclsRequest,
  DeleteAclsResponse,
  DescribeAclsRequest,
  DescribeAclsResponse,
  ErrorCode
} from '@odradek/protocol'
import { type NamesOf, requireNames } from '../call-checks.ts'
import { errorForCode, type KafkaError } from '../errors.ts'
import type { Cluster } from '../network/cluster.ts'
import type { CallOptions } from '../types.ts'
import { drive, toAnyNode } from './driver.ts'
import type { KeyedResult } from './keyed-result.ts'
import {
  type AclOperationName,
  type AclPermissionName,
  aclOperations,
  aclPermissions,
  type PatternTypeName,
  patternTypes,
  type ResourceTypeName,
  resourceTypes
} from './names.ts'

export interface AclBinding {
  readonly resourceType: ResourceTypeName
  readonly resourceName: string
  /** Default LITERAL. */
  readonly patternType?: PatternTypeName
  /** The principal, for example `User:alice`. */
  readonly principal: string
  /** Default `*`. */
  readonly host?: string
  readonly operation: AclOperationName
  /** Default ALLOW. */
  readonly permission?: AclPermissionName
}

/** Selects ACLs. An omitted field matches any value. */
export interface AclBindingFilter {
  readonly resourceType?: ResourceTypeName
  readonly resourceName?: string
  readonly patternType?: PatternTypeName
  readonly principal?: string
  readonly host?: string
  readonly operation?: AclOperationName
  readonly permission?: AclPermissionName
}

/** Returns the key that identifies an ACL in results, which is all of its fields joined. */
export function aclKey(acl: AclBinding | AclBindingFilter): string {
  const { resourceType, patternType, resourceName, principal, host, operation, permission } = acl
  return [resourceType, patternType, resourceName, principal, host, operation, permission]
    .map((part) => part ?? '*')
    .join(' ')
}

const complete = ({
  patternType = 'LITERAL',
  host = '*',
  permission = 'ALLOW',
  ...acl
}: AclBinding): Required<AclBinding> => ({ ...acl, patternType, host, permission })

/** Results are keyed by the `aclKey` of each binding. */
export function createAcls(
  cluster: Cluster,
  acls: readonly AclBinding[],
  options: CallOptions = {}
): KeyedResult<void> {
  for (const acl of acls) requireNames('An entry of createAcls()', acl, filterNames, filterHints)
  const wanted = new Map(acls.map(complete).map((acl) => [aclKey(acl), acl]))
  return drive<void>(
    cluster,
    {
      what: 'createAcls',
      keys: [...wanted.keys()],
      route: toAnyNode,
      retryOn: notController,
      isWrite: true,
      async send({ target, keys }, signal, write) {
        const creations = keys.map((key) => {
          const acl = wanted.get(key) as Required<AclBinding>
          return {
            resourceType: resourceTypes.number(acl.resourceType),
            resourceName: acl.resourceName,
            resourcePatternType: patternTypes.number(acl.patternType),
            principal: acl.principal,
            host: acl.host,
            operation: aclOperations.number(acl.operation),
            permissionType: aclPermissions.number(acl.permission)
          }
        })
        const { results } = await write(target, CreateAclsRequest, CreateAclsResponse, { creations }, { signal })
        return inOrder(keys, results, (result) => errorForCode(result.errorCode, result.errorMessage))
      }
    },
    options
  )
}

const notController: ReadonlySet<number> = new Set([ErrorCode.NOT_CONTROLLER])

/** Pairs keys with results by index, for responses that list their results in request order without keys. */
function inOrder<R, O>(keys: readonly string[], results: readonly R[], outcome: (result: R) => O): [string, O][] {
  return results.slice(0, keys.length).map((result, index) => [keys[index], outcome(result)])
}

function filterFields(filter: AclBindingFilter) {
  return {
    resourceTypeFilter: resourceTypes.number(filter.resourceType ?? 'ANY'),
    resourceNameFilter: filter.resourceName ?? null,
    patternTypeFilter: patternTypes.number(filter.patternType ?? 'ANY'),
    principalFilter: filter.principal ?? null,
    hostFilter: filter.host ?? null,
    operation: aclOperations.number(filter.operation ?? 'ANY'),
    permissionType: aclPermissions.number(filter.permission ?? 'ANY')
  }
}

interface WireAcl {
  resourceType: number
  resourceName: string
  patternType: number
  principal: string
  host: string
  operation: number
  permissionType: number
}

type ResourceField = 'resourceType' | 'resourceName' | 'patternType'

function binding(resource: Pick<WireAcl, ResourceField>, acl: Omit<WireAcl, ResourceField>): Required<AclBinding> {
  return {
    resourceType: resourceTypes.name(resource.resourceType),
    resourceName: resource.resourceName,
    patternType: patternTypes.name(resource.patternType),
    principal: acl.principal,
    host: acl.host,
    operation: aclOperations.name(acl.operation),
    permission: aclPermissions.name(acl.permissionType)
  }
}

export async function describeAcls(
  cluster: Cluster,
  filter: AclBindingFilter = {},
  options: CallOptions = {}
): Promise<readonly Required<AclBinding>[]> {
  requireNames('The filter of describeAcls()', filter, filterNames, filterHints)
  const response = await cluster.call(
    { anyNode: true },
    DescribeAclsRequest,
    DescribeAclsResponse,
    filterFields(filter),
    {
      ...options,
      findError: ({ errorCode, errorMessage }) => errorForCode(errorCode, errorMessage)
    }
  )
  return response.resources.flatMap((resource) => resource.acls.map((acl) => binding(resource, acl)))
}

/** The ACLs that one filter has deleted. */
export interface DeletedAcls {
  readonly deleted: readonly Required<AclBinding>[]
  /** Matching bindings that could not be deleted, by `aclKey`. */
  readonly failed: ReadonlyMap<string, KafkaError>
}

const filterNames: NamesOf<AclBindingFilter> = {
  resourceType: true,
  resourceName: true,
  patternType: true,
  principal: true,
  host: true,
  operation: true,
  permission: true
}
/** Maps kafkajs field names to ours, for error suggestions. */
const filterHints = { resourcePatternType: 'patternType', permissionType: 'permission' }

/**
 * Gives each filter a unique key. `aclKey` writes an omitted field as `*`, but an explicit `*` matches only that
 * string.
 */
function keyFilters(filters: readonly AclBindingFilter[]): Map<string, AclBindingFilter> {
  const keyed = new Map<string, AclBindingFilter>()
  const seen = new Set<string>()
  for (const [index, filter] of filters.entries()) {
    const [key, exact] = [aclKey(filter), JSON.stringify(filter, Object.keys(filterNames))]
    if (!seen.has(exact)) keyed.set(keyed.has(key) ? `${key} #${index}` : key, filter)
    seen.add(exact)
  }
  return keyed
}

/**
 * Results are keyed by the `aclKey` of each filter. If two filters have the same key, the later one gets its index
 * appended: ` #1`.
 */
export function deleteAcls(
  cluster: Cluster,
  filters: readonly AclBindingFilter[],
  options: CallOptions = {}
): KeyedResult<DeletedAcls> {
  // An ignored field would match everything.
  for (const filter of filters) requireNames('A filter of deleteAcls()', filter, filterNames, filterHints)
  const wanted = keyFilters(filters)
  return drive<DeletedAcls>(
    cluster,
    {
      what: 'deleteAcls',
      keys: [...wanted.keys()],
      route: toAnyNode,
      retryOn: notController,
      isWrite: true,
      async send({ target, keys }, signal, write) {
        const body = { filters: keys.map((key) => filterFields(wanted.get(key) as AclBindingFilter)) }
        const { filterResults } = await write(target, DeleteAclsRequest, DeleteAclsResponse, body, { signal })
        return inOrder(
          keys,
          filterResults,
          (result) => errorForCode(result.errorCode, result.errorMessage) ?? deletedAcls(result.matchingAcls)
        )
      }
    },
    options
  )
}

function deletedAcls(matching: readonly (WireAcl & { errorCode: number; errorMessage: string | null })[]): DeletedAcls {
  const deleted: Required<AclBinding>[] = []
  const failed = new Map<string, KafkaError>()
  for (const each of matching) {
    const acl = binding(each, each)
    const error = errorForCode(each.errorCode, each.errorMessage)
    if (error === undefined) deleted.push(acl)
    else failed.set(aclKey(acl), error)
  }
  return { deleted, failed }
}
