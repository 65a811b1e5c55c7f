import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import { type Admin, AssignerProtocol } from '../src/index.ts'
import { type CallName, failure, keyed, overNative, partitionsLedBy, refuse, watch } from './native-clients.ts'

/** The two partitions of each topic have the offsets 10 to 20 and 11 to 21. The group `g` is empty. */
function start(t: TestContext) {
  const fixture = overNative(t, {
    describeClassicGroups: () => keyed({ g: { groupState: 'Empty', members: [] } }),
    listOffsets: ([{ spec }]: { spec: unknown }[]) => {
      const [first, second] = spec === 'earliest' ? [10, 11] : spec === 'latest' ? [20, 21] : [0, -1]
      return keyed({ 'a-0': { offset: first }, 'a-1': { offset: second } })
    }
  })
  const committed = () =>
    fixture
      .calls('alterConsumerGroupOffsets')
      .map(([, list]) => (list as { offset: number }[]).map(({ offset }) => offset))
  return { ...fixture, committed, admin: fixture.kafka.admin() }
}

const topic = 'a'
const group = { groupId: 'g', topic }
const entries = (...offsets: string[]) => offsets.map((offset, partition) => ({ partition, offset }))
const FILTER = { resourceType: 2, resourcePatternType: 4, operation: 3, permissionType: 2 } as const
const NAMES = { resourceName: 'a', principal: 'User:u', host: 'h' }
const ACL = { ...FILTER, ...NAMES }
const BINDING = { ...NAMES, resourceType: 'TOPIC', patternType: 'PREFIXED', operation: 'READ', permission: 'DENY' }
const RESOURCE = { type: 2 as const, name: 'a', configEntries: [{ name: 'kept', value: '1' }] }
const move = (partition: number, replicas: unknown) => ({ topic, partitionAssignment: [{ partition, replicas }] })
const call = (admin: Admin, method: string, argument: unknown) =>
  (admin[method as keyof Admin] as (argument: unknown) => Promise<unknown>)(argument)

test('invalid arguments are refused before any request', async (t) => {
  const { admin, called } = start(t)
  const lists = (name: string, ...values: unknown[]) => ['text', ...values].map((value) => ({ [name]: value }))
  const badConfigs = ['x', [null], [{ value: '1' }], [{ name: 'n' }], [{ name: 'n', value: {} }]]
  const badResources = [[], [{ ...RESOURCE, type: 3 }], [{ ...RESOURCE, name: '' }], [{ ...RESOURCE, name: 1 }]]
  const invalid = {
    createTopics: lists(
      'topics',
      [{ topic }, {}],
      [{ topic }, { topic }],
      [{ topic, numPartitions: 'x' }],
      ...badConfigs.map((configEntries) => [{ topic, configEntries }])
    ),
    deleteTopics: lists('topics', ['a', 1]),
    createPartitions: lists('topicPartitions', [], [{ topic }, { topic }]),
    fetchTopicMetadata: lists('topics', ['']),
    fetchOffsets: [{}, { ...group, topics: 'a' }],
    fetchTopicOffsets: ['', 1],
    fetchTopicOffsetsByTimestamp: [''],
    setOffsets: [
      { topic, partitions: entries('1') },
      { groupId: 'g', partitions: entries('1') },
      { ...group, partitions: [] },
      { ...group, partitions: entries('') }
    ],
    resetOffsets: [{ topic }, { groupId: 'g' }],
    describeConfigs: lists('resources', undefined, ...badResources, [{ ...RESOURCE, configNames: 'x' }]),
    alterConfigs: lists(
      'resources',
      ...badResources,
      ...badConfigs.toSpliced(1, 1).map((configEntries) => [{ ...RESOURCE, configEntries }])
    ),
    deleteGroups: ['g', ['g', 1]],
    describeGroups: ['g'],
    createAcls: lists('acl', [], [ACL, FILTER], [{ ...ACL, operation: 99 }]),
    describeAcls: [{}, { ...FILTER, host: null }],
    deleteAcls: lists('filters', [], [FILTER, { ...FILTER, principal: null }]),
    deleteTopicRecords: [{ partitions: entries('1') }, { topic, partitions: [] }, { topic, partitions: entries('') }],
    alterPartitionReassignments: lists(
      'topics',
      [{ topic }],
      [move(-1, [])],
      [move(0, [1, '2'])],
      [move(0, 1)],
      [move(0, []), move(1, [])]
    ),
    listPartitionReassignments: lists('topics', [{ partitions: [] }], [{ topic, partitions: [-1] }])
  }
  for (const [method, list] of Object.entries(invalid))
    for (const argument of list)
      await assert.rejects(
        call(admin, method, argument),
        { name: 'KafkaJSNonRetriableError' },
        `${method} ${JSON.stringify(argument)}`
      )
  assert.deepEqual(called(), ['admin', 'describeCluster'])
})

