// A simulated cluster that loses nodes, with an operator who stops, recovers and starts them.
import assert from 'node:assert/strict'
import { Kafka } from '@odradek/client'
import { prepareRejoin, recoverQuorum } from '@odradek/metadata/recovery'
import { SimulatedStore } from '@odradek/remote/sim'
import { sleep, type World } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'
import { type ClusterOptions, hostOf, PORT, SimCluster, type SimServer } from '../cluster/sim-cluster.ts'
import { TIERED_SETTINGS } from '../tiered/requests.ts'

export const DATA = '/data'
export const METADATA = `${DATA}/__cluster_metadata-0`
const WAIT_MS = 90_000

const SETTINGS = {
  ...TIERED_SETTINGS,
  'auto.create.topics.enable': 'false',
  'min.insync.replicas': '2',
  'transaction.state.log.num.partitions': '1',
  'remote.log.manager.task.interval.ms': '2000'
}

export class Disaster {
  readonly cluster: SimCluster
  readonly store: SimulatedStore
  readonly world: World

  static async start(sim: Simulation, options: ClusterOptions): Promise<Disaster> {
    sim.network.conditions.slowChance = 0
    const remoteStore = new SimulatedStore(sim.prng.fork('store'))
    const settings = { ...SETTINGS, ...options.settings }
    const cluster = await SimCluster.start(sim, { isCombined: true, ...options, settings, remoteStore })

    // The oracle of single logs allows no loss at all.
    cluster.oracles.length = 0
    return new Disaster(cluster, remoteStore)
  }

  private constructor(cluster: SimCluster, store: SimulatedStore) {
    this.cluster = cluster
    this.store = store
    this.world = cluster.sim.node('operator').world
  }

  server(id: number): SimServer {
    return this.cluster.brokers[id - 1]
  }

  connect(...ids: number[]): Kafka {
    return new Kafka({ world: this.world, brokers: ids.map((id) => `${hostOf(id)}:${PORT}`) })
  }

  pass(ms: number): Promise<void> {
    return sleep(this.world, ms)
  }

  async until(what: string, holds: () => boolean): Promise<void> {
    for (let waitedMs = 0; !holds(); waitedMs += 100) {
      assert.ok(waitedMs < WAIT_MS, `in time: ${what}`)
      await this.pass(100)
    }
  }

  kill(...ids: number[]): void {
    for (const id of ids) this.server(id).node.kill()
  }

  /** A new process on the machine of a stopped node. */
  shell(id: number): World {
    const server = this.server(id)
    server.node.kill()
    server.server = undefined
    return server.node.restart()
  }

  async start(...ids: number[]): Promise<void> {
    for (const id of ids) this.server(id).boot(this.shell(id))
    await this.until(`nodes ${ids} run`, () => ids.every((id) => this.server(id).isUp))
  }

  /** Starts crashed nodes that elect leaders without waiting for an absent eligible replica. */
  async startUnclean(...ids: number[]): Promise<void> {
    for (const id of ids) this.server(id).properties['unclean.leader.election.enable'] = 'true'
    await this.start(...ids)
    for (const id of ids) delete this.server(id).properties['unclean.leader.election.enable']
  }

  /** Resolves to the message with which the node ends. */
  async whenEnded(id: number): Promise<string> {
    let message = ''
    this.server(id).onExpectedHalt = (error) => {
      message = String(error)
    }
    await this.until(`node ${id} ends`, () => message !== '')
    return message
  }

  startInVain(id: number): Promise<string> {
    this.server(id).boot(this.shell(id))
    return this.whenEnded(id)
  }

  recover(id: number, request: Omit<Parameters<typeof recoverQuorum>[1], 'directories'>) {
    return recoverQuorum(this.shell(id), { directories: [DATA], ...request })
  }

  rejoin(id: number) {
    return prepareRejoin(this.shell(id).disk, { directories: [DATA] })
  }

  /** Runs a command on a stopped node until it ends, or crashes at that effect. True if it has crashed. */
  async interrupt(
    id: number,
    crash: { atEffect: number; kind: Parameters<SimNode['crash']>[0] },
    command: () => Promise<unknown>
  ): Promise<boolean> {
    const { node } = this.server(id)
    let hasEnded = false
    void command().then(() => {
      hasEnded = true
    })

    node.crashAtEffect(crash.atEffect, crash.kind)
    await this.until('the command ends', () => hasEnded || !node.isAlive)
    node.cancelCrash()
    return !node.isAlive
  }

  /** The files in a folder of a stopped node. */
  async files(id: number, folder: string): Promise<Map<string, Buffer>> {
    const { disk } = this.shell(id)
    const files = new Map<string, Buffer>()

    for (const name of await disk.readdir(folder)) {
      const path = `${folder}/${name}`
      if (!(await disk.stat(path)).isDirectory) files.set(name, await disk.readFile(path))
    }
    return files
  }

  /** Copies the metadata of one stopped node to the machine of another, and returns the directory there. */
  async copyMetadata({ from, to }: { from: number; to: number }): Promise<string> {
    const { disk } = this.shell(to)

    for (const folder of [DATA, METADATA]) {
      await disk.mkdir(`/copy${folder}`)
      for (const [name, bytes] of await this.files(from, folder)) {
        await disk.writeFileAtomic(`/copy${folder}/${name}`, bytes)
      }
    }

    for (const folder of ['/copy/data', '/copy', '/']) await disk.syncDir(folder)
    return `/copy${DATA}`
  }
}

/** The committed values of partition 0. */
export async function readValues(kafka: Kafka, topic: string): Promise<string[]> {
  const topicPartition = { topic, partition: 0 }
  const [end] = (await kafka.admin().listOffsets([{ ...topicPartition, spec: 'latest' }])).values()
  await using consumer = kafka.consumer({ autoOffsetReset: 'earliest', isolationLevel: 'read_committed' })
  consumer.assign([topicPartition])

  const values: string[] = []
  while ((await consumer.position(topicPartition)) < end.offset) {
    for (const { value } of await consumer.poll(100)) values.push(String(value))
  }
  return values
}
