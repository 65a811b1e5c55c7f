// What a round of healing sees, and when it holds back.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BrokerHeartbeatRequest } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { runAtOnce, type World } from '@odradek/world'
import { HealingLoop } from '../../src/controller/healing/healing-loop.ts'
import { LeftoverThrottles } from '../../src/controller/healing/leftover-throttles.ts'
import { decodeLoadReport, encodeLoadReport } from '../../src/controller/healing/load-reports.ts'
import { metadataRecord } from '../../src/index.ts'
import { incarnation } from '../support.ts'
import { BOTH, GB, HEALING, ModelCluster } from './model-cluster.ts'

const plan = ({ healer, controller }: ModelCluster) => runAtOnce(healer.plan(controller.state())) ?? assert.fail()
const change = ({ controller }: ModelCluster, partitionId: number, fields: object) =>
  controller.append([
    metadataRecord('PartitionChangeRecord', 2, { topicId: controller.image.topic('t')?.id, partitionId, ...fields })
  ])
const set = ({ controller }: ModelCluster, resourceName: string, name: string, value: string) =>
  controller.append([
    metadataRecord('ConfigRecord', 0, { resourceType: resourceName === 't' ? 2 : 4, resourceName, name, value })
  ])

test('balancing waits for its setting, for calm after a broker has come, and for every broker with replicas', () => {
  const cluster = new ModelCluster(HEALING, 2).create([[1, 2]])
  const after = (ticks: number) => {
    cluster.tick(ticks)
    return plan(cluster).wantsBalance
  }
  assert.equal(after(4), false)
  set(cluster, '', 'odradek.balance.enable', 'true')
  assert.equal(after(0), true)
  cluster.add(3)
  assert.deepEqual([after(3), after(1)], [false, true])
  cluster.kill(2)
  assert.equal(after(4), false)
})

test('the wait for a missing broker begins again when it has returned, or healing was off', () => {
  const cluster = new ModelCluster(HEALING, 2).create([[1, 2]])
  const interruptions = [
    () => Object.assign(cluster.broker(2), { isUp: true }),
    () => set(cluster, '', 'odradek.heal.after.ms', '-1')
  ]
  for (const interrupt of [...interruptions, undefined]) {
    set(cluster, '', 'odradek.heal.after.ms', '60000')
    cluster.kill(2)
    cluster.tick(6)
    assert.equal(plan(cluster).clusterLoad.troubled.size, 0)
    interrupt?.()
    cluster.tick()
  }
  const { troubled, isOutage } = plan(cluster).clusterLoad
  assert.deepEqual([troubled.size, isOutage], [1, false], 'one machine is no outage, even of two')
})

test('only a healthy and measured partition may be balanced, and only a running copy takes a slot', () => {
  const states = [
    {},
    { leader: -1 },
    { isr: [1] },
    { addingReplicas: [2] },
    { isr: [1], addingReplicas: [2], leader: -1 },
    { isr: [1], addingReplicas: [2] }
  ]
  const cluster = new ModelCluster(HEALING, 2).create(states.map(() => [1, 2]))
  cluster.tick()
  for (const [index, fields] of states.entries()) change(cluster, index, fields)
  const movable = () =>
    plan(cluster).clusterLoad.partitions.flatMap(({ isPinned, partition }) => (isPinned ? [] : [partition]))
  assert.deepEqual(movable(), [0])
  assert.deepEqual(
    plan(cluster).clusterLoad.copies.map(({ of }) => of.partition),
    [5]
  )
  cluster.controller.now += 61_000
  const unknownTaggedFields = [encodeLoadReport({ disks: [], replicas: [] })]
  cluster.healer.onHeartbeat(
    cluster.controller,
    BrokerHeartbeatRequest.create({ brokerId: 1, brokerEpoch: 0, unknownTaggedFields })
  )
  assert.deepEqual(
    [movable(), plan(cluster).clusterLoad.unmeasured.length],
    [[], 6],
    'reports are old, or of another epoch'
  )
})

test('a partition that was balanced rests for half an hour', () => {
  const cluster = new ModelCluster(BOTH, 2).create([[1], [1]])
  const pinned = () => plan(cluster).clusterLoad.partitions.filter(({ isPinned }) => isPinned).length
  cluster.tick(8)
  assert.deepEqual(cluster.replicas.sort(), ['1', '2'])
  assert.equal(pinned(), 1)
  cluster.controller.now += 1_800_000
  cluster.tick()
  assert.equal(pinned(), 0)
})

