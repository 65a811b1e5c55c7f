// The partition of a key follows from its bytes. An internal topic without a key serde has JSON, and `"a"` is in
// another partition than `a`. Its records are therefore partitioned with the serde of the topics that it is joined
// with, or matching records would be in different tasks.

import { murmur2, toPositive } from '@odradek/base'
import type { Serializer } from '@odradek/client'
import { Windowed } from '../dsl/windows.ts'
import type { DefaultSerdes } from '../serdes/serde-source.ts'
import { resolveSerde, toBytes } from '../serdes/serde-source.ts'
import { isWindowedSerde } from '../serdes/windowed.ts'
import type { TopologyBuilder } from './topology-builder.ts'

/**
 * The serde that partitions the keys of `topic`, which has no prefix. undefined when the program has chosen the topic's
 * serde.
 */
export function partitioningSerde(
  topology: TopologyBuilder,
  topic: string,
  defaults: DefaultSerdes
): Serializer<unknown> | undefined {
  const sources = [...topology.nodes.values()].filter((node) => node.kind === 'source')
  const own = sources.find(({ topics }) => topics.includes(topic))
  if (defaults.key !== undefined || own?.key !== undefined || !topology.internalTopics.has(topic)) return undefined
  const joined = topology.copartitionedTopics().find((topics) => topics.has(topic))
  const partner = sources.find(({ key, topics }) => key !== undefined && topics.some((name) => joined?.has(name)))
  const serde = resolveSerde(partner?.key, defaults, 'key')
  if (partner === undefined || isWindowedSerde(serde)) return serde
  // A windowed table is in the partitions of the keys that it was aggregated from.
  return { serialize: (key, name) => serde.serialize(key instanceof Windowed ? key.key : key, name) }
}

/** The partition is this number modulo the partition count. All windows of a key belong to the partition of the key. */
export function hashKey<K>(key: K, serde: Serializer<K>, topic: string): number {
  return toPositive(
    murmur2(isWindowedSerde(serde) ? serde.baseKey(key as Windowed, topic) : toBytes(serde, key, topic))
  )
}
