// The requests of administrators among the cases of response-cases.ts.
import { type Body, createCases, since, UNKNOWN_ID } from './answer-case.ts'
import { interopClusterId } from './brokers.ts'

const { cases, add } = createCases()

// ---- administration: topics

const create = (topic: Body, options: Body = {}): Body => ({
  topics: [{ name: 'new', numPartitions: 1, replicationFactor: 1, ...topic }],
  timeoutMs: 5000,
  ...options
})
const manual = (...assignments: [number, number[]][]): Body => ({
  numPartitions: -1,
  replicationFactor: -1,
  assignments: assignments.map(([partitionIndex, brokerIds]) => ({ partitionIndex, brokerIds }))
})
add('CreateTopics', 'good', (version) => create({ name: `new-${version}` }))
const badTopics: Record<string, Body> = {
  exists: create({ name: 'topic' }),
  slash: create({ name: 'a/b' }),
  'no name': create({ name: '' }),
  dots: create({ name: '..' }),
  long: create({ name: 'x'.repeat(250) }),
  'no partitions': create({ numPartitions: 0 }),
  'negative partitions': create({ numPartitions: -3 }),
  'no replicas': create({ replicationFactor: 0 }),
  'nine replicas': create({ replicationFactor: 9 }),
  'too many partitions': create({ numPartitions: 20_000 }),
  'bad value': create({ configs: [{ name: 'retention.ms', value: 'x' }] }),
  'null value': create({ configs: [{ name: 'retention.ms', value: null }] }),
  'unknown setting': create({ configs: [{ name: 'nope', value: '1' }] }),
  holes: create(manual([0, [1]], [2, [1]])),
  'count and assignment': create({ assignments: [{ partitionIndex: 0, brokerIds: [1] }] }),
  'unknown broker': create(manual([0, [7]])),
  'broker twice': create(manual([0, [1, 1]])),
  'only checked': create({ configs: [{ name: 'retention.ms', value: '5' }] }, { validateOnly: true }),
  metadata: create({ name: '__cluster_metadata' }),
  defaults: create({ name: 'defaults', numPartitions: -1, replicationFactor: -1 })
}
for (const [label, body] of Object.entries(badTopics)) add('CreateTopics', label, body, [7])
const widen = (name: string, count: number, assignments: number[][] | null = null): Body => ({
  topics: [{ name, count, assignments: assignments?.map((brokerIds) => ({ brokerIds })) ?? null }],
  timeoutMs: 5000
})
const widenings: Record<string, Body> = {
  good: widen('multi', 5),
  fewer: widen('multi', 2),
  same: widen('multi', 5),
  'unknown topic': widen('none', 5),
  none: widen('multi', 0),
  assigned: widen('multi', 6, [[1]]),
  'too few assigned': widen('multi', 8, [[1]]),
  'unknown broker': widen('multi', 7, [[9]]),
  'too many': widen('multi', 10_007)
}
for (const [label, body] of Object.entries(widenings)) add('CreatePartitions', label, body, [3])
add('DeleteTopics', 'unknown', { topics: [{ name: 'none' }], timeoutMs: 5000 }, [6])
add('DeleteTopics', 'by name', { topics: [{ name: 'doomed-name' }], timeoutMs: 5000 }, [6])
add('DeleteTopics', 'by id', (_, ids) => ({ topics: [{ topicId: ids['doomed-id'] }], timeoutMs: 5000 }), [6])
add('DeleteTopics', 'unknown id', { topics: [{ topicId: UNKNOWN_ID }], timeoutMs: 5000 }, [6])
add(
  'DeleteTopics',
  'name and id',
  (_, ids) => ({ topics: [{ name: 'topic', topicId: ids.topic }], timeoutMs: 5000 }),
  [6]
)
add('DeleteTopics', 'neither', { topics: [{}], timeoutMs: 5000 }, [6])
add(
  'DeleteTopics',
  'twice',
  (_, ids) => ({ topics: [{ topicId: ids.topic }, { name: 'topic' }], timeoutMs: 5000 }),
  [6]
)
add('DeleteTopics', 'old', { topicNames: ['none'], timeoutMs: 5000 }, since(1, 5))

