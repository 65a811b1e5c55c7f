import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fenceStaleBroker } from '../../src/controller/cluster-control.ts'
import { DIRECTORY_LOST } from '../../src/image/partition-registration.ts'
import { directoryIdOf, errorName, incarnation, named, registration, TestController } from './support.ts'

const types = (controller: TestController): string[] => controller.last.map((record) => record.type)

test('a broker registers fenced, with the offset of its record as epoch, and is unfenced by a heartbeat that has read it', () => {
  const controller = new TestController()
  const offset = controller.nextOffset
  assert.deepEqual(controller.register(), { throttleTimeMs: 0, errorCode: 0, brokerEpoch: offset })
  assert.equal(controller.image.brokers.get(1)?.fenced, true)
  assert.deepEqual(controller.beat(1, { offset: offset - 1, cordoned: null }), {
    throttleTimeMs: 0,
    errorCode: 0,
    isCaughtUp: false,
    isFenced: true,
    shouldShutDown: false
  })
  assert.deepEqual(controller.beat(1), {
    throttleTimeMs: 0,
    errorCode: 0,
    isCaughtUp: true,
    isFenced: false,
    shouldShutDown: false
  })
  // The second record is the broker's first report of cordoned directories.
  assert.deepEqual(
    controller.last.map(({ type, version }) => [type, version]),
    [
      ['BrokerRegistrationChangeRecord', 0],
      ['BrokerRegistrationChangeRecord', 3]
    ]
  )
  controller.beat(1)
  assert.deepEqual(controller.last, [])
  controller.checkLaw()
})

test('an unsuitable registration is refused', () => {
  const controller = new TestController({ brokers: [2] })
  const refused = (change: object): string =>
    errorName(controller.call('registerBroker', { ...registration(), ...change }).errorCode)
  assert.equal(refused({ clusterId: 'another' }), 'INCONSISTENT_CLUSTER_ID')
  assert.equal(refused({ logDirs: [] }), 'INVALID_REGISTRATION')
  assert.equal(refused({ logDirs: ['AAAAAAAAAAAAAAAAAAAAAQ'] }), 'INVALID_REGISTRATION')
  assert.equal(refused({ logDirs: [directoryIdOf(1), directoryIdOf(1)] }), 'INVALID_REGISTRATION')
  assert.equal(refused({ logDirs: [directoryIdOf(2)] }), 'INVALID_REGISTRATION')
  assert.equal(refused({ isMigratingZkBroker: true }), 'BROKER_ID_NOT_REGISTERED')
  assert.equal(refused({ features: [] }), 'INVALID_REGISTRATION')
  assert.equal(
    refused({ features: [{ name: 'metadata.version', minSupportedVersion: 7, maxSupportedVersion: 29 }] }),
    'UNSUPPORTED_VERSION'
  )
  const withoutGroups = registration().features.filter(({ name }) => name !== 'group.version')
  assert.equal(refused({ features: withoutGroups }), 'UNSUPPORTED_VERSION')
  assert.equal(controller.image.brokers.has(1), false)
})

test('another incarnation of a live broker waits for its session to expire, even while that one is fenced', () => {
  const controller = new TestController({ brokers: [1] })
  const other = { incarnationId: incarnation(99) }
  const third = { incarnationId: incarnation(100) }
  assert.equal(errorName(controller.register(other).errorCode), 'DUPLICATE_BROKER_REGISTRATION')
  controller.now += 9000
  assert.equal(controller.register(other).errorCode, 0)
  controller.now += 5000
  assert.equal(controller.beat(1, { fence: true }).isFenced, true)
  controller.now += 5000
  assert.equal(errorName(controller.register(third).errorCode), 'DUPLICATE_BROKER_REGISTRATION')
  controller.now += 4000
  assert.equal(controller.register(third).errorCode, 0)
})

