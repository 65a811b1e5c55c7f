// A model-based test of upgrades with derived state. A random graph of tables is deployed again and again with one
// edit, and every table must equal the new program's result for the current input, also after it has missed tombstones.
// deployments.ts covers aggregations of streams and generated names.
import assert from 'node:assert/strict'
import { createPrng } from '@odradek/base'
import { sweepSeeds } from '@odradek/testkit'
import { KafkaStreams, type UpgradeProblem } from '../../src/index.ts'
import { exactlyOnce, SimulatedCluster } from '../simulated.ts'
import { tryStart } from './deployments.ts'
import {
  computeTables,
  Events,
  HOUR_MS,
  INPUTS,
  KEY_JOINS,
  KEYS,
  KINDS,
  type Program,
  pair,
  type Rows,
  setRow,
  type Table
} from './tables-model.ts'
import { buildTopology, versionedSerde } from './tables-topology.ts'

const TABLE_EDITS = ['add', 'add', 'store', 'schema', 'rollback', 'rollback', 'remove', 'format'] as const
const QUICK_COMPACTION = {
  'cleanup.policy': 'compact',
  'segment.ms': '100',
  'delete.retention.ms': '100',
  'min.cleanable.dirty.ratio': '0.01'
}
const EVENT_EDITS = ['widen', 'resize'] as const
type Edit = (typeof TABLE_EDITS | typeof EVENT_EDITS)[number]

/** The only problems for which each edit may be refused. It must be accepted once their advice has been followed. */
const REFUSALS: Record<Edit, readonly UpgradeProblem['kind'][]> = {
  add: [],
  store: [],
  schema: [],
  rollback: ['instances-running'],
  remove: ['store-removed', 'repartition-removed'],
  format: ['store-changed', 'repartition-changed', 'instances-running'],
  widen: ['store-renamed'],
  resize: ['store-changed', 'instances-running']
}

class Application {
  readonly #cluster: SimulatedCluster
  readonly #random: ReturnType<typeof createPrng>
  readonly #producer
  readonly #unread: string[]
  readonly #inputs: Record<string, Rows> = { a: {}, b: {}, c: {} }
  readonly #outputs: Record<string, Rows> = {}
  readonly #events = new Events()
  readonly #eventResults: string[] = []
  readonly #firstHourMs: number
  readonly #running: KafkaStreams[] = []
  readonly #accepted: string[] = []
  readonly #steps: string[] = []
  /** The tables that have emitted all their rows, because they existed before any input. */
  readonly #original: Set<string>
  #program: Program
  #rollbackTarget: Program | undefined
  #sequence = 0

