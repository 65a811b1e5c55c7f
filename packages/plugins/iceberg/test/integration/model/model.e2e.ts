// A model-based test of the sinks: a source changes at random, sinks follow it across restarts, and independent readers
// compare every value. Each run of a sink must match the model, or fail with advice, which the test then follows. With
// generations, only lost records may stop a sink. `SEEDS=1-500` runs more seeds, and `COPIES=jdbc,avro` selects sinks.
// A failed seed prints its steps.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { testSeeds } from '@odradek/testkit'
import { Kafka, startKafka } from 'odradek'
import { postgresTest, standbyTest, TestDatabase } from '../../../../../../test/support/postgres/server.ts'
import { pythonWithClients, toolchain } from '../../../../../../test/support/toolchains.ts'
import { avro } from './avro.ts'
import { Dice } from './dice.ts'
import type { History, Target } from './history.ts'
import { icebergTarget } from './iceberg-target.ts'
import { jdbcTarget } from './jdbc-target.ts'
import { jsonSchema, plainJson } from './json.ts'
import { PostgresHistory } from './postgres-history.ts'
import { protobuf } from './protobuf.ts'
import { type FileReader, startReader } from './reader.ts'
import { s3Target } from './s3-target.ts'
import { SchemaHistory } from './schema-history.ts'
import { TopicChanges } from './topic-changes.ts'

const SEED_COUNT = 16
const STANDBY_SEED_COUNT = 4
const STEPS = 9
/** The seeds take turns. A seed without a format changes a table of PostgreSQL. */
const FORMATS = [plainJson, undefined, avro, undefined, protobuf, undefined, jsonSchema, avro]
/** More failures than this in one run mean that the advice does not help. */
const REFUSALS_MAX = 12

interface Servers {
  readonly broker: Awaited<ReturnType<typeof startKafka>>
  readonly kafka: Kafka
  readonly producer: ReturnType<Kafka['producer']>
  readonly source: TestDatabase
  /** If present, each seed changes a table of `source`, and the connector reads this standby. */
  readonly standby: TestDatabase | undefined
  readonly target: TestDatabase
  readonly reader: FileReader
}

class Scenario {
  readonly steps: string[] = []
  /** By target. A target is dropped from the scenario at its first failure. */
  readonly failures = new Map<string, string>()
  readonly #servers: Servers
  readonly #seed: number
  readonly #count: (outcome: string) => void
  #topicChanges: TopicChanges | undefined

  constructor(servers: Servers, seed: number, count: (outcome: string) => void) {
    this.#servers = servers
    this.#seed = seed
    this.#count = count
  }

  async run(): Promise<void> {
    await using stack = new AsyncDisposableStack()
    const folder = stack.adopt(mkdtempSync(join(tmpdir(), 'odradek-model-')), (path) =>
      rmSync(path, { recursive: true })
    )
    const history = stack.adopt(this.#createHistory(), (used) => used[Symbol.asyncDispose]?.())
    const admin = stack.use(this.#servers.kafka.admin())
    await admin.createTopics([{ name: history.topic.name }])
    stack.defer(async () => void (await admin.deleteTopics([history.topic.name])))

    const targets = new Map<string, Target>()
    for (const kind of history.targets.filter((kind) => process.env.COPIES?.includes(kind) ?? true))
      targets.set(
        kind,
        stack.adopt(this.#createTarget(kind, history, folder), (used) => used[Symbol.asyncDispose]?.())
      )

    const dice = new Dice(`runs ${this.#seed}`)
    const note = (step: string): void => void this.steps.push(step)
    if (history.isKeyed)
      this.#topicChanges = new TopicChanges(history.topic, { admin, dice: new Dice(`topic ${this.#seed}`), note })

    let isRead = false
    for (let step = 1; step <= STEPS && targets.size > 0; step++) {
      await this.#topicChanges?.step({ isRead })
      await history.step({ isRead })
      isRead = step === STEPS || history.isLoading || dice.oneIn(step === 1 ? 2 : 3)
      if (!isRead) continue

      for (const [kind, target] of targets) {
        const canContinue = await this.#runToEnd(kind, target, history).catch((error) => {
          this.failures.set(kind, error instanceof assert.AssertionError ? error.message : error.stack)
          return false
        })
        if (!canContinue) targets.delete(kind)
      }
    }
  }

  /** Returns false if the target needs an action at the source. */
  async #runToEnd(kind: string, target: Target, history: History): Promise<boolean> {
    for (let refusals = 0; ; refusals++) {
      const message = await target.run()
      this.steps.push(`${kind} ${message === undefined ? 'runs' : `refuses: ${message.trim()}`}`)
      if (message === undefined) break

      const sourceRemedy = this.#topicChanges?.explains(message) ? 'lost records' : history.findSourceRemedy?.(message)
      if (sourceRemedy !== undefined) {
        this.#count(`${kind}: ${sourceRemedy}`)
        return false
      }
      const isTable = kind === 'iceberg' || kind === 'jdbc'
      assert.ok(!isTable || !history.isMirrored, `the sink needs intervention: ${message}`)
      const advice = await target.follow(message)
      assert.ok(advice !== undefined, `the error has no advice: ${message}`)
      assert.ok(refusals < REFUSALS_MAX, `the advice does not help: ${message}`)
      this.#count(`${kind}: ${advice}`)
    }

    // A later generation makes up for lost records.
    const hasGap = kind === 'iceberg' && this.#topicChanges?.hasLostRecords && !history.isMirrored
    assert.ok(!hasGap, 'the sink has skipped lost records')
    await target.check()
    this.#count(`${kind}: equal${history.isLoading ? ' during a snapshot' : ''}`)
    return true
  }

