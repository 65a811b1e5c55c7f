// Random topologies with random delays and failures give the results of their plain synchronous run. SEEDS=1-5000 runs
// more of them.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { testSeeds } from '@odradek/testkit'
import { createNodeWorld } from '@odradek/world/node'
import { readOptions } from '../src/runtime/options.ts'
import { DiskStorage } from '../src/state/disk/disk-storage.ts'
import type { TaskStorage } from '../src/state/task-storage.ts'
import { TopologyTestDriver } from '../src/testing/topology-test-driver.ts'
import { decideOnFailure } from '../src/thread/failed-records.ts'
import { type Caller, hash, randomTopology, SOURCES, text } from './random-topology.ts'
import { TaskRun } from './task-run.ts'

type Input = { topic: string; key: string; value: string | null; timestamp: number } | { waitMs: number }

function planOf(seed: number) {
  const random = createPrng(seed).fork('plan')
  let time = 100_000
  const inputs = Array.from({ length: 40 }, (_, at): Input => {
    if (random.below(12) === 0) return { waitMs: random.below(50_000) }
    time += random.below(6000)
    const value = random.below(12) === 0 ? null : `v${at}`
    return { topic: random.pick(SOURCES), key: `k${random.below(5)}`, value, timestamp: time - random.below(9000) }
  })
  return {
    inputs,
    callsMax: random.pick([1, 3, 100]),
    cacheBytes: random.pick([0, 10_000_000]),
    idleAdvanceMs: random.pick([-1, -1, 10_000]),
    failures: random.pick(['none', 'skipped', 'skipped', 'fatal'] as const)
  }
}

/** The calls of each function for each key, and the records of each topic. */
class Trace {
  readonly lines = new Map<string, string[]>()
  readonly plan: ReturnType<typeof planOf>
  hasFailed = false
  callsMost = 0
  #callCount = 0
  readonly #delays: ReturnType<typeof createPrng> | undefined

  constructor(seed: number, isAsync: boolean) {
    this.plan = planOf(seed)
    this.#delays = isAsync ? createPrng(seed).fork('delays') : undefined
  }

  add(name: string, line: string): void {
    if (this.lines.get(name)?.push(line) === undefined) this.lines.set(name, [line])
  }

  addRecord(
    topic: string,
    isPerKey: boolean,
    record: { key: Buffer | null; value: Buffer | null },
    time: unknown
  ): void {
    const [key, value] = [record.key, record.value].map((bytes) => bytes?.toString('latin1'))
    this.add(isPerKey ? `${topic} ${key}` : topic, `${key} ${value} ${time}`)
  }

