// A model-based test of joined nodes. Machines join, stop, crash, restart with other settings and more cores, and the
// first one leaves. Each broker must keep the records that the operator expects, and in the end remove the others.
import assert from 'node:assert/strict'
import type { Simulation } from '@odradek/world/sim'
import { type Machine, type Operator, scenario, type Texts } from './machines.ts'

const STEPS = 14
const HOUR_MS = 3_600_000
/** Records are this old when they are written, so the settings alone decide whether they stay. */
const AGE_MS = 2 * HOUR_MS

/** Whether such records stay. A node that inherits has the opinion of the cluster. */
type Opinion = 'keep' | 'remove' | 'inherit'

interface Believed {
  opinion: Opinion
  cores: number
  /** The topics whose records must still be on the machine. */
  kept: string[]
}

class ModelRun {
  readonly #operator: Operator
  readonly #prng: Simulation['prng']
  readonly #first: Machine
  readonly #nodes = new Map<Machine, Believed>()
  readonly #topics: string[] = []
  #cluster: Opinion = 'inherit'
  #topicCount = 0

  constructor(operator: Operator, sim: Simulation) {
    this.#operator = operator
    this.#prng = sim.prng.fork('life')
    this.#first = operator.machines[0]
  }

  async run(): Promise<void> {
    const { machines } = this.#operator
    for (const machine of machines.slice(0, 3)) await this.#start(machine)

    for (let step = 0; step < STEPS; step++) {
      await this.#step()
      await this.#operator.pass(this.#prng.pick([1000, 4000]))
      await this.#checkKept()
    }

    for (const machine of this.#nodes.keys()) {
      if (!isUp(machine)) await this.#start(machine)
    }
    await this.#checkKept()

    // Without the first node, one that has missed its last change may still keep records, and the others with it.
    const known = [...this.#nodes].filter(([, { opinion }]) => this.#nodes.has(this.#first) || opinion !== 'inherit')
    await this.#checkRemoval(known.map(([machine]) => machine).filter((machine) => !this.#keeps(machine)))

    if (this.#nodes.has(this.#first)) {
      await this.#operator.remove(this.#first)
      this.#nodes.delete(this.#first)
    }
    await this.#outlastLongRetention()
    await this.#shortenForAll()
  }

  /** One node gives a long retention and leaves. Only nodes with a short one of their own remain to tell a new node. */
  async #outlastLongRetention(): Promise<void> {
    const [, second, third, fourth, fifth] = this.#operator.machines
    await this.#start(fourth, 'keep')
    await this.#operator.pass(5000)
    await this.#operator.admin.deleteTopics(this.#topics.splice(0))
    for (const believed of this.#nodes.values()) believed.kept = []

    for (const machine of [second, third]) await this.#start(machine, 'remove')
    await this.#operator.remove(fourth)
    this.#nodes.delete(fourth)

    await this.#start(fifth, 'inherit')
    await this.#checkKept()
    await this.#operator.pass(5000)
    await this.#checkKept()
  }

  /** The way down from the safest values is a dynamic setting of all brokers. Without it they count again. */
  async #shortenForAll(): Promise<void> {
    const names = ['log.retention.ms', 'log.cleaner.min.compaction.lag.ms']
    const alter = async (op: 'SET' | 'DELETE'): Promise<void> => {
      const ops = names.map((name) => ({ name, op, value: String(HOUR_MS) }))
      await this.#operator.admin.incrementalAlterConfigs([{ type: 'BROKER', name: '', ops }])
      await this.#operator.pass(1000)
    }

    await alter('SET')
    await this.#checkRemoval([...this.#nodes.keys()])

    await alter('DELETE')
    for (const believed of this.#nodes.values()) believed.kept = []
    await this.#checkKept()
    await this.#operator.pass(5000)
    await this.#checkKept()
  }

  get #running(): Machine[] {
    return [...this.#nodes.keys()].filter(isUp)
  }

  #isVoter(machine: Machine): boolean {
    return this.#operator.machines.indexOf(machine) < 3
  }

  #keeps(machine: Machine): boolean {
    const opinion = this.#nodes.get(machine)?.opinion
    return (opinion === 'inherit' ? this.#cluster : opinion) === 'keep'
  }

  async #step(): Promise<void> {
    const hasFirst = this.#nodes.has(this.#first)
    const hasSpareVoter = this.#running.filter((one) => this.#isVoter(one)).length === 3
    const machine = this.#prng.pick([
      ...this.#operator.machines.slice(1, 4),
      ...(hasFirst ? [this.#first, this.#first] : [])
    ])
    const action = this.#prng.pick(['restart', 'restart', 'stop', 'crash', 'restart all', 'remove first'])

