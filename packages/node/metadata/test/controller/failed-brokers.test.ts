// Brokers that stop, return and lose directories, and the partitions that they hold.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AlterPartitionRequest, ElectLeadersRequest, type Input, type PartitionRecord } from '@odradek/protocol'
import { BrokerSessions } from '../../src/controller/broker-sessions.ts'
import { electUncleanLeaders } from '../../src/controller/elections.ts'
import { continues, isMoreComplete } from '../../src/controller/log-ends.ts'
import { DIRECTORY_LOST, DIRECTORY_UNASSIGNED, metadataRecord } from '../../src/index.ts'
import { directoryIdOf, errorName, incarnation, TestController, testConfig } from './support.ts'

const config = testConfig()
const topicId = incarnation(77)
const [first, second, third] = [1, 2, 3].map(directoryIdOf)
const OFFLINE = { leader: -1, isr: [], lastKnownElr: [1] }

/** Partition t-0 on the brokers 1, 2 and 3, with min.insync.replicas=2. */
function prepare(partition: Input<PartitionRecord>, { metadataVersion = '4.3-IV0', configs = {} } = {}) {
  const controller = new TestController({ brokers: [1, 2, 3], config, metadataVersion })
  const settings = Object.entries({ 'min.insync.replicas': '2', ...configs })
  controller.append([
    metadataRecord('TopicRecord', 0, { name: 't', topicId }),
    metadataRecord('PartitionRecord', 2, {
      topicId,
      partitionId: 0,
      replicas: [1, 2, 3],
      directories: [first, second, third],
      leader: 1,
      isr: [1, 2, 3],
      leaderEpoch: 0,
      partitionEpoch: 0,
      ...partition
    }),
    ...settings.map(([name, value]) =>
      metadataRecord('ConfigRecord', 0, { resourceType: 2, resourceName: 't', name, value })
    )
  ])
  const sender = (brokerId: number) => ({ brokerId, brokerEpoch: controller.image.brokers.get(brokerId)?.epoch ?? -1 })
  return {
    controller,
    shown(): string {
      const { leader, isr, elr, lastKnownElr } = controller.partition('t')
      return `${leader} isr ${isr} elr ${elr} last ${lastKnownElr}`.replace(/ +/g, ' ').trim()
    },
    crash(brokerId: number, directories = [directoryIdOf(brokerId)]): void {
      controller.sessions.remove(brokerId)
      assert.equal(
        controller.register({ brokerId, directories, incarnationId: incarnation(controller.nextOffset) }).errorCode,
        0
      )
    },
    report(brokerId: number, endOffset: number): void {
      controller.beat(brokerId, {
        logEnds: [{ topicId, partition: 0, leaderEpoch: controller.partition('t').leaderEpoch, endOffset, epochs: [] }]
      })
    },
    recover(afterMs = 0): string {
      controller.now += afterMs
      const { elected, leaderless } = controller.recovery.recover(controller.state())
      return [
        ...elected.map(({ leader }) => `elected ${leader}`),
        ...leaderless.map(({ cause }) => `${cause.kind} ${cause.brokers}`)
      ].join()
    },
    alter(newIsr: number[], leaderRecoveryState = 0): string {
      const { leaderEpoch, partitionEpoch } = controller.partition('t')
      const topics = [{ topicId, partitions: [{ leaderEpoch, partitionEpoch, newIsr, leaderRecoveryState }] }]
      return errorName(
        controller.call('alterPartition', AlterPartitionRequest.create({ ...sender(1), topics })).topics[0]
          .partitions[0].errorCode
      )
    },
    assign(brokerId: number, id: string, changes = {}): string {
      const directories = [{ id, topics: [{ topicId, partitions: [{ partitionIndex: 0 }] }] }]
      return errorName(
        controller.call('assignReplicasToDirs', { ...sender(brokerId), directories, ...changes }).errorCode
      )
    }
  }
}

