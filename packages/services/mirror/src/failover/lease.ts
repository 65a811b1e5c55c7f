// A flow's permission to send requests to its target cluster.
//
// Invariant: a request is passed to a socket only within LEASE_MS of the start of a read that found no failover marker.
// The failover command writes the marker and then waits longer than that, so it needs no response from any MirrorMaker.
// Brokers can fence only transactional producers; the lease also covers plain producers and admin requests.

import { Kafka, KafkaError } from '@odradek/client'
import { adminConfigDefinitions } from '@odradek/config'
import { type Settings, sleep } from '@odradek/connect'
import type { Network, World } from '@odradek/world'
import { type LogRange, LogReader } from '../log-reader.ts'
import { clientSettings } from '../pair.ts'
import { type Gate, GatedSocket } from './gated-socket.ts'
import { findMarker, MARKER_PARTITION, type Takeover } from './marker.ts'

/**
 * Part of the marker's contract: the command of one release waits for the MirrorMaker of another. A lease must span two
 * renewals of several round trips each, even on a congested link, because its expiry also holds back group heartbeats.
 */
export const LEASE_MS = 30_000
const RENEW_MS = 2000
const LOGGER = 'org.apache.kafka.connect.mirror.MirrorMaker'

export class Lease {
  /** For every client of the target cluster. */
  readonly network: Network
  readonly #world: World
  readonly #flow: { source: string; target: string }
  readonly #topic: string
  readonly #kafka: Kafka
  readonly #reader: LogReader
  readonly #gate: Gate = { isOpen: () => this.#isValid(), waiting: new Set() }
  readonly #closing = new AbortController()
  #renewed = { monotonicMs: Number.NEGATIVE_INFINITY, wallMs: 0 }
  #position: number | undefined

  /** `worker` is the result of workerSettings. */
  constructor(world: World, flow: { source: string; target: string }, worker: Settings) {
    this.#world = world
    this.#flow = flow
    this.#topic = worker['offset.storage.topic']
    // The worker reads the topic with these credentials too. The flow's consumers may have other ones.
    this.#kafka = new Kafka({ ...clientSettings(worker, 'target.cluster.', adminConfigDefinitions), world })
    // A committed read would stop at an open transaction before the marker.
    this.#reader = new LogReader(
      { consumer: (kafka, fixed) => kafka.consumer({ ...fixed, 'allow.auto.create.topics': false }) },
      this.#kafka,
      'read_uncommitted'
    )
    this.network = {
      ...world.network,
      connect: async (options) => new GatedSocket(await world.network.connect(options), this.#gate)
    }
  }

  /** The monotonic clock can stand still while a machine is suspended, and the wall clock can be set back. */
  #isValid(): boolean {
    const { clock } = this.#world
    const { monotonicMs, wallMs } = this.#renewed
    return clock.monotonicMs() - monotonicMs < LEASE_MS && clock.now() - wallMs < LEASE_MS
  }

  /** Returns the takeover that prevents the renewal. After a retriable error, the lease is just not extended. */
  async renew(): Promise<Takeover | undefined> {
    const { clock } = this.#world
    const started = { monotonicMs: clock.monotonicMs(), wallMs: clock.now() }
    try {
      const log = await this.#findUnread()
      const takeover = await findMarker(this.#flow, this.#reader.read(log))
      if (takeover !== undefined) return takeover
      this.#position = log.end
    } catch (error) {
      if (!(error instanceof KafkaError && error.retriable)) throw error
      return void this.#logFailure(error)
    }

    this.#renewed = started
    for (const socket of [...this.#gate.waiting]) socket.flush()
    return undefined
  }

  /** Saves the round trip for the log's start, unless this is the first read or the log was truncated. */
  async #findUnread(): Promise<LogRange> {
    const partition = { topic: this.#topic, partition: MARKER_PARTITION }
    if (this.#position !== undefined) {
      const end = await this.#reader.end(partition)
      if (end >= this.#position) return { ...partition, start: this.#position, end }
    }
    return (await this.#reader.ranges([partition]))[0]
  }

  /** Renews the lease until the flow is taken over, or the lease is closed. */
  async keep(): Promise<Takeover | undefined> {
    const { signal } = this.#closing
    for (;;) {
      await sleep(this.#world, RENEW_MS, signal)
      if (signal.aborted) return undefined
      const takeover = await this.renew().catch((error) => void this.#logFailure(error))
      if (takeover !== undefined) return takeover
    }
  }

  #logFailure({ message }: Error): void {
    if (this.#closing.signal.aborted || this.#isValid()) return
    const { source, target } = this.#flow
    this.#world.logger.log('INFO', LOGGER, `${source}->${target} waits until ${this.#topic} can be read: ${message}`)
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await this.#kafka.close()
  }
}
