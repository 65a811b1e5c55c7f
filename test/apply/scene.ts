// A scenario of apply, on real brokers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ApplyClients } from '@odradek/operations/apply'
import { CALM, SimulatedCluster } from '@odradek/testkit/cluster'
import { createSimulation } from '@odradek/world/sim'
import { odradek, type Run, readFacts, SETTINGS } from './operator.ts'
import { topic } from './resources.ts'

interface Scene {
  readonly cluster: SimulatedCluster
  /** For a test that acts between a plan and its run. */
  readonly clients: ApplyClients
  /** Succeeds, and returns the output. */
  apply(file: string, flags?: string): Promise<string>
  /** Fails with this output, and changes nothing. */
  refuse(file: string, output: RegExp, flags?: string): Promise<void>
  configure(topic: string, settings: Record<string, string | number>): Promise<unknown>
  configsOf(topic: string): Promise<Record<string, string>>
}

export const ORDERS = topic('orders', 'partitions: 2, replicas: 1')
export const { signal } = new AbortController()

export function scenario(
  name: string,
  body: (scene: Scene) => Promise<void>,
  brokerCount = 1,
  more = {},
  releaseVersion?: string
): void {
  test(name, async () => {
    // The progress bar reads the real clock.
    const sim = createSimulation({ ...CALM, guardGlobals: false, logLevel: 'ERROR' })
    const cluster = await sim.complete(
      SimulatedCluster.create(sim, { brokerCount, releaseVersion, settings: { ...SETTINGS, ...more } })
    )
    const { admin, kafka } = cluster

    const run = async (file: string, flags = ''): Promise<Run> => {
      await cluster.sleep(100)
      const result = await odradek(cluster, `apply - ${flags}`, file)
      await cluster.sleep(100)
      return result
    }
    const scene: Scene = {
      cluster,
      clients: {
        admin,
        world: sim.node('client').world,
        openQueue: (queue, { results, ...shape }) =>
          results ? kafka.queue(queue, { ...shape, results }) : kafka.queue(queue, shape)
      },
      async apply(file, flags) {
        const { code, text } = await run(file, flags)
        assert.equal(code, 0, text)
        return text
      },
      async refuse(file, output, flags) {
        await cluster.sleep(100)
        const before = await readFacts(cluster)
        const { code, text } = await run(file, flags)
        assert.match(text, output)
        assert.deepEqual([code, await readFacts(cluster)], [1, before])
      },
      async configure(topic, settings) {
        const ops = Object.entries(settings).map(([setting, value]) => ({ name: setting, value }))
        await admin.incrementalAlterConfigs([{ type: 'TOPIC', name: topic, ops }])
        await cluster.sleep(100)
      },
      configsOf: async (topic) => (await readFacts(cluster)).topics[topic].configs
    }
    await sim.complete(body(scene))
  })
}