test('a controller that leads again does not take the offset of an earlier registration for the current one', () => {
  const { controller } = prepare({})
  const brokerEpoch = controller.nextOffset
  controller.append([metadataRecord('RegisterBrokerRecord', 3, { brokerId: 2, brokerEpoch, fenced: true })])
  controller.sessions.reset([], controller.now)
  assert.deepEqual(
    [brokerEpoch - 1, brokerEpoch].map((offset) => controller.beat(2, { offset }).isFenced),
    [true, false]
  )
})

test('a shutdown waits through its own heartbeats for unfenced brokers, and for those that have returned', () => {
  const sessions = new BrokerSessions(9000)
  const touch = (id: number, isFenced: boolean, metadataOffset = 0) => {
    sessions.touch(id, { metadataOffset, isFenced }, 0)
    return sessions.areOthersPastShutdownOf(1)
  }
  sessions.reset([1, 2], 0)
  for (const id of [1, 2]) sessions.setControlledShutdownOffset(id, 5)
  assert.deepEqual(
    [touch(2, false), touch(2, true), touch(2, false), touch(1, false), touch(2, false, 5)],
    [true, true, false, false, true]
  )
})

test('a shutdown does not wait for an unregistered broker or one that repeats its registration, and its broker stays out of the ISR', () => {
  const { controller, alter } = prepare({ leader: 2 })
  controller.append([
    metadataRecord('ConfigRecord', 0, { resourceType: 4, resourceName: '3', name: 'cordoned.log.dirs', value: '*' })
  ])
  controller.call('unregisterBroker', { brokerId: 3 })
  for (const _ of [1, 2]) controller.register({ brokerId: 4 })
  controller.beat(2, { shutDown: true })
  assert.equal(alter([1, 2]), 'INELIGIBLE_REPLICA')
  assert.equal(controller.image.configs(4, '3').size, 0)
  controller.beat(1)
  assert.equal(controller.beat(2, { shutDown: true }).shouldShutDown, true)
})

test('a broker that returns after a crash leaves the ISR and the ELR, and one with a new disk is not the last leader', () => {
  const fresh = [directoryIdOf(9)]
  const rows: [Input<PartitionRecord>, string[] | undefined, string][] = [
    [{}, undefined, '2 isr 2,3 elr last'],
    [{ isr: [1] }, undefined, '-1 isr elr last 1'],
    [{ isr: [1], directories: [DIRECTORY_UNASSIGNED, second, third] }, fresh, '-1 isr elr last'],
    [{ ...OFFLINE, directories: [DIRECTORY_LOST, second, third] }, fresh, '-1 isr elr last'],
    [{ ...OFFLINE, directories: [DIRECTORY_LOST, second, third] }, [first, ...fresh], '-1 isr elr last 1'],
    [OFFLINE, [first, ...fresh], '-1 isr elr last 1'],
    [{ ...OFFLINE, eligibleLeaderReplicas: [1], lastKnownElr: [2] }, fresh, '-1 isr elr last 2']
  ]
  for (const [partition, directories, expected] of rows) {
    const { crash, shown } = prepare(partition)
    crash(1, directories)
    assert.equal(shown(), expected)
  }
  const unclean = prepare({ isr: [1] }, { configs: { 'unclean.leader.election.enable': 'true' } })
  const old = prepare({ isr: [1] }, { metadataVersion: '3.9-IV0' })
  unclean.crash(1)
  old.crash(1, fresh)
  assert.equal(unclean.shown(), '2 isr 2 elr last')
  assert.equal(old.shown(), '-1 isr elr last')
})

