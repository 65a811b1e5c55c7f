/** A short description of each setting, which DescribeConfigs returns as documentation. */
export const groupDocs: Readonly<Record<string, string>> = {
  'consumer.assignment.interval.ms': 'Minimum time between two computed assignments of this consumer group.',
  'consumer.heartbeat.interval.ms': 'How often members are told to send heartbeats.',
  'consumer.session.timeout.ms': 'A member without a heartbeat for this long is removed.',
  'share.assignment.interval.ms': 'Minimum time between two computed assignments of this share group.',
  'share.auto.offset.reset': 'Where a new share group starts: latest, earliest, or a duration before the current time.',
  'share.delivery.count.limit': 'Maximum number of delivery attempts, after which an unaccepted record is archived.',
  'share.heartbeat.interval.ms': 'How often members are told to send heartbeats.',
  'share.isolation.level': 'Whether records of open and aborted transactions are delivered.',
  'share.partition.max.record.locks': 'Maximum number of locked records in one partition.',
  'share.record.lock.duration.ms': 'How long a record is locked for the consumer that acquired it.',
  'share.renew.acknowledge.enable': 'Whether a consumer can renew its lock on a record.',
  'share.session.timeout.ms': 'A member without a heartbeat for this long is removed.',
  'streams.assignment.interval.ms': 'Minimum time between two computed assignments of this streams group.',
  'streams.heartbeat.interval.ms': 'How often members are told to send heartbeats.',
  'streams.initial.rebalance.delay.ms': 'A new group waits this long for more members before its first assignment.',
  'streams.num.standby.replicas': 'Standby copies of each stateful task.',
  'streams.session.timeout.ms': 'A member without a heartbeat for this long is removed.'
}

export const clientMetricsDocs: Readonly<Record<string, string>> = {
  'interval.ms': 'How often matching clients push their metrics.',
  match: 'Clients that the subscription applies to, as KEY=PATTERN.',
  metrics: 'Name prefixes of the pushed metrics; empty for none.'
}

export const quotaDocs: Readonly<Record<string, string>> = {
  connection_creation_rate: 'Maximum number of new connections per second from the IP address.',
  consumer_byte_rate: 'Maximum bytes per second that the client may fetch.',
  controller_mutation_rate: 'Maximum number of partitions per second that the client may create or delete.',
  producer_byte_rate: 'Maximum bytes per second that the client may produce.',
  request_percentage: "Share of the broker's request time that the client may use, in percent of one thread."
}
