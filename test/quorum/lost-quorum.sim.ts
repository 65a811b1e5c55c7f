// Voters 1 and 2 are lost after voter 3 has fallen behind. Broker 4 has seen everything. The seed chooses the kind of
// quorum, whose metadata is recovered, where the command crashes, and how the lost voters return.
import assert from 'node:assert/strict'
import type { Kafka } from '@odradek/client'
import type { MetadataImage } from '@odradek/metadata'
import { SimulatedStore } from '@odradek/remote/sim'
import { sweepSeeds } from '@odradek/testkit'
import { openSalvage } from '../../packages/programs/odradek/src/salvage.ts'
import { SimCluster } from '../cluster/sim-cluster.ts'
import { DATA, Disaster, METADATA, readValues } from './disaster.ts'

const LOST = [1, 2]
const CHOICES = ['the lagging voter', "the voter with the broker's copy", 'the broker'] as const
const TIERED = { 'remote.storage.enable': 'true', 'local.retention.ms': '1', 'segment.ms': '500' }

class ModelRun {
  readonly site: Disaster
  readonly choice: (typeof CHOICES)[number]
  readonly voter: number
  /** The values that were acknowledged, by topic. */
  readonly acknowledged = new Map<string, string[]>()
  readonly #producers = new Set<string>()
  #lostImage: MetadataImage | undefined

  constructor(site: Disaster, seed: number) {
    this.site = site
    this.choice = CHOICES[seed % CHOICES.length]
    this.voter = this.choice === 'the broker' ? 4 : 3
  }

  draw(bound: number): number {
    return this.site.world.random.below(bound)
  }

  async write(kafka: Kafka, ...topics: string[]): Promise<void> {
    await using producer = kafka.producer()

    for (const topic of topics) {
      const values = this.acknowledged.get(topic) ?? []
      const value = `${topic} ${values.length}`
      await producer.send(topic, { partition: 0, value })
      this.acknowledged.set(topic, [...values, value])
    }
  }

