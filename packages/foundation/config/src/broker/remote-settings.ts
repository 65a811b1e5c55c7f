// The tiered storage settings that Kafka passes to plug-ins: `rsm.config.*` for the store, and `rlmm.config.*` for the
// metadata topic. They are validated when a node loads its settings, so that an unsupported option stops the node
// before anything is written.

import { errorText } from '@odradek/base'
import { configInvalid, invalidValue } from '../config-error.ts'
import { checkCopyLag } from '../next-settings.ts'
import { PrefixedSettings } from '../prefixed-settings.ts'
import type { BrokerConfig, BrokerConfigName } from './broker-config.ts'
import {
  type RemoteStoreSettings,
  readAivenPlugin,
  readBuiltInStore,
  readLocalTieredStorage
} from './remote-store-settings.ts'

/** The values of `remote.log.storage.manager.class.name`. */
export const storageManagers = {
  builtIn: 'odradek',
  aiven: 'io.aiven.kafka.tieredstorage.RemoteStorageManager',
  local: 'org.apache.kafka.server.log.remote.storage.LocalTieredStorage'
} as const

const CLASS_NAME = 'remote.log.storage.manager.class.name'

export function hasRemoteStorage(config: BrokerConfig): boolean {
  return config.get('remote.log.storage.system.enable') && config.get(CLASS_NAME) !== null
}

/** The settings for the built-in store at `url`: `s3://bucket/prefix`, or a path. */
export function tierProperties(url: string): Record<string, string> {
  return { 'remote.log.storage.system.enable': 'true', [CLASS_NAME]: storageManagers.builtIn, 'rsm.config.url': url }
}

/** The settings that `--tier` stands for. */
export function tierOptionProperties(url: string): Record<string, string> {
  return { ...tierProperties(url), 'odradek.remote.new.topics.enable': 'true' }
}

/** Throws CONFIG_INVALID with the name of an invalid or unsupported setting. */
export function remoteStoreSettings(config: BrokerConfig): RemoteStoreSettings {
  const className = config.get(CLASS_NAME)
  const settings = new PrefixedSettings(config.staticTexts, config.get('remote.log.storage.manager.impl.prefix'))
  const read = {
    [storageManagers.builtIn]: readBuiltInStore,
    [storageManagers.aiven]: readAivenPlugin,
    [storageManagers.local]: readLocalTieredStorage
  }[className ?? '']
  if (read === undefined) throw invalidValue(CLASS_NAME, String(className), 'Specify only one storage manager')
  const store = read(settings)
  const unknown = settings.unreadNames
  if (unknown.length > 0)
    throw configInvalid(`Odradek does not support ${unknown.join(', ')} with ${CLASS_NAME}=${className}.`)
  return store
}

export interface RemoteLogMetadataSettings {
  readonly partitions: number
  readonly replicationFactor: number
  readonly minInSyncReplicas: number
}

export function remoteLogMetadataSettings(config: BrokerConfig): RemoteLogMetadataSettings {
  return readMetadataSettings(config, metadataManagerSettings(config))
}

function metadataManagerSettings(config: BrokerConfig): PrefixedSettings {
  return new PrefixedSettings(config.staticTexts, config.get('remote.log.metadata.manager.impl.prefix'))
}

function readMetadataSettings(config: BrokerConfig, settings: PrefixedSettings): RemoteLogMetadataSettings {
  for (const client of ['common.client', 'producer', 'consumer', 'admin']) {
    const name = `remote.log.metadata.${client}.bootstrap.servers`
    const servers = settings.text(name)
    if (servers !== undefined && !namesThisBroker(config, servers))
      settings.refuse(
        name,
        '__remote_log_metadata cannot be in another cluster. Remove the setting if it names this one'
      )
  }
  // The broker reads and writes the topic as it replicates others, without clients.
  settings.ignore(/^remote\.log\.metadata\.(common\.client|producer|consumer|admin|initialization|consume)\./)
  const number = (name: string, min: number, max?: number) =>
    settings.number(`remote.log.metadata.${name}`, { min, max })
  // The built-in store must work with one setting, also in a cluster of fewer than three brokers.
  const isBuiltIn = config.get(CLASS_NAME) === storageManagers.builtIn
  const replicasByDefault = isBuiltIn ? config.get('offsets.topic.replication.factor') : 3
  const replicationFactor = number('topic.replication.factor', 1, 32767) ?? replicasByDefault
  return {
    partitions: number('topic.num.partitions', 1, 2 ** 31 - 1) ?? 50,
    replicationFactor,
    minInSyncReplicas: number('topic.min.isr', 1, 32767) ?? (isBuiltIn && replicationFactor < 3 ? 1 : 2)
  }
}

function namesThisBroker(config: BrokerConfig, servers: string): boolean {
  const own = [...config.advertisedListeners, ...config.brokerListeners].flatMap(({ host, port }) =>
    [host, 'localhost', '127.0.0.1'].map((name) => `${name}:${port}`)
  )
  return servers.split(',').some((server) => own.includes(server.trim().replace(/^\w+:\/\//, '')))
}

/** Only a warning, because the copier shortens such a lag to the local retention. */
function copyLagWarnings(config: BrokerConfig): string[] {
  return (['ms', 'bytes'] as const).flatMap((unit) => {
    try {
      checkCopyLag('log.', unit, (name) => config.get(name as BrokerConfigName) as number)
      return []
    } catch (error) {
      return [`${errorText(error)}. Segments are copied before their local retention ends`]
    }
  })
}

/** Throws CONFIG_INVALID, and returns warnings. */
export function checkRemoteSettings(config: BrokerConfig): string[] {
  const classPath = config.get('remote.log.storage.manager.class.path')
  if (classPath !== null && config.get(CLASS_NAME) === null)
    throw invalidValue('remote.log.storage.manager.class.path', classPath, 'Java plug-ins cannot be loaded')
  if (!config.isBroker || !config.get('remote.log.storage.system.enable')) return []
  if (!hasRemoteStorage(config))
    return [`remote.log.storage.system.enable has no effect without ${CLASS_NAME}: this broker refuses tiered topics`]
  const { store } = remoteStoreSettings(config)
  const logDir = config.logDirs.find(
    (path) => store.type === 'folder' && `${store.root}/`.startsWith(path.replace(/\/*$/, '/'))
  )
  if (logDir !== undefined)
    throw configInvalid(`The folder of the remote store cannot be inside the log directory ${logDir}.`)
  const settings = metadataManagerSettings(config)
  readMetadataSettings(config, settings)
  const retention = 'remote.log.metadata.topic.retention.ms'
  const isLimited = (settings.text(retention) ?? '-1') !== '-1'
  return [
    ...copyLagWarnings(config),
    ...(isLimited ? [`${retention} has no effect: the records of __remote_log_metadata are kept forever`] : []),
    ...settings.unreadNames.map((name) => `${name} is not a setting of Kafka or Odradek: it is ignored`)
  ]
}
