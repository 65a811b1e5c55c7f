// A program that keeps the contents of a compacted topic, on a machine that may be suspended while the topic changes.
import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import type { Prng } from '@odradek/base'
import { Kafka, string } from '@odradek/client'
import { KafkaStreams, StreamsBuilder } from '@odradek/streams'
import type { World } from '@odradek/world'
import type { SimNode } from '@odradek/world/sim'
import { LogBacking } from '../../../packages/services/connect/src/offsets/log-backing.ts'
import type { Scenario } from './scenario.ts'

type Read = () => Iterable<readonly [string, unknown]>

async function startGlobalTable(topic: string, brokers: string[], world: World): Promise<Read> {
  const builder = new StreamsBuilder()
  builder.globalTable(topic, { key: string(), value: string(), store: 'table' })
  const options = { applicationId: topic, brokers, world, processingGuarantee: 'exactly_once_v2' } as const
  const streams = new KafkaStreams(builder.build(), options)
  await streams.start()
  return () => streams.keyValueStore<string, string>('table').all()
}

async function startConnectOffsets(topic: string, brokers: string[], world: World): Promise<Read> {
  const kafka = new Kafka({ brokers, world })
  const offsets = await new LogBacking({ world, kafka, topic, clientId: 'worker', isReadCommitted: true }).load()
  return () => offsets
}

export class TableReader {
  readonly #scenario: Scenario
  readonly #node: SimNode
  readonly #random: Prng
  readonly #read: Read

  static async start(scenario: Scenario, topic: string): Promise<TableReader> {
    const node = scenario.sim.node(`reader-of-${topic}`)
    const random = scenario.sim.prng.fork('reader')
    const start = random.pick([startGlobalTable, startConnectOffsets])
    scenario.note(start.name)
    return new TableReader(scenario, node, random, await start(topic, scenario.addresses, node.world))
  }

  private constructor(scenario: Scenario, node: SimNode, random: Prng, read: Read) {
    this.#scenario = scenario
    this.#node = node
    this.#random = random
    this.#read = read
  }

  /** Suspends or resumes the reader. */
  toss(): void {
    const action = this.#random.pick(['suspend', 'resume'] as const)
    this.#scenario.note(`${action} the reader`)
    this.#node[action]()
  }

  /** Undefined while a store is being rebuilt, and refuses queries. */
  #entries(ignoredKey: string): Map<string, string> | undefined {
    try {
      return new Map([...this.#read()].filter(([key]) => key !== ignoredKey).map(([key, value]) => [key, `${value}`]))
    } catch {
      return undefined
    }
  }

  async verify(model: ReadonlyMap<string, string>, ignoredKey: string): Promise<void> {
    this.#node.resume()
    await this.#scenario
      .until('the reader has the keys', () => isDeepStrictEqual(this.#entries(ignoredKey), model))
      .catch(() => assert.deepEqual(this.#entries(ignoredKey), model, 'the keys of the reader'))
  }

  stop(): void {
    this.#node.kill()
  }
}
