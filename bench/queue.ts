// npm run bench -- --part queue [--rounds N]
//
// Compares kafka.queue with BullMQ on Redis, both with their defaults, in turn and in new processes. It needs
// redis-server on the PATH, or its path in REDIS_SERVER. Results go to bench/results/queue.md.
import { mkdirSync, writeFileSync } from 'node:fs'
import { cpus } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { startBroker } from '../test/interop/support/brokers.ts'
import { runProcess } from '../test/interop/support/java-tools.ts'
import { BULLMQ_VERSION, bullMqFolder } from '../test/interop/support/toolchains.ts'
import { startRedis } from './queue/redis.ts'
import { type Figures, median } from './support.ts'

type Kind = 'odradek' | 'bullmq'

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '5' } } })
const rounds = Number(values.rounds)
if (!(Number.isInteger(rounds) && rounds > 0))
  throw new Error(`--rounds is a whole number from 1 on, not ${values.rounds}`)

process.env.BULLMQ_FOLDER = bullMqFolder()
await using redis = await startRedis()
await using broker = await startBroker({ kind: 'odradek' })
let queues = 0

/** Fills a new queue in one process, and works on it in another. */
async function measure(kind: Kind, mode: 'speed' | 'drain' | 'backoff' | 'idle', backlog: number): Promise<Figures> {
  const script = join(import.meta.dirname, 'clients/queue-worker.ts')
  const target = [kind, kind === 'odradek' ? broker.bootstrapServers : redis.address, `bench-${++queues}`]
  const run = async (step: string): Promise<string> => {
    const { exitCode, stdout, stderr } = await runProcess(process.execPath, [
      '--expose-gc',
      script,
      ...target,
      step,
      String(backlog)
    ])
    if (exitCode !== 0) throw new Error(`${kind} ${step}: exit ${exitCode}\n${stdout}${stderr}`)
    return stdout.trim()
  }

  await run('fill')
  const figures = await run(mode)
  console.error(`${kind} · ${figures}`)
  return JSON.parse(figures)
}

// The memory comes first, which also warms the servers up.
const kinds: Kind[] = ['odradek', 'bullmq']
const samples: Record<Kind, Figures[]> = { odradek: [], bullmq: [] }
for (const kind of kinds) {
  const small = await measure(kind, 'drain', 10_000)
  const large = await measure(kind, 'drain', 100_000)
  samples[kind].push({
    smallMegabytes: small.megabytes,
    largeMegabytes: large.megabytes,
    backlogPerSecond: large.perSecond
  })
}
for (let round = 0; round < rounds; round++) {
  for (const kind of round % 2 === 0 ? kinds : kinds.toReversed()) samples[kind].push(await measure(kind, 'speed', 1))
}

const { besideBackoffMs } = await measure('odradek', 'backoff', 100_000)
const { idlePercent } = await measure('odradek', 'idle', 0)

const result = (kind: Kind, figure: string): number => median(samples[kind].flatMap((sample) => sample[figure] ?? []))
const ours = (figure: string): number => result('odradek', figure)
const ratio = (figure: string): number => ours(figure) / result('bullmq', figure)
const verdict = (target: string, isMet: boolean): string => `${target}: ${isMet ? 'met' : 'missed'}`

function row(title: string, figure: string, target = ''): string {
  const cells = kinds.map((kind) => result(kind, figure).toLocaleString('en', { maximumSignificantDigits: 3 }))
  return `| ${title} | ${cells.join(' | ')} | ${ratio(figure).toFixed(2)} | ${target} |`
}

const isMemoryFlat = ours('largeMegabytes') <= 1.1 * ours('smallMegabytes')
const markdown = `# A queue beside BullMQ, ${new Date().toISOString().slice(0, 10)}

\`npm run bench -- --part queue\` on ${cpus().length} cores (${cpus()[0].model.trim()}) with Node ${process.versions.node}, BullMQ ${BULLMQ_VERSION} and Redis ${redis.version} with \`appendonly yes\`.
One broker, and one process that adds 100 jobs at a time and has 50 handlers. BullMQ removes completed jobs. Speeds are the median of ${rounds} rounds.
Memory is the live heap and buffers halfway through the backlog.

| | kafka.queue | BullMQ | ratio | target |
|---|---|---|---|---|
${row('empty jobs a second, the first 20,000 of a process', 'coldPerSecond')}
${row('empty jobs a second, the next 20,000', 'perSecond', verdict('≥ 10×', ratio('perSecond') >= 10))}
${row('the same, a CPU second of that process', 'perCpuSecond')}
${row('empty jobs a second from a backlog, one round', 'backlogPerSecond')}
${row('2,000 jobs of 5 ms, each 50th of 300 ms, ms', 'mixedMs', verdict('≤ 1×', ratio('mixedMs') <= 1))}
${row('first job of a new worker, ms', 'firstJobMs', verdict('≤ 200', ours('firstJobMs') <= 200))}
${row('memory with 10,000 jobs, MB', 'smallMegabytes')}
${row('memory with 100,000 jobs, MB', 'largeMegabytes', verdict('≤ 1.1× the row above', isMemoryFlat))}
| slowest of 20 new jobs beside 100,000 in backoff, ms | ${besideBackoffMs.toFixed(0)} | | | ${verdict('≤ 200', besideBackoffMs <= 200)} |
| a process with 50 idle queues, % of a core | ${idlePercent.toFixed(1)} | | | ${verdict('< 3', idlePercent < 3)} |
`
mkdirSync(join(import.meta.dirname, 'results'), { recursive: true })
writeFileSync(join(import.meta.dirname, 'results/queue.md'), markdown)
console.log(markdown)
