// Requests whose responses must be those of Apache Kafka: valid ones, ones with missing topics or groups, and ones that
// are wrong in every way that a client can be wrong. `body` makes the request for a version; `ids` has the ids of the
// topics.
import { crc32c } from '@odradek/base'
import { encodeBatch } from '@odradek/protocol'
import { adminCases } from './admin-answer-cases.ts'
import { type Body, createCases, type Ids, type ResponseCase, since, UNKNOWN_ID } from './answer-case.ts'

/** These topics are created before the cases run. */
export const topics: Readonly<Record<string, { partitions: number; configs?: Record<string, string> }>> = {
  topic: { partitions: 1 },
  multi: { partitions: 3 },
  compacted: { partitions: 1, configs: { 'cleanup.policy': 'compact' } },
  kept: { partitions: 1, configs: { 'cleanup.policy': '' } },
  timeless: { partitions: 1 },
  wide: { partitions: 3 },
  small: { partitions: 1, configs: { 'max.message.bytes': '300' } },
  limited: { partitions: 1, configs: { 'max.decompressed.message.bytes': '57' } },
  'limited-gzip': { partitions: 1, configs: { 'max.decompressed.message.bytes': '57', 'compression.type': 'gzip' } },
  'limited-large': { partitions: 1, configs: { 'max.decompressed.message.bytes': '100008' } },
  sequences: { partitions: 1 },
  shrinking: { partitions: 1 },
  configured: { partitions: 1 },
  'doomed-name': { partitions: 1 },
  'doomed-id': { partitions: 1 }
}

const NOW = Date.now()
const { cases, add } = createCases()

const batch = (options: Partial<Parameters<typeof encodeBatch>[0]> = {}) =>
  encodeBatch({ records: [{ key: 'k', value: 'v' }], timestamp: NOW, ...options })

/** A batch with some changed bytes, with or without a matching checksum. */
function damaged(change: (bytes: Buffer) => void, hasChecksum = true): Buffer {
  const bytes = batch()
  change(bytes)
  if (hasChecksum) bytes.writeInt32BE(crc32c(bytes, 21) | 0, 17)
  return bytes
}

// ---- Produce

const named = (version: number, since: number, ids: Ids, name = 'topic', key = 'name'): Body =>
  version >= since ? { topicId: ids[name] ?? UNKNOWN_ID } : { [key]: name }
const produce = (topic: Body, records: Buffer, options: Body = {}): Body => ({
  acks: 1,
  timeoutMs: 1000,
  topicData: [{ ...topic, partitionData: [{ index: 0, records }] }],
  ...options
})
const produceTo =
  (name: string, records: () => Buffer, options: Body = {}) =>
  (version: number, ids: Ids) =>
    produce(named(version, 13, ids, name), records(), options)

add('Produce', 'good', produceTo('topic', batch))
add('Produce', 'unknown topic', produceTo('none', batch))
add('Produce', 'unknown partition', (version, ids) => ({
  acks: 1,
  timeoutMs: 1000,
  topicData: [{ ...named(version, 13, ids), partitionData: [{ index: 7, records: batch() }] }]
}))
add('Produce', 'acks 5', produceTo('topic', batch, { acks: 5 }))
add(
  'Produce',
  'acks 5 without records',
  produceTo('topic', () => Buffer.alloc(0), { acks: 5 })
)
add('Produce', 'acks -2', produceTo('topic', batch, { acks: -2 }))
add('Produce', 'acks 5 to an unknown topic', produceTo('none', batch, { acks: 5 }))
add('Produce', 'bad name', produce({ name: 'a/b' }, batch()), [12])
add(
  'Produce',
  'transactional without id',
  produceTo('topic', () => batch({ producerId: 5, producerEpoch: 0, baseSequence: 0, isTransactional: true }))
)
add('Produce', 'transactional id, plain batch', produceTo('topic', batch, { transactionalId: 'tx' }))
add(
  'Produce',
  'too large',
  produceTo('small', () => batch({ records: [{ value: 'x'.repeat(400) }] }))
)
add(
  'Produce',
  'no key',
  produceTo('compacted', () => batch({ records: [{ value: 'a' }, { key: 'k', value: 'b' }, { value: 'c' }] }))
)
add(
  'Produce',
  'no key, gzip',
  produceTo('compacted', () => batch({ compression: 'gzip', records: [{ value: 'a' }] }))
)

