// SCENARIO BROKERS RECORDS APPLICATION STATE_DIR: runs a topology and prints its speed.
// test/interop/java/StreamsLoad.java does the same.
import { number, string, topic } from 'odradek'
import { JoinWindows, KafkaStreams, StreamsBuilder } from 'odradek/streams'

const [scenario, brokers, given, applicationId, stateDir] = process.argv.slice(2)
const records = Number(given)
const text = { key: string(), value: string() }
let count = 0
let start = 0
let cpu = process.cpuUsage()

function begin(): void {
  console.log('first')
  start = performance.now()
  cpu = process.cpuUsage()
}

function end(): void {
  const { user, system } = process.cpuUsage(cpu)
  const recordsPerSecond = Math.round(records / ((performance.now() - start) / 1000))
  const recordsPerCpuSecond = Math.round(records / ((user + system) / 1e6))
  console.log(
    JSON.stringify({ recordsPerSecond, recordsPerCpuSecond, megabytes: Math.round(process.memoryUsage.rss() / 1e6) })
  )
  process.exit()
}

function counted(): void {
  // The first task that is restored processes records, which must not start the clock again.
  if (scenario === 'restore') return
  if (++count === 1) begin()
  if (count === records) end()
}

const builder = new StreamsBuilder()
const words = builder.stream(topic('words', text))
if (scenario === 'map')
  words
    .filter((_, value) => !value.endsWith('7'))
    .mapValues((_, value) => `${value}!`)
    .peek(counted)
    .to(topic('out', text))
else if (scenario === 'join' || scenario === 'wide')
  words
    .join(builder.stream(topic('others', text)), (a, b) => a + b, new JoinWindows(scenario === 'wide' ? 20_000 : 2))
    .foreach(counted)
else
  words
    .peek(counted)
    .groupByKey()
    .count({ store: 'counts', value: number('long') })

let restored = 0
const stateRestoreListener = {
  onRestoreStart: () => void (start === 0 && begin()),
  onRestoreEnd(_place: unknown, _store: string, total: number) {
    restored += total
    if (restored >= records) end()
  }
}
const options = { applicationId, brokers, stateDir, ...(scenario === 'restore' && { stateRestoreListener }) }
await new KafkaStreams(builder.build(), options).start()
