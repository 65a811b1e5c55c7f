// What the parts of a broker know about their node and its cluster. This file imports nothing of the broker.
import type { BrokerConfig } from '@odradek/config'
import type { MetadataDelta, MetadataImage } from '@odradek/metadata'
import type { ClientSecurity } from '@odradek/transport'
import type { World } from '@odradek/world'

export interface ClusterView {
  readonly world: World
  readonly config: BrokerConfig
  readonly nodeId: number
  /** The newest metadata that this broker has applied. Read it at each use. */
  readonly image: MetadataImage
  /** Each is called after `image` has changed. */
  readonly imageListeners?: Set<(delta: MetadataDelta) => void>
  /** How brokers authenticate to each other; undefined without authentication. */
  readonly peerSecurity: ClientSecurity | undefined
}
