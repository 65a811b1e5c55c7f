// Measures the console's search in records for each second of CPU time, which includes the broker and the HTTP
// requests.
//
//   node bench/console-search.ts
import { startConsole } from '@odradek/testkit/console'
import { Kafka, startKafka } from 'odradek'

const RECORDS = 1_000_000
const BATCH = 10_000

await using broker = await startKafka({ topics: [{ name: 'searched', partitions: 4 }] })
await using kafka = new Kafka({ brokers: broker.bootstrapServers })
await using shown = await startConsole(kafka)
const producer = kafka.producer()
for (let sent = 0; sent < RECORDS; sent += BATCH)
  await producer.sendBatch(
    'searched',
    Array.from({ length: BATCH }, (_, index) => ({
      key: `key-${sent + index}`,
      value: JSON.stringify({ id: sent + index, text: 'x'.repeat(175) })
    }))
  )

for (const [search, from] of [
  ['nowhere', 'oldest'],
  ['nowhere', 'newest'],
  ['key = nowhere', 'newest'],
  ['value.id < 0', 'newest']
]) {
  const before = process.cpuUsage()
  const query = new URLSearchParams({ from, search })
  let scanned = 0
  do {
    const found: { scanned?: number; nextId?: string } = await shown.api(`/topics/searched/records?${query}`)
    scanned += found.scanned ?? Number.NaN
    query.set('after', found.nextId ?? '')
  } while (query.get('after') !== '')
  if (scanned !== RECORDS) throw new Error(`the search looked at ${scanned} records`)
  const { user, system } = process.cpuUsage(before)
  console.log(`${search}, from the ${from}: ${Math.round((1e6 * RECORDS) / (user + system))} records of 200 B a second`)
}
