// Logs topic changes that put data at risk. Odradek's controller rejects such changes, but Apache Kafka's controller
// accepts them.
import { holdsBrokerState } from '@odradek/base'
import { type BrokerConfig, hasRemoteStorage, unsafeTopicConfigs } from '@odradek/config'
import { CONFIG_RESOURCE_TOPIC, isTiered, type MetadataDelta, type MetadataImage } from '@odradek/metadata'
import type { Logger } from '@odradek/world'
import type { ReplicaManager } from '../replica/replica-manager.ts'

export function reportUnsafeTopics(
  broker: { readonly config: BrokerConfig; readonly replicas: ReplicaManager; readonly logger: Logger },
  delta: MetadataDelta,
  image: MetadataImage
): void {
  const log = (level: 'WARN' | 'ERROR', message: string): void =>
    broker.logger.log(level, 'kafka.server.metadata.BrokerMetadataPublisher', message)
  for (const { name } of delta.deletedTopics.values()) {
    if (holdsBrokerState(name)) log('ERROR', `${name} was deleted, and the state that its coordinators kept is lost`)
  }
  for (const { id, name, before } of delta.changedTopics.values()) {
    if (before === undefined || !holdsBrokerState(name)) continue
    const count = image.topicById(id)?.partitions.size ?? 0
    if (count <= before.partitions.size) continue
    log(
      'ERROR',
      `${name} has grown from ${before.partitions.size} to ${count} partitions. This broker keeps the old number until it restarts, and then cannot find ` +
        'most of the state in that topic: end all transactions, note the offsets of all groups, restart all brokers, and set the offsets again'
    )
  }
  for (const { type, name } of delta.changedConfigs.values()) {
    if (type !== CONFIG_RESOURCE_TOPIC) continue
    const unsafe = unsafeTopicConfigs(broker.config, name, image.configs(type, name))
    if (unsafe.length > 0)
      log('WARN', `This broker ignores ${unsafe.join(', ')} of ${name}, which would lose its state; remove the setting`)
    if (isTiered(image, name) && !hasRemoteStorage(broker.config) && broker.replicas.topic(name) !== undefined)
      log(
        'ERROR',
        `${name} now has tiered storage, and this broker has no remote store. It keeps all its records locally, and will refuse to start with them: ` +
          'give it the remote.log.storage.* settings of the other brokers'
      )
  }
}