test('an eligible replica is not preferred to one in sync, and is no longer eligible after an unclean election', () => {
  const elect = (electionType: number, partition: Input<PartitionRecord>) => {
    const { controller, shown } = prepare({ eligibleLeaderReplicas: [1], ...partition })
    if (partition.leader === -1) controller.beat(1, { fence: true })
    const { replicaElectionResults } = controller.call(
      'electLeaders',
      ElectLeadersRequest.create({ electionType, topicPartitions: [{ topic: 't', partitions: [0] }] })
    )
    return `${errorName(replicaElectionResults[0].partitionResult[0].errorCode)} ${shown()}`
  }
  assert.equal(elect(0, { leader: 2, isr: [2] }), 'PREFERRED_LEADER_NOT_AVAILABLE 2 isr 2 elr 1 last')
  assert.equal(elect(1, { leader: 2, isr: [2] }), 'ELECTION_NOT_NEEDED 2 isr 2 elr 1 last')
  assert.equal(elect(1, OFFLINE), 'NONE 2 isr 2 elr last')
})

test('the leader epoch rises when a replica is removed, and before 3.6 when the ISR shrinks', () => {
  const moving = prepare({ isr: [1, 2], addingReplicas: [3], removingReplicas: [2] })
  assert.equal(moving.alter([1, 2, 3]), 'NONE')
  assert.equal(moving.controller.partition('t').leaderEpoch, 1)
  assert.equal(moving.shown(), '1 isr 1,3 elr last')
  const { controller, alter, shown } = prepare({ directories: [] }, { metadataVersion: '3.5-IV2' })
  assert.deepEqual(
    [[1], [1, 2]].map((isr) => alter(isr) && controller.partition('t').leaderEpoch),
    [1, 1]
  )
  controller.beat(1, { fence: true, offline: [first], cordoned: [first] })
  assert.equal(shown(), '2 isr 2 elr last')
  assert.equal(controller.last.length, 2)
})

test('a recovering leader has no followers in sync, and a recovered one does not recover again', () => {
  const { alter } = prepare({ isr: [1], leaderRecoveryState: 1 })
  assert.deepEqual(
    [alter([1, 2], 1), alter([1], 1), alter([1]), alter([1], 1)],
    ['INVALID_REQUEST', 'NONE', 'NONE', 'INVALID_REQUEST']
  )
})

test('a replica leads again in the directory that it had withdrawn, and not in a failed one or one that replaces it', () => {
  const gone = directoryIdOf(9)
  const rows = [
    [DIRECTORY_LOST, first, '1 isr 1 elr last'],
    [DIRECTORY_LOST, gone, '-1 isr elr 1 last 1'],
    [gone, DIRECTORY_LOST, '-1 isr elr 1 last 1'],
    [gone, first, '-1 isr elr last']
  ]
  for (const [before, assigned, expected] of rows) {
    const { assign, shown } = prepare({ ...OFFLINE, eligibleLeaderReplicas: [1], directories: [before, second, third] })
    assert.equal(assign(1, assigned, { brokerEpoch: 0 }), 'STALE_BROKER_EPOCH')
    assert.equal(assign(1, assigned), 'NONE')
    assert.deepEqual(shown(), expected)
  }
})

test('a reassignment with only new replicas in sync is cancelled where unclean elections are allowed', () => {
  const { controller, shown } = prepare(
    { leader: 3, isr: [3], addingReplicas: [2, 3] },
    { configs: { 'unclean.leader.election.enable': 'true' } }
  )
  controller.call('alterPartitionReassignments', {
    timeoutMs: 1,
    allowReplicationFactorChange: true,
    topics: [{ name: 't', partitions: [{ partitionIndex: 0, replicas: null }] }]
  })
  assert.equal(shown(), '1 isr 1 elr last')
})

const earlyReturns: [string, (site: ReturnType<typeof prepare>) => unknown, string[]][] = [
  ['is known to have been eligible', ({ recover }) => recover(), ['awaited 3', 'elected 2']],
  ['is forgotten in a new term', ({ controller }) => controller.recovery.reset(), ['required 3', 'required 3']],
  [
    'does not count after the ISR was complete',
    ({ alter, crash }) => alter([1, 3]) && crash(3),
    ['required 3', 'required 3']
  ]
]
for (const [title, meanwhile, expected] of earlyReturns)
  test(`a replica that crashed and returned before the leader ${title}`, () => {
    const site = prepare({ isr: [1], eligibleLeaderReplicas: [2] })
    const { crash, report, recover } = site
    crash(2)
    meanwhile(site)
    crash(1)
    // The wait for an absent broker begins with the first report.
    for (const afterMs of [0, 60_000]) assert.match(recover(afterMs), /^required 1/)
    report(1, 5)
    report(2, 7)
    assert.deepEqual([recover(), recover(30_000)], expected)
  })

