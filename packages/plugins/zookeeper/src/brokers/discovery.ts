// Cluster discovery, before a broker's node starts: finds the cluster in ZooKeeper or bootstraps a new one, claims the
// broker.id, and formats new log directories. Only the broker whose proposal became /cluster/id formats itself as a
// voter, and only once, so one ZooKeeper path never yields two quorums. Every step can be repeated after a crash or a
// lost connection. docs/internals/zookeeper.md explains the design.
import { OdradekError, randomUuid, type Uuid } from '@odradek/base'
import type { ConfigTexts, HostPort } from '@odradek/config'
import { formatStorage, storageDirectories } from '@odradek/metadata'
import { readMetaProperties } from '@odradek/storage'
import { sleep, type World } from '@odradek/world'
import { ZkError, ZooKeeperError } from '../client.ts'
import { deriveUuid } from '../derived-id.ts'
import { BrokerRegistry, type Claim, LOGGER, refused } from './broker-registry.ts'
import type { ZooKeeperBrokerSettings } from './broker-settings.ts'
import { type Member, readLocalDirectories, writeMember } from './local-directories.ts'

/** The delay between attempts to reach ZooKeeper. */
export const RETRY_MS = 250
/**
 * How long a new broker waits before it bootstraps a cluster, so that running brokers can write their cluster id back
 * to a ZooKeeper that restarted empty.
 */
const BOOTSTRAP_DELAY_MS = 4 * RETRY_MS
/** After waiting this long, the broker logs what it is waiting for. */
export const EXPLAIN_AFTER_MS = 5_000
const ATTEMPTS_MAX = 10
/**
 * The offset of the quorum port from the broker port. Brokers on one machine have adjacent ports, so a small offset
 * would collide.
 */
const QUORUM_PORT_OFFSET = 1000
const PORT_MAX = 65_535

export interface DiscoveredCluster {
  readonly registry: BrokerRegistry
  readonly clusterId: string
  readonly directoryId: Uuid
  readonly claim: Claim
  /** The settings that the node needs in addition to the user's settings. */
  readonly added: ConfigTexts
}

interface Attempt {
  readonly world: World
  readonly settings: ZooKeeperBrokerSettings
  readonly registry: BrokerRegistry
}

/** Resolves when the node can start. The caller must close the result's ZooKeeper session. */
export async function discoverCluster(world: World, settings: ZooKeeperBrokerSettings): Promise<DiscoveredCluster> {
  // Report invalid directories without waiting for ZooKeeper.
  await readLocalDirectories(world.disk, settings.config)
  for (let attempt = 1; ; attempt++) {
    const registry = await connectWithRetry(world, settings)
    try {
      return await checkAndJoin({ world, settings, registry })
    } catch (error) {
      await registry.client.close()
      // A znode can be created or deleted between a read and a write. The next attempt sees the result.
      const transient: readonly number[] = [
        ZkError.connectionLoss,
        ZkError.sessionExpired,
        ZkError.nodeExists,
        ZkError.noNode
      ]
      if (!(error instanceof ZooKeeperError && transient.includes(error.errorCode)) || attempt === ATTEMPTS_MAX)
        throw error
    }
  }
}

async function connectWithRetry(world: World, settings: ZooKeeperBrokerSettings): Promise<BrokerRegistry> {
  const deadlineMs = world.clock.monotonicMs() + settings.connectionTimeoutMs
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await BrokerRegistry.open(world, settings)
    } catch (error) {
      const message = `${(error as Error).message.replace(/\.$/, '')}. Start it with zookeeper-server-start, or correct zookeeper.connect.`
      if (world.clock.monotonicMs() >= deadlineMs)
        throw new OdradekError('CONNECTION_FAILED', message, { cause: error })
      if (isFirst)
        world.logger.log('WARN', LOGGER, `${message} The broker waits ${settings.connectionTimeoutMs} ms for it.`)
      await sleep(world, RETRY_MS)
    }
  }
}

