// The settings for the delivery of records to a share group: the group's own, or those of the broker.

import { resolveGroupConfig } from '@odradek/config'
import { CONFIG_RESOURCE_GROUP } from '@odradek/metadata'
import type { ClusterView } from '../cluster/cluster-view.ts'

export interface ShareSettings {
  readonly lockDurationMs: number
  readonly deliveriesMax: number
  readonly recordsMax: number
  /** The start position of a group in a new partition: `earliest`, `latest` or `by_duration:PT…`. */
  readonly autoOffsetReset: string
  readonly isCommitted: boolean
  /** The same two for Odradek's workers, whose defaults skip no record, and deliver no aborted one. */
  readonly ofWorkers: { readonly autoOffsetReset: string; readonly isCommitted: boolean }
  readonly canRenew: boolean
  readonly hasDeadLetterTopic: boolean
}

export function shareSettings(
  { config, image }: Pick<ClusterView, 'config' | 'image'>,
  groupId: string
): ShareSettings {
  const own = image.configs(CONFIG_RESOURCE_GROUP, groupId)
  const autoOffsetReset = resolveGroupConfig(config, own, 'share.auto.offset.reset')
  const isCommitted = resolveGroupConfig(config, own, 'share.isolation.level') === 'read_committed'
  return {
    lockDurationMs: resolveGroupConfig(config, own, 'share.record.lock.duration.ms'),
    deliveriesMax: resolveGroupConfig(config, own, 'share.delivery.count.limit'),
    recordsMax: resolveGroupConfig(config, own, 'share.partition.max.record.locks'),
    autoOffsetReset,
    isCommitted,
    ofWorkers: {
      autoOffsetReset: own.get('share.auto.offset.reset') === undefined ? 'earliest' : autoOffsetReset,
      isCommitted: own.get('share.isolation.level') === undefined || isCommitted
    },
    canRenew: resolveGroupConfig(config, own, 'share.renew.acknowledge.enable'),
    hasDeadLetterTopic: resolveGroupConfig(config, own, 'errors.deadletterqueue.topic.name') !== ''
  }
}

/** Returns a function for the current settings, which parses them only after a change: each fetch asks many times. */
export function followShareSettings(
  cluster: Pick<ClusterView, 'config' | 'image'>,
  groupId: string
): () => ShareSettings {
  let { config, image } = cluster
  let settings = shareSettings(cluster, groupId)

  return () => {
    if (config !== cluster.config || image !== cluster.image) {
      config = cluster.config
      image = cluster.image
      settings = shareSettings(cluster, groupId)
    }
    return settings
  }
}
