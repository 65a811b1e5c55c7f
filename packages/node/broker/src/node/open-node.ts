// The first stage of startup, which is the same for both roles: listeners, logs and metadata. After this stage, the
// node serves its controller listeners. Listeners are bound first, so that a port conflict is reported before any slow
// step.

import { METADATA_TOPIC_ID } from '@odradek/base'
import { type BrokerConfig, resolveTopicConfig } from '@odradek/config'
import {
  checkMetadataFolder,
  checkRecoveryFiles,
  checkStoredData,
  MetadataNode,
  metadataLogConfig,
  readClusterId,
  readRequiredRecords,
  supportedFeatures
} from '@odradek/metadata'
import {
  LogManager,
  logConfigFrom,
  logManagerSettingsFrom,
  type PartitionLog,
  readMetaProperties
} from '@odradek/storage'
import { type ClientSecurity, PeerConnection } from '@odradek/transport'
import type { World } from '@odradek/world'
import { AuditLog } from '../access/audit-log.ts'
import { authorizerFrom, type Denial } from '../access/authorizer.ts'
import { Authentication } from '../authentication/authentication.ts'
import { controllerSecurity, interBrokerSecurity } from '../authentication/peer-security.ts'
import type { LoggerLevels } from '../cluster/broker-loggers.ts'
import { nodeClientId } from '../cluster/node-client-id.ts'
import type { NodeContext } from '../context/node-context.ts'
import { isCordoned } from '../lifecycle/cordoned.ts'
import { directoriesToIsolate } from '../lifecycle/disk-watchdog.ts'
import { dynamicSettings } from '../lifecycle/dynamic-settings.ts'
import { Lifelines } from '../lifecycle/lifelines.ts'
import type { NodeMetrics } from '../metrics/node-metrics.ts'
import { ClientQuotas } from '../quotas/client-quotas.ts'
import { producersLimit } from '../request/heap-limit.ts'
import { Dispatcher } from './dispatcher.ts'
import { controllerHandlers } from './handler-tables.ts'
import { openLogFilesFrom } from './limits.ts'
import { Listeners } from './listeners.ts'
import type { Startup } from './startup.ts'

export interface NodeOptions {
  /** Called for each request that the ACLs refuse. */
  readonly onDenial?: (denial: Denial) => void
  readonly world: World
  readonly config: BrokerConfig
  /** The memory that this node may use; requests and responses get a share of it each. */
  readonly memoryBytes?: number
  /** The number of files and sockets that the process may open, if it is known; connections get a share of it. */
  readonly openFilesMax?: number
  /** The levels of the world's logger, if they can be changed. */
  readonly loggers?: LoggerLevels
}

/** Callbacks from the logs to the broker role, which starts after the logs. */
interface LogsOwner {
  /** -1 for a node that is not registered. */
  brokerEpoch(): number
  onWritableChanged(isWritable: boolean): void
  onLogMoved(log: PartitionLog): void
}

export interface OpenNode {
  /** The context of the handlers on controller listeners: the committed metadata, and the controller of this node. */
  readonly context: NodeContext
  readonly listeners: Listeners
  readonly logs: LogManager
  readonly peerSecurity: ClientSecurity | undefined
  /** Undefined without a metrics listener. */
  readonly metrics: NodeMetrics | undefined
}

/** A short backoff, because a member looks for the new leader only between its attempts to reach the dead leader. */
const QUORUM_BACKOFF = { initialMs: 20, maxMs: 100 }

