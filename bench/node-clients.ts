// npm run bench -- --part node-clients [--rounds N] [--only TEXT]
//
// Compares the clients of Node with their default settings, in turn, each figure in a new process. Results go to
// bench/results/node-clients.md.
import { mkdirSync, writeFileSync } from 'node:fs'
import { cpus } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Kafka } from '@odradek/client'
import manifest from '../package.json' with { type: 'json' }
import { startBroker } from '../test/interop/support/brokers.ts'
import { runProcess } from '../test/interop/support/java-tools.ts'
import { CONFLUENT_VERSIONS, confluentClientFolder } from '../test/interop/support/toolchains.ts'
import { type Figures, median } from './support.ts'

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '5' }, only: { type: 'string', default: '' } }
})
const rounds = Number(values.rounds)
if (!(Number.isInteger(rounds) && rounds > 0))
  throw new Error(`--rounds is a whole number from 1 on, not ${values.rounds}`)
const clients = ['odradek', 'odradek/kafkajs', 'kafkajs', 'platformatic', 'confluent']
const units = { recordsPerSecond: 'a second', recordsPerCpuSecond: 'a CPU second' }
const both = { recordsPerSecond: 1.5, recordsPerCpuSecond: 1.5 }
const scenarios: { name: string; mode: string; records: number; size: number; targets: Figures }[] = [
  { name: 'awaited single sends', mode: 'single', records: 3000, size: 100, targets: { recordsPerSecond: 1.1 } },
  { name: 'awaited batches, 100 B', mode: 'batch', records: 200_000, size: 100, targets: both },
  { name: 'awaited batches, 1 KB', mode: 'batch', records: 60_000, size: 1000, targets: both },
  { name: 'consuming, 100 B', mode: 'consume', records: 200_000, size: 100, targets: { recordsPerCpuSecond: 1.3 } }
]

// Compile the binding now, outside the timeout of a measurement.
confluentClientFolder()

await using broker = await startBroker({ kind: 'odradek', overrides: { 'group.initial.rebalance.delay.ms': '0' } })
await using kafka = new Kafka({ brokers: broker.bootstrapServers })
const whole = (value: number): string => Math.round(value).toLocaleString('en')
const formatVerdict = (ratio: number, target: number): string => `≥ ${target}× ${ratio >= target ? 'met' : 'missed'}`
const rows: string[] = []
const replacementRows: string[] = []
for (const { name, mode, records, size, targets } of scenarios.filter((one) => one.name.includes(values.only))) {
  const topic = `${mode}-${size}`
  const measure = async (client: string, work: string): Promise<Figures> => {
    const args = [client, work, broker.bootstrapServers, topic, String(records), String(size)]
    const { exitCode, stdout, stderr } = await runProcess(process.execPath, [
      join(import.meta.dirname, 'clients/with-defaults.ts'),
      ...args
    ])
    if (exitCode !== 0) throw new Error(`${client} ${work}: exit ${exitCode}\n${stdout}${stderr}`)
    console.error(`${name} · ${client} · ${stdout.trim()}`)
    return JSON.parse(stdout) as Figures
  }
  await kafka.admin().createTopics([{ name: topic, numPartitions: 3 }])
  // This warms the broker up, and fills the topic for consumers.
  await measure('odradek', mode === 'consume' ? 'batch' : mode)
  const all = clients.map((): Figures[] => [])
  for (let round = 0; round < rounds; round++)
    for (const client of round % 2 === 0 ? clients : clients.toReversed())
      all[clients.indexOf(client)].push(await measure(client, mode))
  for (const [figure, unit] of Object.entries(units)) {
    const series = all.map((figures) => figures.map((one) => one[figure]))
    const [ours, , ...others] = series.map(median)
    const ratio = ours / Math.max(...others)
    const verdict = figure in targets ? formatVerdict(ratio, targets[figure]) : ''
    const cells = series.map(
      (each) => `${whole(median(each))} (${whole(Math.min(...each))}–${whole(Math.max(...each))})`
    )
    rows.push(`| ${name}, ${unit} | ${cells.join(' | ')} | ${ratio.toFixed(2)} | ${verdict} |`)
  }

  const efficiency = (client: string): number =>
    median(all[clients.indexOf(client)].map((one) => one.recordsPerCpuSecond))
  for (const [other, target] of Object.entries(mode === 'consume' ? { confluent: 1, kafkajs: 2 } : { confluent: 1 })) {
    const ratio = efficiency('odradek/kafkajs') / efficiency(other)
    replacementRows.push(`| ${name} | ${other} | ${ratio.toFixed(2)} | ${formatVerdict(ratio, target)} |`)
  }
}

const versions = manifest.devDependencies
const markdown = `# Clients of Node with their defaults, ${new Date().toISOString().slice(0, 10)}

\`npm run bench -- --part node-clients\` on ${cpus().length} cores (${cpus()[0].model.trim()}) with Node ${process.versions.node}, kafkajs ${versions.kafkajs}, @platformatic/kafka ${versions['@platformatic/kafka']} and @confluentinc/kafka-javascript ${CONFLUENT_VERSIONS.client}.
One broker of Odradek, three partitions, keys, acks=all, 500 records in a batch. Each figure counts records in a new process, with its warm-up:
the median of ${rounds} rounds, and their range. The ratio is that of \`odradek\` to the best of the last three.

| records | ${clients.join(' | ')} | ratio | target |
${'|---'.repeat(clients.length + 3)}|
${rows.join('\n')}

| odradek/kafkajs, records per CPU second | compared with | ratio | target |
|---|---|---|---|
${replacementRows.join('\n')}
`
mkdirSync(join(import.meta.dirname, 'results'), { recursive: true })
if (values.only === '') writeFileSync(join(import.meta.dirname, 'results/node-clients.md'), markdown)
console.log(markdown)
