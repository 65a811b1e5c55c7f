// The real controller, healer and planner, with brokers that are only numbers: they report, copy at a fixed rate, and
// join the ISR when they have caught up. A tick is ten seconds. The rules that hold for every decision are checked
// here.
import assert from 'node:assert/strict'
import { AlterPartitionRequest, BrokerHeartbeatRequest, CreateTopicsRequest } from '@odradek/protocol'
import { runAtOnce } from '@odradek/world'
import { fenceRecords } from '../../src/controller/cluster-control.ts'
import { handleControllerRequest } from '../../src/controller/controller-api.ts'
import { Healer } from '../../src/controller/healing/healer.ts'
import { encodeLoadReport } from '../../src/controller/healing/load-reports.ts'
import { without } from '../../src/events/cluster-event.ts'
import { readNotes } from '../../src/events/notes.ts'
import {
  type ControllerApi,
  type ControllerRequest,
  type PartitionRegistration,
  replicaDirectory
} from '../../src/index.ts'
import { directoryIdOf, newTopic, registration, TestController, testConfig } from '../controller/support.ts'

export const GB = 1e9
export const HEALING = testConfig({ 'odradek.heal.after.ms': '60000' })
export const BOTH = testConfig({ 'odradek.heal.after.ms': '60000', 'odradek.balance.enable': 'true' })

interface ModelBroker {
  isUp: boolean
  readonly disks: { readonly id: string; totalBytes: number; otherBytes: number; isFailed: boolean }[]
  /** The bytes of each partition. */
  readonly logs: Map<number, number>
}

export class ModelCluster {
  readonly controller: TestController
  readonly brokers = new Map<number, ModelBroker>()
  readonly notes: string[] = []
  loads: { bytes: number; writeRate: number; readRate: number }[] = []
  healer = new Healer()
  decisions = 0
  bytesPerTick = GB
  isReporting = true
  #factors: number[] = []

  constructor(config = HEALING, brokers = 0) {
    this.controller = new TestController({ config })
    for (let id = 1; id <= brokers; id++) this.add(id)
  }

  add(brokerId: number, { rack = null as string | null, sizes = [1000 * GB] } = {}): void {
    const disks = sizes.map((totalBytes, at) => ({
      id: directoryIdOf(this.brokers.size * 10 + at),
      totalBytes,
      otherBytes: 0,
      isFailed: false
    }))
    this.brokers.set(brokerId, { isUp: true, disks, logs: new Map() })
    this.call(
      'registerBroker',
      registration({ brokerId, rack, incarnationId: disks[0].id, directories: disks.map(({ id }) => id) })
    )
    this.#beat(brokerId, this.partitions)
  }