add(
  'Produce',
  'without a time',
  produceTo('timeless', () => batch({ timestamp: -1 })),
  [12]
)

const to = (version: number, ids: Ids, name: string, ...indexes: number[]): Body => ({
  ...named(version, 13, ids, name),
  partitionData: indexes.map((index) => ({ index, records: batch() }))
})
add('Produce', 'several', (version, ids) => ({
  acks: 1,
  timeoutMs: 1000,
  topicData: [to(version, ids, 'wide', 0, 1, 2)]
}))
add('Produce', 'a partition twice', (version, ids) => ({
  acks: 1,
  timeoutMs: 1000,
  topicData: [to(version, ids, 'wide', 2, 0, 2, 9, 9)]
}))
add('Produce', 'a topic twice', (version, ids) => ({
  acks: -1,
  timeoutMs: 0,
  topicData: [to(version, ids, 'wide', 1), to(version, ids, 'topic', 0), to(version, ids, 'wide', 2, 1)]
}))

const badBatches: Record<string, () => Buffer> = {
  empty: () => Buffer.alloc(0),
  'ten zeros': () => Buffer.alloc(10),
  'sixteen bytes': () => batch().subarray(0, 16),
  'seventeen bytes': () => batch().subarray(0, 17),
  cut: () => batch().subarray(0, 65),
  nonsense: () => Buffer.from('nonsense, and not a batch at all: no sir, certainly not this one'),
  two: () => Buffer.concat([batch(), batch()]),
  'bytes behind': () => Buffer.concat([batch(), Buffer.from('behind')]),
  checksum: () => damaged((bytes) => bytes.writeInt32BE(5, 17), false),
  'flipped bit': () => damaged((bytes) => (bytes[bytes.length - 1] ^= 1), false),
  'magic 0': () => damaged((bytes) => bytes.writeInt8(0, 16), false),
  'magic 1': () => damaged((bytes) => bytes.writeInt8(1, 16), false),
  'magic 3': () => damaged((bytes) => bytes.writeInt8(3, 16), false),
  'magic -1': () => damaged((bytes) => bytes.writeInt8(-1, 16), false),
  'length -1': () => damaged((bytes) => bytes.writeInt32BE(-1, 8), false),
  'length 20': () => damaged((bytes) => bytes.writeInt32BE(20, 8), false),
  'length 48': () => damaged((bytes) => bytes.writeInt32BE(48, 8), false),
  'length 100000': () => damaged((bytes) => bytes.writeInt32BE(100_000, 8), false),
  'base offset': () => damaged((bytes) => bytes.writeBigInt64BE(5n, 0), false),
  'offset delta -1': () => damaged((bytes) => bytes.writeInt32BE(-1, 23)),
  'count 7': () => damaged((bytes) => bytes.writeInt32BE(7, 57)),
  'count -3': () => damaged((bytes) => bytes.writeInt32BE(-3, 57)),
  'count 0': () => damaged((bytes) => bytes.writeInt32BE(0, 57)),
  control: () => damaged((bytes) => bytes.writeInt16BE(0x20, 21)),
  'producer id without sequence': () => damaged((bytes) => bytes.writeBigInt64BE(5n, 43)),
  'garbage as gzip': () => damaged((bytes) => bytes.writeInt16BE(1, 21)),
  'garbage as snappy': () => damaged((bytes) => bytes.writeInt16BE(2, 21)),
  'garbage as lz4': () => damaged((bytes) => bytes.writeInt16BE(3, 21)),
  'garbage as zstd': () => damaged((bytes) => bytes.writeInt16BE(4, 21)),
  'record length': () => damaged((bytes) => (bytes[61] = 0x7f)),
  'record attributes': () => damaged((bytes) => (bytes[62] = 0x7f)),
  'key length': () => damaged((bytes) => (bytes[65] = 0x7f)),
  'negative key length': () => damaged((bytes) => (bytes[65] = 0x03)),
  'header count': () => damaged((bytes) => (bytes[bytes.length - 1] = 0x05)),
  'negative header count': () => damaged((bytes) => (bytes[bytes.length - 1] = 0x01)),
  'append time': () => damaged((bytes) => bytes.writeInt16BE(8, 21)),
  'max timestamp': () => damaged((bytes) => bytes.writeBigInt64BE(99n, 35))
}
for (const [label, records] of Object.entries(badBatches))
  add('Produce', `batch: ${label}`, produceTo('topic', records), [3, 6, 8, 12])

