// Derives human-readable events for the controller's decisions from the difference between two images.
import { counted } from '@odradek/base'
import type { MetadataDelta } from '../image/metadata-delta.ts'
import type { MetadataImage } from '../image/metadata-image.ts'
import { brokerEvents } from './broker-events.ts'
import { type ClusterEvent, info } from './cluster-event.ts'
import { LOSSLESS_RECOVERY } from './notes.ts'
import { partitionEvents } from './partition-events.ts'
import { settingEvents } from './setting-events.ts'

/** Causes come before their effects. */
export function deltaEvents(delta: MetadataDelta, image: MetadataImage): ClusterEvent[] {
  return [
    ...delta.notes.filter(({ type }) => type !== LOSSLESS_RECOVERY),
    ...[...delta.changedBrokers].flatMap((id) =>
      brokerEvents(id, delta.base.brokers.get(id), image.brokers.get(id), delta)
    ),
    ...topicEvents(delta, image),
    ...partitionEvents(delta, image),
    ...settingEvents(delta, image)
  ]
}

function* topicEvents(delta: MetadataDelta, image: MetadataImage): Iterable<ClusterEvent> {
  for (const { name, id, partitions } of delta.deletedTopics.values())
    yield info('topic-deleted', `Topic ${name} (${id}) was deleted with its ${counted(partitions.size, 'partition')}`)
  for (const { name, id, before } of delta.changedTopics.values()) {
    const partitions = image.topicById(id)?.partitions
    if (partitions === undefined || partitions.size === before?.partitions.size) continue
    const replicas = counted(partitions.get(0)?.replicas.length ?? 0, 'replica')
    yield before === undefined
      ? info(
          'topic-created',
          `Topic ${name} (${id}) was created with ${counted(partitions.size, 'partition')} of ${replicas}`
        )
      : info('partitions-added', `Topic ${name} grew from ${before.partitions.size} to ${partitions.size} partitions`)
  }
}
