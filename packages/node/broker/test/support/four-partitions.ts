// Two topics of two partitions each, for parts that keep state by partition. With one, a wrong key would pass.
import assert from 'node:assert/strict'
import { Partition } from '../../src/replica/partition.ts'
import { idFor, type Placement, partitionRecord, topicRecord, VirtualNode } from './virtual-node.ts'

export const ALL = ['events', 'others'].flatMap((topic) =>
  [0, 1].map((partition) => ({ topic, topicId: idFor(topic), partition }))
)
export const isFirst = (topic: string, partition: number): boolean => topic.startsWith('events') && partition === 0
export const FIRST = 'events-0'

/** The names of the partitions for which `isTrue` holds. */
export const namesWhere = <T extends { topic: string; partition: number }>(
  all: readonly T[],
  isTrue: (one: T, at: number) => boolean
): string[] => all.filter(isTrue).map(({ topic, partition }) => `${topic}-${partition}`)

export async function openAll(placement: Placement = {}) {
  const node = await VirtualNode.open({ 'log.dirs': '/data,/second' })
  node.publish(
    topicRecord('others'),
    ...ALL.map(({ topicId, partition }) => partitionRecord({ ...placement, topicId, partitionId: partition }))
  )
  for (const one of ALL) {
    const state = node.image.partition(one.topic, one.partition) ?? assert.fail()
    node.replicas.add(
      new Partition({ ...one, log: await node.createLog(one), state, minInsyncReplicas: 1, host: node.host })
    )
  }
  return { node, world: node.world, partitions: [...node.replicas.partitions()] }
}
