// The settings of this node in the metadata. They apply as soon as they are known, because logs are loaded with them,
// and can change while the node runs. Code that reads `BrokerConfig` each time needs nothing else; other code
// subscribes to changes.
import { type BrokerConfig, usableDynamicConfigs } from '@odradek/config'
import {
  CONFIG_RESOURCE_BROKER,
  type MetadataDelta,
  type MetadataImage,
  type MetadataPublisher
} from '@odradek/metadata'
import type { Logger } from '@odradek/world'

/** True if a metadata delta changes this node's configs or the cluster-wide defaults. */
export function hasChangedConfigs(nodeId: number, { changedConfigs }: MetadataDelta): boolean {
  return changedConfigs
    .values()
    .some(({ type, name }) => type === CONFIG_RESOURCE_BROKER && (name === '' || name === String(nodeId)))
}

export function dynamicSettings(config: BrokerConfig): MetadataPublisher {
  const { nodeId } = config
  return {
    name: 'dynamic settings',
    onImage: (delta: MetadataDelta, image: MetadataImage) => {
      if (!hasChangedConfigs(nodeId, delta)) return
      const usable = (name: string) => usableDynamicConfigs(image.configs(CONFIG_RESOURCE_BROKER, name)).texts
      config.reconfigure({ perBroker: usable(String(nodeId)), clusterWide: usable('') })
    }
  }
}

/**
 * As in Apache Kafka, a new cluster stores its min.insync.replicas as a cluster-wide default, which overrides later
 * changes to the nodes' settings. That is a warning only if writes are less durable than the node's setting asks for.
 */
export function reportOverriddenMinIsr(config: BrokerConfig, logger: Pick<Logger, 'log'>): void {
  const name = 'min.insync.replicas'
  const effective = config.get(name)
  const configured = Number(config.staticTexts.get(name) ?? effective)
  if (configured === effective) return

  logger.log(
    configured > effective ? 'WARN' : 'INFO',
    'kafka.server.DynamicBrokerConfig',
    `This node's ${name}=${configured} has no effect, because the value ${effective} stored in the cluster overrides it. ` +
      `To change the cluster-wide default, run: odradek config set broker default ${name}=${configured}`
  )
}