  async takeTransactionalId(kafka: Kafka): Promise<void> {
    const [{ producerId, producerEpoch }] = (await kafka.admin().fenceProducers(['billing'])).values()
    const identity = `producer ${producerId} in epoch ${producerEpoch}`
    assert.ok(!this.#producers.has(identity), `${identity} is given out once`)
    this.#producers.add(identity)
  }

  async move(kafka: Kafka, topic: string, targetReplicas: number[]): Promise<void> {
    await kafka.admin().alterPartitionReassignments([{ topic, partition: 0, targetReplicas }])
    const replicas = () => this.site.cluster.image.partition(topic, 0)?.replicas
    await this.site.until(`${topic} has moved`, () => String(replicas()) === String(targetReplicas))
  }

  async fill(): Promise<void> {
    await using kafka = this.site.connect(1, 2)
    await kafka.admin().createTopics([
      { name: 'orders', replicasAssignments: { 0: [3, 1, 4] } },
      { name: 'archive', replicasAssignments: { 0: [1, 3, 4] }, configs: TIERED },
      { name: 'moved', replicasAssignments: { 0: [1, 2] } },
      { name: 'away', replicasAssignments: { 0: [2] }, configs: { 'min.insync.replicas': '1' } },
      { name: 'single', replicasAssignments: { 0: [4] }, configs: { 'min.insync.replicas': '1' } }
    ])
    await this.write(kafka, 'orders', 'archive', 'moved', 'away', 'single')
    await this.takeTransactionalId(kafka)
    await this.site.pass(6000)

    // The coordinator's log survives only on the node that lags, and the list of remote segments survives whole.
    await this.move(kafka, '__transaction_state', [1, 2, 3])
    await this.move(kafka, '__remote_log_metadata', [1, 3, 4])
    await this.site.pass(1000)
  }

  async changeWithoutVoter(): Promise<void> {
    const { site } = this
    site.kill(3)
    await site.pass(6000)

    await using kafka = site.connect(1, 2)
    await kafka.admin().createTopics([{ name: 'late', replicasAssignments: { 0: [4, 1] }, configs: TIERED }])
    await this.move(kafka, 'moved', [1, 4])

    for (let rounds = 3 + this.draw(3); rounds > 0; rounds--) {
      await this.write(kafka, 'orders', 'archive', 'late')
      await this.takeTransactionalId(kafka)
      if (this.draw(4) === 0) await site.start(1)
      if (this.draw(4) === 0) await site.server(4).server?.metadata.writeSnapshot()
      await site.pass(1000)
    }

    const late = () => site.server(4).server?.replicas.get('late', 0)?.log
    await site.until('records are only in the store', () => (late()?.localLogStartOffset ?? 0) > 0)
    this.#lostImage = site.cluster.image
  }

  async recover(): Promise<void> {
    const { site, voter } = this
    await assert.rejects(site.recover(3, { lost: LOST }), /are responding: node 1 .*node 2 /)
    site.kill(...LOST)

    // The broker may be out of the operator's reach, and run through the recovery.
    const isBrokerCutOff = this.choice === 'the lagging voter' && this.draw(2) === 0
    if (isBrokerCutOff) site.cluster.sim.network.isolate('broker4')
    else site.kill(4)

    const usesCopy = this.choice === "the voter with the broker's copy"
    const request = { lost: LOST, otherCopies: usesCopy ? [await site.copyMetadata({ from: 4, to: 3 })] : [] }
    const before = await site.files(voter, METADATA)
    await site.recover(voter, { ...request, isDryRun: true })
    assert.deepEqual(await site.files(voter, METADATA), before, 'a dry run changes nothing')

    await site.interrupt(voter, { atEffect: 1 + this.draw(30), kind: 'kill' }, () => site.recover(voter, request))
    await site.recover(voter, request)
    before.delete('partition.metadata')
    assert.deepEqual(
      await site.files(voter, `${METADATA}/before-recovery-${voter}`),
      before,
      'the replaced files are kept'
    )

    if (voter === 4) await this.#makeBrokerController()
    await site.start(voter)

    if (isBrokerCutOff) {
      site.cluster.sim.network.heal()
      assert.match(await site.whenEnded(4), /Restart it/)
    }
    if (voter === 3) return await site.start(4)

    assert.match(await site.startInVain(3), /odradek node rejoin/)
    await this.#rejoin(3)
  }

  async #makeBrokerController(): Promise<void> {
    assert.match(await this.site.startInVain(4), /Start it with --voter/)
    this.#joinVoter(4)
  }

