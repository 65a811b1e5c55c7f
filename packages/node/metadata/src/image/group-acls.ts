// What the nodes of a cluster share about the groups in ACLs: whether any node reads groups from tokens, whether all
// nodes enforce a group's ACL, and the field that carries a client's groups. docs/internals/security.md has the model.
import { tryParseJson } from '@odradek/base'
import { ExtensionTag, extensionField, readExtension, type UnknownTaggedField } from '@odradek/protocol'
import { GROUP_CLAIM_FEATURE, type Groups, isGroupDenial, isGroupPrincipal } from '@odradek/security'
import type { SupportedRange } from '../features.ts'
import type { MetadataImage } from './metadata-image.ts'

/** A node lists this feature and `GROUP_CLAIM_FEATURE` in its registration. They are never finalized. */
const ENFORCES_GROUPS = 'odradek.group.acls'
const VERSIONS: SupportedRange = { minVersion: 0, maxVersion: 1 }

export function groupFeatures(config: { readonly hasGroupsClaim: boolean }): [string, SupportedRange][] {
  return [ENFORCES_GROUPS, ...(config.hasGroupsClaim ? [GROUP_CLAIM_FEATURE] : [])].map((name) => [name, VERSIONS])
}

/** True if any registered node reads groups from tokens. */
export function hasGroupsClaim({ brokers, controllers }: MetadataImage): boolean {
  return [brokers, controllers].some((nodes) =>
    nodes.values().some(({ supportedFeatures }) => supportedFeatures.has(GROUP_CLAIM_FEATURE))
  )
}

/**
 * Why ACLs for these principals cannot be created now. A fenced broker counts, because it may return. A controller that
 * is not a voter does not, because most metadata versions cannot remove its registration.
 */
export function findGroupAclProblem(
  image: MetadataImage,
  { nodeId, voters }: { readonly nodeId: number; readonly voters: readonly { readonly id: number }[] },
  acls: readonly { readonly principal: string }[]
): string | undefined {
  const principal = acls.find((acl) => isGroupPrincipal(acl.principal))?.principal
  if (principal === undefined || !hasGroupsClaim(image)) return undefined
  const ignores = `would ignore an ACL for ${principal}, because it does not run Odradek 0.13 or later`

  const broker = image.brokers.values().find(({ supportedFeatures }) => !supportedFeatures.has(ENFORCES_GROUPS))
  if (broker !== undefined)
    return `Broker ${broker.id} ${ignores}. Upgrade it, or unregister it if it no longer exists.`

  for (const { id } of voters) {
    const controller = image.controllers.get(id)
    if (id === nodeId || controller?.supportedFeatures.has(ENFORCES_GROUPS)) continue
    if (controller !== undefined) return `Controller ${id} ${ignores}. Upgrade it.`
    const remedy = image.metadataVersion.registerControllerRecord === null ? 'Upgrade metadata.version' : 'Start it'
    return `Controller ${id} has not registered, so it may ignore an ACL for ${principal}. ${remedy}.`
  }
  return undefined
}

/** Why a broker with these features cannot join. One that ignores only ALLOW entries lets nobody in, so it can. */
export function findIgnoredDenial(
  image: MetadataImage,
  features: readonly { readonly name: string }[]
): string | undefined {
  if (features.some(({ name }) => name === ENFORCES_GROUPS) || !hasGroupsClaim(image)) return undefined
  const [denial] = image.acls.valuesWhere(isGroupDenial)
  if (denial === undefined) return undefined
  return (
    `The broker would ignore the DENY ACL for ${denial.principal}, because it does not run Odradek 0.13 or later. ` +
    'Upgrade it, or replace the DENY ACLs of groups with ACLs of their members.'
  )
}

/** The `unknownTaggedFields` of an envelope or a delegation token. No field means that the groups are unknown. */
export function encodeGroups(groups: Groups): UnknownTaggedField[] {
  return groups === 'unknown' ? [] : [extensionField(ExtensionTag.CLIENT_GROUPS, Buffer.from(JSON.stringify(groups)))]
}

export function decodeGroups(message: Parameters<typeof readExtension>[0]): Groups {
  const names = tryParseJson(readExtension(message, ExtensionTag.CLIENT_GROUPS)?.toString() ?? '')
  return Array.isArray(names) && names.every((name) => typeof name === 'string') ? names : 'unknown'
}
