// Compares the two ways in which Parquet is written: the pages of the Iceberg sink, and hyparquet-writer as the S3 sink
// uses it. `node test/iceberg/parquet-writers.long.ts` takes about 20 s. docs/internals/iceberg.md has the result.
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parquetWriteBuffer } from 'hyparquet-writer'
import { compressors } from '../../packages/connectors/src/formats/parquet.ts'
import { loadParquet } from '../../packages/connectors/src/iceberg/data/parquet.ts'
import { TableWriter } from '../../packages/connectors/src/iceberg/data/table-writer.ts'
import { repositoryRoot } from '../interop/support/toolchains.ts'
import { Dice } from './life/dice.ts'

const ROWS = 200_000
/** As in the S3 sink. */
const ROW_GROUP_ROWS = 100_000
const COLUMNS = [
  { name: 'id', own: 'int', library: 'INT32' },
  { name: 'state', own: 'string', library: 'STRING' },
  { name: 'customer', own: 'string', library: 'STRING' },
  { name: 'note', own: 'string', library: 'STRING' }
] as const

const pages = globSync(join(repositoryRoot, 'docs/**/*.md')).sort()
const words = pages.flatMap((page) => readFileSync(page, 'utf8').match(/[A-Za-z]+/g) ?? [])
const dice = new Dice('parquet')
const rows = Array.from({ length: ROWS }, (_, id) => [
  id,
  ['new', 'paid', 'sent'][dice.below(3)],
  `customer-${dice.below(5000)}`,
  Array.from({ length: 24 }, () => words[dice.below(words.length)]).join(' ')
])

/** Runs the steps, between which a worker could serve other tasks. */
function report(name: string, steps: Iterator<number>): void {
  let [bytes, totalMs, longestMs] = [0, 0, 0]
  for (let isDone = false; !isDone; ) {
    const startMs = performance.now()
    const step = steps.next()
    const tookMs = performance.now() - startMs

    isDone = step.done === true
    bytes += step.value ?? 0
    totalMs += tookMs
    longestMs = Math.max(longestMs, tookMs)
  }
  console.log(`${name}: ${bytes} bytes in ${Math.round(totalMs)} ms; the longest call took ${Math.round(longestMs)} ms`)
}

const parquet = await loadParquet()

function* writeOwnPages(): Generator<number> {
  const fields = COLUMNS.map(({ name, own }, index) => ({ id: index + 1, name, type: own, required: false }))
  const writer = new TableWriter({
    parquet,
    schema: { type: 'struct', 'schema-id': 0, fields },
    spec: { 'spec-id': 0, fields: [] },
    properties: {},
    newPath: () => 'file'
  })
  for (const row of rows) {
    writer.add(row)
    yield 0
  }
  for (const file of writer.finish()) yield file.bytes.length
}

function* writeWithLibrary(): Generator<number> {
  const columnData = COLUMNS.map(({ name, library }, index) => ({
    name,
    type: library,
    data: rows.map((row) => row[index])
  }))
  yield parquetWriteBuffer({ columnData, codec: 'ZSTD', compressors, rowGroupSize: ROW_GROUP_ROWS }).byteLength
}

// The first round warms the code up.
for (let round = 0; round < 3; round++) {
  report('own pages', writeOwnPages())
  report('hyparquet-writer', writeWithLibrary())
}
