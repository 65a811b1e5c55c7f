// A company's loads on a thousand topics, beside a warm Apache Kafka. The loads are in test/support/go/company.
import { execFile, execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { cpus, tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs, promisify } from 'node:util'
import { Kafka } from '../packages/libraries/client/src/index.ts'
import { type BrokerOptions, serverJavaFlags } from '../test/support/brokers.ts'
import { issue } from '../test/support/secured.ts'
import { builtGo, kafka44ClassPath } from '../test/support/toolchains.ts'
import { show } from './report.ts'
import { cpuSeconds, median, residentMegabytes } from './support.ts'
import { isSteady } from './warm/steady.ts'
import { startCluster, startSingle, type Target } from './warm/target.ts'

/** In the order of a round. */
const LOADS = {
  topics: 'creating the topics',
  'wide-produce': 'writing to all new partitions',
  'wide-consume': 'reading all partitions from their start',
  'wide-tail': 'following all topics, of which one is busy',
  metadata: 'metadata of all topics',
  exporter: 'end offsets of all partitions',
  commits: 'commits of 1,000 groups',
  transactions: 'transactions of 32 producers',
  'fan-out': '100 consumers of one topic',
  'short-lived': 'a new client for each record',
  zstd: 'small batches with zstd',
  gzip: 'small batches with gzip',
  queue: 'a share group of 8 workers',
  compaction: 'writing and compacting a million keys',
  idle: 'five idle seconds',
  delete: 'deleting the topics, and five idle seconds'
} as const
type Load = keyof typeof LOADS

/** The other loads need these. */
const ALWAYS: readonly Load[] = ['topics', 'wide-produce', 'delete']
/** These change nothing, so they can be repeated on the same topics. */
const READ_ONLY: readonly Load[] = ['wide-consume', 'metadata', 'exporter']
const ACL_COUNT = 2000

const USAGE = `Usage: npm run bench -- --part company [options]

Measures the built package, or the one in ODRADEK_PACKAGE. It needs an idle Linux machine, Java 25, Maven and Go.

  --only REGEXP   the loads whose name matches, and ${ALWAYS.join(', ')}
  --rounds N      the measured rounds (default 3)
  --warm N        the rounds before them (default 2)
  --level LOAD    measures only this load (${READ_ONLY.join(', ')}), on one set of topics,
                  once its CPU cost is level on all brokers; --warm is then the maximum (default 20)
  --pause N       the idle seconds before each measured round (default 0)
  --old FOLDER    also measures this build of Odradek
  --topics N      the number of topics, each with 3 partitions (default 1000)
  --secured       three nodes with three replicas, TLS and ${ACL_COUNT} ACLs
  --alone         without Apache Kafka

Loads: ${Object.keys(LOADS).join(', ')}`

const { values: options } = parseArgs({
  options: {
    help: { type: 'boolean', short: 'h' },
    only: { type: 'string', default: '' },
    rounds: { type: 'string', default: '3' },
    warm: { type: 'string' },
    level: { type: 'string' },
    pause: { type: 'string', default: '0' },
    old: { type: 'string' },
    topics: { type: 'string', default: '1000' },
    secured: { type: 'boolean', default: false },
    alone: { type: 'boolean', default: false }
  }
})
const repeated = READ_ONLY.find((load) => load === options.level)
const warm = options.warm ?? (repeated === undefined ? 2 : 20)
const [rounds, warmRoundsMax, topics, pauseSeconds] = [options.rounds, warm, options.topics, options.pause].map(Number)
const areNumbersValid = [rounds - 1, warmRoundsMax, topics - 2, pauseSeconds].every(
  (value) => Number.isInteger(value) && value >= 0
)
if (options.help || !areNumbersValid || repeated !== options.level) {
  console.log(USAGE)
  process.exit(options.help ? 0 : 2)
}

interface Sample {
  readonly seconds: number
  readonly cpuSeconds: number
  readonly longestWaitMs: number
  readonly residentMegabytes: number
}

using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-company-'))
const certificate = issue(folder.path, 'broker', { names: 'DNS:localhost' })
const caFile = join(folder.path, 'ca.pem')
writeFileSync(caFile, certificate.cert)

async function start(broker: BrokerOptions): Promise<Target> {
  // The cleaner's pause would be most of the compaction's time.
  const overrides = { 'log.cleaner.backoff.ms': '1000', 'log.initial.task.delay.ms': '100' }
  if (!options.secured) return startSingle({ ...broker, overrides }, certificate.store)

  const secured = {
    'listener.security.protocol.map': 'CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SSL',
    // Until its ACLs are loaded, Apache Kafka lets only super users vote.
    'super.users': 'User:node',
    'sasl.mechanism.controller.protocol': 'PLAIN',
    'listener.name.controller.sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.controller.plain.sasl.jaas.config':
      'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="n" user_node="n";',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': certificate.store,
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': caFile,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true'
  }
  await using starting = new AsyncDisposableStack()
  const target = starting.use(await startCluster({ ...broker, overrides: { ...overrides, ...secured } }))
  await createAcls(target)
  starting.move()
  return target
}

/** Each of 40 teams' topics gets rules for 49 other users and for that of the loads, who is no super user. */
async function createAcls({ bootstrapServers }: Target): Promise<void> {
  await using kafka = new Kafka({ brokers: bootstrapServers, tls: { ca: certificate.cert } })
  const common = { resourceType: 'TOPIC', patternType: 'PREFIXED', host: '*', permission: 'ALLOW' } as const
  const acls = Array.from({ length: ACL_COUNT }, (_, index) => ({
    ...common,
    resourceName: `team${index % 40}.`,
    principal: index < 40 ? 'User:ANONYMOUS' : `User:service-${index}`,
    operation: index < 40 ? ('ALL' as const) : ('READ' as const)
  }))
  await kafka.admin().createAcls(acls)
}

async function measure({ bootstrapServers, nodes }: Target, load: Load, round: number): Promise<Sample> {
  const total = (read: (pid: number) => number) => nodes.reduce((sum, { pid }) => sum + read(pid), 0)
  const env = { ...process.env, COMPANY_TOPICS: String(topics), COMPANY_CA: options.secured ? caFile : '' }
  const program = builtGo('company')

  const cpuBefore = total(cpuSeconds)
  const { stdout } = await promisify(execFile)(program, [bootstrapServers, load, `round${round}`], { env })
  const [seconds, longestWaitMs] = stdout.split(' ').map(Number)
  return {
    seconds,
    longestWaitMs,
    cpuSeconds: total(cpuSeconds) - cpuBefore,
    residentMegabytes: total(residentMegabytes)
  }
}

/** The median of each broker, with Odradek's ratio to each of the others. */
function toCell(figure: keyof Sample, samples: readonly (readonly Sample[])[]): string {
  const [own, ...others] = samples.map((ofBroker) => median(ofBroker.map((sample) => sample[figure])))
  return [show(own), ...others.map((other) => `${show(other)} (${(own / other).toFixed(2)}×)`)].join(' / ')
}

if (process.env.ODRADEK_PACKAGE === undefined) {
  execFileSync(process.execPath, [join(import.meta.dirname, '../scripts/build/build.mjs')])
}
const builtPackage = resolve(process.env.ODRADEK_PACKAGE ?? join(import.meta.dirname, '../dist/odradek'))
const only = new RegExp(options.only)
const loads = (Object.keys(LOADS) as Load[]).filter((load) => ALWAYS.includes(load) || only.test(load))

const builds = new Map<string, BrokerOptions>([['Odradek', { kind: 'odradek', builtPackage }]])
if (options.old !== undefined) builds.set('old build', { kind: 'odradek', builtPackage: resolve(options.old) })
if (!options.alone) {
  builds.set('Apache Kafka 4.4', { kind: 'apache', classPath: kafka44ClassPath(), javaFlags: serverJavaFlags })
}
const names = [...builds.keys()]

await using running = new AsyncDisposableStack()
const targets: Target[] = []
for (const build of builds.values()) {
  const target = running.use(await start(build))
  targets.push(target)
  if (repeated === undefined) continue
  await measure(target, 'topics', 0)
  await measure(target, 'wide-produce', 0)
}

const samples = new Map((repeated ? [repeated] : loads).map((load) => [load, targets.map((): Sample[] => [])]))

async function runRound(round: number): Promise<void> {
  // The brokers alternate after each load, because the machine's speed can change within a round.
  for (const [load, ofTargets] of samples) {
    // A broker inherits the state of the machine's memory from the one before it, so the order changes.
    for (const target of round % 2 === 0 ? targets : targets.toReversed()) {
      const index = targets.indexOf(target)
      const sample = await measure(target, load, repeated === undefined ? round : 0)
      ofTargets[index].push(sample)
      console.error(`round ${round + 1}, ${names[index]}, ${load}: ${Object.values(sample).map(show).join(' ')}`)
    }
  }
}

function isLevel(): boolean {
  const ofTargets = repeated && samples.get(repeated)
  return ofTargets?.every((all) => isSteady(all.map((sample) => sample.cpuSeconds))) ?? false
}

let warmRounds = 0
while (warmRounds < warmRoundsMax && !isLevel()) await runRound(warmRounds++)
const verdict = repeated === undefined ? '' : ` The CPU cost ${isLevel() ? 'levelled' : '**did not level**'}.`
for (let round = 0; round < rounds; round++) {
  await sleep(pauseSeconds * 1000)
  await runRound(warmRounds + round)
}

const figures = ['seconds', 'cpuSeconds', 'longestWaitMs', 'residentMegabytes'] as const
const rows = Array.from(samples, ([load, ofTargets]) => [
  LOADS[load],
  ...figures.map((each) =>
    toCell(
      each,
      ofTargets.map((all) => all.slice(warmRounds))
    )
  )
])
const report = `# ${topics} topics, ${names.join(' / ')}

${options.secured ? 'Three secured nodes' : 'One node'} on ${cpus().length} cores with the clients, Node ${process.versions.node}. Medians of ${rounds} rounds in turn, after ${warmRounds} for warming.${verdict}

| load | seconds | broker's CPU seconds | another producer's longest wait, ms | resident MB |
|---|---|---|---|---|
${rows.map((cells) => `| ${cells.join(' | ')} |`).join('\n')}
`
mkdirSync(join(import.meta.dirname, 'results'), { recursive: true })
writeFileSync(join(import.meta.dirname, 'results/company.md'), report)
console.log(report)
