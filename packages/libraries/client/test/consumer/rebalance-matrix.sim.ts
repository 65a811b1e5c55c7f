// Each way to consume, with each group protocol and assignor and each way to commit, while members join and leave.
// Every combination is its own group. They share one cluster, which is cheaper than starting one for each.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Consumer, ConsumerOptions, ConsumerRecord, Producer } from '../../src/index.ts'
import { type Application, withApplication } from '../support/application.ts'

const PARTITIONS = [0, 1, 2].map((partition) => ({ topic: 't', partition }))
const RECORDS_PER_PARTITION = 8
const WORK_MS = 100

const classic = (assignor: string): ConsumerOptions => ({
  groupProtocol: 'classic',
  partitionAssignmentStrategy: [assignor],
  heartbeatIntervalMs: 300
})
const PROTOCOLS: Record<string, ConsumerOptions> = {
  range: classic('range'),
  roundrobin: classic('roundrobin'),
  sticky: classic('sticky'),
  'cooperative-sticky': classic('cooperative-sticky'),
  'KIP-848 uniform': { groupProtocol: 'consumer', groupRemoteAssignor: 'uniform' },
  'KIP-848 range': { groupProtocol: 'consumer', groupRemoteAssignor: 'range' }
}

type Handle = (record: ConsumerRecord) => Promise<void>
const READERS: Record<string, (consumer: Consumer, handle: Handle, signal: AbortSignal) => Promise<void>> = {
  async poll(consumer, handle, signal) {
    consumer.subscribe(['t'])
    while (!signal.aborted) {
      for (const record of await consumer.poll(1000)) await handle(record)
    }
  },
  async stream(consumer, handle, signal) {
    for await (const record of consumer.stream('t', { signal })) {
      await handle(record)
      record.ack()
    }
  },
  async 'stream with ack'(consumer, handle, signal) {
    for await (const record of consumer.stream('t', { signal, ack: 'manual' })) {
      await handle(record)
      record.ack()
    }
  },
  run: (consumer, handle, signal) => consumer.run('t', handle, { signal })
}

type Offsets = { topic: string; partition: number; offset: number }[]
const COMMITS: Record<string, (consumer: Consumer, offsets: Offsets, producer: () => Producer) => unknown> = {
  automatic: () => {},
  commitSync: (consumer, offsets) => consumer.commitSync(offsets),
  commitAsync: (consumer, offsets) => consumer.commitAsync(offsets),
  transaction: (consumer, offsets, producer) =>
    producer().transaction((tx) => tx.sendOffsets(offsets, consumer.groupMetadata()))
}

/** Runs one group, and returns what went wrong. */
async function runGroup(application: Application, protocol: string, reader: string, commit: string): Promise<string[]> {
  const { cluster, kafka } = application
  const groupId = `${reader}, ${commit}`
  const problems: string[] = []
  const handled = new Set<string>()
  // A loop rebalances only between two records. With KIP-848, any heartbeat can raise the epoch.
  const keepsGeneration = reader.startsWith('stream') && PROTOCOLS[protocol].groupProtocol === 'classic'

  function startMember(name: string): () => Promise<void> {
    const enableAutoCommit = commit === 'automatic'
    const consumer = kafka.consumer({ ...PROTOCOLS[protocol], groupId, enableAutoCommit, autoOffsetReset: 'earliest' })
    let producer: Producer | undefined
    const openProducer = () => (producer ??= kafka.producer({ transactionalId: `${groupId}, ${name}` }))
    const handle: Handle = async ({ topic, partition, offset }) => {
      const { generationId } = consumer.groupMetadata()
      await cluster.sleep(WORK_MS)
      if (keepsGeneration && consumer.groupMetadata().generationId !== generationId)
        problems.push(`${groupId}: the generation changed during a loop body`)
      handled.add(`${partition}@${offset}`)
      await COMMITS[commit](consumer, [{ topic, partition, offset: offset + 1 }], openProducer)
    }

    const stop = new AbortController()
    const reading = READERS[reader](consumer, handle, stop.signal).catch((error) =>
      problems.push(`${groupId}: ${error}`)
    )
    return async () => {
      stop.abort()
      await reading
      await Promise.all([consumer.close(), producer?.close()])
    }
  }

  const total = PARTITIONS.length * RECORDS_PER_PARTITION
  const untilHandled = (count: number) => cluster.until(() => handled.size >= count || problems.length > 0, 60_000)
  const stopFirst = startMember('first')
  await untilHandled(1)
  const stopSecond = startMember('second')
  await untilHandled(total * 0.7)
  await stopFirst()
  await untilHandled(total)
  await stopSecond()

  const [{ offsets }] = (await cluster.admin.listConsumerGroupOffsets([groupId], { requireStable: true })).values()
  const committed = PARTITIONS.map(({ partition }) => offsets.get(`t-${partition}`)?.offset)
  if (committed.some((offset) => offset !== RECORDS_PER_PARTITION)) problems.push(`${groupId}: committed ${committed}`)
  return problems
}

const CLUSTER = {
  topics: { t: PARTITIONS.length },
  settings: {
    'group.consumer.min.heartbeat.interval.ms': '300',
    'group.consumer.heartbeat.interval.ms': '300'
  }
}

for (const protocol of Object.keys(PROTOCOLS)) {
  test(`${protocol}: every way to consume and commit survives members that join and leave`, () =>
    withApplication(CLUSTER, async (application) => {
      for (const partition of PARTITIONS) await application.fill(partition, RECORDS_PER_PARTITION)
      const groups = Object.keys(READERS).flatMap((reader) =>
        Object.keys(COMMITS).map((commit) => runGroup(application, protocol, reader, commit))
      )
      assert.deepEqual((await Promise.all(groups)).flat(), [])
    }))
}
