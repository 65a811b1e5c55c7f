// Plays the scripts of classic groups over sockets, against a broker in this process whose time passes only when a
// script waits. In real time a pause of 250 ms changes their responses.
import assert from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
import { BrokerServer } from '@odradek/broker'
import { Kafka } from '@odradek/client'
import { loadBrokerConfig } from '@odradek/config'
import { formatStorage } from '@odradek/metadata'
import type { Clock, TimerHandle, Timers } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { type ApiRequest, CLIENT_ID } from '../../packages/node/coordinator/test/differential/apis.ts'
import { scriptOverrides } from '../../packages/node/coordinator/test/differential/play-all.ts'
import type { Pending, Target } from '../../packages/node/coordinator/test/differential/scenario.ts'
import { SocketTarget } from '../../packages/node/coordinator/test/differential/socket-target.ts'
import { eventually } from '../client/eventually.ts'
import { freePort, interopClusterId } from './brokers.ts'

const WAIT_MS = 60_000

class SteppedClock implements Clock, Timers {
  readonly #startMs = Date.now()
  readonly #timers = new Set<{ dueMs: number; callback: () => void }>()
  #elapsedMs = 0

  now(): number {
    return this.#startMs + Math.floor(this.#elapsedMs)
  }

  monotonicMs(): number {
    return this.#elapsedMs
  }

  schedule(delayMs: number, callback: () => void): TimerHandle {
    const timer = { dueMs: this.#elapsedMs + delayMs, callback }
    this.#timers.add(timer)
    return { cancel: () => void this.#timers.delete(timer) }
  }

  defer(callback: () => void): void {
    globalThis.setImmediate(callback)
  }

  async advance(ms: number): Promise<void> {
    const endMs = this.#elapsedMs + ms
    for (;;) {
      await setImmediate()
      const [next] = [...this.#timers].filter(({ dueMs }) => dueMs <= endMs).sort((a, b) => a.dueMs - b.dueMs)
      this.#elapsedMs = next?.dueMs ?? endMs
      if (next === undefined) return
      this.#timers.delete(next)
      next.callback()
    }
  }

  /** Lets time pass until `work` has ended. */
  async runDuring<T>(work: Promise<T>): Promise<T> {
    let hasEnded = false
    const ended = Promise.allSettled([work]).then(() => (hasEnded = true))
    while (!hasEnded) {
      await Promise.race([ended, new Promise((resolve) => setTimeout(resolve, 10))])
      await this.advance(10)
    }
    return work
  }
}

export class SteppedBroker implements Target, AsyncDisposable {
  readonly #clock = new SteppedClock()
  #server!: BrokerServer
  #sockets!: SocketTarget
  #onRequest = (): void => {}
  /** Resolves when the broker has begun to handle every request that was sent. */
  #arrived: Promise<unknown> = Promise.resolve()

  /** With the topic of the scripts, and with loaded coordinators. */
  static async start(dataDir: string): Promise<SteppedBroker> {
    const broker = new SteppedBroker()
    await broker.#clock.runDuring(broker.#start(dataDir))
    return broker
  }

  async #start(dataDir: string): Promise<void> {
    const [port, controllerPort] = [await freePort(), await freePort()]
    const properties = {
      'process.roles': 'broker,controller',
      'node.id': '1',
      'controller.quorum.voters': `1@127.0.0.1:${controllerPort}`,
      listeners: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
      'controller.listener.names': 'CONTROLLER',
      'log.dirs': dataDir,
      'offsets.topic.replication.factor': '1',
      // Heartbeats and disks take real time, in which minutes of this clock can pass.
      'broker.session.timeout.ms': '3600000',
      'offsets.commit.timeout.ms': '3600000',
      'odradek.disk.stall.ms': '0',
      ...scriptOverrides
    }
    const { config } = loadBrokerConfig({ properties })
    const world = {
      ...createNodeWorld({ logLevel: 'OFF' }),
      clock: this.#clock,
      timers: this.#clock,
      hasDisposableData: true
    }
    await formatStorage(world, { config, clusterId: interopClusterId })
    this.#server = await BrokerServer.start({
      world,
      config,
      interceptor: {
        mayHold: false,
        intercept: (request) => {
          if (request.clientId === CLIENT_ID) this.#onRequest()
          return request.proceed()
        }
      }
    })
    this.#sockets = new SocketTarget('127.0.0.1', port)
    await using kafka = new Kafka({ brokers: `127.0.0.1:${port}` })
    await kafka.admin().createTopics([{ name: 't', numPartitions: 3, replicationFactor: 1 }])
    const groupIds = Array.from({ length: 30 }, (_, index) => `key ${index}`)
    await eventually(async () => assert.ok(await kafka.admin().listConsumerGroupOffsets(groupIds)), WAIT_MS)
  }

  /** Each request has its own connection, so only this wait keeps their order. */
  send(request: ApiRequest): Pending {
    const sent = this.#untilSettled().then(
      () =>
        new Promise<Pending>((resolve) => {
          const pending = this.#sockets.send(request)
          this.#onRequest = () => resolve(pending)
        })
    )
    this.#arrived = sent
    return { answer: async () => (await sent).answer(), hasCome: async () => (await sent).hasCome() }
  }

  async wait(ms: number): Promise<void> {
    await this.#untilSettled()
    await this.#clock.advance(ms)
  }

  /** The requests so far have arrived, and the coordinators' records are committed: reads see only those. */
  async #untilSettled(): Promise<void> {
    await this.#arrived
    await setImmediate()
    await eventually(() => {
      for (let index = 0; index < Number(scriptOverrides['offsets.topic.num.partitions']); index++) {
        const { log } = this.#server.replicas.get('__consumer_offsets', index) ?? assert.fail()
        assert.equal(log.highWatermark, log.logEndOffset)
      }
    }, WAIT_MS)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#sockets.close()
    await this.#clock.runDuring(this.#server.shutdown())
  }
}
