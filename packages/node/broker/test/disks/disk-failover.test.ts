import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DIRECTORY_LOST } from '@odradek/metadata'
import { type AssignReplicasToDirsRequest, ErrorCode } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { DirectoryAssignments, type ReplicaLog } from '../../src/lifecycle/directory-assignments.ts'
import { DiskFailover } from '../../src/lifecycle/disk-failover.ts'
import { DiskWatchdog } from '../../src/lifecycle/disk-watchdog.ts'
import { isMetadataStale, unlessMetadataHangs } from '../../src/lifecycle/stale-metadata.ts'
import { CLOSE_CONNECTION, NO_RESPONSE } from '../../src/request/handler.ts'
import { openAll } from '../support/four-partitions.ts'
import { controllerWith } from '../support/peers.ts'
import {
  brokerRecord,
  directoryOf,
  idFor,
  type Placement,
  SECOND_DIRECTORY,
  TOPIC_ID,
  VirtualNode,
  versionRecord,
  WITH_DIRECTORIES,
  WITHOUT_DIRECTORIES
} from '../support/virtual-node.ts'

const OWN = directoryOf(1)
const inDirectory = (id: string): Placement => ({ directories: [id, directoryOf(2), directoryOf(3)] })
const WITHDRAWN = { leader: 2, ...inDirectory(DIRECTORY_LOST) }

async function openFailover(placement: Placement = {}) {
  const node = await VirtualNode.open({
    'log.dirs': '/data,/second',
    'metadata.log.dir': '/second',
    'odradek.disk.stall.ms': '5000',
    'broker.heartbeat.interval.ms': '2000'
  })
  const { world } = node
  const partition = await node.addReplica({ records: 1, ...placement })
  const reports: string[] = []
  const copied = { partition, isRefused: false }
  const checks: number[] = []
  const add = ({ log }: ReplicaLog) =>
    reports.push(`${log === undefined ? 'lost' : 'own'} at ${world.clock.monotonicMs()}`)
  const failover = new DiskFailover({
    ...node,
    image: () => node.image,
    assignments: { add },
    onChecked: () => checks.push(world.clock.monotonicMs()),
    fetchers: { all: () => partial([{ fetcher: { copied: [copied] } }]) }
  })
  const { log } = partition
  const [directory, second] = node.logs.liveDirectories
  const events = {
    full: () => directory.setReadOnly('planned'),
    stalled: () => directory.setStalled(true),
    damaged: () =>
      log.damage.record(log.state.segments[0], [{ position: 0, endPosition: 1, startOffset: 0, endOffset: 1 }]),
    needed: () => Object.assign(partition, { minInsyncReplicas: 3 }),
    unreplayed: () => {
      log.node.onSuspect = () => {}
      log.damage.requireReplay(0)
    },
    refused: () => Object.assign(copied, { isRefused: true }),
    unwritten: () => Object.defineProperty(log, 'ackOffset', { value: 0, configurable: true }),
    truncating: () => Object.defineProperty(log, 'status', { value: 'truncating' }),
    creating: () => directory.logsInMaking++,
    failed: () => partition.fail(ErrorCode.KAFKA_STORAGE_ERROR),
    closed: () => node.replicas.remove(partition),
    unopened: () => node.replicas.setOffline('events', 0, ErrorCode.KAFKA_STORAGE_ERROR),
    alone: () => node.publish(brokerRecord(2, { fenced: true }), brokerRecord(3, { inControlledShutdown: true })),
    fenced: () => node.publish(brokerRecord(1, { fenced: true })),
    old: () => node.publish(versionRecord(WITHOUT_DIRECTORIES)),
    metadataStalled: () => second.setStalled(true),
    metadataFull: () => second.setReadOnly('planned'),
    separateMetadataStalled: () => Object.assign(node.logs, { metadataDirectory: { isStalled: true } }),
    cordoned: () =>
      node.config.reconfigure({ perBroker: new Map([['cordoned.log.dirs', '/data']]), clusterWide: new Map() })
  }
  return { node, world, failover, reports, events, directory, log, checks }
}
type Event = keyof Awaited<ReturnType<typeof openFailover>>['events']