test('the refusal of a broker reaches the caller', async (t) => {
  const { admin, native } = start(t)
  for (const [method, argument, refusing = method] of [
    ['deleteTopics', { topics: [topic] }],
    ['createPartitions', { topicPartitions: [{ topic, count: 3 }] }],
    ['createAcls', { acl: [ACL] }],
    ['deleteAcls', { filters: [FILTER] }],
    ['alterConfigs', { resources: [RESOURCE] }, 'incrementalAlterConfigs'],
    ['setOffsets', { ...group, partitions: entries('1') }, 'alterConsumerGroupOffsets'],
    ['resetOffsets', group, 'alterConsumerGroupOffsets'],
    ['fetchOffsets', { ...group, topics: [topic], resolveOffsets: true }, 'alterConsumerGroupOffsets'],
    ['deleteTopicRecords', { topic, partitions: entries('1') }, 'describeTopics']
  ] as [string, object, CallName?][]) {
    native[refusing as CallName] = () => keyed({}, { a: 'POLICY_VIOLATION' })
    await assert.rejects(call(admin, method, argument), { type: 'POLICY_VIOLATION' }, method)
  }
})

test('validateOnly reaches the broker, and no leader is awaited', async (t) => {
  const { admin, calls } = start(t)
  const validateOnly = true
  const placed = { topic: 'b', numPartitions: -1, replicaAssignment: [{ partition: 0, replicas: [2] }] }
  await admin.createTopics({
    validateOnly,
    timeout: 5,
    topics: [{ topic, numPartitions: 2, replicationFactor: 3, configEntries: RESOURCE.configEntries }, placed]
  })
  await admin.createPartitions({ validateOnly, timeout: 0, topicPartitions: [{ topic, count: 3, assignments: [[1]] }] })
  await admin.alterConfigs({ validateOnly, resources: [RESOURCE] })
  const created = [
    { name: 'a', numPartitions: 2, replicationFactor: 3, configs: { kept: '1' } },
    { name: 'b', replicasAssignments: { 0: [2] }, configs: {} }
  ]
  assert.deepEqual(calls('createTopics'), [[created, { validateOnly, timeoutMs: 5 }]])
  assert.deepEqual(calls('createPartitions'), [
    [{ a: { totalCount: 3, assignments: [[1]] } }, { validateOnly, timeoutMs: undefined }]
  ])
  assert.deepEqual(calls('incrementalAlterConfigs')[0][1], { validateOnly })
  assert.deepEqual(calls('describeTopics'), [])
})

test('existing topics are not an error, unless another topic has one', async (t) => {
  const { admin, native } = start(t)
  const create = () => admin.createTopics({ topics: [{ topic }, { topic: 'b' }] })
  native.createTopics = () => keyed({}, { a: 'TOPIC_ALREADY_EXISTS' })
  assert.equal(await create(), false)
  native.createTopics = () => keyed({}, { a: 'TOPIC_ALREADY_EXISTS', b: 'POLICY_VIOLATION' })
  assertFields(await create().catch(({ errors }) => errors.map((error: object) => ({ ...error }))), [
    { topic, code: 36 },
    { topic: 'b', code: 44 }
  ])
})

test('createTopics waits until every partition has a leader, up to its timeout', async (t) => {
  const { admin, native, advance } = start(t)
  const topics = [{ topic }, { topic: 'b' }]
  const a = { partitions: partitionsLedBy(1) }
  native.describeTopics = () => keyed({ a })
  const results = [{}, { timeout: 70 }, { waitForLeaders: false }].map((options) =>
    watch(admin.createTopics({ topics, ...options }))
  )
  await advance(50)
  native.describeTopics = () => keyed({ a, b: { partitions: partitionsLedBy(1, undefined) } })
  await advance(50)
  assert.deepEqual(
    results.map(({ state }) => state),
    ['pending', 'KafkaJSNonRetriableError', 'done']
  )
  native.describeTopics = () => keyed({ a, b: a })
  await advance(50)
  assert.equal(results[0].state, 'done')
})

