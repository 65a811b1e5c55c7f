// Finds the ACLs that match a filter. A filter with a resource name or a principal visits only the entries of that name
// or principal, whichever are fewer. Other filters visit all entries.
import { PatternType } from '@odradek/protocol'
import { type AclFilter, aclMatches, WILDCARD } from '@odradek/security'
import type { PersistentIndex } from '../collections/persistent-index.ts'
import type { AccessControlEntry, MetadataImage } from './metadata-image.ts'

/** A lookup of every prefix is quadratic in the length of the name, so a longer name is compared with all entries. */
const PREFIX_LOOKUPS_MAX = 255

interface Lookup {
  readonly index: PersistentIndex
  readonly groups: readonly string[]
  readonly count: number
}

export function findAcls(image: MetadataImage, filter: AclFilter): AccessControlEntry[] {
  const lookup = cheapestLookup(image, filter)
  if (lookup === undefined) return image.acls.valuesWhere((entry) => aclMatches(filter, entry))
  if (lookup.count === 0) return []
  return lookup.groups
    .flatMap((group) => lookup.index.keys(group))
    .map((id) => image.acls.get(id) as AccessControlEntry)
    .filter((entry) => aclMatches(filter, entry))
}

/**
 * Like `findAcls`, for a request with many filters. Those without a name or principal share one pass over the entries,
 * which groups them by host or by their remaining fields.
 */
export function createAclSearch(image: MetadataImage): (filter: AclFilter) => AccessControlEntry[] {
  let byHost: Map<string, AccessControlEntry[]> | undefined
  let byKind: AccessControlEntry[][] | undefined
  return (filter) => {
    if (cheapestLookup(image, filter) !== undefined) return findAcls(image, filter)
    const { hostFilter } = filter
    if (hostFilter !== null && hostFilter !== WILDCARD) {
      byHost ??= Map.groupBy(image.acls.values(), ({ host }) => host)
      return (byHost.get(hostFilter) ?? []).filter((entry) => aclMatches(filter, entry))
    }
    byKind ??= [...Map.groupBy(image.acls.values(), packKind).values()]
    const kindFilter = { ...filter, resourceNameFilter: null }
    return byKind
      .filter(([first]) => aclMatches(kindFilter, first))
      .flatMap((entries) => entries.filter((entry) => aclMatches(filter, entry)))
  }
}

/** Equal for entries that differ only in their name, their principal, or a host that is not the wildcard. */
function packKind({ resourceType, patternType, operation, permissionType, host }: AccessControlEntry): number {
  return [resourceType, patternType, operation, permissionType].reduce(
    (kind, field) => kind * 256 + (field & 0xff),
    Number(host === WILDCARD)
  )
}

/** The number of entries that `findAcls` visits. */
export function countAclCandidates(image: MetadataImage, filter: AclFilter): number {
  return cheapestLookup(image, filter)?.count ?? image.acls.size
}

function cheapestLookup(image: MetadataImage, filter: AclFilter): Lookup | undefined {
  const { principalFilter: principal } = filter
  const names = candidateNames(filter)
  const byName = names && createLookup(image.aclsByName, names)
  if (principal === null) return byName
  const byPrincipal = createLookup(image.aclsByPrincipal, [principal])
  return byName !== undefined && byName.count < byPrincipal.count ? byName : byPrincipal
}

function createLookup(index: PersistentIndex, groups: readonly string[]): Lookup {
  return { index, groups, count: groups.reduce((sum, group) => sum + index.count(group), 0) }
}

/** The resource names that a matching entry may have; undefined for any name. */
function candidateNames({ resourceNameFilter: name, patternTypeFilter }: AclFilter): string[] | undefined {
  if (name === null) return undefined
  if (patternTypeFilter !== PatternType.MATCH) return [name]
  if (name.length > PREFIX_LOOKUPS_MAX) return undefined
  const prefixes = Array.from({ length: name.length + 1 }, (_, length) => name.slice(0, length))
  return [...new Set([...prefixes, WILDCARD])]
}
