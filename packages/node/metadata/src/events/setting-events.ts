// Describes changes to configs, features, ACLs, quotas and credentials as human-readable events, without secrets.
import { brokerConfigDefinitions } from '@odradek/config'
import {
  AclOperation,
  AclPermissionType,
  ConfigResourceType,
  isTopicRecord,
  PatternType,
  ResourceType
} from '@odradek/protocol'
import type { MetadataDelta } from '../image/metadata-delta.ts'
import { type AccessControlEntry, CONFIG_RESOURCE_BROKER, type MetadataImage } from '../image/metadata-image.ts'
import { abbreviateNames, type ClusterEvent, info } from './cluster-event.ts'

const TEXT_LENGTH_MAX = 200

const shortened = (text: string): string =>
  text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}…` : text

function enumName(values: Readonly<Record<string, number>>, value: number): string {
  for (const name in values) {
    if (values[name] === value) return name
  }
  return String(value)
}

export function* settingEvents(delta: MetadataDelta, image: MetadataImage): Iterable<ClusterEvent> {
  const { base } = delta
  const deleted = new Set(Array.from(delta.deletedTopics.values(), ({ name }) => name))
  for (const { type, name } of delta.changedConfigs.values()) {
    if (type === ConfigResourceType.TOPIC && deleted.has(name) && image.topic(name) === undefined) continue
    const changes = differences(base.configs(type, name), image.configs(type, name), type === CONFIG_RESOURCE_BROKER)
    const resource =
      name === '' ? 'all brokers' : `${enumName(ConfigResourceType, type).toLowerCase()} ${shortened(name)}`
    if (changes.length > 0) yield info('config-changed', `Settings of ${resource}: ${abbreviateNames(changes)}`)
  }
  for (const name of delta.changedFeatures) {
    const levels = `${base.featureLevels.get(name) ?? 0} to ${image.featureLevels.get(name) ?? 0}`
    yield info('feature-changed', `Feature ${name} changed from level ${levels}`)
  }
  for (const id of delta.changedAcls) {
    const added = image.acls.get(id)
    const removed = base.acls.get(id)
    if (added !== undefined) yield info('acl-created', `ACL created: ${aclText(added)}`)
    else if (removed !== undefined) yield info('acl-deleted', `ACL deleted: ${aclText(removed)}`)
  }
  for (const key of delta.changedClientQuotas) {
    const before = base.clientQuotas.get(key)
    const after = image.clientQuotas.get(key)
    const entity = Array.from((after ?? before)?.entity ?? [], ([type, name]) => `${type} ${name ?? '<default>'}`)
    const changes = differences(before?.quotas ?? new Map(), after?.quotas ?? new Map(), false)
    if (changes.length > 0)
      yield info('quota-changed', `Quotas of ${shortened(entity.join(', '))}: ${abbreviateNames(changes)}`)
  }
  for (const key of delta.changedScramCredentials) {
    const credential = image.scramCredentials.get(key)
    const user = (credential ?? base.scramCredentials.get(key))?.user ?? ''
    yield info('password-changed', `A password of user ${shortened(user)} was ${credential ? 'set' : 'deleted'}`)
  }
  for (const id of delta.changedDelegationTokens) {
    const what = !image.delegationTokens.has(id) ? 'removed' : base.delegationTokens.has(id) ? 'changed' : 'created'
    yield info('token-changed', `Delegation token ${id} was ${what}`)
  }
}

function differences<T>(before: ReadonlyMap<string, T>, after: ReadonlyMap<string, T>, hasSecrets: boolean): string[] {
  return [...new Set([...before.keys(), ...after.keys()])]
    .filter((name) => !isTopicRecord(name))
    .filter((name) => before.get(name) !== after.get(name))
    .map((name) => {
      // Names with a listener's prefix are unknown here, and count as secrets.
      const isSecret = hasSecrets && brokerConfigDefinitions.get(name)?.sensitive !== false
      const text = (value: T | undefined) => (isSecret ? '[hidden]' : shortened(String(value)))
      const earlier = before.has(name) && !isSecret ? ` (was ${text(before.get(name))})` : ''
      return `${shortened(name)}${after.has(name) ? `=${text(after.get(name))}` : ' removed'}${earlier}`
    })
}

function aclText(acl: AccessControlEntry): string {
  const rule = `${enumName(AclPermissionType, acl.permissionType)} ${shortened(acl.principal)} ${enumName(AclOperation, acl.operation)}`
  const resource = `${enumName(PatternType, acl.patternType)} ${enumName(ResourceType, acl.resourceType)} ${shortened(acl.resourceName)}`
  return `${rule} on ${resource} from host ${shortened(acl.host)}`
}
