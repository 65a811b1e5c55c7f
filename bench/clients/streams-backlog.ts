// BROKERS TOPIC RECORDS: counts the topic's values in windows, and prints the peaks. Needs --expose-gc.
import { setTimeout } from 'node:timers/promises'
import { string } from 'odradek'
import { KafkaStreams, StreamsBuilder, TimeWindows } from 'odradek/streams'

const SAMPLE_RECORDS = 100_000
const STALL_MS = 30_000
const [brokers, topic, records] = process.argv.slice(2)
const text = { key: string(), value: string() }
const figures = { counted: 0, openWindows: 0, liveMb: 0, residentMb: 0, cpuSeconds: 0 }
let [openWindows, aggregated] = [0, 0]

function openWindow(): number {
  figures.openWindows = Math.max(figures.openWindows, ++openWindows)
  return 0
}

function addRecord(_key: string, _value: string, count: number): number {
  if (++aggregated % SAMPLE_RECORDS === 0) sampleMemory()
  return count + 1
}

function sampleMemory(): void {
  globalThis.gc?.()
  const { heapUsed, external, rss } = process.memoryUsage()
  const liveMb = (heapUsed + external) / 1e6
  figures.liveMb = Math.max(figures.liveMb, liveMb)
  if (aggregated % (10 * SAMPLE_RECORDS) > 0) return
  console.error(
    `${aggregated} records: ${openWindows} open windows, ${liveMb.toFixed()} MB live, ${(rss / 1e6).toFixed()} MB resident`
  )
}

const builder = new StreamsBuilder()
builder
  .stream(topic, text)
  .groupBy((_, value) => value, text)
  .windowedBy(new TimeWindows(1000, { graceMs: 0 }))
  .emitStrategy('onWindowClose')
  .aggregate(openWindow, addRecord)
  .toStream()
  .foreach((_, count) => {
    openWindows--
    figures.counted += count
  })

await using streams = new KafkaStreams(builder.build(), { applicationId: `${topic}-counts`, brokers })
await streams.start()
for (let last = { counted: 0, atMs: performance.now() }; figures.counted < Number(records); await setTimeout(100)) {
  if (figures.counted > last.counted) last = { counted: figures.counted, atMs: performance.now() }
  else if (performance.now() - last.atMs > STALL_MS) break
}

const { userCPUTime, systemCPUTime, maxRSS } = process.resourceUsage()
figures.cpuSeconds = (userCPUTime + systemCPUTime) / 1e6
figures.residentMb = (maxRSS * 1024) / 1e6
console.log(JSON.stringify(figures, (_, value) => (typeof value === 'number' ? Math.round(value) : value)))
