// A broker's ZooKeeper session, and the znodes through which brokers discover each other: the cluster id, and an
// ephemeral claim for each broker.id. A session is abandoned when its connection is lost, and the next session replaces
// its ephemeral znodes.
import { formatAddress, OdradekError } from '@odradek/base'
import type { World } from '@odradek/world'
import { type Change, CreateFlag, parseServers, ZkError, ZooKeeperClient } from '../client.ts'
import { listChildren, makePath, mapInBatches, parseJsonObject, readText, unless } from '../znodes.ts'
import type { ZooKeeperBrokerSettings } from './broker-settings.ts'

export const LOGGER = 'kafka.zk.KafkaZkClient'
export const MIGRATION_ADVICE =
  'Nothing was changed. To keep that cluster, stop it and run "odradek migrate zookeeper".'
export const refused = (message: string): OdradekError => new OdradekError('ZOOKEEPER_JOIN_REFUSED', message)

const CLUSTER_ID = '/cluster/id'
const CLAIMS = '/cluster/members'
const SEQUENCE = '/brokers/seqid'
/**
 * An unknown feature makes Apache Kafka exit. Without it, Apache Kafka would elect its own controller on these znodes.
 */
const FEATURES = {
  version: 1,
  status: 1,
  features: { 'odradek.metadata.log': { min_version_level: 1, max_version_level: 1 } }
}

export interface Claim {
  readonly nodeId: number
  /** The address of the quorum listener. */
  readonly address: string
  /** The host name, path and token of the metadata directory. A copy of the directory has a different host or path. */
  readonly owner: string
}

export class BrokerRegistry {
  readonly client: ZooKeeperClient
  readonly #world: World
  readonly #connect: string
  /**
   * The ephemeral znodes that this session has created. They are tracked here because Apache ZooKeeper's session ids
   * exceed 2^53, so the owner in a stat cannot be compared.
   */
  readonly #held = new Set<string>()

  static async open(world: World, { connect, sessionTimeoutMs }: ZooKeeperBrokerSettings): Promise<BrokerRegistry> {
    return new BrokerRegistry(
      world,
      connect,
      await ZooKeeperClient.connect({ world, servers: connect, timeoutMs: sessionTimeoutMs })
    )
  }

  private constructor(world: World, connect: string, client: ZooKeeperClient) {
    this.#world = world
    this.#connect = connect
    this.client = client
  }

  /**
   * Resolves to undefined if no cluster is registered yet. Rejects if the znodes belong to Apache Kafka, or to a
   * cluster other than `expected`.
   */
  async clusterId(expected?: string): Promise<string | undefined> {
    const { client } = this
    // Read these before the cluster id, because the bootstrapping broker writes them after the id.
    const folders = await Promise.all(['/brokers/ids', '/brokers/topics'].map((path) => client.exists(path)))
    const text = await readText(client, CLUSTER_ID)
    if (text === undefined && !folders.some((stat) => stat?.childCount)) return undefined
    if (text === undefined)
      throw refused(
        `ZooKeeper at ${this.#connect} has brokers or topics but no ${CLUSTER_ID}: delete /brokers, or use another chroot.`
      )
    const { id, metadata } = parseJsonObject(text)
    if (metadata !== 'odradek' || typeof id !== 'string')
      throw refused(
        `ZooKeeper at ${this.#connect} has the metadata of a cluster of Apache Kafka. ${MIGRATION_ADVICE} For a new cluster, use another chroot in zookeeper.connect.`
      )
    if (expected === undefined || id === expected) return id
    throw refused(
      `The log directories belong to cluster ${expected}, and ZooKeeper at ${this.#connect} to cluster ${id}: correct zookeeper.connect or log.dirs.`
    )
  }