test('a replica that returned and then lost its disk was not eligible with its new log', () => {
  const { controller, crash, report, recover } = prepare({ ...OFFLINE, eligibleLeaderReplicas: [2] })
  assert.deepEqual([recover(), recover(30_000)], ['', 'eligible 2'])
  crash(2)
  crash(2, [directoryIdOf(9)])
  report(1, 5)
  assert.equal(recover(), 'required 2,3')
  controller.beat(2)
  assert.equal(recover(30_000), 'required 3')
})

test('a broker without a report counts as empty or silent only when it knows of the outage, and never in place of the last leader', () => {
  const gone = directoryIdOf(9)
  const rows: [Input<PartitionRecord>, string][] = [
    [{}, 'elected 1'],
    [{ directories: [gone, second, third] }, 'required 1'],
    [{ lastKnownElr: [2], directories: [gone, second, third] }, 'elected 3'],
    [{ lastKnownElr: [2], directories: [DIRECTORY_LOST, second, third] }, 'required 1'],
    [{ lastKnownElr: [2] }, 'elected 3'],
    [{ lastKnownElr: [] }, 'silent 1'],
    [{ lastKnownElr: [4] }, 'silent 1'],
    [{ lastKnownElr: [5], replicas: [1, 2, 3, 5], directories: [first, second, third, gone] }, 'silent 1']
  ]
  for (const [partition, expected] of rows) {
    const { controller, report, recover } = prepare({ ...OFFLINE, ...partition })
    controller.register({ brokerId: 4 })
    report(2, 5)
    report(3, 7)
    assert.equal(recover(), 'required 1')
    controller.beat(1)
    assert.equal(recover(), expected, JSON.stringify(partition))
  }
})

test('an unclean election takes the last leader with an unknown log, then records, then an unknown log', () => {
  for (const [lastLeader, endOffset, expected] of [
    [2, 7, 2],
    [1, 7, 3],
    [1, 0, 2]
  ]) {
    const { controller, report } = prepare(
      { ...OFFLINE, lastKnownElr: [lastLeader] },
      { configs: { 'unclean.leader.election.enable': 'true' } }
    )
    report(1, 0)
    report(3, endOffset)
    controller.propose(electUncleanLeaders)
    assert.equal(controller.partition('t').leader, expected)
  }
  assert.equal(continues({ endOffset: 4, epochs: [] }, { endOffset: 5, epochs: [] }), false)
})

test('another min.insync.replicas ends the eligibility alongside a leader, and keeps it without one', () => {
  for (const [resourceType, resourceName] of [
    [2, 't'],
    [4, '']
  ] as const)
    for (const [expected, partition] of Object.entries({
      '1 isr 1 elr last': { isr: [1] },
      '-1 isr elr 2 last 1': OFFLINE
    })) {
      const { controller, shown } = prepare({ ...partition, eligibleLeaderReplicas: [2] })
      controller.call('alterConfigs', {
        validateOnly: false,
        resources: [
          {
            resourceType,
            resourceName,
            configs: ['min.insync.replicas', 'compression.lz4.level'].map((name) => ({ name, value: '1' }))
          }
        ]
      })
      assert.deepEqual(shown(), expected)
      assert.equal(controller.partition('t').partitionEpoch > 0, true)
    }
})