// A record has 6 bytes besides a short value, and 8 besides one of 100,000 bytes, which is more than a window of
// decompression.
for (const [name, valueBytesMax] of Object.entries({ limited: 51, 'limited-gzip': 51, 'limited-large': 100_000 }))
  for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const)
    for (const valueBytes of [valueBytesMax, valueBytesMax + 1]) {
      const records = [10, valueBytes, 10].map((length) => ({ value: Buffer.alloc(length) }))
      const body = produceTo(name, () => batch({ compression, records }))
      add('Produce', `${valueBytes} bytes with ${compression} to ${name}`, body, [7, 13])
    }

const sequences = [
  ['first', 0, 0],
  ['repeated', 0, 0],
  ['gap', 0, 5],
  ['second', 0, 1],
  ['new epoch', 1, 0],
  ['old epoch', 0, 2],
  ['new epoch, gap', 2, 3]
] as const
for (const [label, producerEpoch, baseSequence] of sequences) {
  add(
    'Produce',
    `sequence: ${label}`,
    produceTo('sequences', () => batch({ producerId: 77, producerEpoch, baseSequence })),
    [12]
  )
}

// ---- Fetch and offsets

const fetch =
  (name: string, partition: Body = {}, request: Body = {}) =>
  (version: number, ids: Ids) => ({
    maxWaitMs: 0,
    minBytes: 1,
    ...request,
    topics: [
      {
        ...named(version, 13, ids, name, 'topic'),
        partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20, ...partition }]
      }
    ]
  })

add('Fetch', 'good', fetch('topic'))
add('Fetch', 'committed', fetch('topic', {}, { isolationLevel: 1 }))
add('Fetch', 'unknown topic', fetch('none'))
add('Fetch', 'unknown partition', fetch('topic', { partition: 9 }))
add('Fetch', 'out of range', fetch('topic', { fetchOffset: 99_999 }))
add('Fetch', 'negative offset', fetch('topic', { fetchOffset: -1 }))
add('Fetch', 'unknown leader epoch', fetch('topic', { currentLeaderEpoch: 77 }), since(9, 18))
add('Fetch', 'unknown session', fetch('topic', {}, { sessionId: 55, sessionEpoch: 3 }), since(7, 18))
add('Fetch', 'new session', fetch('topic', {}, { sessionId: 0, sessionEpoch: 0 }), since(7, 18))
add(
  'Fetch',
  'new session of nothing',
  { maxWaitMs: 0, minBytes: 1, sessionId: 0, sessionEpoch: 0, topics: [] },
  since(7, 18)
)
add(
  'Fetch',
  'nothing, without a session',
  { maxWaitMs: 0, minBytes: 1, sessionId: 0, sessionEpoch: -1, topics: [] },
  since(7, 18)
)
const fetchAll =
  (request: Body, ...partitions: [number, number][]) =>
  (version: number, ids: Ids) => ({
    maxWaitMs: 0,
    minBytes: 1,
    ...request,
    topics: [
      {
        ...named(version, 13, ids, 'wide', 'topic'),
        partitions: partitions.map(([partition, fetchOffset]) => ({ partition, fetchOffset, partitionMaxBytes: 70 }))
      }
    ]
  })