  /** The first proposal wins, and later ones have no effect. */
  async propose(id: string): Promise<void> {
    const { client } = this
    if ((await client.exists('/')) === undefined) await this.#makeChroot()
    await makePath(client, '/cluster')
    const create = (path: string, value: object): Change => ({
      type: 'create',
      path,
      data: Buffer.from(JSON.stringify(value))
    })
    const changes = [create(CLUSTER_ID, { version: '1', id, metadata: 'odradek' })]
    if ((await client.exists('/feature')) !== undefined) changes.push({ type: 'delete', path: '/feature' })
    await unless(ZkError.nodeExists, client.multi([...changes, create('/feature', FEATURES)]))
  }

  async #makeChroot(): Promise<void> {
    const client = await ZooKeeperClient.connect({ world: this.#world, servers: this.#connect.split('/')[0] })
    await makePath(client, parseServers(this.#connect).root).finally(() => client.close())
  }

  /** Returns a unique sequence number, starting at 1. */
  async nextSequence(): Promise<number> {
    await makePath(this.client, SEQUENCE)
    return (await this.client.setData(SEQUENCE, null)).version
  }

  /** Returns the quorum addresses of the other running brokers. */
  async listPeers(nodeId: number | undefined): Promise<string[]> {
    const ids = (await listChildren(this.client, CLAIMS)).filter((id) => id !== String(nodeId))
    const addresses = await mapInBatches(
      ids,
      async (id) => parseJsonObject(await readText(this.client, `${CLAIMS}/${id}`)).address
    )
    return addresses.filter((address) => typeof address === 'string')
  }

  /** Rejects if another broker has claimed the id. */
  async checkClaim(claim: Omit<Claim, 'address'>): Promise<void> {
    this.#checkOwner(claim, await readText(this.client, `${CLAIMS}/${claim.nodeId}`))
  }

  /**
   * The caller holds its directory's lock, so an existing claim with the same owner must be left over from a dead
   * process or session.
   */
  async claim(claim: Claim): Promise<void> {
    await this.hold(`${CLAIMS}/${claim.nodeId}`, JSON.stringify(claim), (found) => this.#checkOwner(claim, found))
  }

  #checkOwner({ nodeId, owner }: Omit<Claim, 'address'>, found: string | undefined): void {
    if (found === undefined || parseJsonObject(found).owner === owner) return
    throw refused(
      `Another broker with broker.id=${nodeId} is registered at ${this.#connect}: give each broker an id of its own. ` +
        'A broker that was killed stays registered for zookeeper.session.timeout.ms.'
    )
  }

  /**
   * Makes `path` an ephemeral znode of this session. `check` receives the content that would be replaced, and may
   * throw.
   */
  async hold(path: string, text: string, check?: (found: string | undefined) => void): Promise<void> {
    const { client } = this
    const found = await readText(client, path)
    if (found === text && this.#held.has(path)) return
    check?.(found)
    await makePath(client, path.slice(0, path.lastIndexOf('/')))
    const create: Change = { type: 'create', path, data: Buffer.from(text), flags: CreateFlag.ephemeral }
    await client.multi(found === undefined ? [create] : [{ type: 'delete', path }, create])
    this.#held.add(path)
  }
}

/**
 * Returns one address for each running Odradek or Apache Kafka broker: its PLAINTEXT listener, or otherwise its first
 * listener.
 */
export async function registeredBrokers(world: World, servers: string): Promise<string[]> {
  await using client = await ZooKeeperClient.connect({ world, servers })
  const texts = await mapInBatches(await listChildren(client, '/brokers/ids'), (id) =>
    readText(client, `/brokers/ids/${id}`)
  )
  return texts.map(parseJsonObject).flatMap(({ host, port, endpoints }) => {
    if (typeof host === 'string' && typeof port === 'number') return formatAddress({ host: host || 'localhost', port })
    return Array.isArray(endpoints)
      ? endpoints.slice(0, 1).map((endpoint) => String(endpoint).replace(/^.*:\/\//, ''))
      : []
  })
}
