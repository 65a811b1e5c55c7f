// Each kind of disk call of a step in a node's lifecycle fails in a run of its own. The node may refuse to start, halt,
// or give up a directory. It must not hang, leak or lose a record, and it must start again.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import { formatStorage } from '@odradek/metadata'
import { CreateTopicsRequest, DeleteTopicsRequest, encodeBatch, FetchRequest, FetchResponse } from '@odradek/protocol'
import { failEachDiskCall, simulate, watchOpenFiles } from '@odradek/testkit'
import type { SimNode, Simulation } from '@odradek/world/sim'
// A module must not be loaded in virtual time.
import '@odradek/broker'
import { BrokerServer } from '@odradek/broker'
import { SimClient } from '@odradek/testkit/client'
import { CLUSTER_ID, valuesOf } from '../../../packages/node/broker/test/support/test-broker.ts'

type Settings = Record<string, string>

class Scenario {
  readonly sim: Simulation
  readonly node: SimNode
  readonly written: string[] = []
  server: BrokerServer | undefined
  readonly #properties: Settings
  #openFiles = (): string[] => []

  constructor(sim: Simulation, settings: Settings = {}) {
    this.sim = sim
    this.node = sim.node('broker')
    this.#properties = {
      ...developmentProperties({ port: 9092, host: 'broker', dataDir: '/a' }),
      'log.dirs': '/a,/b',
      'metadata.log.dir': '/b',
      'log.cleaner.backoff.ms': '300',
      'log.cleaner.dedupe.buffer.size': '2097152',
      'log.initial.task.delay.ms': '0',
      'log.retention.check.interval.ms': '300',
      'log.segment.delete.delay.ms': '100',
      ...settings
    }
  }

  get #config() {
    return loadBrokerConfig({ properties: this.#properties }).config
  }

  /** Undefined when the node has halted. */
  async finish<T>(step: Promise<T> | undefined): Promise<T | undefined> {
    let isOver = false
    void Promise.allSettled([step]).then(() => (isOver = true))
    await this.sim.run({ until: () => isOver || !this.node.isAlive, maxVirtualMs: 120_000 })
    return isOver ? step : undefined
  }

  format() {
    return this.finish(
      formatStorage(this.node.world, {
        config: this.#config,
        clusterId: CLUSTER_ID,
        standalone: true,
        ignoreFormatted: true
      })
    )
  }

  async start(interrupted?: Promise<void>): Promise<void> {
    this.node.kill()
    const world = this.node.restart()
    this.#openFiles = watchOpenFiles(world.disk, /./)
    this.server = undefined
    this.server = await this.finish(BrokerServer.start({ world, config: this.#config, interrupted }))
  }

  async create(settings: Settings = {}): Promise<void> {
    const configs = Object.entries({ 'internal.segment.bytes': '200', ...settings }).map(([name, value]) => ({
      name,
      value
    }))
    const topics = [{ name: 't', numPartitions: 1, replicationFactor: 1, configs }]
    await this.finish(this.server?.callController('createTopics', CreateTopicsRequest.create({ topics })))
    await this.finish(this.server?.whenMetadataApplied())
  }

  async write(count = 5): Promise<void> {
    for (let index = 0; index < count; index++) {
      const partition = this.server?.replicas.get('t', 0)
      if (partition?.checkLeader() !== 0) return
      const [value, now] = [String(this.written.length), this.node.world.clock.now()]
      const { errorCode, lastOffset } = partition.append(
        encodeBatch({ records: [{ key: value, value }], timestamp: now }),
        { origin: 'client', now }
      )
      if (
        errorCode !== 0 ||
        (await this.finish(new Promise((resolve) => partition.whenCommitted(lastOffset + 1, resolve)))) !== 0
      )
        return
      this.written.push(value)
    }
  }

  async stop(): Promise<void> {
    await this.finish(this.server?.shutdown())
    if (!this.node.isAlive) return
    await this.sim.advance(100)
    const { listeners, sockets } = this.node.host
    assert.deepEqual([this.#openFiles(), listeners.size, sockets.size], [[], 0, 0])
    // A timer that is left keeps the process of an embedded broker alive.
    await this.sim.run({ maxEvents: 0 })
  }

  async assertServes(): Promise<void> {
    assert.ok(this.node.isAlive && this.server !== undefined, `${this.node.halts.at(-1)?.reason}`)
    const client = await this.sim.complete(SimClient.connect(this.sim.node('client').world, 'broker', 9092))
    const values: string[] = []
    for (let fetches = 0; values.length < this.written.length && fetches < 30; fetches++) {
      const topics = [
        { topic: 't', partitions: [{ partition: 0, fetchOffset: values.length, partitionMaxBytes: 10_000 }] }
      ]
      const { responses } = await this.sim.complete(
        client.request(FetchRequest, FetchResponse, 12, { topics, minBytes: 1, maxWaitMs: 500 })
      )
      const [{ records, errorCode }] = responses[0].partitions
      values.push(...valuesOf(records))
      if (errorCode !== 0) await this.sim.advance(200)
    }
    client.close()
    assert.deepEqual(values.slice(0, this.written.length), this.written)
  }
}

async function fill(scenario: Scenario, settings?: Settings): Promise<void> {
  await scenario.start()
  await scenario.create(settings)
  await scenario.write()
}

const tryToStart = (scenario: Scenario) =>
  scenario.start().catch((error) => assert.match(`${error} ${error.cause}`, /planned|The metadata (quorum|log)/))

interface Step {
  readonly settings?: Settings
  /** Long runs fail the other calls too. */
  readonly only: RegExp
  before?(scenario: Scenario): Promise<unknown>
  run(scenario: Scenario): Promise<unknown>
}

const steps: Record<string, Step> = {
  'the first start': { only: /^(lock|rename) /, run: tryToStart },
  'a start after a crash': { only: /^(read|readdir) |^(sync|truncate) .*t-0\/\*/, before: fill, run: tryToStart },
  'a start after a stop': {
    only: /^(read|unlink) .*(t-0|shutdown|offset-checkpoint)/,
    before: (scenario) => fill(scenario).then(() => scenario.stop()),
    run: tryToStart
  },
  'a stop': { only: /^sync /, before: fill, run: (scenario) => scenario.stop() },
  'the first writes to a topic': {
    only: /^(mkdir|write) /,
    before: (scenario) => scenario.start(),
    run: (scenario) => scenario.create().then(() => scenario.write())
  },
  compaction: {
    only: /^(read|sync|rename|unlink) .*(\.log|cleaner)/,
    before: (scenario) => fill(scenario, { 'cleanup.policy': 'compact' }),
    run: (scenario) => scenario.sim.advance(1_000)
  },
  'the deletion of a topic': {
    only: /^(rename|removeTree) /,
    before: fill,
    async run(scenario) {
      scenario.written.length = 0
      await scenario.finish(
        scenario.server?.callController('deleteTopics', DeleteTopicsRequest.create({ topics: [{ name: 't' }] }))
      )
      await scenario.sim.advance(500)
    }
  },
  tiering: {
    only: /^(read|sync) \/tier|^read .*t-0/,
    settings: {
      'remote.log.storage.system.enable': 'true',
      'remote.log.storage.manager.class.name': 'odradek',
      'remote.log.manager.task.interval.ms': '300',
      'rsm.config.url': '/tier',
      'rlmm.config.remote.log.metadata.topic.num.partitions': '1',
      'rlmm.config.remote.log.metadata.topic.replication.factor': '1',
      'rlmm.config.remote.log.metadata.topic.min.isr': '1'
    },
    before: (scenario) => fill(scenario, { 'remote.storage.enable': 'true', 'local.retention.bytes': '1' }),
    run: (scenario) => scenario.sim.advance(2_500)
  }
}

for (const [name, { settings, only, before, run }] of Object.entries(steps))
  test(`a disk call that fails during ${name} loses and leaks nothing`, () =>
    failEachDiskCall(
      { only: process.env.ODRADEK_TEST_SECONDS === undefined ? only : undefined },
      async (sim, calls) => {
        const scenario = new Scenario(sim, settings)
        await scenario.format()
        await before?.(scenario)
        await calls.during(scenario.node, () => run(scenario))
        await scenario.stop()
        await scenario.start()
        await scenario.assertServes()
      }
    ))

test('a startup that is interrupted at any time leaves nothing open, and loses nothing', () =>
  simulate({ seed: 1 }, async (sim) => {
    const scenario = new Scenario(sim, { 'odradek.audit.log': '/b/audit.log' })
    await scenario.format()
    await fill(scenario)
    for (let events = 1, hasStarted = false; !hasStarted; events += 5) {
      const { promise, resolve } = Promise.withResolvers<void>()
      const due = sim.events + events
      const remove = sim.addInvariant('interruption', () => sim.events === due && sim.at(0, 'interrupt', resolve))
      await scenario.start(promise).catch((error) => assert.equal(error.code, 'START_INTERRUPTED', error))
      remove()
      hasStarted = scenario.server !== undefined
      if (hasStarted) await scenario.assertServes()
      await scenario.stop()
    }
  }).then(() => undefined))

test('a startup whose port is taken gives back its other ports', async () => {
  for (const port of [9092, 9093, 9404])
    await simulate({ seed: 1 }, async (sim) => {
      const scenario = new Scenario(sim, { 'odradek.metrics.listener': 'broker:9404' })
      await scenario.format()
      const starting = scenario.start()
      const taken = scenario.node.world.network.listen({ host: 'broker', port }, () => undefined)
      await assert.rejects(starting, RegExp(`${port}`))
      await sim.complete((await taken).close())
      await scenario.stop()
    })
})

test('a stop keeps its directory until a slow write of its vote has ended', () =>
  simulate({ seed: 1 }, async (sim) => {
    const scenario = new Scenario(sim)
    await scenario.format()
    scenario.node.storage.stall(5_000, '/b/__cluster_metadata-0/quorum-state.tmp')
    await assert.rejects(scenario.start(new Promise((resolve) => sim.at(2_000, 'interrupt', resolve))), {
      code: 'START_INTERRUPTED'
    })
    await scenario.stop()
  }).then(() => undefined))