test('alterConfigs removes only those settings of the resource itself that it does not name', async (t) => {
  const { admin, native, calls } = start(t)
  const sources = {
    kept: 'DYNAMIC_TOPIC_CONFIG',
    topic: 'DYNAMIC_TOPIC_CONFIG',
    broker: 'DYNAMIC_BROKER_CONFIG',
    other: 'DYNAMIC_GROUP_CONFIG'
  }
  const config = { entries: Object.entries(sources).map(([name, source]) => ({ name, source, synonyms: [] })) }
  native.describeConfigs = () => keyed({ 'TOPIC:a': config, 'BROKER:1': config })
  await admin.alterConfigs(partial({ resources: [RESOURCE, { ...RESOURCE, type: 4, name: '1' }] }))
  const ops = (name: string) => [...RESOURCE.configEntries, { name, op: 'DELETE' }]
  assert.deepEqual(calls('incrementalAlterConfigs'), [
    [
      [
        { type: 'TOPIC', name: 'a', ops: ops('topic') },
        { type: 'BROKER', name: '1', ops: ops('broker') }
      ],
      { validateOnly: false }
    ]
  ])
  const { resources } = await admin.describeConfigs({
    includeSynonyms: false,
    resources: [RESOURCE, { ...RESOURCE, configNames: ['broker'] }]
  })
  assert.deepEqual(
    resources.map(({ configEntries }) => configEntries.map(({ configSource }) => configSource)),
    [[1, 1, 2, 0], [2]]
  )
})

test('a filter of ACLs keeps all its fields, and an ACL that was not deleted is an error', async (t) => {
  const { admin, native, calls } = start(t)
  native.deleteAcls = () => keyed({ filter: { deleted: [BINDING], failed: new Map() } })
  const { filterResponses } = await admin.deleteAcls({ filters: [ACL] })
  assert.deepEqual(
    [filterResponses, calls('deleteAcls')],
    [[{ errorCode: 0, matchingAcls: [{ errorCode: 0, ...ACL }] }], [[[BINDING]]]]
  )
  native.deleteAcls = () => keyed({ filter: { deleted: [], failed: new Map([['acl', failure('INVALID_REQUEST')]]) } })
  await assert.rejects(admin.deleteAcls({ filters: [ACL] }), { type: 'INVALID_REQUEST' })
  native.describeAcls = async () => [BINDING, { ...BINDING, patternType: 'LITERAL' }, BINDING]
  assert.deepEqual(
    (await admin.describeAcls(FILTER)).resources.map(({ acls }) => acls.length),
    [2, 1]
  )
})

test('the error of a call for several items names those that failed', async (t) => {
  const { admin, native, calls } = start(t)
  const deleteRecords = () => admin.deleteTopicRecords({ topic, partitions: entries('5', '-1', '7') })
  const partitionAssignment = [
    { partition: 0, replicas: [] },
    { partition: 1, replicas: [2] }
  ]
  const reassign = () => admin.alterPartitionReassignments({ topics: [{ topic, partitionAssignment }] })
  await Promise.all([deleteRecords(), reassign()])
  assert.deepEqual(await admin.deleteGroups(['g']), [{ groupId: 'g', errorCode: 0 }])
  assert.deepEqual(
    calls('deleteRecords')[0][0],
    [5, -1, 7].map((beforeOffset, partition) => ({ topic, partition, beforeOffset }))
  )
  assert.deepEqual(
    calls('alterPartitionReassignments')[0][0],
    [null, [2]].map((targetReplicas, partition) => ({ topic, partition, targetReplicas }))
  )
  native.deleteRecords = native.alterPartitionReassignments = () =>
    keyed({}, { 'a-1': 'NOT_LEADER_OR_FOLLOWER', 'a-2': 'UNKNOWN_TOPIC_OR_PARTITION' })
  const { partitions, retriable } = await deleteRecords().catch((error) => error)
  assert.equal(retriable, false)
  assert.equal(partitions.length, 2)
  assert.equal(partitions[0].error.code, 6)
  assert.equal(partitions[1].error.name, 'KafkaJSBrokerNotFound')
  const { errors } = await reassign().catch((error) => error)
  assert.equal(errors.length, 1)
  assert.deepEqual(errors[0].topic, topic)
  assert.equal(errors[0].partition, 1)
  native.deleteConsumerGroups = () => keyed({}, { h: 'NON_EMPTY_GROUP' })
  assertFields(await admin.deleteGroups(['g', 'h']).catch(({ groups }) => groups), [{ groupId: 'h', errorCode: 68 }])
})

