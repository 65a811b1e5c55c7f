export { registeredBrokers } from './broker-registry.ts'
export { ZooKeeperBrokerSettings } from './broker-settings.ts'
export { type DiscoveredCluster, discoverCluster } from './discovery.ts'
export { Presence } from './presence.ts'
