// Warms Apache Kafka and Odradek, and then gives them and the floor the same loads in turn.
import { type BrokerOptions, serverJavaFlags } from '../../test/support/brokers.ts'
import { kafka44ClassPath } from '../../test/support/toolchains.ts'
import { show } from '../report.ts'
import { createReadyTopic } from '../support.ts'
import { floorPass } from './floor.ts'
import { brokerPass } from './loads.ts'
import { linesOf, type Party, table } from './report.ts'
import type { Load } from './rows.ts'
import { type Pass, sum } from './sample.ts'
import { isSteady } from './steady.ts'
import { startCluster, startCores, startSingle } from './target.ts'
import { BYSTANDER_TOPIC, Tools } from './tools.ts'

interface Plan {
  readonly rounds: number
  readonly warmSeconds: number
  readonly builtPackage: string
}

const OWN_WARM_PASSES = 3
const overrides = { 'log.segment.delete.delay.ms': '50', 'log.initial.task.delay.ms': '100' }
const cost = (pass: Pass): number => sum([...pass.values()].map(({ cpuSeconds }) => cpuSeconds))

/** Either all loads are replicated, or none. */
async function startParties(running: AsyncDisposableStack, loads: readonly Load[], builtPackage: string) {
  const tools = running.use(new Tools())
  const own: BrokerOptions = { kind: 'odradek', builtPackage, overrides }
  const apache: BrokerOptions = { kind: 'apache', classPath: kafka44ClassPath(), javaFlags: serverJavaFlags, overrides }
  const parties = new Map<Party, () => Promise<Pass>>()
  for (const options of [apache, own]) {
    const target = running.use(
      await (loads[0].isReplicated ? startCluster(options) : startSingle(options, tools.keyStore))
    )
    await createReadyTopic(target, BYSTANDER_TOPIC, 1)
    parties.set(options === own ? 'Odradek' : 'Apache Kafka', () => brokerPass(tools, target, loads))
  }
  const requests = loads.filter(({ kind }) => kind === 'requests')
  if (requests.length > 0) {
    const target = running.use(await startCores(own, 2))
    parties.set('two cores', () => brokerPass(tools, target, requests))
    parties.set('two floors', () => floorPass(tools, requests, 2))
  }
  return parties.set('floor', () => floorPass(tools, loads))
}

/** Returns the report. */
export async function compare(loads: readonly Load[], plan: Plan): Promise<string> {
  await using running = new AsyncDisposableStack()
  const parties = [...(await startParties(running, loads, plan.builtPackage))]
  const warmUps = new Map<Party, number[]>()
  for (const [party, pass] of parties.filter(([name]) => !name.includes('floor'))) {
    const costs: number[] = []
    const deadline = performance.now() + plan.warmSeconds * 1000
    const isWarm = () => (party === 'Apache Kafka' ? isSteady(costs) : costs.length >= OWN_WARM_PASSES)
    while (!isWarm() && performance.now() < deadline) costs.push(cost(await pass()))
    warmUps.set(party, costs)
    console.error(`${Math.round(process.uptime())} s: ${party} has had ${costs.length} passes to warm up`)
  }
  const rounds = new Map<Party, Pass[]>(parties.map(([party]) => [party, []]))
  for (let round = 0; round < plan.rounds; round++) {
    // A broker inherits the state of the machine's memory from the one before it, so the order changes.
    for (const [party, pass] of round % 2 === 0 ? parties : parties.toReversed()) rounds.get(party)?.push(await pass())
    console.error(`${Math.round(process.uptime())} s: round ${round + 1} of ${plan.rounds}`)
  }
  const notes = [...warmUps].map(([party, costs]) => {
    const verdict = party !== 'Apache Kafka' ? '' : isSteady(costs) ? ' (steady)' : ' (**not steady**)'
    return `- ${party}: ${costs.map(show).join(', ')} to warm up${verdict}; then ${rounds.get(party)?.map(cost).map(show).join(', ')}.\n`
  })
  const lines = loads.flatMap((load) => linesOf(load, rounds))
  return `${table(lines, 'Apache Kafka')}\nCPU seconds of each pass over the loads:\n\n${notes.join('')}`
}