add('Fetch', 'several', fetchAll({}, [0, 0], [1, 0], [2, 0]))
add('Fetch', 'with a limit of 0 bytes', fetchAll({ maxBytes: 0 }, [0, 0], [1, 0], [2, 0]))
add('Fetch', 'a partition twice', fetchAll({}, [0, 0], [1, 0], [0, 99_999]))
add(
  'Fetch',
  'with unknown partitions, waiting',
  fetchAll({ maxWaitMs: 100, minBytes: 100_000 }, [0, 1], [9, 0]),
  [12, 17]
)
add('Fetch', 'cluster metadata', fetch('__cluster_metadata'), [12])

for (const timestamp of [-1, -2, -3, -4, -5, -6, -7, 5, NOW, NOW + 1]) {
  add('ListOffsets', `timestamp ${timestamp}`, {
    replicaId: -1,
    topics: [{ name: 'topic', partitions: [{ partitionIndex: 0, timestamp }] }]
  })
}
const listOffsets = (name: string, ...partitions: [number, number][]): Body => ({
  replicaId: -1,
  topics: [{ name, partitions: partitions.map(([partitionIndex, timestamp]) => ({ partitionIndex, timestamp })) }]
})
add('ListOffsets', 'unknown topic', listOffsets('none', [0, -1]))
add('ListOffsets', 'empty logs', listOffsets('multi', [0, -2], [1, -1], [2, -3]))
add('ListOffsets', 'greatest of no times', listOffsets('timeless', [0, -3]), since(7, 11))
add('ListOffsets', 'twice', listOffsets('topic', [0, -1], [0, -1]))

const leaderEpoch = (topic: string, partition: Body): Body => ({
  topics: [{ topic, partitions: [{ partition: 0, leaderEpoch: 0, ...partition }] }]
})
add('OffsetForLeaderEpoch', 'good', leaderEpoch('topic', {}))
add('OffsetForLeaderEpoch', 'empty log', leaderEpoch('multi', {}))
add('OffsetForLeaderEpoch', 'future epoch', leaderEpoch('topic', { leaderEpoch: 5 }))
add('OffsetForLeaderEpoch', 'unknown partition', leaderEpoch('topic', { partition: 7 }))
add('OffsetForLeaderEpoch', 'unknown topic', leaderEpoch('none', {}))
add('OffsetForLeaderEpoch', 'twice', {
  topics: [{ topic: 'topic', partitions: [0, 5].map((epoch) => ({ partition: 0, leaderEpoch: epoch })) }]
})
add('OffsetForLeaderEpoch', 'unknown leader epoch', leaderEpoch('topic', { currentLeaderEpoch: 9 }))

add(
  'Produce',
  'to be deleted',
  produceTo('shrinking', () => batch({ records: [{ value: 'a' }, { value: 'b' }, { value: 'c' }] })),
  [12]
)
const deleteRecords = (...wanted: [string, number, number][]): Body => ({
  topics: wanted.map(([name, partitionIndex, offset]) => ({ name, partitions: [{ partitionIndex, offset }] })),
  timeoutMs: 1000
})
add('DeleteRecords', 'good', deleteRecords(['shrinking', 0, 1]))
add(
  'DeleteRecords',
  'wrong',
  deleteRecords(['shrinking', 0, 99], ['none', 0, 0], ['compacted', 0, 0], ['__consumer_offsets', 0, 0])
)
add('DeleteRecords', 'where nothing else deletes', deleteRecords(['kept', 0, 0]))
add('DeleteRecords', 'to the end', deleteRecords(['shrinking', 0, -1]))
add('DeleteRecords', 'a partition twice', deleteRecords(['shrinking', 0, 99], ['shrinking', 0, 1]))
add('DeleteRecords', 'a partition twice in one topic', {
  topics: [
    { name: 'shrinking', partitions: [1, 99].map((offset) => ({ partitionIndex: 0, offset })) },
    { name: 'topic', partitions: [] }
  ],
  timeoutMs: 1000
})
add('DeleteRecords', 'negative', deleteRecords(['shrinking', 0, -5]))
add('ListOffsets', 'after the deletion', listOffsets('shrinking', [0, -2]))

