// Instances of one application are frozen, killed, cut off, closed and started while records arrive. Their functions
// are async, with random delays. The invariants hold for the committed output after every event.
import assert from 'node:assert/strict'
import { sweepSeeds } from '@odradek/testkit'
import type { Simulation } from '@odradek/world/sim'
import { StreamRecord } from '../src/processor/record.ts'
import { currentSignal } from '../src/processor/stream-functions.ts'
import type { Processor, ProcessorContext } from '../src/processor/types.ts'
import type { KafkaStreams } from '../src/runtime/kafka-streams.ts'
import type { StreamsOptions } from '../src/runtime/options.ts'
import { keyValueStore } from '../src/state/create-store.ts'
import type { KeyValueStore } from '../src/state/key-value-store.ts'
import { startAnyCluster } from './restricted.ts'
import { type Program, SESSION_MS, type SimulatedCluster, text } from './simulated.ts'

const PARTITIONS = 3
const KEYS = 6
const ROUNDS = 25
const CALLS_MAX = 4

/** Forwards each order once, from the wall clock, a while after it has arrived. */
function refunder(): Processor<string, string, string, string> {
  let open: KeyValueStore<string, string>
  let context: ProcessorContext<string, string>
  return {
    init(given) {
      context = given
      open = given.getStateStore('open')
      given.schedule(300, 'WALL_CLOCK_TIME', (now) => {
        for (const [order, dueMs] of [...open.all()]) {
          if (Number(dueMs) > now) continue
          open.delete(order)
          given.forward(new StreamRecord(order, 'refunded', now))
        }
      })
    },
    process: ({ key, value }) => open.put(`${key}/${value}`, String(context.currentSystemTimeMs() + 2500))
  }
}

/** One process of the application. It checks the promises for its calls. */
class Instance {
  readonly streams: KafkaStreams
  isClosed = false

  constructor(cluster: SimulatedCluster, name: string, options: StreamsOptions) {
    const { sim } = cluster
    const random = sim.prng.fork(`${name} at ${sim.nowMs}`)
    // Each task has its own signal.
    const callCounts = new WeakMap<AbortSignal, number>()
    const program: Program = (builder, sleep) => {
      const lookUp = async (_: string, value: string): Promise<string> => {
        const signal = currentSignal()
        const count = (callCounts.get(signal) ?? 0) + 1
        if (this.isClosed || signal.aborted) sim.fail(new Error(`${name} calls a function of a closed task`))
        if (count > CALLS_MAX) sim.fail(new Error(`a task of ${name} has ${count} calls under way`))
        callCounts.set(signal, count)
        await sleep(random.below(random.below(10) === 0 ? 1500 : 60))
        callCounts.set(signal, (callCounts.get(signal) ?? 0) - 1)
        return value
      }
      builder.addStateStore(keyValueStore('open', text))
      const orders = builder.stream('in', text).mapValues(lookUp)
      orders.to('copies', text)
      orders.process(refunder, 'open').to('refunds', text)
      orders
        .groupBy((key) => `all of ${key}`, text)
        .reduce((all, value) => `${all},${value}`, text)
        .toStream()
        .mapValues(lookUp)
        .to('lists', text)
    }
    this.streams = cluster.instance(name, program, options)
    this.streams.onStateChange((state) => state === 'PENDING_ERROR' && sim.fail(this.streams.error))
    this.streams.start().catch((error) => sim.fail(error))
  }
}

