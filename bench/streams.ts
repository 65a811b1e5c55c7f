// npm run bench -- --part streams [--quick] [--rounds N] [--only REGEXP] [--broker apache] [--built]
//
// Kafka Streams, ours and Java's 4.4.0, in turn against one broker: the same topology, one thread, stores on disk.
// Results go to bench/results/streams.{md,json}. streams-state.ts measures how restoration scales.

import { execFileSync, spawn } from 'node:child_process'
import { hash } from 'node:crypto'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { cpus, tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Kafka, number, string, topic } from '@odradek/client'
import { StreamsBuilder, TopologyTestDriver } from '@odradek/streams'
import { type BrokerKind, serverJavaFlags, startBroker } from '../test/interop/support/brokers.ts'
import { compiledJava } from '../test/interop/support/toolchains.ts'
import { type Figures, median } from './support.ts'

const { values } = parseArgs({
  options: {
    quick: { type: 'boolean', default: false },
    built: { type: 'boolean', default: false },
    rounds: { type: 'string', default: '3' },
    only: { type: 'string', default: '' },
    broker: { type: 'string', default: 'odradek' }
  }
})
const rounds = Number(values.rounds)
const scale = values.quick ? 0.2 : 1
const KEYS = 50_000
/** Records are an hour old, which is within the retention time. */
const begunMs = Date.now() - 3_600_000
const PARTITIONS = 4

const scenarios = [
  { name: 'map', about: 'filter and map from topic to topic', records: 900_000, target: '≥ 1.3×' },
  { name: 'count', about: 'count by key, store on disk, changelog', records: 1_000_000, target: '≥ 1×' },
  { name: 'join', about: 'windowed join, ±2 ms', records: 300_000, target: '≥ 1×' },
  { name: 'wide', about: 'windowed join, ±20 s', records: 300_000, target: '≥ 1×' },
  { name: 'restore', about: 'restore 1 M keys', records: 1_000_000, target: '≥ 1×' },
  { name: 'restore-random', about: 'restore 1 M random keys', records: 1_000_000, target: '≥ 1×' }
].filter(({ name }) => new RegExp(values.only).test(name))
type Scenario = (typeof scenarios)[number]

/**
 * Both runtimes let their heaps grow by default. Each is measured once more with flags for a small process, Node with
 * those of the guide.
 */
const smallHeap = ['--max-semi-space-size=4', '--heap-growing-percent=30']
const smallJavaHeap = ['-XX:+UseSerialGC', '-Xms32m', '-Xmx192m']

const text = { key: string(), value: string() }

/**
 * The application runs on the package as it is installed, like Java on its jars. `--built` takes the last
 * `npm run build`.
 */
function installApplication(): string {
  const root = join(import.meta.dirname, '..')
  if (!values.built) execFileSync(process.execPath, [join(root, 'scripts/build/build.mjs')])
  const folder = join(root, 'tmp/streams-bench')
  rmSync(folder, { recursive: true, force: true })
  cpSync(join(root, 'dist/odradek'), join(folder, 'node_modules/odradek'), { recursive: true })
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
  writeFileSync(
    join(folder, 'main.js'),
    stripTypeScriptTypes(readFileSync(join(import.meta.dirname, 'clients/streams.ts'), 'utf8'))
  )
  return join(folder, 'main.js')
}

async function fill(kafka: Kafka): Promise<void> {
  const names = ['words', 'others', 'out']
  await kafka.admin().createTopics(names.map((name) => ({ name, numPartitions: PARTITIONS, replicationFactor: 1 })))
  const producer = kafka.producer()
  const send = async (name: string, records: number): Promise<void> => {
    for (let sent = 0; sent < records; sent += 10_000)
      await producer.sendBatch(
        topic(name, text),
        Array.from({ length: 10_000 }, (_, at) => {
          const index = sent + at
          return {
            key: `key-${(index * 7919) % KEYS}`,
            value: String(index).padStart(80, 'x'),
            timestamp: begunMs + index
          }
        })
      )
  }
  await send('words', 1_100_000 * scale)
  await send('others', 400_000 * scale)
}

/** The changelog of a store that the application has lost. */
async function fillChangelog(kafka: Kafka, applicationId: string, records: number, isRandom: boolean): Promise<void> {
  const key = (index: number): string => (isRandom ? hash('md5', `${index}`) : `restored-${index}`)
  const name = `${applicationId}-counts-changelog`
  await kafka.admin().createTopics([{ name, numPartitions: PARTITIONS, replicationFactor: 1 }])
  const counts = topic(name, { key: string(), value: number('long') })
  const producer = kafka.producer()
  for (let sent = 0; sent < records; sent += 10_000)
    await producer.sendBatch(
      counts,
      Array.from({ length: 10_000 }, (_, at) => ({ key: key(sent + at), value: at }))
    )
  await producer.close()
}

async function run(command: readonly string[]): Promise<Figures> {
  const started = performance.now()
  const child = spawn(command[0], command.slice(1), { stdio: ['ignore', 'pipe', 'pipe'] })
  let output = ''
  let errors = ''
  let firstMs = 0
  child.stderr.on('data', (data) => (errors += data))
  for await (const data of child.stdout) {
    output += data
    if (firstMs === 0 && output.includes('first')) firstMs = Math.round(performance.now() - started)
  }
  const last = output.trim().split('\n').at(-1) ?? ''
  if (!last.startsWith('{')) throw new Error(`${command.join(' ')}\n${output}${errors}`)
  return { ...(JSON.parse(last) as Figures), firstMs }
}