// ---- metadata

add('Metadata', 'good', (version) => ({
  topics: [{ name: 'topic' }],
  ...(version >= 8 ? { includeTopicAuthorizedOperations: true } : {}),
  ...(version >= 8 && version <= 10 ? { includeClusterAuthorizedOperations: true } : {})
}))
add('Metadata', 'unknown topic', { topics: [{ name: 'none' }], allowAutoTopicCreation: false }, since(4, 13))
add('Metadata', 'bad name', { topics: [{ name: 'a/b' }] })
add('Metadata', 'unknown id', { topics: [{ topicId: UNKNOWN_ID, name: null }] }, [12, 13])
add('Metadata', 'id too early', (_, ids) => ({ topics: [{ topicId: ids.topic, name: 'topic' }] }), [10, 11])
add('Metadata', 'no name', { topics: [{ name: null }] }, [10, 11])
add('DescribeCluster', 'good', { includeClusterAuthorizedOperations: true })
add('DescribeCluster', 'controllers', { endpointType: 2 }, [1, 2])
add('DescribeCluster', 'nonsense', { endpointType: 5 }, [1, 2])
const pages: Record<string, Body> = {
  one: { topics: [{ name: 'multi' }] },
  page: { topics: [{ name: 'multi' }, { name: 'topic' }], responsePartitionLimit: 2 },
  'next page': {
    topics: [{ name: 'multi' }, { name: 'topic' }],
    responsePartitionLimit: 2,
    cursor: { topicName: 'multi', partitionIndex: 2 }
  },
  'cursor elsewhere': {
    topics: [{ name: 'multi' }, { name: 'topic' }],
    cursor: { topicName: 'nnn', partitionIndex: 0 }
  },
  'cursor beyond': { topics: [{ name: 'multi' }], cursor: { topicName: 'multi', partitionIndex: 44 } },
  'negative cursor': { topics: [{ name: 'multi' }], cursor: { topicName: 'multi', partitionIndex: -1 } },
  unknown: { topics: [{ name: 'none' }, { name: 'a/b' }, { name: 'multi' }] },
  'no room': { topics: [{ name: 'multi' }], responsePartitionLimit: 0 }
}
for (const [label, body] of Object.entries(pages)) add('DescribeTopicPartitions', label, body)

// ---- groups