test('a stopped broker registers again at once when the controller agreed to its shutdown, or its directories show it', () => {
  const controller = new TestController({ brokers: [1, 2] })
  assert.equal(controller.beat(1, { shutDown: true }).shouldShutDown, true)
  assert.equal(controller.register({ incarnationId: incarnation(99) }).errorCode, 0)
  const previousBrokerEpoch = controller.image.brokers.get(2)?.epoch
  assert.equal(controller.register({ brokerId: 2, incarnationId: incarnation(98), previousBrokerEpoch }).errorCode, 0)
})

test('the same incarnation updates its registration and keeps its epoch', () => {
  const controller = new TestController({ brokers: [1] })
  const { epoch } = controller.image.brokers.get(1) ?? { epoch: -1 }
  assert.equal(controller.register({ rack: 'a' }).brokerEpoch, epoch)
  assert.equal(controller.image.brokers.get(1)?.rack, 'a')
  assert.equal(controller.image.brokers.get(1)?.fenced, false)
})

test('a heartbeat of an old epoch or an unknown broker is refused', () => {
  const controller = new TestController({ brokers: [1] })
  assert.equal(errorName(controller.beat(1, { epoch: 0 }).errorCode), 'STALE_BROKER_EPOCH')
  assert.equal(errorName(controller.beat(7, { epoch: 0 }).errorCode), 'STALE_BROKER_EPOCH')
})

test('a silent broker is fenced when its session expires, and its partitions get other leaders', () => {
  const controller = new TestController({ brokers: [1, 2] })
  controller.createTopic('t', { assignments: [[1, 2]] })
  controller.now += 5000
  controller.beat(2)
  controller.now += 4000
  controller.propose(fenceStaleBroker)
  assert.deepEqual(types(controller), ['PartitionChangeRecord', 'BrokerRegistrationChangeRecord'])
  assert.equal(controller.image.brokers.get(1)?.fenced, true)
  const { leader, isr, leaderEpoch, partitionEpoch } = controller.partition('t')
  assert.deepEqual(
    { leader, isr, leaderEpoch, partitionEpoch },
    { leader: 2, isr: [2], leaderEpoch: 1, partitionEpoch: 1 }
  )
  controller.propose(fenceStaleBroker)
  assert.deepEqual(controller.last, [])
  controller.checkLaw()
})

test('a controlled shutdown moves leaders first, and ends when the other brokers have read the change', () => {
  const controller = new TestController({ brokers: [1, 2] })
  controller.createTopic('t', { assignments: [[1, 2]] })
  assert.equal(controller.beat(1, { shutDown: true }).shouldShutDown, false)
  assert.deepEqual(types(controller), ['BrokerRegistrationChangeRecord', 'PartitionChangeRecord'])
  assert.equal(controller.partition('t').leader, 2)
  assert.deepEqual(controller.partition('t').isr, [2])
  const moved = controller.nextOffset - 1
  controller.beat(2, { offset: moved - 1 })
  assert.equal(controller.beat(1, { shutDown: true }).shouldShutDown, false)
  controller.beat(2, { offset: moved })
  const response = controller.beat(1, { shutDown: true })
  assert.equal(response.shouldShutDown, true)
  assert.equal(response.isFenced, true)
  assert.equal(controller.image.brokers.get(1)?.fenced, true)
})

test('a broker gets no new replicas during its controlled shutdown, and gets them again once it has stopped', () => {
  const controller = new TestController({ brokers: [1, 2, 3] })
  controller.createTopic('t', { assignments: [[1, 2, 3]] })
  assert.equal(controller.beat(1, { shutDown: true }).shouldShutDown, false)
  assert.equal(
    errorName(controller.createTopic('during', { replicationFactor: 3 }).errorCode),
    'INVALID_REPLICATION_FACTOR'
  )
  for (const id of [2, 3]) controller.beat(id)
  assert.equal(controller.beat(1, { shutDown: true }).shouldShutDown, true)
  assert.equal(errorName(controller.createTopic('after', { replicationFactor: 3 }).errorCode), 'NONE')
  const { replicas, isr } = controller.partition('after')
  assert.equal(replicas.at(-1), 1)
  assert.deepEqual(isr.toSorted(), [2, 3])
  controller.checkLaw()
})

