import assert from 'node:assert/strict'
import { test } from 'node:test'
import { tierProperties } from '@odradek/config'
import {
  CONFIG_RESOURCE_BROKER,
  DIRECTORY_LOST,
  DIRECTORY_MIGRATING,
  DIRECTORY_UNASSIGNED,
  MetadataDelta,
  MetadataImage,
  type MetadataRecord
} from '@odradek/metadata'
import { ErrorCode, ExtensionValue } from '@odradek/protocol'
import { RECREATED_LOG_FILE } from '@odradek/storage'
import { partial } from '@odradek/testkit/partial'
import { DIRECTORY_DAMAGED } from '../../src/lifecycle/lost-replicas.ts'
import { MetadataApplier } from '../../src/lifecycle/metadata-applier.ts'
import { logOwnersFrom, PartitionLogs } from '../../src/lifecycle/partition-logs.ts'
import { committed } from '../support/partitions.ts'
import {
  batchAt,
  brokerRecord,
  configRecord,
  directoryOf,
  fail,
  idFor,
  never,
  type Placement,
  partitionRecord,
  removeTopicRecord,
  SECOND_DIRECTORY,
  TOPIC_ID,
  topicRecord,
  VirtualNode,
  watch
} from '../support/virtual-node.ts'

const { NONE, KAFKA_STORAGE_ERROR, NOT_LEADER_OR_FOLLOWER, UNKNOWN_TOPIC_OR_PARTITION } = ErrorCode
const EVENTS = { topic: 'events', partition: 0 }
const GONE = idFor('gone')
const TIERED = tierProperties('/store')
const inDirectory = (id: string, others = [directoryOf(2), directoryOf(3)]): Placement => ({
  directories: [id, ...others]
})

async function openApplier(overrides = {}) {
  const node = await VirtualNode.open({ 'log.dirs': '/data,/second', ...overrides })
  const seen = { misplaced: 0, calls: [] as string[], leaving: [] as { ending: AbortSignal; onSecured(): void }[] }
  const deleted = new Set<string>()
  const logs = new PartitionLogs({
    ...node,
    metadata: { readDeletedTopics: async () => deleted },
    onMisplaced: () => seen.misplaced++,
    remote: () => ({ secureRemoved: (_, ending, onSecured) => seen.leaving.push({ ending, onSecured }) })
  })
  const coordinator = (name: string) => ({
    onElection: (index: number, epoch: number) => seen.calls.push(`${name}-${index} elected ${epoch}`),
    onResignation: (index: number, epoch?: number) => seen.calls.push(`${name}-${index} resigned ${epoch}`),
    onTopicsDeleted: async ([topic]: { name: string }[]) => seen.calls.push(`forgets ${topic.name}`),
    onMetadata() {}
  })
  const applier = new MetadataApplier({
    ...node,
    logs,
    groups: partial(coordinator('groups')),
    transactions: partial(coordinator('transactions')),
    sharing: partial(coordinator('sharing'))
  })
  const apply = async (...records: MetadataRecord[]) => {
    applier.onImage(node.publish(...records), node.image)
    await node.world.settle()
  }
  const errorCode = () => node.replicas.get('events', 0)?.errorCode ?? node.replicas.missingCode('events', 0)
  const folders = async () =>
    (await node.world.disk.readdir('/data'))
      .filter((name) => /-\d/.test(name))
      .map((name) => name.replace(/\.\w+-/, ' '))
      .sort()
  return { node, world: node.world, logs, applier, apply, seen, deleted, errorCode, folders }
}