  create(assignments: number[][], bytes = GB): this {
    const topics = [newTopic('t', { assignments, configs: { 'min.insync.replicas': '2' } })]
    assert.equal(this.call('createTopics', CreateTopicsRequest.create({ topics })).topics[0].errorCode, 0)
    this.loads = assignments.map(() => ({ bytes, writeRate: 0, readRate: 0 }))
    this.#factors = assignments.map(({ length }) => length)
    for (const [brokerId, { disks }] of this.brokers) {
      const partitions = assignments.flatMap((ids, partitionIndex) =>
        ids.includes(brokerId) ? { partitionIndex } : []
      )
      const directories = [{ id: disks[0].id, topics: [{ topicId: this.#topicId, partitions }] }]
      if (disks.length > 1) this.call('assignReplicasToDirs', { ...this.#sender(brokerId), directories })
    }
    return this
  }

  broker(id: number): ModelBroker {
    return this.brokers.get(id) ?? assert.fail(`no broker ${id}`)
  }

  get partitions(): PartitionRegistration[] {
    return [...(this.controller.image.topic('t')?.partitions ?? [])]
  }

  get replicas(): string[] {
    return this.partitions.map(({ replicas }) => replicas.join())
  }

  kill(...ids: number[]): void {
    for (const id of ids) {
      this.broker(id).isUp = false
      const registered = this.controller.image.brokers.get(id)
      if (registered?.fenced === false) this.controller.append(fenceRecords(this.controller.state(), registered))
    }
  }

  call<K extends ControllerApi>(api: K, request: ControllerRequest<K>) {
    const { records, response } = handleControllerRequest(this.controller.state(), api, request)
    this.controller.append(records)
    return response
  }

  /** `meanwhile` happens between a plan and its decision. */
  tick(count = 1, meanwhile?: () => void): void {
    for (let tick = 0; tick < count; tick++) {
      this.controller.now += 10_000
      for (const [index, partition] of this.partitions.entries()) this.#copy(index, partition)
      const { partitions } = this
      for (const [id, { isUp }] of this.brokers) if (isUp) this.#beat(id, partitions)
      const round = runAtOnce(this.healer.plan(this.controller.state()))
      meanwhile?.()
      const before = this.partitions
      const records = round === undefined ? [] : this.healer.decide(this.controller.state(), round).records
      this.controller.append(records)
      const notes = records.flatMap((record) => (record.type === 'NoOpRecord' ? readNotes(record.data) : []))
      this.notes.push(...notes.map(({ message }) => message))
      for (const record of records) {
        if (record.type === 'NoOpRecord') continue
        assert.ok(record.type === 'PartitionChangeRecord', 'healing writes no settings')
        const index = record.data.partitionId
        assert.ok(
          notes.some(({ message }) => message.split(/,? /).includes(`t-${index}`)),
          'a move has a reason'
        )
        this.#checkDecision(index, before[index])
      }
    }
  }

  hasDisk(id: number, partition: PartitionRegistration): boolean {
    return this.broker(id).isUp && !this.#disk(id, partition).isFailed
  }

  #checkDecision(index: number, before: PartitionRegistration): void {
    const after = this.controller.partition('t', index)
    const factor = this.#factors[index]
    this.decisions++
    assert.ok(before.leader >= 0 && before.isr.includes(after.leader), 'only a replica in sync leads')
    assert.equal(new Set(without(after.replicas, after.removingReplicas)).size, factor, 'the factor stays')
    assert.ok(after.isr.length >= Math.min(before.isr.length, factor), 'no replica in sync is given up')
    for (const id of without(after.replicas, before.replicas)) assert.ok(this.broker(id).isUp, 'a destination is up')
  }

  get #topicId(): string {
    return this.controller.image.topic('t')?.id ?? ''
  }

  #sender(brokerId: number) {
    return { brokerId, brokerEpoch: this.controller.image.brokers.get(brokerId)?.epoch ?? -1 }
  }

  #disk(id: number, partition: PartitionRegistration) {
    const { disks } = this.broker(id)
    return disks.find((disk) => disk.id === replicaDirectory(partition, id)) ?? disks[disks.length - 1]
  }

  #copy(partitionIndex: number, partition: PartitionRegistration): void {
    const { replicas, isr, leader, leaderEpoch, partitionEpoch } = partition
    const { bytes } = this.loads[partitionIndex]
    const newIsr = [...isr]
    for (const id of leader < 0 ? [] : replicas) {
      if (!this.hasDisk(id, partition)) continue
      const { logs } = this.broker(id)
      logs.set(
        partitionIndex,
        isr.includes(id) ? bytes : Math.min(bytes, (logs.get(partitionIndex) ?? 0) + this.bytesPerTick)
      )
      if (!isr.includes(id) && logs.get(partitionIndex) === bytes) newIsr.push(id)
    }
    if (newIsr.length === isr.length) return
    const topics = [{ topicId: this.#topicId, partitions: [{ partitionIndex, leaderEpoch, partitionEpoch, newIsr }] }]
    this.call('alterPartition', AlterPartitionRequest.create({ ...this.#sender(leader), topics }))
  }

  #beat(id: number, partitions: readonly PartitionRegistration[]): void {
    const { logs, disks: own } = this.broker(id)
    const topicId = this.#topicId
    for (const index of logs.keys()) if (!partitions[index].replicas.includes(id)) logs.delete(index)
    const disks = own.map(({ id, totalBytes, otherBytes }) => ({ id, totalBytes, freeBytes: totalBytes - otherBytes }))
    const replicas = Array.from(logs, ([partition, bytes]) => {
      disks[own.indexOf(this.#disk(id, partitions[partition]))].freeBytes -= bytes
      const { writeRate, readRate } =
        partitions[partition].leader === id ? this.loads[partition] : { writeRate: -1, readRate: -1 }
      return { topicId, partition, bytes, writeRate, readRate }
    })
    assert.ok(
      disks.every(({ freeBytes }) => freeBytes >= 0),
      `a disk of broker ${id} has overflowed`
    )
    const request = BrokerHeartbeatRequest.create({
      ...this.#sender(id),
      currentMetadataOffset: this.controller.nextOffset,
      offlineLogDirs: own.filter(({ isFailed }) => isFailed).map((disk) => disk.id),
      unknownTaggedFields: this.isReporting ? [encodeLoadReport({ disks, replicas })] : []
    })
    this.call('brokerHeartbeat', request)
    this.healer.onHeartbeat(this.controller, request)
  }
}
