// Applications and their brokers in the simulated world. A scenario is an async function that runs in virtual time.
import { string } from '@odradek/client'
import { SimulatedCluster as Brokers } from '@odradek/testkit/cluster'
import type { World } from '@odradek/world'
import type { Simulation } from '@odradek/world/sim'
import { StreamsBuilder } from '../src/dsl/streams-builder.ts'
import { KafkaStreams } from '../src/runtime/kafka-streams.ts'
import type { StreamsOptions } from '../src/runtime/options.ts'

export const text = { key: string(), value: string() }
export const exactlyOnce = { processingGuarantee: 'exactly_once_v2' } as const
export const atLeastOnce = { processingGuarantee: 'at_least_once' } as const
export const SESSION_MS = 3000

/** `sleep` runs on the machine of the instance, so it stops while that is frozen. */
export type Program = (builder: StreamsBuilder, sleep: (ms: number) => Promise<void>) => unknown

const STREAMS_GROUPS = {
  'group.streams.initial.rebalance.delay.ms': '0',
  'group.streams.min.session.timeout.ms': '1000',
  'group.streams.session.timeout.ms': String(SESSION_MS),
  'group.streams.min.heartbeat.interval.ms': '500',
  'group.streams.heartbeat.interval.ms': '500'
}

export class SimulatedCluster extends Brokers {
  /** Gives the options with which an instance connects from its machine. */
  login = (world: World): StreamsOptions => ({ brokers: this.brokers, world })

  /** Runs the simulation until the brokers have their topics. */
  static async start(
    sim: Simulation,
    topics: Record<string, number>,
    brokerCount = 1,
    settings: Record<string, string> = {},
    extraListener?: string
  ): Promise<SimulatedCluster> {
    const cluster = new SimulatedCluster(sim, {
      brokerCount,
      extraListener,
      settings: { ...STREAMS_GROUPS, ...settings }
    })
    await sim.complete(cluster.boot({ topics }))
    return cluster
  }

  instance(node: string, program: Program, options: StreamsOptions = {}): KafkaStreams {
    const world: World = options.world ?? this.sim.node(node).world
    const builder = new StreamsBuilder()
    program(builder, (ms) => new Promise((resolve) => void world.timers.schedule(ms, resolve)))
    const consumer = { sessionTimeoutMs: SESSION_MS, heartbeatIntervalMs: 500, ...options.consumer }
    const login = this.login(world)
    const streams = new KafkaStreams(builder.build({ topologyOptimization: 'reuse.ktable.source.topics' }), {
      applicationId: 'app',
      ...login,
      ...options,
      world: login.world,
      consumer
    })
    // Scenarios read `state` and `error`.
    streams.closed.catch(() => {})
    return streams
  }

  async send(topic: string, pairs: readonly (readonly [key: string, value: string])[]): Promise<void> {
    await using producer = this.kafka.producer()
    await producer.sendBatch(
      topic,
      pairs.map(([key, value]) => ({ key, value }))
    )
  }

  /** A list that gets the committed records of a topic, as `key=value`. */
  follow(topic: string, partitionCount = 1): string[] {
    const consumer = this.kafka.consumer({ isolationLevel: 'read_committed', autoOffsetReset: 'earliest' })
    consumer.assign(Array.from({ length: partitionCount }, (_, partition) => ({ topic, partition })))
    const found: string[] = []
    const read = async (): Promise<never> => {
      for (;;) for (const { rawKey, rawValue } of await consumer.poll()) found.push(`${rawKey}=${rawValue}`)
    }
    read().catch((error) => this.sim.fail(error))
    return found
  }

  async committed(topic: string, partition = 0): Promise<number | undefined> {
    await using consumer = this.kafka.consumer({ groupId: 'app' })
    return (await consumer.committed([{ topic, partition }])).get(`${topic}-${partition}`)?.offset
  }
}
