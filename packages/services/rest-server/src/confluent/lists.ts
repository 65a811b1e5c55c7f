// The v2 and v3 routes that describe the cluster, brokers, topics and partitions. Each caller sees what its ACLs allow.
import type { Node, TopicDescription, TopicPartitionInfo } from '@odradek/client'
import type { RoutePermission } from '@odradek/operations'
import { jsonResponse } from '../call.ts'
import { type ProxyCall, type ProxyRoute, readPartition, respondV2 } from './call.ts'
import { ProxyCode, ProxyError } from './errors.ts'

const TIMEOUT_MS = 15_000
const CLUSTER = '/v3/clusters/{cluster}'

const limits = ({ signal }: ProxyCall) => ({ signal, timeoutMs: TIMEOUT_MS })
const describeCluster = (call: ProxyCall) => call.principal.admin.describeCluster(limits(call))

async function describeTopics(call: ProxyCall, names: readonly string[]): Promise<TopicDescription[]> {
  const includeAuthorizedOperations =
    call.traits.hasConfluentFields && call.query.get('include_authorized_operations') === 'true'
  const options = { ...limits(call), includeAuthorizedOperations }
  const { values, errors } = await call.principal.admin.describeTopics(names, options).outcomes()
  for (const error of errors.values()) {
    if (!['UNKNOWN_TOPIC_OR_PARTITION', 'INVALID_TOPIC_EXCEPTION'].includes(error.code)) throw error
  }
  return names.flatMap((name) => values.get(name) ?? [])
}

/** Omits internal topics, as Confluent's proxy does. */
async function listTopics(call: ProxyCall): Promise<string[]> {
  return [...(await call.principal.admin.listTopics(limits(call))).keys()].sort()
}

async function findTopic(call: ProxyCall): Promise<TopicDescription> {
  const { topic, cluster } = call.params
  const found = (await describeTopics(call, [topic])).at(0)
  if (found !== undefined) return found
  const code = cluster === undefined ? ProxyCode.TOPIC_NOT_FOUND : ProxyCode.UNKNOWN_TOPIC_OR_PARTITION
  throw new ProxyError(code, `Topic ${topic} not found`, { confluent: ProxyCode.UNKNOWN_TOPIC_OR_PARTITION })
}

async function findPartition(call: ProxyCall): Promise<TopicPartitionInfo> {
  const number = readPartition(call)
  const found = (await findTopic(call)).partitions.find(({ partition }) => partition === number)
  if (found !== undefined) return found
  const code = call.params.cluster === undefined ? ProxyCode.PARTITION_NOT_FOUND : ProxyCode.NOT_FOUND
  throw new ProxyError(code, `Partition ${number} not found`)
}

// ---- v2

const partitionV2 = ({ partition, leader, replicas, isr }: TopicPartitionInfo) => ({
  partition,
  leader: leader?.id ?? -1,
  replicas: replicas.map(({ id }) => ({
    broker: id,
    leader: id === leader?.id,
    in_sync: isr.some((each) => each.id === id)
  }))
})

async function topicV2(call: ProxyCall): Promise<object> {
  const { name, partitions } = await findTopic(call)
  const [config] = (await call.principal.admin.describeConfigs([{ type: 'TOPIC', name }], limits(call))).values()
  const configs = Object.fromEntries([...config.entries.values()].map((entry) => [entry.name, entry.value]))
  return { name, configs, partitions: partitions.map(partitionV2) }
}

async function offsetsV2(call: ProxyCall): Promise<object> {
  const { partition } = await findPartition(call)
  const find = async (spec: 'earliest' | 'latest'): Promise<number> => {
    const listed = await call.principal.admin.listOffsets([{ topic: call.params.topic, partition, spec }], limits(call))
    return [...listed.values()][0].offset
  }
  return { beginning_offset: await find('earliest'), end_offset: await find('latest') }
}

const v2 = (path: string, permission: RoutePermission, find: (call: ProxyCall) => Promise<unknown>): ProxyRoute => ({
  method: 'GET',
  path,
  permission,
  handle: async (call) => respondV2(await find(call))
})

// ---- v3

/** Builds the resources of v3, which have links to each other. */
class Resources {
  readonly #id: string
  readonly #url: string
  readonly #hasConfluentFields: boolean

  constructor({ baseUrl, traits }: ProxyCall, clusterId: string) {
    this.#hasConfluentFields = traits.hasConfluentFields
    this.#id = clusterId
    this.#url = `${baseUrl}/v3/clusters/${clusterId}`
  }

