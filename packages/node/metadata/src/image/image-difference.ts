// The delta between two images without the records in between: for a new publisher, after a snapshot of the leader, or
// after the log was read again. Publishers get it like any other change. Parts that the images share are not visited.
import { isDeepStrictEqual } from 'node:util'
import type { PersistentKey, PersistentMap } from '../collections/persistent-map.ts'
import { MetadataDelta } from './metadata-delta.ts'
import { type ConfigResource, MetadataImage, type TopicImage } from './metadata-image.ts'
import { isSamePartition } from './partition-registration.ts'

export function deltaBetween(base: MetadataImage, image: MetadataImage): MetadataDelta {
  const delta = new MetadataDelta(base, image)
  for (const id of image.topicsById.changedKeys(base.topicsById))
    compareTopic(delta, base.topicsById.get(id), image.topicsById.get(id))
  for (const key of differentKeys(base.configResources, image.configResources)) {
    const { type, name } = (image.configResources.get(key) ?? base.configResources.get(key)) as ConfigResource
    delta.changedConfigs.set(key, { type, name })
  }

  const compare = <K extends PersistentKey>(
    changed: Set<K>,
    part: (of: MetadataImage) => PersistentMap<K, unknown>
  ) => {
    for (const key of differentKeys(part(base), part(image))) changed.add(key)
  }
  compare(delta.changedFeatures, ({ featureLevels }) => featureLevels)
  compare(delta.changedBrokers, ({ brokers }) => brokers)
  compare(delta.changedControllers, ({ controllers }) => controllers)
  compare(delta.changedClientQuotas, ({ clientQuotas }) => clientQuotas)
  compare(delta.changedAcls, ({ acls }) => acls)
  compare(delta.changedScramCredentials, ({ scramCredentials }) => scramCredentials)
  compare(delta.changedDelegationTokens, ({ delegationTokens }) => delegationTokens)
  return delta
}

/** The delta from an empty image, which a new publisher receives first. */
export function deltaFromEmpty(image: MetadataImage): MetadataDelta {
  return deltaBetween(MetadataImage.EMPTY, image)
}

function differentKeys<K extends PersistentKey, V>(before: PersistentMap<K, V>, after: PersistentMap<K, V>): K[] {
  return after.changedKeys(before, hasSameContent)
}

/** Compares flat values such as ACLs directly, because the general comparison is several times slower. */
function hasSameContent(a: unknown, b: unknown): boolean {
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return a === b
  const [left, right] = [a, b] as Record<string, unknown>[]
  for (const name in left) {
    if (left[name] !== right[name] && !isDeepStrictEqual(left[name], right[name])) return false
  }
  return Object.keys(a).length === Object.keys(b).length
}

function compareTopic(delta: MetadataDelta, before: TopicImage | undefined, after: TopicImage | undefined): void {
  if (after === undefined) {
    if (before !== undefined) delta.deletedTopics.set(before.id, before)
    return
  }
  const changedPartitions = new Set<number>()
  after.partitions.forEach((partition, index) => {
    const old = before?.partitions.get(index)
    if (old === undefined || !isSamePartition(old, partition)) changedPartitions.add(index)
  })
  if (before === undefined || changedPartitions.size > 0)
    delta.changedTopics.set(after.id, { id: after.id, name: after.name, before, changedPartitions })
}
