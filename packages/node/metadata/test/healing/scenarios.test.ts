import assert from 'node:assert/strict'
import { test } from 'node:test'
import { coreBrokerId } from '@odradek/placement'
import { Healer } from '../../src/controller/healing/healer.ts'
import { testConfig } from '../support.ts'
import { BOTH, GB, HEALING, ModelCluster } from './model-cluster.ts'

const times = (length: number, replicas: number[]) => Array.from({ length }, () => replicas)
const copying = ({ partitions }: ModelCluster) =>
  partitions.flatMap(({ addingReplicas }, at) => (addingReplicas.length > 0 ? at : []))
const noted = ({ notes }: ModelCluster, pattern: RegExp) => notes.filter((note) => pattern.test(note)).length
/** The tick that notices a missing broker, and a minute. */
const WAIT = 7

/** Broker 3 is dead, and a copy of 50 ticks to broker 4 has begun. */
function healing(brokers: number): ModelCluster {
  const cluster = new ModelCluster(HEALING, brokers).create([[1, 2, 3]], 50 * GB)
  cluster.kill(3)
  cluster.tick(WAIT - 1)
  assert.equal(cluster.decisions, 0)
  cluster.tick()
  assert.deepEqual(cluster.replicas, ['1,2,4,3'])
  return cluster
}

test('nothing moves unless healing is set', () => {
  const cluster = new ModelCluster(testConfig(), 4).create([[1, 2, 3]])
  cluster.kill(3)
  cluster.tick(200)
  assert.deepEqual(cluster.replicas, ['1,2,3'])
  assert.deepEqual(cluster.notes, [])
})

test('a move whose destination dies gets another one', () => {
  const cluster = healing(6)
  cluster.kill(4)
  cluster.tick(WAIT + 50)
  assert.deepEqual(cluster.replicas, ['1,2,5'])
})

test('a copy that gains nothing is reported once', () => {
  const cluster = healing(4)
  cluster.bytesPerTick = 0
  cluster.tick(60)
  assert.equal(noted(cluster, /made no progress.* t-0 to broker 4$/), 1)
})

test('the next controller continues a move, and heals nothing twice', () => {
  const cluster = healing(5)
  cluster.healer = new Healer()
  cluster.tick(60)
  assert.deepEqual(cluster.replicas, ['1,2,4'])
  assert.equal(cluster.decisions, 1)
  assert.deepEqual(cluster.notes, ['Replicas are replaced, because broker 3 has been missing for 60 s: t-0'])
  cluster.controller.checkLaw()
})

test('a new broker is filled with the fewest moves, also from old reports, and then nothing moves', () => {
  const cluster = new ModelCluster(BOTH, 3).create([...times(9, [1]), ...times(9, [2])], 2 * GB)
  cluster.tick(3)
  cluster.isReporting = false
  cluster.tick(6)
  cluster.isReporting = true
  cluster.tick(200)
  assert.equal(cluster.decisions, 6)
  assert.deepEqual(
    [1, 2, 3].map((id) => cluster.broker(id).logs.size),
    [6, 6, 6]
  )
})

test('healing needs no report of any broker, and keeps racks and machines apart', () => {
  const cluster = new ModelCluster()
  cluster.isReporting = false
  for (const [id, rack] of [...'abcac'].entries()) cluster.add(id + 1, { rack })
  cluster.add(coreBrokerId({ nodeId: 1, core: 2 }), { rack: 'c' })
  cluster.create(times(6, [1, 2, 3])).kill(3)
  cluster.tick(WAIT + 2)
  assert.deepEqual(cluster.replicas, Array(6).fill('1,2,5'))
})

test('a rolling restart heals nothing, and a running move survives it', () => {
  const cluster = healing(6)
  for (const id of [1, 2, 4, 5, 1, 2, 4]) {
    cluster.kill(id)
    cluster.tick(WAIT - 2)
    cluster.broker(id).isUp = true
    cluster.tick(3)
  }
  cluster.tick(20)
  assert.deepEqual(cluster.replicas, ['1,2,4'])
  assert.equal(cluster.decisions, 1)
})

test('when many brokers vanish, healing warns and waits, and forgets none of them', () => {
  const cluster = new ModelCluster(HEALING, 6).create([
    [1, 4],
    [2, 5],
    [3, 6]
  ])
  cluster.kill(4, 5, 6)
  cluster.tick(30)
  assert.equal(cluster.decisions, 0)
  assert.equal(noted(cluster, /40% .* brokers 4, 5, 6$/), 1)
  cluster.broker(4).isUp = true
  cluster.tick(2)
  assert.doesNotMatch(cluster.replicas.join(), /[56]/)
})

test('space is reserved on each disk', () => {
  const cluster = new ModelCluster(HEALING, 2)
  cluster.add(3, { sizes: [15 * GB, 25 * GB] })
  cluster.create(times(4, [1, 2]), 10 * GB).kill(2)
  cluster.tick(40)
  assert.deepEqual(cluster.replicas, ['1,3', '1,3', '1,3', '1,2'])
  assert.equal(noted(cluster, /no disk has room.* t-3$/), 1)
})

