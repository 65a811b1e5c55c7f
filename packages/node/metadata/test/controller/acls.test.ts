import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TestController } from './support.ts'

test('ACLs that differ in one field are created and deleted each by itself, and once however often they are named', () => {
  const controller = new TestController()
  const acl = {
    resourceType: 2,
    resourceName: 't',
    resourcePatternType: 3,
    principal: 'User:a',
    host: '*',
    operation: 3,
    permissionType: 3
  }
  const other = {
    resourceType: 3,
    resourceName: 'u',
    resourcePatternType: 4,
    principal: 'User:b',
    host: '::1',
    operation: 4,
    permissionType: 2
  }
  const all = [acl, ...Object.entries(other).map(([field, value]) => ({ ...acl, [field]: value }))]
  for (const creations of [[acl, acl], all]) controller.call('createAcls', { creations })
  for (const [index, each] of all.entries()) {
    assert.equal(controller.image.acls.size, 8 - index)
    const filter = {
      ...each,
      resourceTypeFilter: each.resourceType,
      resourceNameFilter: each.resourceName,
      patternTypeFilter: each.resourcePatternType,
      principalFilter: each.principal,
      hostFilter: each.host
    }
    controller.call('deleteAcls', { filters: [filter, filter] })
  }
  assert.equal(controller.image.acls.size, 0)
})
