// One pass of a broker or a cluster over the loads.
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { Kafka } from '@odradek/client'
import { type Figure, startMeter } from '../rounds.ts'
import { countRecords } from '../support.ts'
import { type ClientLoad, type Load, type RawLoad, RECORD_BYTES } from './load-list.ts'
import type { Target } from './target.ts'
import type { Tools } from './tools.ts'

const PARTITIONS = 6
let topicCount = 0

interface Place {
  readonly tools: Tools
  readonly target: Target
  readonly kafka: Kafka
  readonly topic: string
}

export async function brokerPass(tools: Tools, target: Target, loads: readonly Load[]): Promise<Figure[]> {
  await using kafka = new Kafka({ brokers: target.bootstrapServers })
  const figures: Figure[] = []
  // The topics of one kind are deleted before the next, so that the kernel does not begin to write them to the disk.
  for (const group of Map.groupBy(loads, ({ kind }) => kind).values()) {
    const topics = group.map(() => `load${topicCount++}`)
    await kafka.admin().createTopics(topics.map((name) => ({ name, numPartitions: PARTITIONS })))
    // This waits until every partition responds.
    for (const topic of topics) await countRecords(kafka, topic, PARTITIONS)
    for (const mode of ['produce', 'consume'] as const) {
      for (const [index, load] of group.entries()) {
        const place = { tools, target, kafka, topic: topics[index] }
        if (load.kind === 'client') figures.push(...(await runClient(place, load, mode)))
        else if (mode === 'produce') figures.push(...(await runRaw(place, load)))
      }
    }
    await kafka.admin().deleteTopics(topics)
    await whenRemoved(target)
  }
  return figures
}

async function runRaw({ tools, target, kafka, topic }: Place, load: RawLoad): Promise<Figure[]> {
  const { name, requests, records, valueBytes } = load
  const [{ partitions }] = (await kafka.admin().describeTopics([topic])).values()
  const ports = partitions
    .toSorted((a, b) => a.partition - b.partition)
    .map(({ leader }) => Number(load.isTls ? target.tlsPort : leader?.port))
  tools.touchMemory(requests * records * valueBytes)

  const readCpuSeconds = startMeter(target.nodes)
  const { seconds, waitsMs } = await tools.requests(load, topic, ports)
  const cpuSeconds = readCpuSeconds()
  assert.equal(await countRecords(kafka, topic, PARTITIONS), requests * records, `the stored records of: ${name}`)

  if (load.kind === 'bystander') {
    return [
      ['latency', `beside ${name}`, waitsMs],
      ['bytes-rate', name, (requests * records * valueBytes) / 1e6 / seconds]
    ]
  }
  return [
    ['request-rate', name, requests / seconds],
    ['request-cpu', name, (1e6 * cpuSeconds) / requests]
  ]
}

/** The consumer fails unless it gets every record. */
async function runClient(
  { tools, target, topic }: Place,
  load: ClientLoad,
  mode: 'produce' | 'consume'
): Promise<Figure[]> {
  const bootstrapServers = load.isTls ? `localhost:${target.tlsPort}` : target.bootstrapServers
  const caFile = load.isTls ? tools.caFile : undefined
  const records = (load.megabytes * 1e6) / RECORD_BYTES
  const words = [mode, bootstrapServers, topic, records, RECORD_BYTES, mode === 'consume' ? PARTITIONS : 'all']
  if (mode === 'produce') tools.touchMemory(load.megabytes * 1e6 * target.nodes.length)

  const readCpuSeconds = startMeter(target.nodes)
  const seconds = await (load.client === 'Java' ? tools.inJava([...words, caFile]) : tools.inLibrdkafka(words, caFile))
  return [
    ['bytes-cpu', `${mode}, ${load.name}`, (1000 * readCpuSeconds()) / load.megabytes],
    ['bytes-rate', `${mode}, ${load.name}`, load.megabytes / seconds]
  ]
}

/** The removal of files must not be part of the next load. Further cores have their folders beside that of the node. */
async function whenRemoved({ nodes }: Target): Promise<void> {
  const folders = () => globSync(nodes.map(({ dataDir }) => `${dataDir}*/load*`))
  for (const deadline = performance.now() + 60_000; folders().length > 0; await setTimeout(20))
    if (performance.now() > deadline) throw new Error(`The broker has not removed ${folders()}`)
}
