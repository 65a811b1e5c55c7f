// One pass of a broker or a cluster over the loads.
import { globSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { Kafka } from '../../packages/libraries/client/src/index.ts'
import { librdkafka } from '../support.ts'
import { type ClientLoad, type Load, type RawLoad, RECORD_BYTES } from './rows.ts'
import { type Pass, type Sample, sample } from './sample.ts'
import type { Target } from './target.ts'
import type { Tools } from './tools.ts'

const PARTITIONS = [0, 1, 2, 3, 4, 5]
let topicCount = 0

export async function brokerPass(tools: Tools, target: Target, loads: readonly Load[]): Promise<Pass> {
  await using kafka = new Kafka({ brokers: target.bootstrapServers })
  const pass: Pass = new Map()
  // The topics of one kind are deleted before the next, so that the kernel does not begin to write them to the disk.
  for (const group of Map.groupBy(loads, ({ kind }) => kind).values()) {
    const topics = group.map(() => `load${topicCount++}`)
    await kafka.admin().createTopics(topics.map((name) => ({ name, numPartitions: PARTITIONS.length })))
    await kafka.consumer().endOffsets(topics.flatMap((topic) => PARTITIONS.map((partition) => ({ topic, partition }))))
    for (const mode of ['produce', 'consume'] as const)
      for (const [index, load] of group.entries()) {
        const place = { tools, target, topic: topics[index] }
        if (load.kind === 'client') pass.set(`${mode}, ${load.name}`, await runClient(place, load, mode))
        else if (mode === 'produce') pass.set(load.name, await runRaw(place, load, kafka))
      }
    await kafka.admin().deleteTopics(topics)
    await whenRemoved(target)
  }
  return pass
}

interface Place {
  readonly tools: Tools
  readonly target: Target
  readonly topic: string
}

async function runRaw({ tools, target, topic }: Place, load: RawLoad, kafka: Kafka): Promise<Sample> {
  const [{ partitions }] = (await kafka.admin().describeTopics([topic])).values()
  const ports = partitions
    .toSorted((a, b) => a.partition - b.partition)
    .map(({ leader }) => Number(load.isTls ? target.tlsPort : leader?.port))
  tools.touchMemory(load.requests * load.records * load.valueBytes)
  return await sample(target.nodes, () => tools.requests(load, topic, ports))
}

function runClient({ tools, target, topic }: Place, load: ClientLoad, mode: 'produce' | 'consume'): Promise<Sample> {
  const bootstrapServers = load.isTls ? `localhost:${target.tlsPort}` : target.bootstrapServers
  const caFile = load.isTls ? tools.caFile : undefined
  const [records, size] = [(load.megabytes * 1e6) / RECORD_BYTES, RECORD_BYTES]
  const last = mode === 'consume' ? String(PARTITIONS.length) : 'all'
  if (mode === 'produce') tools.touchMemory(records * size * target.nodes.length)
  return sample(target.nodes, async () => ({
    amount: load.megabytes,
    seconds:
      load.client === 'Java'
        ? await tools.inJava([mode, bootstrapServers, topic, records, size, last, caFile])
        : (await librdkafka(mode, { bootstrapServers }, { topic, records, size, last, caFile })).seconds
  }))
}

/** The removal of files must not be part of the next load. Further cores have their folders beside that of the node. */
async function whenRemoved({ nodes }: Target): Promise<void> {
  const folders = () => globSync(nodes.map(({ dataDir }) => `${dataDir}*/load*`))
  for (const deadline = performance.now() + 60_000; folders().length > 0; await setTimeout(20))
    if (performance.now() > deadline) throw new Error(`${nodes[0].kind} has not removed ${folders()}`)
}
