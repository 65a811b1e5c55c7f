// A model-based test of moving a chain of two Streams applications. While MirrorMaker copies the source, retention trims
// the input, a new version is deployed, and the chain is reset. Then the chain continues in the target, as advised.
import assert from 'node:assert/strict'
import { failOver, type MirrorMaker } from '@odradek/mirror'
import { sweepSeeds } from '@odradek/testkit'
import { CALM, SimulatedCluster } from '@odradek/testkit/cluster'
import { main as resetApplication } from '../../packages/programs/cli/src/commands/kafka-streams-application-reset.ts'
import { processIo } from '../../packages/programs/cli/src/tool/tool.ts'
import { Flow, MIGRATION, OFFSETS, OFTEN, SYNCS } from '../../packages/services/mirror/test/flow.ts'
import { type Application, deploy, numbers, put, serdes } from './applications.ts'

const SETTINGS = { ...MIGRATION, ...OFTEN, 'odradek.gaps.accepted.until': String(2 ** 52) }
const KEYS = ['tea', 'jam']
const STEP_COUNT = 5
const ACTIONS = ['deposit', 'trim', 'trim', 'deploy', 'reset', 'reset', 'stop']
type Deposit = readonly [key: string, amount: number]

const add = (sum: number, amount: number) => sum + amount

/** Sums the deposits of each key. Its second version also has the total of all keys. */
const ledger = (hasTotal: boolean): Application => ({
  id: 'ledger',
  build(builder) {
    const sums = builder
      .stream(numbers('deposits'))
      .groupByKey()
      .reduce(add, { store: 'sums', ...serdes })
    sums.toStream().to(numbers('balances'))
    if (!hasTotal) return
    sums
      .groupBy((_, sum): [string, number] => ['all', sum], { name: 'all', ...serdes })
      .reduce(add, (total, sum) => total - sum, { store: 'total', ...serdes })
      .toStream()
      .to(numbers('totals'))
  }
})

/** Counts the ledger's updates, so it shows each one that is lost or repeated. */
const audit: Application = {
  id: 'audit',
  build: (builder) =>
    void builder.stream(numbers('balances')).groupByKey().count({ store: 'counts' }).toStream().to(numbers('audits'))
}

class Scenario {
  readonly #flow: Flow
  /** The model: the deposits that the state consists of. */
  #counted: Deposit[] = []
  #hasTotal = false
  #wasReset = false
  #maker: MirrorMaker | undefined

  constructor(flow: Flow) {
    this.#flow = flow
  }

  async run(): Promise<void> {
    const flow = this.#flow
    const { west, east } = flow
    const random = west.sim.prng.fork('chain')
    await west.createTopics({ deposits: 1, balances: 1, totals: 1, audits: 1 })
    await this.#deposit(west, KEYS)

    for (let step = 0; step < STEP_COUNT; step++) {
      if (random.chance(0.7)) this.#maker ??= await flow.start(SETTINGS)
      const action = random.pick(ACTIONS)
      flow.machine.world.logger.log('INFO', 'scenario', action)
      if (action === 'deposit') await this.#deposit(west, [random.pick(KEYS)])
      else if (action === 'trim') await trim(west, random.pick(['deposits', 'deposits', 'deposits', 'balances']))
      else if (action === 'deploy') await this.#deployTotal(west)
      else if (action === 'reset') await this.#rebuild(west, listResets(west))
      else this.#maker = void (await this.#maker?.stop())
    }

    await this.#drain()
    const ending = random.pick(['migrate', 'keep', 'rebuild'])
    if (ending !== 'migrate') {
      const { resets } = await failOver(flow.machine.world, flow.resolve(SETTINGS))
      assert.deepEqual(resets.map(({ applicationId }) => applicationId).sort(), ['audit', 'ledger'])
      const commands = resets.map(({ command }) => command.split(' ').slice(1))
      if (ending === 'rebuild') await this.#rebuild(east, commands)
    }
    if (random.chance(0.3)) await this.#deployTotal(east)
    await this.#deposit(east, KEYS)
    await this.#compare(east)
  }

