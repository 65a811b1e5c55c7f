// Settings of tiered storage that both Apache Kafka and Odradek take.
type Settings = Record<string, string>

const enabled = (className: string): Settings => ({
  'remote.log.storage.system.enable': 'true',
  'remote.log.storage.manager.class.name': className,
  'remote.log.metadata.manager.listener.name': 'PLAINTEXT'
})

export const localTieredSettings = (dir: string): Settings => ({
  ...enabled('org.apache.kafka.server.log.remote.storage.LocalTieredStorage'),
  'rsm.config.dir': dir
})

export const aivenSettings = (root: string): Settings => ({
  ...enabled('io.aiven.kafka.tieredstorage.RemoteStorageManager'),
  'rsm.config.storage.backend.class': 'io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage',
  'rsm.config.storage.root': root,
  'rsm.config.chunk.size': '262144'
})

/** Segments are copied and deleted within a second. With `replicas`, the metadata topic is small. */
export const quickTiering = (replicas?: number): Settings => ({
  'remote.log.manager.task.interval.ms': '200',
  'log.retention.check.interval.ms': '200',
  'log.initial.task.delay.ms': '0',
  ...(replicas !== undefined && {
    'rlmm.config.remote.log.metadata.topic.num.partitions': '3',
    'rlmm.config.remote.log.metadata.topic.replication.factor': String(replicas),
    'rlmm.config.remote.log.metadata.topic.min.isr': '1'
  })
})
