// The rows of brokers that do not wait for the disk. They are warmed up, and then take the same loads in turn.
import { join } from 'node:path'
import { type BrokerOptions, serverJavaFlags } from '../../test/support/brokers.ts'
import { builtGo, kafka44ClassPath, repositoryRoot, run } from '../../test/support/toolchains.ts'
import { alternate, type Plan, type Row } from '../rounds.ts'
import { createReadyTopic, sum } from '../support.ts'
import type { Line } from '../tables.ts'
import { apacheVersions, programVersion } from '../versions.ts'
import { BYTE_LOADS, type Load, REPLICATED_LOADS, REQUEST_LOADS, scaled } from './load-list.ts'
import { brokerPass } from './loads.ts'
import { installNisshi, startNisshi } from './nisshi.ts'
import { isSteady } from './steady.ts'
import { startCluster, startCores, startSingle, type Target } from './target.ts'
import { BYSTANDER_TOPIC, javaLoadClassPath, Tools } from './tools.ts'

export const APACHE = 'Apache Kafka'
const WARM_PASSES = 3
/** Longer than the 2 s after which an idle broker collects its garbage. */
const PAUSE_MS = 3000
/** The share of a row's time limit that Apache Kafka may take to warm up. */
const APACHE_WARM_SHARE = 0.5
const overrides = { 'log.segment.delete.delay.ms': '50', 'log.initial.task.delay.ms': '100' }

export const apacheOptions = (): BrokerOptions => ({
  kind: 'apache',
  classPath: kafka44ClassPath(),
  javaFlags: serverJavaFlags
})

async function startTargets(
  plan: Plan,
  stack: AsyncDisposableStack,
  start: (options: BrokerOptions) => Promise<Target>
) {
  const targets = new Map<string, Target>()
  for (const { name, package: builtPackage } of plan.builds) {
    targets.set(name, stack.use(await start({ kind: 'odradek', builtPackage, overrides })))
  }
  return targets.set(APACHE, stack.use(await start({ ...apacheOptions(), overrides })))
}

function createPasses(plan: Plan, tools: Tools, targets: ReadonlyMap<string, Target>, loads: readonly Load[]) {
  const sizeLoads = ({ loadShare = 1 }: Target) => loads.map((load) => scaled(load, plan.scale * loadShare))
  return new Map([...targets].map(([name, target]) => [name, () => brokerPass(tools, target, sizeLoads(target))]))
}

/** Apache Kafka warms up until its CPU cost is level. Resolves to a note for the page if its time ran out before. */
async function warmUp(plan: Plan, passes: ReturnType<typeof createPasses>): Promise<string | undefined> {
  let note: string | undefined
  for (const [name, pass] of passes) {
    const costs: number[] = []
    const deadlineMs = performance.now() + 1000 * plan.secondsMax * APACHE_WARM_SHARE * plan.scale
    const isWarm = () => (name === APACHE ? isSteady(costs) : costs.length >= WARM_PASSES)
    while (!isWarm() && performance.now() < deadlineMs) {
      costs.push(sum((await pass()).map(([table, , value]) => (table.endsWith('-cpu') ? Number(value) : 0))))
    }
    if (name === APACHE && !isWarm())
      note = `${name}'s CPU cost was not yet level after its warm-up, which favours Odradek.`
  }
  return note
}

async function measureWarm(plan: Plan, passes: ReturnType<typeof createPasses>): Promise<Line[]> {
  const note = await warmUp(plan, passes)
  return (await alternate(plan, passes, { rounds: 7 })).map((line) => ({ ...line, note }))
}

export const requestsRow: Row = {
  seconds: 170,
  hasNamespace: true,
  install: () => [...apacheVersions(), programVersion('Nisshi', installNisshi())],
  async measure(plan, stack) {
    const tools = stack.use(new Tools())
    const targets = await startTargets(plan, stack, (options) => startSingle(options, tools.keyStore))
    for (const [index, { name, package: builtPackage }] of plan.builds.entries()) {
      // In the benchmark's namespace, the ports that follow this one are free.
      const options = { builtPackage, overrides, port: 9092 + 100 * index }
      targets.set(`${name}, \`--cores 2\``, stack.use(await startCores(options, 2)))
    }
    targets.set('Nisshi', stack.use(await startNisshi()))
    const note = await warmUp(plan, createPasses(plan, tools, targets, REQUEST_LOADS))

    // Each load has its own rounds, so that it follows a pause, and an equal share of the remaining time.
    const lines: Line[] = []
    for (const [index, load] of REQUEST_LOADS.entries()) {
      const secondsMax = process.uptime() + (plan.secondsMax - process.uptime()) / (REQUEST_LOADS.length - index)
      const passes = createPasses(plan, tools, targets, [load])
      lines.push(...(await alternate({ ...plan, secondsMax }, passes, { rounds: 9, pauseMs: PAUSE_MS })))
    }
    return lines.map((line) => ({ ...line, note }))
  }
}

function installClients(): string[] {
  javaLoadClassPath()
  builtGo('rdbench')
  const args = ['list', '-m', '-f', '{{.Version}}', 'github.com/confluentinc/confluent-kafka-go/v2']
  const version = run('go', args, { cwd: join(repositoryRoot, 'test/support/go') }).trim()
  return [...apacheVersions(), `the librdkafka of confluent-kafka-go ${version.slice(1)}`]
}

export const bytesRow: Row = {
  seconds: 140,
  hasNamespace: true,
  install: installClients,
  async measure(plan, stack) {
    const tools = stack.use(new Tools())
    const targets = await startTargets(plan, stack, (options) => startSingle(options, tools.keyStore))
    for (const target of targets.values()) await createReadyTopic(target, BYSTANDER_TOPIC, 1)
    const passes = createPasses(plan, tools, targets, BYTE_LOADS)
    return await measureWarm(plan, passes)
  }
}

export const replicasRow: Row = {
  seconds: 150,
  hasNamespace: true,
  install: installClients,
  async measure(plan, stack) {
    const tools = stack.use(new Tools())
    const passes = createPasses(plan, tools, await startTargets(plan, stack, startCluster), REPLICATED_LOADS)
    return await measureWarm(plan, passes)
  }
}
