// The Streams rows: a backlog with random keys in the topics `left` and `right`, processed with stores on disk.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import type { Kafka } from '@odradek/client'
import { temporaryDir } from '../../test/support/brokers.ts'
import { cached, hashOf, kafka44ClassPath, run } from '../../test/support/toolchains.ts'
import { alternate, type Figure, type Round, type Row } from '../rounds.ts'
import { countRecords } from '../support.ts'
import { apacheVersions } from '../versions.ts'
import { createId, pickOrder } from './orders.ts'
import { createRunId, fillTopic, JAVA_FLAGS, listParties, setUp, startNodeWorker, startWorker } from './setup.ts'

const WORKLOADS = {
  window: { label: 'aggregate in a window', records: 120_000, guarantee: 'exactly_once_v2' },
  join: { label: 'join two streams', records: 120_000, guarantee: 'exactly_once_v2' },
  lookup: { label: 'join a stream with a table', records: 100_000, guarantee: 'at_least_once' },
  tables: { label: 'join two tables', records: 50_000, guarantee: 'at_least_once' },
  foreign: { label: 'join by a foreign key', records: 40_000, guarantee: 'at_least_once' },
  suppress: { label: 'aggregate in windows, with `suppress`', records: 60_000, guarantee: 'at_least_once' }
} as const

type Workload = keyof typeof WORKLOADS

const HOUR_MS = 3_600_000
/** The backlog's timestamps span this time, within one hour. */
const SPAN_MS = 3_000_000
const SUPPRESS_WINDOW_MS = 300_000
const numPartitions = 4

/** Returns the least number of results. */
async function fillInput(kafka: Kafka, workload: Workload, records: number): Promise<number> {
  const startMs = (Math.floor(Date.now() / HOUR_MS) - 1) * HOUR_MS
  const fill = (name: string, count: number, toKey: (index: number) => string, lagMs = 0) => {
    const createFields = (index: number) => ({
      key: toKey(index),
      value: { ...pickOrder(index), customer: pickCustomer(index) },
      timestamp: startMs + lagMs + Math.floor((index * SPAN_MS) / count)
    })
    return fillTopic(kafka, { name, numPartitions, compressionType: 'lz4', records: count, createFields })
  }
  const customers = workload === 'window' ? records : Math.ceil(records / 12)
  const pickCustomer = (index: number) => `customer-${Number.parseInt(createId(index), 16) % customers}`

  if (workload === 'join' || workload === 'tables') {
    const pairs = workload === 'join' ? records / 2 : records
    await fill('left', pairs, createId)
    await fill('right', pairs, createId, workload === 'join' ? 30_000 : 1000)
    return pairs
  }
  await fill('left', records, workload === 'foreign' ? createId : pickCustomer)
  if (workload === 'lookup' || workload === 'foreign') {
    // Every customer is older than the orders.
    await fill('right', customers, (index) => `customer-${index}`, -HOUR_MS)
    return records
  }
  if (workload === 'window') return new Set(Array.from({ length: records }, (_, index) => pickCustomer(index))).size

  // The last window stays open.
  const toWindow = (index: number) => Math.floor((index * SPAN_MS) / records / SUPPRESS_WINDOW_MS)
  const closed = Array.from({ length: Math.floor(records * (1 - SUPPRESS_WINDOW_MS / SPAN_MS)) }, (_, index) => index)
  return new Set(closed.map((index) => `${pickCustomer(index)}@${toWindow(index)}`)).size
}

function compileJava(): string {
  const source = join(import.meta.dirname, 'StreamsLoad.java')
  const jars = kafka44ClassPath()
  const classes = cached(`java-StreamsLoad-${hashOf(jars + readFileSync(source))}`, (target) => {
    run('javac', ['-proc:none', '-cp', jars, '-d', target, source])
  })
  return jars + delimiter + classes
}

export const streamsRow = (workload: Workload): Row => ({
  seconds: 45,
  install() {
    compileJava()
    return apacheVersions()
  },
  async measure(plan, stack) {
    const { brokers, kafka } = await setUp(plan, stack)
    const { label, guarantee } = WORKLOADS[workload]
    const records = 2 * Math.round((WORKLOADS[workload].records * plan.scale) / 2)
    const resultsMin = await fillInput(kafka, workload, records)

    const parties = new Map<string, Round>()
    for (const party of listParties(plan, ['Kafka Streams'])) {
      const stateDir = temporaryDir('state')
      const javaArgs = ['-cp', compileJava(), 'StreamsLoad', workload, guarantee, brokers, `${records}`, stateDir]
      const worker = stack.use(
        party.package === undefined
          ? startWorker('java', [...JAVA_FLAGS, '--enable-native-access=ALL-UNNAMED', ...javaArgs])
          : startNodeWorker('streams.ts', { party, brokers, records, guarantee, stateDir })
      )
      parties.set(party.name, async () => {
        const id = createRunId()
        await kafka.admin().createTopics([{ name: `${id}.out`, numPartitions }])
        const { microseconds, turnMs } = await worker.measure(workload, { id })
        const results = await countRecords(kafka, `${id}.out`, numPartitions)
        assert.ok(results >= resultsMin, `${party.name} wrote ${results} of at least ${resultsMin} results`)
        const stalls: Figure[] = turnMs === undefined ? [] : [['streams-stalls', label, turnMs]]
        return [['streams', label, microseconds], ...stalls]
      })
    }
    return await alternate(plan, parties, { warmUps: 1, rounds: 5 })
  }
})