export async function openNode(options: NodeOptions, startup: Startup, owner: LogsOwner): Promise<OpenNode> {
  const { world, config, loggers, memoryBytes, openFilesMax } = options
  const auditPath = config.get('odradek.audit.log')
  const audit = auditPath ? new AuditLog(world, auditPath) : undefined
  const authorizer = authorizerFrom(config, world.logger, audit)
  if (authorizer !== undefined) authorizer.onDenial = options.onDenial
  const peerSecurity = config.isBroker ? interBrokerSecurity(world, config) : undefined
  const quotas = new ClientQuotas(config)
  // Nobody logs in before a listener is opened.
  const authentication = new Authentication({ world, config, image: () => metadata.accessImage, audit })

  await audit?.open()
  startup.onStop(() => audit?.close())

  const metrics = config.metricsListener && new (await import('../metrics/node-metrics.ts')).NodeMetrics()
  const listeners = await Listeners.bind({ world, config, authentication, quotas, memoryBytes, openFilesMax })
  startup.onStop(() => listeners.close())
  startup.throwIfCancelled()

  // Open the log directories and the metadata log, and let the parts of this node follow the metadata.
  const clusterId = await readClusterId(world.disk, config)
  const logs = await openLogs({ ...options, clusterId }, startup, owner)
  startup.throwIfCancelled()
  const metadata: MetadataNode = await openMetadata({ world, config, clusterId, logs, listeners, metrics }, startup)
  metadata.addPublisher(dynamicSettings(config))
  metadata.addPublisher({ name: 'quotas', onImage: (delta, image) => quotas.onImage(delta, image) })
  metadata.addPublisher({
    name: 'authorizer',
    onImage: (delta, image) => {
      const { accessImage } = metadata
      authorizer?.onImage(accessImage, accessImage === image ? delta : undefined)
    }
  })
  metadata.addPublisher({ name: 'logins', onImage: (delta) => authentication.closeRevoked(listeners.servers, delta) })

  const context: NodeContext = {
    world,
    config,
    nodeId: config.nodeId,
    isController: true,
    clusterId,
    metadata,
    supportedFeatures: supportedFeatures(config.get('unstable.feature.versions.enable')),
    authorizer,
    audit,
    authentication,
    quotas,
    loggers,
    get image() {
      return metadata.image
    },
    callController: (api, request) => metadata.callHere(api, request),
    ownEndpoint: (request) => listeners.endpointFor(request, { hasPeers: metadata.image.controllers.size > 1 }),
    whenMetadataApplied: () => Promise.resolve()
  }

  // Serve the requests of the quorum, without which the metadata cannot become ready.
  await authentication.listeners.whenCurrent()
  startup.throwIfCancelled()
  const onDisconnected = (connectionId: string) => metadata.processes?.onDisconnected(connectionId)
  listeners.openControllers(
    new Dispatcher({
      world,
      broker: context,
      handlers: controllerHandlers(),
      metrics: metrics?.requests,
      onDisconnected
    })
  )

  keepLifelines(context, listeners, startup, owner)
  await metadata.whenReady()
  startup.throwIfCancelled()
  return { context, listeners, logs, peerSecurity, metrics }
}

function keepLifelines(context: NodeContext, listeners: Listeners, startup: Startup, owner: LogsOwner): void {
  const { world, config, metadata } = context
  const listener = config.isBroker && listeners.bound.find(({ name }) => name === config.interBrokerListenerName)
  if (!listener) return
  const security = controllerSecurity(world, config)
  const lifelines = new Lifelines({
    world,
    config,
    metadata,
    security,
    listener,
    brokerEpoch: () => owner.brokerEpoch()
  })
  metadata.addPublisher(lifelines)
  startup.onStop(() => lifelines.close())
}

async function openLogs(
  { world, config, clusterId, openFilesMax }: NodeOptions & { readonly clusterId: string },
  startup: Startup,
  owner: LogsOwner
): Promise<LogManager> {
  await checkRecoveryFiles(world.disk, config.metadataLogDir)
  await checkMetadataFolder(world.disk, config)
  await checkStoredData(world.disk, config)
  const logs = await LogManager.open({
    world,
    logDirs: config.logDirs,
    isolatedDirectories: directoriesToIsolate(config),
    nodeId: config.nodeId,
    clusterId,
    configFor: () => logConfigFrom(resolveTopicConfig(config, new Map()), config),
    deferLoading: true,
    settings: logManagerSettingsFrom(config),
    producersMax: producersLimit(),
    limits: { openFiles: openLogFilesFrom(config, openFilesMax) },
    isCordoned: (path) => isCordoned(config, path),
    onWritableChanged: (isWritable) => owner.onWritableChanged(isWritable),
    onLogMoved: (log) => owner.onLogMoved(log)
  })
  startup.onCancel(() => logs.stopLoading())
  startup.onStop(() => logs.shutdown({ clean: true, brokerEpoch: owner.brokerEpoch() }))
  startup.onStop(config.subscribe(() => logs.updateSettings(logManagerSettingsFrom(config))))
  return logs
}

async function openMetadata(
  parts: Pick<NodeContext, 'world' | 'config' | 'clusterId'> & Pick<OpenNode, 'logs' | 'listeners' | 'metrics'>,
  startup: Startup
): Promise<MetadataNode> {
  const { world, config, clusterId, logs, listeners, metrics } = parts
  const { metadataLogDir, nodeId } = config
  const meta = await readMetaProperties(world.disk, metadataLogDir)
  const required = await readRequiredRecords(logs.node.world.disk, config)
  const security = controllerSecurity(world, config)

  const metadata = await MetadataNode.start({
    world,
    config,
    clusterId,
    directoryId: meta?.directoryId ?? '',
    log: await logs.openMetadataLog(metadataLogDir, metadataLogConfig(config), METADATA_TOPIC_ID, required),
    controllerEndpoints: listeners.registered('controller'),
    onForeignCluster: (error) => (startup.hasStarted ? world.halt(error.message, error) : startup.refuse(error)),
    connect: ({ host, port }, purpose) =>
      new PeerConnection({
        world,
        host,
        port,
        clientId: nodeClientId(nodeId, purpose),
        security,
        backoff: purpose === 'quorum' ? QUORUM_BACKOFF : undefined,
        observer: purpose === 'quorum' ? metrics?.quorum.observer : undefined
      })
  })

  startup.onCancel(() => void metadata.close().catch(() => undefined))
  startup.onStop(() => metadata.close())
  return metadata
}