  list(kind: string, path: string, data: readonly object[]): object {
    return { kind: `${kind}List`, metadata: { self: this.#url + path, next: null }, data }
  }

  cluster(controller: Node | undefined): object {
    return {
      ...this.#head('KafkaCluster', { path: '', name: '' }),
      controller: controller && this.#link(`/brokers/${controller.id}`),
      acls: this.#link('/acls'),
      brokers: this.#link('/brokers'),
      broker_configs: this.#link('/broker-configs'),
      consumer_groups: this.#link('/consumer-groups'),
      topics: this.#link('/topics'),
      partition_reassignments: this.#link('/topics/-/partitions/-/reassignment')
    }
  }

  broker({ id, host, port, rack }: Node): object {
    const path = `/brokers/${id}`
    return {
      ...this.#head('KafkaBroker', { path, name: `/broker=${id}` }),
      broker_id: id,
      host,
      port,
      rack: rack ?? (this.#hasConfluentFields ? null : undefined),
      configs: this.#link(`${path}/configs`),
      partition_replicas: this.#link(`${path}/partition-replicas`)
    }
  }

  topic({ name, isInternal, partitions, authorizedOperations = [] }: TopicDescription): object {
    const path = `/topics/${name}`
    return {
      ...this.#head('KafkaTopic', { path, name: `/topic=${name}` }),
      topic_name: name,
      is_internal: isInternal,
      replication_factor: partitions.at(0)?.replicas.length ?? 0,
      partitions_count: partitions.length,
      partitions: this.#link(`${path}/partitions`),
      configs: this.#link(`${path}/configs`),
      partition_reassignments: this.#link(`${path}/partitions/-/reassignment`),
      authorized_operations: this.#hasConfluentFields ? authorizedOperations : undefined
    }
  }

  partition(topic: string, { partition, leader }: TopicPartitionInfo): object {
    const path = `/topics/${topic}/partitions/${partition}`
    return {
      ...this.#head('KafkaPartition', { path, name: `/topic=${topic}/partition=${partition}` }),
      topic_name: topic,
      partition_id: partition,
      leader: leader && this.#link(`${path}/replicas/${leader.id}`),
      replicas: this.#link(`${path}/replicas`),
      reassignment: this.#link(`${path}/reassignment`)
    }
  }

  #head(kind: string, { path, name }: { path: string; name: string }): object {
    const metadata = { self: this.#url + path, resource_name: `crn:///kafka=${this.#id}${name}` }
    return { kind, metadata, cluster_id: this.#id }
  }

  #link(path: string): object {
    return { related: this.#url + path }
  }
}

type Cluster = Awaited<ReturnType<typeof describeCluster>>

const v3 = (
  path: string,
  permission: RoutePermission,
  find: (resources: Resources, call: ProxyCall, cluster: Cluster) => object | Promise<object>
): ProxyRoute => ({
  method: 'GET',
  path,
  permission,
  async handle(call) {
    const cluster = await describeCluster(call)
    const { clusterId } = cluster
    if ((call.params.cluster ?? clusterId) !== clusterId)
      throw new ProxyError(ProxyCode.NOT_FOUND, `Cluster ${call.params.cluster} not found: this is ${clusterId}`)
    return jsonResponse(200, await find(new Resources(call, clusterId), call, cluster))
  }
})

export const listRoutes: readonly ProxyRoute[] = [
  v2('/', 'none', async () => ({})),
  v2('/brokers', 'none', async (call) => ({ brokers: (await describeCluster(call)).nodes.map(({ id }) => id) })),
  v2('/topics', 'broker: filtered', listTopics),
  v2('/topics/{topic}', 'broker: DescribeConfigs topic', topicV2),
  v2('/topics/{topic}/partitions', 'broker: Describe topic', async (call) =>
    (await findTopic(call)).partitions.map(partitionV2)
  ),
  v2('/topics/{topic}/partitions/{partition}', 'broker: Describe topic', async (call) =>
    partitionV2(await findPartition(call))
  ),
  v2('/topics/{topic}/partitions/{partition}/offsets', 'broker: Describe topic', offsetsV2),

  v3('/v3/clusters', 'none', (resources, { baseUrl }, { controller }) => ({
    kind: 'KafkaClusterList',
    metadata: { self: `${baseUrl}/v3/clusters`, next: null },
    data: [resources.cluster(controller)]
  })),
  v3(CLUSTER, 'none', (resources, _, { controller }) => resources.cluster(controller)),
  v3(`${CLUSTER}/brokers`, 'none', (resources, _, { nodes }) => {
    const data = nodes.map((node) => resources.broker(node))
    return resources.list('KafkaBroker', '/brokers', data)
  }),
  v3(`${CLUSTER}/brokers/{broker}`, 'none', (resources, { params }, { nodes }) => {
    const node = nodes.find(({ id }) => String(id) === params.broker)
    if (node === undefined) throw new ProxyError(ProxyCode.NOT_FOUND, `Broker ${params.broker} not found`)
    return resources.broker(node)
  }),
  v3(`${CLUSTER}/topics`, 'broker: filtered', async (resources, call) => {
    const data = (await describeTopics(call, await listTopics(call))).map((topic) => resources.topic(topic))
    return resources.list('KafkaTopic', '/topics', data)
  }),
  v3(`${CLUSTER}/topics/{topic}`, 'broker: Describe topic', async (resources, call) =>
    resources.topic(await findTopic(call))
  ),
  v3(`${CLUSTER}/topics/{topic}/partitions`, 'broker: Describe topic', async (resources, call) => {
    const { name, partitions } = await findTopic(call)
    const data = partitions.map((each) => resources.partition(name, each))
    return resources.list('KafkaPartition', `/topics/${name}/partitions`, data)
  }),
  v3(`${CLUSTER}/topics/{topic}/partitions/{partition}`, 'broker: Describe topic', async (resources, call) =>
    resources.partition(call.params.topic, await findPartition(call))
  )
]
