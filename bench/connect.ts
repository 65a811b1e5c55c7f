// npm run bench -- --part connect [--quick] [--rounds N] [--only source|sink|mirror] [--built]
//
// Connect and MirrorMaker, ours and Java's 4.3.1, in turn with the same properties against Odradek's brokers. Rates and
// CPU time count from the first delivered record to the last, in a new process; memory is resident at the last. Results
// go to bench/results/connect.{md,json}.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempDisposableSync, statSync, writeFileSync } from 'node:fs'
import { cpus, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Kafka } from '@odradek/client'
import { type BrokerKind, freePort, startBroker } from '../test/interop/support/brokers.ts'
import { connectClassPath, repositoryRoot } from '../test/interop/support/toolchains.ts'
import { cpuSeconds, createReadyTopic, type Figures, median, residentMegabytes, WORKER_JAVA_FLAGS } from './support.ts'

const { values } = parseArgs({
  options: {
    quick: { type: 'boolean', default: false },
    rounds: { type: 'string', default: '3' },
    built: { type: 'boolean', default: false },
    only: { type: 'string', default: '' }
  }
})
const rounds = Number(values.rounds)
const LINES = values.quick ? 50_000 : 1_000_000
const LINE = 'x'.repeat(99)
const COPIES = values.quick ? 20_000 : 300_000
const COPY = 'x'.repeat(1000)
const PARTITIONS = 4
const RUN_MS_MAX = 600_000
const MAIN_CLASSES = {
  'connect-standalone': 'org.apache.kafka.connect.cli.ConnectStandalone',
  'connect-mirror-maker': 'org.apache.kafka.connect.mirror.MirrorMaker'
}

type Properties = Record<string, string | number | boolean>

interface Load {
  readonly command: keyof typeof MAIN_CLASSES
  readonly files: readonly Properties[]
  readonly records: number
  readonly recordBytes: number
  delivered(): Promise<number> | number
}

// The workers are those of the package, like Java's from its jars. `--built` takes the last `npm run build`.
if (!values.built) execFileSync(process.execPath, [join(repositoryRoot, 'scripts/build/build.mjs')])
using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-bench-'))
await using broker = await startBroker({ kind: 'odradek' })
await using kafka = new Kafka({ brokers: broker.bootstrapServers })

function save(properties: Properties, index: number): string {
  const file = join(folder.path, `${index}.properties`)
  const lines = Object.entries(properties).map(([name, value]) => `${name}=${value}\n`)
  writeFileSync(file, lines.join(''))
  return file
}

async function measure(kind: BrokerKind, { command, files, records, recordBytes, delivered }: Load): Promise<Figures> {
  const [program, ...args] =
    kind === 'apache'
      ? ['java', ...WORKER_JAVA_FLAGS, '-cp', connectClassPath(), MAIN_CLASSES[command]]
      : [process.execPath, join(repositoryRoot, `dist/odradek/lib/bin/${command}.mjs`)]
  const startMs = performance.now()
  const child = spawn(program, [...args, ...files.map(save)], { stdio: ['ignore', 'pipe', 'pipe'] })
  const exited = once(child, 'exit')
  const pid = child.pid as number
  let output = ''
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (data) => (output = (output + data).slice(-4000)))
  const reach = async (wanted: number) => {
    while (child.exitCode === null && performance.now() - startMs < RUN_MS_MAX) {
      const count = await delivered()
      if (count >= wanted) return { count, seconds: (performance.now() - startMs) / 1000, cpu: cpuSeconds(pid) }
      await sleep(20)
    }
    throw new Error(`${command} (${kind}) did not deliver ${wanted} records:\n${output}`)
  }
  try {
    const first = await reach(1)
    const last = await reach(records)
    const count = last.count - first.count
    return {
      'records a second': count / (last.seconds - first.seconds),
      'CPU seconds per GB': (last.cpu - first.cpu) / ((count * recordBytes) / 1e9),
      'seconds to the first record': first.seconds,
      'resident MB': residentMegabytes(pid)
    }
  } finally {
    child.kill('SIGKILL')
    await exited
  }
}

function counterOf(client: Kafka, topic: string, partitions: number): () => Promise<number> {
  const consumer = client.consumer()
  const topicPartitions = Array.from({ length: partitions }, (_, partition) => ({ topic, partition }))
  return async () => [...(await consumer.endOffsets(topicPartitions)).values()].reduce((sum, end) => sum + end, 0)
}

async function fill(
  topic: string,
  { partitions, records, value }: { partitions: number; records: number; value: string }
): Promise<void> {
  await createReadyTopic(broker, topic, partitions)
  const producer = kafka.producer()
  const batch = Array.from({ length: 10_000 }, (_, at) => ({ value, partition: at % partitions }))
  for (let sent = 0; sent < records; sent += batch.length) await producer.sendBatch(topic, batch)
  await producer.close()
}

