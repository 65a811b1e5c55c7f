// Reads the metadata of a Kafka 2 or 3 cluster from its znodes. Writes nothing.
import { OdradekError } from '@odradek/base'
import { ZkError, type ZooKeeperClient, ZooKeeperError } from '../client.ts'
import { listChildren, mapInBatches } from '../znodes.ts'

export interface OldPartition {
  readonly partition: number
  readonly replicas: readonly number[]
  readonly addingReplicas: readonly number[]
  readonly removingReplicas: readonly number[]
  readonly inSyncReplicas: readonly number[]
  readonly leaderEpoch: number
  /** No controller has started the partition, so no broker has its log. */
  readonly isNew?: boolean
}

export interface OldTopic {
  readonly name: string
  /** Undefined before Kafka 2.8. */
  readonly topicId: string | undefined
  readonly partitions: readonly OldPartition[]
}

export interface OldAcl {
  readonly resourceType: string
  readonly resourceName: string
  readonly patternType: 'Literal' | 'Prefixed'
  readonly principal: string
  readonly host: string
  readonly operation: string
  readonly permissionType: string
}

/** The settings under `/config`. `entity` maps each entity type to a name, or to null for the default entity. */
export interface OldEntityConfig {
  readonly entity: Readonly<Record<string, string | null>>
  readonly values: Readonly<Record<string, string>>
}

export interface OldCluster {
  readonly clusterId: string
  /** The brokers that are currently registered. If there are any, the cluster is running. */
  readonly liveBrokers: readonly number[]
  readonly topics: readonly OldTopic[]
  /** Topics that were deleted while a replica was offline. */
  readonly deletedTopics: readonly string[]
  readonly settings: readonly OldEntityConfig[]
  readonly acls: readonly OldAcl[]
  readonly nextProducerId: number
  readonly delegationTokens: number
  /** Groups of the Kafka 0.8 consumer, which stores its offsets in znodes. */
  readonly groupsInZooKeeper?: readonly string[]
  /** /admin/reassign_partitions has pending reassignments, which controllers before Kafka 2.4 record nowhere else. */
  readonly hasRequestedMoves?: boolean
}

const entityTypes: Readonly<Record<string, string>> = {
  topics: 'topic',
  brokers: 'broker',
  users: 'user',
  clients: 'client-id',
  ips: 'ip'
}

export async function readOldCluster(client: ZooKeeperClient): Promise<OldCluster> {
  try {
    return await readCluster(client)
  } catch (error) {
    if (!(error instanceof ZooKeeperError && error.errorCode === ZkError.noAuth)) throw error
    const advice =
      'open the znodes with "zookeeper-security-migration --zookeeper.acl unsecure", or start ZooKeeper with skipACL=yes'
    throw new OdradekError('MIGRATION_REFUSED', `${error.path} is closed to clients without SASL: ${advice}.`, {
      cause: error
    })
  }
}

async function readCluster(client: ZooKeeperClient): Promise<OldCluster> {
  const cluster = (await readJson(client, '/cluster/id')) as { id?: string; metadata?: string } | undefined
  if (cluster?.id === undefined) {
    const where = 'There is no /cluster/id: no Kafka cluster keeps its metadata here'
    throw new OdradekError('MIGRATION_REFUSED', `${where}. Does the path after the address match zookeeper.connect?`)
  }
  if (cluster.metadata === 'odradek')
    throw new OdradekError(
      'MIGRATION_REFUSED',
      'These znodes are the view of an Odradek cluster, which already has a metadata log.'
    )
  const deletedTopics = await listChildren(client, '/admin/delete_topics')
  const names = (await listChildren(client, '/brokers/topics')).filter((name) => !deletedTopics.includes(name))
  const producers = (await readJson(client, '/latest_producer_id_block')) as { block_end?: string } | undefined
  return {
    clusterId: cluster.id,
    liveBrokers: (await listChildren(client, '/brokers/ids')).map(Number),
    topics: await mapInBatches(names, (name) => readTopic(client, name)),
    deletedTopics,
    settings: await readSettings(client, '/config', {}),
    acls: [
      ...(await readAcls(client, '/kafka-acl', 'Literal')),
      ...(await readAcls(client, '/kafka-acl-extended/prefixed', 'Prefixed'))
    ],
    nextProducerId: producers?.block_end === undefined ? 0 : Number(producers.block_end) + 1,
    delegationTokens: (await listChildren(client, '/delegation_token/tokens')).length,
    groupsInZooKeeper: await readOldGroups(client),
    hasRequestedMoves: (await client.exists('/admin/reassign_partitions')) !== undefined
  }
}