// ---- administration: settings

const describeConfigs = (
  resourceType: number,
  resourceName: string,
  configurationKeys: string[] | null = null
): Body => ({
  resources: [{ resourceType, resourceName, configurationKeys }],
  includeSynonyms: true
})
for (const [type, name] of [
  [2, 'none'],
  [2, 'a/b'],
  [2, 'configured'],
  [4, '9'],
  [4, 'x'],
  [99, 'x'],
  [8, ''],
  [8, '2'],
  [8, 'x'],
  [16, 'm'],
  [16, ''],
  [32, 'g'],
  [32, '']
] as const) {
  add('DescribeConfigs', `${type} "${name}"`, describeConfigs(type, name), [4])
}
add('DescribeConfigs', 'some', describeConfigs(2, 'configured', ['retention.ms', 'nonsense']))
const alter = (resourceType: number, resourceName: string, ...ops: [string, number, string | null][]): Body => ({
  resources: [
    {
      resourceType,
      resourceName,
      configs: ops.map(([name, configOperation, value]) => ({ name, configOperation, value }))
    }
  ]
})
const alterations: Record<string, Body> = {
  good: alter(2, 'configured', ['retention.ms', 0, '1000']),
  'bad value': alter(2, 'configured', ['retention.ms', 0, 'x']),
  'unknown setting': alter(2, 'configured', ['nope', 0, 'x']),
  'null value': alter(2, 'configured', ['retention.ms', 0, null]),
  'unknown topic': alter(2, 'none', ['retention.ms', 0, '1']),
  'bad topic': alter(2, 'a/b', ['retention.ms', 0, '1']),
  'append to a number': alter(2, 'configured', ['retention.ms', 2, '1']),
  append: alter(2, 'configured', ['cleanup.policy', 2, 'compact']),
  'key twice': alter(2, 'configured', ['retention.ms', 0, '1'], ['retention.ms', 0, '2']),
  'resource twice': { resources: [0, 1].flatMap(() => alter(2, 'configured', ['retention.ms', 0, '5']).resources) },
  broker: alter(4, '1', ['log.retention.ms', 0, '99']),
  'read-only': alter(4, '1', ['broker.rack', 0, 'r']),
  'unknown of a broker': alter(4, '1', ['my.own', 0, 'r']),
  'another broker': alter(4, '9', ['log.retention.ms', 0, '99']),
  'no broker': alter(4, 'x', ['log.retention.ms', 0, '99']),
  'all brokers': alter(4, '', ['log.retention.ms', 0, '100']),
  'not of all brokers': alter(4, '', ['advertised.listeners', 0, 'PLAINTEXT://x:1']),
  'unknown type': alter(99, 'x', ['a', 0, 'b']),
  'root logger': alter(8, '1', ['root', 0, 'ERROR']),
  'unknown logger': alter(8, '1', ['no.such', 0, 'ERROR']),
  'unknown level': alter(8, '1', ['root', 0, 'LOUD']),
  'no level': alter(8, '1', ['root', 0, null]),
  'lower case': alter(8, '1', ['root', 0, 'info']),
  'root without a level': alter(8, '1', ['root', 1, null]),
  'append to a logger': alter(8, '1', ['no.such', 2, 'INFO']),
  'subtract from a logger': alter(8, '1', ['root', 3, 'INFO']),
  'logger twice': alter(8, '1', ['root', 0, 'INFO'], ['root', 0, 'WARN']),
  'no logger': alter(8, '1'),
  'good and bad logger': alter(8, '1', ['root', 0, 'FATAL'], ['no.such', 0, 'INFO']),
  'loggers of another node': alter(8, '2', ['root', 0, 'INFO']),
  'loggers of no node': alter(8, 'x', ['root', 0, 'INFO']),
  group: alter(32, 'g', ['consumer.session.timeout.ms', 0, '50000']),
  metrics: alter(16, 'm', ['interval.ms', 0, '1000'])
}
const contradictions: Record<string, string> = {
  'cordoned.log.dirs': '/nope',
  'log.retention.ms': '0',
  'log.roll.ms': '0',
  'log.roll.jitter.ms': '-1',
  'log.cleaner.dedupe.buffer.size': '1000',
  'max.connections.per.ip': '0',
  listeners: 'PLAINTEXT://localhost:1',
  'num.network.threads': '1'
}
for (const [name, value] of Object.entries(contradictions))
  add('IncrementalAlterConfigs', `${name}=${value}`, { ...alter(4, '1', [name, 0, value]), validateOnly: true }, [1])
