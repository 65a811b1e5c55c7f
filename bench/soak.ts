// Three nodes whose topics, groups, producers, transactions and connections come and go, with short times of expiry.
// It fails unless memory, files, timers, metrics and the internal topics level off. All of them are proportional to the
// visits of the last few minutes, so visits start on a fixed schedule, regardless of the machine's load.
import { mkdtempDisposableSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { eventually } from '@odradek/testkit'
import type { BrokerProcess } from '../test/support/brokers.ts'
import { ProcessCluster } from '../test/support/cluster.ts'
import { show } from './report.ts'
import type { ProcessSample } from './soak/sampler.ts'
import { LASTING_TOPIC, visit } from './soak/visit.ts'
import { createReadyTopic, median } from './support.ts'

const USAGE = 'Usage: npm run bench -- soak [--minutes 60] [--interval-ms 500]. It needs Linux, and 15 minutes or more.'
const SAMPLES = 30
/** The last third of the run may exceed the second by this share. */
const GROWTH_MAX = 0.1
/** The two thirds are comparable only if their numbers of visits differ by at most this share. */
const PACE_ERROR_MAX = 0.03
const MINUTE = '60000'

const EXPIRY = {
  'offsets.retention.minutes': '1',
  'offsets.retention.check.interval.ms': '10000',
  'transactional.id.expiration.ms': MINUTE,
  'transaction.remove.expired.transaction.cleanup.interval.ms': '10000',
  'producer.id.expiration.ms': MINUTE,
  'producer.id.expiration.check.interval.ms': '10000',
  'share.coordinator.state.topic.prune.interval.ms': '10000',
  'log.retention.ms': MINUTE,
  'log.retention.check.interval.ms': '10000',
  'log.roll.ms': MINUTE,
  'log.segment.delete.delay.ms': '1000',
  'log.cleaner.delete.retention.ms': MINUTE,
  'log.cleaner.min.cleanable.ratio': '0.1',
  'metadata.log.max.snapshot.interval.ms': MINUTE,
  'metadata.log.segment.ms': MINUTE,
  'metadata.max.retention.ms': MINUTE
}
const INTERNAL_TOPICS = ['__consumer_offsets', '__transaction_state', '__share_group_state', '__cluster_metadata']

const { values } = parseArgs({
  options: { minutes: { type: 'string', default: '60' }, 'interval-ms': { type: 'string', default: '500' } }
})
const [minutes, intervalMs] = [values.minutes, values['interval-ms']].map(Number)
if (!(minutes > 0 && intervalMs > 0)) {
  console.error(USAGE)
  process.exit(2)
}

using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-soak-'))

const sum = (figures: readonly number[]): number => figures.reduce((total, figure) => total + figure, 0)

async function sampleNode(node: BrokerProcess): Promise<Record<string, number>> {
  const file = join(folder.path, `${node.pid}.json`)
  rmSync(file, { force: true })
  process.kill(node.pid, 'SIGUSR2')
  const sample: ProcessSample = await eventually(async () => JSON.parse(readFileSync(file, 'utf8')), 60_000)

  const [url] = /http:\S+\/metrics/.exec(node.output()) ?? ['']
  const lines = (await (await fetch(url)).text()).split('\n')

  return {
    'live heap, MB': sample.heapBytes / 1e6,
    'buffers, MB': sample.bufferBytes / 1e6,
    'open files': sample.openFiles,
    timers: sample.timers,
    'series of metrics': lines.filter((line) => /^\w/.test(line)).length
  }
}

function topicBytes(dataDir: string, topic: string): number {
  const logs = readdirSync(dataDir).filter((name) => name.startsWith(`${topic}-`))
  const files = logs.flatMap((log) => readdirSync(join(dataDir, log)).map((name) => join(dataDir, log, name)))
  return sum(files.map((file) => statSync(file, { throwIfNoEntry: false })?.size ?? 0))
}

const env = {
  SOAK_FOLDER: folder.path,
  NODE_OPTIONS: `--disable-warning=ExperimentalWarning --import ${import.meta.resolve('./soak/sampler.ts')}`
}
const settings = { ...EXPIRY, 'odradek.metrics.listener': '127.0.0.1:0' }
await using cluster = await ProcessCluster.start([{}, {}, {}], settings, { env })
await createReadyTopic(cluster, LASTING_TOPIC, 3)

// The figures are sums over the nodes, taken between two visits.
const series = new Map<string, number[]>()
const addFigure = (name: string, figure: number) => series.set(name, [...(series.get(name) ?? []), figure])
const nodes = cluster.ids.map((id) => cluster.node(id))
const beganMs = performance.now()
let visits = 0
const visitsByThird = [0, 0, 0]
for (let sample = 1; sample <= SAMPLES; sample++) {
  // The internal topics grow and shrink each minute. One size for each sample would always meet the same phase.
  const sizes: number[][] = []
  do {
    await visit(cluster.bootstrapServers, visits++)
    await sleep(Math.max(0, beganMs + visits * intervalMs - performance.now()))
    sizes.push(INTERNAL_TOPICS.map((topic) => sum(nodes.map(({ dataDir }) => topicBytes(dataDir, topic)))))
  } while (performance.now() - beganMs < (minutes * 60_000 * sample) / SAMPLES)
  visitsByThird[Math.ceil((3 * sample) / SAMPLES) - 1] += sizes.length

  const ofNodes = await Promise.all(nodes.map(sampleNode))
  for (const name of Object.keys(ofNodes[0])) addFigure(name, sum(ofNodes.map((figures) => figures[name])))
  for (const [index, topic] of INTERNAL_TOPICS.entries())
    addFigure(`${topic}, kB`, sum(sizes.map((bytes) => bytes[index])) / sizes.length / 1e3)
  console.error(`${visits} visits: ${Array.from(series.values(), (figures) => show(figures[sample - 1])).join(' ')}`)
}

console.log(`${visits} visits in ${minutes} minutes. Medians of each third of the run, for three nodes together.\n`)
console.log('| figure | first | second | last | |\n|---|---|---|---|---|')
const isSteady = Math.abs(visitsByThird[2] / visitsByThird[1] - 1) <= PACE_ERROR_MAX
console.log(`| visits | ${visitsByThird.join(' | ')} | ${isSteady ? 'steady' : '**uneven**'} |`)
for (const [name, figures] of series) {
  const thirds = [0, 1, 2].map((third) => median(figures.slice((third * SAMPLES) / 3, ((third + 1) * SAMPLES) / 3)))
  const isLevel = thirds[2] <= thirds[1] * (1 + GROWTH_MAX)
  console.log(`| ${name} | ${thirds.map(show).join(' | ')} | ${isLevel ? 'level' : '**grows**'} |`)
  if (!isLevel) process.exitCode = 1
}
if (!isSteady) {
  console.log('\nThe run is inconclusive, because the machine did not keep the schedule. Raise --interval-ms.')
  process.exitCode = 1
}