async function readOldGroups(client: ZooKeeperClient): Promise<string[]> {
  const groups = await listChildren(client, '/consumers')
  const offsets = await mapInBatches(groups, (group) => client.exists(`/consumers/${group}/offsets`))
  return groups.filter((_, index) => offsets[index]?.childCount)
}

/** Undefined for a missing or empty znode. */
async function readJson(client: ZooKeeperClient, path: string): Promise<unknown> {
  try {
    const { data } = await client.getData(path)
    return data === null || data.length === 0 ? undefined : JSON.parse(data.toString())
  } catch (error) {
    if (error instanceof ZooKeeperError && error.errorCode === ZkError.noNode) return undefined
    if (error instanceof SyntaxError)
      throw new OdradekError('MIGRATION_REFUSED', `${path} is not JSON: ${error.message}.`, { cause: error })
    throw error
  }
}

type Assignment = Readonly<Record<string, readonly number[]>>

async function readTopic(client: ZooKeeperClient, name: string): Promise<OldTopic> {
  const path = `/brokers/topics/${name}`
  const topic = (await readJson(client, path)) as
    | { partitions?: Assignment; adding_replicas?: Assignment; removing_replicas?: Assignment; topic_id?: string }
    | undefined
  const assigned = Object.entries(topic?.partitions ?? {}).sort(([a], [b]) => Number(a) - Number(b))
  const partitions = await Promise.all(
    assigned.map(async ([partition, replicas]) => {
      const state = (await readJson(client, `${path}/partitions/${partition}/state`)) as
        | { isr?: number[]; leader_epoch?: number }
        | undefined
      return {
        partition: Number(partition),
        replicas,
        addingReplicas: topic?.adding_replicas?.[partition] ?? [],
        removingReplicas: topic?.removing_replicas?.[partition] ?? [],
        inSyncReplicas: state?.isr ?? replicas,
        leaderEpoch: state?.leader_epoch ?? 0,
        isNew: state === undefined
      }
    })
  )
  return { name, topicId: topic?.topic_id, partitions }
}

/**
 * Reads `/config/topics/orders`, `/config/users/alice/clients/shop` and so on, where entity types and names alternate.
 */
async function readSettings(
  client: ZooKeeperClient,
  path: string,
  entity: OldEntityConfig['entity']
): Promise<OldEntityConfig[]> {
  const found: OldEntityConfig[][] = []
  for (const folder of await listChildren(client, path)) {
    const kind = entityTypes[folder]
    if (kind === undefined) continue
    const names = await listChildren(client, `${path}/${folder}`)
    const parts = await mapInBatches(names, async (name) => {
      const below = `${path}/${folder}/${name}`
      const inner = { ...entity, [kind]: name === '<default>' ? null : kind === 'topic' ? name : unescaped(name) }
      const { config = {} } = ((await readJson(client, below)) ?? {}) as { config?: Record<string, string> }
      const own = Object.keys(config).length === 0 ? [] : [{ entity: inner, values: config }]
      return kind === 'user' ? [...own, ...(await readSettings(client, below, inner))] : own
    })
    found.push(parts.flat())
  }
  return found.flat()
}

/** Names of users and clients are URL-encoded. */
function unescaped(name: string): string {
  try {
    return decodeURIComponent(name.replaceAll('+', ' '))
  } catch {
    return name
  }
}

async function readAcls(client: ZooKeeperClient, path: string, patternType: OldAcl['patternType']): Promise<OldAcl[]> {
  const found: OldAcl[][] = []
  for (const resourceType of await listChildren(client, path)) {
    const names = await listChildren(client, `${path}/${resourceType}`)
    const lists = await mapInBatches(names, async (resourceName) => {
      const { acls = [] } = ((await readJson(client, `${path}/${resourceType}/${resourceName}`)) ?? {}) as {
        acls?: Pick<OldAcl, 'principal' | 'host' | 'operation' | 'permissionType'>[]
      }
      return acls.map(({ principal, host, operation, permissionType }) => {
        return { resourceType, resourceName, patternType, principal, host, operation, permissionType }
      })
    })
    found.push(lists.flat())
  }
  return found.flat()
}
