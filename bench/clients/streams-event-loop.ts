// PACKAGE WORKLOAD GUARANTEE BROKERS APPLICATION STATE_DIR INPUT RECORDS: processes a backlog and prints the cost.
import { createRequire } from 'node:module'
import { pathToFileURL } from 'node:url'

const [folder, workload, guarantee, brokers, applicationId, stateDir, input, total] = process.argv.slice(2)
const load = (name: string) => import(pathToFileURL(createRequire(`${folder}/`).resolve(name)).href)
const { json, string }: typeof import('odradek') = await load('odradek')
const { JoinWindows, KafkaStreams, StreamsBuilder, TimeWindows }: typeof import('odradek/streams') =
  await load('odradek/streams')

const HOUR_MS = 3_600_000
const serdes = { key: string(), value: json<{ cents: number; note: string }>() }
const { promise: finished, resolve } = Promise.withResolvers<void>()
const builder = new StreamsBuilder()
let count = 0
const [left, right] = ['left', 'right'].map((side) =>
  builder.stream(`${input}-${side}`, serdes).peek(() => {
    if (++count === Number(total)) resolve()
  })
)
const add = (a: { cents: number; note: string }, b: typeof a) => ({ cents: a.cents + b.cents, note: b.note })
if (workload === 'join') left.join(right, add, new JoinWindows(HOUR_MS, { graceMs: 0 })).to('out', serdes)
else {
  left
    .merge(right)
    .groupByKey(serdes)
    .windowedBy(new TimeWindows(HOUR_MS, { graceMs: HOUR_MS }))
    .reduce(add, serdes)
    .toStream()
    .selectKey(({ key }) => key)
    .to('out', serdes)
}

const toMs = ({ user, system }: NodeJS.CpuUsage): number => (user + system) / 1000
const processingGuarantee = guarantee as 'at_least_once' | 'exactly_once_v2'
const streams = new KafkaStreams(builder.build(), { applicationId, brokers, stateDir, processingGuarantee })
await streams.start()

// A turn is measured in CPU time of the main thread too, which other processes do not disturb.
const figures = { cpuMs: 0, turnCpuMs: 0, turnMs: 0, peakMb: 0 }
let last = { cpuMs: toMs(process.threadCpuUsage()), ms: performance.now() }
setInterval(() => {
  const now = { cpuMs: toMs(process.threadCpuUsage()), ms: performance.now() }
  figures.turnCpuMs = Math.max(figures.turnCpuMs, now.cpuMs - last.cpuMs)
  figures.turnMs = Math.max(figures.turnMs, now.ms - last.ms)
  last = now
}, 2).unref()

const before = process.cpuUsage()
await finished
await streams.close()
figures.cpuMs = toMs(process.cpuUsage(before))
figures.peakMb = process.resourceUsage().maxRSS / 1024
console.log(JSON.stringify(figures, (_, value) => (typeof value === 'number' ? Math.round(value) : value)))