  readonly call: Caller = (id, key, input, compute) => {
    assert.ok(!this.hasFailed, 'no call starts after a failure')
    this.add(`${id} ${key}`, input)
    const run = () => {
      if (this.plan.failures !== 'none' && hash(id + key + input) % 23 === 0) throw new Error('on purpose')
      return compute()
    }
    const kind = this.#delays?.below(4) ?? 0
    if (kind === 0) return run()
    this.callsMost = Math.max(this.callsMost, ++this.#callCount)
    const later = async () => {
      for (let turns = 1 + (this.#delays?.below(40) ?? 0); turns > 0; turns--) await null
      this.#callCount--
      return run()
    }
    // biome-ignore lint/suspicious/noThenProperty: a query that starts when it is awaited
    return kind === 1 ? { then: (resolve, reject) => later().then(resolve, reject) } : later()
  }

  async until(run: () => Promise<void>): Promise<this> {
    try {
      await run()
    } catch (error) {
      if (this.plan.failures !== 'fatal' || !/on purpose/.test(String(error))) throw error
      this.hasFailed = true
    }
    return this
  }
}

async function inDriver(seed: number, isAsync: boolean): Promise<Trace> {
  const trace = new Trace(seed, isAsync)
  const { plan } = trace
  const { topology, isPerKey } = randomTopology(seed, trace.call)
  using driver = new TopologyTestDriver(topology, {
    ...text,
    maxInFlightCallsPerTask: plan.callsMax,
    statestoreCacheMaxBytes: plan.cacheBytes,
    streamTimeIdleAdvanceMs: plan.idleAdvanceMs,
    errorsDeadLetterQueueTopicName: plan.failures === 'skipped' ? 'dead' : ''
  })
  await trace.until(async () => {
    for (const input of plan.inputs) {
      if ('waitMs' in input) driver.advanceWallClockTime(input.waitMs)
      else driver.createInputTopic(input.topic).pipeInput(input.key, input.value, input.timestamp)
      if (isAsync) await null
    }
    await driver.settle()
  })
  for (const topic of driver.producedTopicNames())
    for (const record of driver.createOutputTopic(topic).readRecordsToList())
      trace.addRecord(topic, isPerKey, record, record.timestamp)
  return trace
}

/**
 * A commit comes before each wait. The records of repartition topics arrive after it, and time slices end at random.
 */
async function inTask(seed: number, isAsync: boolean, storage?: TaskStorage): Promise<Trace> {
  const trace = new Trace(seed, isAsync)
  const { plan } = trace
  const { topology, isPerKey } = randomTopology(seed, trace.call)
  const slices = createPrng(seed).fork('slices')
  const handling = readOptions({
    applicationId: 'test',
    errorsDeadLetterQueueTopicName: plan.failures === 'skipped' ? 'dead' : ''
  })
  let nowMs = 0
  const run = new TaskRun(
    topology,
    {
      ...plan,
      cache: { maxBytes: plan.cacheBytes, usedBytes: 0 },
      timeSlicer: isAsync ? { monotonicMs: () => 0, isSliceOver: () => slices.below(3) === 0 } : undefined,
      now: () => nowMs,
      keepsRawRecords: true,
      onFailure: (error, record, node) => decideOnFailure(handling, error, { record, node })
    },
    storage
  )
  const commit = async (): Promise<void> => {
    do {
      await run.commit()
      for (const record of run.sent.splice(0)) {
        trace.addRecord(record.topic, isPerKey, record, record.timestamp)
        if (topology.builder.internalTopics.has(record.topic.slice('test-'.length)))
          run.add(record.topic, record.key, record.value, record.timestamp ?? 0)
      }
    } while (run.task.queues.hasRecords)
  }
  run.task.start()
  await trace.until(async () => {
    for (const input of [...plan.inputs, { waitMs: 60_000 }]) {
      if (!('waitMs' in input)) run.add(input.topic, input.key, input.value, input.timestamp)
      else {
        await commit()
        nowMs += input.waitMs
        run.task.punctuateWallClock()
        await run.work()
        run.task.followWallClock(() => 0)
      }
    }
    await commit()
  })
  run.task.close()
  return trace
}

function compare(seed: number, actual: Trace, expected: Trace): void {
  const where = `SEEDS=${seed}`
  assert.ok(actual.callsMost <= actual.plan.callsMax, `${where}: ${actual.callsMost} calls at once`)
  assert.equal(actual.hasFailed, expected.hasFailed, where)
  for (const name of new Set([...actual.lines.keys(), ...expected.lines.keys()])) {
    const [got, wanted] = [actual, expected].map(({ lines }) => lines.get(name) ?? [])
    // Other keys may be ahead of a failure or behind it.
    const length = expected.hasFailed ? Math.min(got.length, wanted.length) : undefined
    assert.deepEqual(got.slice(0, length), wanted.slice(0, length), `${where}: ${name}`)
  }
}

test('the test driver gives async functions the results of synchronous ones', async () => {
  let overlapping = 0
  for (const seed of testSeeds(60)) {
    const actual = await inDriver(seed, true)
    compare(seed, actual, await inDriver(seed, false))
    if (actual.callsMost > 1) overlapping++
  }
  if (process.env.SEEDS === undefined) assert.ok(overlapping >= 11, `calls overlap for ${overlapping} seeds`)
})

test('a task in memory or on disk gives async functions the results of synchronous ones, whenever its time ends', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-oracle-'))
  t.after(() => rmSync(folder, { recursive: true, force: true }))
  const world = createNodeWorld()
  for (const seed of testSeeds(60)) {
    const storage = seed % 5 === 0 ? await DiskStorage.open(world, join(folder, String(seed))) : undefined
    const actual = await inTask(seed, true, storage).finally(() => storage?.close())
    compare(seed, actual, await inTask(seed, false))
  }
})
