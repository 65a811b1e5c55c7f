// npm run bench -- --part iceberg [--quick] [--rounds N] [--only odradek|apache] [--partitions N] [--built]
//
// Our Iceberg sink and Apache's 1.12.0, in turn with the same settings, broker and REST catalog. Each worker first
// writes a load that is not counted, so that its code is compiled. Results go to bench/results/iceberg.{md,json}.
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { cpus, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { createPrng } from '@odradek/base'
import { Kafka } from '@odradek/client'
import { apacheWorker, startCatalog, startWorker } from '../test/iceberg/judges/judges.ts'
import { type BrokerKind, startBroker } from '../test/interop/support/brokers.ts'
import { repositoryRoot } from '../test/interop/support/toolchains.ts'
import { cpuSeconds, createReadyTopic, type Figures, median, residentMegabytes, WORKER_JAVA_FLAGS } from './support.ts'

const { values } = parseArgs({
  options: {
    quick: { type: 'boolean', default: false },
    rounds: { type: 'string', default: '3' },
    partitions: { type: 'string', default: '1' },
    built: { type: 'boolean', default: false },
    only: { type: 'string', default: '' }
  }
})
const RECORDS = values.quick ? 100_000 : 500_000
const WARMING_ROUNDS = values.quick ? 1 : 2
const BATCH_RECORDS = 10_000
const ROUND_MS_MAX = 300_000

if (!values.built) execFileSync(process.execPath, [join(repositoryRoot, 'scripts/build/build.mjs')])
using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-bench-'))
await using broker = await startBroker({ kind: 'odradek' })
await using kafka = new Kafka({ brokers: broker.bootstrapServers })
await using catalog = await startCatalog(folder.path)
await createReadyTopic(broker, 'control-iceberg', 1)
const producer = kafka.producer()
const random = createPrng('orders')
const orders = Array.from({ length: RECORDS }, (_, id) => {
  const order = {
    id,
    at: 1_700_000_000_000 + 10 * id,
    shop: random.below(Number(values.partitions)),
    session: random.uint32().toString(16) + random.uint32().toString(16),
    status: random.pick(['created', 'paid', 'shipped', 'returned']),
    total: (10 * random.below(10_000) + 9) / 100,
    isGift: random.chance(0.1),
    customer: { name: `customer-${random.below(50_000)}`, country: random.pick(['CZ', 'DE', 'US', 'JP']) },
    items: Array.from({ length: random.between(1, 3) }, () => `item-${random.below(1000)}`)
  }
  return { value: Buffer.from(JSON.stringify(order)) }
})

async function committed(table: string): Promise<{ records: number; bytes: number }> {
  const response = await fetch(`${catalog.uri}/v1/namespaces/bench/tables/${table}`)
  const { metadata } = (await response.json()) as { metadata?: { snapshots: { summary: Record<string, string> }[] } }
  const summary = metadata?.snapshots.at(-1)?.summary
  return { records: Number(summary?.['total-records'] ?? 0), bytes: Number(summary?.['total-files-size']) }
}

async function measure(kind: BrokerKind): Promise<Figures[]> {
  const command =
    kind === 'apache'
      ? apacheWorker(folder.path, WORKER_JAVA_FLAGS)
      : [process.execPath, join(repositoryRoot, 'dist/odradek/lib/bin/connect-standalone.mjs')]
  await createReadyTopic(broker, kind, 1)
  await using worker = await startWorker(command, { dir: folder.path, brokers: broker.bootstrapServers })
  await worker.create(kind, {
    'connector.class': 'org.apache.iceberg.connect.IcebergSinkConnector',
    topics: kind,
    'value.converter': 'org.apache.kafka.connect.json.JsonConverter',
    'value.converter.schemas.enable': 'false',
    'iceberg.catalog.type': 'rest',
    'iceberg.catalog.uri': catalog.uri,
    'iceberg.tables': `bench.${kind}`,
    'iceberg.tables.auto-create-enabled': 'true',
    'iceberg.tables.evolve-schema-enabled': 'true',
    'iceberg.tables.default-partition-by': 'shop',
    'iceberg.control.commit.interval-ms': '3000',
    'iceberg.control.commit.timeout-ms': '30000',
    // Apache's sink merges no files.
    'iceberg.upkeep.tables': 'none'
  })
  const samples: Figures[] = []
  for (let round = 1; round <= WARMING_ROUNDS + Number(values.rounds); round++) {
    const start = { cpu: cpuSeconds(worker.pid), ms: performance.now() }
    const resident: number[] = []
    for (let sent = 0; sent < RECORDS; sent += BATCH_RECORDS)
      await producer.sendBatch(kind, orders.slice(sent, sent + BATCH_RECORDS))
    do {
      if (performance.now() - start.ms > ROUND_MS_MAX) throw new Error(`${kind} is stuck:\n${worker.output()}`)
      resident.push(residentMegabytes(worker.pid))
      await sleep(250)
    } while ((await committed(kind)).records < round * RECORDS)
    samples.push({
      'records per CPU second': RECORDS / (cpuSeconds(worker.pid) - start.cpu),
      // Not the highest sample, which counts Java twice when Hadoop has just forked it.
      'resident MB': median(resident),
      'stored bytes per record': (await committed(kind)).bytes / (round * RECORDS)
    })
    console.error(`${kind} · ${JSON.stringify(samples.at(-1))}`)
  }
  return samples.slice(WARMING_ROUNDS)
}

const samples: Record<BrokerKind, Figures[]> = { odradek: [], apache: [] }
for (const kind of ['odradek', 'apache'] as const) if (kind.includes(values.only)) samples[kind] = await measure(kind)

const rows = Object.keys(samples.odradek[0] ?? samples.apache[0]).map((figure) => {
  const [java, ours] = [samples.apache, samples.odradek].map((all) => median(all.map((one) => one[figure])))
  return `| ${figure} | ${[java, ours, ours / java].map((value) => Number(value.toPrecision(3)) || '').join(' | ')} |`
})
const recordBytes = Math.round(orders.reduce((sum, { value }) => sum + value.length, 0) / RECORDS)
const markdown = [
  `# The Iceberg sink, ${new Date().toISOString().slice(0, 10)}`,
  '',
  `${cpus().length} cores (${cpus()[0].model.trim()}), Node ${process.versions.node}; medians of ${values.rounds} rounds after ${WARMING_ROUNDS} for warming${values.quick ? '; QUICK run, not for claims' : ''}.`,
  `A round has ${RECORDS} JSON records of ${recordBytes} bytes. One task commits every 3 seconds, without maintenance. Table partitions: ${values.partitions}.`,
  '',
  "| figure | Apache's sink | Odradek | ratio |",
  '|---|---|---|---|',
  ...rows,
  ''
].join('\n')
if (!values.quick && values.only === '' && values.partitions === '1') {
  mkdirSync(join(import.meta.dirname, 'results'), { recursive: true })
  const file = join(import.meta.dirname, 'results', 'iceberg')
  writeFileSync(`${file}.md`, markdown)
  writeFileSync(`${file}.json`, `${JSON.stringify({ samples }, null, 1)}\n`)
}
console.log(markdown)
