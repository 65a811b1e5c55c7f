// Renders the metadata as Kafka 3 znodes. Any ZooKeeper client can read them, so they contain no secrets.

import { formatAddress } from '@odradek/base'
import { baseName, brokerConfigDefinitions } from '@odradek/config'
import {
  type BrokerRegistration,
  CONFIG_RESOURCE_BROKER,
  CONFIG_RESOURCE_TOPIC,
  type MetadataImage,
  type TopicImage
} from '@odradek/metadata'
import { isTopicRecord, SecurityProtocol } from '@odradek/protocol'

/** The children of these znodes mirror the metadata. */
export const MIRRORED_PATHS: readonly string[] = ['/config/topics', '/config/brokers', '/brokers/topics']
/** Old tools expect these znodes to exist. */
export const EMPTY_PATHS: readonly string[] = [
  '/admin/delete_topics',
  '/brokers/seqid',
  '/config/changes',
  '/config/clients',
  '/config/ips',
  '/config/users',
  '/consumers',
  '/isr_change_notification',
  '/log_dir_event_notification'
]

/** Znode contents by path, parents before their children. */
export type Znodes = ReadonlyMap<string, string>

/** A child of one of the mirrored znodes, with its whole subtree. */
export interface Branch {
  /** The immutable part of the image from which the znodes are derived. */
  readonly source: object
  readonly znodes: () => Znodes
}

export function buildBranches(image: MetadataImage, controllerEpoch: number): Map<string, Branch> {
  const branches = new Map<string, Branch>()
  const addConfig = (
    path: string,
    source: ReadonlyMap<string, string>,
    isShown = (_: string): boolean => true
  ): void => {
    const config = () => Object.fromEntries([...source].filter(([name]) => isShown(name)))
    branches.set(path, { source, znodes: () => new Map([[path, JSON.stringify({ version: 1, config: config() })]]) })
  }
  for (const topic of image.topics()) {
    const path = `/brokers/topics/${topic.name}`
    addConfig(
      `/config/topics/${topic.name}`,
      image.configs(CONFIG_RESOURCE_TOPIC, topic.name),
      (name) => !isTopicRecord(name)
    )
    branches.set(path, { source: topic, znodes: () => topicZnodes(path, topic, controllerEpoch) })
  }
  for (const { type, name, values } of image.configResources.values()) {
    if (type === CONFIG_RESOURCE_BROKER) addConfig(`/config/brokers/${name || '<default>'}`, values, isPublic)
  }
  return branches
}

/** A setting without a definition may be a plug-in's secret. */
function isPublic(name: string): boolean {
  const definition = brokerConfigDefinitions.get(baseName(name))
  return definition !== undefined && !definition.sensitive
}

function topicZnodes(path: string, topic: TopicImage, controllerEpoch: number): Znodes {
  const partitions = [...topic.partitions.entries()]
  const byPartition = (field: 'replicas' | 'addingReplicas' | 'removingReplicas') =>
    Object.fromEntries(
      partitions.filter(([, state]) => state[field].length > 0).map(([index, state]) => [index, state[field]])
    )
  const assignment = {
    partitions: byPartition('replicas'),
    topic_id: topic.id,
    adding_replicas: byPartition('addingReplicas'),
    removing_replicas: byPartition('removingReplicas'),
    version: 3
  }
  const znodes = new Map([[path, JSON.stringify(assignment)]]).set(`${path}/partitions`, '')
  for (const [index, { leader, leaderEpoch, isr }] of partitions) {
    const state = { controller_epoch: controllerEpoch, leader, version: 1, leader_epoch: leaderEpoch, isr }
    znodes.set(`${path}/partitions/${index}`, '').set(`${path}/partitions/${index}/state`, JSON.stringify(state))
  }
  return znodes
}

export function brokerText({ listeners, rack }: BrokerRegistration, startedMs: number): string {
  const endpoints = [...listeners.values()]
  const protocolName = (id: number) => Object.entries(SecurityProtocol).find(([, value]) => value === id)?.[0]
  const plain = endpoints.find(({ securityProtocol }) => securityProtocol === SecurityProtocol.PLAINTEXT)
  return JSON.stringify({
    features: {},
    listener_security_protocol_map: Object.fromEntries(
      endpoints.map((one) => [one.name, protocolName(one.securityProtocol)])
    ),
    endpoints: endpoints.map((endpoint) => `${endpoint.name}://${formatAddress(endpoint)}`),
    rack: rack ?? undefined,
    jmx_port: -1,
    port: plain?.port ?? -1,
    host: plain?.host ?? null,
    version: 5,
    timestamp: String(startedMs)
  })
}

export function controllerText({ nodeId, electedMs }: { nodeId: number; electedMs: number }): string {
  return JSON.stringify({ version: 2, brokerid: nodeId, timestamp: String(electedMs), kraftControllerEpoch: -1 })
}
