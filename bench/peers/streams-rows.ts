// The Streams rows: a backlog with random keys in four partitions, processed exactly once, with stores on disk.
// All records fall into one window of an hour, so the state grows with the backlog.
import assert from 'node:assert/strict'
import { readFileSync, rmSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Kafka } from 'odradek'
import { temporaryDir } from '../../test/support/brokers.ts'
import { cached, hashOf, kafka44ClassPath, run } from '../../test/support/toolchains.ts'
import type { Load } from './meter.ts'
import { createId } from './orders.ts'
import { fillTopic, JAVA_FLAGS, type Prepare, readCpuSeconds, startProcess } from './row.ts'

type Workload = 'window' | 'join'

const HOUR_MS = 3_600_000
const numPartitions = 4

/** Returns the number of distinct keys, which is the least number of results. */
async function fillInput(kafka: Kafka, workload: Workload, records: number): Promise<number> {
  const startMs = (Math.floor(Date.now() / HOUR_MS) - 1) * HOUR_MS
  const toTimestamp = (index: number) => startMs + Math.floor((index * 3_000_000) / records)
  const options = { numPartitions, compressionType: 'lz4' } as const

  if (workload === 'window') {
    const keys = Array.from({ length: records }, (_, index) => Number.parseInt(createId(index), 16) % records)
    const createFields = (index: number) => ({ key: createId(keys[index]), timestamp: toTimestamp(index) })
    await fillTopic(kafka, { ...options, name: 'left', records, createFields })
    return new Set(keys).size
  }
  for (const [name, lagMs] of Object.entries({ left: 0, right: 30_000 })) {
    const createFields = (index: number) => ({ key: createId(index), timestamp: toTimestamp(2 * index) + lagMs })
    await fillTopic(kafka, { ...options, name, records: records / 2, createFields })
  }
  return records / 2
}

function startApplication(load: Load) {
  if (load.party.package !== undefined) {
    return startProcess(process.execPath, [join(import.meta.dirname, 'streams.ts'), JSON.stringify(load)])
  }
  const source = join(import.meta.dirname, 'StreamsLoad.java')
  const jars = kafka44ClassPath()
  const classes = cached(`java-StreamsLoad-${hashOf(jars + readFileSync(source))}`, (target) => {
    run('javac', ['-proc:none', '-cp', jars, '-d', target, source])
  })
  const args = [load.row, load.id, load.brokers, `${load.records}`, `${load.stateDir}`]
  return startProcess('java', [...JAVA_FLAGS, '-cp', jars + delimiter + classes, 'StreamsLoad', ...args])
}

async function measureApplication(load: Load): Promise<number> {
  await using application = startApplication(load)
  const { child } = application
  let startSeconds = Number.NaN
  for await (const line of createInterface(child.stdout)) {
    if (line === 'warm') startSeconds = readCpuSeconds(child)
    if (line !== 'done') continue

    const peakKb = Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))?.[1])
    console.error(`${load.party.name} used at most ${Math.round(peakKb / 1024)} MB`)
    return ((readCpuSeconds(child) - startSeconds) * 1e6) / Math.ceil((load.records * 2) / 3)
  }
  throw new Error(`${load.party.name} exited before the end of the backlog`)
}

export function prepareStreams(workload: Workload, fullRecords: number): Prepare {
  return async ({ scale, brokers, kafka }) => {
    const records = 2 * Math.round((fullRecords * scale) / 2)
    const resultsMin = await fillInput(kafka, workload, records)

    return async (party, id) => {
      using stack = new DisposableStack()
      const stateDir = stack.adopt(temporaryDir('state'), (path) => rmSync(path, { recursive: true, force: true }))
      const topic = `${id}.out`
      await kafka.admin().createTopics([{ name: topic, numPartitions }])
      const cost = await measureApplication({ row: workload, party, id, brokers, records, stateDir })

      const partitions = Array.from({ length: numPartitions }, (_, partition) => ({ topic, partition }))
      const results = [...(await kafka.consumer().endOffsets(partitions)).values()].reduce((sum, end) => sum + end)
      assert.ok(results >= resultsMin, `${party.name} wrote ${results} of at least ${resultsMin} results`)
      return cost
    }
  }
}