add(
  'IncrementalAlterConfigs',
  'cordoned twice',
  { ...alter(4, '1', ['cordoned.log.dirs', 0, '*,/nope']), validateOnly: true },
  [1]
)
for (const [label, body] of Object.entries(alterations)) add('IncrementalAlterConfigs', label, body, [1])
add('DescribeConfigs', 'unknown logger', describeConfigs(8, '1', ['no.such']), [4])
add('DescribeConfigs', 'altered topic', describeConfigs(2, 'configured', ['retention.ms', 'cleanup.policy']), [4])
add(
  'DescribeConfigs',
  'altered broker',
  describeConfigs(4, '1', ['log.retention.ms', 'log.retention.hours', 'log.retention.minutes', 'my.own']),
  [4]
)
add('DescribeConfigs', 'altered cluster', describeConfigs(4, ''), [4])
for (const value of ['777', 'x', null]) {
  add(
    'AlterConfigs',
    `value ${value}`,
    { resources: [{ resourceType: 2, resourceName: 'configured', configs: [{ name: 'retention.ms', value }] }] },
    [2]
  )
}
add(
  'AlterConfigs',
  'logger',
  { resources: [{ resourceType: 8, resourceName: '1', configs: [{ name: 'root', value: 'INFO' }] }] },
  [2]
)
add('ListConfigResources', 'all', {}, [1])
for (const type of [2, 4, 16, 32, 99]) add('ListConfigResources', `type ${type}`, { resourceTypes: [type] }, [1])

// ---- Telemetry, which has no receiver

const INSTANCE_ID = 'AAAAAAAAQACAAAAAAAAAAQ'
add('GetTelemetrySubscriptions', 'for a client with an id', { clientInstanceId: INSTANCE_ID })
add('GetTelemetrySubscriptions', 'for a new client', {})
add('PushTelemetry', 'without an id', { metrics: Buffer.from('x') })
add('PushTelemetry', 'for a subscription that was never given', {
  clientInstanceId: UNKNOWN_ID,
  subscriptionId: 4711,
  metrics: Buffer.from('x')
})

// ---- administration: the node