/** Runs all read-only checks first, so that a rejected broker leaves no trace. */
async function checkAndJoin(attempt: Attempt): Promise<DiscoveredCluster> {
  const { world, settings, registry } = attempt
  const { metadataLogDir } = settings.config
  const own = await readLocalDirectories(world.disk, settings.config)
  const { meta } = own
  const nodeId = settings.brokerId ?? meta?.nodeId
  if (meta !== undefined && meta.nodeId !== nodeId)
    throw refused(
      `${metadataLogDir} belongs to broker ${meta.nodeId}, and broker.id is ${nodeId}: give each broker log.dirs of its own.`
    )
  const member = own.member ?? {
    token: newId(world),
    quorumPort: await freePort(world, settings.interBroker),
    peers: [],
    hasJoined: false
  }
  settings.place({ ...member, nodeId: nodeId ?? 0 })
  const owner = `${settings.hostName}:${metadataLogDir}:${member.token}`
  const found = await registry.clusterId(meta?.clusterId)
  if (nodeId !== undefined) await registry.checkClaim({ nodeId, owner })
  if (found === undefined && meta === undefined) await sleep(world, BOOTSTRAP_DELAY_MS)

  await world.disk.mkdir(metadataLogDir)
  const inUse = refused(`${metadataLogDir} is used by another process: give each broker log.dirs of its own.`)
  const lock = await world.disk.lock(`${metadataLogDir}/.lock`).catch((error: { code?: string }) => {
    throw error.code === 'EBUSY' ? inUse : error
  })
  try {
    // Another process may have held the lock since the directories were read.
    if (JSON.stringify(await readLocalDirectories(world.disk, settings.config)) !== JSON.stringify(own)) throw inUse
    if (own.member === undefined) await writeMember(world.disk, settings.config, member)
    if ((await registry.clusterId(meta?.clusterId)) === undefined)
      await registry.propose(meta?.clusterId ?? deriveUuid(owner))
    const clusterId = await registry.clusterId(meta?.clusterId)
    if (clusterId === undefined) throw new ZooKeeperError(ZkError.noNode, '/cluster/id')
    return await join(attempt, member, {
      clusterId,
      owner,
      nodeId: nodeId ?? settings.reservedIdMax + (await registry.nextSequence())
    })
  } finally {
    await lock.release()
  }
}

async function join(
  attempt: Attempt,
  member: Member,
  ids: { clusterId: string; nodeId: number; owner: string }
): Promise<DiscoveredCluster> {
  const { world, settings, registry } = attempt
  const { clusterId, nodeId, owner } = ids
  // The proposed id is derived from the directory. A bootstrapping broker that crashed before formatting therefore
  // recognizes its role, whereas an emptied directory does not.
  const isBootstrapper = !member.hasJoined && clusterId === deriveUuid(owner)
  // Claim only after the wait, so that a broker with a duplicate id cannot take the id from the bootstrapping broker.
  if (!member.hasJoined && !isBootstrapper) await waitForController(attempt, clusterId)
  const running = await registry.listPeers(nodeId)
  const peers = running.length > 0 ? running : member.peers
  const { added, config, address } = settings.place({ ...member, nodeId, peers })
  const claim = { nodeId, address, owner }
  await registry.claim(claim)
  const voters = isBootstrapper
    ? { initialControllers: `${nodeId}@${address}:${newId(world)}` }
    : { noInitialControllers: true }
  await formatStorage(world, { config, clusterId, ignoreFormatted: true, ...voters })
  const directories = storageDirectories(config)
  if (String(member.directories) !== String(directories))
    await writeMember(world.disk, config, { ...member, peers, hasJoined: true, directories })
  const step = isBootstrapper ? 'creates the new' : 'joins the'
  world.logger.log(
    'INFO',
    LOGGER,
    `Broker ${nodeId} ${step} cluster ${clusterId} at ${settings.connect}; its quorum address is ${address}`
  )
  const meta = await readMetaProperties(world.disk, config.metadataLogDir)
  return { registry, clusterId, directoryId: meta?.directoryId ?? '', claim, added }
}

/**
 * Waits for a controller. New directories may only join a running cluster, because the znodes may have outlived all
 * copies of the metadata log.
 */
async function waitForController({ world, settings, registry }: Attempt, clusterId: string): Promise<void> {
  const advice =
    `Cluster ${clusterId} at ${settings.connect} has no controller, and ${settings.config.metadataLogDir} has none of its metadata: ` +
    'start its other brokers, or correct log.dirs. If its log directories were deleted, delete its data in ZooKeeper too, or use another chroot.'
  const deadlineMs = world.clock.monotonicMs() + settings.config.get('initial.broker.registration.timeout.ms')
  const explanation = world.timers.schedule(EXPLAIN_AFTER_MS, () => world.logger.log('WARN', LOGGER, advice))
  try {
    while ((await registry.client.exists('/controller')) === undefined) {
      if (world.clock.monotonicMs() >= deadlineMs) throw refused(advice)
      await sleep(world, RETRY_MS)
    }
    if ((await registry.clusterId()) !== clusterId) throw new ZooKeeperError(ZkError.noNode, '/cluster/id')
  } finally {
    explanation.cancel()
  }
}

const newId = (world: World): Uuid => randomUuid((size) => world.random.bytes(size))

async function freePort({ network }: World, { host, port }: HostPort): Promise<number> {
  const near =
    port === 0
      ? []
      : [1, 2, 3].map((step) => port + step * QUORUM_PORT_OFFSET).filter((candidate) => candidate <= PORT_MAX)
  for (const candidate of [...near, 0]) {
    const listener = await network
      .listen({ host, port: candidate }, (socket) => socket.destroy())
      .catch(() => undefined)
    if (listener === undefined) continue
    await listener.close()
    return listener.port
  }
  throw new OdradekError('LISTENER_BIND_FAILED', `No port of ${host} can be bound: correct the host in listeners.`)
}