test('a malformed report, or entry of a report, counts as a missing one', () => {
  const disks = [GB, -1, Number.NaN].map((totalBytes) => ({ id: incarnation(1), totalBytes, freeBytes: 0 }))
  const { tag, data } = encodeLoadReport({ disks, replicas: [] })
  const decode = (bytes: Buffer) =>
    decodeLoadReport(BrokerHeartbeatRequest.create({ unknownTaggedFields: [{ tag, data: bytes }] }), 0)?.disks
  assert.deepEqual([decode(data), decode(data.subarray(1))], [disks.slice(0, 1), undefined])
})

test('a changed ISR starts one round at once while copies run, and a round that a stop overtakes decides nothing', async () => {
  const world = new VirtualWorld()
  const { controller } = new ModelCluster(HEALING, 1)
  const rounds: number[] = []
  const duringRounds: (() => void)[] = []
  const loop = new HealingLoop(partial<World>(world), {
    state: () => duringRounds.shift()?.() ?? controller.state(),
    propose: () => rounds.push(world.clock.monotonicMs())
  })
  duringRounds.push(() => loop.onIsrChanged())
  for (const isMoving of [false, true, true]) {
    loop.healer.isMoving = isMoving
    loop.onIsrChanged()
    await world.advance(100)
  }
  await world.advance(2000)
  duringRounds.push(() => loop.stop())
  await world.advance(2000)
  assert.deepEqual(rounds, [100, 100, 200, 2200])
  assert.equal(world.pendingTimers, 0)
})

test('only a throttle of a command that is unused and unchanged at two checks gives way to the earlier rates', () => {
  const cluster = new ModelCluster(HEALING, 2).create([[1, 2]])
  const { controller } = cluster
  const throttles = new LeftoverThrottles()
  const keeps = (checks: number) =>
    assert.deepEqual(Array.from({ length: checks }, () => throttles.check(controller.image)).flat(), [])
  for (const side of ['leader', 'follower']) {
    set(cluster, '1', `${side}.replication.throttled.rate`, '5')
    set(cluster, 't', `${side}.replication.throttled.replicas`, '*')
  }
  keeps(2)
  set(cluster, '1', 'odradek.throttle.earlier.rates', '900,')
  keeps(1)
  change(cluster, 0, { addingReplicas: [2] })
  keeps(2)
  change(cluster, 0, { addingReplicas: [] })
  for (const list of ['*', '0:1', '0:2']) {
    set(cluster, 't', 'leader.replication.throttled.replicas', list)
    keeps(1)
  }
  const records = throttles.check(controller.image)
  keeps(1)
  controller.append(records)
  assert.deepEqual(Object.fromEntries([...controller.image.configs(4, '1'), ...controller.image.configs(2, 't')]), {
    'leader.replication.throttled.rate': '900',
    'follower.replication.throttled.replicas': '*',
    'min.insync.replicas': '2'
  })
})

test('a planned move is dropped when a broker or its partition has changed since the plan', () => {
  const cluster = new ModelCluster(HEALING, 5).create([[1, 2]])
  cluster.kill(2)
  cluster.tick(6)
  cluster.tick(1, () => cluster.kill(3))
  cluster.tick(1, () => change(cluster, 0, { leader: 1 }))
  assert.deepEqual(cluster.replicas, ['1,2'])
  cluster.tick()
  assert.deepEqual(cluster.replicas, ['1,4,2'])
})

test('each missing broker has its own wait', () => {
  const cluster = new ModelCluster(HEALING, 6).create([
    [1, 2],
    [1, 3]
  ])
  for (const id of [2, 3]) {
    cluster.kill(id)
    cluster.tick(4)
  }
  assert.deepEqual(cluster.replicas, ['1,4', '1,3'])
})

test('a received report finds each replica by its topic and partition, and no others', () => {
  const bytesOf = (topic: number) => Buffer.from(incarnation(topic), 'base64url')
  const replicas = Array.from({ length: 400 }, (_, at) => ({
    topicId: incarnation(at % 20),
    partition: Math.floor(at / 20),
    bytes: at,
    writeRate: -1,
    readRate: 2 * at
  }))
  const field = encodeLoadReport({ disks: [], replicas })
  const report = decodeLoadReport(BrokerHeartbeatRequest.create({ unknownTaggedFields: [field] }), 0)
  field.data.fill(0)
  for (let topic = 0; topic < 30; topic++) {
    for (let partition = 0; partition < 30; partition++) {
      const bytes = 20 * partition + topic
      const expected = topic < 20 && partition < 20 ? { bytes, writeRate: -1, readRate: 2 * bytes } : undefined
      assert.deepEqual(report?.replica(bytesOf(topic), partition), expected)
    }
  }
})
