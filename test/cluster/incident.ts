// The steps of an incident in a simulated cluster: an operator's commands, and brokers that stop and start. Each step
// runs virtual time until it is done. The topic is not watched by the oracles, because some incidents lose records on
// purpose.

import assert from 'node:assert/strict'
import type { BrokerServer } from '@odradek/broker'
import {
  CONFIG_RESOURCE_TOPIC,
  type ControllerApi,
  type ControllerRequest,
  type PartitionRegistration
} from '@odradek/metadata'
import {
  AlterPartitionReassignmentsRequest,
  CreateTopicsRequest,
  encodeBatch,
  IncrementalAlterConfigsRequest,
  nextBatch
} from '@odradek/protocol'
import { sweepSeeds } from '@odradek/testkit'
import { type ClusterOptions, SimCluster } from './sim-cluster.ts'
import { assertNodesHaveListedFiles } from './unlisted-files.ts'

export const ORDERS = 'orders'

type Settings = Readonly<Record<string, string>>

export function incident(title: string, options: ClusterOptions, scenario: (steps: Incident) => Promise<void>): void {
  const lines: string[] = []
  const onLog = (line: string): void => {
    lines.push(line)
    if (process.env.SIM_LOG !== undefined) process.stderr.write(`${line}\n`)
  }
  sweepSeeds(title, { seeds: 1, simulation: { onLog } }, async (sim) => {
    lines.length = 0
    const cluster = await SimCluster.start(sim, options)
    await cluster.settle()
    cluster.oracles.length = 0
    await scenario(new Incident(cluster, lines))
    assertNodesHaveListedFiles(cluster.servers)
  })
}

export class Incident {
  readonly cluster: SimCluster
  readonly #lines: readonly string[]

  constructor(cluster: SimCluster, lines: readonly string[] = []) {
    this.cluster = cluster
    this.#lines = lines
  }

  /** The matching lines of all nodes' logs. */
  logged(pattern: RegExp): string[] {
    return this.#lines.filter((line) => pattern.test(line))
  }

  state(partition = 0): PartitionRegistration {
    return this.cluster.image.partition(ORDERS, partition) ?? assert.fail(`there is no partition ${partition}`)
  }

  server(id: number): BrokerServer {
    return this.cluster.brokers[id - 1].server ?? assert.fail(`broker ${id} has not started`)
  }

  storage(id: number) {
    return this.cluster.brokers[id - 1].node.storage
  }

  replica(id: number, partition = 0) {
    // A broker may still have a deleted topic of the same name.
    const topicId = this.cluster.image.topic(ORDERS)?.id ?? ''
    return this.cluster.brokers[id - 1]?.server?.replicas.topicById(topicId)?.partitions[partition]
  }

  async until(until: () => boolean, maxVirtualMs = 20_000): Promise<void> {
    await this.cluster.sim.run({ until, maxVirtualMs }).catch((cause) => {
      throw new Error(`never true: ${until}, with ${JSON.stringify(this.cluster.image.partition(ORDERS, 0))}`, {
        cause
      })
    })
  }

  call<K extends ControllerApi>(api: K, request: ControllerRequest<K>) {
    const server = this.cluster.servers.find(({ isUp }) => isUp)?.server ?? assert.fail('no node is up')
    return this.cluster.sim.complete(server.callController(api, request))
  }

  /** Creates the topic with these replicas for each partition. */
  async create(replicas: number[][], settings: Settings = {}): Promise<void> {
    const assignments = replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }))
    const configs = Object.entries({ 'retention.ms': '-1', ...settings }).map(([name, value]) => ({ name, value }))
    const topics = [{ name: ORDERS, numPartitions: -1, replicationFactor: -1, assignments, configs }]
    assert.equal((await this.call('createTopics', CreateTopicsRequest.create({ topics }))).topics[0].errorCode, 0)
  }

  async configure(
    name: string,
    value: string,
    resource = { resourceType: CONFIG_RESOURCE_TOPIC, resourceName: ORDERS }
  ): Promise<void> {
    const resources = [{ ...resource, configs: [{ name, value, configOperation: 0 }] }]
    const { responses } = await this.call(
      'incrementalAlterConfigs',
      IncrementalAlterConfigsRequest.create({ resources })
    )
    assert.equal(responses[0].errorCode, 0)
  }

  /** Null cancels the reassignment. */
  async reassign(replicas: number[] | null): Promise<void> {
    const topics = [{ name: ORDERS, partitions: [{ partitionIndex: 0, replicas }] }]
    const { responses } = await this.call(
      'alterPartitionReassignments',
      AlterPartitionReassignmentsRequest.create({ topics })
    )
    assert.equal(responses[0].partitions[0].errorCode, 0)
  }

  /** Waits until the leader knows its role. */
  async leader(partition = 0) {
    const find = () => this.replica(this.state(partition).leader, partition)
    await this.until(() => find()?.checkLeader() === 0)
    return find() ?? assert.fail()
  }

  /** Appends one batch at the leader, with a record for each key. */
  async append(keys: readonly string[], partition = 0) {
    const leader = await this.leader(partition)
    const records = keys.map((key) => ({ key: Buffer.from(key), value: Buffer.alloc(100) }))
    assert.equal(leader.append(encodeBatch({ records, timestamp: 1 }), { origin: 'client', now: 1 }).errorCode, 0)
    return leader.log
  }

  async commit(keys: readonly string[], partition = 0): Promise<void> {
    const log = await this.append(keys, partition)
    await this.until(() => log.highWatermark === log.logEndOffset)
  }

  async stop(...ids: number[]): Promise<void> {
    for (const id of ids) {
      await this.cluster.sim.complete(this.server(id).shutdown())
      await this.kill(id)
    }
  }

  async kill(id: number): Promise<void> {
    this.cluster.brokers[id - 1].node.kill()
    await this.until(() => this.cluster.image.brokers.get(id)?.fenced === true)
  }

  async start(id: number, settings: Settings = {}, { isNewDisk = false } = {}): Promise<void> {
    const broker = this.cluster.brokers[id - 1]
    Object.assign(broker.properties, settings)
    const world = broker.node.restart()
    if (isNewDisk) await this.cluster.sim.complete(broker.format())
    broker.boot(world)
    await this.until(() => broker.isUp)
  }

  /** The segment files of partition 0. */
  logBytes(id: number): Buffer {
    const storage = this.storage(id)
    const paths = storage
      .list()
      .filter((path) => path.startsWith(`${this.replica(id)?.log.path}/`) && path.endsWith('.log'))
    return Buffer.concat(paths.sort().map((path) => storage.peek(path)))
  }

  /** The offset and the checksum of each batch in the files of partition 0. */
  batches(id: number): string[] {
    const bytes = this.logBytes(id)
    const batches: string[] = []
    for (
      let batch = nextBatch(bytes, 0, bytes.length);
      batch !== undefined;
      batch = nextBatch(bytes, batch.end, bytes.length)
    )
      batches.push(`${batch.baseOffset}:${batch.crc}`)
    return batches
  }

  /** These brokers become the in-sync replicas of partition 0, with the same batches up to `endOffset`. */
  async assertInSync(ids: number[], endOffset: number): Promise<void> {
    await this.until(() => String(this.state().isr.toSorted()) === String(ids))
    await this.until(() => ids.every((id) => this.replica(id)?.highWatermark === endOffset))
    for (const id of ids) assert.deepEqual(this.batches(id), this.batches(this.state().leader))
  }
}
