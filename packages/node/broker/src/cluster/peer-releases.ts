// Stops a node from running beside a release that it cannot be mixed with. Only the response of a running broker is
// evidence, so a cluster starts after it was stopped for its upgrade, although its old registrations remain.
import { OdradekError } from '@odradek/base'
import { CONFIG_RESOURCE_BROKER } from '@odradek/metadata'
import { machineId } from '@odradek/placement'
import {
  ClusterMetric,
  DescribeConfigsRequest,
  DescribeConfigsResponse,
  describeTooOldNode,
  type ExtensionsReport,
  ExtensionTag,
  extensionField,
  isTooOldToMix,
  METRIC_ENTRY_PREFIX
} from '@odradek/protocol'
import { BrokerPeers } from './broker-peers.ts'
import type { ClusterView } from './cluster-view.ts'
import { nodeClientId } from './node-client-id.ts'

/** Short, because startup waits this long for a broker that has died and is not fenced yet. */
const TIMEOUT_MS = 1000

/** Rejects with UNSUPPORTED_VERSION. On a node with several cores, only the first broker asks. */
export async function checkPeerReleases(cluster: ClusterView): Promise<void> {
  const { config, image, nodeId } = cluster
  if (!config.isBroker || nodeId !== machineId(nodeId)) return

  const peers = new BrokerPeers(cluster, nodeClientId(nodeId, 'releases'))
  const ids = Array.from(image.brokers.values(), ({ id }) => id).filter((id) => id === machineId(id) && id !== nodeId)
  try {
    const nodes = await Promise.all(ids.map(async (id) => ({ id, version: await askForVersion(peers, id) })))
    const old = nodes.find(({ version }) => isTooOldToMix(version))
    if (old !== undefined) throw new OdradekError('UNSUPPORTED_VERSION', describeTooOldNode(old))
  } finally {
    peers.close()
  }
}

/** Empty for Apache Kafka, and for a broker that is down or rejects the request. */
async function askForVersion(peers: BrokerPeers, id: number): Promise<string> {
  const configurationKeys = [METRIC_ENTRY_PREFIX + ClusterMetric.EXTENSIONS]
  const request = {
    resources: [{ resourceType: CONFIG_RESOURCE_BROKER, resourceName: String(id), configurationKeys }],
    unknownTaggedFields: [extensionField(ExtensionTag.SETTINGS_FOR_NODE)]
  }
  const response = await peers
    .get(id)
    ?.request(DescribeConfigsRequest, DescribeConfigsResponse, request, { timeoutMs: TIMEOUT_MS })
    .catch(() => undefined)

  const text = response?.results.at(0)?.configs.at(0)?.value
  return text ? (JSON.parse(text) as ExtensionsReport).version : ''
}