const commit = (topic: Body, options: Body = {}, partition: Body = {}): Body => ({
  groupId: 'plain',
  topics: [{ ...topic, partitions: [{ partitionIndex: 0, committedOffset: 3, committedMetadata: 'm', ...partition }] }],
  ...options
})
add('OffsetCommit', 'good', (version, ids) => commit(named(version, 10, ids)))
add('OffsetCommit', 'unknown topic', (version, ids) => commit(named(version, 10, ids, 'none')))
add('OffsetCommit', 'unknown partition', (version, ids) => commit(named(version, 10, ids), {}, { partitionIndex: 9 }))
add('OffsetCommit', 'long metadata', (version, ids) =>
  commit(named(version, 10, ids), {}, { committedMetadata: 'x'.repeat(5000) })
)
add('OffsetCommit', 'stranger', (version, ids) =>
  commit(named(version, 10, ids), { generationIdOrMemberEpoch: 5, memberId: 'nobody' })
)
add('OffsetCommit', 'a partition twice', (version, ids) => {
  const partitions = [5, 6].map((committedOffset) => ({ partitionIndex: 0, committedOffset, committedMetadata: 'm' }))
  return { groupId: 'twice', topics: [{ ...named(version, 10, ids), partitions }] }
})
add('OffsetCommit', 'no group', (version, ids) => commit(named(version, 10, ids), { groupId: '' }))
const offsetFetch = (groupId: string, name: string | null) => (version: number, ids: Ids) => {
  const wanted = name === null ? null : [{ ...named(version, 10, ids, name), partitionIndexes: [0, 1] }]
  return version >= 8 ? { groups: [{ groupId, topics: wanted }] } : { groupId, topics: wanted }
}
add('OffsetFetch', 'good', offsetFetch('plain', 'topic'))
add('OffsetFetch', 'an offset committed twice', offsetFetch('twice', 'topic'))
add('OffsetFetch', 'unknown topic', offsetFetch('plain', 'none'))
add('OffsetFetch', 'all', offsetFetch('plain', null), since(2, 10))
add('OffsetFetch', 'all of an unknown group', offsetFetch('nobody', null), since(2, 10))
add('OffsetFetch', 'no group', offsetFetch('', 'topic'))
add('DescribeGroups', 'some', (version) => ({
  groups: ['plain', 'nobody', ''],
  ...(version >= 3 ? { includeAuthorizedOperations: true } : {})
}))
add('ListGroups', 'all', {})
add('ListGroups', 'by state', { statesFilter: ['Empty', 'Nonsense'] }, [4, 5])
add('ListGroups', 'by type', { typesFilter: ['classic'] }, [5])
add('ListGroups', 'by no type', { typesFilter: ['nonsense'] }, [5])
add('DeleteGroups', 'nobody', { groupsNames: ['nobody', '', 'nobody'] })
add('OffsetDelete', 'some', {
  groupId: 'plain',
  topics: [
    { name: 'topic', partitions: [{ partitionIndex: 0 }, { partitionIndex: 7 }] },
    { name: 'none', partitions: [{ partitionIndex: 0 }] }
  ]
})
add('OffsetDelete', 'of nobody', {
  groupId: 'nobody',
  topics: [{ name: 'topic', partitions: [{ partitionIndex: 0 }] }]
})
add('TxnOffsetCommit', 'to missing partitions', (version, ids) => ({
  transactionalId: 'none',
  groupId: 'plain',
  producerId: 5,
  topics: ['topic', 'none'].map((name) => ({
    ...named(version, 6, ids, name),
    partitions: [{ partitionIndex: 7, committedOffset: 1 }]
  }))
}))
for (const groupId of ['plain', 'nobody', '']) {
  const member = { groupId, generationId: 3, memberId: 'm' }
  add('Heartbeat', `group "${groupId}"`, member)
  add('SyncGroup', `group "${groupId}"`, (version) => ({
    ...member,
    ...(version >= 5 ? { protocolType: 'consumer', protocolName: 'range' } : {})
  }))
  add('LeaveGroup', `group "${groupId}"`, (version) =>
    version >= 3 ? { groupId, members: [{ memberId: 'm' }] } : { groupId, memberId: 'm' }
  )
}
const join = (options: Body = {}): Body => ({
  groupId: 'joined',
  sessionTimeoutMs: 10_000,
  rebalanceTimeoutMs: 1_000,
  protocolType: 'consumer',
  protocols: [{ name: 'range', metadata: Buffer.alloc(0) }],
  ...options
})
add('JoinGroup', 'session timeout', join({ sessionTimeoutMs: 5 }))
add('JoinGroup', 'no group', join({ groupId: '' }))
add('JoinGroup', 'no protocols', join({ protocols: [] }))
add('JoinGroup', 'no type', join({ protocolType: '' }))
add('JoinGroup', 'stranger', join({ memberId: 'stranger' }))
const coordinator =
  (keyType: number, ...keys: string[]) =>
  (version: number) => ({
    ...(version >= 1 ? { keyType } : {}),
    ...(version >= 4 ? { coordinatorKeys: keys } : { key: keys[0] })
  })
add('FindCoordinator', 'groups', coordinator(0, 'group', 'other'))
add('FindCoordinator', 'empty', coordinator(0, ''))
add('FindCoordinator', 'nonsense', coordinator(9, 'group'), since(1, 6))
add('FindCoordinator', 'bad share key', coordinator(2, 'group'), since(1, 6))
add('InitProducerId', 'empty transactional id', { transactionalId: '', transactionTimeoutMs: 0 })
add('InitProducerId', 'epoch missing', { transactionalId: null, transactionTimeoutMs: 0, producerId: 4 }, [3, 4, 5])

export const answerCases: readonly ResponseCase[] = [...cases, ...adminCases]