test('a broker with full disks takes a replica when the others are too few, and a cordoned one does not', () => {
  for (const isFull of [true, false]) {
    const { controller } = prepare({}, { metadataVersion: '4.4-IV2' })
    controller.beat(3, { cordoned: isFull ? [third, DIRECTORY_LOST] : [third] })
    const results = [
      controller.createTopic('placed', { replicationFactor: 3 }),
      controller.createTopic('manual', { assignments: [[1, 3]] })
    ]
    assert.deepEqual(
      results.map(({ errorCode }) => errorName(errorCode)),
      isFull ? ['NONE', 'NONE'] : ['INVALID_REPLICATION_FACTOR', 'INVALID_REPLICA_ASSIGNMENT']
    )
  }
})

test('a broker that is unfenced with a failed directory does not lead in it', () => {
  const { controller, shown } = prepare({ isr: [1] })
  controller.beat(1, { fence: true })
  controller.beat(1, { offline: [first] })
  assert.equal(shown(), '-1 isr elr 1 last 1')
})

test('a replica that was out of sync at its crash does not count as eligible in a later outage', () => {
  const { crash, report, recover } = prepare({ isr: [1], eligibleLeaderReplicas: [3] })
  for (const id of [3, 2, 1]) crash(id)
  for (const id of [1, 3]) report(id, id)
  assert.deepEqual([recover(), recover(30_000)], ['awaited 2', 'elected 3'])
})

test('the removal of a setting is checked together with the settings that stay', () => {
  const { controller } = prepare({}, { configs: { 'max.compaction.lag.ms': '5' } })
  const configs = [
    { name: 'min.compaction.lag.ms', configOperation: 0, value: '9' },
    { name: 'max.compaction.lag.ms', configOperation: 1, value: null }
  ]
  const alter = (count: number) =>
    controller.call('incrementalAlterConfigs', {
      validateOnly: false,
      resources: [{ resourceType: 2, resourceName: 't', configs: configs.slice(0, count) }]
    }).responses[0].errorCode
  assert.deepEqual([1, 2].map(alter).map(errorName), ['INVALID_CONFIG', 'NONE'])
})

test('a repeated registration changes neither the epoch, nor the shutdown, nor the partitions of a broker', () => {
  const { controller, shown } = prepare({})
  controller.beat(1, { shutDown: true })
  const state = () => [
    shown(),
    Array.from(controller.image.brokers.values(), ({ epoch, fenced, inControlledShutdown }) => [
      epoch,
      fenced,
      inControlledShutdown
    ])
  ]
  const before = state()
  for (const brokerId of [1, 2]) controller.register({ brokerId })
  assert.deepEqual(state(), before)
})

test('a replica stays eligible only after a clean stop of the registered epoch, with its directory', () => {
  const spare = directoryIdOf(9)
  const rows = [
    [0, [first], 'elr 1 last 1'],
    [1, [first], 'elr last 1'],
    [0, [spare], 'elr last 1']
  ] as const
  for (const [age, directories, expected] of rows) {
    const { controller, shown } = prepare({ isr: [1] })
    const { brokerEpoch } = controller.register({ directories: [first, spare] })
    controller.beat(1, { fence: true, shutDown: true })
    controller.register({
      incarnationId: incarnation(9),
      previousBrokerEpoch: brokerEpoch - age,
      directories: [...directories]
    })
    assert.equal(shown(), `-1 isr ${expected}`)
  }
})

test('each partition of each topic is recovered by its own reports, and reassigned by its own entry', () => {
  const { controller, crash } = prepare({})
  const ids = [...'xy'].map(
    (name) =>
      controller.createTopic(name, {
        assignments: [
          [1, 2],
          [1, 2]
        ]
      }).topicId
  )
  const all = () => [...'xy'].flatMap((name) => [0, 1].map((index) => controller.partition(name, index)))
  const longest = [1, 2, 2, 1]
  for (const id of [2, 1]) crash(id)
  for (const id of [1, 2]) {
    const logEnds = all().map(({ leaderEpoch }, at) => ({
      topicId: ids[at >> 1],
      partition: at % 2,
      leaderEpoch,
      endOffset: longest[at] === id ? 9 : 5,
      epochs: []
    }))
    controller.beat(id, { logEnds })
  }
  controller.append(controller.recovery.recover(controller.state()).records)
  const topics = [...'xy'].map((name) => ({
    name,
    partitions: [0, 1].map((partitionIndex) => ({ partitionIndex, replicas: [3] }))
  }))
  controller.call('alterPartitionReassignments', { timeoutMs: 1, allowReplicationFactorChange: true, topics })
  assert.deepEqual(
    all().map(({ leader, addingReplicas }) => [leader, addingReplicas]),
    longest.map((leader) => [leader, [3]])
  )
})

