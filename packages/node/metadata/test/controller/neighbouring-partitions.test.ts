// Partitions that share topics and brokers, and fail in different ways.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import {
  AlterPartitionReassignmentsRequest,
  AlterPartitionRequest,
  IncrementalAlterConfigsRequest
} from '@odradek/protocol'
import {
  type ControllerApi,
  type ControllerRequest,
  type ControllerResponse,
  handleControllerRequest
} from '../../src/controller/controller-api.ts'
import { balanceLeaders } from '../../src/controller/elections.ts'
import { continues, isMoreComplete } from '../../src/controller/log-ends.ts'
import { directoryIdOf, incarnation, TestController, testConfig } from './support.ts'

const config = testConfig()
const PARTITIONS = ['123', '231', '312', '21'].map((ids, index) => ({
  name: 'aabc'[index],
  index,
  replicas: [...ids].map(Number)
}))

class Cluster extends TestController {
  readonly #partitions

  constructor(partitions: typeof PARTITIONS) {
    super({ brokers: [1, 2, 3], config })
    this.#partitions = [...Map.groupBy(partitions, ({ name }) => name)].flatMap(([name, own]) => {
      const { topicId } = this.createTopic(name, {
        assignments: own.map(({ replicas }) => replicas),
        configs: { 'min.insync.replicas': '2' }
      })
      return own.map((each, partition) => ({ ...each, topicId, partition }))
    })
  }

  /** Leaves out the hashes of the image, which would take most of the time. */
  override call<K extends ControllerApi>(api: K, request: ControllerRequest<K>): ControllerResponse<K> {
    return this.propose((state) => handleControllerRequest(state, api, request))
  }

  get states() {
    return this.#partitions.map(({ name, partition }) => this.partition(name, partition))
  }

  /** `values` has one number for each of PARTITIONS. */
  play(kind: number, brokerId: number, values: number[]): number {
    this.now += 9000
    const { states } = this
    const logEnds = this.#partitions.map((at, n) => ({
      ...at,
      leaderEpoch: states[n].leaderEpoch,
      endOffset: values[at.index],
      epochs: []
    }))
    if (kind < 3) this.beat(brokerId, { logEnds })
    else if (kind < 6) this.register({ brokerId, incarnationId: incarnation(this.nextOffset) })
    else if (kind === 6) this.beat(brokerId, { fence: true, logEnds })
    else if (kind === 7) this.propose(balanceLeaders)
    else this.#expandIsrs(values)
    const { records } = this.recovery.recover(this.state())
    this.append(records)
    return records.length
  }

  #expandIsrs(values: number[]): void {
    for (const { name, topicId, partition, index } of this.#partitions) {
      const { leader, leaderEpoch, partitionEpoch, replicas } = this.partition(name, partition)
      if (leader < 0 || values[index] < 2) continue
      const newIsr = replicas.filter((id) => !this.image.brokers.get(id)?.fenced)
      const topics = [{ topicId, partitions: [{ partitionIndex: partition, leaderEpoch, partitionEpoch, newIsr }] }]
      const response = this.call(
        'alterPartition',
        AlterPartitionRequest.create({ brokerId: leader, brokerEpoch: this.image.brokers.get(leader)?.epoch, topics })
      )
      assert.deepEqual(response.topics[0].partitions, [
        {
          partitionIndex: partition,
          errorCode: 0,
          leaderId: leader,
          leaderEpoch,
          partitionEpoch: partitionEpoch + this.last.length,
          isr: newIsr,
          leaderRecoveryState: 0
        }
      ])
    }
  }

  configure(resourceName: string, values: Record<string, string | null>): number {
    const configs = Object.entries(values).map(([name, value]) => ({
      name,
      value,
      configOperation: value === null ? 1 : 0
    }))
    return this.call(
      'incrementalAlterConfigs',
      IncrementalAlterConfigsRequest.create({ resources: [{ resourceType: 2, resourceName, configs }] })
    ).responses[0].errorCode
  }
}