/** Returns a function that tells whether all results are there. */
function watchOutput(cluster: SimulatedCluster, isExactlyOnce: boolean): () => boolean {
  const [copies, refunds, lists] = ['copies', 'refunds', 'lists'].map((topic) => cluster.follow(topic, PARTITIONS))
  const nextCopy = new Map<string, number>()
  const refunded = new Set<string>()
  const listed = new Map<string, number>()
  const pairs = (records: string[]) => records.splice(0).map((record) => record.split('='))
  cluster.sim.addInvariant('committed results are those of one synchronous run', () => {
    for (const [key, value] of pairs(copies)) {
      const next = nextCopy.get(key) ?? 0
      assert.ok(isExactlyOnce ? Number(value) === next : Number(value) <= next, `${key} has ${value} for ${next}`)
      nextCopy.set(key, Math.max(next, Number(value) + 1))
    }
    for (const [order] of pairs(refunds)) {
      assert.ok(!isExactlyOnce || !refunded.has(order), `${order} is refunded twice`)
      refunded.add(order)
    }
    for (const [key, list] of pairs(lists)) {
      const values = list.split(',').map(Number)
      const isNext = values.every((value, at) => value === at) && values.length > (listed.get(key) ?? 0)
      assert.ok(!isExactlyOnce || isNext, `${key} has the list ${list}`)
      listed.set(key, Math.max(listed.get(key) ?? 0, ...values.map((value) => value + 1)))
    }
  })
  const isFull = (counts: Map<string, number>) => [...counts.values()].filter((each) => each === ROUNDS).length === KEYS
  return () => isFull(nextCopy) && isFull(listed) && refunded.size === KEYS * ROUNDS
}

async function upset(cluster: SimulatedCluster, name: string, options: StreamsOptions, untilMs: number): Promise<void> {
  const { sim } = cluster
  const random = sim.prng.fork(`faults of ${name}`)
  const node = sim.node(name)
  let instance = new Instance(cluster, name, options)
  while (sim.nowMs < untilMs) {
    await cluster.sleep(random.below(9000))
    const fault = random.pick(['freeze', 'freeze', 'cut off', 'kill', 'close', 'give up'] as const)
    if (fault === 'freeze') node.suspend()
    else if (fault === 'cut off') sim.network.isolate(name)
    else if (fault === 'kill') node.kill()
    else {
      await instance.streams.close(fault === 'close' ? {} : { timeoutMs: random.below(200) })
      instance.isClosed = true
    }
    await cluster.sleep(random.below(3 * SESSION_MS))
    if (fault === 'freeze') node.resume()
    else if (fault === 'cut off') sim.network.heal(name)
    else {
      if (fault === 'kill') node.restart()
      instance = new Instance(cluster, name, options)
    }
  }
}

async function amongFaults(sim: Simulation, given: StreamsOptions): Promise<void> {
  const outputs = Object.fromEntries(['copies', 'refunds', 'lists'].map((name) => [name, PARTITIONS]))
  const cluster = await startAnyCluster(sim, { in: PARTITIONS }, outputs)
  const random = sim.prng.fork('options')
  const groupProtocol = random.pick(['classic', 'streams'] as const)
  const options: StreamsOptions = {
    ...given,
    groupProtocol,
    statestoreCacheMaxBytes: random.pick([0, 600, 1_000_000]),
    numStandbyReplicas: random.below(2) === 1 && groupProtocol === 'classic' ? 1 : 0,
    commitIntervalMs: random.pick([100, 1000]),
    maxInFlightCallsPerTask: CALLS_MAX
  }
  const isComplete = watchOutput(cluster, given.processingGuarantee === 'exactly_once_v2')
  const send = async (): Promise<void> => {
    for (let round = 0; round < ROUNDS; round++) {
      await cluster.send(
        'in',
        Array.from({ length: KEYS }, (_, key) => [`k${key}`, String(round)])
      )
      await cluster.sleep(random.below(8) === 0 ? 4000 : 500)
    }
  }
  await sim.complete(Promise.all([send(), ...['a', 'b', 'c'].map((name) => upset(cluster, name, options, 25_000))]))
  await sim.complete(cluster.until(isComplete, 120_000))
  await sim.advance(SESSION_MS)
}

for (const processingGuarantee of ['exactly_once_v2', 'at_least_once'] as const)
  sweepSeeds(
    `${processingGuarantee} holds with instances that are frozen, killed and rebalanced`,
    { seeds: processingGuarantee === 'exactly_once_v2' ? 5 : 2 },
    (sim) => amongFaults(sim, { processingGuarantee })
  )