test('the offsets of a group with members, or one that cannot be described, are not changed', async (t) => {
  const { admin, native, committed } = start(t)
  native.describeClassicGroups = () => keyed({}, { g: 'GROUP_ID_NOT_FOUND' })
  const members = [{ assignment: [0, 1].map((partition) => ({ topic, partition })) }]
  for (const g of [
    { groupState: 'Assigning', members: [] },
    { groupState: 'Empty', members }
  ]) {
    native.describeConsumerGroups = () => keyed({ g })
    await assert.rejects(admin.resetOffsets({ ...group, earliest: true }), /no running instances/)
  }
  const [{ memberAssignment }] = (await admin.describeGroups(['g'])).groups[0].members
  assert.deepEqual(AssignerProtocol.MemberAssignment.decode(memberAssignment)?.assignment, { a: [0, 1] })
  native.describeConsumerGroups = () => keyed({}, { g: 'GROUP_AUTHORIZATION_FAILED' })
  await assert.rejects(admin.resetOffsets({ ...group, earliest: true }), { type: 'GROUP_AUTHORIZATION_FAILED' })
  native.describeConsumerGroups = native.describeClassicGroups
  await admin.resetOffsets({ ...group, earliest: true })
  assert.deepEqual(committed(), [[10, 11]])
})

test('the offsets -1 and -2, and a time without a message, are the ends of their own partitions', async (t) => {
  const { admin, committed, calls } = start(t)
  await admin.setOffsets({ ...group, partitions: entries('-1', '-2') })
  await admin.setOffsets({ ...group, partitions: entries('0', '-1') })
  await admin.resetOffsets(group as never)
  assert.deepEqual(committed(), [
    [20, 11],
    [0, 21],
    [20, 21]
  ])
  assert.deepEqual(calls('listOffsets')[1][1], { isolationLevel: 'read_committed' })
  assert.deepEqual(await admin.fetchTopicOffsetsByTimestamp(topic, 5), entries('0', '21'))
  assert.deepEqual(await admin.fetchTopicOffsetsByTimestamp(topic), entries('20', '21'))
})

test('fetchOffsets commits only with resolveOffsets, and only when an offset is missing', async (t) => {
  const { admin, native, committed } = start(t)
  const offsets = new Map([
    ['a-0', { topic, partition: 0, offset: 0 }],
    ['a-1', null]
  ])
  native.listConsumerGroupOffsets = () => keyed({ g: { offsets } })
  const fetch = async (options: object) =>
    (await admin.fetchOffsets({ groupId: 'g', ...options }))[0].partitions.map(({ offset }) => offset)
  assert.deepEqual(
    [await fetch({ topics: [topic] }), await fetch({ resolveOffsets: true }), committed()],
    [['0', '-1'], ['0'], []]
  )
  assert.deepEqual(await fetch({ topics: [topic], resolveOffsets: true }), ['0', '21'])
  assert.deepEqual(committed(), [[0, 21]])
})

test('a failed connect closes its native client, and the next one tries again', async (t) => {
  const { admin, native, called } = start(t)
  const events: string[] = []
  for (const name of [admin.events.CONNECT, admin.events.DISCONNECT])
    admin.on(name, ({ type }) => void events.push(type))
  native.describeCluster = refuse('SASL_AUTHENTICATION_FAILED')
  await assert.rejects(admin.connect(), { name: 'KafkaJSSASLAuthenticationError' })
  native.describeCluster = async () => ({})
  await admin.connect()
  native.closeAll = refuse('INVALID_REQUEST')
  await assert.rejects(admin.disconnect(), { type: 'INVALID_REQUEST' })
  await admin.disconnect()
  assert.equal(called().join(' '), 'admin describeCluster closeAll admin describeCluster closeAll')
  assert.deepEqual(events, ['admin.connect', 'admin.disconnect'])
})

test('an attempt that disconnect has ended leaves a newer connection alone', async (t) => {
  const { admin, native, called, advance } = start(t)
  const early = watch(admin.connect())
  await admin.disconnect()
  const response = Promise.withResolvers<void>()
  native.describeCluster = () => response.promise
  const late = watch(admin.connect())
  await advance()
  await admin.disconnect()
  native.describeCluster = async () => ({})
  await admin.connect()
  response.resolve()
  await advance()
  await admin.listTopics()
  assert.deepEqual([early.state, late.state], Array(2).fill('KafkaJSNonRetriableError'))
  assert.equal(called().join(' '), 'admin describeCluster admin describeCluster closeAll listTopics')
})