  /** The settings of `--voter --join`. */
  #joinVoter(id: number): void {
    Object.assign(this.site.server(id).properties, {
      'process.roles': 'broker,controller',
      listeners: 'PLAINTEXT://:9092,CONTROLLER://:9093',
      'controller.quorum.voters': '',
      'controller.quorum.bootstrap.servers': `broker${this.voter}:9093`,
      'controller.quorum.auto.join.enable': 'true'
    })
  }

  async #rejoin(id: number): Promise<void> {
    const { site } = this
    await site.interrupt(id, { atEffect: 1 + this.draw(20), kind: 'kill' }, () => site.rejoin(id))
    await site.rejoin(id)
    this.#joinVoter(id)
    await site.start(id)
  }

  checkCounters(): void {
    const lost = this.#lostImage ?? assert.fail()
    const { image } = this.site.cluster

    assert.ok(image.provenance.epoch > lost.provenance.epoch, 'the epoch of the quorum is new')
    assert.ok(image.nextProducerId >= lost.nextProducerId, 'producer ids are new')
    for (const { epoch } of image.brokers.values()) assert.ok(epoch > lost.provenance.offset, 'broker epochs are new')

    for (const { name } of image.topics()) {
      const now = image.partition(name, 0) ?? assert.fail()
      const before = lost.partition(name, 0) ?? assert.fail()
      assert.ok(now.leaderEpoch > before.leaderEpoch, `the leader epoch of ${name} is new`)
      assert.ok(now.partitionEpoch > before.partitionEpoch, `the partition epoch of ${name} is new`)
    }
  }

  async checkRecords(...topics: string[]): Promise<void> {
    await using kafka = this.site.connect(3, 4)
    await this.write(kafka, ...topics)
    for (const topic of topics) assert.deepEqual(await readValues(kafka, topic), this.acknowledged.get(topic))
  }

  async letVotersReturn(): Promise<void> {
    const { site } = this
    const { network } = site.cluster.sim
    const quorumEpoch = () => site.server(this.voter).server?.metadata.leaderEpoch
    const epochBefore = quorumEpoch()
    const messages: string[] = []

    if (this.draw(2) === 0) {
      // Together they are a majority of the old quorum, and delete a topic there. The store would end them too.
      const otherStore = new SimulatedStore(site.cluster.sim.prng.fork('other store'))
      for (const id of LOST) site.server(id).remoteStore = otherStore
      network.partition(['broker1', 'broker2'], ['broker3', 'broker4'])
      await site.start(...LOST)
      const deletion = { topics: [{ name: 'orders', topicId: 'A'.repeat(22) }], topicNames: [], timeoutMs: 10_000 }
      const response = await site.server(1).server?.callController('deleteTopics', deletion)
      assert.equal(response?.responses[0].errorCode, 0)

      network.heal()
      messages.push(...(await Promise.all(LOST.map((id) => site.whenEnded(id)))))
      for (const id of LOST) site.server(id).remoteStore = site.store
    } else {
      for (const id of LOST) messages.push(await site.startInVain(id))
    }

    network.isolate('broker1')
    messages.push(await site.startInVain(1))
    network.heal()

    for (const message of messages) assert.match(message, /odradek node rejoin/)
    assert.equal(quorumEpoch(), epochBefore, 'the old voters cause no election')

    for (const id of this.draw(2) === 0 ? LOST : LOST.toReversed()) await this.#rejoin(id)
    const voters = () => site.server(this.voter).server?.metadata.membership.voters.map(({ id }) => id) ?? []
    await site.until('they vote again', () => LOST.every((id) => voters().includes(id)))
    await site.until('all replicas are in sync', () => site.cluster.isInSync)
  }

  async checkForgottenLogs(): Promise<void> {
    const { site } = this
    // Segments of a deleted topic would be gone after this time.
    await site.pass(45_000)
    const { disk, timers } = site.server(4).node.world

    for (const topic of ['late', 'moved']) {
      const name = (await disk.readdir(DATA)).find((one) => one.startsWith(topic) && one.endsWith('-stray'))
      assert.ok(name, `the log of ${topic} is kept`)

      const { signal } = new AbortController()
      const log = await openSalvage({ disk, folder: `${DATA}/${name}`, store: site.store.connect(timers), signal })
      assert.deepEqual(await Array.fromAsync(log.records(), ({ value }) => String(value)), this.acknowledged.get(topic))
    }
  }

  async run(): Promise<void> {
    await this.fill()
    await this.changeWithoutVoter()
    await this.recover()
    this.checkCounters()
    await this.checkRecords('orders', 'archive', 'single')

    await this.letVotersReturn()
    if (this.choice === 'the lagging voter') await this.checkForgottenLogs()
    else await this.checkRecords('late')
    await this.checkRecords('orders', 'archive', 'moved', 'away')

    // The new quorum outlives the node that was recovered.
    this.site.kill(this.voter)
    await using kafka = this.site.connect(...LOST)
    await this.takeTransactionalId(kafka)
    await this.write(kafka, 'orders')
  }
}

sweepSeeds(
  'a cluster returns from a lost quorum with every record that a survivor has',
  { seeds: 3, simulation: { onHalt: SimCluster.onHalt } },
  async (sim, seed) => {
    const settings = { 'odradek.quorum.dynamic.enable': String(seed % 2 === 0) }
    // Release 3.9 has no eligible leader replicas, and an older protocol for transactions.
    const site = await Disaster.start(sim, { brokers: 4, settings, releaseVersion: seed % 5 === 3 ? '3.9' : undefined })
    await sim.complete(new ModelRun(site, seed).run(), { maxVirtualMs: 600_000 })
  }
)
