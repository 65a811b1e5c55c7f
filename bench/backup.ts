// Measures a backup and its restore beside a consumer of the same records, with a folder and with a real S3 server.
// The broker and the server have their own processes.
//
//   npm run bench -- --part backup [MEGABYTES] [RECORD_BYTES,…] [folder,s3] [ROUNDS] [minio|seaweed]
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempDisposableSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { backUp, openArchive, restore } from '@odradek/backup'
import { atMost } from '@odradek/base'
import { Kafka } from '@odradek/client'
import { Admin, Cluster } from '@odradek/client/admin'
import { createNodeWorld } from '@odradek/world/node'
import { startBroker } from '../test/interop/support/brokers.ts'
import { startSeaweed } from '../test/interop/support/seaweed.ts'
import { startMinio } from './minio.ts'
import { cpuSeconds, median } from './support.ts'

const [megabytes = '200', sizes = '100,1000', stores = 'folder,s3', rounds = '3', server = 'minio'] =
  process.argv.slice(2)
const TOPIC_BYTES = Number(megabytes) * 1e6
const RECORDS_AT_ONCE = 5000
const CHUNK = randomBytes(4 * 1024 * 1024)
const CHUNKS = Array.from({ length: Math.round(TOPIC_BYTES / CHUNK.length) }, (_, index) => index)
const PARTITIONS = [0, 1, 2, 3]

using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-backup-'))
const startS3 = server === 'minio' ? startMinio : startSeaweed
await using s3 = stores.includes('s3') ? await startS3() : undefined
Object.assign(process.env, s3?.env)
await using broker = await startBroker({ kind: 'odradek' })
const world = createNodeWorld({ logLevel: 'OFF' })
await using kafka = new Kafka({ brokers: broker.bootstrapServers })
const cluster = new Cluster({ world, brokers: broker.bootstrapServers })
await using admin = new Admin(cluster)

/** Returns the number of records. */
async function fill(topic: string, recordBytes: number): Promise<number> {
  await admin.createTopics([{ name: topic, numPartitions: PARTITIONS.length }])
  const records = Array.from({ length: RECORDS_AT_ONCE }, (_, index) => ({
    partition: index % PARTITIONS.length,
    value: randomBytes(recordBytes)
  }))

  await using producer = kafka.producer()
  let count = 0
  for (; count * recordBytes < TOPIC_BYTES; count += records.length) await producer.sendBatch(topic, records)
  return count
}

async function consume(topic: string, count: number): Promise<void> {
  await using consumer = kafka.consumer({ autoOffsetReset: 'earliest' })
  consumer.assign(PARTITIONS.map((partition) => ({ topic, partition })))
  for (let seen = 0; seen < count; ) {
    for (const { value } of await consumer.poll()) seen += value === null ? 0 : 1
  }
}

/** The limit that the server sets: the same bytes in objects of a chunk's size, without Kafka and without checksums. */
async function transfer(method: 'PUT' | 'GET'): Promise<void> {
  const body = method === 'PUT' ? CHUNK : undefined
  await atMost(PARTITIONS.length, CHUNKS, async (index) => s3?.request(method, `/plain/${index}`, body))
}

/** The limit that the disk sets. */
async function writeFiles(name: string): Promise<void> {
  await atMost(PARTITIONS.length, CHUNKS, (index) =>
    writeFile(join(folder.path, `${name}-${index}`), CHUNK, { flush: true })
  )
}

/** In seconds. `servers` is the CPU time of the broker and the S3 server. */
function readClocks() {
  const { user, system } = process.cpuUsage()
  const client = (user + system) / 1e6
  return { elapsed: performance.now() / 1000, client, servers: cpuSeconds(process.pid) - client }
}

async function measure(name: string, work: () => Promise<unknown>) {
  // The disk would otherwise still be writing the bytes of the previous step.
  execFileSync('sync')
  const before = readClocks()
  await work()
  const { elapsed, client, servers } = readClocks()
  return { name, elapsed: elapsed - before.elapsed, client: client - before.client, servers: servers - before.servers }
}

console.log('| records | work | MB/s | of a consumer | CPU of the client | CPU of the servers |')
console.log('|---|---|---|---|---|---|')
for (const recordBytes of sizes.split(',').map(Number)) {
  const topic = `of-${recordBytes}`
  const count = await fill(topic, recordBytes)

  const samples = []
  for (let round = 0; round < Number(rounds); round++) {
    samples.push(await measure('consumer', () => consume(topic, count)))
    for (const store of stores.split(',')) {
      const newName = `${topic}-${store}-${round}`
      const location = store === 's3' ? `s3://records/${newName}` : join(folder.path, newName)
      const archive = openArchive(world, location, new AbortController().signal)
      const spoolFolder = store === 's3' ? folder.path : undefined
      const job = { cluster, admin, archive, reporter: { warn: console.error, progress: () => {} } }
      samples.push(await measure(`backup, ${store}`, () => backUp(job, { topics: [topic] })))
      samples.push(await measure(`restore, ${store}`, () => restore(job, { topics: [topic], newName, spoolFolder })))
    }
    samples.push(await measure('plain synced write', () => writeFiles(`plain-${recordBytes}-${round}`)))
    if (s3 === undefined) continue
    samples.push(await measure('plain PUT, s3', () => transfer('PUT')))
    samples.push(await measure('plain GET, s3', () => transfer('GET')))
  }

  const byName = Map.groupBy(samples, ({ name }) => name)
  const seconds = (name: string, what: 'elapsed' | 'client' | 'servers') =>
    median(byName.get(name)!.map((at) => at[what]))
  for (const name of byName.keys()) {
    const rate = Math.round((count * recordBytes) / 1e6 / seconds(name, 'elapsed'))
    const share = (seconds('consumer', 'elapsed') / seconds(name, 'elapsed')).toFixed(2)
    const cpu = `${seconds(name, 'client').toFixed(2)} s | ${seconds(name, 'servers').toFixed(2)} s`
    console.log(`| ${recordBytes} B | ${name} | ${rate} | ${share} | ${cpu} |`)
  }
}
console.log(`\nPeak memory of the client: ${Math.round(process.resourceUsage().maxRSS / 1024)} MiB`)
