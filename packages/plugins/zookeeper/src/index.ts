export { type ServiceSettings, serviceSettingsFrom } from './settings.ts'
export { ZooKeeperServer, type ZooKeeperServerOptions } from './zookeeper-server.ts'
