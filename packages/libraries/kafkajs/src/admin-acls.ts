// Converts ACLs between kafkajs's numbers and the native client's names.

import type { AclBinding, AclBindingFilter, Admin as NativeAdmin } from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'
import { invalid, requireEntries } from './arguments.ts'
import { AclOperationTypes, AclPermissionTypes, AclResourceTypes, nameOf, ResourcePatternTypes } from './enums.ts'
import { protocolError } from './errors.ts'
import type { AclEntry, AclFilter, DeleteAclResponse, DescribeAclResource, DescribeAclResponse } from './types.ts'

function toEntry(acl: Required<AclBinding>): AclEntry {
  const numberIn = <T extends Readonly<Record<string, number>>>(table: T, name: string): T[keyof T] =>
    (table[name] ?? 0) as T[keyof T]
  return {
    resourceType: numberIn(AclResourceTypes, acl.resourceType),
    resourceName: acl.resourceName,
    resourcePatternType: numberIn(ResourcePatternTypes, acl.patternType),
    principal: acl.principal,
    host: acl.host,
    operation: numberIn(AclOperationTypes, acl.operation),
    permissionType: numberIn(AclPermissionTypes, acl.permission)
  }
}

const enumFields = {
  resourceType: AclResourceTypes,
  resourcePatternType: ResourcePatternTypes,
  operation: AclOperationTypes,
  permissionType: AclPermissionTypes
} as const

/**
 * In a filter, an omitted string field matches any value. null is rejected, because it usually comes from a failed
 * lookup.
 */
function checkAcl(acl: AclFilter, { isFilter }: { isFilter: boolean }): void {
  for (const field of ['principal', 'host', 'resourceName'] as const) {
    if (typeof acl[field] !== 'string' && !(isFilter && acl[field] === undefined)) throw invalid(`${field} in`, acl)
  }
  for (const [field, table] of Object.entries(enumFields)) {
    if (!Object.values<number>(table).includes(acl[field as keyof typeof enumFields])) throw invalid(`${field} in`, acl)
  }
}

function toAclFilter(filter: AclFilter): AclBindingFilter {
  const { resourceType, resourceName, resourcePatternType, principal, host, operation, permissionType } = filter
  return {
    resourceType: nameOf(AclResourceTypes, resourceType),
    resourceName,
    patternType: nameOf(ResourcePatternTypes, resourcePatternType),
    principal,
    host,
    operation: nameOf(AclOperationTypes, operation),
    permission: nameOf(AclPermissionTypes, permissionType)
  }
}

export async function createAcls(admin: NativeAdmin, acls: readonly AclEntry[]): Promise<boolean> {
  requireEntries('ACL', acls)
  for (const acl of acls) checkAcl(acl, { isFilter: false })
  await admin.createAcls(acls.map((acl) => toAclFilter(acl) as AclBinding))
  return true
}

export async function describeAcls(admin: NativeAdmin, filter: AclFilter): Promise<DescribeAclResponse> {
  checkAcl(filter, { isFilter: true })
  const found = (await admin.describeAcls(toAclFilter(filter))).map(toEntry)
  const resources = new Map<string, DescribeAclResource>()
  for (const { resourceType, resourceName, resourcePatternType, ...acl } of found) {
    const key = `${resourceType} ${resourcePatternType} ${resourceName}`
    const resource = resources.getOrInsertComputed(key, () => ({
      resourceType,
      resourceName,
      resourcePatternType,
      acls: []
    }))
    resource.acls.push(acl)
  }
  return { throttleTime: 0, errorCode: ErrorCode.NONE, resources: [...resources.values()] }
}

export async function deleteAcls(admin: NativeAdmin, filters: readonly AclFilter[]): Promise<DeleteAclResponse> {
  requireEntries('ACL filter', filters)
  for (const filter of filters) checkAcl(filter, { isFilter: true })
  const filterResponses: DeleteAclResponse['filterResponses'] = []
  // Send one request per filter, because identical filters would share one result key.
  for (const filter of filters) {
    const { values, errors } = await admin.deleteAcls([toAclFilter(filter)]).outcomes()
    const [result] = values.values()
    const [error] = errors.values()
    const failed = error ?? [...(result?.failed.values() ?? [])][0]
    if (failed !== undefined) throw protocolError(failed)
    const matchingAcls = (result?.deleted ?? []).map((acl) => ({ errorCode: ErrorCode.NONE, ...toEntry(acl) }))
    filterResponses.push({ errorCode: ErrorCode.NONE, matchingAcls })
  }
  return { throttleTime: 0, filterResponses }
}