test('a missing log is created only where it cannot be mistaken for one with records', async () => {
  const spare = { leader: 2, isr: [2] }
  const leaderless = { leader: -1, ...inDirectory(GONE) }
  const othersLost = { leader: -1, ...inDirectory(GONE, [DIRECTORY_LOST, GONE]) }
  const rows: [Placement, ('offline' | 'given up' | 'fenced' | 'running')[], isCreated: boolean][] = [
    [{}, [], true],
    [{}, ['offline'], false],
    [{}, ['offline', 'running'], true],
    [spare, ['offline'], true],
    [{ ...spare, elr: [1] }, ['offline'], false],
    [{ ...spare, lastKnownElr: [1] }, ['offline'], false],
    [{ ...spare, ...inDirectory(SECOND_DIRECTORY) }, ['offline'], false],
    [{ ...spare, ...inDirectory(DIRECTORY_UNASSIGNED) }, ['offline'], true],
    [inDirectory(DIRECTORY_UNASSIGNED), [], true],
    [inDirectory(DIRECTORY_MIGRATING), [], true],
    [inDirectory(DIRECTORY_DAMAGED), [], true],
    [inDirectory(GONE), [], false],
    [{ ...spare, ...inDirectory(GONE) }, [], true],
    [leaderless, [], false],
    [leaderless, ['given up'], false],
    [othersLost, [], false],
    [othersLost, ['given up'], true],
    [othersLost, ['given up', 'fenced'], false],
    [{ leader: -1, ...inDirectory(GONE, [GONE, GONE]) }, ['given up', 'fenced'], true],
    [{ ...leaderless, replicas: [1, 8, 9] }, ['given up'], true]
  ]
  for (const [placement, events, isCreated] of rows) {
    const { node, apply, errorCode } = await openApplier(
      events.includes('given up') ? { 'odradek.lost.directory.ids': GONE } : {}
    )
    if (events.includes('offline')) node.logs.liveDirectories[1].fail(new Error('planned'), 'a write')
    if (events.includes('running')) await apply()
    node.publish(brokerRecord(1, { logDirs: [] }), brokerRecord(2, { fenced: events.includes('fenced') }))
    await apply(partitionRecord(placement))
    await apply(partitionRecord(placement))
    assert.deepEqual(
      [errorCode(), node.logs.get(EVENTS) !== undefined],
      [isCreated ? NONE : KAFKA_STORAGE_ERROR, isCreated],
      JSON.stringify([placement, events])
    )
  }
})

test('logs that a full disk has refused are created when it has room, and their coordinators start', async () => {
  const { node, world, applier, apply, seen } = await openApplier()
  const [data, second] = node.logs.liveDirectories
  const topicId = idFor('__consumer_offsets')
  data.setReadOnly('planned')
  await apply(
    topicRecord('__consumer_offsets'),
    partitionRecord({ topicId }),
    partitionRecord({ topicId, partitionId: 1 })
  )
  applier.openAgain()
  await applier.whenApplied()
  assert.equal(node.replicas.size, 0)
  assert.equal(node.replicas.offlineCount, 2)
  assert.equal(world.errors.filter((line) => /opened/.test(line)).length, 1)
  seen.calls.length = 0
  second.fail(new Error('planned'), 'a write')
  data.setWritable()
  applier.openAgain()
  applier.openAgain()
  await applier.whenApplied()
  assert.equal(node.replicas.size, 2)
  assert.equal(node.replicas.offlineCount, 0)
  assert.deepEqual(seen.calls, ['groups-0 elected 3', 'groups-1 elected 3'])
})

test('a log whose creation breaks its disk is created on the next one, which the controller learns', async (t) => {
  const { node, apply, seen } = await openApplier()
  t.mock.method(node.logs.liveDirectories[0].folders, 'create', fail)
  await apply(partitionRecord())
  assert.equal(node.replicas.get('events', 0)?.log.path, '/second/events-0')
  assert.equal(seen.misplaced, 1)
})

test('a log whose directory fails while it is opened serves nothing', async () => {
  const { logs, apply, errorCode } = await openApplier()
  logs.checkDirectory = (_, log) => log.directory.fail(new Error('planned'), 'a write')
  await apply(partitionRecord({ leader: 2 }))
  assert.equal(errorCode(), KAFKA_STORAGE_ERROR)
})

test('the directory is reported when the metadata differs, or an active, eligible replica was not elected', async () => {
  const { apply, seen } = await openApplier()
  const rows: [Placement, number, fenced?: boolean][] = [
    [{}, 0],
    [inDirectory(DIRECTORY_LOST), 1],
    [{ leader: -1 }, 1],
    [{ leader: -1, isr: [], elr: [1] }, 1],
    [{ leader: -1, isr: [2] }, 0],
    [{ leader: -1 }, 0, true]
  ]
  for (const [placement, reports, fenced = false] of rows) {
    seen.misplaced = 0
    await apply(brokerRecord(1, { fenced }), partitionRecord(placement))
    assert.equal(seen.misplaced, reports, JSON.stringify(placement))
  }
})

test('a replica that is moved away, deleted or replaced ends its waits and loses its log, also an unopened one', async () => {
  const rows: [MetadataRecord[], number, string[]][] = [
    [[partitionRecord({ leader: 2, replicas: [2] })], NOT_LEADER_OR_FOLLOWER, ['events-0 delete']],
    [[removeTopicRecord()], UNKNOWN_TOPIC_OR_PARTITION, ['events-0 delete']],
    [
      [removeTopicRecord(), topicRecord('events', GONE), partitionRecord({ topicId: GONE })],
      UNKNOWN_TOPIC_OR_PARTITION,
      ['events-0', 'events-0 delete']
    ]
  ]
  for (const [records, expected, left] of rows) {
    const { node, apply, folders } = await openApplier()
    await apply(partitionRecord())
    const wait = watch(committed(node.replicas.get('events', 0) ?? assert.fail(), 1))
    await apply(...records)
    assert.deepEqual(
      [wait.value, await folders(), node.replicas.topicById(TOPIC_ID), node.replicas.topic('events')?.id],
      [expected, left, undefined, left.length > 1 ? GONE : undefined]
    )
    const unopened = await openApplier()
    await unopened.apply(partitionRecord(inDirectory(GONE)))
    await unopened.apply(...records)
    assert.equal(unopened.node.replicas.offlineCount, 0)
  }
})