test('the last broker leaves its partitions without a leader, but stays eligible (as Apache Kafka writes it)', () => {
  const controller = new TestController({ brokers: [1] })
  controller.createTopic('t', { partitions: 2 })
  controller.beat(1, { shutDown: true })
  assert.deepEqual(types(controller), [
    'BrokerRegistrationChangeRecord',
    'PartitionChangeRecord',
    'PartitionChangeRecord'
  ])
  const { isr, leader, elr, lastKnownElr } = controller.partition('t', 1)
  assert.deepEqual({ isr, leader, elr, lastKnownElr }, { isr: [], leader: -1, elr: [1], lastKnownElr: [1] })
  assert.equal(controller.beat(1, { shutDown: true }).shouldShutDown, true)
  // The broker returns after a clean stop: as a member of the ELR it becomes the leader again.
  controller.join({ incarnationId: incarnation(2), previousBrokerEpoch: controller.image.brokers.get(1)?.epoch })
  const after = controller.partition('t', 1)
  assert.equal(after.leader, 1)
  assert.deepEqual(after.isr, [1])
  assert.deepEqual(after.elr, [])
  assert.deepEqual(after.lastKnownElr, [])
  assert.equal(after.leaderRecoveryState, 0)
  controller.checkLaw()
})

test('a broker that returns after an unclean stop is not eligible, but leads again as the last known leader, in recovery', () => {
  const controller = new TestController({ brokers: [1] })
  controller.createTopic('t')
  controller.now += 9000
  controller.propose(fenceStaleBroker)
  assert.deepEqual(controller.partition('t').elr, [1])
  controller.register({ incarnationId: incarnation(2) })
  assert.deepEqual(controller.partition('t').elr, [])
  assert.deepEqual(controller.partition('t').lastKnownElr, [1])
  controller.beat(1)
  const { leader, isr, lastKnownElr, leaderRecoveryState } = controller.partition('t')
  assert.deepEqual(
    { leader, isr, lastKnownElr, leaderRecoveryState },
    { leader: 1, isr: [1], lastKnownElr: [], leaderRecoveryState: 1 }
  )
  controller.checkLaw()
})

test('a failed log directory removes its replicas from the ISR, and they can no longer lead', () => {
  const controller = new TestController()
  const directories = ['directory-a-----', 'directory-b-----'].map((text) => Buffer.from(text).toString('base64url'))
  controller.join({ brokerId: 1, directories })
  controller.join({ brokerId: 2 })
  controller.createTopic('t', { assignments: [[1, 2]] })
  const assign = {
    id: directories[1],
    topics: [
      {
        topicId: controller.partition('t') && (controller.image.topic('t')?.id ?? ''),
        partitions: [{ partitionIndex: 0 }]
      }
    ]
  }
  controller.call('assignReplicasToDirs', {
    brokerId: 1,
    brokerEpoch: controller.image.brokers.get(1)?.epoch ?? -1,
    directories: [assign]
  })
  assert.deepEqual(controller.partition('t').directories, [directories[1], directoryIdOf(2)])
  controller.beat(1, { offline: [directories[0]] })
  assert.deepEqual(controller.partition('t').leader, 1)
  controller.beat(1, { offline: directories })
  assert.equal(controller.partition('t').leader, 2)
  assert.deepEqual(controller.partition('t').isr, [2])
  assert.deepEqual(controller.image.brokers.get(1)?.directories, [directories[1]])
  controller.checkLaw()
})