add('DescribeProducers', 'some', {
  topics: [
    { name: 'sequences', partitionIndexes: [0, 3] },
    { name: 'none', partitionIndexes: [0] },
    { name: 'a/b', partitionIndexes: [0] }
  ]
})
add('DescribeLogDirs', 'some', {
  topics: [
    { topic: 'topic', partitions: [0, 1] },
    { topic: 'none', partitions: [0] }
  ]
})
add('DescribeLogDirs', 'none', { topics: [] })
add('AlterReplicaLogDirs', 'nowhere', { dirs: [{ path: '/nowhere', topics: [{ name: 'topic', partitions: [0, 9] }] }] })
const quorum = (topicName: string, partitionIndex: number): Body => ({
  topics: [{ topicName, partitions: [{ partitionIndex }] }]
})
add('DescribeQuorum', 'good', quorum('__cluster_metadata', 0))
add('DescribeQuorum', 'other topic', quorum('none', 0))
add('DescribeQuorum', 'other partition', quorum('__cluster_metadata', 1))
const elect = (electionType: number, topicPartitions: Body[] | null) => (version: number) => ({
  ...(version >= 1 ? { electionType } : {}),
  topicPartitions
})
add(
  'ElectLeaders',
  'some',
  elect(0, [
    { topic: 'topic', partitions: [0, 4] },
    { topic: 'none', partitions: [0] }
  ])
)
add('ElectLeaders', 'all', elect(0, null))
add('ElectLeaders', 'nonsense', elect(7, null), [1, 2])
add('ElectLeaders', 'nonsense of partitions', elect(7, [{ topic: 'topic', partitions: [0, 9] }]), [1, 2])
add('ElectLeaders', 'unclean', elect(1, [{ topic: 'topic', partitions: [0] }]), [1, 2])
const reassign = (name: string, partitionIndex: number, replicas: number[]): Body => ({
  topics: [{ name, partitions: [{ partitionIndex, replicas }] }]
})
for (const [label, body] of Object.entries({
  same: reassign('topic', 0, [1]),
  'unknown topic': reassign('none', 0, [1]),
  'unknown partition': reassign('topic', 9, [1]),
  'unknown broker': reassign('topic', 0, [7]),
  twice: reassign('topic', 0, [1, 1]),
  empty: reassign('topic', 0, []),
  negative: reassign('topic', 0, [-1])
})) {
  add('AlterPartitionReassignments', label, body)
}
add('ListPartitionReassignments', 'all', { topics: null })
add('ListPartitionReassignments', 'some', {
  topics: [
    { name: 'topic', partitionIndexes: [0, 9] },
    { name: 'none', partitionIndexes: [0] }
  ]
})
add('UpdateFeatures', 'nothing', { featureUpdates: [] })
for (const [feature, maxVersionLevel, upgradeType] of [
  ['metadata.version', 99, 1],
  ['metadata.version', 29, 2],
  ['metadata.version', 29, 3],
  ['metadata.version', 30, 1],
  ['kraft.version', 0, 1],
  ['kraft.version', 1, 1],
  ['kraft.version', 2, 1],
  ['nope', 1, 1],
  ['group.version', 0, 1],
  ['group.version', 0, 2],
  ['group.version', -1, 1],
  ['group.version', 1, 9],
  ['share.version', 7, 1],
  ['', 1, 1]
] as const) {
  add(
    'UpdateFeatures',
    `${feature} ${maxVersionLevel} ${upgradeType}`,
    { featureUpdates: [{ feature, maxVersionLevel, upgradeType }], validateOnly: true },
    [1, 2]
  )
}
add('UnregisterBroker', 'unknown', { brokerId: 99 })
add('UnregisterBroker', 'negative', { brokerId: -1 })
add('ApiVersions', 'bad software', { clientSoftwareName: '?', clientSoftwareVersion: '1' }, [3, 4, 5])
for (const [clusterId, nodeId] of [
  [null, 1],
  [interopClusterId, -1],
  [interopClusterId, 2],
  [UNKNOWN_ID, 1]
])
  add(
    'ApiVersions',
    `for node ${nodeId} of ${clusterId}`,
    { clientSoftwareName: 'a', clientSoftwareVersion: '1', clusterId, nodeId },
    [5]
  )
for (const controllerId of [1, 99, -1]) add('UnregisterController', `id ${controllerId}`, { controllerId })

// ---- late requests

for (const timeoutMs of [0, -1]) {
  add('CreateTopics', `within ${timeoutMs} ms`, create({ name: 'late' }, { timeoutMs }), [7, 7])
  add('CreatePartitions', `within ${timeoutMs} ms`, { ...widen('topic', 2), timeoutMs }, [3, 3])
  add('DeleteTopics', `within ${timeoutMs} ms`, { topics: [{ name: 'topic' }], timeoutMs }, [6])
  add(
    'ElectLeaders',
    `within ${timeoutMs} ms`,
    { electionType: 0, topicPartitions: [{ topic: 'topic', partitions: [0] }], timeoutMs },
    [2]
  )
  add('AlterPartitionReassignments', `within ${timeoutMs} ms`, { ...reassign('topic', 0, [1]), timeoutMs })
}

export const adminCases = cases