test('each coordinator follows the role of its replica, also one that is taken late, and resigns from a deleted topic', async () => {
  for (const [topic, name] of [
    ['__consumer_offsets', 'groups'],
    ['__transaction_state', 'transactions'],
    ['__share_group_state', 'sharing']
  ]) {
    const { node, apply, seen } = await openApplier()
    const topicId = idFor(topic)
    await apply(
      topicRecord(topic),
      partitionRecord({ topicId }),
      partitionRecord({ topicId, partitionId: 1 }),
      partitionRecord()
    )
    node.host.mayLead = () => false
    await apply(partitionRecord({ topicId, partitionId: 1, leaderEpoch: 4 }))
    node.host.mayLead = () => true
    node.replicas.get(topic, 1)?.takeLateRole()
    await apply(removeTopicRecord(topicId))
    assert.deepEqual(seen.calls, [
      `${name}-0 elected 3`,
      `${name}-1 elected 3`,
      `${name}-1 resigned undefined`,
      `${name}-1 resigned 4`,
      `${name}-1 elected 4`,
      `${name}-0 resigned undefined`,
      `${name}-1 resigned undefined`,
      `forgets ${topic}`
    ])
  }
})

test('a coordinator resigns while the logs of the same image still open, but not for a new epoch of its leader', async () => {
  const { node, logs, apply, seen } = await openApplier()
  const topicId = idFor('__consumer_offsets')
  await apply(topicRecord('__consumer_offsets'), partitionRecord({ topicId }))
  await apply(partitionRecord({ topicId, leaderEpoch: 4, partitionEpoch: 1 }))
  assert.deepEqual(seen.calls.splice(0), ['groups-0 elected 3', 'groups-0 elected 4'])

  logs.open = () => new Promise(() => {})
  await apply(partitionRecord({ topicId, leader: 2, leaderEpoch: 5, partitionEpoch: 2 }), partitionRecord())
  assert.deepEqual([seen.calls, node.replicas.get('events', 0)], [['groups-0 resigned undefined'], undefined])
})

test('an image waits for the logs of the one before, and one that cannot be applied halts the broker', async (t) => {
  const { node, world, logs, applier, apply } = await openApplier()
  const [slow, open] = [Promise.withResolvers<void>(), logs.open.bind(logs)]
  logs.open = (change) => slow.promise.then(() => open(change))
  applier.onImage(node.publish(), node.image)
  await apply(partitionRecord(), partitionRecord({ partitionId: 1 }))
  const waits = [1, 2].map((logsMax) => watch(applier.whenApplied(logsMax)))
  await apply(partitionRecord({ leader: 2, leaderEpoch: 4 }))
  assert.deepEqual(
    waits.map(({ isDone }) => isDone),
    [true, false]
  )
  assert.equal(applier.appliedOffset, 1)
  assert.equal(applier.image.provenance.offset, 2)
  slow.resolve()
  await applier.whenApplied()
  assert.equal(applier.appliedOffset, 3)
  assert.equal(node.replicas.get('events', 0)?.leaderId, 2)
  t.mock.method(logs, 'checkDirectory', () => assert.fail())
  applier.onImage(node.publish(partitionRecord()), node.image)
  await applier.whenApplied(0)
  assert.equal(world.halts.length, 1)
})

test('settings of the topic and of the broker reach open and new replicas', async () => {
  const { node, apply } = await openApplier()
  const settings = () =>
    Array.from(node.replicas.partitions(), ({ minInsyncReplicas, throttles, log }) => [
      minInsyncReplicas,
      throttles.asLeader,
      throttles.asFollower,
      log.config.retentionMs
    ])
  await node.createLog({ partition: 1 })
  await apply(
    partitionRecord({ leader: 2, replicas: [2] }),
    partitionRecord({ partitionId: 1 }),
    configRecord('leader.replication.throttled.replicas', '1:1'),
    configRecord('retention.ms', '5')
  )
  assert.deepEqual(settings(), [[1, true, false, 5]])
  await apply(
    configRecord('follower.replication.throttled.replicas', '*'),
    configRecord('leader.replication.throttled.replicas', '1:2,0:1'),
    configRecord('retention.ms', '6')
  )
  assert.deepEqual(settings(), [[1, false, true, 6]])
  node.reconfigure({ 'min.insync.replicas': '2' })
  await apply(configRecord('min.insync.replicas', '2', '', CONFIG_RESOURCE_BROKER))
  assert.deepEqual(settings(), [[2, false, true, 6]])
})

