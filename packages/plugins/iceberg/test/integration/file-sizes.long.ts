// Our files of free text beside those of Apache's sink. `node packages/plugins/iceberg/test/integration/file-sizes.long.ts` needs Java, and takes
// about a minute.
import assert from 'node:assert/strict'
import { globSync, mkdtempDisposableSync, readFileSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { Kafka, startKafka } from 'odradek'
import { eventually } from '../../../../../test/client/eventually.ts'
import { repositoryRoot } from '../../../../../test/support/toolchains.ts'
import { apacheWorker, startCatalog, startWorker } from './judges/judges.ts'
import { Dice } from './model/dice.ts'
import { runToSuccess } from './support/run-command.ts'

const TEXT_ROWS = 60_000
/** The texts change with the manual, and the two compressors differ by a few parts in a thousand. */
const RATIO_MAX = 1.01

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

test("files are no larger than those of Apache's sink", async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-sizes-'))
  await using broker = await startKafka()
  const { bootstrapServers: brokers } = broker
  await using kafka = new Kafka({ brokers })
  await kafka.admin().createTopics([{ name: 'control-iceberg' }])
  await using catalog = await startCatalog(folder.path)
  await using apache = await startWorker(apacheWorker(folder.path), { dir: folder.path, brokers })

  for (const [topic, runLength] of Object.entries({ words: 1, phrases: 8 })) {
    await kafka.producer().sendBatch(
      topic,
      freeText(runLength).map((value) => ({ value }))
    )
    await runToSuccess(['table', topic, '--to', folder.path, '-e', '-b', brokers], { cwd: folder.path, env: {} })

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

    const tables = [topic, `warehouse/apache/${topic}`]
    const [ours, theirs] = tables.map((table) => bytesOf(join(folder.path, table, 'data/*.parquet')))
    t.diagnostic(`${topic}: ${ours} bytes, and Apache's ${theirs}: ${(ours / theirs).toFixed(3)}`)
    assert.ok(ours > 0 && ours <= RATIO_MAX * theirs, topic)
  }
})