test('a replica is withdrawn once while another can lead, followers first, and is watched until the metadata agrees', async () => {
  const rows: [Placement, Event[], reports: string[], isWatched: boolean][] = [
    [{}, [], [], false],
    [{}, ['full'], ['lost at 1000'], true],
    [{ leader: 2 }, ['stalled'], ['lost at 0'], true],
    [{ isr: [1] }, ['full'], [], true],
    [{}, ['full', 'alone'], [], true],
    [{ directories: [OWN, DIRECTORY_LOST, idFor('gone')] }, ['full'], [], true],
    [{}, ['full', 'old'], [], true],
    [{ leader: 2 }, ['full', 'metadataStalled', 'fenced'], [], true],
    [{ leader: 2 }, ['full', 'metadataStalled'], ['lost at 0'], true],
    [{ leader: 2 }, ['full', 'fenced'], ['lost at 0'], true],
    [{ leader: 2, isr: [2, 3, 1] }, ['damaged'], ['lost at 500'], true],
    [{ leader: 2, isr: [2, 3, 1] }, ['damaged', 'full'], ['lost at 0'], true],
    [{ replicas: [1, 2, 3, 4] }, ['damaged'], ['lost at 1500'], true],
    [{}, ['damaged', 'needed'], [], true],
    [{}, ['unreplayed', 'needed'], ['lost at 1000'], true],
    [WITHDRAWN, ['full'], [], true],
    [WITHDRAWN, ['full', 'refused'], ['lost at 0'], true],
    [WITHDRAWN, ['stalled', 'unwritten'], ['lost at 0'], true],
    [WITHDRAWN, ['full', 'truncating'], ['lost at 0'], true],
    [WITHDRAWN, ['damaged'], ['lost at 0'], true],
    [{ ...WITHDRAWN, isr: [2, 3] }, ['damaged'], [], true],
    [WITHDRAWN, ['refused'], ['own at 0'], true],
    [WITHDRAWN, ['full', 'alone'], ['own at 0'], true],
    [{ leader: -1 }, [], ['own at 0'], false],
    [{ leader: -1 }, ['failed'], [], false],
    [inDirectory(SECOND_DIRECTORY), ['failed'], ['own at 0'], true],
    [{}, ['closed'], [], false],
    [{}, ['closed', 'unopened'], ['lost at 1000'], true],
    [{ isr: [1] }, ['closed', 'unopened'], [], false],
    [{ leader: 2, isr: [2] }, ['closed', 'unopened'], [], false],
    [{ leader: 2, replicas: [2, 3] }, ['full'], [], true]
  ]
  for (const [placement, names, expected, isWatched] of rows) {
    const { world, failover, reports, events } = await openFailover(placement)
    for (const name of names) events[name]()
    failover.reviewSoon()
    failover.reviewSoon()
    await world.advance(2500)
    assert.deepEqual([reports, world.pendingTimers], [expected, Number(isWatched)], JSON.stringify([placement, names]))
    failover.close()
    failover.reviewSoon()
    assert.equal(world.pendingTimers, 0)
  }
})

test('a withdrawal is dropped when the disk recovers in time, repeated for a new partition epoch, and reverted when it arrives late', async () => {
  const { node, world, failover, reports, events, directory } = await openFailover()
  const steps = [
    events.full,
    () => directory.setWritable(),
    () => node.place({ leader: 2 }),
    events.full,
    () => node.place({ leader: 3 }),
    () => directory.setWritable(),
    () => node.place(WITHDRAWN),
    () => node.place()
  ]
  directory.onWritableChanged = () => failover.reviewSoon()
  for (const step of steps) {
    step()
    await world.advance(500)
  }
  assert.deepEqual(reports, ['lost at 1500', 'lost at 2500', 'own at 3500'])
  assert.equal(world.pendingTimers, 0)
})