test('unsynced records without a topic id are copied again, unless an election may rely on them', async () => {
  const spare = { leader: 2, isr: [2] }
  const rows: [Placement, isSynced: boolean, endOffset: number][] = [
    [spare, false, 0],
    [spare, true, 1],
    [{ leader: 2 }, false, 1],
    [{ ...spare, elr: [1] }, false, 1],
    [{ ...spare, leader: -1 }, false, 1]
  ]
  for (const [placement, isSynced, endOffset] of rows) {
    const { node, apply } = await openApplier()
    const log = await node.createLog()
    log.append(batchAt(0), { origin: 'replication', now: 1, leaderEpoch: 3 })
    if (isSynced) await log.flush()
    log.topicId = undefined
    await apply(partitionRecord(placement))
    assert.equal(log.logEndOffset, endOffset)
    assert.deepEqual(log.topicId, TOPIC_ID)
  }
})

test('a log without a replica is deleted only when its topic is known to be deleted, and kept as a stray log otherwise', async () => {
  const { node, logs, apply, deleted, folders } = await openApplier()
  deleted.add(idFor('deleted'))
  for (const log of [
    { topicId: GONE },
    { partition: 1 },
    { partition: 2, topicId: GONE },
    { topic: 'deleted' },
    { topic: 'unknown' }
  ])
    await node.createLog(log)
  Object.assign(await node.createLog({ partition: 3 }), { topicId: undefined })
  await apply(partitionRecord())
  node.publish(
    partitionRecord({ partitionId: 1, replicas: [2] }),
    partitionRecord({ partitionId: 2 }),
    partitionRecord({ partitionId: 3 })
  )
  await logs.handleStrays(node.image)
  assert.deepEqual(await folders(), [
    'deleted-0 delete',
    'events-0',
    'events-0 stray',
    'events-1 stray',
    'events-2 stray',
    'events-3',
    'unknown-0 stray'
  ])
})

test('an unassigned log is kept as a stray if it predates a quorum recovery, and is deleted otherwise', async () => {
  for (const { offset, folder } of [
    { offset: ExtensionValue.IDS_PER_GENERATION, folder: 'events-0 stray' },
    { offset: 100, folder: 'events-0 delete' }
  ]) {
    const { node, logs, apply, folders } = await openApplier()
    const log = await node.createLog()
    log.append(batchAt(0), { origin: 'replication', now: 1, leaderEpoch: 3 })
    node.image = new MetadataDelta(node.image).apply({ offset, epoch: 0, timestampMs: 0 })

    await apply(partitionRecord({ leader: 2, replicas: [2] }))
    await logs.handleStrays(node.image)
    assert.deepEqual(await folders(), [folder])
  }
})

test('metadata that has never had a topic marks no log as stray', async () => {
  const { node, logs, deleted, folders } = await openApplier()
  await node.createLog()
  await assert.rejects(logs.handleStrays(MetadataImage.EMPTY), { code: 'STORAGE_METADATA_MISSING' })
  assert.deepEqual(await folders(), ['events-0'])
  deleted.add(GONE)
  await logs.handleStrays(MetadataImage.EMPTY)
  assert.deepEqual(await folders(), ['events-0 stray'])
})

test('a removed tiered replica keeps its log until the copies are checked, which its return or a deletion ends', async () => {
  const removed = partitionRecord({ leader: 2, replicas: [2] })
  for (const [next, folder] of [
    [undefined, 'events-0 delete'],
    [partitionRecord(), 'events-0'],
    [removeTopicRecord(), 'events-0 delete']
  ] as const) {
    const { node, logs, apply, seen, folders } = await openApplier(TIERED)
    await apply(configRecord('remote.storage.enable', 'true'), partitionRecord())
    await apply(removed)
    await apply(removed)
    await logs.handleStrays(node.image)
    assert.deepEqual(await folders(), ['events-0'])
    assert.equal(seen.leaving.length, 1)
    if (next === undefined) seen.leaving[0].onSecured()
    await apply(...(next ? [next] : []))
    assert.deepEqual(await folders(), [folder])
    assert.equal(seen.leaving[0].ending.aborted, true)
    if (folder !== 'events-0') continue
    await apply(removed)
    assert.equal(seen.leaving.length, 2)
  }
})

