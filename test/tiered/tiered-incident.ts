// The steps of an incident with a tiered topic. Each batch has one record and the same size, and ten batches fill a
// segment.
import assert from 'node:assert/strict'
import { DeleteRecordsRequest, DeleteRecordsResponse } from '@odradek/protocol'
import { SimulatedStore } from '@odradek/remote/sim'
import { sweepSeeds } from '@odradek/testkit'
import { SimClient } from '@odradek/testkit/client'
import { Incident, ORDERS } from '../cluster/incident.ts'
import { hostOf, PORT, SimCluster } from '../cluster/sim-cluster.ts'
import { abortedBatches, History, type Write, type WrittenBatch } from './history.ts'
import { fetchAll, TIERED_SETTINGS } from './requests.ts'

type Settings = Readonly<Record<string, string>>

export const SEGMENT_BYTES = 1_350

export function tieredIncident(
  title: string,
  { brokers = 1, settings = {} }: { readonly brokers?: number; readonly settings?: Settings },
  scenario: (steps: TieredIncident) => Promise<void>
): void {
  const lines: string[] = []
  const onLog = (line: string): void => {
    lines.push(line)
    if (process.env.SIM_LOG !== undefined) process.stderr.write(`${line}\n`)
  }
  sweepSeeds(title, { seeds: 1, simulation: { onLog } }, async (sim) => {
    lines.length = 0
    const remoteStore = new SimulatedStore(sim.prng.fork('store'))
    const metadataTopic = {
      'rlmm.config.remote.log.metadata.topic.replication.factor': String(brokers),
      'rlmm.config.remote.log.metadata.topic.min.isr': '1'
    }
    const all = { ...TIERED_SETTINGS, ...metadataTopic, ...settings }
    const cluster = await SimCluster.start(sim, { brokers, remoteStore, settings: all })
    await cluster.settle()
    cluster.oracles.length = 0
    await scenario(new TieredIncident(cluster, lines, remoteStore))
  })
}

export class TieredIncident extends Incident {
  readonly store: SimulatedStore
  readonly history = new History()

  constructor(cluster: SimCluster, lines: readonly string[], store: SimulatedStore) {
    super(cluster, lines)
    this.store = store
  }

  /** Only the active segment stays local, unless `settings` say otherwise. */
  createTiered(replicas: number[], settings: Settings = {}): Promise<void> {
    const tiered = { 'remote.storage.enable': 'true', 'local.retention.bytes': '1' }
    return this.create([replicas], { ...tiered, 'internal.segment.bytes': String(SEGMENT_BYTES), ...settings })
  }

  log(id: number) {
    return this.replica(id)?.log ?? assert.fail(`broker ${id} has no replica`)
  }

  /** Resolves when the batches are committed. */
  async write(count: number, write: Partial<Write> = {}): Promise<void> {
    const leader = await this.leader()
    const { log } = leader
    const plain = { kind: 'plain', producerId: -1, timestamp: log.node.world.clock.now() } as const
    for (let index = 0; index < count; index++) assert.ok(this.history.append(leader, { ...plain, ...write }))
    await this.until(() => log.highWatermark === log.logEndOffset)
  }

  /** Waits until these brokers have deleted all but their active segments. */
  async offloaded(...ids: number[]): Promise<void> {
    const { logEndOffset } = (await this.leader()).log
    const isDone = (id: number): boolean =>
      this.replica(id)?.highWatermark === logEndOffset && this.log(id).state.segments.length === 1
    await this.until(() => ids.every(isDone), 60_000)
  }

  ask<T>(id: number, request: (client: SimClient) => Promise<T>): Promise<T> {
    const { sim } = this.cluster
    const ask = async (): Promise<T> => {
      const client = await SimClient.connect(sim.node('consumer').world, hostOf(id), PORT)
      return request(client).finally(() => client.close())
    }
    return sim.complete(ask())
  }

  /** The broker serves all batches from `fetchOffset` on, with the outcomes of their transactions. */
  async assertServes(id: number, fetchOffset = 0, expected: readonly WrittenBatch[] = this.history.all): Promise<void> {
    const wanted = { topic: ORDERS, fetchOffset, maxBytes: 1_000 }
    const endOffset = expected.at(-1)?.nextOffset ?? 0
    const read = await this.ask(id, (client) => fetchAll(client, this.history, wanted, endOffset))
    const aborted = abortedBatches(expected)
    const describe = ({ baseOffset, leaderEpoch }: WrittenBatch, isAborted: boolean) => [
      baseOffset,
      leaderEpoch,
      isAborted
    ]
    assert.equal(this.log(id).logStartOffset, fetchOffset)
    assert.deepEqual(
      Array.from(read, ([batch, isAborted]) => describe(batch, isAborted)),
      expected.filter(({ nextOffset }) => nextOffset > fetchOffset).map((batch) => describe(batch, aborted.has(batch)))
    )
  }

  /** The first offsets of the segments in the store. */
  stored(): number[] {
    return Array.from(this.store.segments.values(), ({ segment }) => segment.startOffset).sort((a, b) => a - b)
  }

  storedAt(offset: number) {
    return this.store.segments.values().find(({ segment }) => segment.startOffset === offset) ?? assert.fail()
  }

  advance(ms: number): Promise<void> {
    return this.cluster.sim.advance(ms)
  }
}

export function deleteRecords(steps: TieredIncident, name: string, offset: number, brokerId = 1): Promise<number> {
  const request = { topics: [{ name, partitions: [{ partitionIndex: 0, offset }] }], timeoutMs: 3_000 }
  return steps.ask(brokerId, async (client) => {
    const { topics } = await client.request(DeleteRecordsRequest, DeleteRecordsResponse, 2, request)
    return topics[0].partitions[0].errorCode
  })
}