test('logs with the same first epoch are compared by their last ones', () => {
  const log = (epoch: number, endOffset: number) => ({
    endOffset,
    epochs: [
      { epoch: 1, startOffset: 0 },
      { epoch, startOffset: 5 }
    ]
  })
  assert.equal(isMoreComplete(log(3, 6), log(2, 9)), true)
  assert.equal(continues(log(3, 9), log(2, 6)), false)
  assert.equal(continues(log(3, 9), log(2, 5)), true)
})

test('a leader that returns with a new disk does not lead again, although no log is reported', () => {
  const { controller, crash, recover } = prepare({
    replicas: [1, 2],
    isr: [1],
    directories: [DIRECTORY_UNASSIGNED, second]
  })
  crash(1, [directoryIdOf(9)])
  recover()
  for (const id of [1, 2]) controller.beat(id)
  assert.equal(recover(), 'elected 2')
})

test('all eligible replicas that returned before the loss of the leader are awaited', () => {
  const { crash, report, recover } = prepare(
    { isr: [1], eligibleLeaderReplicas: [2, 3] },
    { configs: { 'min.insync.replicas': '3' } }
  )
  for (const id of [2, 3, 1]) crash(id)
  report(1, 5)
  assert.equal(recover(), 'required 2,3')
})

test('a clean stop of another epoch does not end a session, and a broker is fenced until it has read its own registration', () => {
  const { controller, crash } = prepare({})
  assert.equal(
    errorName(controller.register({ incarnationId: incarnation(9), previousBrokerEpoch: 0 }).errorCode),
    'DUPLICATE_BROKER_REGISTRATION'
  )
  crash(1)
  const last = controller.nextOffset - 1
  assert.deepEqual(
    [last - 1, last].map((offset) => controller.beat(1, { offset }).isFenced),
    [true, false]
  )
})

test('a repeated reassignment still waits for its new replica', () => {
  const { controller } = prepare({ isr: [1, 2], addingReplicas: [3] })
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [1, 2, 3] }] }]
  controller.call('alterPartitionReassignments', { timeoutMs: 1, allowReplicationFactorChange: true, topics })
  assert.deepEqual(controller.partition('t').addingReplicas, [3])
})

test('a fenced broker joins no ISR at any position, and leads no new partition', () => {
  const { controller, alter } = prepare({ isr: [1] })
  controller.beat(2, { fence: true })
  for (const ids of ['213', '123', '132']) assert.equal(alter([...ids].map(Number)), 'INELIGIBLE_REPLICA')
  controller.createTopic('u', { assignments: [[2, 3]] })
  assert.equal(controller.partition('u').leader, 3)
  assert.deepEqual(controller.partition('u').isr, [3])
})

test('a second outage has its own timeout, even if no round has seen the leader in between', () => {
  const { controller, report, recover } = prepare(OFFLINE, { configs: { 'min.insync.replicas': '1' } })
  report(1, 5)
  assert.equal(recover(), 'awaited 2,3')
  controller.append(
    [1, -1].map((leader) => metadataRecord('PartitionChangeRecord', 2, { topicId, partitionId: 0, leader }))
  )
  controller.now += 30_000
  report(1, 5)
  assert.deepEqual([recover(), recover(30_000)], ['awaited 2,3', 'elected 1'])
})
