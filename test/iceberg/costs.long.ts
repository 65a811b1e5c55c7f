// Prints what tables cost: the size of our files beside those of Apache's sink, and the CPU time for GitHub's sample
// events. `node test/iceberg/costs.long.ts` needs Java, and takes about a minute.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { globSync, mkdtempDisposableSync, readFileSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Kafka, startKafka } from 'odradek'
import { eventually } from '../client/eventually.ts'
import { eventSamplesFolder, repositoryRoot } from '../interop/support/toolchains.ts'
import { apacheWorker, startCatalog, startWorker } from './judges/judges.ts'
import { Dice } from './life/dice.ts'

const TEXT_ROWS = 60_000
const PRINT_CPU = 'data:text/javascript,process.on("exit",()=>console.log("cpu",JSON.stringify(process.cpuUsage())))'

/** Each text has words of the manual, either drawn one by one or in runs as they stand there. */
function freeText(runLength: number): string[] {
  const pages = globSync(join(repositoryRoot, 'docs/**/*.md')).sort()
  const words = pages.flatMap((page) => readFileSync(page, 'utf8').match(/[A-Za-z]+[.,]?/g) ?? [])
  const dice = new Dice('free text')
  const run = (start = dice.below(words.length)): string => words.slice(start, start + runLength).join(' ')
  const text = (length: number): string => Array.from({ length: length / runLength }, () => run()).join(' ')
  return Array.from({ length: TEXT_ROWS }, (_, id) => JSON.stringify({ id, title: text(8), body: text(64) }))
}

function bytesOf(pattern: string): number {
  return globSync(pattern).reduce((sum, path) => sum + statSync(path).size, 0)
}

using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-costs-'))
await using broker = await startKafka()
const { bootstrapServers: brokers } = broker
await using kafka = new Kafka({ brokers })

async function send(topic: string, values: readonly string[]): Promise<void> {
  await kafka.producer().sendBatch(
    topic,
    values.map((value) => ({ value }))
  )
}

/** Returns the CPU seconds of the whole process. */
async function writeTable(topic: string): Promise<number> {
  const program = join(repositoryRoot, 'packages/odradek/bin/odradek.mjs')
  const args = ['--import', PRINT_CPU, program, 'table', topic, '--to', folder.path, '-e', '-b', brokers]
  const { stdout } = await promisify(execFile)(process.execPath, args)
  const { user, system } = JSON.parse(/^cpu (.*)/m.exec(stdout)?.[1] ?? '')
  return (user + system) / 1e6
}

const index = join(eventSamplesFolder(), 'node_modules/@octokit/webhooks-examples/api.github.com/index.json')
const kinds: { examples: unknown[] }[] = JSON.parse(readFileSync(index, 'utf8'))
const events = kinds.flatMap(({ examples }) => examples.map((event) => JSON.stringify(event)))
await send('github', events)
const seconds = await writeTable('github')
const metadata = join(folder.path, 'github/metadata')
console.log(
  `${events.length} events of GitHub: ${seconds.toFixed(1)} CPU seconds, ${globSync(`${metadata}/*.json`).length} commits, ${bytesOf(`${metadata}/*`)} bytes of metadata`
)

await kafka.admin().createTopics([{ name: 'control-iceberg' }])
await using catalog = await startCatalog(folder.path)
await using apache = await startWorker(apacheWorker(folder.path), { dir: folder.path, brokers })
for (const [topic, runLength] of Object.entries({ words: 1, phrases: 8 })) {
  await send(topic, freeText(runLength))
  const ourSeconds = await writeTable(topic)
  await apache.create(topic, {
    'connector.class': 'org.apache.iceberg.connect.IcebergSinkConnector',
    topics: topic,
    'value.converter': 'org.apache.kafka.connect.json.JsonConverter',
    'value.converter.schemas.enable': 'false',
    'iceberg.catalog.type': 'rest',
    'iceberg.catalog.uri': catalog.uri,
    'iceberg.tables': `apache.${topic}`,
    'iceberg.tables.auto-create-enabled': 'true',
    'iceberg.control.commit.interval-ms': '20000'
  })

  const countRows = async () => (await catalog.files(`apache.${topic}`)).reduce((sum, { rows }) => sum + rows, 0)
  await eventually(async () => assert.equal(await countRows(), TEXT_ROWS), 180_000)
  await apache.remove(topic)

  const patterns = [topic, `warehouse/apache/${topic}`].map((table) => join(folder.path, table, 'data/*.parquet'))
  const [ours, theirs] = patterns.map(bytesOf)
  const [ourFiles, theirFiles] = patterns.map((pattern) => globSync(pattern).length)
  console.log(
    `${topic}: ${ours} bytes in ${ourFiles} files (${ourSeconds.toFixed(1)} CPU seconds), Apache's ${theirs} in ${theirFiles}: ${(ours / theirs).toFixed(3)}`
  )
}