test('a broker that reports a failed directory in the heartbeat that unfences it leads nothing in that directory', () => {
  const controller = new TestController({ brokers: [] })
  const directories = [directoryIdOf(1), directoryIdOf(101)]
  const brokerEpoch = controller.join({ directories })
  controller.createTopic('t', { partitions: 2 })
  const topicId = controller.image.topic('t')?.id ?? ''
  const assign = directories.map((id, partitionIndex) => ({
    id,
    topics: [{ topicId, partitions: [{ partitionIndex }] }]
  }))
  controller.call('assignReplicasToDirs', { brokerId: 1, brokerEpoch, directories: assign })
  controller.beat(1, { fence: true })
  assert.equal(controller.partition('t', 0).leader, -1)
  assert.equal(controller.partition('t', 1).leader, -1)
  assert.equal(controller.beat(1, { offline: [directories[0]] }).isFenced, false)
  assert.equal(controller.partition('t', 0).leader, -1)
  assert.equal(controller.partition('t', 1).leader, 1)
  controller.checkLaw()
})

test('a directory that returns is not the replacement of one that is missing', () => {
  const controller = new TestController({ brokers: [2] })
  const [kept, returning, missing] = [1, 101, 102].map((id) => directoryIdOf(id))
  const brokerEpoch = controller.join({ directories: [kept, returning, missing] })
  controller.createTopic('t', {
    assignments: [
      [1, 2],
      [1, 2]
    ]
  })
  const topicId = controller.image.topic('t')?.id ?? ''
  const directories = [returning, missing].map((id, partitionIndex) => ({
    id,
    topics: [{ topicId, partitions: [{ partitionIndex }] }]
  }))
  controller.call('assignReplicasToDirs', { brokerId: 1, brokerEpoch, directories })
  controller.beat(2, { fence: true })
  const restart = (serial: number, logDirs: string[]) => {
    const previousBrokerEpoch = controller.image.brokers.get(1)?.epoch
    const request = {
      ...registration(),
      incarnationId: incarnation(serial),
      previousBrokerEpoch: previousBrokerEpoch ?? -1,
      logDirs
    }
    assert.equal(controller.call('registerBroker', request).errorCode, 0)
    const { isr, elr, lastKnownElr } = controller.partition('t', 1)
    return [...isr, ...elr, ...lastKnownElr].includes(1)
  }
  assert.equal(restart(91, [kept, missing]), true)
  assert.equal(restart(92, [kept, returning]), true, 'the missing directory may still have all records')
  assert.equal(restart(93, [kept, returning, directoryIdOf(103)]), false)
})

test('an unregistered broker is removed from ISR and ELR', () => {
  const controller = new TestController({ brokers: [1, 2] })
  controller.createTopic('t', { assignments: [[1, 2]] })
  assert.deepEqual(named(controller.call('unregisterBroker', { brokerId: 1 })), ['NONE', null])
  assert.equal(controller.image.brokers.has(1), false)
  assert.equal(controller.partition('t').leader, 2)
  assert.deepEqual(controller.partition('t').isr, [2])
  assert.deepEqual(named(controller.call('unregisterBroker', { brokerId: 1 })), [
    'BROKER_ID_NOT_REGISTERED',
    'Broker ID 1 is not currently registered'
  ])
  controller.checkLaw()
})

test('a withdrawn replica that returns after its broker was unfenced is elected at once', () => {
  const controller = new TestController({ brokers: [1, 2] })
  controller.createTopic('t', { assignments: [[1, 2]] })
  const topicId = controller.image.topic('t')?.id ?? ''
  const assign = (id: string) =>
    controller.call('assignReplicasToDirs', {
      brokerId: 1,
      brokerEpoch: controller.image.brokers.get(1)?.epoch ?? -1,
      directories: [{ id, topics: [{ topicId, partitions: [{ partitionIndex: 0 }] }] }]
    })
  controller.beat(2, { fence: true })
  assign(DIRECTORY_LOST)
  assert.equal(controller.partition('t').leader, -1)
  assign(directoryIdOf(1))
  assert.equal(controller.partition('t').leader, 1)
  assert.deepEqual(controller.partition('t').isr, [1])
  controller.checkLaw()
})