test('a heartbeat cordons unwritable directories, and asks for a fence when replicas cannot be withdrawn one by one', async (t) => {
  t.mock.method(DiskWatchdog.prototype, 'check', () => undefined)
  const rows: [Event[], wantFence: boolean, cordoned: string[], Placement?][] = [
    [['old'], false, []],
    [['full', 'creating'], false, [OWN, DIRECTORY_LOST]],
    [['full', 'cordoned'], false, [OWN]],
    [['stalled'], false, [OWN, DIRECTORY_LOST]],
    [['stalled', 'creating'], true, [OWN, DIRECTORY_LOST]],
    [['stalled', 'old'], true, [OWN, DIRECTORY_LOST], { isr: [1] }],
    [['full', 'old'], true, [OWN, DIRECTORY_LOST]],
    [['full', 'old'], false, [OWN, DIRECTORY_LOST], { isr: [1] }],
    [['metadataStalled'], true, [SECOND_DIRECTORY, DIRECTORY_LOST]],
    [['metadataFull'], false, [SECOND_DIRECTORY, DIRECTORY_LOST]],
    [['metadataStalled', 'alone'], false, []],
    [['separateMetadataStalled'], true, []]
  ]
  for (const [names, wantFence, cordonedLogDirs, placement] of rows) {
    const { node, failover, events } = await openFailover(placement)
    node.place({ partitionId: 1 })
    for (const name of names) events[name]()
    assert.deepEqual(failover.report(), { wantFence, cordonedLogDirs }, String(names))
    const isStale = wantFence && /etadataStalled/.test(names[0])
    assert.equal(
      unlessMetadataHangs(() => NO_RESPONSE)(node, {}, partial({})),
      isStale ? CLOSE_CONNECTION : NO_RESPONSE
    )
  }
})

test('disks are checked without heartbeats too, and one that completes nothing counts as hanging unless it is full', async () => {
  const rows: [Event[], boolean][] = [
    [[], false],
    [['unwritten'], true],
    [['truncating'], true],
    [['creating'], true],
    [['unwritten', 'full'], false]
  ]
  for (const [names, isStalled] of rows) {
    const { world, failover, events, directory, checks } = await openFailover()
    for (const name of names) events[name]()
    failover.report()
    failover.report()
    await world.advance(6000)
    assert.deepEqual([checks, directory.isStalled], [[0, 0, 3000, 6000], isStalled], String(names))
    failover.close()
    assert.equal(world.pendingTimers, 0)
    failover.report()
    assert.equal(world.pendingTimers, 0)
  }
})

test('a heartbeat has a replica withdrawn whose log could not be opened', async () => {
  const { world, failover, events, reports } = await openFailover({ leader: 2 })
  events.closed()
  events.unopened()
  failover.report()
  await world.advance(0)
  assert.deepEqual(reports, ['lost at 0'])
})

test('directory assignments wait for a registration, go one request at a time, and a newer one replaces a refused one', async () => {
  const node = new VirtualNode()
  const { world } = node
  const sent: string[] = []
  let brokerEpoch = -1
  let respond = (_: { errorCode: number }): void => undefined
  const call = (_: string, { directories, brokerEpoch }: AssignReplicasToDirsRequest) => {
    sent.push(
      `${brokerEpoch} ${directories.map(({ id, topics }) => `${id}:${topics[0].partitions.map((one) => one.partitionIndex)}`).join(' ')}`
    )
    return new Promise((resolve) => {
      respond = resolve
    })
  }
  const assignments = new DirectoryAssignments({
    ...node,
    metadata: Object.assign(node, controllerWith(call)),
    brokerEpoch: () => brokerEpoch
  })
  const add = (partition: number, directory?: object) =>
    assignments.add({ topicId: TOPIC_ID, partition, log: directory && partial({ directory }) })
  const during = (ms: number) => world.advance(ms).then(() => [sent.splice(0), assignments.size])
  for (const partition of [0, 1]) add(partition, { directoryId: 'a' })
  add(2, {})
  assert.deepEqual(await during(1000), [[], 3])
  brokerEpoch = 7
  node.publish(versionRecord(WITHOUT_DIRECTORIES))
  assert.deepEqual(await during(1000), [[], 3])
  node.publish(versionRecord(WITH_DIRECTORIES))
  assert.deepEqual(await during(1000), [['7 a:0,1'], 3])
  add(1)
  assert.deepEqual(await during(5000), [[], 4])
  respond({ errorCode: ErrorCode.NOT_CONTROLLER })
  assert.deepEqual(
    [await during(999), await during(1)],
    [
      [[], 3],
      [[`7 a:0 ${DIRECTORY_LOST}:1`], 3]
    ]
  )
  add(1, { directoryId: 'b' })
  respond({ errorCode: ErrorCode.NONE })
  assert.deepEqual(await during(0), [['7 b:1'], 1])
  respond({ errorCode: ErrorCode.NONE })
  assert.deepEqual(await during(5000), [[], 0])
  add(0)
  assignments.close()
  assert.deepEqual(await during(5000), [[], 1])
})

