/**
 * The settings of `npm start` and the embedded broker: one node that is broker and controller, reachable only from this
 * machine, with internal topics of replication factor 1. advertised.listeners is not set, so that Metadata returns the
 * address that the client used.
 */
export function developmentProperties({
  port,
  controllerPort = port === 0 ? 0 : port + 1,
  dataDir,
  host = '127.0.0.1'
}: {
  port: number
  controllerPort?: number
  dataDir: string
  host?: string
}): Record<string, string> {
  const address = host.includes(':') ? `[${host}]` : host
  return {
    'process.roles': 'broker,controller',
    'node.id': '1',
    listeners: `PLAINTEXT://${address}:${port},CONTROLLER://${address}:${controllerPort}`,
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.bootstrap.servers': `${address}:${controllerPort}`,
    'log.dirs': dataDir,
    'offsets.topic.replication.factor': '1',
    'transaction.state.log.replication.factor': '1',
    'transaction.state.log.min.isr': '1',
    'share.coordinator.state.topic.replication.factor': '1',
    'share.coordinator.state.topic.min.isr': '1',
    'group.initial.rebalance.delay.ms': '0',
    'odradek.apply.fewer.replicas.enable': 'true'
  }
}

export interface LocalCluster {
  readonly host?: string
  readonly brokers: number
  /** The client port of the first broker. The ports of the other brokers and then of the controllers follow. */
  readonly port: number
  /** The number of brokers that are also controllers, beginning with the first. */
  readonly controllers: number
}

/** Three controllers are enough on one machine, and more would slow down elections. */
const CONTROLLERS_MAX = 3

/** Two controllers would be less available than one, because both are needed for a majority. */
export function controllersFor(brokers: number): number {
  return brokers < CONTROLLERS_MAX ? 1 : CONTROLLERS_MAX
}

/** The number of consecutive ports for these brokers, including controllers. */
export function portsFor(brokers = 1): number {
  return brokers === 1 ? 1 : brokers + controllersFor(brokers)
}

/** One node of a cluster on this machine. With three or more brokers everything is replicated to three of them. */
export function clusterNodeProperties(cluster: LocalCluster, nodeId: number, dataDir: string): Record<string, string> {
  const { host = '127.0.0.1', brokers, port, controllers } = cluster
  const address = host.includes(':') ? `[${host}]` : host
  const controllerPort = (id: number): number => port + brokers + id - 1
  const isController = nodeId <= controllers
  const replicas = String(Math.min(brokers, 3))
  const inSync = brokers < 3 ? '1' : '2'
  const { 'controller.quorum.bootstrap.servers': _, ...properties } = developmentProperties({
    port: port + nodeId - 1,
    controllerPort: controllerPort(nodeId),
    dataDir,
    host
  })
  return {
    ...properties,
    'process.roles': isController ? 'broker,controller' : 'broker',
    'node.id': String(nodeId),
    ...(isController ? {} : { listeners: `PLAINTEXT://${address}:${port + nodeId - 1}` }),
    'controller.quorum.voters': Array.from(
      { length: controllers },
      (_, index) => `${index + 1}@${address}:${controllerPort(index + 1)}`
    ).join(),
    'default.replication.factor': replicas,
    'min.insync.replicas': inSync,
    'offsets.topic.replication.factor': replicas,
    'transaction.state.log.replication.factor': replicas,
    'transaction.state.log.min.isr': inSync,
    'share.coordinator.state.topic.replication.factor': replicas,
    'share.coordinator.state.topic.min.isr': inSync
  }
}