for (const [brokers, replicas] of [
  [5, '1,2,5'],
  [4, '1,2,3']
] as const)
  test(`a copy leaves a disk that fills meanwhile, among ${brokers} brokers`, () => {
    const cluster = healing(brokers)
    cluster.broker(4).disks[0].otherBytes = 970 * GB
    cluster.tick(60)
    assert.deepEqual(cluster.replicas, [replicas])
    assert.equal(cluster.decisions, 2)
  })

test('healing never lowers the replication factor: without a spare broker it waits for one', () => {
  const cluster = new ModelCluster(HEALING, 3).create([
    [1, 2, 3],
    [3, 1, 2]
  ])
  cluster.kill(3)
  cluster.tick(20)
  assert.equal(cluster.decisions, 0)
  assert.equal(noted(cluster, /no other broker/), 1)
  cluster.add(4)
  cluster.tick(2)
  assert.deepEqual(cluster.replicas, ['1,2,4', '4,1,2'])
})

test('a partition without a leader keeps its replicas', () => {
  const cluster = new ModelCluster(BOTH, 4).create([[3]])
  cluster.kill(3)
  cluster.tick(20)
  assert.deepEqual([cluster.replicas, noted(cluster, /waits for a leader/)], [['3'], 1])
})

test('the most endangered go first, and a free slot is filled while the other copies run', () => {
  const cluster = new ModelCluster(HEALING, 4).create(times(6, [1, 2, 3]), 50 * GB)
  const topics = [
    {
      topicId: cluster.controller.image.topic('t')?.id ?? '',
      partitions: [
        {
          partitionIndex: 5,
          leaderEpoch: 0,
          partitionEpoch: 0,
          newIsr: [1, 3],
          newIsrWithEpochs: [],
          leaderRecoveryState: 0
        }
      ]
    }
  ]
  cluster.call('alterPartition', {
    brokerId: 1,
    brokerEpoch: cluster.controller.image.brokers.get(1)?.epoch ?? -1,
    topics
  })
  cluster.loads[0].bytes = GB
  cluster.kill(3)
  cluster.tick(WAIT)
  assert.deepEqual(copying(cluster), [0, 1, 2, 5])
  cluster.tick()
  assert.deepEqual(copying(cluster), [1, 2, 3, 5])
})

test('the replicas of a failed log directory are rebuilt', () => {
  const cluster = new ModelCluster(HEALING, 2)
  cluster.add(3, { sizes: [100 * GB, 100 * GB] })
  cluster.create([[3, 1]]).broker(3).disks[0].isFailed = true
  cluster.tick(WAIT + 1)
  assert.deepEqual([cluster.replicas, noted(cluster, /a log directory of broker 3/)], [['2,1'], 1])
})

test('a filling disk is relieved, and not filled again', () => {
  const cluster = new ModelCluster(BOTH, 1)
  cluster.add(2, { sizes: [11 * GB] })
  cluster.create([...times(10, [1]), ...times(10, [2])]).tick(200)
  assert.equal(cluster.broker(2).logs.size, 8)
  assert.equal(cluster.decisions, 2)
  assert.equal(noted(cluster, /80% full/), 1)
})

test('replicas return to a rack each time that it comes back, even under a new controller', () => {
  const cluster = new ModelCluster(HEALING)
  for (const [index, rack] of ['a', 'a', 'b', 'c'].entries()) cluster.add(index + 1, { rack })
  cluster.create([...times(3, [1, 3, 4]), ...times(3, [4, 2, 3])])
  const racks = () =>
    new Set(
      cluster.partitions.map(({ replicas }) =>
        replicas
          .map((id) => ' aabc'[id])
          .sort()
          .join('')
      )
    )

  for (const hasNewController of [false, false, true]) {
    cluster.kill(4)
    cluster.tick(WAIT + 3)
    assert.deepEqual(racks(), new Set(['aab']))

    if (hasNewController) cluster.healer = new Healer()
    cluster.broker(4).isUp = true
    cluster.tick(8)
    assert.deepEqual(racks(), new Set(['abc']))
  }
})

test('healing waits for another machine instead of putting two replicas on one', () => {
  const cluster = new ModelCluster(HEALING, 3)
  cluster.add(coreBrokerId({ nodeId: 2, core: 2 }))
  cluster.create([[1, 2, 3]])

  cluster.kill(3)
  cluster.tick(WAIT + 3)
  assert.deepEqual(cluster.replicas, ['1,2,3'])
  assert.equal(noted(cluster, /^Healing waits.* t-0$/), 1)

  cluster.add(4)
  cluster.tick(3)
  assert.deepEqual(cluster.replicas, ['1,2,4'])
})

test('without spreading, a manual assignment stays in its rack and is still healed', () => {
  const cluster = new ModelCluster(
    testConfig({ 'odradek.heal.after.ms': '60000', 'odradek.heal.spread.enable': 'false' })
  )
  for (const [index, rack] of ['a', 'a', 'b'].entries()) cluster.add(index + 1, { rack })
  cluster.create([[1, 2]])
  cluster.tick(10)
  assert.deepEqual(cluster.replicas, ['1,2'])

  cluster.kill(2)
  cluster.tick(WAIT + 3)
  assert.deepEqual(cluster.replicas, ['1,3'])
})