test('a tiered log in place of a missing one serves only after it is marked, and never without a store', async () => {
  const rows: [object, isRunning: boolean, errorCodes: number[], isMarked: boolean][] = [
    [TIERED, false, [KAFKA_STORAGE_ERROR, NONE], true],
    [TIERED, true, [NONE, NONE], false],
    [{}, true, [KAFKA_STORAGE_ERROR, KAFKA_STORAGE_ERROR], false]
  ]
  for (const [overrides, isRunning, errorCodes, isMarked] of rows) {
    const { node, world, apply, errorCode } = await openApplier(overrides)
    node.publish(topicRecord('__remote_log_metadata'))
    if (isRunning) await apply()
    for (const [attempt, expected] of errorCodes.entries()) {
      world.disk.isFullFor = (path) => attempt === 0 && path.includes(RECREATED_LOG_FILE)
      await apply(configRecord('remote.storage.enable', 'true'), partitionRecord())
      assert.equal(errorCode(), expected)
    }
    assert.equal(await world.disk.exists(`/data/events-0/${RECREATED_LOG_FILE}`), isMarked)
  }
})

test('recovery learns from the metadata who owns a log', () => {
  const node = new VirtualNode()
  node.publish(partitionRecord(inDirectory(DIRECTORY_LOST)), partitionRecord({ partitionId: 1, replicas: [2, 3] }))
  const [configFor, findOwner] = logOwnersFrom(node, node.image)
  assert.equal(configFor('unknown'), undefined)
  assert.deepEqual(
    [0, 1, 2].map((partition) => findOwner({ topic: 'events', partition })),
    [
      { topicId: TOPIC_ID, directoryId: DIRECTORY_LOST, isWithdrawn: true, replicaCount: 3 },
      { topicId: TOPIC_ID, directoryId: undefined, isWithdrawn: false, replicaCount: 0 },
      undefined
    ]
  )
})

test('a log of unknown origin does not serve before it is emptied, given its topic id or marked as stray', async (t) => {
  for (const step of ['empty', 'name', 'keep', 'delete']) {
    const { node, apply, errorCode, deleted } = await openApplier()
    const log = await node.createLog({ topicId: GONE })
    log.append(batchAt(0), { origin: 'replication', now: 1, leaderEpoch: 3 })
    if (step === 'empty' || step === 'name') log.topicId = undefined
    if (step === 'delete') deleted.add(GONE)
    if (step === 'name') t.mock.method(log, 'runTask', never)
    t.mock.method(log, 'truncateFullyAndStartAt', fail)
    t.mock.method(node.logs, 'retire', fail)
    await apply(partitionRecord({ leader: 2, isr: step === 'name' ? [1, 2] : [2] }))
    assert.equal(errorCode(), step === 'name' ? NOT_LEADER_OR_FOLLOWER : KAFKA_STORAGE_ERROR, step)
  }
})

test('a log that was created once is not created again while its directory is offline', async () => {
  const { node, logs, apply, errorCode } = await openApplier()
  logs.checkDirectory = (_, log) => log.directory.fail(new Error('planned'), 'a write')
  await apply(partitionRecord())
  await apply(partitionRecord())
  assert.deepEqual(errorCode(), KAFKA_STORAGE_ERROR)
  assert.equal(node.logs.liveDirectories.length, 1)
})

test('the second log of a partition is marked as stray before startup continues', async (t) => {
  const { node, logs, folders } = await openApplier()
  const log = await node.createLog()
  node.publish(partitionRecord())
  t.mock.method(node.logs, 'duplicates', () => [log])
  await logs.handleStrays(node.image)
  assert.deepEqual(await folders(), ['events-0 stray'])
})

test('a topic that replaces one of its name gets a log while a directory is offline', async () => {
  const { node, apply, errorCode } = await openApplier()
  await apply(partitionRecord())
  node.logs.liveDirectories[1].fail(new Error('planned'), 'a write')
  await apply(removeTopicRecord(), topicRecord('events', GONE), partitionRecord({ topicId: GONE }))
  assert.equal(errorCode(), NONE)
})

test('an image that arrives while logs are opened again is still awaited after them', async () => {
  const { world, logs, applier, apply } = await openApplier()
  logs.open = ({ index }) => (index === 0 ? fail() : never())
  await apply(partitionRecord())
  applier.openAgain()
  await apply(partitionRecord({ partitionId: 1 }))
  const applied = watch(applier.whenApplied())
  await world.settle()
  assert.equal(applied.isDone, false)
})