test('one other active broker is enough to step down, and one hanging directory to ask for it', async (t) => {
  t.mock.method(DiskWatchdog.prototype, 'check', () => undefined)
  const { node, failover, events } = await openFailover()
  node.publish(brokerRecord(3, { fenced: true }))
  events.stalled()
  events.metadataStalled()
  assert.equal(failover.report().wantFence, true)
  assert.equal(isMetadataStale(node), true)
})

test('each log and each directory has its own time without progress, which work that ends begins again', async () => {
  const { world } = new VirtualNode()
  const [hanging, busy, other] = [0, 1, 2].map(() => ({ ackOffset: 0, logEndOffset: 99 }))
  const stalled: boolean[] = []
  const directories = [[hanging, busy], [other]].map((logs, index) => ({
    state: 'online' as const,
    logs: new Set<object>(logs),
    logsInMaking: 1,
    setStalled: (isStalled: boolean) => stalled.splice(index, 1, isStalled)
  }))
  const watchdog = new DiskWatchdog({ world, directories: () => partial(directories), stallMs: () => 1000 })
  for (const [logEndOffset, isStalled] of [
    [1, false],
    [2, true],
    [0, false],
    [1, false],
    [1, true]
  ] as const) {
    hanging.logEndOffset = logEndOffset
    for (const log of [busy, other]) log.ackOffset++
    for (const { logs } of directories) logs.add({})
    watchdog.check()
    assert.deepEqual(stalled, [isStalled, false])
    await world.advance(1000)
  }
})

test('a replica is not withdrawn because another directory is full', async () => {
  const { world, failover, events, reports } = await openFailover()
  events.metadataFull()
  failover.reviewSoon()
  await world.advance(2500)
  assert.deepEqual(reports, [])
  assert.equal(world.pendingTimers, 1)
})

test('directory assignments that are refused after a stop are not sent again', async () => {
  const node = new VirtualNode()
  const call = async () => {
    assignments.close()
    return { errorCode: ErrorCode.NOT_CONTROLLER }
  }
  const assignments = new DirectoryAssignments({
    ...node,
    metadata: { image: node.image, ...controllerWith(call) },
    brokerEpoch: () => 7
  })
  assignments.add({ topicId: TOPIC_ID, partition: 0, log: undefined })
  await node.world.advance(0)
  assert.equal(node.world.pendingTimers, 0)
})

test('all replicas of a full directory are withdrawn, each once, and one again for its new epoch', async () => {
  const { node, world } = await openAll({ leader: 2 })
  const sent: unknown[] = []
  const call = async (_: string, { directories }: AssignReplicasToDirsRequest) => {
    sent.push(directories[0].topics.map(({ partitions }) => partitions.length))
    return { errorCode: ErrorCode.NONE }
  }
  const assignments = new DirectoryAssignments({
    ...node,
    metadata: { image: node.image, ...controllerWith(call) },
    brokerEpoch: () => 200
  })
  node.logs.liveDirectories[0].setReadOnly('planned')
  new DiskFailover({
    ...node,
    assignments,
    image: () => node.image,
    onChecked() {},
    fetchers: { all: () => [] }
  }).reviewSoon()
  await world.advance(1000)
  node.place({ leader: 3 })
  await world.advance(2000)
  assert.deepEqual(sent, [[2, 2], [1]])
})
