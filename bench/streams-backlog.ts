// node bench/streams-backlog.ts [--records 1000000,10000000]
//
// Counts a backlog in windows behind a repartition, in a new process with default options. One of four partitions has
// five eighths of the records, so the others run ahead. Fails if a record is not counted, or if the open windows or the
// memory grow by more than a fifth between two sizes.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { parseArgs, promisify } from 'node:util'
import { Kafka, startKafka } from 'odradek'
import type { Figures } from './support.ts'

const GROWTH_MAX = 1.2
const BATCH_RECORDS = 10_000
const PARTITIONS = [0, 1, 0, 2, 0, 3, 0, 0]
const { values } = parseArgs({ options: { records: { type: 'string', default: '1000000,10000000' } } })

/** Writes one record per millisecond, with 100 values in turn. Later records then close the windows of all values. */
async function fill(name: string, count: number): Promise<void> {
  await kafka.admin().createTopics([{ name, numPartitions: 4 }])
  await using producer = kafka.producer({ batchSize: 100_000 })
  const startMs = Math.floor((Date.now() - count) / 1000) * 1000 - 10_000
  const toRecord = (index: number) => ({
    partition: PARTITIONS[index % PARTITIONS.length],
    value: String(index % 100),
    timestamp: startMs + index
  })
  const send = (from: number, length: number) =>
    producer.sendBatch(
      name,
      Array.from({ length }, (_, at) => toRecord(from + at))
    )

  for (let sent = 0; sent < count; sent += BATCH_RECORDS) await send(sent, Math.min(BATCH_RECORDS, count - sent))
  await send(Math.ceil(count / 1000) * 1000 + 2000, 100)
}

await using broker = await startKafka()
await using kafka = new Kafka({ brokers: broker.bootstrapServers })

let previous: Figures | undefined
for (const records of values.records.split(',').map(Number)) {
  const topic = `backlog${records}`
  await fill(topic, records)
  const args = ['--expose-gc', join(import.meta.dirname, 'clients/streams-backlog.ts'), broker.bootstrapServers, topic]
  const running = promisify(execFile)(process.execPath, [...args, String(records)])
  running.child.stderr?.pipe(process.stderr)
  const figures: Figures = JSON.parse((await running).stdout)
  console.log(JSON.stringify(figures))
  if (figures.counted !== records) throw new Error(`${figures.counted} of ${records} records were counted`)

  for (const name of ['openWindows', 'liveMb', 'residentMb']) {
    if (previous === undefined || figures[name] <= GROWTH_MAX * previous[name]) continue
    console.log(`${name} has grown from ${previous[name]} to ${figures[name]}`)
    process.exitCode = 1
  }
  previous = figures
}