  #createHistory(): History {
    const { broker, producer, source, standby } = this.#servers
    const format = FORMATS[this.#seed % FORMATS.length]
    const note = (step: string): void => void this.steps.push(step)
    const common = { name: `life${this.#seed}`, dice: new Dice(`history ${this.#seed}`), producer, note }
    if (format === undefined || standby !== undefined)
      return new PostgresHistory({ ...common, database: source, standby })

    note(format.name)
    return new SchemaHistory({ ...common, format, registryUrl: String(broker.schemaRegistryUrl) })
  }

  #createTarget(kind: History['targets'][number], history: History, folder: string): Target {
    const { broker, reader, target } = this.#servers
    const dice = new Dice(`${kind} ${this.#seed}`)
    if (kind === 'jdbc') return jdbcTarget(history, { name: `copy${this.#seed}`, dice, database: target })
    if (kind !== 'iceberg')
      return s3Target(history, { format: kind === 'avro' ? 'AvroFormat' : 'ParquetFormat', folder, dice, reader })

    const env = { ODRADEK_BROKERS: broker.bootstrapServers, ODRADEK_SCHEMA_REGISTRY: broker.schemaRegistryUrl }
    return icebergTarget(history, { folder, env, dice, reader })
  }
}

async function runSeeds(context: TestContext, { source, standby }: Pick<Servers, 'source' | 'standby'>): Promise<void> {
  const python = toolchain(context, 'Python with DuckDB, Arrow and fastavro', () => pythonWithClients('iceberg.txt'))
  if (python === undefined) return
  await using reader = startReader(python)
  await using broker = await startKafka({ schemaRegistry: true })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  await using target = new TestDatabase(source.server, 'targets')
  await source.sql('CREATE DATABASE targets')
  await source.sql("SET TimeZone = 'UTC'")
  await target.sql("SET TimeZone = 'UTC'")
  const servers = { broker, kafka, producer: kafka.producer(), source, standby, target, reader }

  const outcomes = new Map<string, number>()
  const count = (outcome: string): void => void outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1)
  const failed: number[] = []
  for (const seed of testSeeds(standby === undefined ? SEED_COUNT : STANDBY_SEED_COUNT)) {
    const scenario = new Scenario(servers, seed, count)
    await scenario.run().catch((error) => scenario.failures.set('source', error.stack))
    if (process.env.SEEDS !== undefined && scenario.failures.size === 0) console.log(`seed ${seed} passed`)
    if (scenario.failures.size === 0) continue

    failed.push(seed)
    console.log(scenario.steps.map((step) => `    ${step}`).join('\n'))
    for (const [kind, failure] of scenario.failures) {
      count(`${kind}: failed`)
      console.log(`seed ${seed}, ${kind}: ${failure}`)
    }
  }

  for (const [outcome, times] of [...outcomes].sort()) context.diagnostic(`${outcome}: ${times}`)
  assert.deepEqual(failed, [], `run them alone with SEEDS=${failed}`)

  const sum = (pattern: RegExp): number =>
    [...outcomes].reduce((all, [outcome, times]) => all + (pattern.test(outcome) ? times : 0), 0)
  for (const kind of ['iceberg', 'jdbc']) {
    const equal = sum(new RegExp(`^${kind}: equal`))
    const refusals = sum(new RegExp(`^${kind}:`)) - equal
    assert.ok(equal < 30 || refusals < equal, `${kind} has refused ${refusals} times in ${equal} runs`)
  }
}

postgresTest('targets match a changing source, or fail with advice that works', (source, context) =>
  runSeeds(context, { source, standby: undefined })
)

standbyTest('targets match a table that is read from a standby', ({ primary, standby }, context) =>
  runSeeds(context, { source: primary, standby })
)