  async #deposit(site: SimulatedCluster, keys: readonly string[]): Promise<void> {
    const deposits = keys.map((key, at): Deposit => [key, 1 + at + 10 * this.#counted.length])
    await put(site, 'deposits', Object.fromEntries(deposits))
    this.#counted.push(...deposits)
    await this.#process(site)
  }

  async #deployTotal(site: SimulatedCluster): Promise<void> {
    this.#hasTotal = true
    await deploy(site, ledger(true))
  }

  async #process(site: SimulatedCluster): Promise<void> {
    for (const application of [ledger(this.#hasTotal), audit]) await deploy(site, application)
  }

  /** The new state consists of the retained input. */
  async #rebuild(site: SimulatedCluster, commands: readonly string[][]): Promise<void> {
    this.#wasReset = true
    await trim(site, 'balances')
    const io = Object.create(processIo, { world: { value: this.#flow.machine.world }, out: { value: () => undefined } })
    for (const args of commands) assert.equal(await resetApplication(args, io), 0)
    this.#counted = await readRows(site, 'deposits')
    await this.#process(site)
  }

  async #drain(): Promise<void> {
    const flow = this.#flow
    let maker = this.#maker ?? (await flow.start(SETTINGS))
    await flow.west.sleep(5000)
    const { findings } = await flow.check(SETTINGS)
    if (findings.some(({ code }) => code === 'STATE_WAS_RESET')) {
      assert.ok(this.#wasReset, 'only a reset causes the warning')
      await maker.stop()
      await startOver(flow)
      maker = await flow.start(SETTINGS)
    }
    await flow.expectFindings([], SETTINGS)
    await maker.stop()
  }

  async #compare(site: SimulatedCluster): Promise<void> {
    const amounts = (key: string) => this.#counted.flatMap(([each, amount]) => (each === key ? [amount] : []))
    const byKey = (value: (key: string) => number) => Object.fromEntries(KEYS.map((key) => [key, value(key)]))
    const expected = {
      balances: byKey((key) => amounts(key).reduce(add)),
      audits: byKey((key) => amounts(key).length),
      totals: this.#hasTotal ? { all: KEYS.flatMap(amounts).reduce(add) } : {}
    }
    for (const [name, rows] of Object.entries(expected)) {
      assert.deepEqual(Object.fromEntries(await readRows(site, name)), rows, name)
    }
  }
}

const trim = ({ admin }: SimulatedCluster, topic: string) =>
  admin.deleteRecords([{ topic, partition: 0, beforeOffset: -1 }])

/** Follows "Start over" in the guide. */
async function startOver({ west, east }: Flow): Promise<void> {
  const copies = (await east.admin.listTopics()).keys().filter((topic) => !/^(__|mm2-)/.test(topic))
  await east.admin.deleteConsumerGroups(['ledger', 'audit']).outcomes()
  await east.admin.deleteTopics([...copies, OFFSETS])
  await west.admin.deleteTopics([SYNCS])
}

async function readRows(site: SimulatedCluster, topic: string): Promise<Deposit[]> {
  return (await site.read(topic)).map(({ rawKey, rawValue }) => [String(rawKey), Number(String(rawValue))])
}

function listResets({ brokers }: SimulatedCluster): string[][] {
  const inputs = Object.entries({ ledger: 'deposits', audit: 'balances' })
  return inputs.map(([id, input]) =>
    `--bootstrap-server ${brokers} --application-id ${id} --input-topics ${input}`.split(' ')
  )
}

sweepSeeds('a chain continues in the target with the right state', { seeds: 12, simulation: CALM }, (sim) => {
  const run = async (): Promise<void> => {
    const settings = { 'auto.create.topics.enable': 'false' }
    const west = await SimulatedCluster.create(sim, { name: 'west', settings })
    await new Scenario(new Flow(west, await SimulatedCluster.create(sim, { name: 'east', settings }))).run()
  }
  return sim.complete(run())
})