test('each partition fails over and recovers as it does when it is the only one', () => {
  const prng = createPrng(3)
  const together = new Cluster(PARTITIONS)
  const alone = PARTITIONS.map((partition) => new Cluster([partition]))
  let recoveries = 0
  for (let step = 0; step < 400; step++) {
    const [kind, brokerId, values] = [prng.below(10), 1 + prng.below(3), PARTITIONS.map(() => prng.below(9))]
    recoveries += together.play(kind, brokerId, values)
    for (const cluster of alone) cluster.play(kind, brokerId, values)
    assert.deepEqual(
      together.states,
      alone.flatMap(({ states }) => states),
      `step ${step}`
    )
  }
  assert.ok(recoveries > 20, `${recoveries}`)
})

test('a new minimum among other settings clears the eligible replicas of all partitions of its topic, in a new partition epoch', () => {
  const cluster = new Cluster(PARTITIONS)
  for (const id of [3, 2]) cluster.beat(id, { fence: true })
  const before = cluster.states
  cluster.configure('a', { 'retention.ms': '5', 'min.insync.replicas': '1' })
  assert.deepEqual(
    cluster.states,
    before.map((state, index) =>
      index < 2 ? { ...state, elr: [], partitionEpoch: state.partitionEpoch + 1 } : { ...state, elr: [2] }
    )
  )
})

test('a deleted setting no longer counts in the validation of the others', () => {
  const cluster = new Cluster(PARTITIONS)
  cluster.configure('a', { 'max.compaction.lag.ms': '5' })
  assert.notEqual(cluster.configure('a', { 'min.compaction.lag.ms': '9' }), 0)
  assert.equal(cluster.configure('a', { 'min.compaction.lag.ms': '9', 'max.compaction.lag.ms': null }), 0)
})

test('one request moves and cancels several partitions, and directories stay with their replicas', () => {
  const cluster = new Cluster(PARTITIONS.slice(0, 3))
  cluster.join({ brokerId: 4 })
  for (const [replicas, expected] of [
    [
      [4, 3, 2],
      [4, 3, 2, 1]
    ],
    [null, [3, 2, 1]]
  ]) {
    const topics = [...'ab'].map((name) => ({
      name,
      partitions: [9, 0, 1].map((partitionIndex) => ({ partitionIndex, replicas }))
    }))
    cluster.call('alterPartitionReassignments', AlterPartitionReassignmentsRequest.create({ topics }))
    for (const state of cluster.states) {
      assert.deepEqual(state.replicas, expected)
      assert.deepEqual(state.directories, expected?.map(directoryIdOf))
    }
  }
})

test('a failed directory takes only its own replicas out of the ISR, wherever the broker stands among the replicas', () => {
  const cluster = new Cluster(PARTITIONS)
  const directories = [1, 11].map(directoryIdOf)
  const brokerEpoch = cluster.join({ brokerId: 1, directories })
  const topics = [{ topicId: cluster.image.topic('a')?.id ?? '', partitions: [{ partitionIndex: 1 }] }]
  cluster.call('assignReplicasToDirs', { brokerId: 1, brokerEpoch, directories: [{ id: directories[1], topics }] })
  cluster.beat(1, { offline: [directories[1]] })
  assert.deepEqual(
    cluster.states.map(({ isr }) => isr.join('')),
    ['123', '23', '312', '21']
  )
})

test('a fenced broker stays fenced when it cordons a directory, and may shut down at once', () => {
  const cluster = new Cluster(PARTITIONS)
  cluster.beat(1, { fence: true, cordoned: [directoryIdOf(1)] })
  assert.equal(cluster.image.brokers.get(1)?.fenced, true)
  assert.equal(cluster.beat(1, { shutDown: true }).shouldShutDown, true)
})

test('logs with a common first epoch are compared by their last ones', () => {
  const log = (endOffset: number, epoch: number, startOffset = 3) => ({
    endOffset,
    epochs: [
      { epoch: 0, startOffset: 0 },
      { epoch, startOffset }
    ]
  })
  assert.deepEqual([isMoreComplete(log(5, 2), log(9, 1)), isMoreComplete(log(9, 1), log(5, 2))], [true, false])
  assert.deepEqual(
    [continues(log(9, 2), log(5, 1)), continues(log(9, 1), log(5, 1)), continues(log(9, 2), log(3, 1))],
    [false, true, true]
  )
})
