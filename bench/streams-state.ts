// node bench/streams-state.ts [--keys 200000,2000000] [--order random|ascending] [--value-bytes 100]
//                             [--stores table,window,global,memory]
//
// Restores one partition with keys of 32 bytes in a new process, and reports its CPU time, writes, memory and file
// size. Fails if the CPU time or the bytes written per key grow by more than half between two sizes. Needs Linux.
import { execFile } from 'node:child_process'
import { hash } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs, promisify } from 'node:util'
import { Kafka, startKafka } from 'odradek'
import type { Figures } from './support.ts'

const GROWTH_MAX = 1.5
const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '200000,2000000' },
    order: { type: 'string', default: 'random' },
    'value-bytes': { type: 'string', default: '100' },
    stores: { type: 'string', default: 'table,window,global,memory' }
  }
})

/** Each key ends with a window start and a sequence number, so that every kind of store can read the changelog. */
async function fillChangelog(name: string, count: number): Promise<void> {
  await kafka.admin().createTopics([{ name, numPartitions: 1 }])
  await using producer = kafka.producer({ batchSize: 500_000 })
  const value = Buffer.alloc(Number(values['value-bytes']), 'x')
  const key = (index: number): string =>
    (values.order === 'random' ? hash('md5', `${index}`).slice(0, 20) : `${index}`.padStart(20, '0')).padEnd(32, '\0')
  for (let sent = 0; sent < count; sent += 10_000) {
    const length = Math.min(10_000, count - sent)
    await producer.sendBatch(
      name,
      Array.from({ length }, (_, at) => ({ key: key(sent + at), value }))
    )
  }
}

async function restore(store: string, applicationId: string): Promise<Figures> {
  const stateDir = mkdtempSync(join(tmpdir(), 'odradek-bench-'))
  const program = join(import.meta.dirname, 'clients/streams-state.ts')
  try {
    const args = ['--expose-gc', program, store, broker.bootstrapServers, applicationId, stateDir]
    return JSON.parse((await promisify(execFile)(process.execPath, args)).stdout)
  } finally {
    rmSync(stateDir, { recursive: true, force: true })
  }
}

await using broker = await startKafka()
await using kafka = new Kafka({ brokers: broker.bootstrapServers })
await kafka.admin().createTopics([{ name: 'in', numPartitions: 1 }])

const previous = new Map<string, Figures>()
for (const keys of values.keys.split(',').map(Number)) {
  for (const store of values.stores.split(',')) {
    // An application refuses the changelog of a store whose type has changed.
    const applicationId = `${store}${keys}`
    const changelog = `${applicationId}-s-changelog`
    await fillChangelog(changelog, keys)
    const figures = await restore(store, applicationId)
    await kafka.admin().deleteTopics([changelog])
    console.log(store, JSON.stringify(figures))
    if (figures.keys !== keys) throw new Error(`${figures.keys} of ${keys} keys were restored`)

    const before = previous.get(store)
    previous.set(store, figures)
    if (before === undefined || store === 'memory') continue
    const [size, cpu, writes] = ['keys', 'cpuMs', 'writtenMb'].map((name) => figures[name] / before[name])
    console.log(`${store}: ${size}× the keys cost ${cpu.toFixed(1)}× the CPU time and ${writes.toFixed(1)}× the writes`)
    if (Math.max(cpu, writes) > GROWTH_MAX * size) process.exitCode = 1
  }
}