async function compare(brokers: string, kafka: Kafka, { name, about, records, target }: Scenario) {
  const found: Record<'odradek' | 'Java' | 'small' | 'smallJava', Figures[]> = {
    odradek: [],
    Java: [],
    small: [],
    smallJava: []
  }
  const [program, keyOrder] = name.split('-')
  const classPath = compiledJava('StreamsLoad')
  const programs = {
    odradek: [process.execPath, application],
    small: [process.execPath, ...smallHeap, application],
    Java: ['java', '-Xmx1g', '-cp', classPath, 'StreamsLoad'],
    smallJava: ['java', ...smallJavaHeap, '-cp', classPath, 'StreamsLoad']
  }
  const orders = [
    ['odradek', 'Java', 'small', 'smallJava'],
    ['Java', 'odradek'],
    ['odradek', 'Java']
  ] as const
  for (let round = 0; round < rounds; round++)
    for (const client of orders[round === 0 ? 0 : 2 - (round % 2)]) {
      const applicationId = `${name}-${client}-${round}`
      const stateDir = mkdtempSync(join(tmpdir(), 'odradek-bench-'))
      try {
        if (program === 'restore') await fillChangelog(kafka, applicationId, records * scale, keyOrder === 'random')
        const figures = await run([
          ...programs[client],
          program,
          brokers,
          String(records * scale),
          applicationId,
          stateDir
        ])
        found[client].push(figures)
        console.error(`${about} · ${client} · ${JSON.stringify(figures)}`)
      } finally {
        rmSync(stateDir, { recursive: true, force: true })
      }
    }
  const medians = (all: readonly Figures[]): Figures =>
    Object.fromEntries(Object.keys(all[0]).map((figure) => [figure, median(all.map((one) => one[figure]))]))
  return {
    about,
    target,
    odradek: medians(found.odradek),
    Java: medians(found.Java),
    small: found.small[0],
    smallJava: found.smallJava[0]
  }
}

/** Records a second through a filter, in the test driver. */
function driveFilter(): number {
  const builder = new StreamsBuilder()
  builder
    .stream(topic('in', text))
    .filter((_, value) => value !== 'no')
    .to(topic('out', text))
  using driver = new TopologyTestDriver(builder.build())
  const input = driver.createInputTopic(topic('in', text))
  const output = driver.createOutputTopic('out')
  const round = (records: number): number => {
    const start = performance.now()
    for (let at = 0; at < records; at++) input.pipeInput('key', 'value')
    const perSecond = records / ((performance.now() - start) / 1000)
    output.readRecordsToList()
    return perSecond
  }
  round(100_000)
  return Math.round(median([1, 2, 3, 4, 5].map(() => round(200_000))))
}

const application = installApplication()
await using broker = await startBroker({ kind: values.broker as BrokerKind, javaFlags: serverJavaFlags })
await using kafka = new Kafka({ brokers: broker.bootstrapServers })
if (scenarios.length > 0) await fill(kafka)
console.error('The topics are filled')
const rows: Awaited<ReturnType<typeof compare>>[] = []
for (const scenario of scenarios) rows.push(await compare(broker.bootstrapServers, kafka, scenario))
const driver = driveFilter()

const figures = ['recordsPerSecond', 'recordsPerCpuSecond', 'megabytes', 'firstMs'] as const
const cell = (row: (typeof rows)[number], figure: (typeof figures)[number]): string =>
  `${row.odradek[figure]} / ${row.Java[figure]} = ${(row.odradek[figure] / row.Java[figure]).toFixed(2)}×`
const date = new Date().toISOString().slice(0, 10)
const markdown = [
  `# Kafka Streams, ${date}`,
  '',
  `${cpus().length} cores (${cpus()[0].model.trim()}), Node ${process.versions.node}, broker: ${values.broker}; ${rounds} interleaved rounds, medians${values.quick ? '; QUICK run, not for claims' : ''}.`,
  'Each cell: Odradek / Java = ratio. Memory (MB) is wanted ≤ 0.4×, the time from the shell to the first record (ms) ≤ 0.3×.',
  '',
  '| scenario | records a second | of CPU time | memory | first record | target |',
  '|---|---|---|---|---|---|',
  ...rows.map((row) => `| ${row.about} | ${figures.map((figure) => cell(row, figure)).join(' | ')} | ${row.target} |`),
  '',
  `With \`${smallHeap.join(' ')}\` and \`${smallJavaHeap.join(' ')}\`, one run:`,
  '',
  '| scenario | records a second | of CPU time | memory | first record |',
  '|---|---|---|---|---|',
  ...rows.map(
    (row) =>
      `| ${row.about} | ${figures.map((figure) => cell({ ...row, odradek: row.small, Java: row.smallJava }, figure)).join(' | ')} |`
  ),
  '',
  `TopologyTestDriver, through a filter: ${driver} records a second (wanted: 500 000).`,
  ''
].join('\n')
if (!values.quick && values.only === '') {
  const folder = join(import.meta.dirname, 'results')
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'streams.md'), markdown)
  writeFileSync(
    join(folder, 'streams.json'),
    `${JSON.stringify({ rounds, broker: values.broker, rows, driver }, null, 1)}\n`
  )
}
console.log(markdown)
