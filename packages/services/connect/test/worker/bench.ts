// Single tasks on real brokers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Machine, type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { OffsetStore } from '../../src/offsets/offset-store.ts'
import type { ExactlyOnce } from '../../src/worker/exactly-once-task.ts'
import { createHost } from './host.ts'

export const ID = { connector: 'c', task: 0 }
/** Longer than the interval of commits. */
export const SETTLE_MS = 2500

export class Bench {
  readonly cluster: SimulatedCluster
  readonly machine: Machine
  readonly host: ReturnType<typeof createHost>
  /** The next writes of source offsets fail with these. */
  readonly writeFailures: Error[] = []
  writeDelayMs = 0

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
    this.machine = cluster.machine('worker')

    const write = async (): Promise<void> => {
      const failure = this.writeFailures.shift()
      if (this.writeDelayMs > 0) await cluster.sleep(this.writeDelayMs)
      if (failure !== undefined) throw failure
    }
    const { world } = this.machine
    this.host = createHost(world, cluster.connect(world), { backing: { load: async () => new Map(), write } })
  }

  settle(): Promise<void> {
    return this.cluster.sleep(SETTLE_MS)
  }

  /** What a worker gives an exactly-once task. The offsets are in the topic `offsets`. */
  createDuties(): ExactlyOnce {
    const entries = new Map<string, Buffer>()
    const refresh = async (): Promise<void> => {
      for (const { rawKey, rawValue } of await this.cluster.read('offsets')) {
        if (rawValue === null) entries.delete(String(rawKey))
        else entries.set(String(rawKey), rawValue)
      }
    }
    const offsets = new OffsetStore({ load: async () => entries, write: () => assert.fail(), refresh })
    const fence = () => offsets.start()
    return {
      transactionalId: 't',
      offsetsTopic: 'offsets',
      offsets,
      fence,
      verify: async () => {},
      copy() {},
      deleteCopies: async () => {}
    }
  }

  /** The topic is compacted, so the broker refuses each record without a key. */
  async createRefusingTopic(name: string): Promise<void> {
    await this.cluster.admin.createTopics([{ name, configs: { 'cleanup.policy': 'compact' } }])
  }

  /** Adds the converter `slow`, which takes a second for the value `slow`, and then calls `afterDelay`. */
  addSlowConverter(afterDelay = (): void => {}): void {
    const fromConnect = async (_schema: unknown, value: unknown): Promise<Buffer> => {
      if (value === 'slow') await this.cluster.sleep(1000).then(afterDelay)
      return Buffer.from(String(value))
    }
    const converter = { fromConnect, toConnect: () => ({ schema: null, value: null }) }
    this.host.plugins.add({ type: 'converter', name: 'slow', version: '1', create: () => converter })
  }
}

/** The cluster has the topics `in`, `out` and `offsets`. */
export function scenario(
  name: string,
  run: (bench: Bench, cluster: SimulatedCluster) => Promise<void>,
  { brokerCount = 1 } = {}
): void {
  const settings = { 'auto.create.topics.enable': 'false', 'log.retention.ms': '-1' }
  test(name, () =>
    withCluster({ brokerCount, settings, topics: { in: 1, out: 1, offsets: 1 } }, (cluster) =>
      run(new Bench(cluster), cluster)
    )
  )
}
