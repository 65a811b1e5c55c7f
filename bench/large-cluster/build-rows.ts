// The rows that fill the cluster. They always run.
import { type Cluster, LOCAL, PARTITIONS_PER_TOPIC, retry } from './cluster.ts'
import { CREDENTIAL, chunks, type Request, range } from './connection.ts'
import { type Row, row } from './row.ts'
import { StandIn } from './stand-in.ts'

/** Permission to read a topic. */
export const readAcl = (resourceName: string, user: string) => ({
  resourceType: 2,
  resourceName,
  resourcePatternType: 3,
  principal: `User:${user}`,
  host: '*',
  operation: 3,
  permissionType: 3
})

async function registerBrokers({ size, ports, standIns, resources, controller }: Cluster): Promise<void> {
  for (const index of range(size.brokers - 1)) {
    standIns.push(resources.use(new StandIn({ id: 102 + index, nodePort: ports.broker })))
    await standIns[index].register(controller)
  }
}

/** Three stand-ins in different racks. */
export function placeReplicas(
  { standIns }: Cluster,
  { topic, partition }: { topic: number; partition: number }
): StandIn[] {
  const [first, step] = [topic * PARTITIONS_PER_TOPIC + partition, 1 + 3 * (topic % (standIns.length / 3))]
  return range(3).map((index) => standIns[(first + index * step) % standIns.length])
}

async function create({ broker, topicIds }: Cluster, topics: Request<'CreateTopics'>['topics']): Promise<void> {
  const placed = topics?.map((topic) => ({ ...topic, numPartitions: -1, replicationFactor: -1 }))
  const response = await broker.call('CreateTopics', 7, { topics: placed, timeoutMs: 120_000 })
  for (const { name, topicId } of response.topics) topicIds.set(name, topicId)
}

async function createTopics(cluster: Cluster): Promise<void> {
  const topics = cluster.topics.map((name, topic) => ({
    name,
    assignments: range(PARTITIONS_PER_TOPIC).map((partition) => {
      const holders = placeReplicas(cluster, { topic, partition })
      for (const { replicas } of holders) replicas.set(name, [...(replicas.get(name) ?? []), partition])
      return { partitionIndex: partition, brokerIds: holders.map(({ id }) => id) }
    })
  }))
  for (const part of chunks(topics, 100)) await create(cluster, part)
}

async function createLocalTopic(cluster: Cluster): Promise<void> {
  // No compared row uses these logs, and Apache Kafka takes minutes to create them.
  if (cluster.kind === 'apache') return
  const indexes = range(cluster.size.localPartitions)
  await create(cluster, [
    { name: LOCAL, assignments: indexes.map((partitionIndex) => ({ partitionIndex, brokerIds: [1] })) }
  ])
  const topics = [{ name: LOCAL, partitions: indexes.map((partitionIndex) => ({ partitionIndex, timestamp: -1 })) }]
  await retry(() => cluster.broker.call('ListOffsets', 7, { replicaId: -1, topics }))
}

async function createAcls({ size, topics, broker }: Cluster): Promise<void> {
  const acls = range(size.acls).map((index) => readAcl(topics[index % topics.length], `user-${Math.floor(index / 5)}`))
  for (const creations of chunks(acls, 1000)) await broker.call('CreateAcls', 3, { creations })
}

async function createUsers({ size, broker }: Cluster): Promise<void> {
  const users = range(size.users).map((index) => ({ name: `user-${index}`, ...CREDENTIAL }))
  for (const upsertions of chunks(users, 500)) await broker.call('AlterUserScramCredentials', 0, { upsertions })
  for (const part of chunks(users, 500)) {
    const ops = [{ key: 'producer_byte_rate', value: 1e9 }]
    const entries = part.map(({ name }) => ({ entity: [{ entityType: 'user', entityName: name }], ops }))
    await broker.call('AlterClientQuotas', 1, { entries })
  }
}

async function commitOffsets(cluster: Cluster): Promise<void> {
  const parts = chunks(cluster.topics, 1000 / PARTITIONS_PER_TOPIC)
  for (const index of range(cluster.size.groups))
    await cluster.commit(`application-${index}`, parts[index % parts.length])
}

export const BUILD_ROWS: readonly Row[] = [
  row('build: register the brokers', 10, registerBrokers),
  row('build: create the topics, 100 in a request', 10, createTopics),
  row("build: create the node's own partitions", 10, createLocalTopic),
  row('build: create the ACLs, 1,000 in a request', 10, createAcls),
  row('build: create the users and quotas, 500 in a request', 10, createUsers),
  row('build: commit the offsets, 1,000 in a request', 10, commitOffsets)
]