  constructor(cluster: SimulatedCluster, seed: number) {
    this.#cluster = cluster
    this.#random = createPrng(seed)
    this.#producer = cluster.kafka.producer()
    this.#unread = cluster.follow('out')
    this.#firstHourMs = (Math.floor(cluster.sim.node('app').world.clock.now() / (12 * HOUR_MS)) - 1) * 12 * HOUR_MS

    const events = seed % 4 === 0 ? { join: this.#pick(KEY_JOINS), windowHours: 2 } : undefined
    this.#program = { tables: [], schemaVersion: 0, probed: 'a', events, renames: [] }
    for (let count = events ? 1 : 3; count > 0; count--) this.#addTable(this.#program)
    this.#original = new Set(this.#program.tables.map(({ name }) => name))
  }

  async run(deploymentCount: number): Promise<void> {
    try {
      await this.#producer.send('global', { key: 'p', value: 'global' })
      assert.deepEqual(await this.#start(this.#program), [])
      await this.#changeAndVerify(KEYS)
      for (let step = 0; step < deploymentCount; step++) {
        await this.#deploy()
        await this.#eventually(() => this.#checkTables())
        await this.#changeAndVerify()
      }
      await this.#missTombstones()
      // The model cannot rebuild the windows of a stream join.
      if (this.#program.events === undefined) await this.#trimAndReset()
    } catch (cause) {
      const tables = this.#program.tables.map((table) => Object.values(table).join(' ')).join('; ')
      const reason = String(cause).replace(/\s+/g, ' ')
      throw new Error(`Failed after ${this.#steps.join(', ')} with ${tables}: ${reason}`, { cause })
    }
    await this.#stop()
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#random.below(choices.length)]
  }

  #flip(): boolean {
    return this.#pick([true, false])
  }

  #addTable(program: Program): void {
    const { tables } = program
    const findInputs = (name: string): string[] =>
      tables.find((each) => each.name === name)?.parents.flatMap(findInputs) ?? [name]
    const names = [...INPUTS, ...tables.map(({ name }) => name)]
    const left = this.#flip() ? program.probed : this.#pick(names)
    // As in Java, a join of two tables with a common input emits each change twice, which an aggregation would count.
    const others = names.filter((name) => !findInputs(name).some((input) => findInputs(left).includes(input)))
    const kind = this.#pick(KINDS.filter((each) => others.length > 0 || !/join/i.test(each)))
    const parents = /join/i.test(kind) ? [left, this.#pick(others)] : [left]
    const hasStore = /foreign|count/.test(kind) || (kind !== 'suppress' && this.#flip())
    program.probed = `t${this.#sequence++}`
    tables.push({
      name: program.probed,
      kind,
      parents: this.#flip() ? parents : parents.reverse(),
      hasStore,
      format: this.#flip() ? 'schema' : 'string'
    })
  }

  /** Returns undefined if the edit does not apply to the current program. */
  #edit(edit: Edit): Program | undefined {
    if (edit === 'rollback') return this.#rollbackTarget

    const next = structuredClone(this.#program)
    const { tables, events } = next
    const target: Table = this.#pick(tables)
    const isLeaf = tables.every(({ parents }) => !parents.includes(target.name))
    if (edit === 'add') this.#addTable(next)
    else if (edit === 'schema') next.schemaVersion++
    else if (edit === 'store' && !target.hasStore && target.kind !== 'suppress') {
      Object.assign(target, { hasStore: true, format: 'inherited' })
      next.probed = target.name
    } else if (edit === 'format' && target.hasStore && target.format === 'string') target.format = 'json'
    else if (edit === 'remove' && isLeaf && tables.length > 1) {
      tables.splice(tables.indexOf(target), 1)
      next.probed = this.#pick(tables).name
    } else if (edit === 'widen' && events?.join === 'join') events.join = this.#flip() ? 'leftJoin' : 'outerJoin'
    else if (edit === 'resize' && events?.windowHours === 2) events.windowHours = 3
    else return undefined
    return next
  }

  async #deploy(): Promise<void> {
    const edit = this.#pick([...TABLE_EDITS, ...EVENT_EDITS, ...EVENT_EDITS])
    const next = this.#edit(edit)
    if (next === undefined) return this.#deploy()

    const isRolling = this.#flip()
    // A rollback with stopped instances is refused if it would abandon records in an internal topic.
    const isBusy = this.#flip() && (isRolling || edit !== 'rollback')
    this.#steps.push(`${isBusy ? 'busy ' : ''}${isRolling ? 'rolling ' : ''}${edit} ${next.probed}`)
    if (isBusy) {
      await this.#changeInputs()
      await this.#cluster.sleep(this.#random.below(300))
    }
    if (!isRolling) await this.#stop()

    // Records that are waiting at startup must already find a new store filled.
    const probe = edit === 'store' && !isRolling && !isBusy ? await this.#sendProbes() : undefined
    this.#rollbackTarget = ['add', 'store', 'schema', 'rollback'].includes(edit) ? this.#program : undefined
    if (edit === 'format' && isBusy) this.#excuseLostOutput(next)
    this.#program = next
    await this.#startWithAdvice(edit)
    if (edit === 'resize') this.#events.discardWindows()
    if (probe !== undefined) await this.#checkProbes(probe)

    if (this.#running.length > 1) {
      await this.#changeInputs()
      await this.#cluster.sleep(this.#random.below(1500))
      await this.#stop(1)
    }
  }

  /** Compaction removes tombstones during a stop. An instance leaves while the tables are being repaired. */
  async #missTombstones(): Promise<void> {
    const configure = (configs: Record<string, string>) => {
      const ops = Object.entries(configs).map(([name, value]) => ({ name, value }))
      return this.#cluster.admin.incrementalAlterConfigs(INPUTS.map((name) => ({ type: 'TOPIC', name, ops })))
    }
    this.#steps.push('missed tombstones')
    await this.#stop()
    await configure(QUICK_COMPACTION)
    for (const name of INPUTS) {
      const keys = KEYS.filter(() => this.#flip())
      for (const key of keys) setRow(this.#inputs[name], key, null)
      await Promise.all(keys.map((key) => this.#producer.send(name, { key, value: null })))
    }
    // Only closed segments are compacted.
    for (let round = 0; round < 4; round++) {
      await this.#cluster.sleep(600)
      const rolling = INPUTS.flatMap((name) => [0, 1].map((partition) => ({ name, partition })))
      await Promise.all(
        rolling.map(({ name, partition }) => this.#producer.send(name, { key: 'none', value: null, partition }))
      )
    }

    assert.deepEqual(await this.#start(this.#program), [])
    await this.#changeInputs()
    assert.deepEqual(await this.#start(this.#program), [])
    await this.#cluster.sleep(this.#random.below(300))
    await this.#stop(1)
    await this.#eventually(() => this.#checkTables())
    await this.#changeAndVerify()
    await configure({ 'cleanup.policy': 'delete' })
  }

  /** Retention removes the input, every key is published again, and a reset rebuilds all tables from those records. */
  async #trimAndReset(): Promise<void> {
    const { admin } = this.#cluster
    this.#steps.push('reset')
    await this.#stop()
    const partitions = INPUTS.flatMap((topic) => [0, 1].map((partition) => ({ topic, partition })))
    await admin.deleteRecords(partitions.map((each) => ({ ...each, beforeOffset: -1 })))
    await this.#changeInputs(KEYS)

    const starts = await admin.listOffsets(partitions.map((each) => ({ ...each, spec: 'earliest' as const })))
    const offsets = [...starts.values()].map(({ topic, partition, offset }) => ({ topic, partition, offset }))
    await admin.alterConsumerGroupOffsets('app', offsets)
    await admin.deleteTopics([...(await admin.listTopics()).keys()].filter((topic) => topic.startsWith('app-')))
    await this.#cluster.sleep(500)

    // Every table writes its output again.
    this.#readOutput()
    for (const { name } of this.#program.tables) {
      this.#outputs[name] = {}
      this.#original.add(name)
    }
    this.#accepted.length = 0
    assert.deepEqual(await this.#start(this.#program), [])
    await this.#eventually(() => this.#checkTables())
  }

  /** A discarded store is refilled, but what it and its dependants were about to emit is an accepted loss. */
  #excuseLostOutput(next: Program): void {
    const discarded = new Set<string>()
    for (const [at, { name, format, parents }] of next.tables.entries()) {
      if (format !== this.#program.tables[at].format || parents.some((each) => discarded.has(each))) discarded.add(name)
    }
    for (const name of discarded) this.#original.delete(name)
  }

  async #startWithAdvice(edit: Edit): Promise<void> {
    for (let attempt = 0; ; attempt++) {
      const problems = await this.#start(this.#program)
      if (problems.length === 0) return

      for (const problem of problems) {
        assert.ok(attempt < 3 && REFUSALS[edit].includes(problem.kind), `refused: ${problem.message}`)
        if (problem.kind === 'store-renamed')
          this.#program.renames.push({ store: problem.store, previousStore: problem.previousStore })
        else if (problem.id === undefined) await this.#stop()
        else this.#accepted.push(problem.id)
      }
    }
  }

  async #start(program: Program): Promise<readonly UpgradeProblem[]> {
    const streams = new KafkaStreams(buildTopology(program), {
      ...exactlyOnce,
      applicationId: 'app',
      brokers: this.#cluster.brokers,
      world: this.#cluster.sim.node(`app-${this.#steps.length % 2}`).world,
      acceptStateLoss: [...this.#accepted],
      // Lets `suppress` release its rows without further input.
      streamTimeIdleAdvanceMs: 100,
      consumer: { heartbeatIntervalMs: 300 }
    })
    const problems = await tryStart(streams)
    if (problems.length === 0) this.#running.push(streams)
    return problems
  }

  async #stop(count = this.#running.length): Promise<void> {
    for (const streams of this.#running.splice(0, count)) {
      await streams.close()
      assert.ifError(streams.error)
    }
  }

  async #changeInputs(keys?: readonly string[]): Promise<void> {
    const sends = INPUTS.map((name) => {
      const records = (keys ?? [this.#pick(KEYS), this.#pick(KEYS)]).map((key) => {
        const value = this.#random.below(5) === 0 ? null : `${name}${this.#sequence++}`
        setRow(this.#inputs[name], key, value)
        return { key, value: value && versionedSerde(0).serialize(value, name) }
      })
      return this.#producer.sendBatch(name, records)
    })
    await Promise.all(sends)
  }

  async #sendEvents(events: NonNullable<Program['events']>): Promise<void> {
    const keysByTopic = { ...this.#events.advance(events), ticks: ['tick'] }
    const timestamp = this.#firstHourMs + this.#events.hour * HOUR_MS
    for (const [topic, keys] of Object.entries(keysByTopic))
      await this.#producer.sendBatch(
        topic,
        keys.map((key) => ({ key, value: key, timestamp }))
      )
  }

  /** A table that was added later need not emit its existing rows, but must emit every change from then on. */
  async #changeAndVerify(keys?: readonly string[]): Promise<void> {
    const before = computeTables(this.#program, this.#inputs)
    await this.#changeInputs(keys)
    if (this.#program.events !== undefined) await this.#sendEvents(this.#program.events)
    const after = computeTables(this.#program, this.#inputs)

    await this.#eventually(() => {
      this.#checkTables()
      for (const { name } of this.#program.tables) {
        for (const key of KEYS.filter((each) => before[name][each] !== after[name][each]))
          expectEqual(this.#outputs[name]?.[key], after[name][key], `the change of ${key} in ${name}`)
      }
      expectEqual(this.#eventResults.toSorted(), this.#events.expected.toSorted(), 'events')
    })
    // A new `suppress` has neither a store nor a complete output that would show when it has released its rows.
    if (this.#program.tables.some(({ kind }) => kind === 'suppress')) await this.#cluster.sleep(2000)
    await this.#checkProbes(await this.#sendProbes())
  }

  #checkTables(): void {
    const expected = computeTables(this.#program, this.#inputs)
    const [streams] = this.#running
    for (const name of INPUTS) expectRows(readStore(streams, name), expected[name], `the store of ${name}`)
    for (const { name, hasStore } of this.#program.tables) {
      if (hasStore) expectRows(readStore(streams, `${name}-rows`), expected[name], `the store of ${name}`)
      if (this.#original.has(name)) expectRows(this.#outputs[name], expected[name], `the output of ${name}`)
    }
  }

  async #sendProbes(): Promise<string> {
    const value = `probe${this.#sequence++}`
    Object.assign(this.#outputs, { probes: {}, inner: {} })
    await this.#producer.sendBatch(
      'probes',
      KEYS.map((key) => ({ key, value }))
    )
    return value
  }

  async #checkProbes(probe: string): Promise<void> {
    const { probed } = this.#program
    const rows = computeTables(this.#program, this.#inputs)[probed]
    const joined = Object.fromEntries(KEYS.map((key) => [key, pair(probe, rows[key])]))
    await this.#eventually(() => {
      expectRows(this.#outputs.probes, joined, `the left join with ${probed}`)
      expectRows(this.#outputs.inner, rows, `the join with ${probed}`)
    })
  }

  /** `check` must pass within 15 s. */
  async #eventually(check: () => void): Promise<void> {
    for (let attempt = 0; ; attempt++) {
      await this.#cluster.sleep(250)
      for (const streams of this.#running) assert.ifError(streams.error)
      this.#readOutput()
      try {
        return check()
      } catch (error) {
        if (attempt === 60) throw error
      }
    }
  }

  #readOutput(): void {
    for (const line of this.#unread.splice(0)) {
      const [name, key] = line.split(/[ =]/)
      const value = line.slice(line.lastIndexOf('=') + 1)
      this.#outputs[name] ??= {}
      if (name === 'events') this.#eventResults.push(value)
      else setRow(this.#outputs[name], key, value === 'null' ? null : value)
    }
  }
}

/** Omits the groups of a count that have become empty. */
function readStore(streams: KafkaStreams, name: string): Rows {
  return Object.fromEntries([...streams.keyValueStore<string, string>(name).all()].filter(([, value]) => value !== '0'))
}

/** Cheaper than `assert.deepEqual`, which computes a diff for every attempt. */
function expectEqual(actual: unknown, expected: unknown, subject: string): void {
  if (String(actual) !== String(expected)) throw new Error(`${subject} is [${actual}] instead of [${expected}]`)
}

function expectRows(actual: Rows | undefined, expected: Rows, subject: string): void {
  expectEqual(
    KEYS.map((key) => actual?.[key]),
    KEYS.map((key) => expected[key]),
    subject
  )
}

sweepSeeds(
  'every table follows its inputs through upgrades, rollbacks and a reset',
  { seeds: 4 },
  async (sim, seed) => {
    const topics = { a: 2, b: 2, c: 2, probes: 2, left: 1, right: 1, ticks: 1, global: 1, out: 1 }
    const cluster = await SimulatedCluster.start(sim, topics, 1, { 'log.cleaner.backoff.ms': '300' })
    await sim.complete(new Application(cluster, seed).run(3), { maxVirtualMs: 900_000 })
  }
)