    if (!isUp(machine)) {
      await this.#start(machine)
    } else if (action === 'restart all') {
      const running = this.#running
      for (const one of running) one.crash()
      await Promise.all(running.map((one) => this.#start(one)))
    } else if (action === 'remove first' && machine === this.#first && hasSpareVoter) {
      await this.#operator.remove(machine)
      this.#nodes.delete(machine)
      this.#updateBeliefs()
    } else {
      if (action === 'crash') machine.crash()
      else await machine.stop()

      const isNeeded = this.#isVoter(machine) && !hasSpareVoter
      if (action === 'restart' || isNeeded) await this.#start(machine)
      else await this.#operator.pass(5000)
    }
  }

  /** Also restarts a machine that runs. */
  async #start(machine: Machine, chosen?: Opinion): Promise<void> {
    if (isUp(machine)) await machine.stop()

    const isFirst = machine === this.#first
    const known = this.#nodes.get(machine)
    const opinions: Opinion[] = isFirst ? ['keep', 'remove'] : ['inherit', 'inherit', 'inherit', 'keep', 'remove']
    const opinion = chosen ?? this.#prng.pick(opinions)
    const cores = isFirst ? 1 : Math.max(known?.cores ?? 1, this.#prng.pick([1, 1, 1, 2]))
    const join = isFirst ? undefined : (this.#running.at(0) ?? this.#first)

    this.#nodes.set(machine, { opinion, cores, kept: known?.kept ?? [] })
    this.#updateBeliefs()
    const settings = { ...this.#spell(opinion), 'odradek.cores': String(cores) }
    await machine.start({ join, settings, isVoter: this.#isVoter(machine) })
  }

  /** The first node speaks for the cluster. After it has left, any node's wish to keep records does. */
  #updateBeliefs(): void {
    const first = this.#nodes.get(this.#first)
    const others = [...this.#nodes].filter(([, { opinion }]) => opinion === 'keep')
    if (first !== undefined) this.#cluster = first.opinion
    else if (others.length > 0) this.#cluster = 'keep'

    for (const [machine, believed] of this.#nodes) {
      if (!this.#keeps(machine)) believed.kept = []
    }
  }

  /** The opinion as settings, in one of the units of retention. */
  #spell(opinion: Opinion): Texts {
    if (opinion === 'inherit') return {}
    const hours = opinion === 'keep' ? 720 : 1
    const [unit, factor] = this.#prng.pick(Object.entries({ hours: 1, minutes: 60, ms: HOUR_MS }))
    return {
      [`log.retention.${unit}`]: String(hours * factor),
      'log.cleaner.min.compaction.lag.ms': String(hours * HOUR_MS)
    }
  }

  /** Writes a deleted and a compacted topic to the machine's last core. */
  async #write(machine: Machine): Promise<string[]> {
    const brokerId = machine.brokers[machine.brokers.length - 1].nodeId
    const topics: string[] = []
    for (const policy of [undefined, 'compact']) {
      const topic = `${policy ?? 'delete'}-on-${brokerId}-${this.#topicCount++}`
      await this.#operator.write(topic, { brokerId, ageMs: AGE_MS, policy })
      topics.push(topic)
    }
    this.#topics.push(...topics)
    return topics
  }

  async #checkKept(): Promise<void> {
    for (const [machine, believed] of this.#nodes) {
      if (machine === this.#first || !isUp(machine) || !this.#keeps(machine)) continue
      if (believed.kept.length === 0) believed.kept = await this.#write(machine)
      for (const topic of believed.kept)
        assert.ok(await this.#operator.hasFirstRecord(topic), `${topic} has lost records`)
    }
  }

  /** A node that never removes anything fails here. */
  async #checkRemoval(machines: readonly Machine[]): Promise<void> {
    const topics: string[] = []
    for (const machine of machines) topics.push(...(await this.#write(machine)))

    await this.#operator.pass(5000)
    for (const topic of topics)
      assert.equal(await this.#operator.hasFirstRecord(topic), false, `${topic} keeps records`)
  }
}

const isUp = (machine: Machine): boolean => machine.brokers.length > 0

scenario(
  'joined nodes keep and remove records as their cluster does',
  (operator, sim) => new ModelRun(operator, sim).run(),
  2
)