async function runWorker(kind: BrokerKind, connector: Properties, delivered: Load['delivered']): Promise<Figures> {
  const worker = {
    'bootstrap.servers': broker.bootstrapServers,
    listeners: `http://127.0.0.1:${await freePort()}`,
    'key.converter': 'org.apache.kafka.connect.storage.StringConverter',
    'value.converter': 'org.apache.kafka.connect.storage.StringConverter',
    'offset.storage.file.filename': join(folder.path, `${connector.name}.offsets`),
    // Java's default scans the class path for seconds.
    'plugin.discovery': 'service_load'
  }
  return await measure(kind, {
    command: 'connect-standalone',
    files: [worker, connector],
    records: LINES,
    recordBytes: LINE.length + 1,
    delivered
  })
}

async function runSource(kind: BrokerKind, name: string): Promise<Figures> {
  await createReadyTopic(broker, name, 1)
  const connector = { name, 'connector.class': 'FileStreamSource', file: join(folder.path, 'lines'), topic: name }
  return await runWorker(kind, connector, counterOf(kafka, name, 1))
}

function runSink(kind: BrokerKind, name: string): Promise<Figures> {
  const file = join(folder.path, 'copy')
  writeFileSync(file, '')
  return runWorker(
    kind,
    { name, 'connector.class': 'FileStreamSink', file, topics: 'lines' },
    () => statSync(file).size / (LINE.length + 1)
  )
}

async function runMirror(kind: BrokerKind): Promise<Figures> {
  await using target = await startBroker({ kind: 'odradek' })
  await using client = new Kafka({ brokers: target.bootstrapServers })
  await createReadyTopic(target, 'west.orders', PARTITIONS)
  const topics = [
    'checkpoints.topic',
    'heartbeats.topic',
    'offset-syncs.topic',
    'offset.storage',
    'status.storage',
    'config.storage'
  ]
  const properties = {
    clusters: 'west,east',
    'west.bootstrap.servers': broker.bootstrapServers,
    'east.bootstrap.servers': target.bootstrapServers,
    'east.plugin.discovery': 'service_load',
    'west->east.enabled': true,
    'west->east.topics': 'orders',
    'emit.heartbeats.enabled': false,
    'replication.factor': 1,
    ...Object.fromEntries(topics.map((name) => [`${name}.replication.factor`, 1]))
  }
  const delivered = counterOf(client, 'west.orders', PARTITIONS)
  return await measure(kind, {
    command: 'connect-mirror-maker',
    files: [properties],
    records: COPIES,
    recordBytes: COPY.length,
    delivered
  })
}

const workerTargets: Properties = {
  'records a second': '≥ 1.5×',
  'seconds to the first record': '≤ 0.2×',
  'resident MB': '≤ 0.25×'
}
const mirrorTargets: Properties = { 'records a second': '≥ 1.3×', 'CPU seconds per GB': '≤ 0.8×' }
const scenarios = [
  {
    name: 'source',
    run: runSource,
    targets: workerTargets,
    prepare: () => writeFileSync(join(folder.path, 'lines'), `${LINE}\n`.repeat(LINES))
  },
  {
    name: 'sink',
    run: runSink,
    targets: workerTargets,
    prepare: () => fill('lines', { partitions: 1, records: LINES, value: LINE })
  },
  {
    name: 'mirror',
    run: runMirror,
    targets: mirrorTargets,
    prepare: () => fill('orders', { partitions: PARTITIONS, records: COPIES, value: COPY })
  }
].filter(({ name }) => name.includes(values.only))

const samples: Record<string, Record<BrokerKind, Figures[]>> = {}
const rows: string[] = []
for (const { name, run, targets, prepare } of scenarios) {
  await prepare()
  samples[name] = { odradek: [], apache: [] }
  for (let round = 0; round < rounds; round++)
    for (const kind of round % 2 === 0 ? (['odradek', 'apache'] as const) : (['apache', 'odradek'] as const)) {
      const figures = await run(kind, `${name}-${kind}-${round}`)
      samples[name][kind].push(figures)
      console.error(`${name} · ${kind} · ${JSON.stringify(figures)}`)
    }
  const { apache, odradek } = samples[name]
  for (const figure of Object.keys(odradek[0])) {
    const [java, ours] = [apache, odradek].map((all) => median(all.map((one) => one[figure])))
    const cells = [java, ours, ours / java].map((value) => Number(value.toPrecision(3)))
    rows.push(`| ${name} | ${figure} | ${cells.join(' | ')} | ${targets[figure] ?? ''} |`)
  }
}

const date = new Date().toISOString().slice(0, 10)
const markdown = [
  `# Connect and MirrorMaker, ${date}`,
  '',
  `${cpus().length} cores (${cpus()[0].model.trim()}), Node ${process.versions.node}; ${rounds} interleaved rounds, medians${values.quick ? '; QUICK run, not for claims' : ''}.`,
  `File source and sink: ${LINES} lines of 100 bytes. MirrorMaker: ${COPIES} records of 1 KB. Each run is a new process with one task.`,
  '',
  '| scenario | figure | Java | Odradek | ratio | target |',
  '|---|---|---|---|---|---|',
  ...rows,
  ''
].join('\n')
if (!values.quick && values.only === '') {
  mkdirSync(join(import.meta.dirname, 'results'), { recursive: true })
  const file = join(import.meta.dirname, 'results', 'connect')
  writeFileSync(`${file}.md`, markdown)
  writeFileSync(`${file}.json`, `${JSON.stringify({ rounds, samples }, null, 1)}\n`)
}
console.log(markdown)
