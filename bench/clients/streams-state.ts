// STORE BROKERS APPLICATION STATE_DIR: restores the store `s` and prints the cost. Needs --expose-gc.
import { readFileSync, statSync } from 'node:fs'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { string } from 'odradek'
import { KafkaStreams, StreamsBuilder, TimeWindows } from 'odradek/streams'

const [store, brokers, applicationId, stateDir] = process.argv.slice(2)
const text = { key: string(), value: string() }
const options = { ...text, store: 's' }
const builder = new StreamsBuilder()
if (store === 'global') builder.globalTable(`${applicationId}-s-changelog`, options)
else if (store === 'window')
  builder
    .stream('in', text)
    .groupByKey()
    .windowedBy(new TimeWindows(3_600_000, { graceMs: 0 }))
    .reduce((_, last) => last, options)
else builder.table('in', options)

function readCounter(file: string, name: string): number {
  return Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(readFileSync(`/proc/self/${file}`, 'utf8'))?.[1])
}

function liveHeapBytes(): number {
  globalThis.gc?.()
  return process.memoryUsage().heapUsed
}

const delay = monitorEventLoopDelay()
let [keys, heapBytes, peakKb] = [0, 0, 0]
let cpu = process.cpuUsage()
const stateRestoreListener = {
  onRestoreStart() {
    heapBytes = liveHeapBytes()
    cpu = process.cpuUsage()
    delay.enable()
  },
  onRestoreEnd(_partition: unknown, _store: string, total: number) {
    keys = total
  }
}
// LMDB's mapped pages count as resident memory, but the system can reclaim them.
setInterval(() => {
  peakKb = Math.max(peakKb, readCounter('status', 'RssAnon'))
}, 100).unref()

await using streams = new KafkaStreams(builder.build(), {
  applicationId,
  brokers,
  stateRestoreListener,
  ...(store !== 'memory' && { stateDir })
})
await streams.start()

const { user, system } = process.cpuUsage(cpu)
const file = `${stateDir}/${applicationId}/${store === 'global' ? 'global' : '0_0'}/stores.mdb`
const figures = {
  keys,
  cpuMs: (user + system) / 1000,
  writtenMb: Math.max(readCounter('io', 'wchar'), readCounter('io', 'write_bytes')) / 1e6,
  peakAnonymousMb: (peakKb * 1024) / 1e6,
  longestBlockMs: delay.max / 1e6,
  bytesPerKey: (store === 'memory' ? liveHeapBytes() - heapBytes : statSync(file).size) / keys
}
console.log(JSON.stringify(figures, (_, value) => (typeof value === 'number' ? Math.round(value) : value)))
